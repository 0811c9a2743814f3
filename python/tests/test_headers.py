"""Headers and tracers."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Generator
from typing import Any

import kith
from kith import _frames
from support import Cluster


class Headers(Cluster):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.headers = asyncio.Queue[kith.Header]()

        async def record(message: kith.Message) -> bytes:
            self.assertNotIn("secret", repr(message))
            self.headers.put_nowait(message.header)
            if message.data == b"fail":
                raise ValueError("failed")
            return b"%d" % len(message.data)

        for node in self.a, self.b:
            await node.serve(2, "notes", record, "send")
            await node.serve(3, "moves", record, "unreliable")
        self.work, self.notes = await self.offer("work", record), self.b.service("notes")
        self.port, self.one_way = await self.b.connect("a", 1, 600), await self.b.connect("a", 2, 600)

    async def call_each(self, header: kith.Header | None, want: kith.Header) -> None:
        async def request_all() -> None:
            self.assertEqual([reply.error async for reply in self.work.request_all(b"", 600, header=header)], [None, None])

        calls: list[tuple[int, Callable[[], Awaitable[object]]]] = [
            (1, lambda: self.port.request(b"", 0, 600, header=header)),
            (1, lambda: self.work.request(b"", 600, header=header)),
            (1, lambda: self.work.request_key("k", b"", 600, header=header)),
            (1, lambda: self.work.request_to("a", b"", 600, header=header)),
            (2, request_all),
            (1, lambda: self.one_way.send(b"", header=header)),
            (1, lambda: self.notes.send(b"", header=header)),
            (2, lambda: self.notes.send_all(b"", 600, header=header)),
        ]
        for handlers, call in calls * 2:  # the second message has credit
            await call()
            self.assertEqual([await self.headers.get() for _ in range(handlers)], [want] * handlers)

    async def test_every_call(self) -> None:
        for header in {"token": "secret: ~", "a-b_c.9": ""}, {"k": "x" * (_frames.MAX_HEADER - 3)}:
            await self.call_each(header, header)
        await self.call_each(None, {})

    async def test_invalid(self) -> None:
        await self.one_way.send(b"")  # so that the next message would get no answer
        entries = ("", "secret"), ("Key", "secret"), ("key: secret", ""), ("k\n", "secret"), ("k", "secret\n"), ("k", "secret\xe4")
        for key, value in *entries, ("k", "secret".ljust(_frames.MAX_HEADER - 2)):
            for call in self.port.request, self.one_way.send, self.notes.send_all:
                error = await self.fails("EINVAL", "header", call(b"", header={key: value}))
                self.assertTrue(error.not_run)
                self.assertNotIn("secret", str(error))
        await self.fails("EMSGSIZE", "", self.port.request(bytes(_frames.MAX_MESSAGE), 0, 600, header={"k": "v"}))
        moves = await self.b.connect("a", 3, 600)
        await moves.send(b"")
        await self.fails("EINVAL", "header", moves.send(b"", header={"k": "v"}))

    async def test_tracer_surrounds_calls_and_handlers(self) -> None:
        seen = list[tuple[object, ...]]()

        @contextlib.contextmanager
        def tracer(call: kith.Call) -> Generator[kith.Header, None, None]:
            outcome = "ok"
            try:
                yield {"TraceParent": "new"}
            except Exception as error:  # it must not be able to hide it
                outcome = getattr(error, "code", str(error))
            seen.append((call.incoming, call.service, call.port, call.peer, call.mode, call.header, outcome))

        self.a.tracer = self.b.tracer = tracer
        await self.fails("EHANDLER", "failed", self.port.request(b"fail", 0, 600, header={"k": "v"}))
        handled = True, "work", 1, "b", "request", await self.headers.get(), "failed"
        self.assertEqual(seen, [handled, (False, "work", 1, "a", "request", {"k": "v"}, "EHANDLER")])
        await self.call_each({"k": "v", "traceparent": "old"}, {"k": "v", "traceparent": "new"})
        seen.clear()
        await (await self.b.connect("a", 3, 600)).send(b"")
        self.assertEqual((await self.headers.get(), seen), ({}, []))

    async def test_tracer_sees_a_reply_of_the_wrong_type(self) -> None:
        failures = list[bool]()

        @contextlib.contextmanager
        def tracer(call: kith.Call) -> Generator[None, None, None]:
            try:
                yield
            except TypeError:
                failures.append(call.incoming)
                raise

        self.a.tracer, wrong = tracer, list[Any]([0])[0]
        await self.a.serve(9, "zero", lambda _: asyncio.sleep(0, wrong))
        with self.assertLogs("kith"), self.assertRaises(kith.KithError):
            await (await self.b.connect("a", 9, 600)).request(b"", timeout=600)
        self.assertEqual(failures, [True])

    async def test_tracer_never_fails_a_call(self) -> None:
        entries: Any = {"bad key": "secret", "text": "secret\xe4", "number": 1, 2: "", "large": "secret" * 2000, "good": "1"}
        self.b.tracer = lambda _: contextlib.nullcontext(entries)
        with self.assertLogs("kith") as logs:
            await self.call_each({"k": "v"}, {"k": "v", "good": "1"})
        self.assertEqual(len(logs.output), 1)
        self.assertNotIn("secret", logs.output[0])
        for call in self.port.request, self.work.request:
            self.assertEqual(await call(bytes(_frames.MAX_MESSAGE), timeout=600), b"%d" % _frames.MAX_MESSAGE)
            self.assertEqual(await self.headers.get(), {})

    async def test_tracer_that_raises(self) -> None:
        @contextlib.contextmanager
        def tracer(call: kith.Call) -> Generator[None, None, None]:
            if call.incoming:
                yield
            raise ValueError(call.header["token"])

        self.b.tracer = tracer
        with self.assertLogs("kith") as logs:
            await self.call_each({"token": "secret"}, {"token": "secret"})
        self.assertEqual(len(logs.output), 1)
        self.assertRegex(logs.output[0], "(?s)the tracer has raised ValueError.*test_headers.py")
        self.assertNotIn("secret", logs.output[0])
