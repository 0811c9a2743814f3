"""The class Node, and the two ways to get one."""

import asyncio
import base64
import itertools
import os
from collections.abc import AsyncIterator
from typing import Self

from ._checks import check, check_bytes, check_handler, check_loop, check_number, milliseconds
from ._clients import Port, Service, dial
from ._connection import Connection, ConnectionHandler
from ._errors import KithError
from ._frames import DEFAULT_TIMEOUT
from ._lifetime import Lifetime
from ._link import when_dropped
from ._locate import locate
from ._members import watch_members
from ._outlets import Outlet
from ._ports import Listener, MessagePort, ServedPort
from ._process import MAX_SOCKET_PATH, NodeProcess, find_command
from ._signals import catching_stop
from ._sockets import get
from ._successor import attach
from ._topics import Subscription, TopicFeed
from ._tracing import Tracer
from ._values import Document, Handler, Member, Mode, Network, parse_member


class Node:
    """A program's connection with a node, which connect and start return. Only the event loop that has opened it may use it.

    It stays open until close is called, even if the program no longer refers to it. async with calls close."""

    def __init__(self, lifetime: Lifetime) -> None:
        self._lifetime, self._link, self._outbox = lifetime, lifetime.link, lifetime.outbox
        self._served: dict[int, ServedPort] = {}  # by the number that serve or listen has returned
        self._numbers = itertools.count(1)
        self._services: dict[str, Port] = {}  # by name

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @property
    def path(self) -> str:
        """The path of the node's socket, to which further programs can connect."""
        return self._link.session.path

    @property
    def process(self) -> asyncio.subprocess.Process | None:
        """The node's process, if start has started it."""
        return self._lifetime.process.process if self._lifetime.process else None

    @property
    def tracer(self) -> Tracer | None:
        """If it is set, the context manager that it returns surrounds each request, one-way message and handler of these.

        The entries that it yields are added to the header of an outgoing call. It cannot make a call fail. See otel_tracer."""
        return self._link.tracing.tracer

    @tracer.setter
    def tracer(self, tracer: Tracer | None) -> None:
        self._link.tracing.tracer = tracer

    async def close(self) -> None:
        """Completes the calls and messages that this program has accepted, for at most 6 s, and disconnects. A node of
        start() ends, and its key drain_timeout sets the time.

        Afterwards it raises a KithError if one-way messages of this program are unconfirmed (EUNCONFIRMED), or if the
        time was too short (ETIMEDOUT). If the node has ended, unconfirmed publications count too."""
        check_loop(self._link.loop)
        await self._lifetime.close()

    async def wait_closed(self) -> None:
        """Returns after close, or when a node of start() has left in order, as after kith leave.

        If the node is lost, it raises a KithError, so that a service exits with an error. After connect(), the node has a
        minute to return. The code is ECLOSED, unless a returned node has refused a port. Cancelling the wait does not affect the node."""
        check_loop(self._link.loop)
        await self._lifetime.wait_closed()

    async def serve_forever(self) -> None:
        """Is like wait_closed, but also returns after SIGTERM or Ctrl-C. A following close then completes the running calls."""
        check_loop(self._link.loop)
        with catching_stop() as stopped:
            closed = asyncio.create_task(self.wait_closed())
            try:
                await asyncio.wait([closed, stopped], return_when=asyncio.FIRST_COMPLETED)
            finally:
                is_waiting = closed.cancel()
        if not is_waiting:
            closed.result()

    async def serve(
        self, port: int, name: str, handler: Handler, mode: Mode = "request", share: str = "", max_age: float | None = None, net: Network = ""
    ) -> int:
        """Serves a port until stop_port gets the returned number, together with programs that pass the same share.

        In mode send, the next message of a client waits until the handler has returned.

        In mode unreliable, a message that has waited for longer than max_age seconds is dropped if its sender has sent a
        newer one. The handler then gets one message of each sender at a time.

        With net="open", any node of the open network can call the port. After connect(), a node without a cluster needs
        that, unless it has the key open.admit."""
        port, options = self._check_port(port, name, handler, share, net)
        check("mode", mode, str)
        check("max_age", 1 if max_age is None else max_age, int, float)
        if max_age is not None and not 0.001 <= max_age <= 3600:
            raise KithError("EINVAL", f"serve port {port}: max_age {max_age}: want seconds from 0.001 to 3600", True)
        return await self._open_port(MessagePort(self._link, port, name, mode, options | {"max_age": max_age and max_age * 1000}, handler))

    async def listen(self, port: int, name: str, handler: ConnectionHandler, share: str = "", net: Network = "") -> int:
        """Is like serve for connections. Each ends when its handler returns, and is reset if that fails."""
        port, options = self._check_port(port, name, handler, share, net)
        return await self._open_port(Listener(self._link, port, name, options, handler))

    def _check_port(self, port: int, name: str, handler: object, share: str, net: Network) -> tuple[int, Document]:
        check_handler(handler)
        for argument, text in ("name", name), ("share", share), ("net", net):
            check(argument, text, str)
        # After start, this program has asked for the network in its configuration. Otherwise the node decides.
        return check_number("port", port, 65535), {"share": share, "net": net or self._lifetime.status.get("network", "")}

    async def _open_port(self, port: ServedPort) -> int:
        await port.start()
        self._served[number := next(self._numbers)] = port
        return number

    async def stop_port(self, number: int) -> None:
        """Closes the port for which serve or listen has returned the number, and returns when it accepts nothing more.

        Its own handler may call this. Accepted messages are still handled, and close waits for them."""
        check_loop(self._link.loop)
        if port := self._served.pop(number, None):
            await port.stop()

    def service(self, name: str) -> Service:
        """Returns the members that offer a port with this name, for calls to any of them, to all, or to the owner of a key."""
        check("name", name, str)
        return Service(self._link, self._outbox, self._services, name)

    async def connect(self, peer: str, port: int = 0, timeout: float = 5) -> Port:
        """Connects to a port of a member: its name, its id or "self". @NAME is a service and has no port.

        The result is closed when the program no longer refers to it."""
        check("peer", peer, str)
        ms = milliseconds(timeout)
        port = check_number("port", port, 65535)

        async def look_up(rest: int) -> Outlet:
            outlet = Outlet(self._link, "connect", peer=peer, port=port, timeout=ms)
            await outlet.connect(timeout=await self._link.wait(rest))
            return outlet

        outlet = await self._link.despite_stop(look_up, ms)
        connected = Port(self._outbox, outlet, peer)
        when_dropped(connected, outlet.close)  # a member allows only 1024
        return connected

    async def dial(self, peer: str, port: int = 0, timeout: float = 5) -> Connection:
        """Opens a connection to a port of a member. @NAME is a service and has no port."""
        check("peer", peer, str)
        return await dial(self._link, self._outbox, peer, check_number("port", port, 65535), timeout)

    async def publish(self, topic: str, data: bytes) -> None:
        """Publishes up to 1 MiB to all subscribers of a topic. Concurrent calls keep their order."""
        check("topic", topic, str)
        await self._outbox.publish(topic, check_bytes("data", data))

    async def subscribe(self, pattern: str) -> Subscription:
        """Subscribes to a topic, or the beginning of topics and *: async for message in await node.subscribe("a.*")."""
        check("pattern", pattern, str)
        feed = TopicFeed(self._link, pattern)
        await feed.start()
        return Subscription(feed)

    async def flush(self, timeout: float = 30) -> None:
        """Waits until the messages have arrived whose send or publish has returned, or raises EUNCONFIRMED."""
        await self._outbox.flush(milliseconds(timeout))

    async def members(self) -> list[Member]:
        """Returns all members, including this node and those that have left or failed recently."""
        return [parse_member(member) for member in (await self.do("members"))["members"]]

    async def events(self) -> AsyncIterator[Document]:
        """Returns what happens to members from now on: async for event in await node.events().

        After a restart of the node, it reports the members that have joined, changed or left meanwhile. The loop ends
        after close, and raises a KithError if the node is lost."""
        return await watch_members(self._link)

    async def set(self, key: str, value: bytes | None) -> None:
        """Sets metadata that all members can read. None deletes it."""
        check("key", key, str)
        encoded = None if value is None else base64.b64encode(check_bytes("value", value)).decode()
        await self.do("set", key=key, value=encoded)
        if encoded is None:
            self._link.metadata.pop(key, None)
        else:
            self._link.metadata[key] = encoded

    async def get(self, key: str, peer: str = "self") -> bytes | None:
        """Returns metadata of a member, or None if that has not set the key."""
        check("key", key, str)
        check("peer", peer, str)
        value = (await self.do("get", key=key, peer=peer)).get("value")
        return None if value is None else base64.b64decode(value)

    async def metrics(self, timeout: float = 10) -> str:
        """Returns the node's metrics in the text format of Prometheus. The node needs no address for them."""
        rest = await self._link.wait(milliseconds(timeout))
        return (await get(self.path, "/dash/metrics", rest / 1000 or DEFAULT_TIMEOUT)).decode()

    async def do(self, operation: str, **arguments: object) -> Document:
        """Runs an operation of docs/reference/LOCAL.md that ends with its result, such as status."""
        return await self._link.do(operation, **arguments)


async def connect(path: str | os.PathLike[str] = "") -> Node:
    """Attaches to a running node, by its name, the beginning of its ID, or the path of its socket.

    The default is the variable KITH_NODE, or else the only node that this user runs. If there is none, it raises a KithError
    with the code ENONODE, or for a path an OSError. If the node restarts, the program gets its ports and subscriptions back."""
    path = os.fspath(path)
    check("path", path, str)
    path = await locate(path or os.environ.get("KITH_NODE", ""))
    absolute = os.path.abspath(path)  # the program may change its directory
    session, known = await attach(absolute if len(os.fsencode(absolute)) <= MAX_SOCKET_PATH else path)
    return Node(Lifetime(session, known=known))


async def start(config: Document, program: str | None = None) -> Node:
    """Starts a node that ends with this program, or with Node.close. docs/CONFIG.md has the keys.

    The default program is the variable KITH_BINARY, or else the command of this package, or else kith on the PATH.
    It waits up to 3 s to join, and then raises a KithError with the code ECONNREFUSED if the cluster has refused the node."""
    process, session = await NodeProcess.start(config, program or find_command())
    lifetime = Lifetime(session, process=process)
    try:
        lifetime.status = await session.do("status")
        if (ready := await session.do("ready")).get("refused"):
            await lifetime.close()
            raise KithError("ECONNREFUSED", ready["why"])
    except BaseException:
        process.ask_to_stop()  # otherwise the node would run without an owner
        raise
    return Node(lifetime)
