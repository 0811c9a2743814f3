"""Decides when handlers start, and which replies, requests and events wait for one-way messages."""

import asyncio
import math
import time
from collections import deque
from dataclasses import dataclass

from ._values import Message

MAX_TURN = 0.005  # seconds for which handlers are started, or messages are posted, in a row
SEND_TURN = 0.05  # the same for mode send; each turn costs over 1 ms if 1,024 messages wait
ORDERED_BACKLOG = 3  # seconds for which replies and events stay behind a backlog, so that a call of 5 s still succeeds


class Turns:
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


class WaitingMessages:
    """Starts the handlers of mode send in order, with breaks in which requests are read and answered.

    Programs send records and then a request to commit them, or a reply that says "done". So these overtake only a
    backlog that lasts. The messages behind a suspended handler are no part of it."""

    def __init__(self) -> None:
        self._turns = Turns(SEND_TURN)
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
        self._turns = Turns(math.inf)
        while self.is_behind():
            await asyncio.sleep(0)


def _member_of(message: Message) -> str:
    return message.sender.partition("/")[0]
