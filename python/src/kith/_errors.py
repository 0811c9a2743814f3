"""The exceptions, and their form in frames."""

from typing import Any, Literal, Self

from ._frames import MAX_UINT32

MAX_ERROR_TEXT = 64 << 10  # characters of a handler's error that the node gets; they always fit into a frame

ErrorCode = Literal[
    "EADDRINUSE",
    "EBUSY",
    "ECLOSED",
    "ECONNREFUSED",
    "EFAILED",
    "EGAP",
    "EHANDLER",
    "EHOSTUNREACH",
    "EINVAL",
    "EMODE",
    "EMSGSIZE",
    "ENOMEMBER",
    "ENONODE",
    "ENOPORT",
    "ENOTALLOWED",
    "ESHUTDOWN",
    "ESTALE",
    "ETIMEDOUT",
    "EUNCONFIRMED",
]


class KithError(Exception):
    """An operation has failed. If not_run is true, no handler has run, so that it may be repeated.

    An app_code from 0 to 2**32 - 1 marks an expected error of a healthy handler, whose caller receives the code:
    raise KithError("EHANDLER", "no such user", app_code=404).

    If a handler has failed, its caller finds its own text in handler_message, without the member and the port.

    If unconfirmed is not 0, so many earlier one-way messages may be lost. A send that raises it has not sent its own."""

    def __new__(cls, *arguments: Any, **named: Any) -> Self:
        """Chooses the class by the code, as OSError does."""
        is_timeout = cls is KithError and (arguments[0] if arguments else named.get("code")) == "ETIMEDOUT"
        chosen: Any = KithTimeoutError if is_timeout else cls
        return super(KithError, chosen).__new__(chosen)

    def __init__(self, code: ErrorCode, message: str, not_run: bool = False, app_code: int | None = None, unconfirmed: int = 0) -> None:
        self.args = (message,)
        self.code: ErrorCode = code
        self.not_run, self.app_code, self.unconfirmed = not_run, app_code, unconfirmed
        self.handler_message: str | None = None
        self.unhandled: int = 0  # accepted one-way messages, if the operation drain has failed

    def __reduce__(self) -> tuple[Any, ...]:
        """The default would call the class with args, which has only the message."""
        return KithError.__new__, (type(self),), {**self.__dict__, "args": self.args}


class KithTimeoutError(KithError, TimeoutError):
    """Every KithError with the code ETIMEDOUT has this class."""


class GapError(KithError):
    """A subscription has missed count messages, or an unknown number if that is 0."""

    def __init__(self, event: dict[str, Any]) -> None:
        super().__init__("EGAP", event["gap"]["message"])
        self.topic: str = event["topic"]
        self.publisher: str = event["publisher"]
        self.count: int = event["gap"]["count"]
        self.reason: str = event["gap"]["reason"]


class ReplyTooLargeError(ValueError):
    """A handler's result does not fit into a frame. Its caller gets EMSGSIZE."""


def parse_error(document: dict[str, Any]) -> KithError:
    """Returns the error of a call that this program has made."""
    details = document.get("not_run", False), document.get("app_code"), document.get("unconfirmed", 0)
    error = KithError(document["code"], document["message"], *details)
    error.handler_message = document.get("handler_message")
    error.unhandled = document.get("unhandled", 0)
    vars(error)["_is_of_call"] = True
    return error


def describe_error(error: BaseException) -> dict[str, Any]:
    """Returns the answer of a handler that has raised the error."""
    error = unwrap(error)
    if isinstance(error, ReplyTooLargeError):
        return {"code": "EREPLYSIZE", "message": str(error), "app_code": None}
    # The code of a call that the handler has made is not about the handler, which has run.
    code = error.code if isinstance(error, KithError) and "_is_of_call" not in vars(error) else "EFAILED"
    app_code = getattr(error, "app_code", None)
    is_expected = isinstance(app_code, int) and not isinstance(app_code, bool) and 0 <= app_code <= MAX_UINT32
    return {"code": code, "message": text_of(error)[:MAX_ERROR_TEXT], "app_code": app_code if is_expected else None}


def is_stop(error: KithError) -> bool:
    """Reports whether an operation on the node itself has failed because the node stops."""
    return error.code in ("ECLOSED", "ESHUTDOWN")


def unwrap(error: BaseException) -> BaseException:
    """Returns the only error of a group, such as a TaskGroup raises, which would hide its code and its text."""
    inner: tuple[BaseException, ...] = getattr(error, "exceptions", ()) if issubclass(type(error), BaseExceptionGroup) else ()
    return unwrap(inner[0]) if len(inner) == 1 else error


def text_of(error: BaseException) -> str:
    try:
        return str(error) or repr(error)
    except Exception:  # in its own __str__
        return type(error).__name__
