"""Clusters for tests, with pytest or any other runner of asyncio.

async with kith.testing.Cluster() as cluster:
    a, b = await cluster.start("a"), await cluster.start("b")
    await a.serve(8080, "upper", upper)
    await cluster.wait()
    assert await b.service("upper").request(b"hello") == b"HELLO"
"""

import asyncio
import os
import subprocess
import time
from typing import Self

from . import _lifetime
from ._checks import check
from ._errors import KithError, is_stop
from ._node import Node, start
from ._process import find_command, private_directory
from ._values import Document

__all__ = ["Cluster"]

_WAIT_TIMEOUT = 60  # seconds; members can need 30 s to notice a crash


class Cluster:
    """A cluster with a new CA, on free ports of 127.0.0.1. It shares nothing with other clusters. async with calls close.

    Its members are the nodes that this process starts with start, or with a configuration from config."""

    def __init__(self) -> None:
        self._directory, self._remove_files = private_directory(self, "kith-test-")
        self._ca = os.path.join(self._directory, "ca.pem")
        self._names = set[str]()  # that have a certificate
        self._starting = asyncio.Lock()  # each member needs the address of an earlier one
        self._is_closed = False
        self._create_certificate("ca")

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def start(self, name: str, **more: object) -> Node:
        """Starts a member that joins the earlier ones. more overrides keys of config. A name keeps its key, so it can be restarted."""
        async with self._starting:
            return await start(self.config(name) | more)

    def config(self, name: str) -> Document:
        """Returns the configuration for code that calls kith.start itself. Its seed is a member that is running now."""
        check("name", name, str)
        self._check_open()
        if name not in self._names:
            self._create_certificate("node", name)
            self._names.add(name)
        file = os.path.join(self._directory, name)
        seed = next((address for member in self._running() if (address := member.status.get("listening"))), "")  # a light member has none
        return {"ca_cert_file": self._ca, "cert_file": f"{file}.crt", "key_file": f"{file}.key", "local_host": "127.0.0.1:0", "seed_host": seed}

    async def wait(self) -> None:
        """Returns when the members know each other's ports and metadata, and which members have stopped. It fails after a minute."""
        end = time.monotonic() + _WAIT_TIMEOUT
        while True:
            async with self._starting:
                self._check_open()
                difference = await self._disagreement()
            if not difference:
                return
            if time.monotonic() > end:
                raise KithError("ETIMEDOUT", f"test cluster: wait: the members do not agree after {_WAIT_TIMEOUT} s: {difference}")
            await asyncio.sleep(0.01)

    async def close(self) -> None:
        """Stops all members and deletes the certificates. It raises the first error of their close."""
        async with self._starting:
            self._is_closed = True
        results = await asyncio.gather(*(member.close() for member in self._running()), return_exceptions=True)
        self._remove_files()
        for result in results:
            if result:
                raise result

    def _check_open(self) -> None:
        if self._is_closed:
            raise KithError("ECLOSED", "test cluster: the cluster is closed", True)

    def _create_certificate(self, kind: str, *names: str) -> None:
        command = [find_command(), "certs", kind, "--dir", self._directory, "--", *names]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if result.returncode:
            raise KithError("EFAILED", f"test cluster: cannot create a certificate: {result.stderr.strip()}", True)

    def _running(self) -> list[_lifetime.Lifetime]:
        """Returns the members from the oldest."""
        return [each for each in _lifetime.running if each.process and each.process.config.get("ca_cert_file") == self._ca]

    async def _disagreement(self) -> str:
        """Describes a member that another one does not list correctly."""
        try:
            views = [(member, (await member.link.do("members"))["members"]) for member in self._running()]
        except KithError as error:
            if not is_stop(error):
                raise
            return "a member is stopping"
        actual = {entry["id"]: entry for _, view in views for entry in view if entry["self"]}
        light = {member.status.get("id") for member, _ in views if not member.status.get("listening")}
        for member, view in views:
            listed = {entry["id"]: entry for entry in view}
            for key, entry in (listed | actual).items():
                if key in light and member.status.get("id") in light:
                    continue  # light members do not know each other
                if (got := _describe(listed.get(key))) != (want := _describe(actual.get(key))):
                    return f"{entry['name']} is {want}, but {member.status.get('name')} lists it as {got}"
        return ""


def _describe(member: Document | None) -> str:
    if member is None or member["state"] in ("dead", "left"):
        return "absent"
    ports: list[Document] = member["ports"] or []
    meta: dict[str, str] = member["meta"] or {}
    described = sorted(f"{port['port']} {port['name']} {port['mode']}" for port in ports)
    return f"{member['state']} with the ports {described} and the metadata {sorted(meta.items())}"
