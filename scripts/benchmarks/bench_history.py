#!/usr/bin/env python3
"""Measures three nodes whose chat history or job backlog is much larger than their memory.

`make bench-node PART=history` runs this, with the arguments of bench_cluster.py.
These variables set the sizes:

    GIGABYTES=10     of 1 KB messages in 1,000 rooms; 0 skips them
    LOAD_SECONDS=0   ends that load early; 0: never
    BACKUP=1         0 skips the backup and the restore
    ROOMS=300000     idle rooms of 20 short messages; 0 skips them
    JOBS=3000000     waiting jobs of 1 KB; 0 skips them
    JOB_OPTIONS=     some of group,dedup,key: each job gets its own value of 16 characters
"""

import contextlib
import itertools
import os
import random
import re
import secrets
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from bench_cluster import (
    BULK_SIZE,
    PROGRAMS,
    WORK,
    Connection,
    FullError,
    Node,
    cluster,
    create_rooms,
    memory,
    phase,
    proc,
    replace,
    report_size,
    row,
    send_operation,
    until,
    wait_until_applied,
)

GIGABYTES = float(os.environ.get("GIGABYTES") or 10)
LOAD_SECONDS = float(os.environ.get("LOAD_SECONDS") or 0) or float("inf")
BACKUP = os.environ.get("BACKUP") != "0"
ROOMS = int(os.environ.get("ROOMS") or 300_000)
JOBS = int(os.environ.get("JOBS") or 3_000_000)
JOB_OPTIONS = os.environ.get("JOB_OPTIONS", "").replace(",", " ").split()
MESSAGE_BYTES = 1_000
SENDERS = 3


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
    replace(nodes)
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

    def send() -> bytes:
        query = "".join(f"&{option}={secrets.token_hex(8)}" for option in JOB_OPTIONS)
        path = f"/queue/a?limit=100000000{query}"
        return f'{{"method":"POST","path":"{path}","body":{body}}}'.encode()

    def fill(sender: int) -> None:
        connection = Connection(node)
        for _ in range(sender, count // BULK_SIZE, SENDERS):
            connection.bulk([send() for _ in range(BULK_SIZE)])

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
    before = follower.memory("VmRSS")
    with phase("load", nodes):
        send_jobs(nodes[0], JOBS)
    report_size(follower)
    grown = follower.memory("VmRSS") - before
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


if __name__ == "__main__":
    main()
