#!/usr/bin/env python3
"""Measures deleting, editing, repair and backups on three nodes, each on an ext4 disk of its own.

`make bench-node PART=storage` runs this, with the arguments of bench_cluster.py. It needs root for
the loop devices, and exits with 1 if a goal is missed. These variables select the work:

    ROWS=restic,repair,erase,edits   the first three share one history
    GIGABYTES=2      of 1 KB messages in 100 rooms
    ANSWERS=200000   of 2 KB, each edited five times
    AWAIT_PURGE=0    1 waits up to 30 minutes for old text to leave the files; 0 restarts the nodes,
                     which makes that due at once

The goals are for the default sizes. With less history, the snapshot and the log take a larger share
of each backup, and of the free space.
"""

import contextlib
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench_cluster import (
    BULK_SIZE,
    PROGRAMS,
    WORK,
    Connection,
    FullError,
    Node,
    cluster,
    create_rooms,
    phase,
    proc,
    replace,
    report_size,
    row,
    send_operation,
    until,
)

ALL_ROWS = "restic,repair,erase,edits"
ROWS = set((os.environ.get("ROWS") or ALL_ROWS).split(","))
GIGABYTES = float(os.environ.get("GIGABYTES") or 2)
ANSWERS = int(os.environ.get("ANSWERS") or 200_000)
AWAIT_PURGE = os.environ.get("AWAIT_PURGE") == "1"
SENDERS = 4
#: Is part of every text that is later deleted or replaced.
MARKER = "outdated-text"
missed: list[str] = []


def goal(name: str, value: str, is_met: bool) -> None:
    row(name, value if is_met else f"{value}  MISSED")
    if not is_met:
        missed.append(name.strip())


def run(*command: object) -> None:
    subprocess.run(list(map(str, command)), check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def cluster_on_ext4(size: float, state_limit: str) -> Iterator[list[Node]]:
    with contextlib.ExitStack() as stack:
        for number in (1, 2, 3):
            image, directory = WORK / f"disk{number}.img", WORK / f"disk{number}"
            directory.mkdir(exist_ok=True)
            run("truncate", "--size", int(size), image)
            run("mkfs.ext4", "-q", "-m", 0, "-T", "default", image)
            run("mount", "-o", "loop", image, directory)
            stack.callback(run, "umount", directory)
            image.unlink()
        with cluster(STATE_LIMIT=state_limit, HISTORY_COUNT="0", HISTORY_BYTES="0") as nodes:
            yield nodes


def text(size: int, prefix: str = "") -> str:
    """No two texts are equal, so restic cannot deduplicate within a backup."""
    return prefix + secrets.token_hex((size - len(prefix)) // 2)


def send_marked(connection: Connection, rooms: list[str], size: int) -> list[str]:
    """Sends a message by eve to each room, and returns their paths."""
    sends = [send_operation(room, text(size, MARKER), "eve") for room in rooms]
    responses = [r for reply in connection.bulk(sends) for r in json.loads(reply)["responses"]]
    sent = [response["body"] for response in responses if response["status"] < 300]
    return [f"/rooms/{each['room_id']}/messages/{each['sequence_number']}" for each in sent]


def edit_operation(path: str, content: str) -> bytes:
    return send_operation(path, content, "eve", "PATCH")


def fill(node: Node, rooms: list[str], gigabytes: float) -> list[str]:
    """Returns the paths of eve's messages. She sends one in 51, and so is in every block."""

    def send(sender: int) -> list[str]:
        connection, own, paths = Connection(node), rooms[sender::SENDERS], []
        for _ in range(max(1, round(gigabytes * 1e6 / 51 / len(rooms)))):
            for _ in range(5):
                connection.bulk([send_operation(room, text(1_000)) for room in own * 10])
            paths += send_marked(connection, own, 1_000)
        return paths

    with ThreadPoolExecutor(SENDERS) as pool:
        return [path for paths in pool.map(send, range(SENDERS)) for path in paths]


def measure_restic(nodes: list[Node], rooms: list[str]) -> list[str]:
    """The two backups come from different nodes, as they may after an election."""
    repository = WORK / "restic"
    environment = {
        "PATH": f"{PROGRAMS.resolve()}:{os.environ['PATH']}",
        "RESTIC_REPOSITORY": str(repository),
        "RESTIC_PASSWORD": "bench",
        "RESTIC_CACHE_DIR": str(WORK / "restic-cache"),
    }

    def back_up(name: str, node: Node) -> int:
        environment["PARLEY_HTTP_NODES"] = f"127.0.0.1:{node.port + 2}"
        script = Path(__file__).parents[2] / "deployment/systemd/parley-backup"
        with phase(name, nodes):
            subprocess.run([script], env=environment, check=True, stdout=subprocess.DEVNULL)
        return sum(file.stat().st_size for file in repository.rglob("*") if file.is_file())

    subprocess.run(["restic", "init", "--quiet"], env=environment, check=True)
    first = back_up("first backup to restic", nodes[1])
    paths = fill(nodes[0], rooms, GIGABYTES / 100)
    second = back_up("second backup, after 1% more messages", nodes[2])
    row("  the repository after each, MB", f"{first / 1e6:.0f}, {second / 1e6:.0f}")
    goal("  growth (at most 15%)", f"{second / first - 1:.1%}", second <= first * 1.15)
    shutil.rmtree(repository)
    return paths


def measure_repair(nodes: list[Node]) -> None:
    follower = nodes[2]
    catch_up = replace(nodes)
    stored = follower.get("/metrics")["state_disk_bytes"]
    for pack in list(follower.directory.glob("pack-*")):
        pack.unlink(missing_ok=True)
    start = time.monotonic()
    until(lambda: follower.get("/metrics")["damaged_blocks"] > 0, "the report of the damage")
    reported = time.monotonic() - start
    goal("all its packs deleted: reported, s (at most 60)", f"{reported:.1f}", reported <= 60)

    def is_repaired() -> bool:
        # The gauge counts only the damage that the node has found so far.
        with contextlib.suppress(FileNotFoundError):
            size = sum(pack.stat().st_blocks * 512 for pack in follower.directory.glob("pack-*"))
            return bool(size >= 0.98 * stored and not follower.get("/metrics")["damaged_blocks"])
        return False

    until(is_repaired, "the repair")
    seconds = time.monotonic() - start - reported
    goal("  repaired, s (at most twice the catch-up)", f"{seconds:.1f}", seconds <= 2 * catch_up)


def files_with_marker(nodes: list[Node]) -> int:
    # Directories change during the search, and a file that is gone is no error.
    command = ["grep", "-rlsF", MARKER, *(str(node.directory) for node in nodes)]
    return len(subprocess.run(command, env={"LC_ALL": "C"}, capture_output=True).stdout.split())


def search_for_old_text(nodes: list[Node]) -> None:
    start = time.monotonic()
    for node in [] if AWAIT_PURGE else nodes:
        node.kill()
        node.start()
        until(node.is_ready, "the restart")
    deadline = time.monotonic() + 120 + 1_800 * AWAIT_PURGE
    while (count := files_with_marker(nodes)) and time.monotonic() < deadline:
        time.sleep(30 if AWAIT_PURGE else 2)
    when = f"after {'' if AWAIT_PURGE else 'a restart and '}{time.monotonic() - start:.0f} s"
    goal("  files with deleted or replaced text", f"{count}, {when}", count == 0)
    with subprocess.Popen(nodes[0].command("backup", "-"), stdout=subprocess.PIPE) as backup:
        grep = ["grep", "-acF", MARKER]
        found = subprocess.run(grep, env={"LC_ALL": "C"}, stdin=backup.stdout, capture_output=True)
    if backup.returncode:
        sys.exit("the backup has failed")
    goal("  matches in a new backup", str(int(found.stdout)), int(found.stdout) == 0)


def measure_erasure(nodes: list[Node], rooms: list[str], paths: list[str]) -> None:
    assert files_with_marker(nodes[:1]), "the search must find the text while it exists"
    for node in nodes:
        disk = shutil.disk_usage(node.directory)
        if (excess := disk.free - disk.total // 5) > 0:
            run("fallocate", "--length", excess, node.directory.parent / "filler")
    disks = [shutil.disk_usage(node.directory) for node in nodes]
    row("disks in use", ", ".join(f"{1 - disk.free / disk.total:.0%}" for disk in disks))
    # A few messages are edited instead, so that the search also covers text replaced in packs.
    operations = [edit_operation(path, "edited") for path in paths[:25]]
    operations += [b'{"method":"DELETE","path":"%b?username=eve"}' % p.encode() for p in paths[25:]]

    def erase() -> None:
        connection = Connection(nodes[0])
        for first in range(0, len(operations), BULK_SIZE):
            connection.bulk(operations[first : first + BULK_SIZE])

    other, statuses, longest = Connection(nodes[1]), Counter[int](), 0.0
    with phase(f"erasing {len(paths):,} messages", nodes), ThreadPoolExecutor(1) as pool:
        erasure = pool.submit(erase)
        while not erasure.done():
            start = time.monotonic()
            other.send("POST", rooms[0], b'{"username":"ben","content":"Hello"}')
            statuses[other.receive()[0]] += 1
            longest = max(longest, time.monotonic() - start)
            time.sleep(0.02)
        erasure.result()
    peak = max(proc(f"{node.process.pid}/status", "VmHWM") for node in nodes) * 1024 / 1e6
    goal("  the highest of those (at most 300)", f"{peak:.0f}", peak <= 300)
    goal("  another client's sends, by status", str(dict(statuses)), max(statuses) < 300)
    row("  the slowest of those, ms", f"{longest * 1e3:.0f}")
    report_size(nodes[2])
    search_for_old_text(nodes)


def measure_edits(nodes: list[Node], rooms: list[str]) -> None:
    finished: list[int] = []

    def stream(sender: int) -> None:
        connection = Connection(nodes[0])
        for first in range(sender * len(rooms), ANSWERS, SENDERS * len(rooms)):
            paths = send_marked(connection, rooms[: ANSWERS - first], 100)
            for size in range(400, 2_001, 400):
                prefix = MARKER if size < 2_000 else ""
                connection.bulk([edit_operation(path, text(size, prefix)) for path in paths])
            finished.append(len(paths))

    with phase("load", nodes), contextlib.suppress(FullError), ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(stream, range(SENDERS)))
    goal("  answers that fit", f"{sum(finished):,}", sum(finished) == ANSWERS)
    report_size(nodes[2])
    if sum(finished) == ANSWERS:
        search_for_old_text(nodes)


def hundred_rooms(node: Node) -> list[str]:
    return create_rooms([Connection(node) for _ in range(100)], range(100))


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if not ROWS.issubset(ALL_ROWS.split(",")):
        sys.exit(f"ROWS must be some of {ALL_ROWS}")
    if os.geteuid():
        sys.exit("mounting the disks needs root")
    history_disk, edits_disk = GIGABYTES * 1.25e9 + 0.7e9, ANSWERS * 6e3 + 0.7e9
    if (needed := 4 * max(history_disk, edits_disk)) > shutil.disk_usage(WORK).free:
        sys.exit(f"{WORK} needs {needed / 1e9:.0f} GB free: lower GIGABYTES or ANSWERS")
    if ROWS - {"edits"}:
        print(f"{GIGABYTES:g} GB of 1 KB messages in 100 rooms, STATE_LIMIT=128M", flush=True)
        with cluster_on_ext4(history_disk, "128M") as nodes:
            rooms = hundred_rooms(nodes[0])
            with phase("load", nodes):
                paths = fill(nodes[0], rooms, GIGABYTES)
            report_size(nodes[2])
            if "restic" in ROWS:
                paths += measure_restic(nodes, rooms)
            if "repair" in ROWS:
                measure_repair(nodes)
            if "erase" in ROWS:
                measure_erasure(nodes, rooms, paths)
    if "edits" in ROWS:
        print(f"{ANSWERS:,} answers of 2 KB, each edited five times, STATE_LIMIT=64M", flush=True)
        with cluster_on_ext4(edits_disk, "64M") as nodes:
            measure_edits(nodes, hundred_rooms(nodes[0]))
    if missed:
        sys.exit(f"missed: {'; '.join(missed)}")


if __name__ == "__main__":
    main()
