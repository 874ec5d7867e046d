#!/usr/bin/env python3
"""Exports GIGABYTES=2 of messages and attachments, loads them into SQLite, and compares them.

`make bench-node PART=export` runs this, with the arguments of bench_cluster.py, and exits with 1 if
the export differs from the cluster or needs 150 MB of memory. Half of the data is messages of 1 KB,
a quarter is one attachment, and the rest is attachments of 1 MB.
"""

import hashlib
import json
import os
import re
import secrets
import sqlite3
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from bench_cluster import (
    BULK_SIZE,
    WORK,
    Connection,
    Node,
    cluster,
    create_rooms,
    proc,
    row,
    send_operation,
)

BYTES = int(float(os.environ.get("GIGABYTES") or 2) * 1e9)
MESSAGES, ROOMS = BYTES // 2 // 1_000, 100
GOAL = 150e6
GUIDE = Path(__file__).parents[2] / "docs/operating/Backups.md"
#: The name that the guide's commands expect.
EXPORT = WORK / "everything"


def digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def attach(node: Node, room: str, name: str, length: int) -> str:
    """Returns the digest of the random content."""
    path = WORK / name
    with path.open("wb") as file:
        for start in range(0, length, 1 << 20):
            file.write(os.urandom(min(1 << 20, length - start)))
    command = node.command("images", "send-image", str(path), "--room", room.split("/")[2])
    subprocess.run(command, check=True, capture_output=True)
    result = digest(path)
    path.unlink()
    return result


def fill(node: Node) -> tuple[list[str], dict[str, str]]:
    """Returns the paths of the histories, and the digest of each attachment by its name."""
    connection = Connection(node)
    rooms = create_rooms([Connection(node) for _ in range(ROOMS)], range(ROOMS))
    for first in range(0, MESSAGES, BULK_SIZE):
        numbers = range(first, min(first + BULK_SIZE, MESSAGES))
        texts = [f'\\"é\\"\\t{secrets.token_hex(496)}\\n' for _ in numbers]
        room = rooms[first // BULK_SIZE % ROOMS]
        connection.bulk([send_operation(room, text) for text in texts])
    lengths = [BYTES // 4] + [1_000_000] * (BYTES // 4 // 1_000_000)
    return rooms, {
        f"{number}.bin": attach(node, rooms[number % ROOMS], f"{number}.bin", length)
        for number, length in enumerate(lengths)
    }


def export(node: Node) -> int:
    """Returns the peak memory in bytes."""
    start, peak = time.monotonic(), 0
    with subprocess.Popen(node.command("export", str(EXPORT))) as process:
        # ru_maxrss would include the memory of this process.
        while process.poll() is None:
            peak = max(peak, proc(f"{process.pid}/status", "VmHWM") * 1024)
            time.sleep(0.005)
    if process.returncode:
        sys.exit("the export has failed")
    row("export, s", f"{time.monotonic() - start:.1f}")
    row("  peak resident memory of parley export, MB", f"{peak / 1e6:.0f}")
    return peak


def load() -> sqlite3.Connection:
    blocks = re.findall(r"```sh\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    [commands] = [block for block in blocks if ".import" in block]
    start = time.monotonic()
    subprocess.run(["bash", "-ec", commands], cwd=WORK, check=True)
    row("load into SQLite, s", f"{time.monotonic() - start:.1f}")
    return sqlite3.connect(WORK / "parley.db")


def history(node: Node, path: str) -> list[Any]:
    messages: list[Any] = []
    while page := node.get(f"{path}?limit=200&after={len(messages)}")["messages"]:
        messages += page
    return messages


def compare(
    database: sqlite3.Connection, node: Node, rooms: list[str], digests: dict[str, str]
) -> None:
    query = """SELECT json FROM messages WHERE json ->> 'room_id' = ?
        ORDER BY json ->> 'sequence_number'"""
    for path in rooms:
        lines = database.execute(query, [path.split("/")[2]])
        if [json.loads(line) for [line] in lines] != history(node, path):
            sys.exit(f"the export differs from {path}")
    for table, count in [("rooms", ROOMS), ("messages", MESSAGES), ("images", len(digests))]:
        if database.execute(f"SELECT count(*) FROM {table}").fetchone() != (count,):
            sys.exit(f"the export does not have {count} {table}")
    files = database.execute("SELECT json ->> 'name', json ->> 'file' FROM images")
    if {name: digest(EXPORT / file) for name, file in files} != digests:
        sys.exit("the exported attachments differ from the uploaded ones")
    row("equal to the cluster: messages, attachments", f"{MESSAGES}, {len(digests)}")


def main() -> None:
    with cluster(HISTORY_COUNT="0", HISTORY_BYTES="0") as nodes:
        rooms, digests = fill(nodes[0])
        peak = export(nodes[0])
        compare(load(), nodes[0], rooms, digests)
    if peak >= GOAL:
        sys.exit(f"the export has needed more than {GOAL / 1e6:.0f} MB")


main()
