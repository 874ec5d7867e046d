#!/usr/bin/env python3
"""Splits the latency of a lone blocking send between the library, the cluster and the disk.

It alternates between short runs of each step, and prints the medians. It needs clients/python in
PYTHONPATH. `make bench-peers PART=lean` runs it.
"""

import argparse
import contextlib
import functools
import http.client
import importlib
import json
import os
import socket
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bench_builds import library_process

RUN_LENGTH = 50
#: About the size of a send in the log.
RECORD = bytes(128)

#: Makes one run, and returns its latencies.
Run = Callable[[], list[float]]


def timed(step: Callable[[], object]) -> Run:
    def latency() -> float:
        started_at = time.perf_counter()
        step()
        return time.perf_counter() - started_at

    return lambda: [latency() for _ in range(RUN_LENGTH)]


@functools.cache
def client(node: str) -> Any:
    return importlib.import_module("parley").Parley(node)


def send_with_library(node: str) -> list[float]:
    parley = client(node)
    return timed(lambda: parley.send("lone", {"n": 1}))()


@contextlib.contextmanager
def library_sends(node: str, library: str | None = None) -> Iterator[Run]:
    with library_process(library) as process:
        yield lambda: process.submit(send_with_library, node).result()


@contextlib.contextmanager
def http_sends(node: str) -> Iterator[Run]:
    def send() -> object:
        target, body = f"/queue/lone?dedup={os.urandom(16).hex()}", json.dumps({"n": 1}).encode()
        connection.request("POST", target, body, {"Content-Type": "application/json"})
        return json.load(connection.getresponse())["id"]

    with contextlib.closing(http.client.HTTPConnection(node)) as connection:
        yield timed(send)


@contextlib.contextmanager
def socket_sends(node: str) -> Iterator[Run]:
    """Leaves out nearly all of the client's time, by not parsing the response."""

    def send() -> None:
        head = f"POST /queue/lone?dedup={os.urandom(16).hex()} HTTP/1.1\r\nHost: {node}\r\n"
        connection.sendall(head.encode() + b'Content-Length: 7\r\n\r\n{"n":1}')
        # A node writes a short response at once.
        if not (response := connection.recv(4096)).startswith(b"HTTP/1.1 200"):
            raise RuntimeError(f"The send has failed: {response!r}")

    host, _, port = node.rpartition(":")
    with socket.create_connection((host, int(port))) as connection:
        yield timed(send)


@contextlib.contextmanager
def syncs(directory: str, files: int) -> Iterator[Run]:
    def run(_: int) -> list[float]:
        def append() -> None:
            file.write(RECORD)
            os.fdatasync(file)

        with tempfile.NamedTemporaryFile(buffering=0, dir=directory) as file:
            return timed(append)()

    with ThreadPoolExecutor(files) as threads:
        yield lambda: [each for latencies in threads.map(run, range(files)) for each in latencies]


def roles(nodes: str) -> dict[str, str]:
    return {client(node).call("cluster.get")["role"]: node for node in nodes.split(",")}


def report(latencies: dict[str, list[float]]) -> None:
    medians = {title: statistics.median(values) for title, values in latencies.items()}
    print(f"{'A lone blocking send':36}{'p50 ms':>10}{'p99 ms':>10}")
    for title, seconds in medians.items():
        p99 = statistics.quantiles(latencies[title], n=100)[-1]
        print(f"{title:36}{seconds * 1e3:10.3f}{p99 * 1e3:10.3f}")
    library, plain, _, bare, one, three, *other = medians.values()
    print(f"Parley.send takes {library / plain:.2f} times as long as http.client.")
    print(f"That takes {plain / one:.1f} times as long as one sync, {plain / three:.1f} as three.")
    print(f"A bare socket takes {bare / one:.1f} times as long as one sync.")
    extra = library - bare
    print(f"Beyond a bare socket, Parley.send takes {extra * 1e6:.0f} µs, or {extra / bare:.0%}.")
    if other:
        library, _, bare = other
        theirs = library - bare
        print(f"The other build takes {theirs * 1e6:.0f} µs, or {theirs / bare:.0%}.", end=" ")
        print(f"The ratio of the two times is {extra / theirs:.2f}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("directory", help="a directory on the nodes' disk")
    parser.add_argument("--other", help="the HTTP addresses of the nodes of another build")
    parser.add_argument("--other-library", help="the clients/python of that build")
    parser.add_argument("--runs", type=int, default=50)
    arguments = parser.parse_args()
    nodes = roles(arguments.nodes)
    leaders = [leader := nodes["leader"]]
    steps = {
        "Parley.send, to the leader": library_sends(leader),
        "http.client, to the leader": http_sends(leader),
        "http.client, to a follower": http_sends(nodes["follower"]),
        "a bare socket, to the leader": socket_sends(leader),
        "one append and fdatasync": syncs(arguments.directory, 1),
        "the same, three at a time": syncs(arguments.directory, 3),
    }
    if arguments.other:
        leaders.append(other := roles(arguments.other)["leader"])
        steps["Parley.send, to the other leader"] = library_sends(other, arguments.other_library)
        steps["http.client, to the other leader"] = http_sends(other)
        steps["a bare socket, to the other leader"] = socket_sends(other)
    latencies: dict[str, list[float]] = {title: [] for title in steps}
    with contextlib.ExitStack() as stack:
        runs = {title: stack.enter_context(step) for title, step in steps.items()}
        for _ in range(arguments.runs):
            for title, run in runs.items():
                latencies[title] += run()
            for node in leaders:
                client(node).call("queue.purge", "lone")
    report(latencies)


if __name__ == "__main__":
    main()
