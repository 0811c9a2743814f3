"""Programs that attach to a running node: how they find it, and how they survive its restart."""

import asyncio
import json
import os
import signal
import subprocess
import tempfile

import kith
import kith.testing
from kith import _link, _locate, _successor
from support import Case, echo


class Machine(Case):
    """Has a cluster, and a directory for sockets that no other test sees."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.directory = self.enterContext(tempfile.TemporaryDirectory(dir="/tmp"))  # the path of a socket must be short
        self.addCleanup(os.environ.update, dict(os.environ))
        self.addCleanup(os.environ.clear)
        os.environ.update(XDG_RUNTIME_DIR=self.directory, KITH_NODE="")
        self.cluster = await self.enterAsyncContext(kith.testing.Cluster())

    async def up(self, config: kith.Document, *flags: str) -> asyncio.subprocess.Process:
        command = "kith", "up", "-c", "-", "--while-stdin", *flags
        process = await asyncio.create_subprocess_exec(*command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        process.stdin.write(json.dumps(config).encode() + b"\n")
        self.addAsyncCleanup(stop, process)
        return process

    async def attach(self, which: str) -> kith.Node:
        async with asyncio.timeout(120):
            while True:
                try:
                    node = await kith.connect(which)
                    await node.do("ready", timeout=600_000)
                    return await self.enterAsyncContext(node)
                except (OSError, kith.KithError):
                    await asyncio.sleep(0.02)


async def stop(process: asyncio.subprocess.Process) -> None:
    process.stdin.close()
    await process.wait()


async def mismatch(program: kith.Node, reason: str) -> None:
    """Returns when the program has rejected a node for this reason."""
    async with asyncio.timeout(120):
        while reason not in program._lifetime._known.mismatch:
            await asyncio.sleep(0.01)


class Finding(Machine):
    async def test_by_name_or_as_the_only_one(self) -> None:
        async def name_of(*which: str) -> str:
            async with await kith.connect(*which) as node:
                return (await node.do("status"))["name"]

        await self.fails("ENONODE", "nothing answers in", kith.connect())
        await self.up(self.cluster.config("one"))
        identity = (await (await self.attach("one")).do("status"))["id"]
        self.assertEqual(await name_of(), "one")
        await self.fails("ENONODE", "no running node 'two'; these nodes are running:\n  one ", kith.connect("two"))
        await self.up(self.cluster.config("two"))
        await self.attach("two")
        await self.fails("ENONODE", "several nodes", kith.connect())
        os.environ["KITH_NODE"] = "two"
        self.assertEqual([await name_of(), await name_of("one"), await name_of(identity[:12])], ["two", "one", "one"])
        os.chmod(os.path.join(self.directory, "kith"), 0o755)
        await self.fails("ENONODE", "other users can access", kith.connect("one"))


class Successor(Machine):
    async def test_in_an_open_network_only_the_same_key(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 600)
        path = os.path.join(self.directory, "open.sock")

        async def up(key: str) -> asyncio.subprocess.Process:
            return await self.up({"open": {"key_file": os.path.join(self.directory, key), "listen": "127.0.0.1:0"}}, "--admin", path)

        process = await up("one.key")
        program = await self.attach(path)
        identity = (await program.do("status"))["id"]
        await stop(process)
        process = await up("two.key")
        await mismatch(program, "has another key")
        await stop(process)
        await up("one.key")
        self.assertEqual((await program.do("status"))["id"], identity)

    async def test_at_another_path_but_no_replica(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 600)
        config = self.cluster.config("a") | {"process_keys": "use"}
        process = await self.up(config)
        program = await self.attach("a")
        await program.serve(1, "echo", echo)
        await self.up(config)
        while len(paths := [status["admin"] for status in (await _locate.running())[0]]) < 2:
            await asyncio.sleep(0.02)
        await stop(process)
        await mismatch(program, "is a replica")
        await self.up(config)
        self.assertEqual(await (await program.connect("self", 1, 600)).request(b"hi", timeout=600), b"hi")
        self.assertNotIn((await program.do("status"))["admin"], paths)


class Restart(Machine):
    """The program is attached to a, which is restarted. b keeps running."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.b = await self.cluster.start("b")
        self.config, self.path = self.cluster.config("a"), os.path.join(self.directory, "a.sock")
        await self.start_again()
        self.program = await self.attach(self.path)

    async def start_again(self, config: kith.Document | None = None) -> None:
        self.process = await self.up(config or self.config, "--admin", self.path)

    async def test_state_returns(self) -> None:
        program, received = self.program, asyncio.Queue[bytes]()
        await program.set("role", b"db")
        await program.serve(1, "echo", echo)
        await program.listen(2, "greeting", lambda connection: connection.write(b"hello"))
        await program.stop_port(await program.serve(3, "earlier", echo, "send"))
        later = await program.serve(4, "later", echo, "send")
        news = await program.subscribe("news.*")
        await self.b.serve(1, "records", lambda message: received.put(message.data), "send")
        records = await program.connect("b", 1, 600)
        await records.send(b"first")
        for _ in range(2):  # the new node gets acknowledgements for these
            await program.publish("news.old", bytes(300_000))
        await program.flush(600)
        await stop(self.process)

        await program.stop_port(later)
        error = await self.fails("ETIMEDOUT", "return", program.service("echo").request(b"", 0.01))
        self.assertTrue(error.not_run)
        numbers = [b"%d" % i for i in range(100)]
        sending = asyncio.gather(*map(records.send, numbers))
        await self.start_again()
        self.assertEqual(await program.service("echo").request(b"hi", 600), b"hi")
        await sending
        self.assertEqual([await received.get() for _ in range(101)], [b"first", *numbers])
        async with await program.dial("self", 2, 600) as connection:
            self.assertEqual(await connection.read(), b"hello")
        self.assertEqual(await program.get("role"), b"db")
        self.assertEqual([port["name"] for port in (await program.do("status"))["ports"]], ["echo", "greeting"])
        self.assertEqual([(await anext(news)).topic for _ in range(2)], ["news.old"] * 2)
        gap = await self.fails("EGAP", "restarted", anext(news))
        self.assertEqual((gap.topic, gap.count, gap.reason), ("news.*", 0, "unreachable"))
        for _ in range(8):  # more than the node sends without an acknowledgement
            await program.publish("news.new", bytes(300_000))
            self.assertEqual((await anext(news)).topic, "news.new")

    async def test_kill_fails_what_is_in_progress(self) -> None:
        started, calls = asyncio.Queue[None](), list[bytes]()

        async def stubborn(message: kith.Message) -> bytes:
            calls.append(message.data)
            started.put_nowait(None)
            if message.data == b"new":
                return await asyncio.sleep(0.1, b"new")
            try:
                await asyncio.Future[None]()
            except asyncio.CancelledError:
                await started.get()  # the new call has the same id
            return b"old"

        await self.program.serve(1, "stubborn", stubborn)
        await self.b.serve(1, "records", echo, "send")
        await (await self.program.connect("b", 1, 600)).send(b"")
        port = await self.program.connect("self", 1)
        request = asyncio.create_task(port.request(b"old", timeout=600))
        await started.get()
        self.process.kill()
        self.assertFalse((await self.fails("ECLOSED", "has ended", request)).not_run)
        await self.start_again()
        self.assertEqual((await port.request(b"new", timeout=600), calls), (b"new", [b"old", b"new"]))
        self.assertEqual((await self.fails("EUNCONFIRMED", "has ended", self.program.flush(600))).unconfirmed, 1)
        await self.program.flush(600)

    async def test_request_that_a_stopping_node_has_refused_waits(self) -> None:
        self.change(_link, "STOP_PATIENCE", 600)
        holding, refused = asyncio.Event(), asyncio.Event()

        async def hold(_: kith.Message) -> None:
            holding.set()
            await refused.wait()
            await asyncio.sleep(0.1)

        async def refuse(message: kith.Message) -> bytes:
            if refused.is_set():
                return b"accepted"
            if message.data:
                refused.set()
            raise kith.KithError("ESHUTDOWN", "not now")

        await self.program.serve(1, "hold", hold)
        await self.b.serve(1, "refuse", refuse)
        port = await self.program.connect("b", 1, 600)
        await self.fails("ESHUTDOWN", "", port.request(b"", timeout=600))  # at once, because the node is ready
        held = asyncio.create_task((await self.b.connect("a", 1, 600)).request(b"", timeout=600))
        await holding.wait()
        self.process.stdin.close()
        while not (await self.program.do("status"))["not_ready"]:
            await asyncio.sleep(0.01)
        request = asyncio.create_task(port.request(b"last", timeout=600))
        await asyncio.gather(held, self.process.wait())
        await self.start_again()
        self.assertEqual(await request, b"accepted")

    async def test_connect_that_a_stopping_node_has_refused_waits(self) -> None:
        self.change(_link, "STOP_PATIENCE", 600)
        await self.program.serve(1, "echo", echo)
        await self.b.serve(1, "records", echo, "send")
        records, probe = await self.program.connect("b", 1, 600), await self.program.connect("self", 1, 600)
        await records.send(b"")
        pid = (await self.b.do("status"))["pid"]
        os.kill(pid, signal.SIGSTOP)
        try:
            await records.send(b"")  # the node waits for its confirmation
            self.process.stdin.close()
            while not isinstance((await asyncio.gather(probe.request(b"", timeout=0.1), return_exceptions=True))[0], kith.KithError):
                await asyncio.sleep(0.01)
            connecting = asyncio.create_task(self.program.connect("self", 1, 600))
            await asyncio.gather(probe.request(b"", timeout=0.1), return_exceptions=True)  # it follows that refusal
        finally:
            os.kill(pid, signal.SIGCONT)
        await self.process.wait()
        await self.start_again()
        self.assertEqual(await (await connecting).request(b"hi", timeout=600), b"hi")

    async def test_events_report_the_meantime(self) -> None:
        c = await self.cluster.start("c")
        while len(await self.program.members()) < 3:
            await asyncio.sleep(0.01)
        events = await self.program.events()
        await stop(self.process)
        await c.close()
        await self.b.set("role", b"db")
        await self.start_again()
        missing = {("left", "c"), ("changed", "b")}
        async with asyncio.timeout(120):
            while missing:
                event = await anext(events)
                missing.discard((event["kind"], event["member"]["name"]))

    async def test_another_node_is_refused(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 600)
        other = await self.enterAsyncContext(kith.testing.Cluster())
        for config, reason in (self.cluster.config("c"), "has another name"), (other.config("a"), "has another CA"):
            await stop(self.process)
            await self.start_again(config)
            await mismatch(self.program, reason)
        await self.fails("EUNCONFIRMED", "not returned", self.program.flush(0.01))

    async def test_end_of_the_wait(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 0.3)
        news = await self.program.subscribe("news")
        await stop(self.process)
        for waiting in self.program.publish("news", b""), self.program.wait_closed(), anext(news):
            await self.fails("ECLOSED", "has not returned within", waiting)

    async def test_close_ends_the_wait(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 3600)
        await stop(self.process)
        async with asyncio.timeout(120):
            await asyncio.gather(self.program.wait_closed(), self.program.close())

    async def test_port_that_is_taken_ends_the_program(self) -> None:
        await self.program.serve(1, "echo", echo)
        await stop(self.process)
        await self.start_again(self.config | {"serve": [{"port": 1, "name": "other", "command": ["cat"]}]})
        await self.fails("EADDRINUSE", "cannot continue.*in use", self.program.wait_closed())
