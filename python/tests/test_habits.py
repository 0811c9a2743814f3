"""What Python programs expect of errors, iterators, the garbage collector, fork and signals."""

import asyncio
import gc
import json
import multiprocessing
import os
import pickle
import re
import signal
import subprocess
import sys
import tempfile
import typing
import unittest
import warnings
from pathlib import Path

import kith
from kith import _successor
from support import Cluster, echo


class NotFound(kith.KithError):
    def __init__(self, user: str) -> None:
        super().__init__("EHANDLER", f"no user {user}", app_code=404)


class Errors(unittest.TestCase):
    def test_only_a_timeout_is_a_timeout_error(self) -> None:
        for error in kith.KithError("ETIMEDOUT", "late"), kith.KithError(code="ETIMEDOUT", message="late"):
            self.assertIsInstance(error, TimeoutError)
            self.assertEqual((str(error), error.errno), ("late", None))
        self.assertNotIsInstance(kith.KithError("EBUSY", "later"), OSError)

    def test_pickle(self) -> None:
        failed = kith.KithError("EHANDLER", "failed", True, 7, 3)
        failed.handler_message = "no"
        gap = kith.GapError({"topic": "t", "publisher": "b", "gap": {"message": "missed", "count": 2, "reason": "slow"}})
        for error in failed, gap, kith.KithError("ETIMEDOUT", "late"), NotFound("eve"):
            copy = pickle.loads(pickle.dumps(error))
            self.assertEqual((type(copy), str(copy), vars(copy)), (type(error), str(error), vars(error)))

    def test_codes_are_those_of_the_reference(self) -> None:
        page = (Path(__file__).parents[2] / "docs/reference/LOCAL.md").read_text()
        self.assertEqual(set(typing.get_args(kith.ErrorCode)), {"ENONODE", *re.findall(r"(?m)^\| `(E[A-Z]+)` \|", page)})

    def test_only_the_api_is_public(self) -> None:
        self.assertEqual({name for name in dir(kith) if not name.startswith("_")} - {"testing"}, set(kith.__all__))


class Habits(Cluster):
    async def test_timeout(self) -> None:
        await self.a.serve(1, "slow", lambda _: asyncio.sleep(3600))
        with self.assertRaises(TimeoutError) as raised:
            await (await self.b.connect("a", 1, 600)).request(b"", timeout=0.05)
        self.assertEqual(raised.exception.code, "ETIMEDOUT")

    async def test_connection_in_async_with_and_async_for(self) -> None:
        outcomes = asyncio.Queue[object]()

        async def store(connection: kith.Connection) -> None:
            await connection.write(b"ready")
            try:
                outcomes.put_nowait(b"".join([data async for data in connection]))
            except ConnectionResetError:
                outcomes.put_nowait("reset")

        await self.a.listen(1, "store", store)
        async with await self.b.dial("a", 1, 600) as connection:
            await connection.write(b"all")
            connection.end()
            self.assertEqual([data async for data in connection], [b"ready"])
        async with await self.b.dial("a", 1, 600) as connection:
            await anext(connection)
        self.assertEqual([await outcomes.get(), await outcomes.get()], [b"all", "reset"])

    async def test_collected_node_keeps_its_port(self) -> None:
        self.change(_successor, "RETURN_TIMEOUT", 0)
        await (await kith.connect(self.a.path)).serve(1, "echo", echo)
        await asyncio.sleep(0)
        gc.collect()
        self.assertEqual(await (await self.a.connect("self", 1)).request(b"hello", timeout=600), b"hello")

    async def test_forked_process_keeps_nothing_open(self) -> None:
        ended = asyncio.Event()

        async def read(connection: kith.Connection) -> None:
            try:
                await connection.read()
            except ConnectionResetError:
                ended.set()

        await self.a.listen(1, "read", read)
        program = await kith.connect(self.a.path)
        connection = await program.dial("self", 1, 600)
        await program.serve(2, "echo", echo)
        worker = multiprocessing.get_context("fork").Process(target=signal.pause)
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about the threads of asyncio
            worker.start()
        self.addCleanup(worker.join)
        self.addCleanup(worker.kill)
        async with asyncio.timeout(120):
            connection.close()
            await ended.wait()
            program._link.session.close()  # as when the program is killed
            self.addAsyncCleanup(program.close)
            while any(port["port"] == 2 for port in (await self.a.do("status"))["ports"]):
                await asyncio.sleep(0.01)
            await self.b.close()

    async def test_forked_process_leaves_the_socket_of_its_parent(self) -> None:
        await self.b.close()
        program = await self.run_program(
            """
            async with await kith.start(json.loads(sys.argv[1])) as node:
                if os.fork() == 0:
                    atexit._run_exitfuncs()
                    os._exit(0)
                os.wait()
                await node.metrics(600)
            """,
            json.dumps(self.config("b", "")),
        )
        self.assertEqual(await program.wait(), 0)

    async def test_serve_forever_finishes_calls(self) -> None:
        for number in signal.SIGTERM, signal.SIGINT:
            program = await self.run_program(
                """
                signal.signal(signal.SIGINT, signal.default_int_handler)
                released = asyncio.Event()

                async def slow(message):
                    worker = multiprocessing.get_context("fork").Process(target=lambda: signal.raise_signal(signal.SIGTERM))
                    worker.start()
                    worker.join()
                    os.kill(os.getpid(), int(message.data))
                    await released.wait()
                    await asyncio.sleep(0.05)
                    return b"%d" % worker.exitcode

                async with await kith.connect(sys.argv[1]) as node:
                    await node.serve(1, "slow", slow)
                    asyncio.get_running_loop().call_soon(lambda: print(flush=True))
                    await node.serve_forever()
                    released.set()
                """,
                self.a.path,
            )
            await program.stdout.readline()
            reply = await (await self.a.connect("self", 1, 600)).request(b"%d" % number, timeout=600)
            self.assertEqual((int(reply), await program.wait()), (-signal.SIGTERM, 0))

    async def test_serve_forever_reports_a_lost_node(self) -> None:
        earlier = signal.getsignal(signal.SIGTERM)
        self.b.process.kill()
        await self.fails("ECLOSED", "signal 9", self.b.serve_forever())
        self.assertEqual(signal.getsignal(signal.SIGTERM), earlier)

    async def test_long_temporary_directory(self) -> None:
        """The node then has a token file, as on Windows."""
        os.mkdir(directory := os.path.join(self.pki, "d" * 100))
        self.change(tempfile, "tempdir", directory)
        subprocess.run(["kith", "certs", "node", "c", "--dir", self.pki], check=True, capture_output=True)
        node = await self.start("c", (await self.a.do("status"))["listening"])
        self.assertTrue(node.path.endswith(".token"))
        await node.listen(1, "greeting", lambda connection: connection.write(b"hello"))
        async with await node.dial("self", 1, 600) as connection:
            self.assertEqual(await connection.read(), b"hello")
        self.assertIn("kith_build_info", await node.metrics(600))

    async def run_program(self, body: str, argument: str) -> asyncio.subprocess.Process:
        text = f"import asyncio, atexit, json, multiprocessing, os, signal, sys, kith\nasync def main():{body}\nasyncio.run(main())"
        return await asyncio.create_subprocess_exec(sys.executable, "-W", "ignore", "-c", text, argument, stdout=subprocess.PIPE)
