"""Nodes in a network of their own, which has another address than loopback. That takes root."""

import contextlib
import ctypes
import http.client
import subprocess
from collections.abc import Iterator

import pytest

from cluster import NODES, Cluster, served

OTHER = "192.0.2.2"
CLONE_NEWNET = 0x4000_0000


class Nodes(Cluster):
    """All ports listen where `BIND` says, and the members reach each other at `members_host`."""

    members_host = OTHER

    def settings_of(self, node: int) -> dict[str, str]:
        peers = ",".join(f"{n}={self.members_host}:{self.peer_port(n)}" for n in NODES)
        return {"PEERS": peers, "BIND": "", "WEBSOCKET_HOST": "", "XMLRPC_HOST": ""} | self.settings

    @property
    def ports(self) -> dict[str, int]:
        return dict(zip(["http", "tcp", "chat", "calls"], self._ports[1], strict=True))


@contextlib.contextmanager
def in_own_network(nodes: Nodes) -> Iterator[Nodes]:
    """Moves this thread into a network that also has the address `OTHER`, and starts the nodes."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("network namespaces cannot be created here")
        try:
            commands = f"link set lo up\naddress add {OTHER}/32 dev lo\n"
            subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
            with nodes:
                yield nodes
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


def request(
    host: str, port: int, line: str, body: str | None = None, **fields: str
) -> tuple[int, str]:
    def send() -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(host, port, timeout=30)) as connection:
            method, path = line.split()
            connection.request(method, path, body, fields)
            response = connection.getresponse()
            return response.status, response.read().decode(errors="replace")

    return served(line, send)
