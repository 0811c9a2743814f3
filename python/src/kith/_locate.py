"""Finds the nodes that run on this machine, in the same places as the command."""

import asyncio
import json
import os
import sys
import tempfile
from pathlib import Path

from ._errors import KithError
from ._sockets import get
from ._values import Document

STATUS_TIMEOUT = 1  # seconds in which a node answers
SERVICE_SOCKET = "/run/kith/node.sock"  # of the node that systemd runs
_EXTENSIONS = ".sock", ".token"


async def locate(which: str) -> str:
    """Returns the path of a node's socket, by that path, a name, or the beginning of an ID. Without any, only one node may run."""
    if os.path.dirname(which) or which.endswith(_EXTENSIONS) or Path(which).is_socket():
        return which
    nodes, problems = await running()
    found = [node for node in nodes if node["name"] == which] or [node for node in nodes if node["id"].startswith(which)]
    if len(found) == 1:
        return found[0]["admin"]
    if not nodes:
        text = f"no running node: nothing answers in {' or '.join(map(str, _directories()))}"
    elif not found:
        text = f"no running node {which!r}; these nodes are running:"
    else:
        text = "several nodes are running; pass the name or the path of one:"
    raise KithError("ENONODE", "\n  ".join([text, *(f"{node['name']}  {node['admin']}" for node in found or nodes), *problems]), True)


async def running() -> tuple[list[Document], list[str]]:
    """Returns the status of each node that answers, and the reasons why others may be missing."""
    problems = list[str]()
    directories = [*_directories(), *_linked_directories(problems)]
    nodes = await _answering([str(path) for directory in directories for path in _files_in(directory, _EXTENSIONS, problems)], problems)
    if not nodes and not _is_separate():
        nodes = await _answering([SERVICE_SOCKET], problems)
    return nodes, problems


async def status_at(path: str, timeout: float = STATUS_TIMEOUT) -> Document:
    return json.loads(await get(path, "/v1/status", timeout)) | {"admin": path}


async def _answering(paths: list[str], problems: list[str]) -> list[Document]:
    async def ask(path: str) -> Document | None:
        try:
            return await status_at(path)
        except KithError as error:
            if not isinstance(error.__cause__, (FileNotFoundError, ConnectionRefusedError)):  # these mean that no node is there
                problems.append(str(error))
            return None

    return [status for status in await asyncio.gather(*map(ask, paths)) if status]


def _files_in(directory: Path, extensions: tuple[str, ...], problems: list[str]) -> list[Path]:
    """Ignores a directory in which another user could have put a socket, as the command does."""
    try:
        info = directory.lstat()
        if sys.platform != "win32" and info.st_uid != os.getuid():
            problems.append(f"{directory} belongs to another user")
        elif sys.platform != "win32" and info.st_mode & 0o077:
            problems.append(f"other users can access {directory}; run chmod 700 on it")
        else:
            return sorted(path for path in directory.iterdir() if path.suffix in extensions and not path.name.startswith("."))
    except FileNotFoundError:
        pass  # no node has run
    except OSError as error:
        problems.append(str(error))
    return []


def _linked_directories(problems: list[str]) -> list[Path]:
    """Returns the directories of nodes with another TMPDIR, which leave links in a fixed one on macOS."""
    if sys.platform != "darwin" or _is_separate():
        return []
    shared = Path(f"/tmp/kith-{os.getuid()}")
    linked = {path.resolve() for path in (shared, *_files_in(shared, (".link",), problems))}
    return sorted(linked - {path.resolve() for path in _directories()})


def _directories() -> list[Path]:
    if sys.platform == "win32":
        return [Path(os.environ.get("XDG_RUNTIME_DIR") or os.environ.get("LOCALAPPDATA") or tempfile.gettempdir(), "kith")]
    temporary = Path(os.environ.get("TMPDIR") or "/tmp", f"kith-{os.getuid()}")
    own = Path(runtime, "kith") if (runtime := os.environ.get("XDG_RUNTIME_DIR")) else temporary
    return [own] if _is_separate() else list(dict.fromkeys([own, _login_directory() / "kith", temporary]))


def _login_directory() -> Path:
    return Path(f"/run/user/{os.getuid()}")


def _is_separate() -> bool:
    """Reports whether XDG_RUNTIME_DIR keeps the nodes apart on purpose, for example those of a test."""
    runtime = os.environ.get("XDG_RUNTIME_DIR")
    return sys.platform == "win32" or bool(runtime and Path(runtime) != _login_directory())
