"""Calls, handlers, their order, and the end of a node."""

import asyncio
import contextlib
import os
import signal
import subprocess
import time
import unittest
from collections.abc import Awaitable, Callable
from typing import Any

import kith
from kith import _inbox, _order, _successor
from support import Cluster, echo


class OpenNetwork(unittest.IsolatedAsyncioTestCase):
    async def test_port_for_strangers_needs_a_request(self) -> None:
        async def greet(connection: kith.Connection) -> None:
            await connection.write(b"hello")

        own = await self.enterAsyncContext(await kith.start({"open": {"listen": "127.0.0.1:0", "discover": []}}))
        attached = await self.enterAsyncContext(await kith.connect(own.path))
        for serving in attached.serve(2, "echo", echo), attached.listen(3, "greet", greet):
            with self.assertRaisesRegex(kith.KithError, 'any stranger could call.*net "open"'):
                await serving
        await own.serve(1, "echo", echo)
        await attached.serve(2, "echo", echo, net="open")
        await attached.listen(3, "greet", greet, net="open")
        self.assertEqual([port["port"] for port in (await own.do("ports", net="open"))["ports"]], [1, 2, 3])


class Test(Cluster):
    async def test_spiffe_id(self) -> None:
        async def answer(message: kith.Message) -> bytes:
            return f"{message.data.decode()}|{message.sender}|{message.caller}|{message.spiffe_id}".encode()

        with open(os.path.join(self.pki, "extensions"), "w") as extensions:
            extensions.write("extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=URI:spiffe://example.org/billing\n")
        for command in (
            "req -newkey ed25519 -nodes -keyout c.key -subj /O=SPIRE -out request",
            "x509 -req -in request -CA ca.pem -CAkey ca.key -extfile extensions -out c.crt",
        ):
            subprocess.run(["openssl", *command.split()], cwd=self.pki, check=True, capture_output=True)
        nameless = await self.start("c", (await self.a.do("status"))["listening"])
        await self.a.serve(8080, "who", answer)
        for node, want in (nameless, r"\|spiffe://example.org/billing"), (self.b, r"b\|"):
            port = await node.connect("a", 8080)
            self.assertRegex((await port.request(b"hi")).decode(), rf"^hi\|\w+/\d+\|{want}$")

    async def test_messages(self) -> None:
        async def answer(message: kith.Message) -> bytes:
            if not message.data:
                raise ValueError("no text")
            return f"{message.data.decode().upper()} {message.index} {message.caller}".encode()

        served = await self.a.serve(8080, "upper", answer)
        port = await self.b.connect("a", 8080)
        self.assertEqual(port.info["name"], "upper")
        replies = await asyncio.gather(*(port.request(b"hello", i) for i in range(100)))
        self.assertEqual(replies, [f"HELLO {i} b".encode() for i in range(100)])
        self.assertEqual(len(await port.request(bytes(1 << 20))), (1 << 20) + 4)
        with self.assertRaisesRegex(kith.KithError, "no text") as raised:
            await port.request(b"")
        self.assertEqual(raised.exception.code, "EHANDLER")
        await self.a.stop_port(served)

        received = asyncio.Queue[bytes]()
        await self.a.serve(8081, "notes", lambda message: received.put(message.data), "send")
        notes = await self.b.connect("a", 8081)
        await asyncio.gather(*(notes.send(bytes([i])) for i in range(100)))
        self.assertEqual([await received.get() for _ in range(100)], [bytes([i]) for i in range(100)])

    async def test_max_age(self) -> None:
        received, release = asyncio.Queue[bytes](), asyncio.Event()

        async def move(message: kith.Message) -> None:
            received.put_nowait(message.data)
            await release.wait()

        for mode, max_age in ("unreliable", 0), ("unreliable", float("nan")), ("send", 0.1):
            with self.assertRaisesRegex(kith.KithError, "max_age"):
                await self.a.serve(1, "moves", move, mode, max_age=max_age)
        await self.a.serve(1, "moves", move, "unreliable", max_age=0.001)
        moves = await self.a.connect("self", 1)
        await moves.send(b"first")
        self.assertEqual(await received.get(), b"first")
        for data in *[b"outdated"] * 50, b"newest":
            await moves.send(data)
            await asyncio.sleep(0.002)
        release.set()
        outdated = 0
        while await received.get() != b"newest":
            outdated += 1
        self.assertLess(outdated, 50)

    async def backlog(self) -> tuple[kith.Node, list[int]]:
        """Lets a program at a fall behind the 200 messages that b has sent, each of which blocks it for self.work."""
        program, numbers, self.work = await kith.connect(self.a.path), list[int](), 0.05
        self.addAsyncCleanup(program.close)
        self.addCleanup(setattr, self, "work", 0)

        async def record(message: kith.Message) -> None:
            numbers.append(message.data[0])
            time.sleep(self.work)

        self.served = await program.serve(1, "slow", record, "send")
        await program.serve(2, "count", lambda _: asyncio.sleep(0, bytes([len(numbers)])))
        self.own, self.senders, slow = await self.a.connect("self", 2), await self.b.connect("a", 2), await self.b.connect("a", 1)
        await asyncio.gather(*(slow.send(bytes([i])) for i in range(200)))
        while len(numbers) < 10:
            await asyncio.sleep(0.001)
        return program, numbers

    async def test_another_member_overtakes_a_backlog(self) -> None:
        _, numbers = await self.backlog()
        self.assertLess((await self.own.request(b"", timeout=600))[0], 200)
        self.work = 0
        while len(numbers) < 200:
            await asyncio.sleep(0.001)
        self.assertEqual(numbers, [*range(200)])

    async def test_request_follows_the_messages_of_its_sender(self) -> None:
        await self.backlog()
        self.work = 0.01
        self.assertEqual((await self.senders.request(b"", timeout=600))[0], 200)

    async def test_request_overtakes_them_before_its_timeout(self) -> None:
        await self.backlog()
        self.assertLess((await self.senders.request(b"", timeout=8))[0], 200)

    async def test_reply_follows_a_short_backlog(self) -> None:
        self.change(_order, "ORDERED_BACKLOG", 600)  # so that it is short on any machine
        program, numbers = await self.backlog()
        self.work = 0.01
        await program.do("status")
        self.assertEqual(len(numbers), 200)

    async def lasting_backlog(self) -> tuple[kith.Node, list[int]]:
        """Is like backlog, but counts as older than ORDERED_BACKLOG. The program can call the service export at b."""
        self.change(_order, "ORDERED_BACKLOG", 0)
        await self.b.serve(9, "export", lambda _: asyncio.sleep(0, b"done"))
        while not await self.a.service("export").owners(""):
            await asyncio.sleep(0.01)
        return await self.backlog()

    async def test_reply_follows_the_messages_of_its_member(self) -> None:
        program, numbers = await self.lasting_backlog()
        member, service, export = await program.connect("b", 9, 600), await program.connect("@export", 0, 600), program.service("export")

        async def count_after(call: Awaitable[object]) -> int:
            await call
            return len(numbers)

        async with contextlib.aclosing(export.request_all(b"", 600)) as replies:
            calls = [member.request(b"", 0, 600), service.request(b"", 0, 600), export.request_to("b", b"", 600)]
            counts = asyncio.gather(*map(count_after, [*calls, export.request_key("", b"", 600), anext(replies)]))
            for peer, port in ("self", 2), ("@count", 0):  # the replies of other members do not wait
                self.assertLess(await count_after((await program.connect(peer, port, 600)).request(b"", 0, 600)), 200)
            self.work = 0.01
            self.assertEqual(await counts, [200] * 5)

    async def test_reply_overtakes_them_after_half_of_its_timeout(self) -> None:
        program, numbers = await self.lasting_backlog()
        await (await program.connect("b", 9, 600)).request(b"", timeout=8)
        self.assertLess(len(numbers), 200)

    async def test_left_follows_all_messages_of_its_member(self) -> None:
        program, numbers = await self.lasting_backlog()
        events, slow = await program.events(), await self.b.connect("a", 1)
        await asyncio.gather(*(slow.send(b"x") for _ in range(2000)))  # more than the node passes on at once
        await self.b.close()
        self.work = 0.001
        while (await anext(events))["kind"] != "left":
            pass
        self.assertEqual(len(numbers), 2200)

    async def test_done_follows_the_messages_that_wait_in_the_node(self) -> None:
        started: list[bytes] = []

        async def record(message: kith.Message) -> None:
            started.append(message.data)
            time.sleep(0.001)

        await self.a.serve(21, "records", record, "send")
        records = await self.b.connect("a", 21, 600)

        async def export(_: object) -> None:
            await asyncio.gather(*(records.send(b"x") for _ in range(2500)))  # the node passes on 1,024 at once

        await self.b.serve(23, "export", export)
        await (await self.a.connect("b", 23, 600)).request(b"", timeout=600)
        self.assertEqual(len(started), 2500)
        events = await self.a.events()
        await export(None)
        await self.b.close()
        while (await anext(events))["kind"] != "left":
            pass
        self.assertEqual(len(started), 5000)

    async def test_stop_port_leaves_accepted_messages_to_close(self) -> None:
        program, numbers = await self.backlog()
        self.work = 0
        await program.stop_port(self.served)
        await program.close()
        self.assertEqual(numbers, [*range(200)])

    async def test_one_message_of_each_client(self) -> None:
        stored, release = asyncio.Queue[bytes](), asyncio.Event()

        async def store(message: kith.Message) -> None:
            self.assertEqual(message.index, 0)
            if message.data == b"stuck":
                await release.wait()
            elif message.data.endswith(b"0"):
                await lookup.request(b"", timeout=3600)  # the reply must not wait for the sender's later messages
            stored.put_nowait(message.data)

        await self.a.serve(1, "store", store, "send")
        await self.b.serve(2, "lookup", lambda _: asyncio.sleep(0))
        lookup, stuck, other = await self.a.connect("b", 2, 600), await self.b.connect("a", 1, 600), await self.b.connect("a", 1)
        numbers = [b"%d" % i for i in range(1500)]  # more than the node passes on at once
        await asyncio.gather(*map(stuck.send, [b"stuck", *numbers]))
        await asyncio.gather(*map(other.send, numbers))
        self.assertEqual([await stored.get() for _ in numbers], numbers)
        release.set()
        self.assertEqual([await stored.get() for _ in range(1501)], [b"stuck", *numbers])

    async def test_stop_port_in_its_own_handler(self) -> None:
        program, handled, sent, stopped = await kith.connect(self.a.path), list[bytes](), asyncio.Event(), asyncio.Event()

        async def handle(message: kith.Message) -> None:
            if not handled:
                await sent.wait()
                await program.stop_port(served)
                stopped.set()
            handled.append(message.data)

        served = await program.serve(1, "records", handle, "send")
        port, numbers = await self.b.connect("a", 1, 600), [b"%d" % i for i in range(1500)]
        await asyncio.gather(*map(port.send, numbers))
        await self.b.flush()
        sent.set()
        await stopped.wait()
        with self.assertRaises(kith.KithError):
            await self.a.connect("self", 1, 0.1)
        await program.close()
        self.assertEqual(handled, numbers)

    async def test_close_fails_beside_a_handler_that_never_returns(self) -> None:
        self.change(_inbox, "WARN_AFTER", 0)
        program = await kith.connect(self.a.path)
        await program.serve(1, "stuck", lambda _: asyncio.sleep(3600), "send")
        port = await self.b.connect("a", 1, 600)
        with self.assertLogs("kith") as logs, self.assertRaisesRegex(kith.KithError, "at least 1500 calls or messages") as raised:
            await asyncio.gather(*(port.send(b"") for _ in range(1500)))  # more than the node passes on
            await self.b.flush()
            await program.close()
        self.assertEqual(raised.exception.code, "ETIMEDOUT")
        self.assertIn("port 1: a handler has not finished", logs.output[0])

    async def test_unconfirmed_messages(self) -> None:
        await self.a.serve(1, "records", lambda _: asyncio.sleep(0), "send")
        port = await self.b.connect("a", 1, 600)
        self.freeze(self.a)
        await asyncio.gather(*(port.send(b"") for _ in range(3)))
        port.close()
        for report in lambda: self.b.flush(0.1), self.b.close:
            with self.assertRaises(kith.KithError) as raised:
                await report()
            self.assertEqual((raised.exception.code, raised.exception.unconfirmed), ("EUNCONFIRMED", 3))

    async def test_close_after_the_node_was_killed(self) -> None:
        await self.a.serve(1, "records", lambda _: asyncio.sleep(0), "send")
        flushed, publisher = await kith.connect(self.b.path), await kith.connect(self.b.path)
        for program in flushed, self.b:
            await (await program.connect("a", 1, 600)).send(b"")
        await flushed.flush()
        await publisher.publish("news", b"")
        assert self.b.process
        self.b.process.kill()
        await self.b.process.wait()
        await flushed.close()
        for program, unconfirmed in (self.b, 1), (publisher, 0):
            with self.assertRaises(kith.KithError) as raised:
                await program.close()
            self.assertEqual((raised.exception.code, raised.exception.unconfirmed), ("EUNCONFIRMED", unconfirmed))

    async def test_close_after_an_orderly_stop(self) -> None:
        for node in self.a, self.b:
            await node.serve(1, "records", lambda _: asyncio.sleep(0), "send")
        lucky, unlucky = await kith.connect(self.b.path), await kith.connect(self.b.path)
        ports = await lucky.connect("b", 1, 600), await unlucky.connect("a", 1, 600)
        self.freeze(self.a)
        await asyncio.gather(*(port.send(b"") for port in ports))
        for program, unconfirmed in (self.b, 0), (unlucky, 1):
            with self.assertRaises(kith.KithError) as raised:
                await program.close()
            self.assertEqual((raised.exception.code, raised.exception.unconfirmed), ("EUNCONFIRMED", unconfirmed))
        await lucky.close()

    async def test_backlog_outlasts_the_node(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 0)
        program, numbers = await self.backlog()
        await self.own.request(b"", timeout=600)  # the program has read the messages
        self.work = 0.01
        assert self.a.process
        self.a.process.kill()
        with self.assertRaises(kith.KithError):
            await program.wait_closed()
        self.assertEqual(len(numbers), 200)

    async def test_expected_errors(self) -> None:
        async def answer(message: kith.Message) -> bytes:
            raise kith.KithError("EHANDLER", "no such user", app_code=int(message.data))

        users = await self.offer("users", answer)
        port = await self.b.connect("a", 1)
        for sent, received in (404, 404), (0, 0), (-1, None), (1 << 32, None):
            with self.assertRaisesRegex(kith.KithError, "no such user") as raised:
                await port.request(b"%d" % sent)
            self.assertEqual((raised.exception.code, raised.exception.app_code), ("EHANDLER", received))
            self.assertEqual(raised.exception.handler_message, "no such user")
        self.assertEqual([r.error and r.error.app_code async for r in users.request_all(b"7")], [7, 7])

    async def test_close_completes_many_nested_calls(self) -> None:
        program, arrived, release = await kith.connect(self.a.path), asyncio.Semaphore(0), asyncio.Event()

        async def outer(message: kith.Message) -> bytes:
            if not message.data:
                return b""
            arrived.release()
            await release.wait()
            return await inner.request(message.data, timeout=600)

        await program.serve(1, "outer", outer)
        await program.serve(2, "inner", lambda message: asyncio.sleep(0, message.data.upper()))
        inner, port = await program.connect("self", 2), await self.b.connect("a", 1)
        calls = asyncio.gather(*(port.request(b"x", timeout=600) for _ in range(1000)))
        for _ in range(1000):
            await arrived.acquire()
        closing = asyncio.create_task(program.close())
        with self.assertRaises(kith.KithError) as raised:
            while True:
                await port.request(b"")
        self.assertTrue(raised.exception.not_run)
        release.set()
        self.assertEqual(await calls, [b"X"] * 1000)
        await closing

    async def test_do_returns_a_reply_in_base64(self) -> None:
        await self.offer("echo", lambda message: asyncio.sleep(0, message.data))
        for operation, to in ("call_key", {"key": "k"}), ("call_to", {"peer": "a"}):
            for data in "", "AGEA":  # the second has the byte 0, which also ends the JSON of a frame
                self.assertEqual(await self.b.do(operation, service="echo", data=data, timeout=600_000, **to), {"data": data})

    async def test_groups(self) -> None:
        for node, name in (self.a, b"a"), (self.b, b"b"):
            await node.serve(2, "who", lambda message, name=name: asyncio.sleep(0, name + message.data))
        received = asyncio.Queue[bytes]()
        notes = await self.offer("notes", lambda message: received.put(message.data), mode="send")
        who = self.b.service("who")  # it was announced before notes
        by_name = {r.provider.name: (r.provider.port, r.data, r.error) async for r in who.request_all(b"\xff", 600)}
        self.assertEqual(by_name, {"a": (2, b"a\xff", None), "b": (2, b"b\xff", None)})
        self.assertEqual(await who.request_to("a", b"!", 600), b"a!")
        owners = {key: (await who.owners(key))[0].name.encode() for key in ["", "größe", *"0123456789"]}
        self.assertEqual({key: await who.request_key(key, b"", 600) for key in owners}, owners)
        self.assertEqual(set(owners.values()), {b"a", b"b"})
        for data in b"", b"\0a\0", bytes(13 << 20):  # the last would not fit into a frame in base64
            replies = [await who.request_to("a", data, 600), await who.request_key("", data, 600)]
            replies += [reply.data async for reply in who.request_all(data, 600)]
            self.assertTrue([reply[1:] for reply in replies] == [data] * 4)
        await notes.send_all(b"note", 600)
        self.assertEqual([await received.get(), await received.get()], [b"note", b"note"])
        with self.assertRaises(kith.KithError) as raised:
            await anext(self.b.service("missing").request_all(b""))
        self.assertEqual((raised.exception.code, raised.exception.not_run), ("ENOPORT", True))

    async def test_request_all_with_a_stuck_member(self) -> None:
        started, cancelled = asyncio.Event(), asyncio.Event()

        async def answer(_: kith.Message) -> bytes:
            if started.is_set():
                raise ValueError("second")
            started.set()
            try:
                return await asyncio.Future[bytes]()
            finally:
                cancelled.set()

        service = await self.offer("stuck", answer)
        replies = service.request_all(b"", 600)
        error = (await anext(replies)).error
        self.assertEqual(error and error.code, "EHANDLER")
        await replies.aclose()
        await cancelled.wait()

        started.clear()
        cancelled.clear()
        async for _ in service.request_all(b"", 600):
            break  # nothing refers to the iterator any more
        await cancelled.wait()

        started.clear()
        async with await kith.connect(self.b.path) as program:
            replies = program.service("stuck").request_all(b"", 600)
            await anext(replies)
        with self.assertRaises(kith.KithError) as raised:  # a reply is missing, so the loop must not end normally
            await anext(replies)
        self.assertEqual(raised.exception.code, "ECLOSED")

    async def test_topics(self) -> None:
        messages = await self.a.subscribe("größe.*")
        sent = [f"{i:1000}".encode() for i in range(2000)]  # more than the node sends without an ack
        await asyncio.gather(*(self.b.publish("größe.1", data) for data in sent))
        await self.b.flush(600)
        received = [await anext(messages) for _ in sent]
        self.assertEqual([m.data for m in received], sent)
        self.assertEqual((received[-1].topic, received[-1].publisher, received[-1].seq), ("größe.1", "b", 2000))
        for topic, data, code in ("a*", b"", "EINVAL"), ("t", bytes((1 << 20) + 1), "EMSGSIZE"):
            with self.assertRaises(kith.KithError) as raised:
                await self.b.publish(topic, data)
            self.assertEqual(raised.exception.code, code)

        with await self.a.subscribe("big") as slow:
            for _ in range(24):
                await self.a.publish("big", bytes(1 << 19))
            seq = 0
            with self.assertRaises(kith.GapError) as gap:
                while seq < 24:
                    seq = (await anext(slow)).seq
            self.assertEqual((gap.exception.reason, (await anext(slow)).seq), ("slow", seq + gap.exception.count + 1))

        await self.a.do("leave")
        with self.assertRaises(kith.KithError):
            await anext(messages)

    async def test_members(self) -> None:
        events = await self.a.events()
        await self.b.set("role", b"db")
        self.assertEqual((await anext(events))["member"]["name"], "b")
        while await self.a.get("role", "b") != b"db":
            await asyncio.sleep(0.01)
        members = {m.name: (m.state, m.is_self, m.ports, m.meta) for m in await self.a.members()}
        self.assertEqual(members, {"a": ("alive", True, [], {}), "b": ("alive", False, [], {"role": b"db"})})

    async def test_metrics(self) -> None:
        await self.a.serve(7, "echo", lambda message: asyncio.sleep(0, message.data))
        port = await self.b.connect("a", 7, 600)
        for _ in range(3):
            await port.request(b"", timeout=600)
        self.assertRegex(await self.a.metrics(600), r'(?m)^kith_port_calls_total\{.*port="7".*\} 3$')
        resume = self.freeze(self.b)
        await self.fails("ETIMEDOUT", "metrics", self.b.metrics(0.05))
        resume()
        await self.a.close()
        await self.fails("ECLOSED", "has ended", self.a.metrics())

    async def test_any_provider_of_a_service(self) -> None:
        received = asyncio.Queue[bytes]()
        with self.assertRaises(kith.KithError) as raised:
            await self.b.service("upper").request(b"early")
        self.assertEqual((raised.exception.code, raised.exception.handler_message), ("ENOPORT", None))
        await self.a.serve(1, "upper", lambda message: asyncio.sleep(0, message.data.upper()))
        await self.a.serve(2, "notes", lambda message: received.put(message.data), mode="send")
        await self.a.listen(3, "greeting", lambda connection: connection.write(b"hello"))
        while sum(len(member.ports) for member in await self.b.members()) < 3:
            await asyncio.sleep(0.01)

        self.assertEqual(await self.b.service("upper").request(b"hi", 600), b"HI")
        notes = [b"%d" % i for i in range(200)]
        await asyncio.gather(*(self.b.service("notes").send(note) for note in notes))
        self.assertEqual([await received.get() for _ in notes], notes)
        connection = await self.b.service("greeting").dial(600)
        self.assertEqual(await connection.read(), b"hello")
        connection.close()

    async def test_wildcard_of_nats(self) -> None:
        with self.assertRaisesRegex(kith.KithError, r'write "chat\.\*"'):
            await self.a.subscribe("chat.>")

    async def test_refused_start(self) -> None:
        seed = (await self.a.do("status"))["listening"]
        self.pki = os.path.join(self.pki, "other")
        for command in ["ca"], ["node", "c"]:
            subprocess.run(["kith", "certs", *command, "--dir", self.pki], check=True, capture_output=True)
        with self.assertRaisesRegex(kith.KithError, "unknown authority") as raised:
            await self.start("c", seed)
        self.assertEqual(raised.exception.code, "ECONNREFUSED")

    async def test_connections(self) -> None:
        async def repeat(connection: kith.Connection) -> None:
            self.assertEqual(connection.headers["kith-name"], "b")
            while data := await connection.read():
                await connection.write(data)

        await self.a.listen(7, "echo", repeat)
        connection = await self.b.dial("a", 7)
        await connection.write(b"hello")
        connection.end()
        self.assertEqual(await connection.read(), b"hello")
        self.assertEqual(await connection.read(), b"")
        connection.close()
        with self.assertRaises(kith.KithError) as raised:
            await self.b.dial("a", 8)
        self.assertEqual(raised.exception.code, "ENOPORT")

    async def test_signals_are_for_the_program(self) -> None:
        assert self.a.process
        self.assertNotEqual(os.getsid(self.a.process.pid), os.getsid(0))
        for number in signal.SIGTERM, signal.SIGINT:
            self.a.process.send_signal(number)
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(self.a.process.wait(), 0.5)
        await self.a.set("still", b"running")

    async def test_end_of_the_node(self) -> None:
        await self.a.listen(7, "silent", lambda _: asyncio.sleep(3600))
        connection = await self.b.dial("a", 7)
        self.addCleanup(connection.close)
        closed, killed = await self.a.events(), await self.b.events()
        assert self.b.process
        self.b.process.kill()
        with self.assertRaises(ConnectionResetError):
            await connection.read()
        with self.assertRaisesRegex(kith.KithError, "has ended"):
            async for _ in killed:
                pass
        assert self.a.process
        self.a.process.kill()  # it would wait for the connection
        with contextlib.suppress(kith.KithError):  # if it has not noticed the end yet
            await self.a.close()
        async for _ in closed:
            pass

    async def test_wait_closed(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 0)
        closed, attached = await kith.connect(self.a.path), await kith.connect(self.a.path)
        self.addAsyncCleanup(attached.close)
        await asyncio.gather(closed.wait_closed(), closed.close())
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(self.a.wait_closed(), 0.01)
        await self.a.do("leave")
        await self.a.wait_closed()
        assert self.b.process
        self.b.process.kill()
        for node, reason in (attached, "connection with the node has ended"), (self.b, "signal 9"):
            with self.assertRaisesRegex(kith.KithError, reason) as raised:
                await node.wait_closed()
            self.assertEqual(raised.exception.code, "ECLOSED")

    async def test_ports_need_no_close(self) -> None:
        await self.a.serve(1, "echo", lambda message: asyncio.sleep(0, message.data))
        kept = await self.b.connect("a", 1, 600)
        for _ in range(1100):
            self.assertEqual(await (await self.b.connect("a", 1, 600)).request(b"x", timeout=600), b"x")
        self.assertEqual(await kept.request(b"x", timeout=600), b"x")

    async def test_cancelled_reads_of_iterators(self) -> None:
        release = asyncio.Event()

        async def answer(_: kith.Message) -> bytes:
            await release.wait()
            return b"late"

        replies = (await self.offer("slow", answer)).request_all(b"", 600)
        events = await self.a.events()
        for items in replies, events:
            with self.assertRaises(TimeoutError):
                while True:
                    await asyncio.wait_for(anext(items), 0.01)
        release.set()
        self.assertEqual([reply.data async for reply in replies], [b"late", b"late"])
        await replies.aclose()
        await self.b.set("role", b"db")
        self.assertEqual((await anext(events))["member"]["name"], "b")

    async def test_log_of_failures_is_limited(self) -> None:
        async def fail(_: kith.Message) -> bytes:
            raise KeyError("price")

        program = await kith.connect(self.a.path)
        await program.serve(1, "shop", fail)
        port = await self.b.connect("a", 1, 600)
        with self.assertLogs("kith") as logs:
            await asyncio.gather(*(port.request(b"", timeout=600) for _ in range(200)), return_exceptions=True)
            await program.close()
        omitted = [int(record.getMessage().split()[0]) for record in logs.records if not record.exc_info]
        self.assertTrue(omitted)
        self.assertEqual(len(logs.records) - len(omitted) + sum(omitted), 200)

    async def test_failure_after_the_end_of_the_data(self) -> None:
        async def store(connection: kith.Connection) -> None:
            connection.end()
            await connection.read()
            raise OSError("disk full")

        await self.a.listen(7, "store", store)
        connection = await self.b.dial("a", 7)
        self.addCleanup(connection.close)
        self.assertEqual(await connection.read(), b"")
        with self.assertLogs("kith") as logs:
            await connection.write(b"data")
            while not logs.records:
                await asyncio.sleep(0.01)
        with self.assertRaises(ConnectionError):
            while True:
                await connection.write(b"more")
                await asyncio.sleep(0.01)

    async def test_wrong_arguments(self) -> None:
        service = await self.offer("echo", lambda message: asyncio.sleep(0, message.data))
        port, node, wrong = await self.b.connect("a", 1), self.b, dict[str, Any](text="x", data=b"x", number=1, real=1.5)
        text, data, number, real = wrong.values()
        calls: list[tuple[str, Callable[[], Awaitable[object]]]] = [
            ("data must be bytes, not str; call its method encode", lambda: port.request(text)),
            ("data must be bytes, not int", lambda: port.send(number)),
            ("data must be bytes, not str", lambda: node.publish("t", text)),
            ("data must be bytes, not str", lambda: service.send_all(text)),
            ("data must be bytes, not str", lambda: service.request_key("k", text)),
            ("data must be bytes, not str", lambda: anext(service.request_all(text))),
            ("value must be bytes, not str", lambda: node.set("k", text)),
            ("index must be int, not float", lambda: port.request(b"", real)),
            ("timeout must be int or float, not str", lambda: port.request(b"", timeout=text)),
            ("timeout must be int or float, not str", lambda: node.flush(text)),
            ("key must be str, not bytes", lambda: service.request_key(data, b"")),
            ("peer must be str, not int", lambda: service.request_to(number, b"")),
            ("topic must be str, not bytes", lambda: node.publish(data, b"")),
            ("pattern must be str, not bytes", lambda: node.subscribe(data)),
            ("port must be int, not str", lambda: node.connect("a", text)),
            ("port must be int, not str", lambda: node.dial("a", text)),
            ("handler must be an async function, not str", lambda: node.serve(2, "n", text)),
            ("header must be Mapping, not str", lambda: port.request(b"", header=text)),
            (r"header\['k'\] must be str, not int", lambda: port.request(b"", header={"k": number})),
        ]
        for pattern, call in calls:
            with self.assertRaisesRegex(TypeError, pattern):
                await call()
        await self.fails("EINVAL", "index -1", port.request(b"", -1))
        await self.fails("EINVAL", "timeout nan", port.request(b"", timeout=float("nan")))
        buffers: list[Any] = [bytearray(b"ac"), memoryview(b"abc")[::2]]
        self.assertEqual([await port.request(buffer, timeout=float("inf")) for buffer in buffers], [b"ac", b"ac"])
        await self.a.serve(2, "text", lambda _: asyncio.sleep(0, text))
        await self.fails("EHANDLER", "the handler's result must be bytes, not str", (await node.connect("a", 2)).request(b""))

    async def test_shared_port(self) -> None:
        async with await kith.connect(self.a.path) as worker:
            await self.a.serve(1, "work", lambda _: asyncio.sleep(0, b"1"), share="app")
            await worker.serve(1, "work", lambda _: asyncio.sleep(0, b"2"), share="app")
            port = await self.b.connect("a", 1)
            self.assertEqual({await port.request(b"") for _ in range(2)}, {b"1", b"2"})
