"""Serves a port of a running node and calls it: python3 example.py SOCKET

Other members can call the port as well: kith call NAME 8080 hello"""

import asyncio
import sys

import kith


async def upper(message: kith.Message) -> bytes:
    print(f"{message.caller} sent {message.data!r}")
    return message.data.upper()


async def main() -> None:
    async with await kith.connect(sys.argv[1]) as node:
        await node.serve(8080, "upper", upper)
        port = await node.connect("self", 8080)
        print(await port.request(b"hello"))
        async for event in await node.events():  # it raises a KithError if the node stops, as wait_closed does
            print(event["text"])


asyncio.run(main())
