"""The objects through which a program calls other members."""

import json
import struct
import urllib.parse
from collections.abc import AsyncGenerator
from contextlib import AbstractContextManager

from ._checks import check, check_bytes, check_number, milliseconds
from ._connection import Connection
from ._errors import KithError, parse_error
from ._feeds import Feed, follow
from ._frames import DO, MAX_UINT32, REQUEST, Prefix, encode
from ._link import Link
from ._outbox import Outbox
from ._outlets import Outlet
from ._sockets import upgrade
from ._tracing import GroupOutcome
from ._values import Document, Header, Mode, Provider, Reply, parse_provider


class Port:
    """A port of a member, or a service. Node.connect returns it."""

    def __init__(self, outbox: Outbox, outlet: Outlet, peer: str) -> None:
        self._link, self._outbox, self._outlet = outlet.link, outbox, outlet
        self._service = peer[1:] if peer.startswith("@") else ""
        self.peer = "" if self._service else peer  # as it was passed to connect

    @property
    def info(self) -> Document:
        """The port's id, port, name, mode and max_message."""
        return self._outlet.info

    async def request(self, data: bytes, index: int = 0, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Returns the handler's reply. The handler gets the index in Message.index."""
        data, index, ms = check_bytes("data", data), check_number("index", index, MAX_UINT32), milliseconds(timeout)
        if header is None and self._link.tracing.tracer is None:  # a context manager would cost more than a microsecond
            return await self._link.despite_stop(lambda ms: self._request(data, index, ms, ()), ms)
        with self._outgoing(header, "request") as prefix:
            return await self._link.despite_stop(lambda ms: self._request(data, index, ms, prefix), ms)

    async def _request(self, data: bytes, index: int, timeout: int, prefix: Prefix) -> bytes:
        if not (outlet := self._outlet).is_ready():
            timeout = await outlet.prepare(timeout)
        return await self._link.session.call(REQUEST, data, 0, prefix, struct.pack(">III", outlet.number, index, timeout))

    async def send(self, data: bytes, *, header: Header | None = None) -> None:
        """Returns when the message is on its way. If it is lost later, the next send, flush or close raises EUNCONFIRMED."""
        data, outlet = check_bytes("data", data), self._outlet
        if not outlet.is_ready():
            await outlet.prepare_message()
        mode = "unreliable" if outlet.info.get("mode") == "unreliable" else "send"
        if header is None and self._link.tracing.tracer is None:
            return await self._outbox.send(outlet, data, (), mode == "send")
        if header and mode == "unreliable":
            raise KithError("EINVAL", f"send to port {outlet.info['port']}: an unreliable message cannot have a header", True)
        with self._outgoing(header, mode) as prefix:
            await self._outbox.send(outlet, data, prefix, mode == "send")

    def _outgoing(self, header: Header | None, mode: Mode) -> AbstractContextManager[Prefix]:
        if self._service:
            return self._link.tracing.outgoing(header, mode, self._service)
        return self._link.tracing.outgoing(header, mode, self.info["name"], self.info.get("port", 0), self.peer)

    def close(self) -> None:
        """Lets the calls in progress finish. Later ones fail."""
        self._outlet.close()


class Service:
    """The ports with one name. request, send and dial use any one of them; docs/GROUPS.md has the other calls."""

    def __init__(self, link: Link, outbox: Outbox, ports: dict[str, Port], name: str) -> None:
        self._link, self._outbox, self._ports = link, outbox, ports
        self.name = name

    def _port(self) -> Port:
        """All calls to a service use one client, so that its one-way messages keep their order."""
        if (port := self._ports.get(self.name)) is None:
            peer = f"@{self.name}"
            port = self._ports[self.name] = Port(self._outbox, Outlet(self._link, "connect", peer=peer), peer)
        return port

    async def request(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Returns the reply of one provider."""
        return await self._port().request(data, 0, timeout, header=header)

    async def send(self, data: bytes, *, header: Header | None = None) -> None:
        """Is like Port.send, to one provider."""
        await self._port().send(data, header=header)

    async def dial(self, timeout: float = 5) -> Connection:
        """Opens a connection to one provider."""
        return await dial(self._link, self._outbox, f"@{self.name}", 0, timeout)

    def request_all(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> AsyncGenerator[Reply, None]:
        """Yields the reply or the error of each member as it arrives. It raises only if no member can be called, or
        if the node stops."""
        data = check_bytes("data", data)

        async def parse(event: bytes) -> Reply:
            text, _, data = event.partition(b"\0")
            reply = json.loads(text)
            await self._link.session.follow_member(reply["id"], timeout)
            return Reply(parse_provider(reply), data, parse_error(reply["error"]) if "error" in reply else None)

        return follow(self._link, lambda feed: self._call("call_all", {}, data, timeout, header, feed), parse)

    async def send_all(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> None:
        """Returns when the message is on its way to all members. Concurrent calls keep their order."""
        data, ms = check_bytes("data", data), milliseconds(timeout)
        with self._link.tracing.outgoing(header, "send", self.name) as prefix:
            await self._outbox.send_all(self.name, ms, data, prefix)

    async def request_key(self, key: str, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Calls the member that owns the key."""
        check("key", key, str)
        return await self._call("call_key", {"key": key}, check_bytes("data", data), timeout, header)

    async def request_to(self, peer: str, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Calls one member, and does not wait for it if it is absent."""
        check("peer", peer, str)
        return await self._call("call_to", {"peer": peer}, check_bytes("data", data), timeout, header)

    async def owners(self, key: str) -> list[Provider]:
        """Returns the members in the order in which they own the key. This is not a lock: nodes can disagree."""
        check("key", key, str)
        return [parse_provider(owner) for owner in (await self._link.do("owners", service=self.name, key=key))["owners"]]

    async def _call(self, operation: str, to: Document, data: bytes, timeout: float, header: Header | None, feed: Feed | None = None) -> bytes:
        """In both directions, the data follows the JSON and a byte 0."""

        async def call(ms: int) -> bytes:
            text = encode(operation, service=self.name, timeout=await self._link.wait(ms), **to)
            session = self._link.session
            return (await session.call(DO, data, session.add(feed) if feed else 0, prefix, text + b"\0")).partition(b"\0")[2]

        ms, group = milliseconds(timeout), None
        if feed and self._link.tracing.tracer:
            frames = feed.frames
            group = GroupOutcome(lambda: frames.is_awaited)
            feed.observe = group.add
        with self._link.tracing.outgoing(header, "request", self.name, group=group) as prefix:
            return await self._link.despite_stop(call, ms)


async def dial(link: Link, outbox: Outbox, peer: str, port: int, timeout: float) -> Connection:
    async def call(ms: int) -> Connection:
        ms = await link.wait(ms)
        await outbox.follow_posts()
        query = urllib.parse.urlencode({"peer": peer, "timeout": f"{ms}ms", "wait": 1} | ({"port": port} if port else {}))
        try:
            return Connection(*await upgrade(link.session.path, f"connect?{query}", "kith-stream"))
        except (FileNotFoundError, ConnectionRefusedError) as error:
            raise KithError("ECLOSED", f"dial {peer}: the node has closed its socket", True) from error

    return await link.despite_stop(call, milliseconds(timeout))
