"""What outlasts a session: the calls that wait for the next one, and the state that it gets."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import math
import time
import weakref
from collections.abc import Awaitable, Callable
from typing import TypeVar

from ._checks import check_loop
from ._errors import KithError, is_stop
from ._frames import DEFAULT_TIMEOUT
from ._session import Operation, Session
from ._tracing import Tracing
from ._values import Document

STOP_PATIENCE = 3  # seconds for which a refused call waits for the end of a node that is not ready, and so may be stopping

T = TypeVar("T")


class Gate:
    """Holds calls back until it is opened, and then lets them continue in their order."""

    def __init__(self) -> None:
        self.is_open = False
        self.is_free = False  # it is open without an error, and no call is still waiting
        self.waiting = 0
        self.error: KithError | None = None
        self._opened = asyncio.Event()

    def open(self, error: KithError | None = None) -> None:
        """With an error, the calls fail with it."""
        self.is_open, self.error = True, error
        self.is_free = not (error or self.waiting)
        self._opened.set()

    async def wait(self, timeout: int | None) -> int:
        """Returns the rest of a timeout in ms. As in frames, 0 stands for the default."""
        began, limit = time.monotonic(), None if timeout is None else timeout / 1000 or DEFAULT_TIMEOUT
        self.waiting += 1
        try:
            async with asyncio.timeout(limit):
                await (asyncio.sleep(0) if self.is_open else self._opened.wait())  # the first stays behind the calls that are being woken
        except TimeoutError:
            raise KithError("ETIMEDOUT", f"the call has waited for {limit} s for its node to return, or for its port to open", True) from None
        finally:
            self.waiting -= 1
            self.is_free = self.is_open and not (self.error or self.waiting)
        if self.error:
            raise copy.copy(self.error)  # each call gets its own traceback
        return _rest(timeout or 0, began)


def _rest(timeout: int, began: float) -> int:
    return max(math.ceil(timeout - 1000 * (time.monotonic() - began)), 1) if timeout else 0


class Link:
    """A program's tie to its node. After a restart of the node, it has another session."""

    def __init__(self, session: Session, may_return: bool) -> None:
        self.loop = asyncio.get_running_loop()
        self._may_return = may_return
        self.session = session
        self.tracing = Tracing()
        self.gate = Gate()  # of new calls; it is closed between two sessions
        self.gate.open()
        self.waiting_messages = 0  # one-way messages and publications that wait for their outlet
        self.metadata: dict[str, str] = {}  # that this program has set, in base64
        self.lasting: dict[LinkOperation, None] = {}  # the operations that a new session gets, in their order

    def is_up(self) -> bool:
        check_loop(self.loop)
        return self.gate.is_free and self.session.is_open()

    async def wait(self, timeout: int | None = None) -> int:
        """Waits until a call can use the session, and returns the rest of its timeout in ms."""
        if self.is_up():
            return timeout or 0
        if not self.session.is_open():
            self.pause()  # the call has noticed the end first
        return await self.gate.wait(timeout)

    async def do(self, operation: str, **arguments: object) -> Document:
        await self.wait()
        return await self.session.do(operation, **arguments)

    async def despite_stop(self, call: Callable[[int], Awaitable[T]], timeout: int) -> T:
        """Runs a call with a timeout in ms. In its last moments, a node refuses calls. They have not run, so the next node gets them."""
        while True:
            began = time.monotonic()
            try:
                return await call(timeout)
            except KithError as error:
                is_refused = self._may_return and error.not_run and is_stop(error) and not self.gate.error
                if not is_refused or not await _is_ending(self.session, _rest(timeout, began)):
                    raise
            timeout = await self.wait(_rest(timeout, began))

    def pause(self) -> None:
        if self.gate.is_open and not self.gate.error:
            self.gate = Gate()

    async def restore(self) -> None:
        """Gives a new session the program's state, and returns when its node knows the other members."""
        session = self.session
        steps = [session.do("set", key=key, value=value) for key, value in self.metadata.items()]  # first, so that no port is seen without it
        results = await asyncio.gather(*steps, *(self._unless_closed(each, each.restore) for each in self.lasting), return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result
        try:
            await session.do("ready", returned=True)
        except KithError as error:
            if is_stop(error):  # any other answer is about the other members, without which the program can run
                raise
        for operation in list(self.lasting):
            await self._unless_closed(operation, operation.catch_up)

    async def _unless_closed(self, operation: LinkOperation, step: Callable[[], Awaitable[None]]) -> None:
        try:
            if operation in self.lasting:
                await step()
        except KithError:
            if operation in self.lasting:  # otherwise the program has just closed it
                raise

    def end(self, why: str, is_expected: bool) -> None:
        """Fails all waiting and later calls. Unless the program has asked for the end, its iterators fail too."""
        self.pause()
        self.gate.open(KithError("ECLOSED", why, True))
        for operation in self.lasting:
            operation.end(None if is_expected else KithError("ECLOSED", why))
        self.lasting.clear()


async def _is_ending(session: Session, timeout: int) -> bool:
    """Reports whether it was the program's own node that has refused a call, and not another member."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(min(timeout / 1000 or DEFAULT_TIMEOUT, STOP_PATIENCE)):
            with contextlib.suppress(KithError):  # a node that stops may refuse this too
                if not (await session.do("status")).get("not_ready"):
                    return False
            await session.ended.wait()
    return session.ended.is_set()


class LinkOperation(Operation):
    """An operation that the program can close. While it is in Link.lasting, it survives a restart of the node."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self.is_closed = False

    async def open_lasting(self, body: bytes) -> Document:
        await self.link.wait()
        result = await self.link.session.open(self, body)
        self.link.lasting[self] = None
        return result

    async def restore(self) -> None:
        """Opens it in a new session."""

    async def catch_up(self) -> None:
        """Follows restore, when the node knows the other members."""

    def end(self, error: KithError | None) -> None:
        """Takes the reason why it gets no further frames."""

    def fail(self, error: KithError) -> None:
        if self in self.link.lasting and is_stop(error):
            self.session = None  # the end of the session follows, and decides
            return
        self.link.lasting.pop(self, None)
        self.end(error)

    def close(self) -> None:
        if self.link.loop.is_running():  # otherwise the program is ending
            check_loop(self.link.loop)
        if self.is_closed or self.link.loop.is_closed():
            return
        self.is_closed = True
        self.link.lasting.pop(self, None)
        self.end(None)
        if self.session:
            self.session.cancel(self.number)


def when_dropped(owner: object, release: Callable[[], object]) -> None:
    """Calls release in the event loop after owner was collected, which can happen in any thread."""
    loop = asyncio.get_running_loop()

    def schedule() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, so there is nothing to release
            loop.call_soon_threadsafe(release)

    weakref.finalize(owner, schedule)
