"""Runs two nodes and uses them: python3 -m unittest, with the command kith in the PATH."""

import asyncio
import contextlib
import functools
import json
import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import tracemalloc
import unittest
from collections.abc import Awaitable, Callable, Generator
from typing import Any

import kith


class FullQueue(unittest.IsolatedAsyncioTestCase):
    async def test_full(self) -> None:
        await self.burst(listens=True)

    async def test_refusing_like_macos(self) -> None:
        await self.burst(listens=False)

    async def burst(self, listens: bool) -> None:
        async def upgrade(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 101 Switching Protocols\r\nKith-Raw: 1\r\n\r\n")
            writer.close()

        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "s")
        busy = socket.socket(socket.AF_UNIX)
        busy.bind(path)
        if listens:
            busy.listen(1)
        nodes = asyncio.gather(*(kith.connect(path) for _ in range(10)))
        await asyncio.sleep(0)  # each makes its first attempt
        async with await asyncio.start_unix_server(upgrade, sock=busy):
            for node in await nodes:
                await node.close()
        with self.assertRaises((ConnectionRefusedError, FileNotFoundError)):
            await kith.connect(path)


class OldNode(unittest.IsolatedAsyncioTestCase):
    async def test_is_refused(self) -> None:
        closed = asyncio.Event()

        async def answer_like_080(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: kith-messages/1\r\n\r\n")
            await reader.read()
            writer.close()
            closed.set()

        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "s")
        self.addCleanup((await asyncio.start_unix_server(answer_like_080, path)).close)
        with self.assertRaisesRegex(kith.KithError, "/s runs Kith 0.8.0 or earlier; upgrade it") as caught:
            await kith.connect(path)
        self.assertEqual((caught.exception.code, caught.exception.not_run), ("EFAILED", True))
        await closed.wait()


class OpenNetwork(unittest.IsolatedAsyncioTestCase):
    async def test_port_for_strangers_needs_a_request(self) -> None:
        async def echo(message: kith.Message) -> bytes:
            return message.data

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


class Cluster(unittest.IsolatedAsyncioTestCase):
    """Has the members a and b."""

    async def asyncSetUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.pki = folder.name
        for command in ["ca"], ["node", "a", "b"]:
            subprocess.run(["kith", "certs", *command, "--dir", self.pki], check=True, capture_output=True)
        self.a = await self.start("a")
        self.b = await self.start("b", (await self.a.do("status"))["listening"])

    def config(self, name: str, seed: str) -> kith.Document:
        files = {"ca_cert_file": "ca.pem", "cert_file": f"{name}.crt", "key_file": f"{name}.key"}
        config = {key: os.path.join(self.pki, file) for key, file in files.items()}
        return {**config, "local_host": "127.0.0.1:0", "seed_host": seed}

    async def start(self, name: str, seed: str = "") -> kith.Node:
        node = await kith.start(self.config(name, seed))
        self.addAsyncCleanup(node.close)
        return node

    async def fails(self, code: str, pattern: str, call: Awaitable[object]) -> kith.KithError:
        with self.assertRaisesRegex(kith.KithError, pattern) as raised:
            await call
        self.assertEqual(raised.exception.code, code)
        return raised.exception

    async def offer(self, name: str, handler: kith.Handler, mode: str = "request") -> kith.Service:
        """Serves a port at both members, and returns its service at b when that knows both."""
        for node in self.a, self.b:
            await node.serve(1, name, handler, mode)
        service = self.b.service(name)
        while len(await service.owners("")) < 2:
            await asyncio.sleep(0.01)
        return service

    def freeze(self, node: kith.Node) -> Callable[[], None]:
        """Stops the process of a node, until the result is called."""
        process = node.process
        assert process

        def resume() -> None:
            if process.returncode is None:
                process.send_signal(signal.SIGCONT)

        process.send_signal(signal.SIGSTOP)
        self.addCleanup(resume)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOWAIT)
        return resume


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
        self.a.cancel(served)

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
        asyncio.get_running_loop().set_debug(False)  # it logs each slow handler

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
        self.addCleanup(setattr, kith, "ORDERED_BACKLOG", kith.ORDERED_BACKLOG)
        kith.ORDERED_BACKLOG = 600  # so that it is short on any machine
        program, numbers = await self.backlog()
        self.work = 0.01
        await program.do("status")
        self.assertEqual(len(numbers), 200)

    async def lasting_backlog(self) -> tuple[kith.Node, list[int]]:
        """Is like backlog, but counts as older than ORDERED_BACKLOG. The program can call the service export at b."""
        self.addCleanup(setattr, kith, "ORDERED_BACKLOG", kith.ORDERED_BACKLOG)
        kith.ORDERED_BACKLOG = 0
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
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task, which can stall the port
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

    async def test_cancel_leaves_accepted_messages_to_close(self) -> None:
        program, numbers = await self.backlog()
        program.cancel(self.served)
        self.work = 0
        await program.close()
        self.assertEqual(numbers, [*range(200)])

    async def test_one_message_of_each_client(self) -> None:
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task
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
        asyncio.get_running_loop().set_debug(False)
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
        self.addCleanup(setattr, kith, "WARN_AFTER", kith.WARN_AFTER)
        kith.WARN_AFTER = 0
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
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task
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
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task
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
        await self.fails("ECLOSED", "metrics", self.a.metrics())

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
        async def echo(connection: kith.Connection) -> None:
            self.assertEqual(connection.headers["kith-name"], "b")
            while data := await connection.read():
                await connection.write(data)

        await self.a.listen(7, "echo", echo)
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
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task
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
        for header in {"token": "secret: ~", "a-b_c.9": ""}, {"k": "x" * (kith.MAX_HEADER - 3)}:
            await self.call_each(header, header)
        await self.call_each(None, {})

    async def test_invalid(self) -> None:
        await self.one_way.send(b"")  # so that the next message would get no answer
        entries = ("", "secret"), ("Key", "secret"), ("key: secret", ""), ("k\n", "secret"), ("k", "secret\n"), ("k", "secret\xe4")
        for key, value in *entries, ("k", "secret".ljust(kith.MAX_HEADER - 2)):
            for call in self.port.request, self.one_way.send, self.notes.send_all:
                error = await self.fails("EINVAL", "header", call(b"", header={key: value}))
                self.assertTrue(error.not_run)
                self.assertNotIn("secret", str(error))
        await self.fails("EMSGSIZE", "", self.port.request(bytes(kith.MAX_MESSAGE), 0, 600, header={"k": "v"}))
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
            self.assertEqual(await call(bytes(kith.MAX_MESSAGE), timeout=600), b"%d" % kith.MAX_MESSAGE)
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
        self.assertRegex(logs.output[0], "(?s)the tracer has raised ValueError.*test_kith.py")
        self.assertNotIn("secret", logs.output[0])


# It sends numbered messages, and prints the number of each call that has returned. A line of input starts the second.
SENDER = """
import asyncio, os, signal, sys, time, kith

async def main(path, kind, ending, count, size):
    node = await kith.connect(path)
    port, service = await node.connect("a", 1, 600), node.service("records")
    send = {"send": port.send, "all": lambda data: service.send_all(data, 600), "publish": lambda data: node.publish("records", data)}.get(kind)
    if kind == "write":
        connection = await node.dial("a", 2, 600)
        send = lambda data: connection.write(data + b"\\n")
    for i in range(int(count)):
        try:
            async with asyncio.timeout(0.5 if i else None):
                await send(b"%d" % i + b" " * int(size))
        except TimeoutError:  # there is no room
            break
        os.write(1, b"%d\\n" % i)
        if i == 0:
            input()
    os.write(1, b"end\\n")
    {"exit": lambda: os._exit(0), "kill": lambda: os.kill(os.getpid(), signal.SIGKILL), "sleep": lambda: time.sleep(3600)}[ending]()

asyncio.run(main(*sys.argv[1:]))
"""

Obstacle = Callable[[], Callable[[], None]]  # its result removes it


class Credit(Cluster):
    """A send that returns without an answer of the node promises as much as any other."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task
        self.received, self.room = asyncio.Queue[bytes](), asyncio.Event()
        self.room.set()

        async def record(message: kith.Message) -> None:
            await self.room.wait()
            self.received.put_nowait(message.data.rstrip())

        async def subscribe(subscription: kith.Subscription) -> None:
            async for publication in subscription:
                self.received.put_nowait(publication.data.rstrip())

        self.served = await self.a.serve(1, "records", record, "send")
        self.addCleanup(asyncio.create_task(subscribe(await self.a.subscribe("records"))).cancel)
        self.addCleanup(self.room.set)
        self.port, self.service = await self.b.connect("a", 1, 600), self.b.service("records")
        while not await self.service.owners(""):
            await asyncio.sleep(0.01)

    async def receive(self, count: int) -> list[bytes]:
        async with asyncio.timeout(120):
            return [await self.received.get() for _ in range(count)]

    async def check_sender(self, kind: str, ending: str, count: int, size: int, obstruct: Obstacle) -> None:
        """All messages must arrive whose calls have returned, although the program does nothing more."""
        arguments = "-c", SENDER, self.b.path, kind, ending, str(count), str(size)
        program = await asyncio.create_subprocess_exec(sys.executable, *arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert program.stdin and program.stdout
        try:
            self.assertEqual(await program.stdout.readline(), b"0\n")
            want = [b"0"]
            release = obstruct()
            program.stdin.write(b"\n")
            while (line := (await program.stdout.readline()).rstrip()) != b"end":
                want.append(b"%d" % int(line))
            if ending != "sleep":
                await program.wait()
            release()
            self.assertEqual(await self.receive(len(want)), want)
        finally:
            if program.returncode is None:
                program.kill()
            await program.wait()

    async def check_endings(self, kinds: list[str], count: int, size: int, obstruct: Obstacle) -> None:
        for kind in kinds:
            for ending in "exit", "kill", "sleep":
                with self.subTest(kind=kind, ending=ending):
                    await self.check_sender(kind, ending, count, size, obstruct)
                await self.skip_rest(kind)

    async def skip_rest(self, kind: str) -> None:
        """The message of the call that was cancelled may arrive too."""
        await (self.b.publish("records", b"last") if kind == "publish" else self.port.send(b"last"))
        while await self.receive(1) != [b"last"]:
            pass

    async def test_program_ends_after_its_last_await(self) -> None:
        await self.check_endings(["send", "all", "publish"], 500, 300, lambda: lambda: None)

    async def test_program_ends_beside_a_full_receiver(self) -> None:
        def block() -> Callable[[], None]:
            self.room.clear()
            return self.room.set

        await self.check_endings(["send", "all"], 1 << 30, 20_000, block)

    async def test_program_ends_beside_a_full_socket(self) -> None:
        await self.check_endings(["send", "publish"], 1 << 30, 0, lambda: self.freeze(self.b))

    async def test_program_blocks_after_its_last_write(self) -> None:
        async def read_lines(connection: kith.Connection) -> None:
            rest = b""
            with contextlib.suppress(ConnectionResetError):  # the program is killed at the end
                while data := await connection.read():
                    *lines, rest = (rest + data).split(b"\n")
                    for line in lines:
                        self.received.put_nowait(line.rstrip())

        await self.a.listen(2, "lines", read_lines)
        await self.check_sender("write", "sleep", 1 << 30, 300, lambda: self.freeze(self.b))

    async def test_needs_no_answer(self) -> None:
        await self.a.serve(2, "moves", lambda message: self.received.put(message.data), "unreliable")
        moves = await self.b.connect("a", 2, 600)
        for send in self.port.send, self.service.send, self.service.send_all, functools.partial(self.b.publish, "records"), moves.send:
            await send(b"first")
            resume = self.freeze(self.b)
            await asyncio.wait_for(send(b"second"), 60)
            resume()
            self.assertEqual(sorted(await self.receive(2)), [b"first", b"second"])

    async def test_request_follows_the_sends(self) -> None:
        count = 0

        async def record(_: kith.Message) -> None:
            nonlocal count
            count += 1

        await self.a.serve(2, "counted", record, "send")
        await self.a.serve(3, "count", lambda _: asyncio.sleep(0, b"%d" % count))
        counted, ask = await self.b.connect("a", 2, 600), await self.b.connect("a", 3, 600)
        for total in range(2000, 10_000, 2000):
            for _ in range(2000):
                await counted.send(bytes(300))
            self.assertEqual(await ask.request(b"", timeout=600), b"%d" % total)

    async def test_message_fails_its_own_call(self) -> None:
        await self.a.serve(2, "moves", lambda _: asyncio.sleep(0), "unreliable")
        await self.a.serve(3, "echo", lambda _: asyncio.sleep(0))
        moves, echo = await self.b.connect("a", 2, 600), await self.b.connect("a", 3, 600)
        limits = (moves.send, moves.info["max_message"]), (self.port.send, 16 << 20), (functools.partial(self.b.publish, "t"), 1 << 20)
        for send, limit in limits:
            await send(b"")
            await self.fails("EMSGSIZE", "", send(bytes(limit + 1)))
            await send(b"")
        for _ in range(2):
            await self.fails("EMODE", "", echo.send(b""))
            await self.fails("ENOPORT", "", self.b.service("missing").send_all(b""))
            await asyncio.gather(*(self.fails("EINVAL", "topic", self.b.publish("a*", b"")) for _ in range(2)))
        await self.b.flush(600)
        self.port.close()
        await self.fails("ECLOSED", "", self.port.send(b""))

    async def refused(self) -> tuple[kith.Node, kith.Port]:
        """Returns a program whose last three sends have returned, although the port was closed."""
        program = await kith.connect(self.b.path)
        served = await self.a.serve(2, "brief", lambda _: asyncio.sleep(0), "send")
        port = await program.connect("a", 2, 600)
        await port.send(b"")
        await program.flush(600)
        resume = self.freeze(self.b)
        await self.a.stop_port(served)
        for _ in range(3):
            await port.send(b"")
        resume()
        return program, port

    async def test_later_refusal_fails_flush(self) -> None:
        program, _ = await self.refused()
        self.assertEqual((await self.fails("EUNCONFIRMED", "", program.flush(600))).unconfirmed, 3)
        await program.close()

    async def test_later_refusal_fails_close(self) -> None:
        program, _ = await self.refused()
        self.assertEqual((await self.fails("EUNCONFIRMED", "", program.close())).unconfirmed, 3)

    async def test_later_refusal_fails_the_next_call(self) -> None:
        program, port = await self.refused()
        sent = 3
        with self.assertRaises(kith.KithError) as raised:
            while True:
                await asyncio.sleep(0.05)
                await port.send(b"")
                sent += 1
        lost = raised.exception.unconfirmed
        try:
            await program.close()
        except kith.KithError as error:
            lost += error.unconfirmed
        self.assertEqual(lost, sent)

    async def test_node_ends_while_the_program_blocks(self) -> None:
        program = await kith.connect(self.b.path)
        port = await program.connect("a", 1, 600)
        await port.send(b"")
        assert self.b.process
        self.b.process.kill()
        with contextlib.suppress(ChildProcessError):  # asyncio has waited for it
            os.waitid(os.P_PID, self.b.process.pid, os.WEXITED | os.WNOWAIT)
        await self.fails("ECLOSED", "has ended", port.send(b""))
        await self.fails("EUNCONFIRMED", "has ended", program.close())

    async def test_node_stops_while_the_program_blocks(self) -> None:
        program = await kith.connect(self.b.path)
        port = await program.connect("a", 1, 600)
        await port.send(b"0")
        assert self.b.process and self.b.process.stdin
        self.b.process.stdin.close()
        await asyncio.sleep(0)
        sent = 1
        with contextlib.suppress(kith.KithError):
            while True:
                time.sleep(0.02)
                await port.send(b"%d" % sent)
                sent += 1
        try:
            await program.close()
        except kith.KithError as error:
            sent -= error.unconfirmed
        await self.receive(sent)

    async def test_loop_lets_other_tasks_run(self) -> None:
        await self.port.send(b"")
        other = asyncio.create_task(asyncio.sleep(0))
        for _ in range(10):
            time.sleep(2 * kith.MAX_TURN)
            await self.port.send(b"")
        self.assertTrue(other.done())

    async def test_large_message_is_copied_only_into_buffers(self) -> None:
        data = bytes(8 << 20)
        program = await self.enterAsyncContext(await kith.connect(self.b.path))
        port = await program.connect("a", 1)
        resume = self.freeze(self.b)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        sending = asyncio.create_task(port.send(data))
        for _ in range(2):  # one turn collects the frame, and the next one writes it
            await asyncio.sleep(0)
        _, peak = tracemalloc.get_traced_memory()
        resume()
        await sending
        self.assertLess(peak / len(data), 2.5)  # the frames of the turn, and the transport's buffer

    async def test_many_topics(self) -> None:
        subscription = await self.b.subscribe("many.*")
        topics = [f"many.ü{i}" for i in range(150)]  # a socket holds about 270 small writes
        await asyncio.gather(*(self.b.publish(topic, data) for data in (b"1", b"2") for topic in topics))
        resume = self.freeze(self.b)
        async with asyncio.timeout(60):  # none needs an answer
            for topic in topics:
                await self.b.publish(topic, b"3")
        resume()
        received = {topic: b"" for topic in topics}
        for _ in range(3 * len(topics)):
            publication = await anext(subscription)
            received[publication.topic] += publication.data
        self.assertEqual(set(received.values()), {b"123"})

    async def test_bad_topic_beside_credit(self) -> None:
        for topic in "", "a*", "a*", "a" * 256, "\ud800":
            await self.b.publish("good", b"")
            await self.fails("EINVAL", "topic", self.b.publish(topic, b""))

    async def test_topics_are_forgotten(self) -> None:
        self.addCleanup(setattr, kith, "MAX_TOPICS", kith.MAX_TOPICS)
        kith.MAX_TOPICS = 2
        for topic in "abc":
            await self.b.publish(topic, b"")
        resume = self.freeze(self.b)
        await asyncio.wait_for(self.b.publish("c", b""), 60)
        forgotten = asyncio.create_task(self.b.publish("a", b""))
        self.assertEqual((await asyncio.wait([forgotten], timeout=0.05))[0], set())
        resume()
        await forgotten

    async def test_send_all_keeps_its_timeout_behind_others(self) -> None:
        self.addCleanup(setattr, kith, "ORDERED_BACKLOG", kith.ORDERED_BACKLOG)
        kith.ORDERED_BACKLOG = 0
        resume = self.freeze(self.b)
        await self.fails("ETIMEDOUT", "send to all", self.service.send_all(b"", 0.01))
        resume()


class ScriptedNode(unittest.IsolatedAsyncioTestCase):
    """What a real node does only in a race."""

    async def attach(self, results: dict[str, kith.Document]) -> kith.Node:
        """The node grants credit, ignores posts, and answers each operation with its entry of results."""

        async def answer() -> None:
            with contextlib.suppress(asyncio.IncompleteReadError), contextlib.closing(self.writer):
                while True:
                    length, kind, number = struct.unpack(">IBI", await reader.readexactly(9))
                    body = await reader.readexactly(length - 5)
                    if kind == kith.SEND:
                        self.write(kith.CREDIT, int.from_bytes(body[:4]), struct.pack(">II", 1 << 18, 1 << 16))
                        self.write(kith.RESULT, number, b"")
                    elif kind == kith.DO:
                        self.write(kith.RESULT, number, json.dumps(results.get(json.loads(body)["do"], {})).encode())

        own, theirs = socket.socketpair()
        reader, self.writer = await asyncio.open_connection(sock=theirs)
        self.addCleanup(asyncio.create_task(answer()).cancel)
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "a.sock")
        return kith.Node(path, *await asyncio.open_connection(sock=own))

    def write(self, kind: int, number: int, body: bytes) -> None:
        self.writer.write(struct.pack(">IBI", 5 + len(body), kind, number) + body)

    async def test_posts_after_the_last_read_of_a_stopping_node(self) -> None:
        node = await self.attach({})
        for _ in range(6):  # the first has an answer
            await node.service("s").send_all(b"")
        self.write(kith.EVENT, 0, b'{"posts": 2}')
        self.writer.write_eof()
        with self.assertRaises(kith.KithError):
            await node.wait_closed()
        with self.assertRaises(kith.KithError) as raised:
            await node.close()
        self.assertEqual((raised.exception.code, raised.exception.unconfirmed), ("EUNCONFIRMED", 3))

    async def test_refused_publication(self) -> None:
        posted: kith.Document = {"waiting": 0, "publications": {"code": "EUNCONFIRMED", "message": "refused", "unconfirmed": 1}}
        node = await self.attach({"posted": posted})
        await node.publish("t", b"")
        for report in functools.partial(node.publish, "t", b""), node.flush:
            await node.publish("t", b"")
            with self.assertRaises(FileNotFoundError):
                await node.dial("a", 1)  # it first waits for the post, and the answer has the refusal
            with self.assertRaisesRegex(kith.KithError, "refused"):
                await report()
        with self.assertRaisesRegex(kith.KithError, "refused"):
            await node.close()


class TestConnection(unittest.IsolatedAsyncioTestCase):
    async def test_read_is_cancelled_after_each_byte(self) -> None:
        node, program = socket.socketpair()
        self.addCleanup(node.close)
        connection = kith.Connection(*await asyncio.open_connection(sock=program), {})
        self.addCleanup(connection.close)
        for data in bytes(8), b"next", b"":
            piece = len(data).to_bytes(4) + data
            for byte in piece[:-1]:
                node.send(bytes([byte]))
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(connection.read(), 0.005)
            node.send(piece[-1:])
            self.assertEqual(await connection.read(), data)
