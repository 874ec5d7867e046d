#!/usr/bin/env python3
"""Measures the scrub of an idle node, the repair of images, and the removal of a member.

`make bench-node PART=copies` runs this, with the arguments of bench_cluster.py. These variables
select the work:

    ROWS=idle,emptied,removal
    IMAGES=20000     of 10 KB, for `emptied`
    GIGABYTES=2      of history, and as much of images, for `removal`
"""

import contextlib
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench_cluster import Connection, Node, cluster, create_rooms, row, send_operation, until

sys.path.insert(0, str(Path(__file__).parents[2] / "clients/python"))
from parley import Parley, ParleyError

ROWS = set((os.environ.get("ROWS") or "idle,emptied,removal").split(","))
IMAGES = int(os.environ.get("IMAGES") or 20_000)
GIGABYTES = float(os.environ.get("GIGABYTES") or 2)
SENDERS = 16


def client(nodes: list[Node]) -> Parley:
    return Parley(",".join(f"127.0.0.1:{node.port + 2}" for node in nodes))


def upload(nodes: list[Node], count: int, size: int) -> None:
    fields = f"Upload-Length: {size}\r\nContent-Type: application/offset+octet-stream\r\n"

    def send(sender: int) -> None:
        connection, content = Connection(nodes[0]), os.urandom(size)
        for _ in range(sender, count, SENDERS):
            connection.send("POST", "/images", content, fields)
            status, reply = connection.receive()
            if status != 201:
                raise RuntimeError(f"{status}: {reply!r}")

    with ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(send, range(SENDERS)))
    until(lambda: not nodes[0].get("/cluster")["missing_images"], "all copies")


@contextlib.contextmanager
def load(name: str, *calls: Callable[[], object]) -> Iterator[None]:
    """Repeats each call in a thread of its own, and reports on them."""
    stopping, seconds, errors = threading.Event(), list[float](), list[ParleyError]()

    def repeat(call: Callable[[], object]) -> None:
        while not stopping.wait(0.01):
            start = time.monotonic()
            try:
                call()
            except ParleyError as error:
                errors.append(error)
            seconds.append(time.monotonic() - start)

    with ThreadPoolExecutor(len(calls)) as pool:
        running = [pool.submit(repeat, call) for call in calls]
        try:
            yield
        finally:
            stopping.set()
    for each in running:
        each.result()
    row(f"  {name}: calls, failed, slowest s", f"{len(seconds)}, {len(errors)}, {max(seconds):.2f}")
    for error in errors[:3]:
        print(f"    {error!r}")


def idle_milliseconds(nodes: list[Node]) -> float:
    def spent() -> int:
        files = (f for n in nodes for f in Path(f"/proc/{n.process.pid}/task").glob("*/schedstat"))
        return sum(int(file.read_text().split()[0]) for file in files)

    time.sleep(5)
    before = spent()
    time.sleep(20)
    return (spent() - before) / 1e6


def measure_idle() -> None:
    with cluster() as nodes:
        without = idle_milliseconds(nodes)
        upload(nodes, 3, 1 << 20)
        with_images = idle_milliseconds(nodes)
    row("idle CPU time in 20 s, ms: no image, three", f"{without:.0f}, {with_images:.0f}")
    row("  ratio", f"{with_images / without:.2f}")


def measure_emptied() -> None:
    with cluster() as nodes, client(nodes[2:]) as parley:
        upload(nodes, IMAGES - 1, 10_000)
        image, node = parley.upload(os.urandom(10_000), "a.png"), nodes[2]
        images, deleted = node.directory / "images", node.directory / "deleted"

        def found() -> int:
            metrics = node.get("/metrics")
            return int(metrics["damaged_images"] + metrics["image_repairs_total"])

        def refill(name: str, prepare: Callable[[], None], is_loaded: bool = False) -> float:
            prepare()
            start, before = time.monotonic(), node.get("/metrics")["image_repairs_total"]
            until(lambda: found() - before >= IMAGES, "the report")
            row(f"{name}: reported, s", f"{time.monotonic() - start:.1f}")
            calls = [lambda: parley.download(image), lambda: parley.send("jobs", {})]
            with load("at that node", *calls) if is_loaded else contextlib.nullcontext():
                until(lambda: not node.get("/metrics")["damaged_images"], "the repairs")
                until(lambda: not node.get("/cluster")["missing_images"], "the log")
            row("  whole again, s", f"{(seconds := time.monotonic() - start):.1f}")
            shutil.rmtree(deleted)
            return seconds

        def empty() -> None:
            images.rename(deleted)
            images.mkdir()
            # Without its mark, the directory would count as a missing volume.
            (deleted / ".cluster").rename(images / ".cluster")

        def restart() -> None:
            node.kill()
            empty()
            node.start()
            until(node.is_ready, "the restart")

        running = refill(f"{IMAGES} images deleted while it runs", empty)
        row("  ratio to a restart", f"{running / refill('deleted while it is down', restart):.2f}")
        refill("deleted under load", empty, is_loaded=True)


def fill_history(node: Node) -> None:
    rooms = create_rooms([Connection(node) for _ in range(4)], range(4))

    def send(room: str) -> None:
        connection = Connection(node)
        for _ in range(round(GIGABYTES * 1e9 / 4 / 400_000)):
            connection.bulk([send_operation(room, os.urandom(2_000).hex()) for _ in range(100)])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(send, rooms))


def drop_cached_pages(node: Node) -> None:
    for path in [*node.directory.glob("pack-*"), *node.directory.glob("images/.*.image")]:
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure_removal() -> None:
    # The client begins with the member that leaves, which is the leader.
    with cluster(STATE_LIMIT="128M", HISTORY_BYTES="0", HISTORY_COUNT="0") as nodes:
        fill_history(nodes[0])
        upload(nodes, round(GIGABYTES * 1_000), 1_000_000)
        row("history in packs, MB", f"{nodes[1].get('/metrics')['state_disk_bytes'] / 1e6:.0f}")
        for node in nodes:
            drop_cached_pages(node)
        with client(nodes) as parley:
            room, content = parley.room("live", "ann", create=True), os.urandom(100_000)
            calls = [
                lambda: room.send("hello"),
                lambda: parley.send("jobs", {}),
                lambda: parley.download(parley.upload(content, "a.png")),
            ]
            with load("during the removal", *calls):
                start = time.monotonic()
                command = nodes[1].command("cluster", "remove", nodes[0].name)
                subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
                row("removal of the leader, s", f"{time.monotonic() - start:.1f}")
                nodes[0].process.wait()


for title, measure in [
    ("idle", measure_idle),
    ("emptied", measure_emptied),
    ("removal", measure_removal),
]:
    if title in ROWS:
        measure()
