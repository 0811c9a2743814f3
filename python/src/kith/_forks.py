"""Keeps forked processes, such as those of a pool, from holding the node and its ports open."""

import io
import os
import socket
import weakref
from typing import TypeVar

_File = TypeVar("_File", socket.socket, io.FileIO)
_files = weakref.WeakSet[socket.socket | io.FileIO]()


def close_in_children(file: _File) -> _File:
    """The node notices the end of a program only when all copies of its descriptors are closed."""
    _files.add(file)
    return file


def _release() -> None:
    """Replaces the descriptors instead of closing them, because their objects would later close numbers that are reused."""
    with open(os.devnull, "r+b", buffering=0) as null:
        for file in _files:
            descriptor = -1 if isinstance(file, io.FileIO) and file.closed else file.fileno()
            if descriptor >= 0:
                os.dup2(null.fileno(), descriptor, inheritable=False)
    _files.clear()


if hasattr(os, "register_at_fork"):  # Windows cannot fork
    os.register_at_fork(after_in_child=_release)
