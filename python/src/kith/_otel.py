"""A tracer for OpenTelemetry. docs/TRACING.md lists the attributes of its spans."""

import asyncio
import contextlib
import importlib
from collections.abc import Generator

from ._errors import KithError, describe_error
from ._tracing import Call, Tracer
from ._values import Header


def otel_tracer() -> Tracer:
    """Returns a tracer that makes a span for each call and handler. It needs the package opentelemetry-api."""
    context, propagate, trace = (importlib.import_module(f"opentelemetry.{name}") for name in ("context", "propagate", "trace"))
    spans, kind = trace.get_tracer("kith"), trace.SpanKind
    kinds = {"request": (kind.CLIENT, kind.SERVER), "send": (kind.PRODUCER, kind.CONSUMER)}

    @contextlib.contextmanager
    def tracer(call: Call) -> Generator[Header, None, None]:
        parent = propagate.extract(call.header, context.Context(), _Getter()) if call.incoming else context.get_current()
        name = call.service or str(call.port)
        span = spans.start_span(name, parent, kinds[call.mode][call.incoming], _attributes(call, name))
        token, added = context.attach(trace.set_span_in_context(span, parent)), dict[str, str]()
        try:
            if not call.incoming:
                propagate.inject(added)
            yield added
        except (Exception, asyncio.CancelledError) as error:
            described = describe_error(error)
            if described["app_code"] is None:  # otherwise it is expected
                span.set_attribute("error.type", _error_type(call, error))
                span.set_status(trace.StatusCode.ERROR, described["message"])
            raise
        finally:
            context.detach(token)
            span.end()

    return tracer


class _Getter:
    """Reads a header for a propagator, whose keys can have capitals. Those of a header cannot."""

    def get(self, header: Header, key: str) -> list[str] | None:
        value = header.get(key.lower())
        return None if value is None else [value]

    def keys(self, header: Header) -> list[str]:
        return list(header)


def _attributes(call: Call, name: str) -> dict[str, str | int]:
    """A span has them from its start, so that samplers see them."""
    attributes: dict[str, str | int] = {"kith.port": call.port, "kith.peer": call.peer}
    if call.peer and not call.incoming:
        attributes |= {"server.address": call.peer, "server.port": call.port}
    if call.mode == "request":
        attributes |= {"rpc.system.name": "kith", "rpc.method": name}
    else:
        operation = "process" if call.incoming else "send"
        attributes |= {"messaging.system.name": "kith", "messaging.destination.name": name}
        attributes |= {"messaging.operation.name": operation, "messaging.operation.type": operation}
    return {key: value for key, value in attributes.items() if value}


def _error_type(call: Call, error: BaseException) -> str:
    if isinstance(error, asyncio.CancelledError):
        return "ECANCELED"
    if call.incoming:
        return "EHANDLER"  # the code of an error that the handler passes on is about another call
    return error.code if isinstance(error, KithError) else "EFAILED"
