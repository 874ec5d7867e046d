#!/usr/bin/env python3
"""Measures uploads and downloads of images, for `make bench-peers PART=images`.

images.sh starts the servers, runs `measure` once for each contender and round, and then `report`.
ROWS selects rows by a regular expression for their titles. SCALE=1 multiplies the number of short
images and the length of the long one.

    Parley   three nodes, with TLS between them. An upload is what the libraries send: a POST with
             an Idempotency-Key and the first MiB, then PATCH requests of 8 MiB. The row "plain tus
             upload" sends an empty POST and one PATCH, as other tus clients do
    Garage   three replicas, with metadata_fsync and data_fsync, and without compression. An upload
             is one S3 PUT with an unsigned body. Its downloads of 1 MiB mostly wait, so their CPU
             time is the fairer comparison. `garage` must be in PATH; conda-forge has it
    nginx    one server with sendfile, which keeps one copy and verifies nothing. An upload is one
             PUT. The client then syncs the file, so nginx's CPU time lacks the sync

- `WORKLOADS` has the sizes and counts. Several clients are spread over the servers. A single one
  moves to the next server in each round, so it uses Parley's leader in every third.
- An upload's CPU time is counted until the servers are idle again, so it includes the third copy.
- No two blocks have the same content, because Garage would store them once.
- A client downloads from the server to which it uploaded, and compares every byte. Parley writes
  large pieces past the page cache, so their first download reads the disk. Garage and nginx find
  theirs in the cache. The second download of a short image fills Parley's own cache, from which the
  repeated ones come.
- The clients acknowledge TCP segments at once, or Garage's small downloads would wait for delayed
  ACKs.
- The load is one Python process. A row says so if that took most of a core, and then its throughput
  is a lower bound.
- The report says whether the processor has SHA instructions, which make hashing much cheaper.

To measure one row for Parley alone:

    make bench-peers PART=images AGAINST=none ROUNDS=1 ROWS='^upload of 50 kB'
"""

import argparse
import contextlib
import json
import os
import re
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench_image_clients import (
    MIB,
    S3,
    Connection,
    Content,
    Download,
    LoadError,
    Store,
    Tus,
    WebDAV,
    download_all,
)

SCALE = float(os.environ.get("SCALE") or 1)
ROWS = re.compile(os.environ.get("ROWS") or ".")
CONTENDERS = ["Parley", "Garage", "nginx", "OTHER_NODE"]
#: The servers are idle once they use less than this share of a core for one interval.
IDLE_CORES, IDLE_INTERVAL_SECONDS, IDLE_TIMEOUT_SECONDS = 0.2, 0.1, 10


class Workload(NamedTuple):
    name: str
    length: int
    images: int
    clients: int
    #: How often the repeated download fetches each image.
    repeats: int
    has_plain_row: bool = False
    is_counted_in_mib: bool = False

    @property
    def operations(self) -> int:
        return self.images * (self.length // MIB if self.is_counted_in_mib else 1)

    def title(self, action: str) -> str:
        return f"{action} of {self.name}" + (", counted in MiB" if self.is_counted_in_mib else "")

    def selects(self, *actions: str) -> bool:
        return any(ROWS.search(self.title(action)) for action in actions)


def scaled(count: int) -> int:
    return max(1, round(count * SCALE))


UPLOAD, PLAIN = "upload", "plain tus upload"
FIRST, SECOND, REPEATED = "first download", "second download", "repeated download"
WORKLOADS = [
    Workload("50 kB, 16 clients", 50_000, 16 * scaled(25), 16, repeats=5, has_plain_row=True),
    Workload("1 MiB", MIB, scaled(64), 1, repeats=3),
    Workload(f"{scaled(256)} MB", scaled(256) * MIB, 1, 1, repeats=1, is_counted_in_mib=True),
]


def selected_titles() -> list[str]:
    return [
        workload.title(action)
        for workload in WORKLOADS
        for action in (UPLOAD, PLAIN, FIRST, SECOND, REPEATED)
        if workload.selects(action) and (action != PLAIN or workload.has_plain_row)
    ]


class Sample(NamedTuple):
    """One row of one contender in one round."""

    title: str
    contender: str
    per_second: float
    server_ms: float
    load_ms: float


#: The paths and contents of the images that each connection has uploaded.
Uploaded = dict[Connection, list[tuple[str, Content]]]


class Run:
    """One round of a contender, whose servers have just started."""

    def __init__(self, contender: str, addresses: list[str], pids: list[int], store: Store) -> None:
        self.contender, self.addresses, self.pids, self.store = contender, addresses, pids, store

    def server_seconds(self) -> float:
        # The clock of clock_getcpuclockid(3). /proc/PID/stat counts in steps of 10 ms, and the
        # files of the threads forget those that have ended.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids)

    def wait_until_idle(self) -> None:
        deadline = time.monotonic() + IDLE_TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            before = self.server_seconds()
            time.sleep(IDLE_INTERVAL_SECONDS)
            if self.server_seconds() - before < IDLE_CORES * IDLE_INTERVAL_SECONDS:
                return
        print(f"{self.contender} stays busy without a load", file=sys.stderr)

    @contextlib.contextmanager
    def measuring(self, workload: Workload, action: str) -> Iterator[None]:
        """Prints a sample if the row is selected. Otherwise the load only prepares another row."""
        server, load, start = self.server_seconds(), time.process_time(), time.monotonic()
        yield
        seconds, load = time.monotonic() - start, time.process_time() - load
        if action in (UPLOAD, PLAIN):
            # A majority acknowledges an upload, but the third copy is part of its cost.
            self.wait_until_idle()
        server = self.server_seconds() - server
        count = workload.operations * (workload.repeats if action == REPEATED else 1)
        if workload.selects(action):
            figures = count / seconds, 1e3 * server / count, 1e3 * load / count
            print(json.dumps(Sample(workload.title(action), self.contender, *figures)), flush=True)

    @contextlib.contextmanager
    def connect(self, clients: int) -> Iterator[list[Connection]]:
        connections = [Connection(self.addresses[n % len(self.addresses)]) for n in range(clients)]
        try:
            yield connections
        finally:
            for connection in connections:
                connection.close()

    @staticmethod
    def upload(store: Store, connections: list[Connection], length: int, images: int) -> Uploaded:
        contents = {
            connection: [Content(length) for _ in range(images // len(connections))]
            for connection in connections
        }

        def upload_each(connection: Connection) -> list[tuple[str, Content]]:
            return [(store.upload(connection, each), each) for each in contents[connection]]

        with ThreadPoolExecutor(len(connections)) as pool:
            return dict(zip(connections, pool.map(upload_each, connections), strict=True))

    def downloads(self, uploaded: Uploaded, repeats: int = 1) -> dict[Connection, list[Download]]:
        """The requests are prepared, so that signing them does not slow Garage's downloads."""
        request = self.store.download_request
        return {
            connection: [Download(request(connection.address, path), c) for path, c in images]
            * repeats
            for connection, images in uploaded.items()
        }

    def warm_up(self) -> None:
        with self.connect(3) as connections:
            for length, images in ((50_000, 12), (2 * MIB, 3)):
                download_all(self.downloads(self.upload(self.store, connections, length, images)))
        self.wait_until_idle()

    def measure(self, workload: Workload) -> None:
        size = workload.length, workload.images
        with self.connect(workload.clients) as connections:
            if workload.selects(UPLOAD, FIRST, SECOND, REPEATED):
                with self.measuring(workload, UPLOAD):
                    uploaded = self.upload(self.store, connections, *size)
            if workload.selects(FIRST, SECOND, REPEATED):
                work = self.downloads(uploaded)
                with self.measuring(workload, FIRST):
                    download_all(work)
            if workload.selects(SECOND, REPEATED):
                with self.measuring(workload, SECOND):
                    download_all(work)
            if workload.selects(REPEATED):
                work = self.downloads(uploaded, workload.repeats)
                with self.measuring(workload, REPEATED):
                    download_all(work)
            if workload.has_plain_row and workload.selects(PLAIN) and isinstance(self.store, Tus):
                with self.measuring(workload, PLAIN):
                    self.upload(Tus.plain(), connections, *size)


def measure(arguments: argparse.Namespace) -> None:
    addresses = arguments.addresses.split(",")
    store: Store
    if arguments.s3:
        store = S3(*arguments.s3)
    elif arguments.webdav:
        store = WebDAV(arguments.webdav)
    else:
        store = Tus.for_library(addresses[0])
        if not store.post_bytes:
            note = f"{arguments.contender} refuses an Idempotency-Key, so its POSTs are empty."
            print(json.dumps(note))
    run = Run(arguments.contender, addresses, arguments.pids, store)
    run.warm_up()
    for workload in WORKLOADS:
        run.measure(workload)


def print_row(title: str, samples: dict[str, list[Sample]]) -> None:
    def medians(contender: str) -> list[float]:
        columns = zip(*(sample[2:] for sample in samples[contender]), strict=True)
        return [statistics.median(column) for column in columns]

    print(title)
    for contender in filter(samples.__contains__, CONTENDERS):
        per_second, server_ms, load_ms = medians(contender)
        rates = [sample.per_second for sample in samples[contender]]
        line = f"  {contender:<26}{per_second:>10.1f}{server_ms:>10.3f}{load_ms:>10.3f}"
        line += f"{f'{min(rates):.0f} to {max(rates):.0f}':>18}"
        if (cores := per_second * load_ms / 1e3) > 0.8:
            line += f"  the load took {100 * cores:.0f} % of a core"
        print(line)
        if contender != "Parley" and "Parley" in samples:
            own = medians("Parley")
            ratios = f"{own[0] / per_second:>10.2f}{own[1] / server_ms:>10.2f}"
            print(f"    {f'Parley / {contender}':<24}{ratios}")


def report(arguments: argparse.Namespace) -> None:
    """The file has a JSON value on each line: a sample, or a string with a note."""
    lines = [json.loads(line) for line in arguments.samples.read_text().splitlines()]
    rows: dict[str, dict[str, list[Sample]]] = defaultdict(lambda: defaultdict(list))
    for sample in (Sample(*line) for line in lines if isinstance(line, list)):
        rows[sample.title][sample.contender].append(sample)
    has_sha = re.search(r"\b(sha_ni|sha2)\b", Path("/proc/cpuinfo").read_text())
    print(f"Images: medians of {arguments.rounds} rounds,", end=" ")
    print(f"on a processor {'with' if has_sha else 'without'} SHA instructions.")
    print("CPU is the time that all servers together took per operation, and load is the clients'.")
    for note in sorted({line for line in lines if isinstance(line, str)}):
        print(note)
    print(f"\n{'':<28}{'per second':>10}{'CPU ms':>10}{'load ms':>10}{'range per second':>18}")
    for title in filter(rows.__contains__, selected_titles()):
        print_row(title, rows[title])


def print_titles(_: argparse.Namespace) -> None:
    for title in selected_titles():
        print(title)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True)

    def command(
        name: str, function: Callable[[argparse.Namespace], None], summary: str
    ) -> argparse.ArgumentParser:
        subparser = commands.add_parser(name, help=summary)
        subparser.set_defaults(function=function)
        return subparser

    command("rows", print_titles, "print the titles of the selected rows")
    options = command("measure", measure, "run one round, and print its samples")
    options.add_argument("contender", choices=CONTENDERS)
    options.add_argument("addresses", help="HOST:PORT,...; a single client uses the first")
    options.add_argument("--pids", type=int, nargs="+", required=True, help="of the servers")
    options.add_argument("--s3", nargs=2, metavar=("KEY_ID", "SECRET"), help="instead of tus")
    options.add_argument("--webdav", metavar="ROOT", help="instead of tus")
    options = command("report", report, "print the medians of a file of samples")
    options.add_argument("samples", type=Path)
    options.add_argument("rounds", type=int)
    arguments = parser.parse_args()
    try:
        arguments.function(arguments)
    except (LoadError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
