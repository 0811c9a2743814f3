"""A second program at the socket in its argument. See loseInNeighbour in losses_test.go."""

import asyncio
import sys

import kith


async def main() -> None:
    async with await kith.connect(sys.argv[1]) as node:
        ports = [await node.connect("other", 3, 60) for _ in range(12)]
        print("connected", flush=True)
        await asyncio.to_thread(sys.stdin.read)
        for port in ports:
            await port.send(b"{}")
        for timeout in 0.2, 60:
            try:
                await node.flush(timeout)
            except kith.KithError as error:
                print(error.unconfirmed, "are unconfirmed", flush=True)


asyncio.run(main())
