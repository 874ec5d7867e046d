#!/usr/bin/env python3
"""Compares pages of jobs and `parley export` with the build of OTHER_NODE, in ROUNDS=5.

`make bench-node PART=jobs` runs this, with the arguments of bench_cluster.py. The other build's
`parley` must be beside its node. Each build gets a cluster with JOBS=100000 jobs and as many
messages, all of 200 bytes, and with a private room for every hundred jobs.

It prints the CPU time of a page of jobs and the time of an export, and checks that both builds
write the same bytes.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

from bench_cluster import (
    BULK_SIZE,
    WORK,
    Connection,
    Node,
    cluster,
    row,
    send_operation,
    wait_until_applied,
)

JOBS = int(os.environ.get("JOBS") or 100_000)
ROUNDS = int(os.environ.get("ROUNDS") or 5)
OTHER = Path(os.environ.get("OTHER_NODE") or sys.exit("OTHER_NODE must name a parley-node"))
READERS, PAGES = 16, min(1_600, JOBS // 10)
EXPORT = WORK / "export"
Figures = dict[str, float]


def fill(nodes: list[Node]) -> None:
    connection = Connection(nodes[0])

    def create_room(name: str, **options: object) -> str:
        body = json.dumps({"room_name": name, "creator_id": "ann", **options}).encode()
        return f"/rooms/{json.loads(connection.call('POST', '/rooms', body))['room_id']}/messages"

    texts = [f"{number:0200}" for number in range(JOBS)]
    job = b'{"method":"POST","path":"/queue/q?attempts=5","body":{"text": "%b"}}'
    rooms = [create_room(f"r{n}", private=True, users=["ann"]) for n in range(JOBS // 100)]
    large = create_room("large")
    operations = [job % text.encode() for text in texts]
    operations += [send_operation(large, text) for text in texts]
    operations += [send_operation(room, texts[0]) for room in rooms]
    for start in range(0, len(operations), BULK_SIZE):
        connection.bulk(operations[start : start + BULK_SIZE])
    wait_until_applied(nodes)


def cpu_time(nodes: list[Node]) -> float:
    """In seconds, from the CPU clocks of the processes."""
    return sum(time.clock_gettime(~node.process.pid << 3 | 2) for node in nodes)


def without_ages(text: bytes) -> bytes:
    return re.sub(rb'"age":[0-9.]+', b"", text)


def read_pages(nodes: list[Node]) -> Figures:
    connections = [Connection(nodes[0]) for _ in range(READERS)]
    figures = {}
    for title, step in ("the first page", 0), ("any page", 7_919):
        before, batches = cpu_time(nodes), range(0, PAGES, READERS)
        for first in batches:
            for number, connection in enumerate(connections, first):
                after = number * step % (JOBS - 100)
                connection.send("GET", f"/queue/q/messages?limit=100&after={after}")
            for connection in connections:
                status, page = connection.receive()
                if status != 200 or page.count(b'"message":{"text"') != 100:
                    sys.exit(f"a page does not have 100 jobs: {page[:200]!r}")
        each = (cpu_time(nodes) - before) / (len(batches) * READERS)
        figures[f"CPU time of {title} of 100 jobs, µs"] = each * 1e6
    return figures


def export(nodes: list[Node], program: Path | None = None) -> Figures:
    shutil.rmtree(EXPORT, ignore_errors=True)
    own, *arguments = nodes[0].command("export", str(EXPORT), "--json")
    start, command, before = time.monotonic(), sum(os.times()[2:4]), cpu_time(nodes)
    done = subprocess.run([program or own, *arguments], check=True, capture_output=True)
    figures = {
        "export, s": time.monotonic() - start,
        "  CPU time of the command, s": sum(os.times()[2:4]) - command,
        "  CPU time of the nodes, s": cpu_time(nodes) - before,
    }
    manifest = json.loads(done.stdout)
    if (manifest["jobs"], manifest["messages"]) != (JOBS, JOBS + JOBS // 100):
        sys.exit(f"the export is incomplete: {manifest}")
    return figures


def check_equality(own: list[Node], other: list[Node]) -> None:
    """Both commands write the same files, and both nodes the same page."""
    files = []
    for program in None, OTHER.with_name("parley"):
        export(own, program)
        files.append(
            {path.name: without_ages(path.read_bytes()) for path in EXPORT.glob("*.jsonl")}
        )
    if files[0] != files[1]:
        sys.exit("the two commands export different files")
    pages = [
        Connection(each[0]).call("GET", "/queue/q/messages?limit=100") for each in (own, other)
    ]
    if without_ages(pages[0]) != without_ages(pages[1]):
        sys.exit("the two nodes send different pages")


def compare(measure: Callable[[list[Node]], Figures], own: list[Node], other: list[Node]) -> None:
    rounds = [(measure(own), measure(other)) for _ in range(ROUNDS)]
    for title in rounds[0][0]:
        ours, theirs = ([pair[side][title] for pair in rounds] for side in (0, 1))
        ratio = median(a / b for a, b in zip(ours, theirs, strict=True))
        row(title, f"{median(ours):8.2f}{median(theirs):10.2f}{ratio:8.2f}")


def main() -> None:
    limits = {"HISTORY_COUNT": "0", "HISTORY_BYTES": "0"}
    with cluster(**limits) as own, cluster(OTHER, **limits) as other:
        fill(own)
        fill(other)
        check_equality(own, other)
        row("", f"{'own':>8}{'other':>10}{'ratio':>8}")
        compare(read_pages, own, other)
        compare(export, own, other)


main()
