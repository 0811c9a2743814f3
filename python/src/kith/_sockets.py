"""Opens connections to the socket of a node, or to the address in its token file."""

import asyncio
import contextlib
import errno
import http.client
import io
import json
import socket
import time
from typing import Any, NamedTuple

from ._errors import KithError, parse_error
from ._forks import close_in_children

QUEUE_TIMEOUT, QUEUE_INTERVAL = 30, 0.05  # seconds of waiting for room in the queue of the socket, as in the command


class Stream(NamedTuple):
    """An upgraded connection."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    headers: dict[str, str]  # of the answer, in lower case


class _CompleteReader(asyncio.StreamReader):
    """Takes a failure of the socket for the end of its data. After a failed write, asyncio would drop what has arrived."""

    def set_transport(self, transport: asyncio.BaseTransport) -> None:
        super().set_transport(transport)
        self._socket: socket.socket = transport.get_extra_info("socket")

    def set_exception(self, exc: BaseException) -> None:
        with contextlib.suppress(OSError), self._socket.dup() as own:  # the transport closes it only after this call
            own.setblocking(False)
            while data := own.recv(1 << 16):
                self.feed_data(data)
        self.feed_eof()


async def upgrade(path: str, request: str, protocol: str) -> Stream:
    reader = _CompleteReader()  # both protocols have frames, so a cut is noticed
    writer = await _request(reader, path, f"POST /v1/{request}", f"Connection: Upgrade\r\nUpgrade: {protocol}")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(writer.close)
        try:
            status, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().splitlines()
            headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
            if " 101 " not in status:
                error = json.loads(await reader.readexactly(int(headers["content-length"])))["error"]
                raise parse_error(error | {"code": error["name"]})
        except (asyncio.IncompleteReadError, ConnectionError) as cause:
            raise KithError("ECLOSED", f"the node at {path} has ended the connection without an answer") from cause
        cleanup.pop_all()
    writer.transport.set_write_buffer_limits(0)  # see write
    return Stream(reader, writer, headers)


async def get(path: str, url: str, timeout: float) -> bytes:
    """Returns the body of the answer to a request with the method GET."""
    try:
        async with asyncio.timeout(timeout):
            writer = await _request(reader := asyncio.StreamReader(), path, f"GET {url}", "Connection: close")
            with contextlib.closing(writer):
                received: Any = _Received(await reader.read())
        answer = http.client.HTTPResponse(received)
        answer.begin()
        body = answer.read()
    except TimeoutError:
        raise KithError("ETIMEDOUT", f"get {url}: the node at {path} has not answered within {timeout} s") from None
    except (OSError, http.client.HTTPException) as error:
        raise KithError("ECLOSED", f"get {url}: the node at {path} cannot be reached: {error}") from error
    if answer.status != 200:
        raise KithError("EFAILED", f"get {url}: the node at {path} has answered {answer.status}: {body.decode(errors='replace').strip()}")
    return body


class _Received(NamedTuple):
    """A whole answer, in place of the socket from which http.client would read it."""

    data: bytes

    def makefile(self, _: str) -> io.BytesIO:
        return io.BytesIO(self.data)


async def write(writer: asyncio.StreamWriter, data: bytes | bytearray) -> None:
    """Returns when the kernel has all bytes, so that the node gets them even if this program then blocks, exits or is killed."""
    writer.write(data)
    await writer.drain()


async def _request(reader: asyncio.StreamReader, path: str, line: str, headers: str) -> asyncio.StreamWriter:
    loop, protocol = asyncio.get_running_loop(), asyncio.StreamReaderProtocol(reader)
    if path.endswith(".token"):
        host, port, token = _read_token_file(path)
        transport, _ = await loop.create_connection(lambda: protocol, sock=await _open_tcp(host, port))
        headers += f"\r\nAuthorization: Bearer {token}"
    else:
        transport, _ = await loop.create_unix_connection(lambda: protocol, sock=await _open_unix(path))
    writer = asyncio.StreamWriter(transport, protocol, reader, loop)
    writer.write(f"{line} HTTP/1.1\r\nHost: kith\r\n{headers}\r\n\r\n".encode())
    return writer


def _read_token_file(path: str) -> tuple[str, int, str]:
    with open(path, "rb") as file:
        try:
            document = json.load(file)
            host, _, port = document["address"].rpartition(":")
            return host.strip("[]"), int(port), document["token"]
        except (ValueError, LookupError, TypeError, AttributeError):  # their texts can have the token
            raise KithError("EINVAL", f"{path} is not the token file of a node", True) from None


async def _open_tcp(host: str, port: int) -> socket.socket:
    opened = close_in_children(socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET))
    try:
        opened.setblocking(False)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.get_running_loop().sock_connect(opened, (host, port))
    except BaseException:
        opened.close()
        raise
    return opened


async def _open_unix(path: str) -> socket.socket:
    """Waits while the queue of the socket is full. On Linux, asyncio would return a socket that is not connected."""
    end = time.monotonic() + QUEUE_TIMEOUT
    while True:
        opened = close_in_children(socket.socket(socket.AF_UNIX))
        try:
            opened.setblocking(False)
            opened.connect(path)
            return opened
        except OSError as error:
            opened.close()
            if not _is_queue_full(path, error):
                raise
        if time.monotonic() > end:
            raise KithError("ETIMEDOUT", f"connect to {path}: too many connections are waiting for the node", True)
        await asyncio.sleep(QUEUE_INTERVAL)


def _is_queue_full(path: str, error: OSError) -> bool:
    """macOS refuses as if the node had exited, but only a socket that is still open can have the wrong type."""
    if error.errno != errno.ECONNREFUSED:
        return error.errno == errno.EAGAIN
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(path) == errno.EPROTOTYPE
