"""The loads and the table of bench-instructions, whose header lists the settings.

The requests are those of `parley-bench chat` and `parley-bench http`, and of a worker.
"""

import contextlib
import itertools
import json
import os
import random
import re
import shutil
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from bench_cluster import Connection, Node
from bench_lockstep import Cluster, has_input

TABLE = Path("scripts/benchmarks/bench-instructions.csv")
#: The C library chooses its code by the processor, so machines differ more than runs do.
TOLERANCE = 0.03
RECEIVERS, IN_FLIGHT, CLIENTS = 30, 256, 128
HANDLERS, WORKER_WARM_UP, WORKER_STEPS = 32, 8, 32
CACHED = [f"/cache/k{number}" for number in range(1000)]
VALUE = '{"data":"0123456789abcdef"}'

#: Each step completes some requests, and yields their number.
Load = Iterator[int]


class Member(Connection):
    """A WebSocket that counts the messages that it receives, by type."""

    def __init__(self, node: Node, room: str, user: str) -> None:
        super().__init__(node)
        self.token, self.identity = node.token, {"room_id": room, "username": user}
        self.counts, self.rest = Counter[bytes](), b""
        upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        self.send("GET", "/", fields=f"{upgrade}Sec-WebSocket-Key: {'A' * 22}==\r\n")

    def write(self, kind: str, *messages: dict[str, str]) -> None:
        frames = []
        for data in messages:
            text = json.dumps({"type": kind, "data": data}, separators=(",", ":")).encode()
            size = bytes([0x80 | len(text)]) if len(text) < 126 else b"\xfe" + len(text).to_bytes(2)
            # A mask of zeros would save the node some work.
            frames.append(b"\x81" + size + b"\1\1\1\1" + bytes(byte ^ 1 for byte in text))
        self.socket.sendall(b"".join(frames))

    def count(self, kind: bytes) -> int:
        while has_input(self):
            received = self.socket.recv(1 << 20)
            text, _, self.rest = (self.rest + received).rpartition(b"}")
            if not received or b"error" in text:
                sys.exit(f"{self.identity['username']} has failed: {text[-300:]!r}")
            self.counts.update(re.findall(rb'{"type":"(\w+)"', text))
        return self.counts[kind]


def chat(cluster: Cluster) -> Load:
    def expect(members: list[Member], kind: bytes, count: int) -> None:
        def is_complete() -> bool:
            return {member.count(kind) for member in members} == {count}

        if not is_complete():
            cluster.run_until(is_complete, f"{count} times {kind.decode()}")

    nodes, request = cluster.nodes, ("POST", "/rooms", '{"room_name":"bench","creator_id":"ann"}')
    room = cluster.exchange([Connection(nodes[0])], [request])[0]["room_id"]
    sender = Member(nodes[1], room, "sender0")
    members = [sender, *(Member(nodes[n % 3], room, f"receiver{n}") for n in range(RECEIVERS))]
    cluster.run_until(lambda: all(map(has_input, members)), "the WebSockets to open")
    for member in members:
        if member.token:
            member.write("authenticate", {"token": member.token})
        member.write("join_room", member.identity)
    expect(members, b"join_room_success", 1)
    for total in itertools.count(IN_FLIGHT, IN_FLIGHT):
        messages = [
            {"content": f"#{n:030x}".ljust(100, "a"), "client_message_id": f"sender0-{n:010x}"}
            for n in range(total - IN_FLIGHT, total)
        ]
        # At full speed, too, a window arrives in parts.
        for half in messages[: IN_FLIGHT // 2], messages[IN_FLIGHT // 2 :]:
            sender.write("send_message", *(sender.identity | each for each in half))
            cluster.run_round()
        expect(members, b"new_message", total)
        expect([sender], b"message_sent", total)
        yield IN_FLIGHT


def connect(cluster: Cluster) -> list[Connection]:
    return [Connection(cluster.nodes[number % 3]) for number in range(CLIENTS)]


def queue(cluster: Cluster) -> Load:
    clients, paths = connect(cluster), [f"/queue/q{number % 16}" for number in range(CLIENTS)]
    while True:
        cluster.exchange(clients, [("POST", path, VALUE) for path in paths])
        jobs = cluster.exchange(clients, [("GET", path, "") for path in paths])
        acks = zip(paths, (f'{{"receipt":"{job["receipt"]}"}}' for job in jobs), strict=True)
        cluster.exchange(clients, [("POST", f"{path}/ack", body) for path, body in acks])
        yield 3 * CLIENTS


def work(cluster: Cluster) -> Load:
    """A worker at the leader. Each of its bulks acknowledges 32 jobs and receives as many."""
    connection, path = Connection(cluster.nodes[0]), "/queue/work"

    def bulk(operations: list[tuple[str, object]]) -> list[Any]:
        steps = [
            {"method": "POST", "path": path + suffix} | ({"body": body} if body else {})
            for suffix, body in operations
        ]
        text = json.dumps({"operations": steps}, separators=(",", ":"))
        return list(cluster.exchange([connection], [("POST", "/bulk", text)])[0]["responses"])

    for step in range(WORKER_WARM_UP + WORKER_STEPS + 1):
        bulk([("", {"n": step * HANDLERS + number}) for number in range(HANDLERS)])
    receive = (f"/receive?visibility=30&max={HANDLERS}", None)
    # An older build gets an ack for each job, as it does from the libraries.
    probe, received = bulk([("/acks", {"receipts": ["1-1"]}), receive])
    while True:
        receipts = [job["receipt"] for job in received["body"]["messages"]]
        acks: list[tuple[str, object]] = [("/ack", {"receipt": each}) for each in receipts]
        if probe["status"] == 200:
            acks = [("/acks", {"receipts": receipts})]
        *settled, received = bulk([*acks, receive])
        if any(it["status"] != 200 or "stale" in it["body"].get("outcomes", []) for it in settled):
            sys.exit(f"an acknowledgment has failed: {settled}")
        yield len(receipts)


def lock(cluster: Cluster) -> Load:
    clients, paths = connect(cluster), [f"/lock/l12345-{number}" for number in range(CLIENTS)]
    while True:
        grants = cluster.exchange(clients, [("POST", f"{path}?ttl=60", "") for path in paths])
        held = zip(paths, (grant["token"] for grant in grants), strict=True)
        cluster.exchange(clients, [("DELETE", f"{path}?token={token}", "") for path, token in held])
        yield 2 * CLIENTS


def fill_cache(cluster: Cluster) -> None:
    writes = [f'{{"method":"POST","path":"{path}","body":{VALUE}}}' for path in CACHED]
    bulks = [("POST", "/bulk", f'{{"operations":[{",".join(writes[n::4])}]}}') for n in range(4)]
    cluster.exchange([Connection(cluster.nodes[0]) for _ in bulks], bulks)


def cache(cluster: Cluster, method: str, body: str) -> Load:
    clients, prng = connect(cluster), random.Random(1)
    while True:
        cluster.exchange(clients, [(method, prng.choice(CACHED), body) for _ in clients])
        yield CLIENTS


#: Each load, its steps of warm-up, and its counted steps.
LOADS: dict[str, tuple[Callable[[Cluster], Load], int, int]] = {
    "chat": (chat, 6, 12),
    "queue": (queue, 1, 4),
    "lock": (lock, 1, 4),
    "write": (lambda cluster: cache(cluster, "POST", VALUE), 2, 8),
    "read": (lambda cluster: cache(cluster, "GET", ""), 2, 8),
    "work": (work, WORKER_WARM_UP, WORKER_STEPS),
}


def parse(file: Path) -> tuple[int, int]:
    """The instructions and the calls of `malloc` in a file of callgrind."""
    text = file.read_text()
    (instructions,) = re.findall(r"\ntotals: (\d+)", text)
    # A name follows only the first use of its number.
    numbers = "|".join(re.findall(r"fn=\((\d+)\) malloc\n", text))
    calls = re.findall(rf"\ncfn=\((?:{numbers})\).*\ncalls=(\d+)", text)
    return int(instructions), sum(map(int, calls))


def measure(cluster: Cluster, name: str, access: str) -> list[float]:
    """The instructions and allocations of all nodes, and the instructions of the leader."""
    start, warm_up, steps = LOADS[name]
    load = start(cluster)
    for _ in range(warm_up):
        next(load)
    with cluster.counting() as files:
        requests = sum(next(load) for _ in range(steps))
    if directory := os.environ.get("KEEP"):
        Path(directory).mkdir(parents=True, exist_ok=True)
        for file, role in zip(files, ["leader", "follower1", "follower2"], strict=True):
            shutil.copy(file, f"{directory}/{name}-{access}-{role}")
    instructions, allocations = zip(*map(parse, files), strict=True)
    return [count / requests for count in (sum(instructions), sum(allocations), instructions[0])]


def report(name: str, access: str, instructions: float, allocations: float, leader: float) -> bool:
    """Returns whether the counts match the table."""
    text = TABLE.read_text()
    row = re.search(rf"^{name},{access},(\d+),([\d.]+)\n", text, re.MULTILINE)
    if os.environ.get("TABLE") == "write":
        line = f"{name},{access},{round(instructions, -2):.0f},{allocations:.2f}\n"
        TABLE.write_text(text[: row.start()] + line + text[row.end() :] if row else text + line)
    if not row:
        if os.environ.get("TABLE") == "check":
            sys.exit(f"{TABLE} has no row for {name}, {access}. TABLE=write adds it.")
        print(f"{name:7}{access:7}{instructions:14,.0f}{allocations:23.2f}{leader:23,.0f}")
        return False
    changes = instructions / int(row[1]) - 1, allocations / float(row[2]) - 1
    counts = f"{instructions:14,.0f}{changes[0]:+9.1%}{allocations:14.2f}{changes[1]:+9.1%}"
    print(f"{name:7}{access:7}{counts}{leader:14,.0f}", flush=True)
    return max(map(abs, changes)) <= TOLERANCE


def main() -> None:
    selected, matches = os.environ.get("LOADS"), []
    print(f"Per request or job, on three nodes together. Changes are against {TABLE}.")
    print(f"{'':14}{'instructions':>14}{'change':>9}{'allocations':>14}{'change':>9}", end="")
    print(f"{'the leader':>14}")
    for access in (os.environ.get("ACCESS") or "open closed").split():
        with contextlib.closing(Cluster(access)) as cluster:
            cluster.wait_until_ready()
            fill_cache(cluster)
            for name in LOADS:
                if not selected or name in selected:
                    matches.append(report(name, access, *measure(cluster, name, access)))
    if os.environ.get("TABLE") == "check" and not all(matches):
        sys.exit(f"Counts have changed by more than {TOLERANCE:.0%}. TABLE=write accepts them.")


if __name__ == "__main__":
    main()
