"""Messages that need no answer of the node."""

import asyncio
import contextlib
import functools
import os
import subprocess
import sys
import time
import tracemalloc
from collections.abc import Callable

import kith
from kith import _order, _outlets, _successor
from support import Cluster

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
        self.change(_successor, "RETURN_TIMEOUT", 0)
        assert self.b._lifetime.process
        self.b._lifetime.process.ask_to_stop()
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
            time.sleep(2 * _order.MAX_TURN)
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
        received = dict.fromkeys(topics, b"")
        for _ in range(3 * len(topics)):
            publication = await anext(subscription)
            received[publication.topic] += publication.data
        self.assertEqual(set(received.values()), {b"123"})

    async def test_bad_topic_beside_credit(self) -> None:
        for topic in "", "a*", "a*", "a" * 256, "\ud800":
            await self.b.publish("good", b"")
            await self.fails("EINVAL", "topic", self.b.publish(topic, b""))

    async def test_topics_are_forgotten(self) -> None:
        self.change(_outlets, "MAX_TOPICS", 2)
        for topic in "abc":
            await self.b.publish(topic, b"")
        resume = self.freeze(self.b)
        await asyncio.wait_for(self.b.publish("c", b""), 60)
        forgotten = asyncio.create_task(self.b.publish("a", b""))
        self.assertEqual((await asyncio.wait([forgotten], timeout=0.05))[0], set())
        resume()
        await forgotten

    async def test_send_all_keeps_its_timeout_behind_others(self) -> None:
        self.change(_order, "ORDERED_BACKLOG", 0)
        resume = self.freeze(self.b)
        await self.fails("ETIMEDOUT", "send to all", self.service.send_all(b"", 0.01))
        resume()
