"""What a real node does only in a race, or in another release."""

import asyncio
import contextlib
import functools
import json
import os
import socket
import struct
import tempfile
import unittest

import kith
from kith import _frames
from kith._lifetime import Lifetime
from kith._session import Session, open_session
from kith._sockets import Stream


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
        sessions = asyncio.gather(*(open_session(path) for _ in range(10)))
        await asyncio.sleep(0)  # each makes its first attempt
        async with await asyncio.start_unix_server(upgrade, sock=busy):
            for session in await sessions:
                session.close()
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


class ScriptedNode(unittest.IsolatedAsyncioTestCase):
    """What a real node does only in a race."""

    async def attach(self, results: dict[str, kith.Document]) -> kith.Node:
        """The node grants credit, ignores posts, and answers each operation with its entry of results."""

        async def answer() -> None:
            with contextlib.suppress(asyncio.IncompleteReadError), contextlib.closing(self.writer):
                while True:
                    length, kind, number = struct.unpack(">IBI", await reader.readexactly(9))
                    body = await reader.readexactly(length - 5)
                    if kind == _frames.SEND:
                        self.write(_frames.CREDIT, int.from_bytes(body[:4]), struct.pack(">II", 1 << 18, 1 << 16))
                        self.write(_frames.RESULT, number, b"")
                    elif kind == _frames.DO:
                        self.write(_frames.RESULT, number, json.dumps(results.get(json.loads(body)["do"], {})).encode())

        own, theirs = socket.socketpair()
        reader, self.writer = await asyncio.open_connection(sock=theirs)
        self.addCleanup(asyncio.create_task(answer()).cancel)
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "a.sock")
        return kith.Node(Lifetime(Session(path, Stream(*await asyncio.open_connection(sock=own), {}))))

    def write(self, kind: int, number: int, body: bytes) -> None:
        self.writer.write(struct.pack(">IBI", 5 + len(body), kind, number) + body)

    async def test_posts_after_the_last_read_of_a_stopping_node(self) -> None:
        node = await self.attach({})
        for _ in range(6):  # the first has an answer
            await node.service("s").send_all(b"")
        self.write(_frames.EVENT, 0, b'{"posts": 2}')
        self.writer.write_eof()
        with self.assertRaises(kith.KithError):
            await node.wait_closed()
        with self.assertRaises(kith.KithError) as raised:
            await node.close()
        self.assertEqual((raised.exception.code, raised.exception.unconfirmed), ("EUNCONFIRMED", 3))

    async def test_only_a_list_of_abandoned_operations_shows_what_has_not_run(self) -> None:
        for report, not_run in (b'{"abandoned": [1]}', [False, True]), (b'{"abandoned": []}', [True, True]), (b"{}", [False, False]):
            node = await self.attach({})
            calls = [node._link.session.call(_frames.REQUEST, b"") for _ in range(2)]
            failures = asyncio.gather(*calls, return_exceptions=True)
            self.write(_frames.EVENT, 0, report)
            self.writer.write_eof()
            self.assertEqual([error.not_run for error in await failures], not_run)

    async def test_refused_publication(self) -> None:
        posted: kith.Document = {"waiting": 0, "publications": {"code": "EUNCONFIRMED", "message": "refused", "unconfirmed": 1}}
        node = await self.attach({"posted": posted})
        await node.publish("t", b"")
        for report in functools.partial(node.publish, "t", b""), node.flush:
            await node.publish("t", b"")
            with self.assertRaisesRegex(kith.KithError, "has closed its socket"):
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
