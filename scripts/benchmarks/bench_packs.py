#!/usr/bin/env python3
"""Measures a node that has the packs and the index of GIGABYTES=100 of blocks.

`make bench-node PART=packs` runs this, with the arguments of bench_cluster.py, and exits with 1 if
a goal is missed. The packs are sparse files of zeros. The node surveys, scans, saves and frees
their blocks like any others, but its state does not refer to them.
"""

import functools
import itertools
import os
import random
import struct
import sys
import time
from pathlib import Path

from bench_cluster import (
    Connection,
    Node,
    cluster,
    create_rooms,
    memory,
    row,
    send_operation,
    until,
)

BLOCK_BYTES, BLOCKS_PER_PACK = 64 << 10, 512
PACKS = round(float(os.environ.get("GIGABYTES") or 100) * 1e9 / BLOCK_BYTES / BLOCKS_PER_PACK)
FIRST_PACK = 1_000
IDLE_SECONDS = 30
CRC_TABLE = [
    functools.reduce(lambda crc, _: crc >> 1 ^ (crc & 1) * 0x82F63B78, range(8), byte)
    for byte in range(256)
]


def crc32c(data: bytes | bytearray) -> int:
    crc, table = 0xFFFFFFFF, CRC_TABLE
    for byte in data:
        crc = table[crc & 0xFF ^ byte] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def add_packs(directory: Path) -> Path:
    """Extends the index (see PackIndexFile.swift), and returns the last pack.

    The next snapshot frees every second pack, including that one, and one in 64 other blocks.
    """
    old = (directory / "blocks").read_bytes()
    [snapshot] = struct.unpack_from("<Q", old, 16)
    entries, checksum = bytearray(old[40:]), crc32c(bytes(BLOCK_BYTES))
    for pack in range(FIRST_PACK, FIRST_PACK + PACKS):
        path = directory / f"pack-{pack:016x}"
        path.touch()
        os.truncate(path, BLOCK_BYTES * BLOCKS_PER_PACK)
        for block in range(BLOCKS_PER_PACK):
            last_use = snapshot if (FIRST_PACK + PACKS - pack) % 2 or block % 64 == 0 else 1 << 60
            name = random.getrandbits(63), BLOCK_BYTES, checksum
            entries += struct.pack("<QIIIIQ?", *name, pack, block * BLOCK_BYTES, last_use, False)
    header = old[:24] + struct.pack("<QI", len(entries) // 33, crc32c(entries))
    for file in ("blocks", "blocks.copy"):
        (directory / file).write_bytes(header + struct.pack("<I", crc32c(header)) + entries)
    return path


def cpu_seconds(node: Node, threads: str = "*") -> float:
    files = Path(f"/proc/{node.process.pid}/task").glob(f"{threads}/schedstat")
    return sum(int(file.read_text().split()[0]) for file in files) / 1e9


def longest_step(node: Node, last_pack: Path) -> tuple[float, float]:
    """The most CPU time of the node's thread, and the most wall time, that a request waits for."""
    connection, thread = Connection(node), str(node.process.pid)
    samples = [(cpu_seconds(node, thread), time.monotonic())]
    while last_pack.exists():
        connection.call("GET", "/cluster")
        samples.append((cpu_seconds(node, thread), time.monotonic()))
        if samples[-1][1] - samples[0][1] > 600:
            sys.exit("timed out waiting for the packs to be freed")
    pairs = list(itertools.pairwise(samples))
    return max(b[0] - a[0] for a, b in pairs), max(b[1] - a[1] for a, b in pairs)


def main() -> None:
    print(f"{PACKS:,} packs with {PACKS * BLOCKS_PER_PACK:,} blocks", flush=True)
    with cluster(STATE_LIMIT="2M", HISTORY_COUNT="0", HISTORY_BYTES="0", THREADS="1") as nodes:
        leader, node = Connection(nodes[0]), nodes[2]
        [room] = create_rooms([leader], range(1))
        for _ in range(20):
            leader.bulk([send_operation(room, "x" * 4_000)] * 20)
        until(lambda: any(node.directory.glob("pack-*")), "a pack")
        node.kill()
        last_pack = add_packs(node.directory)
        start = time.monotonic()
        node.start()
        until(node.is_ready, "the restart")
        row("restart, s", f"{time.monotonic() - start:.1f}")

        before = [cpu_seconds(each) for each in nodes]
        time.sleep(IDLE_SECONDS)
        idle, other = ((cpu_seconds(nodes[n]) - before[n]) / IDLE_SECONDS for n in (2, 1))
        row("idle, during the daily scan, % of a core", f"{100 * idle:.2f}")
        row("  a follower without these packs", f"{100 * other:.2f}")

        # The erasure causes a snapshot.
        leader = Connection(nodes[0])
        leader.send("DELETE", f"{room}/1?username=ann")
        cpu, wall = longest_step(node, last_pack)
        row("longest step while saving and freeing, ms", f"{1e3 * cpu:.1f}")
        row("  longest wait for an answer, ms", f"{1e3 * wall:.1f}")
        row("resident memory, and its peak, MB", f"{memory([node], 'VmRSS')}, {memory([node])}")
    if idle >= 0.01 or cpu >= 0.05:
        sys.exit("missed: under 1% of a core, and under 50 ms")


if __name__ == "__main__":
    main()
