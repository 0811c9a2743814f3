"""Finds the next process of a node that has stopped. docs/internals/CLIENTS.md has the rules."""

import asyncio
import contextlib
import os
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from ._errors import KithError
from ._locate import running, status_at
from ._session import Session, open_session
from ._values import Document

RETURN_TIMEOUT, RETURN_INTERVAL = 60, 0.2  # seconds for which a program looks for its node, and between two attempts
ATTACH_TIMEOUT = 30  # seconds in which a node that has accepted the program sends its status


class _File(NamedTuple):
    """A socket or a token file."""

    owners: tuple[int, int]  # with and without following a symbolic link
    version: tuple[int, int]  # each start creates a file


def _examine(path: str) -> _File:
    info = os.stat(path)
    return _File((info.st_uid, os.lstat(path).st_uid), (info.st_ino, info.st_mtime_ns))


@dataclass
class KnownNode:
    """The node to which a program is attached."""

    status: Document
    file: _File
    mismatch: str = ""  # why the last candidate was rejected

    async def find_successor(self) -> Session:
        """Returns a session with the successor, which is then the known node. The caller limits the time."""
        self.mismatch = ""
        while True:
            for path in await self._candidates():
                with contextlib.suppress(OSError, KithError):  # it is not ready yet, or stops again
                    if session := await self._try(path):
                        return session
            await asyncio.sleep(RETURN_INTERVAL)

    async def _candidates(self) -> list[str]:
        path: str = self.status["admin"]
        if not self.status["id"].startswith(Path(path).stem):  # a new key does not change the path
            return [path]
        others = [status for status in (await running())[0] if status["admin"] != path]
        return [path, *(status["admin"] for status in sorted(others, key=lambda status: datetime.fromisoformat(status["started"])))]

    async def _try(self, path: str) -> Session | None:
        file = _examine(path)
        if file.owners != self.file.owners:
            self.mismatch = f"{path} belongs to another user"
            return None
        if file.version == self.file.version:  # the port in an old token file may belong to any program
            return None
        status = await status_at(path)
        if difference := _difference(self.status, status):
            self.mismatch = f"the node at {path} {difference}"
            return None
        with contextlib.ExitStack() as cleanup:
            session = await open_session(path)
            cleanup.callback(session.close)
            if _examine(path) != file:  # the checks were about another node
                return None
            cleanup.pop_all()
        self.status, self.file = status, file
        return session


async def attach(path: str) -> tuple[Session, KnownNode]:
    file = _examine(path)
    session = await open_session(path)
    try:
        return session, KnownNode(await status_at(path, ATTACH_TIMEOUT), file)
    except BaseException:
        session.close()
        raise


def _difference(old: Document, new: Document) -> str:
    """Says why a node is not the successor of one that has stopped."""
    if new["network"] != old["network"]:
        return "is in another network"
    if old["network"] == "open":
        return "" if new["id"] == old["id"] else "has another key"
    if _name(new) != _name(old) or not (_name(old) or new["id"] == old["id"]):
        return "has another name"
    if not _ca_keys(new) & _ca_keys(old):
        return "has another CA"  # a machine can have the same name in two clusters
    if new["admin"] != old["admin"] and (_started_beside(new, old) or _started_beside(old, new)):
        return "is a replica"
    return ""


def _name(status: Document) -> str:
    return status.get("certificate_name") or status.get("spiffe_id", "")


def _ca_keys(status: Document) -> set[str]:
    return {ca["key_sha256"] for ca in status.get("trusts", ()) if "key_sha256" in ca}


def _started_beside(status: Document, other: Document) -> bool:
    return os.path.basename(other["admin"]) in status.get("started_beside", ())
