"""Lets messages wait in the program while the node holds as many as it can."""

import asyncio

from ._frames import MAX_MESSAGE
from ._outlets import Outlet

MIN_WEIGHT = 4 << 10  # a session takes 16,384 operations and 64 MiB; if each message weighs at least their ratio, one sum covers both
SHARED_WEIGHT = 32 << 20
MAX_WEIGHT = 48 << 20  # up to which an outlet may send its first message, so that stuck ones do not block it; the rest is for requests


def weight_of(size: int) -> int:
    return min(max(size, MIN_WEIGHT), MAX_MESSAGE)  # a larger message is refused


class Window:
    """The weight of the messages that the node has not answered."""

    def __init__(self) -> None:
        self._weight = 0
        self._released = asyncio.Event()

    async def enter(self, outlet: Outlet, weight: int) -> None:
        """Waits for room, behind the outlet's earlier messages. To keep that order, the caller must send before it awaits anything."""
        outlet.link.waiting_messages += 1
        try:
            async with outlet.turn:
                while self._weight + weight > (SHARED_WEIGHT if outlet.weight else MAX_WEIGHT):
                    self._released.clear()
                    await self._released.wait()
        finally:
            outlet.link.waiting_messages -= 1
        self._weight += weight
        outlet.weight += weight

    def leave(self, outlet: Outlet, weight: int) -> None:
        self._weight -= weight
        outlet.weight -= weight
        self._released.set()
