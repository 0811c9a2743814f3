"""One connection with a node: its frames, and the operations that wait for them."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import math
import struct
from collections.abc import Callable

from ._errors import KithError, parse_error
from ._frames import (
    CANCEL,
    DEFAULT_TIMEOUT,
    DO,
    ERROR,
    EVENT,
    HEADER,
    MAX_FRAME,
    MAX_MESSAGE,
    MESSAGE,
    POST,
    RESULT,
    SOURCE,
    Prefix,
    encode,
    frame_start,
)
from ._order import WaitingMessages
from ._sockets import Stream, upgrade, write
from ._values import Document

ENDED = "the connection with the node has ended"


class Operation:
    """An operation that gets further frames, besides its answer."""

    session: Session | None = None  # in which it was last opened
    number = 0  # its id there

    def receive(self, kind: int, body: bytes) -> None:
        """Takes one of its frames."""

    def fail(self, error: KithError) -> None:
        """Takes the error with which the node has ended it."""


async def open_session(path: str) -> Session:
    stream = await upgrade(path, "messages?ordered=1&raw=1", "kith-messages/1")
    if stream.headers.get("kith-raw") != "1":  # such a node would accept one-way messages, but never confirm them
        stream.writer.close()
        raise KithError("EFAILED", f"the node at {path} runs Kith 0.8.0 or earlier; upgrade it by one release at a time", True)
    return Session(path, stream)


class Session:
    """Its owner calls read, and then end."""

    def __init__(self, path: str, stream: Stream) -> None:
        self.path = path
        self.backlog = WaitingMessages()
        self.operations: dict[int, Operation] = {}
        self.ended = asyncio.Event()
        self.complaint = ""  # of the node about a frame, after which it disconnects
        self.report: Document | None = None  # the last frame of a node that has stopped in order
        self._loop = asyncio.get_running_loop()
        self._reader, self._writer, self._out = stream.reader, stream.writer, bytearray()
        self._last_id = 0
        self._answers: dict[int, asyncio.Future[bytes]] = {}
        self._sources: dict[int, tuple[str, float]] = {}  # the member of a reply, and the timeout of its call

    def is_open(self) -> bool:
        return not self._writer.is_closing()

    def close(self) -> None:
        """Makes read return."""
        self._writer.close()

    def new_id(self) -> int:
        self._last_id += 1
        return self._last_id

    def add(self, operation: Operation) -> int:
        """Returns the id with which the caller opens it."""
        operation.session, operation.number = self, self.new_id()
        self.operations[operation.number] = operation
        return operation.number

    async def open(self, operation: Operation, body: bytes) -> Document:
        number = self.add(operation)
        try:
            return json.loads(await self.call(DO, body, number))
        except BaseException:
            self.operations.pop(number, None)
            operation.session = None
            raise

    async def do(self, operation: str, **arguments: object) -> Document:
        text, has_reply, reply = (await self.call(DO, encode(operation, **arguments))).partition(b"\0")
        result: Document = json.loads(text)
        if has_reply:  # this connection gets the replies of call_key and call_to after their JSON
            result["data"] = base64.b64encode(reply).decode()
        return result

    async def call(self, kind: int, body: bytes, number: int = 0, prefix: Prefix = (), head: bytes = b"") -> bytes:
        """Sends a frame and returns the answer. The head precedes the body, which is not copied to join them."""
        if self.ended.is_set():
            raise KithError("ECLOSED", ENDED, True)
        number = number or self.new_id()
        for part, text in prefix:
            self.send(part, number, text)
        self.send(kind, number, body, head)
        answer = self._answers[number] = self._loop.create_future()
        try:
            with contextlib.suppress(KithError):  # result raises it
                await answer
            end = self.backlog.added
            await self.backlog.follow()
            if number in self._sources:
                await self.follow_member(*self._sources[number], end)
            return answer.result()
        except asyncio.CancelledError:
            self.cancel(number)
            raise
        finally:
            del self._answers[number]
            self._sources.pop(number, None)

    async def follow_member(self, member: str, timeout: float, end: float = math.inf) -> None:
        """Lets the reply of a call with this timeout wait for the one-way messages of the member with an ID."""
        await self.backlog.follow_member(member, timeout or DEFAULT_TIMEOUT, end)

    def cancel(self, number: int) -> None:
        self.operations.pop(number, None)
        if (answer := self._answers.get(number)) and not answer.done():  # the node will not answer
            answer.set_exception(KithError("ECLOSED", "the program has closed the operation", True))
        self.send(CANCEL, number)

    def send(self, kind: int, number: int, body: bytes = b"", head: bytes = b"") -> None:
        """Collects the frames of one turn of the event loop, which then need one system call."""
        size = len(head) + len(body)
        if size > MAX_FRAME:  # the node would disconnect; it refuses a smaller excess itself
            raise KithError("EMSGSIZE", f"the message has more than {MAX_MESSAGE} bytes", True)
        if self._writer.is_closing():
            return  # operations and messages end with the connection
        if not self._out:
            self._loop.call_soon(self._flush)
        self._out += frame_start(kind, number, size) + head
        self._out += body

    def _flush(self) -> None:
        if self._out and self.is_open():  # a post may have taken them along
            self._writer.write(memoryview(self._out))  # the transport slices it, which would copy a bytearray
            self._out = bytearray()

    async def post(self, number: int, data: bytes, prefix: Prefix) -> None:
        """Returns when the kernel has a message that needs no answer."""
        frames, self._out = self._out, bytearray()  # they keep their order
        for kind, body in *prefix, (POST, data):
            frames += frame_start(kind, number, len(body))
            frames += body
        try:
            await write(self._writer, frames)
        except OSError as error:
            raise KithError("ECLOSED", ENDED) from error

    async def read(self, to_handlers: Callable[[int, int, bytes], None]) -> None:
        """Passes on the frames until the connection ends."""
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                length, kind, number = struct.unpack(">IBI", await self._reader.readexactly(9))
                body = await self._reader.readexactly(length - 5)
                if kind in (MESSAGE, HEADER, CANCEL):  # their ids are those of the node
                    to_handlers(kind, number, body)
                else:
                    self._receive(kind, number, body)
        self._writer.transport.abort()  # new calls must wait for another session
        await asyncio.sleep(0)  # the last messages start now
        await self.backlog.flush()
        await asyncio.sleep(0)  # the calls whose answers have waited for them return

    def _receive(self, kind: int, number: int, body: bytes) -> None:
        answer = self._answers.get(number)
        if kind == RESULT:
            if answer and not answer.done():
                answer.set_result(body)
        elif kind == ERROR and number == 0:
            self.complaint = json.loads(body)["message"]
        elif kind == ERROR and answer and not answer.done():
            answer.set_exception(parse_error(json.loads(body)))
        elif kind == ERROR:
            if operation := self.operations.pop(number, None):
                operation.fail(parse_error(json.loads(body)))
        elif kind == EVENT and number == 0:
            self.report = json.loads(body)
        elif kind == SOURCE and answer:
            self._sources[number] = body[4:].decode(), int.from_bytes(body[:4]) / 1000
        elif operation := self.operations.get(number):
            operation.receive(kind, body)

    def describe_end(self) -> str:
        return f"{ENDED}: {self.complaint}" if self.complaint else ENDED

    def end(self) -> None:
        """Fails the calls in progress, and those that the node has not read."""
        self.ended.set()
        self.operations.clear()
        if self.is_open():  # read was cancelled
            self._writer.close()
        begun = set((self.report or {}).get("abandoned", self._answers))  # after a crash, or with a node of 0.9.0, any may have
        for number, answer in self._answers.items():
            if not answer.done():
                answer.set_exception(KithError("ECLOSED", self.describe_end(), number not in begun))
