"""The frames of the local protocol, which docs/reference/LOCAL.md and docs/internals/CLIENTS.md describe."""

import json
import struct

DO, REQUEST, SEND, MESSAGE, RESULT, ERROR, CANCEL, EVENT, PUBLICATION, ACK, YIELD, SOURCE, HEADER, POST, CREDIT, TRACE = range(1, 17)
MAX_MESSAGE, MAX_HEADER = 16 << 20, 8 << 10
MAX_FRAME = MAX_MESSAGE + (64 << 10) - 5  # of its body
MAX_UINT32 = (1 << 32) - 1
DEFAULT_TIMEOUT = 10  # seconds that the node uses for a request with a timeout of 0

Prefix = tuple[tuple[int, bytes], ...]  # the frames with a header and a tracer's entries, which precede their call


def frame_start(kind: int, number: int, size: int) -> bytes:
    return struct.pack(">IBI", 5 + size, kind, number)


def encode(operation: str, **arguments: object) -> bytes:
    """Returns the body of a frame of the kind DO."""
    return json.dumps({"do": operation, **arguments}).encode()
