"""The operations through which a program calls ports and publishes, and their credit."""

import asyncio
import struct

from ._errors import KithError
from ._frames import CREDIT, DO, encode
from ._link import Gate, Link, LinkOperation
from ._values import Document

POST_COST = 128  # bytes of credit that a post needs besides its own
MAX_TOPICS = 65536  # that an outlet remembers; a node can have as many open


class Outlet(LinkOperation):
    """An operation that takes messages: connect, connect_all or publish_any. In each session, its first call opens it."""

    def __init__(self, link: Link, operation: str, **arguments: object) -> None:
        super().__init__(link)
        self._operation, self._arguments = operation, arguments
        self.info: Document = {}  # the result of connect
        self.error: KithError | None = None  # that has ended it
        self.unanswered = 0  # sends, which use up the room that the credit stands for
        self.weight = 0  # of those that are in the Window
        self.turn = asyncio.Lock()  # keeps the order of the others
        self._gate = Gate()  # of the calls that wait until it is open
        self._gate.open()
        self._opening: asyncio.Task[None] | None = None
        self._room = 0  # the credit, in bytes
        self._largest = 0  # message that may be posted; 0 if the node has withdrawn the credit
        # The encoded topics on which the node has accepted a message. On any other, a bad name or a missing permission must fail the call.
        self._topics = set[bytes]()

    def is_ready(self) -> bool:
        return self.link.is_up() and self.session is self.link.session and self._gate.is_free and not self.is_closed

    def is_idle(self) -> bool:
        return not self.unanswered and not self._gate.waiting

    async def prepare(self, timeout: int | None = None) -> int:
        """Waits until it is open, behind the earlier calls, and returns the rest of a timeout in ms."""
        self._check_open()
        is_open = self.session is self.link.session and self.link.session.is_open()
        if self._gate.is_open and not is_open:
            if self._operation != "connect" and self.link.is_up() and self._gate.is_free:
                self._open_unanswered()
                return timeout or 0
            self._gate = Gate()
            self._opening = asyncio.create_task(self._open_for(self._gate))
        return await self._gate.wait(timeout)

    async def prepare_message(self, timeout: int | None = None) -> int:
        """Is like prepare, but Node.close waits for it."""
        self.link.waiting_messages += 1
        try:
            return await self.prepare(timeout)
        finally:
            self.link.waiting_messages -= 1

    async def _open_for(self, gate: Gate) -> None:
        """Has its own task, because any of the calls that wait for it may give up."""
        try:
            await self.link.wait()
            self._check_open()
            if self._operation == "connect":
                await self.connect()
            else:
                self._open_unanswered()
        except KithError as error:
            error.not_run = True  # the waiting calls have not been sent
            gate.open(error)
        else:
            gate.open()

    def _check_open(self) -> None:
        if self.is_closed:
            raise KithError("ECLOSED", "the program has closed the port", True)

    async def connect(self, **changed: object) -> None:
        self._withdraw_credit()
        self.info = await self.link.session.open(self, encode("connect", credit=True, **self._arguments | changed))

    def _open_unanswered(self) -> None:
        """The node opens the operation before it reads the first message."""
        self._withdraw_credit()
        session = self.link.session
        session.send(DO, session.add(self), encode(self._operation, credit=True, **self._arguments))

    def _withdraw_credit(self) -> None:
        self._room = self._largest = 0
        self._topics.clear()

    def end(self, error: KithError | None) -> None:
        self._largest, self.error = 0, error

    def receive(self, kind: int, body: bytes) -> None:
        if kind == CREDIT:
            more, self._largest = struct.unpack_from(">iI", body)
            self._room += more
            if not self._largest:
                self._topics.clear()  # any of them may be the cause

    def remember(self, topic: bytes) -> None:
        if topic and self._largest and topic not in self._topics:
            if len(self._topics) == MAX_TOPICS:
                self._topics.clear()
            self._topics.add(topic)

    def spend(self, size: int, topic: bytes) -> bool:
        """Reports whether a message may be posted, and then takes its credit."""
        if self.unanswered or not self._largest or size > self._largest or size + POST_COST > self._room:
            return False
        if topic and topic not in self._topics:
            return False
        self._room -= size + POST_COST
        return True
