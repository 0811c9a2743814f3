"""The values that programs receive, and their parsers."""

import base64
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from ._errors import KithError

Document = dict[str, Any]
Header = Mapping[str, str]  # keys of a-z, 0-9 and -_. with values of printable ASCII; at most 8 KiB
Mode = Literal["request", "send", "unreliable"]
Network = Literal["", "cluster", "open"]


@dataclass(frozen=True)
class Message:
    """A message to a port that this program serves."""

    data: bytes
    index: int  # the argument of request
    sender: str  # ID/GENERATION of the node
    caller: str  # the name in its certificate
    timeout: float | None  # seconds until the caller gives up
    spiffe_id: str = ""  # in the sender's certificate, if it has one
    header: Header = field(default_factory=dict[str, str], repr=False, hash=False)  # unlike caller, it proves nothing; it may be secret


Handler = Callable[[Message], Awaitable[bytes | None]]


@dataclass(frozen=True)
class Publication:
    """A message of a topic."""

    topic: str
    sender: str  # ID/GENERATION of the node
    publisher: str  # the name in its certificate
    seq: int
    data: bytes


@dataclass(frozen=True)
class Member:
    """A member of the cluster, as this node sees it."""

    name: str
    id: str
    generation: int
    state: Literal["alive", "suspect", "dead", "left"]
    address: str  # host:port; empty if it is unknown
    is_self: bool
    ports: list[Document]  # each has port, name and mode
    meta: dict[str, bytes]


@dataclass(frozen=True)
class Provider:
    """A port of a member that offers a service."""

    name: str  # of the member
    id: str
    generation: int
    port: int


@dataclass(frozen=True)
class Reply:
    """The answer of one member to Service.request_all."""

    provider: Provider
    data: bytes  # empty if there is an error
    error: KithError | None


def parse_member(document: Document) -> Member:
    meta: dict[str, str] = document.get("meta") or {}
    values = {key: base64.b64decode(value) for key, value in meta.items()}
    identity = document["name"], document["id"], document["generation"]
    return Member(*identity, document["state"], document.get("address", ""), document.get("self", False), document.get("ports") or [], values)


def parse_provider(document: Document) -> Provider:
    return Provider(document["name"], document["id"], document["generation"], document["port"])


def parse_publication(body: bytes) -> Publication:
    at, texts = 8, list[str]()
    for _ in range(3):
        texts.append(body[at + 1 : (at := at + 1 + body[at])].decode(errors="replace"))
    return Publication(texts[0], texts[1], texts[2], int.from_bytes(body[:8]), body[at:])
