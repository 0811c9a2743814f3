"""Adds headers to calls, and lets a tracer surround calls and handlers."""

import asyncio
import contextlib
import json
import logging
import traceback
from collections.abc import Callable, Generator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, Literal

from ._checks import check_header
from ._errors import KithError, parse_error
from ._frames import HEADER, MAX_HEADER, TRACE, Prefix
from ._values import Header, Mode

log = logging.getLogger("kith")


@dataclass(frozen=True)
class Call:
    """A request or a one-way message, as Node.tracer sees it."""

    incoming: bool  # this program handles it
    mode: Literal["request", "send"]
    service: str  # the name of the port; it may be empty
    port: int  # 0 in a call to a service
    peer: str  # the name of the caller, or what was passed to connect; empty in a call to a service
    header: Header = field(repr=False, hash=False)


Tracer = Callable[[Call], AbstractContextManager[Header | None]]


class GroupOutcome:
    """Decides which error a tracer gets for a request to all providers."""

    def __init__(self, is_awaited: Callable[[], bool]) -> None:
        self._is_awaited = is_awaited  # whether the program waits for a further reply
        self._first: KithError | None = None

    def add(self, event: bytes) -> None:
        """Takes the reply of one provider: JSON, and the data after a byte 0."""
        end = event.find(b"\0")
        reply = json.loads(event if end < 0 else event[:end])
        if self._first is None and "error" in reply and (error := parse_error(reply["error"])).app_code is None:
            self._first = error

    def error(self, raised: BaseException | None) -> BaseException | None:
        """Returns the error of the call itself, or else the first unexpected error of a provider."""
        if isinstance(raised, asyncio.CancelledError) and not self._is_awaited():
            return self._first  # the program has left the loop, which cancels the call
        return raised or self._first


class Tracing:
    """Calls a tracer so that it cannot change the outcome of a call. Each kind of fault is logged once."""

    def __init__(self) -> None:
        self.tracer: Tracer | None = None
        self._warned = set[str]()

    def outgoing(
        self, header: Header | None, mode: Mode, service: str, port: int = 0, peer: str = "", group: GroupOutcome | None = None
    ) -> AbstractContextManager[Prefix]:
        """Surrounds a call."""
        prefix: Prefix = ((HEADER, json.dumps(header).encode()),) if header is not None and (header := check_header(header)) else ()
        if self.tracer is None or mode == "unreliable":
            return contextlib.nullcontext(prefix)
        return self.surround(self.tracer, Call(False, mode, service, port, peer, header or {}), prefix, group)

    @contextlib.contextmanager
    def surround(self, tracer: Tracer, call: Call, prefix: Prefix = (), group: GroupOutcome | None = None) -> Generator[Prefix, None, None]:
        stack = contextlib.ExitStack()
        with self._logging_errors():
            added = stack.enter_context(tracer(call))
            if added and not call.incoming:
                prefix += ((TRACE, self._encode(added)),)
        try:
            yield prefix
        except BaseException as error:
            self._end(stack, group.error(error) if group else error)
            raise
        self._end(stack, group.error(None) if group else None)

    def _end(self, stack: contextlib.ExitStack, error: BaseException | None) -> None:
        with self._logging_errors():
            if error is None:
                stack.close()
            else:
                stack.__exit__(type(error), error, error.__traceback__)

    def _encode(self, added: Mapping[Any, object]) -> bytes:
        """The node applies the rules of headers, because only it knows the limit of the receiver."""
        texts = {key: value for key, value in added.items() if isinstance(key, str) and isinstance(value, str) and len(value) < MAX_HEADER}
        if len(texts) < len(added):
            self._warn("left out entries of the tracer that are not of type str, or too long for a header")
        return json.dumps(texts).encode()

    @contextlib.contextmanager
    def _logging_errors(self) -> Generator[None, None, None]:
        try:
            yield
        except Exception as error:  # its text may have a value of the header
            self._warn("the tracer has raised %s at:\n%s", type(error).__name__, "".join(traceback.format_tb(error.__traceback__)))

    def _warn(self, text: str, *arguments: object) -> None:
        if text not in self._warned:
            self._warned.add(text)
            log.warning(text, *arguments)
