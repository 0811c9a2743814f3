"""Checks the arguments of calls, before anything is sent."""

import asyncio
import math
import re
from collections.abc import Mapping
from typing import Any

from ._errors import KithError
from ._frames import MAX_HEADER, MAX_UINT32
from ._values import Header


def check(name: str, value: object, *types: type) -> None:
    if not isinstance(value, types):
        raise TypeError(f"{name} must be {' or '.join(t.__name__ for t in types)}, not {type(value).__name__}")


def check_bytes(name: str, value: Any) -> bytes:
    """Accepts any buffer, such as a bytearray. It is copied, so that the caller may change it."""
    if isinstance(value, bytes):
        return value
    try:
        return memoryview(value).tobytes()
    except TypeError:
        advice = "; call its method encode" if isinstance(value, str) else ""
        raise TypeError(f"{name} must be bytes, not {type(value).__name__}{advice}") from None


def check_number(name: str, value: int, limit: int) -> int:
    if not hasattr(value, "__index__"):  # NumPy's integers are no int
        check(name, value, int)
    if not 0 <= value <= limit:
        raise KithError("EINVAL", f"{name} {value}: want a number from 0 to {limit}", True)
    return int(value)


def check_header(header: Header) -> Header:
    """Returns a copy. The node checks it too, but a post has no answer. Errors never have a value, which may be secret."""
    check("header", header, Mapping)
    size = 0
    for key, value in header.items():
        check("a key of header", key, str)
        if not re.fullmatch(r"[a-z0-9_.-]+", key):
            shown = re.split(r"[:= ]", key)[0][:64]  # the rest may be a value
            raise KithError("EINVAL", f"the header key that begins with {shown!r} is invalid; use only a-z, 0-9, '-', '_' and '.'", True)
        check(f"header[{key[:64]!r}]", value, str)
        if not (value.isascii() and value.isprintable()):
            raise KithError("EINVAL", f"the value of the header {key[:64]!r} is not printable ASCII; encode it, for example in base64", True)
        size += len(key) + len(value) + 2
    if size > MAX_HEADER:
        raise KithError("EINVAL", f"the header has {size} bytes; the limit is {MAX_HEADER}", True)
    return dict(header)


def check_handler(handler: object) -> None:
    if not callable(handler):
        raise TypeError(f"handler must be an async function, not {type(handler).__name__}")


def check_loop(own: asyncio.AbstractEventLoop) -> None:
    """A call from another thread would corrupt the frames, and its answer would not wake that thread."""
    try:
        if asyncio.get_running_loop() is own:
            return
    except RuntimeError:  # this thread has none
        pass
    remedy = "keep that loop running, and pass the call to asyncio.run_coroutine_threadsafe(call, loop)"
    raise KithError("EINVAL", f"only the event loop that has opened the node may use it; {remedy}", True)


def milliseconds(timeout: float) -> int:
    """A longer timeout than frames can have, 49 days, is shortened."""
    check("timeout", timeout, int, float)
    if not timeout >= 0:  # also NaN
        raise KithError("EINVAL", f"timeout {timeout}: want seconds that are not negative", True)
    return math.ceil(min(timeout * 1000, MAX_UINT32))
