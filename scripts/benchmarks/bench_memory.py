#!/usr/bin/env python3
"""Measures the resident memory of one node, and of Redis if it is installed.

Each server stores jobs or values of 200 bytes, takes a snapshot, and restarts. Then a node is kept
at its STATE_LIMIT with messages of several sizes. `make bench-peers PART=memory` runs this, with
the arguments of bench_cluster.py. ITEMS=1000000 sets the number of items, a multiple of 50.

It prints the resident memory of one run after storing the items, its peak until the next snapshot,
and its peak during a restart, each divided by the size of the data. Redis keeps its jobs in a
stream. Parley's figure for jobs can be below 1, because it moves their data to disk.
`parley-bench idle` measures the memory of idle clients.
"""

import json
import os
import shutil
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from bench_cluster import BASE_PORT, WORK, Connection, Node, Server, until

MIB = 1 << 20
ITEMS = int(os.environ.get("ITEMS") or 1_000_000)
ITEM_BYTES = 200
BATCH = 50
STATE_LIMIT = 256 * MIB
#: The first port of node 4, because nodes 1 to 3 belong to bench-peers.
PORT = BASE_PORT + 40


def document(size: int) -> str:
    """A JSON object of exactly this many bytes."""
    return '{"data":"' + "x" * (size - 11) + '"}'


class Parley(Node):
    """A cluster of one node."""

    def __init__(self, limit: int) -> None:
        peers = f"4=127.0.0.1:{PORT}"
        super().__init__(4, {"PEERS": peers, "STATE_LIMIT": f"{limit // MIB}M", "THREADS": ""})

    def request(self, method: str, path: str, body: str = "") -> tuple[int, Any]:
        self.connection.send(method, path, body.encode())
        status, reply = self.connection.receive()
        return status, json.loads(reply)

    def is_ready(self) -> bool:
        """Also connects, since a restart closes the connection."""
        self.check_running()
        self.connection = Connection(self)
        # This read is answered only when the whole log is applied.
        return self.request("GET", "/queues")[0] == 200

    def post(self, paths: list[str], body: str) -> bool:
        """Posts the body to each path. Returns False if the state is full."""
        operations = (f'{{"method":"POST","path":"{path}","body":{body}}}' for path in paths)
        status, answer = self.request(
            "POST", "/batch", f'{{"operations":[{",".join(operations)}]}}'
        )
        if status not in (200, 507):
            sys.exit(f"the node answers {status}: {answer}")
        return status == 200

    def fill(self, kind: str, count: int) -> None:
        for first in range(0, count, BATCH):
            numbers = range(first, first + BATCH)
            paths = ["/queue/jobs" if kind == "jobs" else f"/cache/key{n}" for n in numbers]
            if not self.post(paths, document(ITEM_BYTES)):
                sys.exit("the node's state is full")

    def snapshot_index(self) -> int:
        return int(self.request("GET", "/cluster")[1]["snapshot_index"])

    def take_snapshot(self) -> None:
        """Overwrites one value until the log has grown enough for a snapshot of all data."""
        applied = self.request("GET", "/cluster")[1]["applied_index"]
        while self.snapshot_index() < applied:
            self.post(["/cache/filler"], document(100_000))


class Redis(Server):
    """Jobs are entries of a stream, which is the most compact queue that Redis has."""

    def __init__(self) -> None:
        self.directory = WORK / "redis-memory"
        self.directory.mkdir()
        options = ["--port", str(PORT), "--bind", "127.0.0.1", "--dir", str(self.directory)]
        super().__init__("redis-memory", ["redis-server", *options, "--save", ""], dict(os.environ))

    def run(self, commands: list[str]) -> bytes:
        """Sends inline commands, and returns all replies."""
        with socket.create_connection(("127.0.0.1", PORT), timeout=60) as connection:
            connection.sendall("\r\n".join([*commands, "QUIT", ""]).encode())
            return connection.makefile("rb").read()

    def is_ready(self) -> bool:
        self.check_running()
        return self.run(["PING"]).startswith(b"+PONG")

    def fill(self, kind: str, count: int) -> None:
        value = "x" * ITEM_BYTES
        for first in range(0, count, 1000):
            numbers = range(first, min(first + 1000, count))
            names = ("XADD jobs * m" if kind == "jobs" else f"SET key{n}" for n in numbers)
            if b"-ERR" in self.run([f"{name} {value}" for name in names]):
                sys.exit("Redis refuses a command")

    def take_snapshot(self) -> None:
        self.run(["SAVE"])


S = TypeVar("S", Parley, Redis)


@contextmanager
def running(server: S) -> Iterator[S]:
    try:
        until(server.is_ready, f"{server.name} to start")
        yield server
    finally:
        server.kill()
        shutil.rmtree(server.directory, ignore_errors=True)


def peak_of_restart(server: Parley | Redis) -> int:
    server.kill()
    server.start()
    until(server.is_ready, "the restart")
    return server.memory("VmHWM")


def measure_items(server: Parley | Redis, kind: str, count: int) -> list[int]:
    """The size with all items stored, and the peaks until a snapshot and during a restart."""
    server.fill(kind, count)
    steady = server.memory("VmRSS")
    server.take_snapshot()
    return [steady, server.memory("VmHWM"), peak_of_restart(server)]


def measure_limit(node: Parley, size: int) -> list[int]:
    """The same figures for a full state, whose values are then replaced during two snapshots."""
    per_request = max(1, min(BATCH, 500_000 // size))

    def write(request: int) -> bool:
        numbers = range(request * per_request, (request + 1) * per_request)
        return node.post([f"/cache/key{n}" for n in numbers], document(size))

    requests = 0
    while write(requests):
        requests += 1
    steady = node.memory("VmRSS")
    # A full state refuses overwrites too.
    requests -= 2
    for number in range(requests * per_request, (requests + 2) * per_request):
        node.request("DELETE", f"/cache/key{number}")
    turn = 0
    for _ in range(2):
        index = node.snapshot_index()
        while node.snapshot_index() == index:
            if not write(turn % requests):
                sys.exit("the node's state is still full")
            turn += 1
    return [steady, node.memory("VmHWM"), peak_of_restart(node)]


def print_row(name: str, figures: list[int], reference: int) -> None:
    cells = (f"{figure / MIB:9.0f} {figure / reference:5.2f}" for figure in figures)
    print(f"  {name:<28}{''.join(cells)}", flush=True)


def main() -> None:
    print(f"{'Resident MiB, and ratio':<30}{'steady':>15}{'snapshot peak':>15}{'restart peak':>15}")
    payload = ITEMS * ITEM_BYTES
    for kind in ("jobs", "values"):
        print(f"{ITEMS:,} {kind} of {ITEM_BYTES} bytes, against their bytes")
        with running(Parley(4096 * MIB)) as server:
            print_row("Parley", measure_items(server, kind, ITEMS), payload)
        if shutil.which("redis-server"):
            with running(Redis()) as redis:
                print_row("Redis", measure_items(redis, kind, ITEMS), payload)
    print(f"A full node, against its STATE_LIMIT of {STATE_LIMIT // MIB}M")
    for size in (200, 20_000, 900_000):
        with running(Parley(STATE_LIMIT)) as server:
            print_row(f"values of {size:,} bytes", measure_limit(server, size), STATE_LIMIT)


if __name__ == "__main__":
    main()
