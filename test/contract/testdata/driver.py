"""The driver of Python. orders_test.go describes the orders and the acts."""

import asyncio
import contextlib
import contextvars
import json
import os
import signal
import sys
from collections.abc import Awaitable, Callable
from typing import Any

import kith

Document = dict[str, Any]
context = contextvars.ContextVar("context", default="empty")


def note(line: str) -> None:
    print(line, flush=True)


def pad(text: str, size: int) -> bytes:
    return text.ljust(size).encode()


async def misbehave(act: Document) -> None:
    if act["Do"] == "cancelled":
        task = asyncio.create_task(asyncio.Event().wait())
        task.cancel(act["Text"])
        await task
    raise ValueError(act.get("Text", "").ljust(act.get("Size", 0)))


async def expected(text: str) -> None:
    raise kith.KithError("EHANDLER", text, app_code=404)


async def outcome(call: Awaitable[object]) -> Document:
    try:
        reply = await call
        return {"Data": reply.decode() if isinstance(reply, bytes) else ""}
    except kith.KithError as error:
        details = {"AppCode": error.app_code, "HandlerMessage": error.handler_message, "Unconfirmed": error.unconfirmed}
        return {"Code": error.code, "Message": str(error), "NotRun": error.not_run} | details
    except asyncio.CancelledError:
        return {"Code": "cancelled"}
    except Exception as error:
        return {"Code": type(error).__name__, "Message": str(error)}


class Driver:
    def __init__(self, node: kith.Node) -> None:
        self.node = node
        self.released = asyncio.Semaphore(0)
        self.ending = asyncio.Queue[str]()
        self.ports: dict[tuple[str, int], kith.Port] = {}
        self.held: list[kith.Connection] = []
        self.request: asyncio.Task[bytes] | None = None
        self.prepared: list[Document] = []
        self.tasks: list[asyncio.Task[None]] = []

    async def perform(self, message: kith.Message) -> Any:
        act = json.loads(message.data)
        text = act.get("Text", "")
        match act["Do"]:
            case "reply":
                return pad(text, act.get("Size", 0))
            case "note" | "destroy":  # bytes cannot be changed
                note(text)
            case "zero" | "one":
                return int(act["Do"] == "one")
            case "bug" | "cancelled":
                await misbehave(act)
            case "unusual":
                raise GeneratorExit
            case "expected":
                await expected(text)
            case "group":
                async with asyncio.TaskGroup() as group:
                    group.create_task(expected(text))
            case "refuse":
                raise kith.KithError("EBUSY", "later")
            case "nested":
                return await (await self.port("peer", 2)).request(b'{"Do":"refuse"}', timeout=60)
            case "describe":
                note(f"{message.caller} [{message.header.get('tenant', '')}] {json.dumps(message.timeout is not None)}")
            case "context":
                note(context.get())
                context.set("another call")
            case "memory":
                note(text)
                return memoryview(message.data).obj
            case "sleep":
                note("sleeping")
                await asyncio.sleep(act["Size"] / 1000)
            case "wait":
                await self.wait()
            case _:
                pass

    async def wait(self) -> None:
        note("waiting")
        try:
            await self.released.acquire()
        except asyncio.CancelledError:
            note("cancelled")
            raise
        note("released")

    async def converse(self, connection: kith.Connection) -> None:
        data = await connection.read()
        await connection.write(b"?")
        if json.loads(data)["Do"] != "read":
            return await self.perform(kith.Message(data, 0, "", "", None))
        try:
            note(f"{(await read_all(connection)).decode()} complete")
        except ConnectionResetError:
            note("reset")

    async def port(self, peer: str, number: int, timeout: float = 60) -> kith.Port:
        if (peer, number) not in self.ports:
            self.ports[peer, number] = await self.node.connect(peer, number, timeout)
        return self.ports[peer, number]

    async def obey(self, message: kith.Message) -> bytes:
        return json.dumps(await outcome(self.call(json.loads(message.data)))).encode()

    def begin_prepared(self) -> None:
        async def run(order: Document) -> None:
            asyncio.get_running_loop().call_soon(note, "begun")
            result = await outcome(self.call(order))
            await asyncio.sleep(0)
            note(json.dumps(result))

        self.tasks.append(asyncio.create_task(run(self.prepared.pop(0))))

    async def note_end(self) -> None:
        try:
            await self.node.wait_closed()
        except kith.KithError as error:
            note(f"lost {error.code}")
            self.ending.put_nowait("lost")

    async def call(self, order: Document) -> object:
        data, timeout = pad(order["Data"], order["Size"]), order["Timeout"] / 1000
        match order["Do"]:
            case "request":
                port = await self.port(order["Peer"], order["Port"], timeout)
                self.request = asyncio.create_task(port.request(data, timeout=timeout, header=order.get("Header")))
                return await self.request
            case "cancel":
                return self.request and self.request.cancel()
            case "send" | "send each":
                return await self.send(order)
            case "subscribe":
                self.subscription = await self.node.subscribe(order["Key"])
                self.reader = asyncio.create_task(note_publications(self.subscription))
            case "unsubscribe":
                return self.subscription.close()
            case "upload":
                return await self.upload(await self.node.dial(order["Peer"], order["Port"], timeout), data, order["How"])
            case "flood":
                return await flood(await self.node.dial(order["Peer"], order["Port"], timeout), data, order["How"])
            case "dial":
                return (await self.node.dial(order["Peer"], order["Port"], timeout)).close()
            case "publish":
                return await self.node.publish(order["Key"], data)
            case "set":
                return await self.node.set(order["Key"], data)
            case "flush":
                return await self.node.flush(timeout)
            case "mistake":
                return await (await self.mistakes())[order["How"]]()
            case "prepare":
                self.prepared.append(json.loads(data))
                asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, self.begin_prepared)
            case "release":
                return self.released.release()
            case "exit":
                os._exit(0)
            case how:
                return self.ending.put_nowait(how)

    async def send(self, order: Document) -> None:
        service = self.node.service(f"{order['Peer']}-{order['Port']}")
        send = {"service": service.send, "all": service.send_all}.get(order["How"]) or (await self.port(order["Peer"], order["Port"])).send
        messages = (pad(order["Data"].replace("#", str(n)), order["Size"]) for n in range(order["Count"]))
        if order["Do"] == "send":
            await asyncio.gather(*(send(data, header=order.get("Header")) for data in messages))
            return
        for n, data in enumerate(messages):
            await send(data)
            note(str(n))

    async def upload(self, connection: kith.Connection, data: bytes, how: str) -> None:
        await connection.write(data)
        await connection.read()
        await connection.write(b"half")
        if how == "hold":
            return self.held.append(connection)
        async with connection:
            if how == "throw":
                raise OSError("the disk has failed")
            if how == "give up":
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(0):
                        await connection.write(b"tail".rjust(4 << 20))
            if how in ("end", "end, leave", "give up"):
                connection.end()
            if how in ("end", "give up", "read, leave"):
                await read_all(connection)

    async def mistakes(self) -> dict[str, Callable[[], Awaitable[object]]]:
        node: Any = self.node
        port: Any = await self.port("peer", 3)
        return {
            "option of send": lambda: port.send(b"{}", timeOut=1),
            "option of a service": lambda: node.service("peer-3").send(b"{}", timeOut=1),
            "option of sendAll": lambda: node.service("peer-3").send_all(b"{}", timeOut=1),
            "option of publish": lambda: node.publish("news", b"", timeOut=1),
            "option of dial": lambda: node.dial("peer", 5, timeOut=1),
            "option of flush": lambda: node.flush(timeOut=1),
            "option of subscribe": lambda: node.subscribe("news", timeOut=1),
            "option of a port": lambda: node.serve(9, "nine", self.perform, timeOut=1),
            "type of the options": lambda: node.serve(9, "nine", self.perform, 100),
            "type of a signal": lambda: node.flush("stop"),
            "type of data": lambda: port.send(0),
            "type of a handler": lambda: node.serve(9, "nine", "perform"),
            "type of a service": lambda: node.service(7),
            "type of a listener": lambda: node.listen(9, "nine", 7),
            "negative timeout": lambda: node.flush(-1),
            "port 70000": lambda: node.serve(70_000, "nine", self.perform),
            "unknown mode": lambda: node.serve(9, "nine", self.perform, "seven"),
            "port in use": lambda: node.serve(2, "again", self.perform),
            "request from a thread": lambda: asyncio.to_thread(asyncio.run, node.service("peer-2").request(b'{"Do":"reply"}')),
            "send from a thread": lambda: asyncio.to_thread(asyncio.run, port.send(b"{}")),
            "close from a thread": lambda: asyncio.to_thread(asyncio.run, node.close()),
        }


async def note_publications(subscription: kith.Subscription) -> None:
    while True:
        try:
            async for message in subscription:
                note(f"{message.topic} {message.publisher} {message.data.decode()}")
            return note("ended")
        except kith.GapError:
            note("gap")


async def flood(connection: kith.Connection, data: bytes, how: str) -> bytes:
    async def write() -> None:
        with contextlib.suppress(ConnectionError):
            await connection.write(data)
            while True:
                await connection.write(pad("", 100_000))

    reply = b""
    async with connection, asyncio.TaskGroup() as tasks:
        writing = tasks.create_task(write())
        if how == "read afterwards":
            await writing
        with contextlib.suppress(ConnectionResetError):
            async for chunk in connection:
                reply += chunk
    return reply


async def read_all(connection: kith.Connection) -> bytes:
    return b"".join([chunk async for chunk in connection])


async def open_node(name: str, config: str) -> Driver:
    """Opens the node as a program does on first use, while it works for a user."""
    context.set("the opener")
    attaches = not config.startswith("{")
    driver = Driver(node := await (kith.connect(config) if attaches else kith.start(json.loads(config))))
    if attaches:
        driver.tasks.append(asyncio.create_task(driver.note_end()))
    await node.listen(5, f"{name}-5", driver.converse)
    for number, mode in (4, "unreliable"), (3, "send"), (2, "request"):
        await node.serve(number, f"{name}-{number}", driver.perform, mode)
    await node.serve(1, f"{name}-1", driver.obey)
    return driver


async def main() -> None:
    driver = await asyncio.create_task(open_node(*sys.argv[1:]))
    note("ready")
    if await driver.ending.get() == "crash":
        raise ValueError("planned")
    note(f"closed {(await outcome(driver.node.close())).get('Code', '')}".strip())
    await asyncio.gather(*driver.tasks)


asyncio.run(main())
