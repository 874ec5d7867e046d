#!/usr/bin/env python3
"""Measures the resident memory of one node, and of Redis if it is installed.

Each server stores jobs or values of 200 bytes, takes a snapshot, and restarts. Then a node is kept
at its STATE_LIMIT with messages of several sizes. `make bench-peers PART=memory` runs this.
"""

import argparse
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

MIB = 1 << 20
ITEM_BYTES = 200
BATCH = 50
STATE_LIMIT = 256 * MIB


def document(size: int) -> str:
    """A JSON object of exactly this many bytes."""
    return '{"data":"' + "x" * (size - 11) + '"}'


class Server:
    """A process with a data directory, which can be restarted."""

    def __init__(self, command: list[str], environment: dict[str, str]) -> None:
        self.command, self.environment = command, environment
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(
            self.command, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT
        )

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def wait_until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 300
        while self.process.poll() is None and time.monotonic() < deadline:
            try:
                if condition():
                    return
            except (OSError, http.client.HTTPException):
                pass
            time.sleep(0.05)
        sys.exit(f"{self.command[0]} has exited or does not respond")

    def memory(self, field: str) -> int:
        """In bytes: `VmRSS` is the current size, and `VmHWM` the peak since the start."""
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) << 10 for line in lines if line.startswith(field))


class Node(Server):
    """A cluster of one node."""

    def __init__(self, program: str, directory: str, port: int, limit: int) -> None:
        settings = {
            "NODE_ID": 1,
            "PEERS": f"1=127.0.0.1:{port}",
            "DATA_DIR": directory,
            "BIND": "127.0.0.1",
            "WEBSOCKET_HOST": "127.0.0.1",
            "WEBSOCKET_PORT": port + 1,
            "PORT": port + 2,
            "XMLRPC_HOST": "127.0.0.1",
            "XMLRPC_PORT": port + 3,
            "RATE_LIMIT": 0,
            "STATE_LIMIT": f"{limit // MIB}M",
        }
        self.connection = http.client.HTTPConnection("127.0.0.1", port + 2, timeout=60)
        super().__init__([program], {name: str(value) for name, value in settings.items()})

    def request(self, method: str, path: str, body: str | None = None) -> tuple[int, Any]:
        try:
            self.connection.request(method, path, body)
            response = self.connection.getresponse()
            return response.status, json.loads(response.read())
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def is_ready(self) -> bool:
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

    def __init__(self, directory: str, port: int) -> None:
        self.port = port
        options = ["--port", str(port), "--bind", "127.0.0.1", "--dir", directory, "--save", ""]
        super().__init__(["redis-server", *options], dict(os.environ))

    def run(self, commands: list[str]) -> bytes:
        """Sends inline commands, and returns all replies."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=60) as connection:
            connection.sendall("\r\n".join([*commands, "QUIT", ""]).encode())
            return connection.makefile("rb").read()

    def is_ready(self) -> bool:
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


S = TypeVar("S", Node, Redis)


@contextmanager
def running(start: Callable[[str], S], parent: str) -> Iterator[S]:
    with tempfile.TemporaryDirectory(dir=parent) as directory:
        server = start(directory)
        try:
            server.wait_until(server.is_ready)
            yield server
        finally:
            server.kill()


def peak_of_restart(server: Node | Redis) -> int:
    server.kill()
    server.start()
    server.wait_until(server.is_ready)
    return server.memory("VmHWM")


def measure_items(server: Node | Redis, kind: str, count: int) -> list[int]:
    """The size with all items stored, and the peaks until a snapshot and during a restart."""
    server.fill(kind, count)
    steady = server.memory("VmRSS")
    server.take_snapshot()
    return [steady, server.memory("VmHWM"), peak_of_restart(server)]


def measure_limit(node: Node, size: int) -> list[int]:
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
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the path of parley-node")
    parser.add_argument("directory", help="where the servers keep their data")
    parser.add_argument("port", type=int, help="the first of four free ports")
    parser.add_argument("--items", type=int, default=1_000_000, help="a multiple of 50")
    options = parser.parse_args()

    def node(limit: int) -> Callable[[str], Node]:
        return lambda directory: Node(options.program, directory, options.port, limit)

    print(f"{'Resident MiB, and ratio':<30}{'steady':>15}{'snapshot peak':>15}{'restart peak':>15}")
    payload = options.items * ITEM_BYTES
    for kind in ("jobs", "values"):
        print(f"{options.items:,} {kind} of {ITEM_BYTES} bytes, against their bytes")
        with running(node(4096 * MIB), options.directory) as server:
            print_row("Parley", measure_items(server, kind, options.items), payload)
        if shutil.which("redis-server"):
            with running(lambda path: Redis(path, options.port), options.directory) as redis:
                print_row("Redis", measure_items(redis, kind, options.items), payload)
    print(f"A full node, against its STATE_LIMIT of {STATE_LIMIT // MIB}M")
    for size in (200, 20_000, 900_000):
        with running(node(STATE_LIMIT), options.directory) as server:
            print_row(f"values of {size:,} bytes", measure_limit(server, size), STATE_LIMIT)


if __name__ == "__main__":
    main()
