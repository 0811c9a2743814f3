"""Subscriptions to topics."""

import json
import struct
from typing import Self

from ._checks import check_loop
from ._errors import GapError, KithError, is_stop
from ._feeds import Feed
from ._frames import ACK, EVENT, PUBLICATION, encode
from ._link import Link
from ._values import Publication, parse_publication

ACK_AFTER = 256 << 10  # a quarter of what the node sends ahead


class TopicFeed(Feed):
    """The operation subscribe."""

    def __init__(self, link: Link, pattern: str) -> None:
        super().__init__(link)
        self._pattern = pattern
        self._used = 0  # bytes that are not acknowledged
        self._owes_gap = False

    async def start(self) -> None:
        await self.open_lasting(encode("subscribe", topic=self._pattern))

    async def restore(self) -> None:
        self._owes_gap = True
        try:
            await self.link.session.open(self, encode("subscribe", topic=self._pattern))
        except KithError as error:
            if is_stop(error):
                raise
            self.fail(error)  # its loop reports that, whereas nothing would report a missing port
        else:
            self._report_gap()

    def receive(self, kind: int, body: bytes) -> None:
        if self._owes_gap:  # the frame has arrived together with the result
            self._report_gap()
        super().receive(kind, body)

    def _report_gap(self) -> None:
        """It follows the new subscription, so that a program that then reloads its state misses nothing."""
        if self._owes_gap:
            gap = {"count": 0, "reason": "unreachable", "message": f"messages of {self._pattern} may be missing, because the node has restarted"}
            self.frames.put_nowait((EVENT, json.dumps({"topic": self._pattern, "from": "", "publisher": "", "gap": gap}).encode()))
            self._owes_gap = False

    def acknowledge(self, size: int) -> None:
        """Counts a frame that the program has taken. A new node ignores the excess that frames of the old one cause."""
        self._used += size
        if self._used >= ACK_AFTER and self.session:
            self.session.send(ACK, self.number, struct.pack(">I", self._used))
            self._used = 0


class Subscription:
    """Yields the messages of topics. A gap raises a GapError, after which another loop can continue.

    A loop ends after close, also that of the node, and raises a KithError if the node is lost. with and async with call close."""

    def __init__(self, feed: TopicFeed) -> None:
        self._feed = feed

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Publication:
        feed = self._feed
        check_loop(feed.link.loop)
        while isinstance(frame := await feed.frames.get(), tuple):
            kind, body = frame
            feed.acknowledge(len(body))
            if kind == PUBLICATION:
                return parse_publication(body)
            if "gap" in (event := json.loads(body)):
                raise GapError(event)
        feed.frames.put_nowait(frame)  # for later loops
        raise frame or StopAsyncIteration

    def close(self) -> None:
        """Ends the subscription. Messages that have arrived can still be read."""
        self._feed.close()
