"""Turns the frames of an operation that stays open into an iterator."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from ._checks import check_loop
from ._errors import KithError
from ._frames import EVENT, PUBLICATION
from ._link import Link, LinkOperation, when_dropped

T = TypeVar("T")
Frame = tuple[int, bytes] | BaseException | None  # None follows the last one


class Frames(asyncio.Queue[Frame]):
    """The frames that the program has yet to read."""

    is_awaited = False  # it stays true after a cancelled read

    async def get(self) -> Frame:
        self.is_awaited = True
        frame = await super().get()
        self.is_awaited = False
        return frame


class Feed(LinkOperation):
    """Queues the events and publications of an operation."""

    def __init__(self, link: Link) -> None:
        super().__init__(link)
        self.frames = Frames()
        self.observe: Callable[[bytes], None] | None = None  # gets each event on arrival, even if it is never read

    def receive(self, kind: int, body: bytes) -> None:
        if kind in (EVENT, PUBLICATION):
            self.frames.put_nowait((kind, body))
            if self.observe:
                self.observe(body)

    def end(self, error: KithError | None) -> None:
        self.frames.put_nowait(error)


def follow(link: Link, call: Callable[[Feed], Coroutine[Any, Any, object]], parse: Callable[[bytes], Awaitable[T]]) -> AsyncGenerator[T, None]:
    """Yields the events that precede the result of an operation. The first read starts the call."""
    feed, started = Feed(link), list[asyncio.Task[object]]()

    def start() -> None:
        started.append(asyncio.create_task(call(feed)))
        started[0].add_done_callback(finish)

    def finish(task: asyncio.Task[object]) -> None:
        if feed.session:
            feed.session.operations.pop(feed.number, None)
        feed.frames.put_nowait(None if task.cancelled() else task.exception())

    return Events(link.loop, feed.frames, parse, lambda: started and started[0].cancel(), start)


class Events(AsyncGenerator[T, None]):
    """Yields the events of an operation. After a cancelled read, a plain generator would end as if it had no more items."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        frames: Frames,
        parse: Callable[[bytes], Awaitable[T]],
        stop: Callable[[], object],
        start: Callable[[], None] | None = None,
    ) -> None:
        self._frames, self._parse, self._stop, self._start = frames, parse, stop, start
        self._taken: bytes | None = None  # by a read that has not returned it
        self._reading, self._ended = asyncio.Lock(), False
        self._loop = loop
        if not start:
            when_dropped(self, stop)

    async def asend(self, value: None) -> T:
        check_loop(self._loop)
        async with self._reading:
            if self._ended:
                raise StopAsyncIteration
            if start := self._start:
                self._start = None
                start()
                when_dropped(self, self._stop)
            if self._taken is None:
                if not isinstance(frame := await self._frames.get(), tuple):
                    self._ended = True
                    raise frame or StopAsyncIteration
                self._taken = frame[1]
            item, self._taken = await self._parse(self._taken), None
            return item

    async def athrow(self, typ: type[BaseException] | BaseException, val: object = None, tb: object = None) -> T:
        self._ended = True
        self._stop()
        raise typ
