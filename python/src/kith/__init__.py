"""Uses a node of a Kith cluster from Python 3.11, without other packages.

    async with await kith.connect("a.sock") as node:    # or kith.start(configuration)
        await node.serve(8080, "upper", upper)          # async def upper(message): return message.data.upper()
        port = await node.connect("b", 8080)
        print(await port.request(b"hello"))
        await node.wait_closed()                        # raises a KithError if the node is lost

docs/reference/LOCAL.md describes the protocol and the codes of a KithError."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import contextvars
import errno
import http.client
import importlib
import json
import logging
import math
import os
import re
import socket
import struct
import tempfile
import time
import traceback
import urllib.parse
import weakref
from asyncio.subprocess import DEVNULL, PIPE
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine, Generator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, TypeVar

DO, REQUEST, SEND, MESSAGE, RESULT, ERROR, CANCEL, EVENT, PUBLICATION, ACK, YIELD, SOURCE, HEADER, POST, CREDIT, TRACE = range(1, 17)
MAX_PIECE, RESET = 1 << 20, 1 << 31
MAX_MESSAGE, MAX_REASON, MAX_HEADER = 16 << 20, 4 << 10, 8 << 10
MAX_FRAME = MAX_MESSAGE + (64 << 10) - 5  # of its body
MAX_UINT32 = (1 << 32) - 1
ACK_AFTER = 256 << 10  # a quarter of what the node sends ahead
POST_COST = 128  # bytes of credit that a post needs besides its own
MAX_IDLE = 128  # services of send_all that stay open; the node grants credit to 256 operations
MAX_TOPICS = 65536  # that an outlet remembers; a node can have as many open
POSTED_TIMEOUT = 1000  # ms for which a dial stays behind earlier posts, which may be for another member
MAX_TURN = 0.005  # seconds for which handlers are started, or messages are posted, in a row
SEND_TURN = 0.05  # the same for mode send; each turn costs over 1 ms if 1,024 messages wait
ORDERED_BACKLOG = 3  # seconds for which replies and events stay behind a backlog, so that a call of 5 s still succeeds
REQUEST_TIMEOUT = 10  # seconds that the node uses for a timeout of 0
_PORT_CLOSED = b'{"code": "ESHUTDOWN", "message": "the port is being closed"}'
MAX_ERROR_TEXT = 64 << 10  # characters of a handler's error that the node gets; they always fit into a frame
MAX_BURST = 20  # failures of handlers that are logged at once, because callers can cause any number; one more each second
_REFUSALS = "EBUSY", "ENOTALLOWED", "ESHUTDOWN"  # the codes with which a handler says that it has done nothing
WARN_AFTER = 30  # seconds after which a handler that blocks its client is logged
CLOSE_TIMEOUT = 7  # seconds for a step of close, also if the node hangs; it limits itself to 6
INCOMPLETE_STOP = 8  # the exit code of a node whose stop has not handled or delivered everything
_BLOCKED = "port %d: a handler has not finished after %s s, so the later messages of its client wait"
STOP_TIMEOUT = 15  # seconds in which a node leaves; it limits itself to 10
QUEUE_TIMEOUT, QUEUE_INTERVAL = 30, 0.05  # seconds of waiting for room in the queue of the socket, as in the command

log = logging.getLogger("kith")


class KithError(Exception):
    """An operation has failed. If not_run is true, no handler has run, so that it may be repeated.

    An app_code from 0 to 2**32 - 1 marks an expected error of a healthy handler, whose caller receives the code:
    raise KithError("EHANDLER", "no such user", app_code=404).

    If a handler has failed, its caller finds its own text in handler_message, without the member and the port.

    If unconfirmed is not 0, so many earlier one-way messages may be lost. A send that raises it has not sent its own."""

    def __init__(self, code: str, message: str, not_run: bool = False, app_code: int | None = None, unconfirmed: int = 0) -> None:
        super().__init__(message)
        self.code, self.not_run, self.app_code, self.unconfirmed = code, not_run, app_code, unconfirmed
        self.handler_message: str | None = None
        self.unhandled: int = 0  # accepted one-way messages, if the operation drain has failed


class _CallError(KithError):
    """A call of this program has failed. If a handler passes it on, its code is not about the handler, which has run."""


@dataclass(frozen=True)
class Message:
    """A message to a port that this program serves."""

    data: bytes
    index: int  # the argument of request
    sender: str  # ID/GENERATION of the node
    caller: str  # the name in its certificate
    timeout: float | None  # seconds until the caller gives up
    spiffe_id: str = ""  # in the sender's certificate, if it has one
    header: Header = field(default_factory=dict[str, str], repr=False, hash=False)  # unlike caller, it proves nothing; it may be secret


@dataclass(frozen=True)
class Call:
    """A request or a one-way message, as Node.tracer sees it."""

    incoming: bool  # this program handles it
    mode: str  # request or send
    service: str  # the name of the port; it may be empty
    port: int  # 0 in a call to a service
    peer: str  # the name of the caller, or what was passed to connect; empty in a call to a service
    header: Header = field(repr=False, hash=False)


@dataclass(frozen=True)
class Publication:
    """A message of a topic."""

    topic: str
    sender: str  # ID/GENERATION of the node
    publisher: str  # the name in its certificate
    seq: int
    data: bytes


class GapError(KithError):
    """A subscription has missed count messages, or an unknown number if that is 0."""

    def __init__(self, event: Document) -> None:
        super().__init__("EGAP", event["gap"]["message"])
        self.topic: str = event["topic"]
        self.publisher: str = event["publisher"]
        self.count: int = event["gap"]["count"]
        self.reason: str = event["gap"]["reason"]


@dataclass(frozen=True)
class Member:
    """A member of the cluster, as this node sees it."""

    name: str
    id: str
    generation: int
    state: str  # alive, suspect, dead or left
    address: str  # host:port; empty if it is unknown
    is_self: bool
    ports: list[Document]  # each has port, name and mode
    meta: dict[str, bytes]


@dataclass(frozen=True)
class Provider:
    """A port of a member that offers a service."""

    name: str  # of the member
    id: str
    generation: int
    port: int


@dataclass(frozen=True)
class Reply:
    """The answer of one member to Service.request_all."""

    provider: Provider
    data: bytes  # empty if there is an error
    error: KithError | None


_T = TypeVar("_T")
Document = dict[str, Any]
Header = Mapping[str, str]  # keys of a-z, 0-9 and -_. with values of printable ASCII; at most 8 KiB
Tracer = Callable[[Call], AbstractContextManager[Header | None]]
Handler = Callable[[Message], Awaitable[bytes | None]]
Frames = asyncio.Queue[tuple[int, bytes] | BaseException | None]  # of an operation that stays open; None after close
_Prefix = tuple[tuple[int, bytes], ...]  # the frames with a header and a tracer's entries, which precede their call
_Target = tuple[str, int]  # the service of send_all, and the timeout in ms
Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter, dict[str, str]]  # with the headers of the answer


async def connect(path: str) -> Node:
    """Connects to the socket of a running node, which kith status shows as admin."""
    reader, writer, headers = await _upgrade(path, "messages?ordered=1&raw=1", "kith-messages/1")
    if headers.get("kith-raw") != "1":  # such a node would accept one-way messages, but never confirm them
        writer.close()
        raise KithError("EFAILED", f"the node at {path} runs Kith 0.8.0 or earlier; upgrade it by one release at a time", True)
    return Node(path, reader, writer)


async def start(config: Document, program: str = "kith") -> Node:
    """Starts a node that ends with this program, or with Node.close. docs/CONFIG.md has the keys.

    It waits up to 3 s to join, and then raises a KithError with the code ECONNREFUSED if the cluster has refused the node."""
    folder = tempfile.TemporaryDirectory(prefix="k")  # its path is short enough for that of a socket
    path = os.path.join(folder.name, "sock")
    command = [program, "up", "-c", "-", "--while-stdin", "--admin", path]
    # The signals of a terminal or a supervisor are for this program, which needs its node while it finishes.
    env = {**os.environ, "KITH_IGNORE_SIGNALS": "1"}
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=DEVNULL, env=env, start_new_session=True)
    assert process.stdin
    try:
        process.stdin.write(json.dumps(config).encode() + b"\n")
        node = await _await_socket(process, path)
        node.process, node.folder = process, folder
        node.net = (await node.do("status"))["network"]  # this program has asked for it in config
        if (ready := await node.do("ready")).get("refused"):
            await node.close()
            raise KithError("ECONNREFUSED", ready["why"])
        return node
    except BaseException:
        process.stdin.close()  # otherwise the node would run without an owner
        raise


def otel_tracer() -> Tracer:
    """Returns a tracer that makes a span for each call and handler. It needs the package opentelemetry-api."""
    context, propagate, trace = (importlib.import_module(f"opentelemetry.{name}") for name in ("context", "propagate", "trace"))
    spans, kind = trace.get_tracer("kith"), trace.SpanKind
    kinds = {"request": (kind.CLIENT, kind.SERVER), "send": (kind.PRODUCER, kind.CONSUMER)}

    @contextlib.contextmanager
    def tracer(call: Call) -> Generator[Header, None, None]:
        parent = propagate.extract(call.header, context.Context()) if call.incoming else context.get_current()
        attributes = {key: value for key, value in (("rpc.system", "kith"), ("kith.port", call.port), ("kith.peer", call.peer)) if value}
        span = spans.start_span(call.service or str(call.port), parent, kinds[call.mode][call.incoming], attributes)
        token, added = context.attach(trace.set_span_in_context(span, parent)), dict[str, str]()
        try:
            if not call.incoming:
                propagate.inject(added)
            yield added
        except Exception as error:
            if _describe_error(error)["app_code"] is None:  # otherwise it is expected
                span.set_status(trace.StatusCode.ERROR, str(error))
            raise
        finally:
            context.detach(token)
            span.end()

    return tracer


async def _await_socket(process: asyncio.subprocess.Process, path: str) -> Node:
    while process.returncode is None:
        try:
            return await connect(path)
        except (FileNotFoundError, ConnectionRefusedError):
            await asyncio.sleep(0.02)
    raise KithError("EFAILED", f"kith up ended with {process.returncode}; its standard error says why")


async def _open_socket(path: str) -> socket.socket:
    """Waits while the queue of the socket is full. On Linux, asyncio would return a socket that is not connected."""
    end = time.monotonic() + QUEUE_TIMEOUT
    while True:
        opened = socket.socket(socket.AF_UNIX)
        try:
            opened.setblocking(False)
            opened.connect(path)
            return opened
        except OSError as error:
            opened.close()
            if not _is_queue_full(path, error):
                raise
        if time.monotonic() > end:
            raise TimeoutError(f"connect to {path}: too many connections are waiting for the node")
        await asyncio.sleep(QUEUE_INTERVAL)


def _is_queue_full(path: str, error: OSError) -> bool:
    """macOS refuses as if the node had exited, but only a socket that is still open can have the wrong type."""
    if error.errno != errno.ECONNREFUSED:
        return error.errno == errno.EAGAIN
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(path) == errno.EPROTOTYPE


async def _upgrade(path: str, request: str, protocol: str) -> Stream:
    reader, writer = await asyncio.open_unix_connection(sock=await _open_socket(os.fspath(path)))
    writer.write(f"POST /v1/{request} HTTP/1.1\r\nHost: kith\r\nConnection: Upgrade\r\nUpgrade: {protocol}\r\n\r\n".encode())
    status, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().splitlines()
    headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
    if " 101 " in status:
        writer.transport.set_write_buffer_limits(0)  # see _write
        return reader, writer, headers
    error = json.loads(await reader.readexactly(int(headers["content-length"])))["error"]
    writer.close()
    raise _parse_error(error | {"code": error["name"]})


async def _write(writer: asyncio.StreamWriter, data: bytes | bytearray) -> None:
    """Returns when the kernel has all bytes, so that the node gets them even if this program then blocks, exits or is killed."""
    writer.write(data)
    await writer.drain()


def _get_metrics(opened: socket.socket, timeout: float) -> str:
    with contextlib.closing(http.client.HTTPConnection("kith")) as connection:
        connection.sock = opened
        opened.settimeout(timeout)
        connection.request("GET", "/dash/metrics")
        answer = connection.getresponse()
        text = answer.read().decode()
    if answer.status != 200:
        raise KithError("EFAILED", f"metrics: the node has answered {answer.status}: {text.strip()}")
    return text


class Node:
    """A connection with a node. Its operations end with it. Only the event loop that has opened it may use it.

    If tracer is set, the context manager that it returns surrounds each request, one-way message and handler of these.
    The entries that it yields are added to the header of an outgoing call. It cannot make a call fail. See otel_tracer."""

    def __init__(self, path: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.path = path
        self._loop = asyncio.get_running_loop()
        self.process: asyncio.subprocess.Process | None = None  # if start() has started it
        self.folder: tempfile.TemporaryDirectory[str] | None = None
        self.net = ""  # of ports that name none; if it is empty, the node decides
        self.tracer: Tracer | None = None
        self._sends, self._publications = _Custody(), _Custody()
        self._posts, self._posting = _Custody(), _Turns(MAX_TURN)  # a post is known when it has left the node's queue
        self._reader, self._writer, self._out = reader, writer, bytearray()
        self._last_id = 0
        self._tracing = _Tracing()
        self._headers: dict[int, Header] = {}  # by the id of the message that follows
        self._closing = self._disconnected = False  # close was called; it has ended the connection
        self._report: Document | None = None  # the last frame of a node that has stopped in order
        self._refusal: KithError | None = None  # of publications; the next publish, flush or close raises it
        self._loss: str | None = None  # why the connection has ended, unless close was called before
        self._turns = {"request": _Turns(MAX_TURN), "unreliable": _Turns(MAX_TURN)}
        self._backlog = _Backlog()
        self._answers: dict[int, asyncio.Future[bytes]] = {}
        self._sources: dict[int, tuple[str, float]] = {}  # the member of a reply, and the timeout of its call
        self._events: dict[int, Frames] = {}
        self._outlets: dict[int, _Outlet] = {}  # by the id of the operation
        self._shared: dict[_Target, _Outlet] = {}  # those of send_all
        self._idle: dict[_Target, None] = {}  # the shared ones without an unanswered send, in the order of their last use
        self._publisher: _Outlet | None = None  # for all topics
        self._handlers: dict[int, _Served] = {}
        self._running: dict[int, asyncio.Task[None]] = {}  # handlers, by the id of the message
        self._abandoned = set[int]()  # those whose callers no longer wait
        self._failures = _FailureLog()
        self._lanes: dict[tuple[int, int], _Lane] = {}  # by serve operation and client
        self._services: dict[str, Port] = {}  # by name
        self._connecting: dict[str, asyncio.Lock] = {}  # held while one of them is looked up
        self._withdrawable = set[int]()  # the open ports of mode send
        self._withdrawn = set[int]()  # closed ones that still get their accepted messages
        self._cut_off = 0  # messages that were unfinished when the connection ended
        # Each handler copies this task's context, which must not have the values of the code that opens the node.
        self._reading = asyncio.create_task(self._read(), context=contextvars.Context())

    async def __aenter__(self) -> Node:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Completes the calls and messages that this program has accepted, for at most 6 s, and disconnects. A node of
        start() ends, and its key drain_timeout sets the time.

        Afterwards it raises a KithError if one-way messages of this program are unconfirmed (EUNCONFIRMED), or if the
        time was too short (ETIMEDOUT). If the node has ended, unconfirmed publications count too."""
        _check_loop(self._loop)
        was_open, self._closing = not self._reading.done(), True
        await self._backlog.flush()
        if self.process:
            unsent, stopped = await self._close_step("confirm", self._sends.tried), await self._stop(self.process)
        else:
            stopped = await self._close_step("drain", bool(self._handlers or self._running))
            # After publications, any answer shows that the node still has them.
            unsent = await self._close_step("confirm", self._sends.tried or self._publications.taken > 0)
            unsent = unsent or await self._close_step("posted", self._publications.last_post > 0)
        self._disconnected = self._disconnected or not self._reading.done()
        self._writer.close()
        await asyncio.shield(self._reading)
        if self.folder:
            self.folder.cleanup()
        if unhandled := max(self._cut_off, stopped.unhandled if stopped else 0, (self._report or {}).get("unhandled", 0)):
            stopped = KithError("ETIMEDOUT", f"close: at least {unhandled} calls or messages were not handled in time")
        lost = None if self._disconnected else self._take_loss()
        if failure := unsent or self._take_refusal() or lost or (stopped if was_open else None):
            raise failure

    def _take_loss(self) -> KithError | None:
        """Returns the error for what may have ended with the node, once."""
        sends, publications = self._sends.take(), self._publications.take()
        if (report := self._report) is not None:
            error = (sends and report.get("sends")) or (publications and report.get("publications"))
            # The node knows nothing about the posts that have followed its last read.
            sends = min(sends, max(self._sends.last_post - report.get("posts", 0), 0))
            publications = min(publications, max(self._publications.last_post - report.get("posts", 0), 0))
            if error:
                return KithError("EUNCONFIRMED", f"close: the node has ended: {error['message']}", unconfirmed=error.get("unconfirmed", 0) + sends)
        if not sends and not publications:
            return None
        what = " and ".join(f"{n} {kind}" for n, kind in ((sends, "one-way messages"), (publications, "publications")) if n)
        return KithError("EUNCONFIRMED", f"close: the node has ended; up to {what} are unconfirmed", unconfirmed=sends)

    async def _close_step(self, operation: str, is_needed: bool) -> KithError | None:
        step = {"confirm": self._confirm, "posted": self._hand_over, "drain": lambda: self.do("drain")}[operation]
        try:
            if is_needed:
                await asyncio.wait_for(step(), CLOSE_TIMEOUT)
        except TimeoutError:
            return KithError("ETIMEDOUT", f"close: the node has not answered {operation} within {CLOSE_TIMEOUT} s")
        except KithError as error:
            return None if self._reading.done() else error  # see _take_loss
        return None

    async def _stop(self, process: asyncio.subprocess.Process) -> KithError | None:
        assert process.stdin
        process.stdin.close()
        code = await process.wait()
        await asyncio.shield(self._reading)
        if code == 0:
            return None
        # close replaces this error if the node has reported unhandled messages.
        return KithError("EUNCONFIRMED" if code == INCOMPLETE_STOP else "EFAILED", f"close: {_describe_exit(code)}; its standard error says why")

    async def _confirm(self, **arguments: float) -> None:
        with self._sends.asking():
            await self.do("confirm", **arguments)

    async def _flush_topics(self, timeout: float) -> None:
        if refusal := self._take_refusal():
            raise refusal
        with self._publications.asking():
            await self.do("flush", timeout=timeout)

    async def _hand_over(self) -> None:
        """Waits until the node has published the posts, but not for subscribers."""
        if waiting := await self._await_posts():
            raise KithError("EUNCONFIRMED", f"close: {waiting} messages still wait in the node", unconfirmed=waiting)

    async def _await_posts(self, **arguments: float) -> int:
        """Returns how many posts still wait in the node."""
        with self._posts.asking():
            result = await self.do("posted", **arguments)
        if "publications" in result:  # the node reports it only once
            earlier, self._refusal = self._refusal, _parse_error(result["publications"])
            self._refusal.unconfirmed += earlier.unconfirmed if earlier else 0
        return result["waiting"]

    def _take_refusal(self) -> KithError | None:
        refusal, self._refusal = self._refusal, None
        return refusal

    async def wait_closed(self) -> None:
        """Returns after close, or when a node of start() has left in order, as after kith leave.

        If the node stops in any other way, it raises a KithError with the code ECLOSED, so that a service exits with an
        error. Cancelling the wait does not affect the node."""
        _check_loop(self._loop)
        await asyncio.shield(self._reading)
        if self._loss is None:
            return
        if self.process:
            with contextlib.suppress(TimeoutError):  # only the connection has ended
                code = await asyncio.wait_for(self.process.wait(), STOP_TIMEOUT)
                if code == 0:
                    return
                raise KithError("ECLOSED", _describe_exit(code))
        raise KithError("ECLOSED", self._loss)

    async def members(self) -> list[Member]:
        """Returns all members, including this node and those that have left or failed recently."""
        return [_parse_member(member) for member in (await self.do("members"))["members"]]

    async def metrics(self, timeout: float = 10) -> str:
        """Returns the node's metrics in the text format of Prometheus. The node needs no address for them."""
        timeout = _milliseconds(timeout) / 1000 or REQUEST_TIMEOUT
        try:
            return await asyncio.to_thread(_get_metrics, await _open_socket(os.fspath(self.path)), timeout)
        except TimeoutError as error:
            raise KithError("ETIMEDOUT", f"metrics: the node has not answered within {timeout} s") from error
        except (OSError, http.client.HTTPException) as error:
            raise KithError("ECLOSED", f"metrics: the node cannot be reached: {error}") from error

    async def events(self) -> AsyncIterator[Document]:
        """Returns what happens to members from now on: async for event in await node.events().

        The loop ends after close, and raises a KithError if the node stops for another reason."""
        queue = self._events[number := self.new_id()] = Frames()
        await self.call(DO, b'{"do": "events"}', number)
        return _Events(self._loop, queue, self._parse_event, lambda: self.cancel(number))

    async def _parse_event(self, body: bytes) -> Document:
        await self._backlog.follow()
        event = json.loads(body)
        if event["kind"] in ("left", "dead"):  # it follows the member's messages, unless their handler has suspended
            with contextlib.suppress(KithError):  # the node has ended, so only those in this program count
                await self.do("passed", peer=event["id"])
            await self._backlog.follow_member(event["id"], math.inf)
        return event

    async def follow_member(self, member: str, timeout: float, end: float = math.inf) -> None:
        """Lets the reply of a call with this timeout wait for the one-way messages of the member with an ID."""
        await self._backlog.follow_member(member, timeout or REQUEST_TIMEOUT, end)

    async def publish(self, topic: str, data: bytes) -> None:
        """Publishes up to 1 MiB to all subscribers of a topic. Concurrent calls keep their order."""
        _check("topic", topic, str)
        data = _check_bytes("data", data)
        if refusal := self._take_refusal():
            raise refusal
        if self._publisher is None or self._publisher.error:
            self._publisher = self._new_outlet(self._publications)
            self._send(DO, self._publisher.number, _encode("publish_any", credit=True))
        name = topic.encode(errors="surrogatepass")  # the node says what is wrong with it
        await self.send_through(self._publisher, data, (), len(name).to_bytes(4) + name)

    async def send_shared(self, target: _Target, data: bytes, prefix: _Prefix = ()) -> None:
        """Sends through an operation that the program has no object for. It stays open, because its credit would end with it."""
        outlet = self._shared.get(target)
        if outlet is None or outlet.error:
            outlet = self._shared[target] = self._open(*target)
        self._idle.pop(target, None)
        try:
            await self.send_through(outlet, data, prefix)
        finally:
            if not outlet.unanswered and self._shared.get(target) is outlet:
                self._idle[target] = None
            if len(self._idle) > MAX_IDLE:
                del self._idle[oldest := next(iter(self._idle))]
                self.cancel(self._shared.pop(oldest).number)

    def _open(self, name: str, timeout: int) -> _Outlet:
        """Needs no answer, because the node opens the operation before it reads the first message."""
        outlet = self._new_outlet(self._sends)
        self._send(DO, outlet.number, _encode("connect_all", service=name, timeout=timeout, credit=True))
        # The node's timeout begins when the earlier messages are sent. Its error names the members, so it gets a lead.
        outlet.timeout = (timeout / 1000 or REQUEST_TIMEOUT) + ORDERED_BACKLOG + 1
        return outlet

    def _new_outlet(self, custody: _Custody) -> _Outlet:
        outlet = _Outlet(self.new_id(), custody)
        self._outlets[outlet.number] = outlet
        return outlet

    async def send_through(self, outlet: _Outlet, data: bytes, prefix: _Prefix, topic: bytes = b"") -> None:
        """Passes on a one-way message, a publication or an unreliable message. Within credit, it needs no answer."""
        _check_loop(self._loop)
        outlet.custody.tried = True
        size = len(data) + sum(len(text) for _, text in prefix) if prefix else len(data)
        if self._is_connected() and outlet.spend(len(topic) + size, topic):
            return await self._post(outlet, topic + data, prefix)
        outlet.unanswered += 1
        try:
            answered = self.call(SEND, data, 0, prefix, struct.pack(">I", outlet.number) + topic)
            await (answered if outlet.timeout is None else _within(outlet.timeout, answered))
        except KithError as error:  # if the operation could not be opened, its error has the cause
            raise (outlet.error if outlet.error and error.code == "ECLOSED" and error.not_run else error) from None
        finally:
            outlet.unanswered -= 1
        outlet.remember(topic)
        outlet.custody.taken += 1

    async def _post(self, outlet: _Outlet, data: bytes, prefix: _Prefix) -> None:
        frames, self._out = self._out, bytearray()  # they keep their order
        for kind, body in *prefix, (POST, data):
            frames += _frame_start(kind, outlet.number, len(body))
            frames += body
        self._posts.taken += 1
        outlet.custody.taken += 1  # now, because the node gets it even if this call is cancelled
        outlet.custody.last_post = self._posts.taken
        try:
            await _write(self._writer, frames)
        except OSError as error:
            raise KithError("ECLOSED", "the connection with the node has ended") from error
        if self._posting.is_over():  # a loop of sends must not starve the other tasks
            await asyncio.sleep(0)

    async def flush(self, timeout: float = 30) -> None:
        """Waits until the messages have arrived whose send or publish has returned, or raises EUNCONFIRMED."""
        waits = self._confirm(timeout=(ms := _milliseconds(timeout))), self._flush_topics(ms)
        sent, published = await asyncio.gather(*waits, return_exceptions=True)
        if isinstance(sent, BaseException):
            raise sent from (published if isinstance(published, BaseException) else None)
        if isinstance(published, BaseException):
            raise published

    async def subscribe(self, pattern: str) -> Subscription:
        """Subscribes to a topic, or the beginning of topics and *: async for message in await node.subscribe("a.*")."""
        _check("pattern", pattern, str)
        queue = self._events[number := self.new_id()] = Frames()
        await self.call(DO, _encode("subscribe", topic=pattern), number)
        return Subscription(self, number, queue)

    async def set(self, key: str, value: bytes | None) -> None:
        """Sets metadata that all members can read. None deletes it."""
        _check("key", key, str)
        await self.do("set", key=key, value=None if value is None else base64.b64encode(_check_bytes("value", value)).decode())

    async def get(self, key: str, peer: str = "self") -> bytes | None:
        _check("key", key, str)
        _check("peer", peer, str)
        value = (await self.do("get", key=key, peer=peer)).get("value")
        return None if value is None else base64.b64decode(value)

    async def connect(self, peer: str, port: int = 0, timeout: float = 5) -> Port:
        """Connects to a port of a member: its name, its id or "self". @NAME is a service and has no port.

        The result is closed when the program no longer refers to it."""
        _check("peer", peer, str)
        body = _encode("connect", peer=peer, port=_check_number("port", port, 65535), timeout=_milliseconds(timeout), credit=True)
        outlet = self._new_outlet(self._sends)
        number = outlet.number
        connected = Port(self, number, json.loads(await self.call(DO, body, number)), "" if peer.startswith("@") else peer, outlet)
        if connected.info.get("mode") == "unreliable":
            outlet.custody = _Custody()  # no loss is reported
        _when_dropped(connected, lambda: self.cancel(number))  # a member allows only 1024
        return connected

    def service(self, name: str) -> Service:
        """Returns the members that offer a port with this name, for calls to any of them, to all, or to the owner of a key."""
        _check("name", name, str)
        return Service(self, name)

    async def service_port(self, name: str) -> Port:
        """Returns the one client that all calls to a service use, so that its one-way messages keep their order."""
        _check_loop(self._loop)
        async with self._connecting.setdefault(name, asyncio.Lock()):  # it wakes its waiters in order
            if name not in self._services:
                self._services[name] = await self.connect(f"@{name}")
            return self._services[name]

    async def serve(
        self, port: int, name: str, handler: Handler, mode: str = "request", share: str = "", max_age: float | None = None, net: str = ""
    ) -> int:
        """Serves a port until stop_port() or cancel() gets the returned number, together with programs that pass the same share.

        In mode send, the next message of a client waits until the handler has returned.

        In mode unreliable, a message that has waited for longer than max_age seconds is dropped if its sender has sent a
        newer one. The handler then gets one message of each sender at a time.

        With net="open", any node of the open network can call the port. After connect(), a node without a cluster needs
        that, unless it has the key open.admit."""
        _check_number("port", port, 65535)
        _check_handler(handler)
        for argument, text in ("name", name), ("mode", mode), ("share", share), ("net", net):
            _check(argument, text, str)
        _check("max_age", 1 if max_age is None else max_age, int, float)
        if max_age is not None and not 0.001 <= max_age <= 3600:
            raise KithError("EINVAL", f"serve port {port}: max_age {max_age}: want seconds from 0.001 to 3600", True)
        body = {"do": "serve", "port": port, "name": name, "mode": mode, "share": share, "max_age": max_age and max_age * 1000, "spiffe_id": True}
        body |= {"net": net or self.net, "clients": True}
        self._handlers[number := self.new_id()] = served = _Served(handler, port, name, mode)
        try:
            result = json.loads(await self.call(DO, json.dumps(body).encode(), number))
        except KithError:
            self._handlers.pop(number, None)
            raise
        served.number = result.get("port", port)  # the node chooses one for 0
        if mode == "send":
            self._withdrawable.add(number)
        return number

    async def stop_port(self, number: int) -> None:
        """Closes the port for which serve or listen has returned the number, and returns when it accepts nothing more.

        Its own handler may call this. Accepted messages are still handled, and close waits for them."""
        _check_loop(self._loop)
        if number in self._withdrawable:
            self._withdrawable.remove(number)
            self._withdrawn.add(number)
            await self.do("withdraw", serve=number)
        elif number not in self._withdrawn:
            self._send(CANCEL, number)
            with contextlib.suppress(KithError):  # any answer follows the messages that were on their way
                await self.do("get", key="")
            self._handlers.pop(number, None)

    async def listen(self, port: int, name: str, handler: Callable[[Connection], Awaitable[None]], share: str = "", net: str = "") -> int:
        """Is like serve for connections. Each ends when its handler returns."""
        _check_handler(handler)

        async def accept(message: Message) -> None:
            connection = Connection(*await _upgrade(self.path, f"accept?connection={message.data.decode()}", "kith-stream"))
            self._start(-id(connection), converse(connection))

        async def converse(connection: Connection) -> None:
            try:
                await connection.use(handler)
            except BaseException as error:
                self._raise_unless_failure(error, -id(connection))
                self._failures.add(port, error)

        return await self.serve(port, name, accept, "stream", share, net=net)

    async def dial(self, peer: str, port: int = 0, timeout: float = 5) -> Connection:
        """Opens a connection to a port of a member. @NAME is a service and has no port."""
        _check("peer", peer, str)
        _check_number("port", port, 65535)
        _check_loop(self._loop)
        query = urllib.parse.urlencode({"peer": peer, "timeout": f"{_milliseconds(timeout)}ms", "wait": 1} | ({"port": port} if port else {}))
        if self._posts.taken > self._posts.known:  # the connection has another socket, and would overtake them
            await self._await_posts(timeout=POSTED_TIMEOUT)
        return Connection(*await _upgrade(self.path, f"connect?{query}", "kith-stream"))

    async def do(self, operation: str, **arguments: object) -> Document:
        """Runs an operation that ends with its result, such as status or members."""
        text, has_reply, reply = (await self.call(DO, _encode(operation, **arguments))).partition(b"\0")
        result: Document = json.loads(text)
        if has_reply:  # this connection gets the replies of call_key and call_to after their JSON
            result["data"] = base64.b64encode(reply).decode()
        return result

    def follow(self, call: Callable[[int], Coroutine[Any, Any, object]], parse: Callable[[bytes], Awaitable[_T]]) -> AsyncGenerator[_T, None]:
        """Yields the events that precede the result of an operation. The first read passes its id to call."""
        queue, started = Frames(), list[asyncio.Task[object]]()

        def start() -> None:
            self._events[number := self.new_id()] = queue
            started.append(asyncio.create_task(call(number)))
            started[0].add_done_callback(lambda task: finish(number, task))

        def finish(number: int, task: asyncio.Task[object]) -> None:
            self._events.pop(number, None)
            queue.put_nowait(None if task.cancelled() else task.exception())

        return _Events(self._loop, queue, parse, lambda: started and started[0].cancel(), start)

    def new_id(self) -> int:
        _check_loop(self._loop)
        self._last_id += 1
        return self._last_id

    def outgoing(self, header: Header | None, mode: str, service: str, port: int = 0, peer: str = "") -> AbstractContextManager[_Prefix]:
        """Surrounds a call."""
        prefix: _Prefix = ((HEADER, json.dumps(header).encode()),) if header is not None and (header := _check_header(header)) else ()
        if self.tracer is None or mode == "unreliable":
            return contextlib.nullcontext(prefix)
        return self._tracing.surround(self.tracer, Call(False, mode, service, port, peer, header or {}), prefix)

    async def call(self, kind: int, body: bytes, number: int = 0, prefix: _Prefix = (), head: bytes = b"") -> bytes:
        """Sends a frame and returns the answer. The head precedes the body, which is not copied to join them."""
        number = number or self.new_id()  # new_id checks the event loop
        if self._reading.done():
            raise KithError("ECLOSED", "the connection with the node has ended", True)
        for part, text in prefix:
            self._send(part, number, text)
        self._send(kind, number, body, head)
        answer = self._answers[number] = self._loop.create_future()
        try:
            with contextlib.suppress(KithError):  # result raises it
                await answer
            end = self._backlog.added
            await self._backlog.follow()
            if number in self._sources:
                await self.follow_member(*self._sources[number], end)
            return answer.result()
        except asyncio.CancelledError:
            self.cancel(number)
            raise
        finally:
            del self._answers[number]
            self._sources.pop(number, None)

    def cancel(self, number: int) -> None:
        if self._loop.is_running():  # otherwise the program is ending
            _check_loop(self._loop)
        if number in self._withdrawable:  # the node would drop the messages that it has accepted
            self._withdrawable.remove(number)
            self._withdrawn.add(number)
            self._send(DO, self.new_id(), _encode("withdraw", serve=number))
        if number in self._withdrawn:
            return
        self._handlers.pop(number, None)
        self._end_outlet(number, None)
        if queue := self._events.pop(number, None):
            queue.put_nowait(None)
        self._send(CANCEL, number)

    def _end_outlet(self, number: int, error: KithError | None) -> None:
        if outlet := self._outlets.pop(number, None):
            outlet.largest, outlet.error = 0, error

    def acknowledge(self, number: int, size: int) -> None:
        self._send(ACK, number, struct.pack(">I", size))

    def _send(self, kind: int, number: int, body: bytes = b"", head: bytes = b"") -> None:
        """Collects the frames of one turn of the event loop, which then need one system call."""
        size = len(head) + len(body)
        if size > MAX_FRAME:  # the node would disconnect; it refuses a smaller excess itself
            raise KithError("EMSGSIZE", f"the message has more than {MAX_MESSAGE} bytes", True)
        if not self._is_connected():
            return  # operations and messages have ended with the connection
        if not self._out:
            asyncio.get_running_loop().call_soon(self._flush)
        self._out += _frame_start(kind, number, size) + head
        self._out += body

    def _is_connected(self) -> bool:
        return not self._reading.done() and not self._writer.is_closing()

    def _flush(self) -> None:
        if self._out:  # a post may have taken them along
            self._writer.write(memoryview(self._out))  # the transport slices it, which would copy a bytearray
            self._out = bytearray()

    async def _read(self) -> None:
        why = "the connection with the node has ended"
        try:
            while True:
                length, kind, number = struct.unpack(">IBI", await self._reader.readexactly(9))
                body = await self._reader.readexactly(length - 5)
                if kind == ERROR and number == 0:
                    why += f": {json.loads(body)['message']}"
                self._receive(kind, number, body)
        except (asyncio.IncompleteReadError, ConnectionError):
            await asyncio.sleep(0)  # the node has ended, or close was called; the last messages start now
            await self._backlog.flush()
        finally:
            self._loss = None if self._closing else why
            self._failures.report_omitted()
            for number in [*self._answers, *self._events]:
                self._fail(number, KithError("ECLOSED", why))
            self._cut_off = sum(number > 0 and not task.done() for number, task in self._running.items())  # without connections
            for task in self._running.values():
                task.cancel()

    def _receive(self, kind: int, number: int, body: bytes) -> None:
        answer = self._answers.get(number)
        if kind == MESSAGE:
            port, header = self._handlers.get(int.from_bytes(body[:4])), self._headers.pop(number, {})
            self._start(number, self._handle(number, body, header, port))
        elif kind == CREDIT and (outlet := self._outlets.get(number)):
            outlet.grant(*struct.unpack_from(">iI", body))
        elif kind == HEADER:
            self._headers[number] = json.loads(body)
        elif kind == CANCEL and number in self._running:
            self._abandoned.add(number)
            self._running[number].cancel()
        elif kind == EVENT and number == 0:
            self._report = json.loads(body)
        elif kind in (EVENT, PUBLICATION) and number in self._events:
            self._events[number].put_nowait((kind, body))
        elif kind == SOURCE and answer:
            self._sources[number] = body[4:].decode(), int.from_bytes(body[:4]) / 1000
        elif kind == RESULT and answer and not answer.done():
            answer.set_result(body)
        elif kind == ERROR and number in self._withdrawn:  # it follows the last message
            self._withdrawn.remove(number)
            del self._handlers[number]
        elif kind == ERROR:
            self._fail(number, _parse_error(json.loads(body)))

    def _start(self, number: int, handling: Coroutine[Any, Any, None]) -> None:
        def forget(_: object) -> None:
            del self._running[number]
            self._abandoned.discard(number)

        self._running[number] = task = asyncio.create_task(handling)
        task.add_done_callback(forget)

    def _fail(self, number: int, error: KithError) -> None:
        self._end_outlet(number, error)
        queue = self._events.pop(number, None)
        if (answer := self._answers.get(number)) and not answer.done():
            answer.set_exception(error)
        elif queue:
            queue.put_nowait(None if self._closing else error)

    async def _handle(self, number: int, body: bytes, header: Header, port: _Served | None) -> None:
        if port is None:  # the message has crossed cancel
            self._send(ERROR, number, _PORT_CLOSED)
            return
        mode = port.mode
        served, index, timeout, length = struct.unpack_from(">IIIB", body)
        sender = 13 if length else 16 + int.from_bytes(body[13:15], "big")  # a 0 announces a SPIFFE ID
        name = sender + 1 + body[sender - 1]
        data = name + body[name - 1]
        spiffe_id = body[15 : sender - 1].decode()
        client, index = (index, 0) if mode == "send" else (0, index)
        message = Message(body[data:], index, body[sender : name - 1].decode(), body[name:data].decode(), timeout / 1000 or None, spiffe_id, header)
        if mode == "send":
            return await self._run_in_order((served, client), number, message, port)
        if mode != "unreliable":
            await self._backlog.follow_caller(message)
        while mode in self._turns and self._turns[mode].is_over():
            await asyncio.sleep(0)
        if served not in self._handlers and mode != "request":  # cancel was called while it waited
            self._send(ERROR, number, _PORT_CLOSED)
        else:
            await self._run(number, message, port)

    async def _run_in_order(self, client: tuple[int, int], number: int, message: Message, port: _Served) -> None:
        """Handles a message after the earlier ones of its client."""
        loop = asyncio.get_running_loop()
        lane = self._lanes.setdefault(client, _Lane())
        previous, lane.last = lane.last, (finished := loop.create_future())

        def suspend() -> None:
            nonlocal watch
            watch = loop.call_later(WARN_AFTER, log.warning, _BLOCKED, port.number, WARN_AFTER)
            if not lane.suspended:
                self._send(YIELD, number)
            lane.suspended = True

        watch: asyncio.Handle | None = None
        try:
            if not lane.suspended:  # otherwise nothing may wait for this message
                await self._backlog.enter(message)
            if previous:
                await previous
            watch = loop.call_soon(suspend)  # a handler that does not suspend has returned by then
            await self._run(number, message, port)
        finally:
            if watch:
                watch.cancel()
            if not finished.done():  # it is cancelled with the task that waits for it
                finished.set_result(None)
            if lane.last is finished:
                del self._lanes[client]

    async def _run(self, number: int, message: Message, port: _Served) -> None:
        try:
            if self.tracer and port.mode in ("request", "send"):
                with self._tracing.surround(self.tracer, Call(True, port.mode, port.name, port.number, message.caller, message.header)):
                    reply = await port.call(message)
            else:
                reply = await port.call(message)
            self._send(RESULT, number, reply)
        except BaseException as error:
            self._raise_unless_failure(error, number)
            described = _describe_error(error)
            if port.mode != "request" or (described["app_code"] is None and described["code"] not in _REFUSALS):
                self._failures.add(port.number, error)
            self._send(ERROR, number, json.dumps(described).encode())

    def _raise_unless_failure(self, error: BaseException, number: int) -> None:
        """A CancelledError is a failure like any other, unless it comes from this client or from the end of the event loop."""
        is_ending = number in self._abandoned or self._reading.done() or self._reading.cancelling()
        if isinstance(error, (KeyboardInterrupt, SystemExit, GeneratorExit)) or (is_ending and isinstance(error, asyncio.CancelledError)):
            raise error


class _FailureLog:
    """Logs the errors of handlers with their tracebacks, at a limited rate."""

    def __init__(self) -> None:
        self._allowed, self._since = float(MAX_BURST), time.monotonic()
        self._omitted = 0

    def add(self, port: int, error: BaseException) -> None:
        now = time.monotonic()
        self._allowed, self._since = min(self._allowed + now - self._since, MAX_BURST), now
        if self._allowed < 1:
            self._omitted += 1
            return
        self._allowed -= 1
        self.report_omitted()
        log.error("port %d: the handler has failed", port, exc_info=error)

    def report_omitted(self) -> None:
        if self._omitted:
            log.error("%d further failures of handlers were not logged", self._omitted)
        self._omitted = 0


@dataclass
class _Served:
    """A port that this program serves."""

    handler: Handler
    number: int
    name: str
    mode: str

    async def call(self, message: Message) -> bytes:
        """Returns the reply, which only a request has."""
        result = await self.handler(message)
        if result is None or self.mode != "request":
            return b""
        if len(reply := _check_bytes("the handler's result", result)) > MAX_MESSAGE:
            raise KithError("EMSGSIZE", f"the reply has more than {MAX_MESSAGE} bytes")
        return reply


class _Tracing:
    """Calls a tracer so that it cannot change the outcome of a call. Each kind of fault is logged once."""

    def __init__(self) -> None:
        self._warned = set[str]()

    @contextlib.contextmanager
    def surround(self, tracer: Tracer, call: Call, prefix: _Prefix = ()) -> Generator[_Prefix, None, None]:
        stack = contextlib.ExitStack()
        with self._logging_errors():
            added = stack.enter_context(tracer(call))
            if added and not call.incoming:
                prefix += ((TRACE, self._encode(added)),)
        try:
            yield prefix
        except BaseException as error:
            with self._logging_errors():
                stack.__exit__(type(error), error, error.__traceback__)
            raise
        with self._logging_errors():
            stack.close()

    def _encode(self, added: Mapping[Any, object]) -> bytes:
        """The node applies the rules of headers, because only it knows the limit of the receiver."""
        texts = {key: value for key, value in added.items() if isinstance(key, str) and isinstance(value, str) and len(value) < MAX_HEADER}
        if len(texts) < len(added):
            self._warn("left out entries of the tracer that are not of type str, or too long for a header")
        return json.dumps(texts).encode()

    @contextlib.contextmanager
    def _logging_errors(self) -> Generator[None, None, None]:
        try:
            yield
        except Exception as error:  # its text may have a value of the header
            self._warn("the tracer has raised %s at:\n%s", type(error).__name__, "".join(traceback.format_tb(error.__traceback__)))

    def _warn(self, text: str, *arguments: object) -> None:
        if text not in self._warned:
            self._warned.add(text)
            log.warning(text, *arguments)


def _check_header(header: Header) -> Header:
    """Returns a copy. The node checks it too, but a post has no answer. Errors never have a value, which may be secret."""
    _check("header", header, Mapping)
    size = 0
    for key, value in header.items():
        _check("a key of header", key, str)
        if not re.fullmatch(r"[a-z0-9_.-]+", key):
            shown = re.split(r"[:= ]", key)[0][:64]  # the rest may be a value
            raise KithError("EINVAL", f"the header key that begins with {shown!r} is invalid; use only a-z, 0-9, '-', '_' and '.'", True)
        _check(f"header[{key[:64]!r}]", value, str)
        if not (value.isascii() and value.isprintable()):
            raise KithError("EINVAL", f"the value of the header {key[:64]!r} is not printable ASCII; encode it, for example in base64", True)
        size += len(key) + len(value) + 2
    if size > MAX_HEADER:
        raise KithError("EINVAL", f"the header has {size} bytes; the limit is {MAX_HEADER}", True)
    return dict(header)


def _check(name: str, value: object, *types: type) -> None:
    if not isinstance(value, types):
        raise TypeError(f"{name} must be {' or '.join(t.__name__ for t in types)}, not {type(value).__name__}")


def _check_bytes(name: str, value: Any) -> bytes:
    """Accepts any buffer, such as a bytearray. It is copied, so that the caller may change it."""
    if isinstance(value, bytes):
        return value
    try:
        return memoryview(value).tobytes()
    except TypeError:
        advice = "; call its method encode" if isinstance(value, str) else ""
        raise TypeError(f"{name} must be bytes, not {type(value).__name__}{advice}") from None


def _check_number(name: str, value: int, limit: int) -> int:
    if not hasattr(value, "__index__"):  # NumPy's integers are no int
        _check(name, value, int)
    if not 0 <= value <= limit:
        raise KithError("EINVAL", f"{name} {value}: want a number from 0 to {limit}", True)
    return int(value)


def _check_loop(own: asyncio.AbstractEventLoop) -> None:
    """A call from another thread would corrupt the frames, and its answer would not wake that thread."""
    try:
        if asyncio.get_running_loop() is own:
            return
    except RuntimeError:  # this thread has none
        pass
    remedy = "keep that loop running, and pass the call to asyncio.run_coroutine_threadsafe(call, loop)"
    raise KithError("EINVAL", f"only the event loop that has opened the node may use it; {remedy}", True)


def _check_handler(handler: object) -> None:
    if not callable(handler):
        raise TypeError(f"handler must be an async function, not {type(handler).__name__}")


def _milliseconds(timeout: float) -> int:
    """A longer timeout than frames can have, 49 days, is shortened."""
    _check("timeout", timeout, int, float)
    if not timeout >= 0:  # also NaN
        raise KithError("EINVAL", f"timeout {timeout}: want seconds that are not negative", True)
    return math.ceil(min(timeout * 1000, MAX_UINT32))


@dataclass
class _Custody:
    """Counts the messages of one kind that the node has taken, until the program knows their fate."""

    taken: int = 0
    known: int = 0  # of those
    tried: bool = False  # to send one, even if that has failed or was cancelled
    last_post: int = 0  # the place of its latest one among all posts

    @contextlib.contextmanager
    def asking(self) -> Generator[None, None, None]:
        """Surrounds an operation that confirms the messages so far, or reports them as unconfirmed."""
        taken = self.taken
        try:
            yield
        except KithError as error:
            if error.code == "EUNCONFIRMED":
                self.known = max(self.known, taken)
            raise
        self.known = max(self.known, taken)

    def take(self) -> int:
        """Returns the number of those with an unknown fate, which the caller reports."""
        unknown, self.known = self.taken - self.known, self.taken
        return unknown


@dataclass
class _Outlet:
    """An open operation that takes messages: a port, a service, all members of a service, or topics."""

    number: int
    custody: _Custody
    timeout: float | None = None  # seconds that a message waits for its answer
    room: int = 0  # the credit, in bytes
    largest: int = 0  # message that may be posted; 0 if the node has withdrawn the credit
    unanswered: int = 0  # sends, which use up the room that the credit stands for
    error: KithError | None = None  # that has ended it
    # The encoded topics on which the node has accepted a message. On any other, a bad name or a missing permission must fail the call.
    topics: set[bytes] = field(default_factory=set[bytes])

    def grant(self, more: int, largest: int) -> None:
        self.room, self.largest = self.room + more, largest
        if not largest:
            self.topics.clear()  # any of them may be the cause

    def remember(self, topic: bytes) -> None:
        if topic and self.largest and topic not in self.topics:
            if len(self.topics) == MAX_TOPICS:
                self.topics.clear()
            self.topics.add(topic)

    def spend(self, size: int, topic: bytes) -> bool:
        if self.unanswered or not self.largest or size > self.largest or size + POST_COST > self.room:
            return False
        if topic and topic not in self.topics:
            return False
        self.room -= size + POST_COST
        return True


@dataclass
class _Lane:
    """The unfinished messages of one client."""

    last: asyncio.Future[None] | None = None  # done when the latest one is handled
    suspended: bool = False  # one of their handlers has


class _Turns:
    """Limits for how many seconds handlers are started in one pass of the event loop."""

    def __init__(self, length: float) -> None:
        self._length = length
        self._end: float | None = None

    def is_over(self) -> bool:
        """Reports whether handlers have computed for so long that replies must be sent and further frames read."""
        if self._end is None:
            self._end = time.monotonic() + self._length
            asyncio.get_running_loop().call_soon(setattr, self, "_end", None)
            return False
        return time.monotonic() > self._end


@dataclass
class _Sender:
    """A member whose messages wait."""

    since: float
    places: deque[int]


class _Backlog:
    """Starts the handlers of mode send in order, with breaks in which requests are read and answered.

    Programs send records and then a request to commit them, or a reply that says "done". So these overtake only a
    backlog that lasts. The messages behind a suspended handler are no part of it."""

    def __init__(self) -> None:
        self._turns = _Turns(SEND_TURN)
        self.added: int = 0  # messages that have had to wait
        self._started: int = 0  # of those
        self._since: float = 0  # when none waited
        self._senders: dict[str, _Sender] = {}  # by ID

    def is_behind(self) -> bool:
        return self._started < self.added

    async def enter(self, message: Message) -> None:
        """Returns when the handler of a message may start."""
        if not self.is_behind():
            if not self._turns.is_over():
                return
            self._since = time.monotonic()
        place = self.added
        self.added += 1
        member = _member_of(message)
        sender = self._senders.setdefault(member, _Sender(time.monotonic(), deque()))
        sender.places.append(place)
        try:
            while self._started < place or self._turns.is_over():
                await asyncio.sleep(0)
        finally:
            self._started += 1
            sender.places.popleft()
            if not sender.places:
                del self._senders[member]

    async def follow(self) -> None:
        """Waits for all messages so far, until their backlog has lasted for ORDERED_BACKLOG."""
        await self._wait(self.added, self._since + ORDERED_BACKLOG)

    async def follow_member(self, member: str, timeout: float, end: float = math.inf) -> None:
        """Waits for the messages of a member that were added before end, until their backlog has lasted for half of a timeout."""
        if sender := self._senders.get(member):
            last = next((place for place in reversed(sender.places) if place < end), -1)
            await self._wait(last + 1, sender.since + timeout / 2)

    async def follow_caller(self, request: Message) -> None:
        """Lets a request wait for the messages of its sender."""
        await self.follow_member(_member_of(request), request.timeout or 2 * ORDERED_BACKLOG)

    async def _wait(self, end: int, until: float) -> None:
        while self._started < end and time.monotonic() < until:
            await asyncio.sleep(0)

    async def flush(self) -> None:
        """Ends the breaks, because a message that has arrived must be handled before the connection ends."""
        self._turns = _Turns(math.inf)
        while self.is_behind():
            await asyncio.sleep(0)


async def _within(timeout: float, sending: Awaitable[object]) -> None:
    try:
        async with asyncio.timeout(timeout):
            await sending
    except TimeoutError:
        raise KithError("ETIMEDOUT", "send to all: the node has found no room for the message within its timeout") from None


def _frame_start(kind: int, number: int, size: int) -> bytes:
    return struct.pack(">IBI", 5 + size, kind, number)


def _encode(operation: str, **arguments: object) -> bytes:
    return json.dumps({"do": operation, **arguments}).encode()


def _describe_exit(code: int) -> str:
    return f"the node has ended with {f'signal {-code}' if code < 0 else f'exit code {code}'}"


def _member_of(message: Message) -> str:
    return message.sender.partition("/")[0]


def _when_dropped(owner: object, release: Callable[[], object]) -> None:
    """Calls release in the event loop after owner was collected, which can happen in any thread."""
    loop = asyncio.get_running_loop()

    def schedule() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, so there is nothing to release
            loop.call_soon_threadsafe(release)

    weakref.finalize(owner, schedule)


class _Events(AsyncGenerator[_T, None]):
    """Yields the events of an operation. After a cancelled read, a plain generator would end as if it had no more items."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        frames: Frames,
        parse: Callable[[bytes], Awaitable[_T]],
        stop: Callable[[], object],
        start: Callable[[], None] | None = None,
    ) -> None:
        self._frames, self._parse, self._stop, self._start = frames, parse, stop, start
        self._taken: bytes | None = None  # by a read that has not returned it
        self._reading, self._ended = asyncio.Lock(), False
        self._loop = loop
        if not start:
            _when_dropped(self, stop)

    async def asend(self, value: None) -> _T:
        _check_loop(self._loop)
        async with self._reading:
            if self._ended:
                raise StopAsyncIteration
            if start := self._start:
                self._start = None
                start()
                _when_dropped(self, self._stop)
            if self._taken is None:
                if not isinstance(frame := await self._frames.get(), tuple):
                    self._ended = True
                    raise frame or StopAsyncIteration
                self._taken = frame[1]
            item, self._taken = await self._parse(self._taken), None
            return item

    async def athrow(self, typ: type[BaseException] | BaseException, val: object = None, tb: object = None) -> _T:
        self._ended = True
        self._stop()
        raise typ


@dataclass(frozen=True)
class Port:
    """A port of a member, or a service."""

    node: Node
    number: int  # of the operation
    info: Document  # id, port, name, mode and max_message
    peer: str  # as it was passed to connect; empty for a service
    _outlet: _Outlet = field(repr=False)

    async def request(self, data: bytes, index: int = 0, timeout: float = 10, *, header: Header | None = None) -> bytes:
        data = _check_bytes("data", data)
        head = struct.pack(">III", self.number, _check_number("index", index, MAX_UINT32), _milliseconds(timeout))
        if header is None and self.node.tracer is None:  # a context manager would cost more than a microsecond
            return await self.node.call(REQUEST, data, head=head)
        with self._outgoing(header, "request") as prefix:
            return await self.node.call(REQUEST, data, 0, prefix, head)

    async def send(self, data: bytes, *, header: Header | None = None) -> None:
        """Returns when the message is on its way. If it is lost later, the next send, flush or close raises EUNCONFIRMED."""
        data = _check_bytes("data", data)
        mode = "unreliable" if self.info.get("mode") == "unreliable" else "send"
        if header and mode == "unreliable":
            raise KithError("EINVAL", f"send to port {self.info['port']}: an unreliable message cannot have a header", True)
        with self._outgoing(header, mode) as prefix:
            await self.node.send_through(self._outlet, data, prefix)

    def _outgoing(self, header: Header | None, mode: str) -> AbstractContextManager[_Prefix]:
        return self.node.outgoing(header, mode, self.info["name"], self.info.get("port", 0), self.peer)

    def close(self) -> None:
        self.node.cancel(self.number)


@dataclass(frozen=True)
class Service:
    """The ports with one name. request, send and dial use any one of them; docs/GROUPS.md has the other calls."""

    node: Node
    name: str

    async def request(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        return await (await self.node.service_port(self.name)).request(data, timeout=timeout, header=header)

    async def send(self, data: bytes, *, header: Header | None = None) -> None:
        await (await self.node.service_port(self.name)).send(data, header=header)

    async def dial(self, timeout: float = 5) -> Connection:
        return await self.node.dial(f"@{self.name}", timeout=timeout)

    def request_all(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> AsyncGenerator[Reply, None]:
        """Yields the reply or the error of each member as it arrives. It raises only if no member can be called, or
        if the node stops."""
        data = _check_bytes("data", data)

        async def parse(event: bytes) -> Reply:
            text, _, data = event.partition(b"\0")
            reply = json.loads(text)
            await self.node.follow_member(reply["id"], timeout)
            return Reply(_parse_provider(reply), data, _parse_error(reply["error"]) if "error" in reply else None)

        return self.node.follow(lambda number: self._call("call_all", {}, data, timeout, header, number), parse)

    async def send_all(self, data: bytes, timeout: float = 10, *, header: Header | None = None) -> None:
        """Returns when the message is on its way to all members. Concurrent calls keep their order."""
        data, target = _check_bytes("data", data), (self.name, _milliseconds(timeout))
        with self._outgoing(header, "send") as prefix:
            await self.node.send_shared(target, data, prefix)

    async def request_key(self, key: str, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Calls the member that owns the key."""
        _check("key", key, str)
        return await self._call("call_key", {"key": key}, _check_bytes("data", data), timeout, header)

    async def request_to(self, peer: str, data: bytes, timeout: float = 10, *, header: Header | None = None) -> bytes:
        """Calls one member, and does not wait for it if it is absent."""
        _check("peer", peer, str)
        return await self._call("call_to", {"peer": peer}, _check_bytes("data", data), timeout, header)

    async def owners(self, key: str) -> list[Provider]:
        """Returns the members in the order in which they own the key. This is not a lock: nodes can disagree."""
        _check("key", key, str)
        return [_parse_provider(owner) for owner in (await self.node.do("owners", service=self.name, key=key))["owners"]]

    async def _call(self, operation: str, to: Document, data: bytes, timeout: float, header: Header | None, number: int = 0) -> bytes:
        """In both directions, the data follows the JSON and a byte 0."""
        text = _encode(operation, service=self.name, timeout=_milliseconds(timeout), **to)
        with self._outgoing(header, "request") as prefix:
            return (await self.node.call(DO, data, number, prefix, text + b"\0")).partition(b"\0")[2]

    def _outgoing(self, header: Header | None, mode: str) -> AbstractContextManager[_Prefix]:
        return self.node.outgoing(header, mode, self.name)


def _parse_member(document: Document) -> Member:
    meta: dict[str, str] = document.get("meta") or {}
    values = {key: base64.b64decode(value) for key, value in meta.items()}
    identity = document["name"], document["id"], document["generation"]
    return Member(*identity, document["state"], document.get("address", ""), document.get("self", False), document.get("ports") or [], values)


def _parse_provider(document: Document) -> Provider:
    return Provider(document["name"], document["id"], document["generation"], document["port"])


def _parse_error(document: Document) -> KithError:
    details = document.get("not_run", False), document.get("app_code"), document.get("unconfirmed", 0)
    error = _CallError(document["code"], document["message"], *details)
    error.handler_message = document.get("handler_message")
    error.unhandled = document.get("unhandled", 0)
    return error


def _unwrap(error: BaseException) -> BaseException:
    """Returns the only error of a group, such as a TaskGroup raises, which would hide its code and its text."""
    inner: tuple[BaseException, ...] = getattr(error, "exceptions") if issubclass(type(error), BaseExceptionGroup) else ()
    return _unwrap(inner[0]) if len(inner) == 1 else error


def _describe_error(error: BaseException) -> Document:
    error = _unwrap(error)
    code = error.code if isinstance(error, KithError) and not isinstance(error, _CallError) else "EFAILED"
    app_code = getattr(error, "app_code", None)
    is_expected = isinstance(app_code, int) and not isinstance(app_code, bool) and 0 <= app_code <= MAX_UINT32
    return {"code": code, "message": _text_of(error)[:MAX_ERROR_TEXT], "app_code": app_code if is_expected else None}


def _text_of(error: BaseException) -> str:
    try:
        return str(error) or repr(error)
    except Exception:  # in its own __str__
        return type(error).__name__


class Subscription:
    """Yields the messages of topics. A gap raises a GapError, after which another loop can continue.

    A loop ends after close, also that of the node, and raises a KithError if the node stops for another reason."""

    def __init__(self, node: Node, number: int, frames: Frames) -> None:
        self._node, self._number, self._frames = node, number, frames
        self._used = 0  # bytes that are not acknowledged
        self._loop = asyncio.get_running_loop()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> Publication:
        _check_loop(self._loop)
        while isinstance(frame := await self._frames.get(), tuple):
            kind, body = frame
            self._used += len(body)
            if self._used >= ACK_AFTER:
                self._node.acknowledge(self._number, self._used)
                self._used = 0
            if kind == PUBLICATION:
                return _parse_publication(body)
            if "gap" in (event := json.loads(body)):
                raise GapError(event)
        self._frames.put_nowait(frame)  # for later loops
        raise frame or StopAsyncIteration

    def close(self) -> None:
        """Ends the subscription. Messages that have arrived can still be read."""
        self._node.cancel(self._number)


def _parse_publication(body: bytes) -> Publication:
    at, texts = 8, list[str]()
    for _ in range(3):
        texts.append(body[at + 1 : (at := at + 1 + body[at])].decode(errors="replace"))
    return Publication(texts[0], texts[1], texts[2], int.from_bytes(body[:8]), body[at:])


class Connection:
    """Bytes in both directions. headers has the peer: kith-peer, kith-name, kith-port and, if it has one, kith-spiffe-id."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, headers: dict[str, str]) -> None:
        self._reader, self._writer, self.headers = reader, writer, headers
        self._sent_end = self._received_end = False
        self._length: int | None = None  # of the piece whose data is awaited; it outlasts a cancelled read
        self._unconfirmed = True
        self._loop = asyncio.get_running_loop()

    async def read(self) -> bytes:
        """Returns the next bytes, or none at the end of the data. If the connection breaks, it raises ConnectionResetError.

        After end, it returns the end of the data only when the node has confirmed that both directions are complete.
        A read that is cancelled, for example by a timeout, loses nothing."""
        _check_loop(self._loop)
        if not self._received_end:
            if data := await self._piece():
                return data
            self._received_end = True
        if self._sent_end and self._unconfirmed:
            await self._piece()
            self._unconfirmed = False
        return b""

    async def _piece(self) -> bytes:
        try:
            if self._length is None:
                self._length = int.from_bytes(await self._reader.readexactly(4))
            length = self._length
            data = await self._reader.readexactly(length % RESET)
            self._length = None
        except asyncio.IncompleteReadError as error:  # an EOFError, which callers could take for the end of the data
            raise ConnectionResetError("the node or the other side has ended") from error
        if length >= RESET:
            raise ConnectionResetError(data.decode(errors="replace"))
        return data

    async def write(self, data: bytes) -> None:
        data = _check_bytes("data", data)
        _check_loop(self._loop)
        if self._sent_end:
            raise BrokenPipeError("write after the end of the data")
        for start in range(0, len(data), MAX_PIECE):
            piece = data[start : start + MAX_PIECE]
            await _write(self._writer, struct.pack(">I", len(piece)) + piece)

    def end(self) -> None:
        """Ends the data in this direction. The other one continues."""
        _check_loop(self._loop)
        if not self._sent_end:
            self._writer.write(struct.pack(">I", 0))
        self._sent_end = True

    def close(self) -> None:
        self._writer.close()

    async def use(self, handler: Callable[[Connection], Awaitable[None]]) -> None:
        try:
            await handler(self)
            self.end()
        except Exception as error:
            reason = _text_of(_unwrap(error)).encode(errors="replace")[:MAX_REASON]
            self._writer.write(struct.pack(">I", RESET + len(reason)) + reason)
            raise
        finally:
            self.close()  # without end(), the peer gets an error
