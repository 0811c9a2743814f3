"""Tests kith.otel_tracer with the real SDK: python3 -m unittest, with kith in the PATH and python/src and python/tests in PYTHONPATH."""

import asyncio

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import kith
import support

spans, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(spans))
trace.set_tracer_provider(provider)


class Test(support.Cluster):
    async def test_spans(self) -> None:
        handled = asyncio.Event()

        async def audit(_: kith.Message) -> None:
            handled.set()
            raise ValueError("the disk is full")

        async def order(_: kith.Message) -> None:
            await audits.send(b"")
            raise kith.KithError("EHANDLER", "sold out", app_code=410)

        await self.a.serve(1, "orders", order)
        await self.b.serve(2, "", audit, "send")
        orders, audits = await self.b.connect("a", 1, 600), await self.a.connect("b", 2, 600)
        self.a.tracer = self.b.tracer = kith.otel_tracer()
        with self.assertLogs("kith"), trace.get_tracer("test").start_as_current_span("root") as root:
            await self.fails("EHANDLER", "sold out", orders.request(b"", timeout=600))
            self.assertIs(trace.get_current_span(), root)
            await handled.wait()

        children = {span.parent.span_id: span for span in spans.get_finished_spans() if span.parent}
        context, chain = root.get_span_context(), list[tuple[object, ...]]()
        while context and (span := children.pop(context.span_id, None)):
            chain.append((span.kind.name, span.name, span.status.description, (span.attributes or {}).get("kith.peer")))
            context = span.context
        expected = [("CLIENT", "orders", None, "a"), ("SERVER", "orders", None, "b")]  # an app_code is no failure
        self.assertEqual(chain, [*expected, ("PRODUCER", "2", None, "b"), ("CONSUMER", "2", "the disk is full", "a")])
