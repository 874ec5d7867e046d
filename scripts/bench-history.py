#!/usr/bin/env python3
"""Measures three nodes whose chat history or job backlog is much larger than their memory.

`make bench-node PART=history` runs this. Its arguments are the directory of the programs, a
directory for the data, and the first of 40 ports. These variables set the sizes:

    GIGABYTES=10     of 1 KB messages in 1,000 rooms; 0 skips them
    LOAD_SECONDS=0   ends that load early; 0: never
    BACKUP=1         0 skips the backup and the restore
    ROOMS=300000     idle rooms of 20 short messages; 0 skips them
    JOBS=3000000     waiting jobs of 1 KB; 0 skips them
    SOURCES=0        other sources and rooms beside one that matches; `PART=sources` sets 5,000
"""

import contextlib
import itertools
import json
import os
import random
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

PROGRAMS, WORK, BASE_PORT = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
GIGABYTES = float(os.environ.get("GIGABYTES") or 10)
LOAD_SECONDS = float(os.environ.get("LOAD_SECONDS") or 0) or float("inf")
BACKUP = os.environ.get("BACKUP") != "0"
ROOMS = int(os.environ.get("ROOMS") or 300_000)
JOBS = int(os.environ.get("JOBS") or 3_000_000)
SOURCES = int(os.environ.get("SOURCES") or 0)
MESSAGE_BYTES = 1_000
BULK_SIZE = 250
SENDERS = 3
#: The statuses of the operations that had to be sent again.
retries: list[int] = []


class FullError(Exception):
    """The nodes have refused a write for 20 seconds."""


def row(name: str, value: str) -> None:
    print(f"  {name:<52}{value}", flush=True)


def until(condition: Callable[[], bool], what: str, seconds: float = 600) -> None:
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(ConnectionError):
            if condition():
                return
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.02)


def proc(path: str, name: str) -> int:
    """A field of a file in /proc; 0 if it is missing, as the memory of a zombie is."""
    match = re.search(rf"^{name}:\s*(\d+)", Path("/proc", path).read_text(), re.MULTILINE)
    return int(match[1]) if match else 0


class Connection:
    """HTTP without http.client, which would need more CPU time than the nodes."""

    def __init__(self, node: "Node") -> None:
        self.socket = socket.create_connection(("127.0.0.1", node.port + 2), timeout=120)
        self.file = self.socket.makefile("rb")

    def send(self, method: str, path: str, body: bytes = b"") -> None:
        head = f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n"
        self.socket.sendall(head.encode() + body)

    def receive(self) -> tuple[int, bytes]:
        if not (first := self.file.readline()):
            raise ConnectionError("the node has closed the connection")
        length = 0
        while line := self.file.readline().strip():
            if line.lower().startswith(b"content-length:"):
                length = int(line[15:])
        return int(first[9:12]), self.file.read(length)

    def call(self, method: str, path: str, body: bytes = b"") -> bytes:
        deadline = time.monotonic() + 20
        while True:
            self.send(method, path, body)
            status, reply = self.receive()
            if status < 300 or status == 409 or b"Queue is empty" in reply:
                return reply
            back_off([status], reply, deadline)

    def bulk(self, operations: list[bytes]) -> None:
        deadline = time.monotonic() + 20
        while True:
            reply = self.call("POST", "/bulk", b'{"operations":[%b]}' % b",".join(operations))
            if reply.count(b'"status":20') == len(operations):
                return
            responses = zip(operations, json.loads(reply)["responses"], strict=True)
            failed = [pair for pair in responses if pair[1]["status"] >= 300]
            operations = [operation for operation, _ in failed]
            back_off([response["status"] for _, response in failed], failed[0][1], deadline)


def back_off(statuses: list[int], reply: object, deadline: float) -> None:
    is_late = time.monotonic() > deadline
    if is_late and 507 in statuses:
        raise FullError(reply)
    if is_late or not {503, 504, 507}.issuperset(statuses):
        raise RuntimeError(f"{set(statuses)}: {reply}")
    retries.extend(statuses)
    time.sleep(0.02)


class Node:
    def __init__(self, number: int, settings: dict[str, str]) -> None:
        self.name, self.port = f"node{number}", BASE_PORT + 10 * number
        self.directory, self.log = WORK / self.name, WORK / f"{self.name}.log"
        self.environment = {
            "NODE_ID": str(number),
            "PEERS": ",".join(f"{n}=127.0.0.1:{BASE_PORT + 10 * n}" for n in (1, 2, 3)),
            "DATA_DIR": str(self.directory),
            "WEBSOCKET_PORT": str(self.port + 1),
            "PORT": str(self.port + 2),
            "XMLRPC_PORT": str(self.port + 3),
            "THREADS": os.environ.get("THREADS", ""),
            "RATE_LIMIT": "0",
            **dict.fromkeys(["BIND", "WEBSOCKET_HOST", "XMLRPC_HOST"], "127.0.0.1"),
            **settings,
        }
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as log:
            program = PROGRAMS / "parley-node"
            self.process = subprocess.Popen([program], env=self.environment, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def get(self, path: str) -> Any:
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has exited: {self.log.read_text()[-1000:]}")
        return json.loads(Connection(self).call("GET", path))

    def is_ready(self) -> bool:
        status = self.get("/cluster")
        is_current = status["cluster_version"] == status["newest_version"]
        return bool(is_current and self.get("/metrics")["ready"])

    def written(self, field: str = "write_bytes") -> int:
        return proc(f"{self.process.pid}/io", field)

    def block_reads(self) -> int:
        tasks = Path(f"/proc/{self.process.pid}/task").iterdir()
        readers = [task for task in tasks if (task / "comm").read_text() == "blocks\n"]
        return sum(proc(f"{task}/io", "syscr") for task in readers)

    def command(self, *words: str) -> list[str]:
        address = f"127.0.0.1:{self.port + 2}"
        return [str(PROGRAMS / "parley"), *words, "--node", address, "--timeout", "600s"]


@contextlib.contextmanager
def cluster(**settings: str) -> Iterator[list[Node]]:
    """Three new nodes, the leader first."""
    settings["CLUSTER_KEY"] = secrets.token_hex(32)
    nodes = [Node(number, settings) for number in (1, 2, 3)]
    retries.clear()
    try:
        until(lambda: all(node.is_ready() for node in nodes), "the nodes to start", 60)
        yield sorted(nodes, key=lambda node: node.get("/cluster")["role"] != "leader")
    finally:
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.directory, ignore_errors=True)


def wait_until_applied(nodes: list[Node]) -> None:
    goal = max(node.get("/cluster")["applied_index"] for node in nodes)
    until(lambda: all(n.get("/cluster")["applied_index"] >= goal for n in nodes), "the followers")


def memory(nodes: list[Node], field: str = "VmHWM") -> str:
    return ", ".join(f"{proc(f'{n.process.pid}/status', field) * 1024 / 1e6:.0f}" for n in nodes)


@contextlib.contextmanager
def phase(name: str, nodes: list[Node]) -> Iterator[None]:
    for node in nodes:
        # This resets VmHWM.
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    start = time.monotonic()
    yield
    wait_until_applied(nodes)
    row(f"{name}, s", f"{time.monotonic() - start:.1f}")
    row("  peak resident memory of each node, MB", memory(nodes))


def report_size(node: Node) -> None:
    metrics = node.get("/metrics")
    sizes = f"{metrics['state_bytes'] / 1e6:.0f}, {metrics['state_disk_bytes'] / 1e6:.0f}"
    row("  state in memory and in packs, MB", sizes)
    row("  retries by status", str(dict(Counter(retries)) or "none"))


def create_rooms(connections: list[Connection], numbers: range) -> list[str]:
    """A bulk cannot create rooms, so each connection creates one. Returns their paths."""
    bodies = [b'{"room_name":"room%d","creator_id":"ann"}' % number for number in numbers]
    for connection, body in zip(connections, bodies, strict=False):
        connection.send("POST", "/rooms", body)
    paths = []
    for connection, body in zip(connections, bodies, strict=False):
        status, reply = connection.receive()
        reply = reply if status == 201 else connection.call("POST", "/rooms", body)
        paths.append(f"/rooms/{json.loads(reply)['room_id']}/messages")
    return paths


def send_operation(path: str, content: str) -> bytes:
    body = f'{{"username":"ann","content":"{content}"}}'
    return f'{{"method":"POST","path":"{path}","body":{body}}}'.encode()


def load(nodes: list[Node]) -> dict[str, int]:
    """Returns the number of messages in each room."""
    connections = [Connection(nodes[0]) for _ in range(100)]
    paths = [p for n in range(0, 1_000, 100) for p in create_rooms(connections, range(n, n + 100))]
    sends = [send_operation(path, secrets.token_hex(MESSAGE_BYTES // 2)) for path in paths]
    # The order is random, or all rooms would fill their blocks at the same moment.
    bulks = [random.choices(sends, k=BULK_SIZE) for _ in range(1_000)]
    count, numbers = GIGABYTES * 1e9 / MESSAGE_BYTES / BULK_SIZE, itertools.count()
    deadline = time.monotonic() + LOAD_SECONDS

    def send(connection: Connection) -> None:
        while (number := next(numbers)) < count and time.monotonic() < deadline:
            connection.bulk(bulks[number % len(bulks)])

    with phase("load", nodes), ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(send, connections[:SENDERS]))
    counts = {path: nodes[0].get(f"{path}?limit=1")["last_sequence_number"] for path in paths}
    stored = sum(counts.values()) * MESSAGE_BYTES
    row("  content stored, GB", f"{stored / 1e9:.2f}")
    report_size(nodes[2])
    ratios = [f"{nodes[2].written(field) / stored:.2f}" for field in ("write_bytes", "wchar")]
    row("  written per stored byte: write_bytes, wchar", ", ".join(ratios))
    return {path: count for path, count in counts.items() if count}


def timed(connection: Connection, method: str, path: str, body: bytes = b"") -> float:
    start = time.perf_counter()
    connection.call(method, path, body)
    return time.perf_counter() - start


def percentiles(times: list[float]) -> str:
    times = sorted(times)
    return ", ".join(f"{times[len(times) * p // 100] * 1e3:.2f}" for p in (50, 99))


def read_pages(node: Node, counts: dict[str, int]) -> None:
    reader, writer = Connection(node), Connection(node)
    pages = [
        f"{path}?limit=50&after={random.randint(0, max(counts[path] - 50, 0))}"
        for path in random.choices(list(counts), k=1_000)
    ]

    def write_until(is_done: Callable[[], bool]) -> list[float]:
        times: list[float] = []
        while not times or not is_done():
            times.append(timed(writer, "POST", "/cache/a", b'{"data":1}'))
        return times

    start, reads = time.monotonic(), node.block_reads()
    alone = write_until(lambda: time.monotonic() > start + 2)
    scan_rate = (node.block_reads() - reads) / (time.monotonic() - start)
    for pack in node.directory.glob("pack-*"):
        with contextlib.suppress(FileNotFoundError), pack.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    start, reads = time.monotonic(), node.block_reads()
    with ThreadPoolExecutor(1) as pool:
        times = pool.submit(lambda: [timed(reader, "GET", page) for page in pages])
        meanwhile = write_until(times.done)
    reads, scanned = node.block_reads() - reads, scan_rate * (time.monotonic() - start)
    row("random page of 50, ms: median, p99", percentiles(times.result()))
    per_page = f"{reads / len(pages):.2f}, {(reads - scanned) / len(pages):.2f}"
    row("  reads per page: with the scan, without it", per_page)
    row("  another client's writes meanwhile, ms", percentiles(meanwhile))
    row("  the same writes alone, ms", percentiles(alone))


def erase(nodes: list[Node], counts: dict[str, int]) -> None:
    follower = nodes[2]
    wait_until_applied(nodes)
    index, before = follower.get("/cluster")["applied_index"], follower.written()
    paths = [f"{p}/{random.randint(1, counts[p])}" for p in random.sample(list(counts), 100)]
    deletions = [f'{{"method":"DELETE","path":"{path}?username=ann"}}'.encode() for path in paths]
    Connection(nodes[0]).bulk(deletions)
    until(lambda: follower.get("/cluster")["snapshot_index"] > index, "the purge", 60)

    def is_quiet() -> bool:
        written = follower.written()
        time.sleep(2)
        return follower.written() - written < 100_000

    until(is_quiet, "the compaction", 60)
    row("erasing 100 random messages, MB written", f"{(follower.written() - before) / 1e6:.1f}")


def back_up(nodes: list[Node]) -> None:
    """Pipes a backup into a restore, which saves the time and the space for a file."""
    target = WORK / "restored"
    with phase("backup and restore", nodes):
        backup = subprocess.Popen(nodes[0].command("backup", "-"), stdout=subprocess.PIPE)
        command = [str(PROGRAMS / "parley"), "restore", "-", "--data-dir", str(target)]
        restore = subprocess.Popen(command, stdin=backup.stdout, stdout=subprocess.DEVNULL)
        assert backup.stdout
        backup.stdout.close()
        # ru_maxrss would include the memory of this process.
        peaks = {backup: 0, restore: 0}
        while running := [each for each in peaks if each.poll() is None]:
            for each in running:
                peaks[each] = max(peaks[each], proc(f"{each.pid}/status", "VmHWM"))
            time.sleep(0.005)
    if backup.returncode or restore.returncode:
        sys.exit("the backup or the restore has failed")
    sizes = ", ".join(f"{peak * 1024 / 1e6:.0f}" for peak in peaks.values())
    row("  of parley backup, and of parley restore, MB", sizes)
    shutil.rmtree(target)


def measure_history(nodes: list[Node]) -> None:
    counts, follower = load(nodes), nodes[2]
    follower.kill()
    start = time.monotonic()
    follower.start()
    until(follower.is_ready, "the restart")
    row("restart until ready, s", f"{time.monotonic() - start:.2f}")
    read_pages(nodes[0], counts)
    erase(nodes, counts)

    follower.kill()
    shutil.rmtree(follower.directory)
    follower.start()
    with phase("catch-up of the last node, emptied", nodes):
        replace = nodes[0].command("cluster", "replace", follower.name)
        subprocess.run(replace, check=True, stdout=subprocess.DEVNULL)
        until(follower.is_ready, "the new member")
    if BACKUP:
        back_up(nodes)


def measure_rooms(nodes: list[Node]) -> None:
    filled: list[int] = []

    def fill(sender: int) -> None:
        connections = [Connection(nodes[0]) for _ in range(100)]
        for first in range(100 * sender, ROOMS, 100 * SENDERS):
            paths = create_rooms(connections, range(first, min(first + 100, ROOMS)))
            sends = [s for p in paths for s in [send_operation(p, "Shall we meet at four?")] * 20]
            for index in range(0, len(sends), BULK_SIZE):
                connections[0].bulk(sends[index : index + BULK_SIZE])
            filled.append(len(paths))

    with phase("load", nodes), contextlib.suppress(FullError), ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(fill, range(SENDERS)))
    row("  they fit", "yes" if sum(filled) == ROOMS else f"no, only {sum(filled):,}")
    row("  resident memory at the end, MB", memory(nodes, "VmRSS"))
    report_size(nodes[2])


def send_jobs(node: Node, count: int) -> None:
    body = f'{{"data":"{secrets.token_hex(MESSAGE_BYTES // 2)}"}}'
    send = f'{{"method":"POST","path":"/queue/a?limit=100000000","body":{body}}}'.encode()

    def fill(sender: int) -> None:
        connection = Connection(node)
        for _ in range(sender, count // BULK_SIZE, SENDERS):
            connection.bulk([send] * BULK_SIZE)

    with ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(fill, range(SENDERS)))


def drain(connection: Connection) -> tuple[int, float]:
    """Receives and acknowledges all jobs, 100 at a time. Returns their number and the seconds."""
    count, start = 0, time.perf_counter()
    while receipts := re.findall(
        rb'"receipt":"([^"]+)"', connection.call("GET", "/queue/a?max=100")
    ):
        ack = b'{"method":"POST","path":"/queue/a/ack","body":{"receipt":"%b"}}'
        connection.bulk([ack % receipt for receipt in receipts])
        count += len(receipts)
    return count, time.perf_counter() - start


def measure_jobs(nodes: list[Node]) -> None:
    worker, short = Connection(nodes[0]), []
    for _ in range(100):
        # So few jobs stay out of blocks.
        send_jobs(nodes[0], BULK_SIZE)
        short.append(drain(worker))
    usual = sum(count for count, _ in short) / sum(seconds for _, seconds in short)
    follower = nodes[2]
    before = proc(f"{follower.process.pid}/status", "VmRSS")
    with phase("load", nodes):
        send_jobs(nodes[0], JOBS)
    report_size(follower)
    grown = (proc(f"{follower.process.pid}/status", "VmRSS") - before) * 1024
    row("  growth of resident memory per job, bytes", f"{grown / JOBS:.0f}")
    follower.kill()
    start = time.monotonic()
    follower.start()
    until(follower.is_ready, "the restart")
    row("restart until ready, s", f"{time.monotonic() - start:.2f}")
    with phase("drain", nodes):
        count, seconds = drain(Connection(nodes[0]))
    if count != JOBS - JOBS % BULK_SIZE:
        sys.exit(f"{count:,} jobs were delivered")
    row("  jobs per second: backlog, short queue", f"{count / seconds:,.0f}, {usual:,.0f}")
    report_size(follower)


def message_cost(has_source: bool, others: int) -> float:
    """The CPU microseconds of all nodes for one message of a bulk, after a warm-up."""
    with cluster() as nodes:
        connections, times = [Connection(nodes[0]) for _ in range(100)], []
        paths = create_rooms(connections, range(900_000, 900_100))
        for first in range(100_000, 100_000 + others, 100):
            create_rooms(connections, range(first, first + 100))
        # The prefix room9 matches the busy rooms, and each other source matches one idle room.
        source = b'{"method":"PUT","path":"/queue/q%d/sources/a","body":{"rooms":"room%d"}}'
        sources = [source % (n, n) for n in [9] * has_source + [*range(100_000, 100_000 + others)]]
        for index in range(0, len(sources), BULK_SIZE):
            connections[0].bulk(sources[index : index + BULK_SIZE])
        sends = [send_operation(path, "Shall we meet at four?") for path in paths] * 2
        for count in (10, 100):
            for _ in range(count):
                connections[0].bulk(sends)
            wait_until_applied(nodes)
            tasks = [task for n in nodes for task in Path(f"/proc/{n.process.pid}/task").iterdir()]
            times.append(sum(int((task / "schedstat").read_text().split()[0]) for task in tasks))
        assert nodes[0].get("/queue/q9/stats")["depth"] == has_source * 110 * len(sends)
        return (times[1] - times[0]) / 1e3 / (100 * len(sends))


def measure_sources() -> None:
    names = ["no source", "one matching source", f"  beside {SOURCES:,} other sources and rooms"]
    cases = [(False, 0), (True, 0), (True, SOURCES)]
    rounds = [[message_cost(*case) for case in cases] for _ in range(3)]
    for name, costs in zip(names, zip(*rounds, strict=True), strict=True):
        row(name, "{1:.1f} ({0:.1f} to {2:.1f})".format(*sorted(costs)))


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # Each copy has some overhead, and each node also has its log, snapshots and ballast.
    needed = max(GIGABYTES * 1.2e9 * (3 + BACKUP), ROOMS * 15e3, JOBS * 6e3) + 3e9
    if (free := shutil.disk_usage(WORK).free) < needed:
        sys.exit(f"{WORK} has {free / 1e9:.0f} GB free, not {needed / 1e9:.0f}: lower GIGABYTES")
    if GIGABYTES:
        print(f"{GIGABYTES:g} GB of 1 KB messages in 1,000 rooms, STATE_LIMIT=128M", flush=True)
        with cluster(STATE_LIMIT="128M", HISTORY_COUNT="0", HISTORY_BYTES="0") as nodes:
            measure_history(nodes)
    if ROOMS:
        print(f"{ROOMS:,} idle rooms of 20 short messages, ROOM_LIMIT=0", flush=True)
        with cluster(ROOM_LIMIT="0") as nodes:
            measure_rooms(nodes)
    if JOBS:
        print(f"{JOBS:,} waiting jobs of 1 KB", flush=True)
        with cluster() as nodes:
            measure_jobs(nodes)
    if SOURCES:
        print("CPU time of three nodes per message, µs: the median of three rounds", flush=True)
        measure_sources()


if __name__ == "__main__":
    main()
