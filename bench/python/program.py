"""One side of the system "python" of cmd/matrix. cmd/matrix/programs.go describes its argument and its orders."""

import asyncio
import contextlib
import json
import sys
import urllib.request
from collections.abc import Awaitable, Callable
from typing import Any

import kith

Operation = Callable[[bytes], Awaitable[Any]]
Document = dict[str, Any]

TIMEOUT = 60
FAN_PORTS = (10, 11, 12)  # the providers of fanout
arguments: Document = json.loads(sys.argv[1])


class Counter:
    """Counts the bytes that have arrived."""

    def __init__(self) -> None:
        self.bytes = 0
        self.wanted = 0
        self.reached = asyncio.Event()

    def add(self, size: int) -> None:
        self.bytes += size
        if self.bytes >= self.wanted:
            self.reached.set()

    async def handle(self, message: kith.Message) -> None:
        self.add(len(message.data))

    async def take(self, wanted: int, ms: int) -> int:
        self.wanted = wanted
        self.reached.clear()
        self.add(0)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self.reached.wait(), ms / 1000)
        taken = min(wanted, self.bytes)
        self.bytes -= taken
        return taken


async def serve(node: kith.Node, tasks: asyncio.TaskGroup) -> dict[str, Operation]:
    counters = {name: Counter() for name in ("sink", "lossy", "topic", "stream")}

    async def echo(message: kith.Message) -> bytes:
        return message.data

    async def take(message: kith.Message) -> bytes:
        name, wanted, ms = message.data.decode().split()
        return b"%d" % await counters[name].take(int(wanted), int(ms))

    async def drain(subscription: kith.Subscription) -> None:
        async for message in subscription:
            counters["topic"].add(len(message.data))

    async def swallow(connection: kith.Connection) -> None:
        while chunk := await connection.read():
            counters["stream"].add(len(chunk))

    tasks.create_task(drain(await node.subscribe("topic")))
    await node.serve(1, "echo", echo)
    await node.serve(3, "sink", counters["sink"].handle, "send")
    await node.serve(4, "lossy", counters["lossy"].handle, "unreliable")
    await node.serve(5, "take", take)
    await node.listen(8, "stream", swallow)
    for port in FAN_PORTS:
        await node.serve(port, "fan", counters["sink"].handle, "send")
    return {}


async def connect(node: kith.Node) -> dict[str, Operation]:
    connection = await node.dial("a", 8, TIMEOUT)
    echoes, sinks, lossy, take = [await node.connect("a", port, TIMEOUT) for port in (1, 3, 4, 5)]
    echo, sink = node.service("echo"), node.service("sink")

    async def request_all(data: bytes) -> bytes | None:
        return [reply.data async for reply in echo.request_all(data, TIMEOUT)][-1]

    return {
        "write": connection.write,
        "echo": lambda data: echoes.request(data, timeout=TIMEOUT),
        "send": sinks.send,
        "unreliable": lossy.send,
        "take": lambda data: take.request(data, timeout=TIMEOUT),
        "publish": lambda data: node.publish("topic", data),
        "key": lambda data: echo.request_key("user-7", data, TIMEOUT),
        "all": request_all,
        "service": sink.send,
        "sendall": sink.send_all,
        "fanout": node.service("fan").send_all,
    }


async def call(once: Operation, payload: bytes, callers: int, n: int) -> int:
    """Makes n calls, and returns the bytes of their replies."""
    left = iter(range(n))

    async def caller() -> int:
        replied = 0
        for _ in left:
            if reply := await once(payload):
                replied += len(reply)
        return replied

    return sum(await asyncio.gather(*(caller() for _ in range(min(callers, n)))))


async def obey(operations: dict[str, Operation], order: Document) -> int:
    """Returns the bytes that have arrived."""
    once, payload, left = operations[order["op"]], bytes(order["size"]), order["count"]
    if not order["counter"]:
        return await call(once, payload, order["callers"], left)
    copies = len(FAN_PORTS) if order["op"] == "fanout" else 1
    arrived = earlier = 0
    while left + earlier > 0:
        n = min(order["window"], left)
        await call(once, payload, order["callers"], n)
        arrived += int(await operations["take"](f"{order['counter']} {earlier * len(payload) * copies} {order['patience']}".encode()))
        left -= n
        earlier = n
    return arrived // copies


def fetch(outcome: Document | None) -> Document | None:
    with urllib.request.urlopen(arguments["control"], json.dumps(outcome).encode()) as answer:
        return json.load(answer)


async def main() -> None:
    node = await kith.connect(arguments["socket"])
    async with asyncio.TaskGroup() as tasks:
        operations = await (serve(node, tasks) if arguments["serves"] else connect(node))
        outcome: Document | None = {}
        while True:
            order = await asyncio.to_thread(fetch, outcome)
            try:
                outcome = order and {"bytes": await obey(operations, order)}
            except Exception as error:
                outcome = {"error": repr(error)}


asyncio.run(main())
