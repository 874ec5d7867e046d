#!/usr/bin/env python3
"""Compares the Python library with bare loops of redis-py and nats-py, which renew no leases.

It needs the packages in requirements.txt, and clients/python in PYTHONPATH.
`make bench-peers PART=lean` starts the servers and runs it.
"""

import argparse
import asyncio
import importlib
import json
import statistics
import time
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

from parley import AsyncParley

JOBS = 6_000
CONCURRENCY = 32
ROUND_SECONDS = 60

#: Jobs per second: sent, and processed.
Rates = tuple[float, float]


async def rate(work: Awaitable[object]) -> float:
    started_at = time.perf_counter()
    await work
    return JOBS / (time.perf_counter() - started_at)


async def send_rate(send: Callable[[dict[str, Any]], Awaitable[object]]) -> float:
    async def sender(first: int) -> None:
        for number in range(first, JOBS, CONCURRENCY):
            await send({"n": number})

    return await rate(asyncio.gather(*map(sender, range(CONCURRENCY))))


async def run_parley(nodes: str, queue: str) -> Rates:
    done, seen = asyncio.Event(), set[int]()

    async def handle(job: Any) -> None:
        seen.add(job.data["n"])
        if len(seen) == JOBS:
            done.set()

    async with AsyncParley(nodes) as parley:
        sent = await send_rate(lambda job: parley.send(queue, job))
        return sent, await rate(parley.work(queue, handle, concurrency=CONCURRENCY, stop=done))


async def run_redis(port: str, queue: str) -> Rates:
    async def work() -> None:
        while got := await redis.xreadgroup("g", "w", {queue: ">"}, count=CONCURRENCY):
            assert all("n" in json.loads(fields[b"d"]) for _, fields in got[0][1])
            await redis.xack(queue, "g", *(id for id, _ in got[0][1]))

    async with importlib.import_module("redis.asyncio").Redis(port=int(port)) as redis:
        await redis.xgroup_create(queue, "g", mkstream=True)
        sent = await send_rate(lambda job: redis.xadd(queue, {"d": json.dumps(job)}))
        return sent, await rate(work())


async def run_nats(address: str, queue: str) -> Rates:
    async def work(consumer: Any) -> None:
        left = JOBS
        while left:
            got = await consumer.fetch(min(CONCURRENCY, left))
            assert all("n" in json.loads(message.data) for message in got)
            await asyncio.gather(*(message.ack_sync(10) for message in got))
            left -= len(got)

    async with await importlib.import_module("nats").connect(f"nats://{address}") as nats:
        stream = nats.jetstream()
        await stream.add_stream(name=queue, subjects=[queue], num_replicas=3, retention="workqueue")
        sent = await send_rate(lambda job: stream.publish(queue, json.dumps(job).encode()))
        return sent, await rate(work(await stream.pull_subscribe(queue, "w")))


def report(sides: list[list[Rates]]) -> None:
    titles = [f"{CONCURRENCY} concurrent sends", f"worker, {CONCURRENCY} handlers"]
    names = ["redis-py", "nats-py", "other"][: len(sides) - 1]
    print(f"{'Lean clients, jobs per second':32}    Parley", *(f"{n:>9}  ratio" for n in names))
    for index, title in enumerate(titles):
        own, *others = (statistics.median(each[index] for each in rounds) for rounds in sides)
        cells = "".join(f"{other:10,.0f}{own / other:7.2f}" for other in others)
        print(f"{title:32}{own:10,.0f}{cells}")


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parley", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis", help="the local port of Redis")
    parser.add_argument("nats", help="the addresses of the NATS servers, separated by commas")
    parser.add_argument("--other", help="the HTTP addresses of the nodes of another build")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    sides: dict[str, Callable[[str, str], Awaitable[Rates]]]
    sides = {"parley": run_parley, "redis": run_redis, "nats": run_nats}
    if arguments.other:
        sides["other"] = run_parley
    results: dict[str, list[Rates]] = {name: [] for name in sides}
    for number in range(arguments.rounds):
        for name, run in sides.items():
            # Each round uses another server, because it matters whether that is the leader.
            servers = vars(arguments)[name].split(",")
            async with asyncio.timeout(ROUND_SECONDS):
                results[name].append(await run(servers[number % len(servers)], uuid.uuid4().hex))
    report(list(results.values()))


if __name__ == "__main__":
    asyncio.run(main())
