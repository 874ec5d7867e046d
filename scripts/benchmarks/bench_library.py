#!/usr/bin/env python3
"""Compares the Python library with BullMQ's: concurrent sends, a worker, and a lone send.

It alternates between them, and prints the medians of the rounds. Parley's clients have the
addresses of all nodes, and a round has one turn with each as the client's own node. It needs the
packages in requirements.txt, and clients/python in PYTHONPATH. `make bench-peers` runs it.

There are 32 concurrent sends, or 32 handlers. BullMQ uses one Redis that syncs every write. The CPU
time is that of the client's process, with all its threads.
"""

import argparse
import asyncio
import importlib
import statistics
import time
import uuid
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Executor
from typing import Any, NamedTuple

from bench_builds import async_client, library_process

JOBS = 3_200
CONCURRENCY = 32
LONE_SENDS = 100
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
        self.calls = 0
        self._seen: set[int] = set()

    async def handle(self, job: Any, *_: object) -> None:
        self.calls += 1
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


async def run_parley(nodes: list[str], turn: int) -> Round:
    queue, counter = uuid.uuid4().hex, Counter()
    async with async_client(nodes, turn) as parley:

        def send(number: int) -> Any:
            return parley.send(queue, {"n": number})

        sent = await measure(send_concurrently(send))
        work = parley.work(queue, counter.handle, concurrency=CONCURRENCY, stop=counter.done)
        worked, _ = await asyncio.gather(measure(counter.done.wait()), work)
        stats = await parley.call("queue.stats", queue)
        if stats["depth"] or stats["in_flight"] or counter.calls != JOBS:
            raise RuntimeError(f"The worker has run {counter.calls} of {JOBS} jobs: {stats}")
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


def run(function: Callable[..., Coroutine[Any, Any, Round]], *arguments: object) -> Round:
    return asyncio.run(asyncio.wait_for(function(*arguments), ROUND_SECONDS))


def combined(turns: list[Round]) -> Round:
    """The figures of all their jobs together."""
    rows = []
    for samples in zip(*turns, strict=True):
        rates, times = zip(*samples, strict=True)
        rows.append(Sample(statistics.harmonic_mean(rates), statistics.mean(times)))
    return Round(*rows)


def run_builds(builds: dict[str, tuple[Executor, list[str]]], number: int) -> dict[str, Round]:
    """One round. The builds alternate in each turn, and swap their order."""
    turns: dict[str, list[Round]] = {name: [] for name in builds}
    for turn in range(len(builds["Parley"][1])):
        for name in list(builds)[:: -1 if (number + turn) % 2 else 1]:
            process, nodes = builds[name]
            turns[name].append(process.submit(run, run_parley, nodes, turn).result())
    return {name: combined(each) for name, each in turns.items()}


def median(rounds: list[Round], index: int) -> Sample:
    rates, times = zip(*(each[index] for each in rounds), strict=True)
    return Sample(statistics.median(rates), statistics.median(times))


def report(ours: list[Round], name: str, theirs: list[Round]) -> None:
    """The ratio is the median of those within a round, followed by their range."""
    titles = [f"{CONCURRENCY} concurrent sends", f"worker, {CONCURRENCY} handlers", "a lone send"]
    print(f"{'Python':22}{'Parley':>10}{'CPU/job':>10}{name:>12}{'CPU/job':>10}{'ratio':>8}")
    for index, title in enumerate(titles):
        is_latency = Round._fields[index] == "lone"
        cells = [
            (f"{1e3 / rate:.2f} ms" if is_latency else f"{rate:,.0f}/s").rjust(10)
            + f"{cpu:7,.0f} µs"
            for rate, cpu in (median(ours, index), median(theirs, index))
        ]
        pairs = zip(ours, theirs, strict=True)
        ratios = [own[index].per_second / other[index].per_second for own, other in pairs]
        spread = f"({min(ratios):.2f} to {max(ratios):.2f})"
        print(f"{title:22}{'  '.join(cells)}{statistics.median(ratios):8.2f} {spread}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis_port", type=int, help="the port of Redis at 127.0.0.1")
    parser.add_argument("--other", help="the HTTP addresses of the nodes of another build")
    parser.add_argument("--other-library", help="the clients/python of that build")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    rounds: list[dict[str, Round]] = []
    with library_process() as own, library_process(arguments.other_library) as other:
        builds: dict[str, tuple[Executor, list[str]]] = {
            "Parley": (own, arguments.nodes.split(","))
        }
        if arguments.other:
            builds["other"] = (other, arguments.other.split(","))
        for number in range(arguments.rounds):
            results = run_builds(builds, number)
            rounds.append({"BullMQ": run(run_bullmq, arguments.redis_port), **results})
    for name in rounds[0]:
        if name != "Parley":
            report([each["Parley"] for each in rounds], name, [each[name] for each in rounds])


if __name__ == "__main__":
    main()
