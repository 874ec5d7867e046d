#!/usr/bin/env python3
"""Measures the reads of a user in 50 rooms and in ROOMS=3000. Run it with `make bench-node`.

Each size has a cluster of one node, and with OTHER_NODE=file a second one of that build. In each of
ROUNDS=7, they alternately answer REQUESTS=160 over 16 connections, and must give the same answers.
Then the rooms stay idle for over a minute, until their messages are evicted; IDLE=0 skips that.
"""

import contextlib
import json
import os
import random
import secrets
import statistics
import time
from collections.abc import Iterator

from bench_cluster import BASE_PORT, BULK_SIZE, Connection, Node, row, send_operation, until
from bench_inbox import cpu_seconds

ROOMS, ROUNDS = int(os.environ.get("ROOMS", "3000")), int(os.environ.get("ROUNDS", "7"))
REQUESTS = int(os.environ.get("REQUESTS", "160"))
PAGE, CONNECTIONS = 50, 16
READS = {
    "inbox": "/users/ann/inbox",
    "inbox, listed": "/users/ann/inbox?listed=true",
    "badge": "/users/ann/badge",
    "list of rooms": f"/rooms?username=ann&limit={PAGE}",
}


class Subject:
    """A node on which Ann is in `count` private rooms."""

    def __init__(self, node: Node, count: int) -> None:
        self.node, self.paths, self.sent = node, list[str](), list[int]()
        connection = Connection(node)
        for number in range(count):
            room = {"room_name": f"r{number}", "creator_id": "shop", "private": True}
            body = json.dumps(room | {"users": ["ann", "ben"]}).encode()
            created = json.loads(connection.call("POST", "/rooms", body))
            self.paths.append(f"/rooms/{created['room_id']}/messages")

    def post(self) -> None:
        """Sends a message to each room, in an order unrelated to that of their creation."""
        order = random.sample(range(len(self.paths)), len(self.paths))
        operations = [send_operation(self.paths[room], "x" * 200, "ben") for room in order]
        connection = Connection(self.node)
        for first in range(0, len(order) - PAGE, BULK_SIZE):
            connection.bulk(operations[:-PAGE][first : first + BULK_SIZE])
        # The messages of a bulk may have the same time, so the first page gets separate ones.
        for operation in operations[-PAGE:]:
            connection.bulk([operation])
        self.sent += order

    def check(self, read: str, reply: bytes) -> None:
        answer = json.loads(reply)
        if read == "badge":
            assert answer["badge_count"] == len(self.sent), answer
            return
        rooms = range(PAGE) if read == "list of rooms" else self.sent[: -PAGE - 1 : -1]
        assert [room["room_name"] for room in answer["rooms"]] == [f"r{n}" for n in rooms]

    def measure(self, read: str) -> float:
        """The node's CPU time for one request, in microseconds."""
        connections = [Connection(self.node) for _ in range(CONNECTIONS)]
        expected = connections[0].call("GET", READS[read])
        self.check(read, expected)
        turns, before = max(REQUESTS // CONNECTIONS, 1), cpu_seconds([self.node])
        for _ in range(turns):
            for connection in connections:
                connection.send("GET", READS[read])
            assert all(connection.receive() == (200, expected) for connection in connections)
        return (cpu_seconds([self.node]) - before) / (turns * CONNECTIONS) * 1e6


@contextlib.contextmanager
def single_node(number: int, program: str | None) -> Iterator[Node]:
    settings = {
        "PEERS": f"{number}=127.0.0.1:{BASE_PORT + 10 * number}",
        "CLUSTER_KEY": secrets.token_hex(32),
        "CALLER_WORK_LIMIT": "0",
    }
    # The wrapper runs the other program in place of its argument.
    node = Node(number, settings, ["/bin/sh", "-c", 'exec "$0"', program] if program else [])
    try:
        until(node.is_ready, "the node to start", 60)
        yield node
    finally:
        node.kill()


def compare(title: str, builds: dict[str, list[Subject]]) -> None:
    print(f"{title}: CPU µs among {PAGE} and {ROOMS} rooms, and the ratio; medians of {ROUNDS}")
    for read in READS:
        rounds = [
            {name: [subject.measure(read) for subject in pair] for name, pair in builds.items()}
            for _ in range(ROUNDS)
        ]
        for name in builds:
            few, many = (statistics.median(each[name][size] for each in rounds) for size in (0, 1))
            ratio = statistics.median(each[name][1] / each[name][0] for each in rounds)
            row(f"{read}, {name}", f"{few:6.0f}{many:8.0f}{ratio:8.2f}")


def wait_until_evicted(subjects: list[Subject]) -> None:
    previous: list[int] = []

    def has_stopped() -> bool:
        nonlocal previous
        time.sleep(10)
        sizes = [subject.node.get("/metrics")["state_disk_bytes"] for subject in subjects]
        is_same, previous = sizes == previous, sizes
        return is_same and min(sizes) > 0

    until(has_stopped, "the eviction")


def main() -> None:
    programs: dict[str, str | None] = {"own": None}
    if other := os.environ.get("OTHER_NODE"):
        programs["other"] = other
    with contextlib.ExitStack() as stack:
        builds = {
            name: [
                Subject(stack.enter_context(single_node(2 * index + number, program)), count)
                for number, count in ((1, PAGE), (2, ROOMS))
            ]
            for index, (name, program) in enumerate(programs.items())
        }
        subjects = [subject for pair in builds.values() for subject in pair]
        for subject in subjects:
            subject.post()
        compare("All messages in memory", builds)
        if os.environ.get("IDLE") == "0":
            return
        wait_until_evicted(subjects)
        compare("All messages evicted", builds)
        for subject in subjects:
            subject.post()
        compare("Older messages evicted", builds)


if __name__ == "__main__":
    main()
