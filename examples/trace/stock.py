"""Offers the service stock until its input ends, and prints its spans: python3 stock.py PKI SEED"""

import asyncio
import sys

from opentelemetry import baggage, trace
from opentelemetry.sdk.trace import ReadableSpan, SpanProcessor, TracerProvider

import kith


class Printer(SpanProcessor):
    """A real program has an exporter for OTLP in its place."""

    def on_end(self, span: ReadableSpan) -> None:
        assert span.context
        parent = f"{span.parent.span_id:016x}" if span.parent else "-"
        print(f"span {span.context.trace_id:032x} {span.context.span_id:016x} {parent} stock {span.kind.name.lower()} {span.name}", flush=True)


async def reserve(message: kith.Message) -> bytes:
    with trace.get_tracer("stock").start_as_current_span("query"):
        return f"{message.data.decode()} of tenant {baggage.get_baggage('tenant')}".encode()


async def main(pki: str, seed: str) -> None:
    provider = TracerProvider()
    provider.add_span_processor(Printer())
    trace.set_tracer_provider(provider)

    files = {"ca_cert_file": f"{pki}/ca.pem", "cert_file": f"{pki}/stock.crt", "key_file": f"{pki}/stock.key"}
    async with await kith.start({**files, "local_host": "127.0.0.1:0", "seed_host": seed}) as node:
        node.tracer = kith.otel_tracer()
        await node.serve(1, "stock", reserve)
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(*sys.argv[1:]))
