"""Tests kith.otel_tracer with the real SDK: python3 -m unittest, with kith in the PATH and python/src and python/tests in PYTHONPATH."""

import asyncio

from opentelemetry import propagate, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

import kith
import support

spans, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(spans))
trace.set_tracer_provider(provider)


class Capitals(TraceContextTextMapPropagator):
    """Has a key with capitals, as the propagator of AWS X-Ray does."""

    _TRACEPARENT_HEADER_NAME = "X-Trace-Id"


class Test(support.Cluster):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        spans.clear()
        self.a.tracer = self.b.tracer = kith.otel_tracer()

    async def test_key_with_capitals(self) -> None:
        self.addCleanup(propagate.set_global_textmap, propagate.get_global_textmap())
        propagate.set_global_textmap(Capitals())
        await self.a.serve(1, "echo", support.echo)
        await (await self.b.connect("a", 1, 600)).request(b"", timeout=600)
        handler, caller = spans.get_finished_spans()
        self.assertEqual(handler.parent and handler.parent.span_id, caller.context and caller.context.span_id)

    async def test_error_types(self) -> None:
        started, ended = asyncio.Event(), asyncio.Event()

        async def wait(_: kith.Message) -> None:
            started.set()
            try:
                await asyncio.Future[None]()
            finally:
                ended.set()

        await self.a.serve(1, "wait", wait)
        request = asyncio.create_task((await self.b.connect("a", 1, 600)).request(b"", timeout=600))
        await started.wait()
        request.cancel()
        await ended.wait()
        await self.fails("ENOPORT", "", self.b.service("missing").request(b"", 600))
        got = [(span.kind.name, span.status.status_code.name, (span.attributes or {}).get("error.type")) for span in spans.get_finished_spans()]
        self.assertEqual(got, [("CLIENT", "ERROR", "ECANCELED"), ("SERVER", "ERROR", "ECANCELED"), ("CLIENT", "ERROR", "ENOPORT")])

    async def test_request_all(self) -> None:
        async def handle(message: kith.Message) -> None:
            if message.data == b"wait":
                await asyncio.Future[None]()
            raise kith.KithError("EHANDLER", "sold out", app_code=410 if message.data == b"expected" else None)

        async def take_span() -> tuple[str, object]:
            while not (found := [span for span in spans.get_finished_spans() if span.kind.name == "CLIENT"]):
                await asyncio.sleep(0.01)
            spans.clear()
            return found[0].status.status_code.name, (found[0].attributes or {}).get("error.type")

        await self.a.serve(1, "all", support.echo)
        await self.b.serve(1, "all", handle)
        service = self.b.service("all")
        while len(await service.owners("")) < 2:
            await asyncio.sleep(0.01)

        with self.assertLogs("kith"):
            for data, expected in (b"expected", ("UNSET", None)), (b"fail", ("ERROR", "EHANDLER")):
                self.assertEqual(len([reply async for reply in service.request_all(data, 600)]), 2)
                self.assertEqual(await take_span(), expected)

        async for _ in service.request_all(b"wait", 600):
            break
        self.assertEqual(await take_span(), ("UNSET", None))

        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(None) as limit:
                async for _ in service.request_all(b"wait", 600):
                    limit.reschedule(0)  # cancels the wait for the second reply
        self.assertEqual(await take_span(), ("ERROR", "ECANCELED"))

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

        attributes = {span.kind.name: dict(span.attributes or {}) for span in spans.get_finished_spans()}
        rpc = {"rpc.system.name": "kith", "rpc.method": "orders", "kith.port": 1}
        self.assertEqual(attributes["CLIENT"], rpc | {"kith.peer": "a", "server.address": "a", "server.port": 1})
        self.assertEqual(attributes["SERVER"], rpc | {"kith.peer": "b"})
        for kind, operation, more in (
            ("PRODUCER", "send", {"kith.peer": "b", "server.address": "b", "server.port": 2}),
            ("CONSUMER", "process", {"kith.peer": "a", "error.type": "EHANDLER"}),
        ):
            messaging = {"system.name": "kith", "destination.name": "2", "operation.name": operation, "operation.type": operation}
            self.assertEqual(attributes[kind], {f"messaging.{key}": value for key, value in messaging.items()} | {"kith.port": 2} | more)
