"""The module kith.testing."""

import asyncio
import os

import kith
import kith.testing
from support import Case, echo


class Test(Case):
    async def test_wait_and_close(self) -> None:
        async with kith.testing.Cluster() as cluster:
            a, b = await asyncio.gather(cluster.start("a"), cluster.start("b", drain_timeout=7000))
            c = await kith.start(config := cluster.config("c"))
            await c.serve(1, "echo", echo)
            await c.set("role", b"db")
            await cluster.wait()
            for node in a, b:
                members = {member.name: member for member in await node.members()}
                self.assertEqual((len(members), len(members["c"].ports), members["c"].meta), (3, 1, {"role": b"db"}))
            self.assertEqual((await b.do("status"))["drain_timeout"], 7000)

            first = (await a.do("status"))["id"]
            await a.close()
            await cluster.wait()
            self.assertEqual({member.name for member in await c.members() if member.state == "alive"}, {"b", "c"})
            a = await cluster.start("a")
            await cluster.wait()
            self.assertEqual(((await a.do("status"))["id"], await a.service("echo").request(b"hi", 600)), (first, b"hi"))
        self.assertEqual([node.process.returncode for node in (a, b, c)], [0, 0, 0])
        self.assertFalse(os.path.exists(config["key_file"]))
        await self.fails("ECLOSED", "closed", cluster.start("d"))

    async def test_clusters_are_separate(self) -> None:
        async with kith.testing.Cluster() as one:
            a = await one.start("a")
            async with kith.testing.Cluster() as other:
                await other.start("b")
                await self.fails("EFAILED", "cannot create a certificate", other.start("no/name"))
            self.assertEqual([member.name for member in await a.members()], ["a"])
