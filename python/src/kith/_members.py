"""The events of members, also across a restart of the node."""

import contextlib
import json
import math
from collections.abc import AsyncIterator
from datetime import UTC, datetime

from ._errors import KithError
from ._feeds import Events, Feed
from ._frames import EVENT, encode
from ._link import Link
from ._values import Document

_GONE = "dead", "left"  # both are states of members, and kinds of events


async def watch_members(link: Link) -> AsyncIterator[Document]:
    async def parse(body: bytes) -> Document:
        session = link.session
        await session.backlog.follow()
        event = json.loads(body)
        if event["kind"] in _GONE:  # it follows the member's messages, unless their handler has suspended
            with contextlib.suppress(KithError):  # the node has ended, so only those in this program count
                await session.do("passed", peer=event["id"])
            await session.backlog.follow_member(event["id"], math.inf)
        return event

    feed = _MemberFeed(link)
    await feed.start()
    return Events(link.loop, feed.frames, parse, feed.close)


class _MemberFeed(Feed):
    """Remembers the members that are present, so that it can report what has happened between two sessions."""

    def __init__(self, link: Link) -> None:
        super().__init__(link)
        self._present: dict[str, Document] = {}  # by ID
        self._reported: set[str] | None = None  # the IDs that have had an event while the list was requested

    async def start(self) -> None:
        await self.open_lasting(encode("events"))
        try:
            self._present = await self._list()
        except BaseException:
            self.close()
            raise

    def receive(self, kind: int, body: bytes) -> None:
        if member := json.loads(body).get("member"):
            if self._reported is not None:
                self._reported.add(member["id"])
            if member["state"] in _GONE:
                self._present.pop(member["id"], None)
            else:
                self._present[member["id"]] = member
        super().receive(kind, body)

    async def _list(self) -> dict[str, Document]:
        """Returns the members that are present. An event that arrives meanwhile can be newer than the list, so it counts."""
        session, reported = self.link.session, set[str]()
        self._reported = reported
        try:
            is_in_cluster = (await session.do("status"))["network"] == "cluster"
            members: list[Document] = (await session.do("members"))["members"] if is_in_cluster else []
        finally:
            self._reported = None
        listed = {member["id"]: member for member in members if member["state"] not in _GONE and member["id"] not in reported}
        return listed | {key: member for key, member in self._present.items() if key in reported}

    async def catch_up(self) -> None:
        """Does not open earlier, because a node that starts reports each member as new."""
        await self.link.session.open(self, encode("events"))
        present = await self._list()
        for key, old in self._present.items():
            if key not in present or present[key]["generation"] != old["generation"]:
                self._report("left", old | {"state": "left"})
        for key, new in present.items():
            old = self._present.get(key)
            if old is None or old["generation"] != new["generation"]:
                self._report("joined", new)
            elif any(old.get(part) != new.get(part) for part in ("addresses", "ports", "meta")):
                self._report("changed", new)
        self._present = present

    def _report(self, kind: str, member: Document) -> None:
        if member.get("self"):  # a node has no events about its own start
            return
        event = {key: member[key] for key in ("network", "id", "name", "spiffe_id", "generation", "address") if key in member}
        text = f"member {kind} {member['name'] or member['id'][:8]} while this node was restarting"
        event |= {"schema": 1, "time": datetime.now(UTC).isoformat(), "kind": kind, "text": text, "member": member}
        self.frames.put_nowait((EVENT, json.dumps(event).encode()))
