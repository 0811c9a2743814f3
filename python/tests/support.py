"""The tests run real nodes: python3 -m unittest in this directory, with kith in the PATH and ../src in PYTHONPATH."""

import asyncio
import os
import signal
import subprocess
import tempfile
import unittest
from collections.abc import Awaitable, Callable
from types import ModuleType

import kith


async def echo(message: kith.Message) -> bytes:
    return message.data


class Case(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)  # it records a stack for each task and each future, and logs slow handlers

    async def fails(self, code: str, pattern: str, call: Awaitable[object]) -> kith.KithError:
        with self.assertRaisesRegex(kith.KithError, pattern) as raised:
            await call
        self.assertEqual(raised.exception.code, code)
        return raised.exception

    def change(self, module: ModuleType, constant: str, value: object) -> None:
        self.addCleanup(setattr, module, constant, getattr(module, constant))
        setattr(module, constant, value)


class Cluster(Case):
    """Has the members a and b."""

    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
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
