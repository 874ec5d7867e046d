#!/usr/bin/env python3
"""Compares the Python library with bare loops of redis-py and nats-py, which renew no leases.

It also counts the function calls that a job costs the library, which do not depend on noise.
It needs the packages in requirements.txt, and clients/python in PYTHONPATH.
`make bench-peers PART=lean` starts the servers and runs it.

There are 32 concurrent sends, or 32 handlers. The bare loops have no handlers: the one on Redis
acknowledges 32 jobs and reads the next ones in one round trip. redis-py uses its C parser, hiredis.
With replicas, it sends WAIT before WAITAOF, because a replica otherwise reports a lone client's
sync up to a second late. JetStream has three replicas, and acknowledges before it syncs.
"""

import argparse
import asyncio
import cProfile
import importlib
import json
import statistics
import sys
import time
import uuid
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Executor
from typing import Any

from bench_builds import async_client, library_process

JOBS = 6_000
CONCURRENCY = 32
ROUND_SECONDS = 60

#: Jobs per second: sent, and processed.
Rates = tuple[float, float]
Measure = Callable[[Awaitable[object]], Awaitable[float]]
Run = Callable[[str, str], Coroutine[Any, Any, Rates]]


async def rate(work: Awaitable[object]) -> float:
    started_at = time.perf_counter()
    await work
    return JOBS / (time.perf_counter() - started_at)


async def send_rate(
    send: Callable[[dict[str, Any]], Awaitable[object]], measure: Measure = rate
) -> float:
    async def sender(first: int) -> None:
        for number in range(first, JOBS, CONCURRENCY):
            await send({"n": number})

    return await measure(asyncio.gather(*map(sender, range(CONCURRENCY))))


async def count_calls(work: Awaitable[object]) -> float:
    """Per job, including built-in functions, on this thread and on that of the library."""
    background = importlib.import_module("parley._loop").background_loop()

    async def call(function: Callable[[], None]) -> None:
        function()

    async def on_background(function: Callable[[], None]) -> None:
        # From Python 3.12 on, one profiler sees all threads.
        if sys.version_info < (3, 12):
            await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call(function), background))

    own, other = cProfile.Profile(), cProfile.Profile()
    await on_background(other.enable)
    with own:
        await work
    await on_background(other.disable)
    return sum(entry.callcount for each in (own, other) for entry in each.getstats()) / JOBS


async def run_parley(nodes: str, queue: str, measure: Measure = rate) -> Rates:
    done, seen = asyncio.Event(), set[int]()

    async def handle(job: Any) -> None:
        seen.add(job.data["n"])
        if len(seen) == JOBS:
            done.set()

    async with async_client(nodes.split(","), 0) as parley:
        sent = await send_rate(lambda job: parley.send(queue, job), measure)
        return sent, await measure(parley.work(queue, handle, concurrency=CONCURRENCY, stop=done))


async def count_parley(nodes: str, queue: str) -> Rates:
    return await run_parley(nodes, queue, count_calls)


async def run_redis(port: str, queue: str, replicas: int = 0) -> Rates:
    async def execute(pipeline: Any) -> list[Any]:
        """One round trip, which also waits for the disks of `replicas`."""
        if not replicas:
            return list(await pipeline.execute())
        # Without WAIT, a replica is asked before it has synced, and reports up to 1 s later.
        pipeline.wait(replicas, 0).waitaof(1, replicas, 0)
        *replies, _, (primaries, synced) = await pipeline.execute()
        assert primaries == 1 and synced >= replicas
        return list(replies)

    async def send(job: dict[str, Any]) -> object:
        fields = {"d": json.dumps(job)}
        if not replicas:
            return await redis.xadd(queue, fields)
        return await execute(redis.pipeline(transaction=False).xadd(queue, fields))

    async def work() -> None:
        ids: list[bytes] = []
        acknowledged = 0
        while acknowledged < JOBS:
            pipeline = redis.pipeline(transaction=False)
            if ids:
                pipeline.xack(queue, "g", *ids)
            pipeline.xreadgroup("g", "w", {queue: ">"}, count=CONCURRENCY)
            *counts, got = await execute(pipeline)
            acknowledged += sum(counts)
            entries = got[0][1] if got else []
            assert all("n" in json.loads(fields[b"d"]) for _, fields in entries)
            ids = [id for id, _ in entries]

    async with importlib.import_module("redis.asyncio").Redis(port=int(port)) as redis:
        await redis.xgroup_create(queue, "g", mkstream=True)
        return await send_rate(send), await rate(work())


async def run_replicated_redis(port: str, queue: str) -> Rates:
    return await run_redis(port, queue, replicas=1)


async def run_nats(addresses: str, queue: str) -> Rates:
    async def work(consumer: Any) -> None:
        left = JOBS
        while left:
            got = await consumer.fetch(min(CONCURRENCY, left))
            assert all("n" in json.loads(message.data) for message in got)
            await asyncio.gather(*(message.ack_sync(10) for message in got))
            left -= len(got)

    address = addresses.partition(",")[0]
    async with await importlib.import_module("nats").connect(f"nats://{address}") as nats:
        stream = nats.jetstream()
        await stream.add_stream(name=queue, subjects=[queue], num_replicas=3, retention="workqueue")
        sent = await send_rate(lambda job: stream.publish(queue, json.dumps(job).encode()))
        return sent, await rate(work(await stream.pull_subscribe(queue, "w")))


def run_round(run: Run, server: str) -> Rates:
    return asyncio.run(asyncio.wait_for(run(server, uuid.uuid4().hex), ROUND_SECONDS))


def report(heading: str, sides: dict[str, list[Rates]]) -> None:
    titles = [f"{CONCURRENCY} concurrent sends", f"worker, {CONCURRENCY} handlers"]
    print(f"{heading:32}    Parley", *(f"{name:>9}  ratio" for name in list(sides)[1:]))
    for index, title in enumerate(titles):
        own, *others = (statistics.median(it[index] for it in rounds) for rounds in sides.values())
        cells = "".join(f"{other:10,.0f}{own / other:7.2f}" for other in others)
        print(f"{title:32}{own:10,.0f}{cells}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parley", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis", help="the local port of Redis")
    parser.add_argument("nats", help="the addresses of the NATS servers, separated by commas")
    parser.add_argument("--replicated-redis", help="the local port of a Redis with replicas")
    parser.add_argument("--other", help="the HTTP addresses of the nodes of another build")
    parser.add_argument("--other-library", help="the clients/python of that build")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    with library_process() as own, library_process(arguments.other_library) as other:
        sides: dict[str, tuple[Executor, Run, str]] = {
            "Parley": (own, run_parley, arguments.parley),
            "redis-py": (own, run_redis, arguments.redis),
            "nats-py": (own, run_nats, arguments.nats),
        }
        if arguments.replicated_redis:
            sides["WAITAOF"] = (own, run_replicated_redis, arguments.replicated_redis)
        if arguments.other:
            sides["other"] = (other, run_parley, arguments.other)
        rates: dict[str, list[Rates]] = {name: [] for name in sides}
        for number in range(arguments.rounds):
            for name, (process, run, addresses) in sides.items():
                # Each round begins at another server, because it matters whether that leads.
                servers = addresses.split(",")
                first = number % len(servers)
                rotated = ",".join(servers[first:] + servers[:first])
                rates[name].append(process.submit(run_round, run, rotated).result())
        calls = {
            name: [process.submit(run_round, count_parley, addresses).result()]
            for name, (process, run, addresses) in sides.items()
            if run is run_parley
        }
    report("Lean clients, jobs per second", rates)
    print()
    report("Python calls per job", calls)


if __name__ == "__main__":
    main()
