"""Runs a node as a child process."""

import asyncio
import contextlib
import importlib.metadata
import io
import json
import os
import shutil
import sys
import tempfile
import weakref
from pathlib import Path
from typing import Self

from ._errors import KithError
from ._forks import close_in_children
from ._session import Session, open_session
from ._values import Document

INCOMPLETE_STOP = 8  # the exit code of a node whose stop has not handled or delivered everything
STOP_TIMEOUT = 15  # seconds in which a node leaves; it limits itself to 10
MAX_SOCKET_PATH = 103  # bytes, on macOS
_COMMAND = "kith.exe" if sys.platform == "win32" else "kith"


def find_command() -> str:
    """Prefers the command of this package to the PATH, which lacks a virtual environment that is not active."""
    if command := os.environ.get("KITH_BINARY") or _installed_command() or shutil.which("kith"):
        return command
    raise KithError("ENONODE", "cannot find the command kith; install the wheel of kith-p2p, or set KITH_BINARY to its path", True)


def _installed_command() -> str | None:
    for distribution in importlib.metadata.distributions(name="kith-p2p"):
        recorded = [Path(str(file.locate())) for file in distribution.files or () if file.name == _COMMAND]
        moved = Path(str(distribution.locate_file("bin")), _COMMAND)  # pip install --target moves it after recording its path
        for path in *recorded, moved:
            if path.is_file():
                return str(path)
    return None


def private_directory(owner: object, prefix: str) -> tuple[str, "weakref.finalize[..., object]"]:
    """Returns a temporary directory, and the function that removes it. That happens at the latest when the owner is collected."""
    directory, creator = tempfile.mkdtemp(prefix=prefix), os.getpid()

    def remove() -> None:
        if os.getpid() == creator:  # a forked process also runs the finalizers when it exits
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(directory)

    return directory, weakref.finalize(owner, remove)


class NodeProcess:
    """A node that stops when its standard input is closed, which also happens if this program is killed."""

    def __init__(self, config: Document) -> None:
        self.config = config
        self.process: asyncio.subprocess.Process
        self._input: io.FileIO
        self._directory, self.remove_files = private_directory(self, "k")

    @classmethod
    async def start(cls, config: Document, program: str) -> tuple[Self, Session]:
        text, node = json.dumps(config).encode() + b"\n", cls(config)
        path = _socket_path(node._directory)
        command = [program, "up", "-c", "-", "--while-stdin", "--admin", path]
        # The signals of a terminal or a supervisor are for this program, which needs its node while it finishes.
        env = {**os.environ, "KITH_IGNORE_SIGNALS": "1"}
        theirs, own = os.pipe()
        node._input = close_in_children(io.FileIO(own, "w"))
        try:
            with io.FileIO(theirs) as stdin:
                node.process = await asyncio.create_subprocess_exec(
                    *command, stdin=stdin, stdout=asyncio.subprocess.DEVNULL, env=env, start_new_session=True
                )
            with contextlib.suppress(BrokenPipeError):  # its exit code follows
                while text:
                    text = text[node._input.write(text) :]
            return node, await node._await_socket(path)
        except BaseException:
            node.ask_to_stop()  # otherwise it would run without an owner
            raise

    async def _await_socket(self, path: str) -> Session:
        while self.process.returncode is None:
            try:
                return await open_session(path)
            except (FileNotFoundError, ConnectionRefusedError):
                pass  # it does not listen yet
            except KithError as error:
                if error.code != "ECLOSED":  # otherwise it is exiting
                    raise
            await asyncio.sleep(0.02)
        raise KithError("EFAILED", f"kith up ended with {self.process.returncode}; its standard error says why")

    def ask_to_stop(self) -> None:
        self._input.close()

    async def stop(self) -> KithError | None:
        self.ask_to_stop()
        code = await self.process.wait()
        if code == 0:
            return None
        return KithError("EUNCONFIRMED" if code == INCOMPLETE_STOP else "EFAILED", f"close: {_describe_exit(code)}; its standard error says why")

    async def explain_loss(self, why: str) -> str | None:
        """Returns the reason why the session has ended, or None if the node has left in order."""
        try:
            code = await asyncio.wait_for(self.process.wait(), STOP_TIMEOUT)
        except TimeoutError:  # only the connection has ended
            return why
        return _describe_exit(code) if code else None


def _socket_path(directory: str) -> str:
    temporary = os.path.join(directory, ".0123456789", "s")  # the node first listens at such a path, which is the longer one
    fits = sys.platform != "win32" and len(os.fsencode(temporary)) <= MAX_SOCKET_PATH
    return os.path.join(directory, "node.sock" if fits else "node.token")


def _describe_exit(code: int) -> str:
    return f"the node has ended with {f'signal {-code}' if code < 0 else f'exit code {code}'}"
