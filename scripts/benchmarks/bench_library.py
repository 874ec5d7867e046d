#!/usr/bin/env python3
"""Compares the Python library with BullMQ's: concurrent sends, a worker, and a lone send.

It alternates between the two, and prints the medians of the rounds. It needs the packages in
requirements.txt, and clients/python in PYTHONPATH. `make bench-peers` runs it.
"""

import argparse
import asyncio
import importlib
import statistics
import time
import uuid
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from parley import AsyncParley

JOBS = 4_000
CONCURRENCY = 32
LONE_SENDS = 200
ROUND_SECONDS = 120

Send = Callable[[int], Awaitable[object]]


class Sample(NamedTuple):
    per_second: float
    #: Of this process, with all its threads.
    cpu_microseconds: float


class Round(NamedTuple):
    send: Sample
    work: Sample
    lone: Sample


class Counter:
    """A handler that notices when it has seen every job."""

    def __init__(self) -> None:
        self.done = asyncio.Event()
        self._seen: set[int] = set()

    async def handle(self, job: Any, *_: object) -> None:
        self._seen.add(job.data["n"])
        if len(self._seen) == JOBS:
            self.done.set()


async def measure(work: Awaitable[object]) -> Sample:
    started_at, cpu = time.perf_counter(), time.process_time()
    await work
    seconds = time.perf_counter() - started_at
    return Sample(JOBS / seconds, (time.process_time() - cpu) / JOBS * 1e6)


async def send_concurrently(send: Send) -> None:
    async def sender(first: int) -> None:
        for number in range(first, JOBS, CONCURRENCY):
            await send(number)

    await asyncio.gather(*map(sender, range(CONCURRENCY)))


async def measure_lone(send: Send) -> Sample:
    """The rate is the inverse of the median latency."""
    latencies, cpu = [], time.process_time()
    for number in range(LONE_SENDS):
        started_at = time.perf_counter()
        await send(number)
        latencies.append(time.perf_counter() - started_at)
    return Sample(1 / statistics.median(latencies), (time.process_time() - cpu) / LONE_SENDS * 1e6)


async def run_parley(nodes: str) -> Round:
    queue, counter = uuid.uuid4().hex, Counter()
    async with AsyncParley(nodes) as parley:

        def send(number: int) -> Awaitable[object]:
            return parley.send(queue, {"n": number})

        sent = await measure(send_concurrently(send))
        work = parley.work(queue, counter.handle, concurrency=CONCURRENCY, stop=counter.done)
        worked, _ = await asyncio.gather(measure(counter.done.wait()), work)
        lone = await measure_lone(send)
        await parley.call("queue.purge", queue)
    return Round(sent, worked, lone)


async def run_bullmq(port: int) -> Round:
    # It has no type annotations, and only this script needs it.
    bullmq = importlib.import_module("bullmq")
    name, counter = uuid.uuid4().hex, Counter()
    options = {"connection": f"redis://127.0.0.1:{port}"}
    queue = bullmq.Queue(name, options)

    def send(number: int) -> Any:
        return queue.add("job", {"n": number}, {"removeOnComplete": True})

    sent = await measure(send_concurrently(send))
    worker = bullmq.Worker(name, counter.handle, {**options, "concurrency": CONCURRENCY})
    worked = await measure(counter.done.wait())
    await worker.close(force=True)
    lone = await measure_lone(send)
    await queue.obliterate(force=True)
    await queue.close()
    return Round(sent, worked, lone)


def median(rounds: list[Round], index: int) -> Sample:
    rates, times = zip(*(each[index] for each in rounds), strict=True)
    return Sample(statistics.median(rates), statistics.median(times))


def report(ours: list[Round], theirs: list[Round]) -> None:
    titles = [f"{CONCURRENCY} concurrent sends", f"worker, {CONCURRENCY} handlers", "a lone send"]
    print(f"{'Python':22}{'Parley':>10}{'CPU/job':>10}{'BullMQ':>12}{'CPU/job':>10}{'ratio':>8}")
    for index, title in enumerate(titles):
        parley, bullmq = median(ours, index), median(theirs, index)
        is_latency = Round._fields[index] == "lone"
        cells = [
            (f"{1e3 / rate:.2f} ms" if is_latency else f"{rate:,.0f}/s").rjust(10)
            + f"{cpu:7,.0f} µs"
            for rate, cpu in (parley, bullmq)
        ]
        print(f"{title:22}{'  '.join(cells)}{parley.per_second / bullmq.per_second:8.2f}")


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis_port", type=int, help="the port of Redis at 127.0.0.1")
    parser.add_argument("rounds", type=int, nargs="?", default=5)
    arguments = parser.parse_args()
    nodes = arguments.nodes.split(",")
    ours, theirs = [], []
    for number in range(arguments.rounds):
        # Each round uses another node, because it matters whether that is the leader.
        ours.append(await asyncio.wait_for(run_parley(nodes[number % len(nodes)]), ROUND_SECONDS))
        theirs.append(await asyncio.wait_for(run_bullmq(arguments.redis_port), ROUND_SECONDS))
    report(ours, theirs)


if __name__ == "__main__":
    asyncio.run(main())
