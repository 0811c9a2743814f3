"""Sends one-way messages and publications, and reports those that may be lost."""

import asyncio
import contextlib
import struct
from collections.abc import Awaitable, Generator
from dataclasses import dataclass

from . import _order
from ._errors import KithError, parse_error
from ._frames import DEFAULT_TIMEOUT, SEND, Prefix
from ._link import Link
from ._outlets import Outlet
from ._values import Document
from ._window import Window, weight_of

MAX_IDLE = 128  # services of send_all that stay open; the node grants credit to 256 operations
POSTED_TIMEOUT = 1000  # ms for which a dial stays behind earlier posts, which may be for another member

_Target = tuple[str, int]  # the service of send_all, and the timeout in ms


@dataclass
class Custody:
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


class Outbox:
    def __init__(self, link: Link) -> None:
        self._link = link
        self._posting = _order.Turns(_order.MAX_TURN)
        self._window = Window()
        self._publisher: Outlet | None = None  # for all topics
        self._shared: dict[_Target, Outlet] = {}  # those of send_all
        self._idle: dict[_Target, None] = {}  # the shared ones without an unanswered send, in the order of their last use
        self._refusal: KithError | None = None  # of publications; the next publish, flush or close raises it
        self._loss: KithError | None = None  # of sessions that have ended; the next flush or close raises it
        self._begin_counting()

    def _begin_counting(self) -> None:
        self._sends, self._publications, self._unreliable = Custody(), Custody(), Custody()  # no loss of the last is reported
        self._posts = Custody()  # a post is known when it has left the node's queue

    def send(self, outlet: Outlet, data: bytes, prefix: Prefix, is_reliable: bool) -> Awaitable[None]:
        """The outlet must be ready."""
        return self._pass_on(outlet, self._sends if is_reliable else self._unreliable, data, prefix)

    async def publish(self, topic: str, data: bytes) -> None:
        if self._refusal:
            _raise(self._take_refusal())
        if self._publisher is None or self._publisher.error:
            self._publisher = Outlet(self._link, "publish_any")
        if not (outlet := self._publisher).is_ready():
            await outlet.prepare_message()
        name = topic.encode(errors="surrogatepass")  # the node says what is wrong with it
        await self._pass_on(outlet, self._publications, data, (), len(name).to_bytes(4) + name)

    async def send_all(self, service: str, timeout: int, data: bytes, prefix: Prefix) -> None:
        """The program has no object for the operation. It stays open, because its credit would end with it."""
        outlet = self._shared.get(target := (service, timeout))
        if outlet is None or outlet.error:
            outlet = self._shared[target] = Outlet(self._link, "connect_all", service=service, timeout=timeout)
        self._idle.pop(target, None)
        try:
            rest = timeout if outlet.is_ready() else await outlet.prepare_message(timeout)
            # The node's timeout begins when the earlier messages are sent. Its error names the members, so it gets a lead.
            await self._pass_on(outlet, self._sends, data, prefix, timeout=(rest / 1000 or DEFAULT_TIMEOUT) + _order.ORDERED_BACKLOG + 1)
        finally:
            if outlet.is_idle() and self._shared.get(target) is outlet:
                self._idle[target] = None
            if len(self._idle) > MAX_IDLE:
                del self._idle[oldest := next(iter(self._idle))]
                self._shared.pop(oldest).close()

    async def _pass_on(self, outlet: Outlet, custody: Custody, data: bytes, prefix: Prefix, topic: bytes = b"", timeout: float | None = None) -> None:
        """Within credit, a message needs no answer."""
        session = outlet.session or self._link.session
        custody.tried = True
        size = len(data) + sum(len(text) for _, text in prefix) if prefix else len(data)
        if outlet.spend(len(topic) + size, topic) and session.is_open():
            self._posts.taken += 1
            custody.taken += 1  # now, because the node gets it even if this call is cancelled
            custody.last_post = self._posts.taken
            await session.post(outlet.number, topic + data, prefix)
            if self._posting.is_over():  # a loop of sends must not starve the other tasks
                await asyncio.sleep(0)
            return
        outlet.unanswered += 1
        try:
            answered = self._send_with_answer(outlet, weight_of(len(topic) + size), data, prefix, topic)
            await (answered if timeout is None else _within(timeout, answered))
        except KithError as error:  # if the operation could not be opened, its error has the cause
            raise (outlet.error if outlet.error and error.code == "ECLOSED" and error.not_run else error) from None
        finally:
            outlet.unanswered -= 1
        outlet.remember(topic)
        custody.taken += 1

    async def _send_with_answer(self, outlet: Outlet, weight: int, data: bytes, prefix: Prefix, topic: bytes) -> None:
        session, number = outlet.session or self._link.session, outlet.number  # in a later session, it would follow a gap
        await self._window.enter(outlet, weight)
        try:
            await session.call(SEND, data, 0, prefix, struct.pack(">I", number) + topic)
        finally:
            self._window.leave(outlet, weight)

    async def follow_posts(self) -> None:
        """Keeps a new connection, which has another socket, from overtaking them."""
        if self._posts.taken > self._posts.known:
            await self._await_posts(timeout=POSTED_TIMEOUT)

    async def _await_posts(self, **arguments: float) -> int:
        """Returns how many posts still wait in the node."""
        with self._posts.asking():
            result = await self._link.session.do("posted", **arguments)
        if "publications" in result:  # the node reports it only once
            earlier, self._refusal = self._refusal, parse_error(result["publications"])
            self._refusal.unconfirmed += earlier.unconfirmed if earlier else 0
        return result["waiting"]

    async def flush(self, timeout: int) -> None:
        try:
            timeout = await self._link.wait(timeout)
        except TimeoutError as error:
            raise self.take_loss() or KithError("EUNCONFIRMED", "flush: the node has not returned within the timeout") from error
        _raise(self.take_loss())
        sent, published = await asyncio.gather(self.confirm(timeout=timeout), self._flush_topics(timeout), return_exceptions=True)
        if isinstance(sent, BaseException):
            raise sent from (published if isinstance(published, BaseException) else None)
        _raise(published)

    async def confirm(self, **arguments: float) -> None:
        with self._sends.asking():
            await self._link.session.do("confirm", **arguments)

    async def _flush_topics(self, timeout: float) -> None:
        _raise(self._take_refusal())
        with self._publications.asking():
            await self._link.session.do("flush", timeout=timeout)

    async def settle_sends(self) -> None:
        if self._sends.tried:
            await self.confirm()

    async def hand_over(self) -> None:
        """Confirms the one-way messages, and waits until the node has published the posts, but not for subscribers."""
        if self._sends.tried or self._publications.taken:  # after publications, any answer shows that the node still has them
            await self.confirm()
        if self._publications.last_post and (waiting := await self._await_posts()):
            raise KithError("EUNCONFIRMED", f"close: {waiting} messages still wait in the node", unconfirmed=waiting)

    def note_end(self, report: Document | None) -> KithError | None:
        """Keeps and returns the error for what may have ended with a node. It has sent a report if it has stopped in order."""
        loss = _describe_loss(self._sends, self._publications, report)
        self._begin_counting()
        if loss:
            self._loss = _join(self._loss, loss)
        return loss

    def take_loss(self) -> KithError | None:
        loss, self._loss = self._loss, None
        return loss

    def take_failures(self, unsent: KithError | None) -> KithError | None:
        """Returns one error for everything that close has to report about messages."""
        failure = unsent
        for other in self._take_refusal(), self.take_loss():
            failure = _join(failure, other) if other else failure
        return failure

    def _take_refusal(self) -> KithError | None:
        refusal, self._refusal = self._refusal, None
        return refusal


def _describe_loss(sent: Custody, published: Custody, report: Document | None) -> KithError | None:
    sends, publications = sent.taken - sent.known, published.taken - published.known
    if report is not None:
        error = (sends and report.get("sends")) or (publications and report.get("publications"))
        # The node knows nothing about the posts that have followed its last read.
        sends = min(sends, max(sent.last_post - report.get("posts", 0), 0))
        publications = min(publications, max(published.last_post - report.get("posts", 0), 0))
        if error:
            return KithError("EUNCONFIRMED", f"the node has ended: {error['message']}", unconfirmed=error.get("unconfirmed", 0) + sends)
    if not sends and not publications:
        return None
    what = " and ".join(f"{n} {kind}" for n, kind in ((sends, "one-way messages"), (publications, "publications")) if n)
    return KithError("EUNCONFIRMED", f"the node has ended; up to {what} are unconfirmed", unconfirmed=sends)


def _join(first: KithError | None, second: KithError) -> KithError:
    """Keeps the text of the first error, and counts the messages of both."""
    if first is None:
        return second
    first.unconfirmed += second.unconfirmed
    return first


def _raise(error: BaseException | None) -> None:
    if error:
        raise error


async def _within(timeout: float, sending: Awaitable[object]) -> None:
    try:
        async with asyncio.timeout(timeout):
            await sending
    except KithError:  # it can be a TimeoutError too
        raise
    except TimeoutError:
        raise KithError("ETIMEDOUT", "send to all: the node has found no room for the message within its timeout") from None
