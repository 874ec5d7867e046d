"""Three nodes under callgrind that do the same work in every run, however busy the machine is.

A node batches whatever has arrived, so its cost per request depends on timing. Here the nodes are
stopped while clients send. Then they take turns, each until it is idle. Time passes only between
such rounds (lockstep.c).
"""

import contextlib
import json
import mmap
import os
import secrets
import select
import shutil
import signal
import struct
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from bench_cluster import WORK, Connection, Node

#: A method, a path and a body.
Request = tuple[str, str, str]
MAX_ROUNDS = 500
#: About as many requests share a sync at full speed, with 128 clients.
REQUESTS_PER_ROUND = 43


def wait_until_idle(node: Node) -> None:
    """Returns when all threads sleep, and none has run since the previous look."""
    previous, deadline = None, time.monotonic() + 120
    while time.monotonic() < deadline:
        node.check_running()
        # A thread may end meanwhile.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            tasks = list(Path(f"/proc/{node.process.pid}/task").iterdir())
            if all(b") S " in (task / "stat").read_bytes() for task in tasks):
                times = [(task / "schedstat").read_bytes() for task in tasks]
                if times == previous:
                    return
                previous = times
                continue
        time.sleep(0.004)
    sys.exit(f"{node.name} does not become idle")


def has_input(connection: Connection) -> bool:
    return bool(select.select([connection.socket], [], [], 0)[0])


class Cluster:
    def __init__(self, access: str) -> None:
        self.now, self.phase = time.time_ns(), 0
        with (WORK / "lockstep").open("w+b", buffering=0) as file:
            file.write(struct.pack("qq", self.now, self.phase))
            self.control = mmap.mmap(file.fileno(), 0)
        settings = {
            "ACCESS": access,
            "CLUSTER_KEY": secrets.token_hex(32),
            "THREADS": "1",
            "SWIFT_DETERMINISTIC_HASHING": "1",
            "LD_PRELOAD": f"{WORK}/lockstep.so",
            "LOCKSTEP_FILE": f"{WORK}/lockstep",
            "PATH": os.environ["PATH"],
        }
        # A stopped node would otherwise outlive a script that is killed.
        wrapper = ["setpriv", "--pdeathsig=KILL", "valgrind", "--tool=callgrind", "--vgdb=no"]
        wrapper += ["--instr-atstart=no", f"--callgrind-out-file={WORK}/counts.%p"]
        self.nodes = [Node(number, settings, wrapper) for number in (1, 2, 3)]

    def close(self) -> None:
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.directory, ignore_errors=True)

    def wait_until_ready(self) -> None:
        """Also moves the leader to the front of `nodes`."""
        for _ in range(40):
            self.run_round(milliseconds=50)
        connections = [Connection(node) for node in self.nodes]
        statuses = self.exchange(connections, [("GET", "/cluster", "")] * 3)
        if any(each["cluster_version"] != each["newest_version"] for each in statuses):
            sys.exit(f"the nodes are not ready: {statuses}")
        leader = [each["role"] for each in statuses].index("leader")
        self.nodes.insert(0, self.nodes.pop(leader))

    def run_round(self, milliseconds: int = 1) -> None:
        self.now += milliseconds * 1_000_000
        self.control[:] = struct.pack("qq", self.now, self.phase)
        for node in self.nodes:
            node.process.send_signal(signal.SIGCONT)
            wait_until_idle(node)
            node.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def run_until(self, condition: Callable[[], bool], what: str) -> None:
        for _ in range(MAX_ROUNDS):
            self.run_round()
            if condition():
                return
        sys.exit(f"timed out waiting for {what}")

    def exchange(self, connections: list[Connection], requests: list[Request]) -> list[Any]:
        """Sends one request on each connection. All must succeed. Returns the responses' bodies."""
        for index, (method, path, body) in enumerate(requests):
            if index > 0 and index % REQUESTS_PER_ROUND == 0:
                self.run_round()
            connections[index].send(method, path, body.encode())
        self.run_until(lambda: all(map(has_input, connections)), f"responses to {requests[0]}")
        responses = [connection.receive() for connection in connections]
        for request, response in zip(requests, responses, strict=True):
            if response[0] not in (200, 201):
                sys.exit(f"{request} has failed: {response}")
        return [json.loads(body) for _, body in responses]

    @contextlib.contextmanager
    def counting(self) -> Iterator[list[Path]]:
        """Yields callgrind's file for each node. They exist after the block."""
        self.phase += 1
        files = [WORK / f"counts.{node.process.pid}.{self.phase // 2 + 1}" for node in self.nodes]
        self.run_round()
        yield files
        self.phase += 1
        self.run_until(lambda: all(file.exists() for file in files), "the counts")
