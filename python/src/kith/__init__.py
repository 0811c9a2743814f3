"""Uses a node of a Kith cluster with asyncio.

    async with await kith.connect() as node:      # or kith.start(configuration)
        await node.serve(8080, "upper", upper)    # async def upper(message): return message.data.upper()
        print(await node.service("upper").request(b"hello"))
        await node.serve_forever()

docs/PYTHON.md is the guide, and kith.testing starts clusters for tests.
"""

from ._clients import Port, Service
from ._connection import Connection
from ._errors import ErrorCode, GapError, KithError, KithTimeoutError
from ._node import Node, connect, start
from ._otel import otel_tracer
from ._topics import Subscription
from ._tracing import Call, Tracer
from ._values import Document, Handler, Header, Member, Message, Mode, Provider, Publication, Reply

__all__ = [
    "Call",
    "Connection",
    "Document",
    "ErrorCode",
    "GapError",
    "Handler",
    "Header",
    "KithError",
    "KithTimeoutError",
    "Member",
    "Message",
    "Mode",
    "Node",
    "Port",
    "Provider",
    "Publication",
    "Reply",
    "Service",
    "Subscription",
    "Tracer",
    "connect",
    "otel_tracer",
    "start",
]

# Tracebacks, help and pickles then have the public names.
for _value in [globals()[_name] for _name in __all__]:
    if getattr(_value, "__module__", "").startswith("kith._"):
        _value.__module__ = __name__
