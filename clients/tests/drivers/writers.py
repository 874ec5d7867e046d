"""The Python workers of test_full_cluster.py. Arguments: kind and queue."""

import asyncio
import sys
from typing import Any

from parley import AsyncJob, AsyncParley, Job, Parley

kind, queue = sys.argv[1:]
parley: Any = AsyncParley() if kind == "asyncio" else Parley()


def write(job: Job | AsyncJob) -> Any:
    target, text = f"{queue}-next", "x" * job.data["size"]
    operations = [parley.operation("queue.send", target, {"text": text})]
    match job.data["write"]:
        case "send":
            return parley.send(target, {"text": text})
        case "send_many":
            return parley.send_many(target, [{"text": text}] * 2)
        case "send_group":
            return parley.send_many(target, [{"text": text}, {}], group="a")
        case "set" | "set_and_hang":
            return parley.cache.set(target, text)
        case "batch":
            return parley.batch(operations)
        case "commit":
            return job.commit(operations)
        case "commit_result":
            return job.commit([], result=text)
    return text


def handle(job: Job) -> object:
    if job.data["write"] == "lock":
        with parley.lock(queue, ttl=job.data["size"]) as lock:
            while not lock.lost and not job.lost:
                lock.lost.wait(0.05)
    result = write(job)
    if job.data["write"] == "set_and_hang":
        job.progress(1)
        job.lost.wait()
    return result if job.data["write"] == "result" else None


async def handle_async(job: AsyncJob) -> object:
    if job.data["write"] == "lock":
        async with parley.lock(queue, ttl=job.data["size"]):
            await asyncio.Event().wait()
    if job.data["write"] == "result":
        return write(job)
    await write(job)
    if job.data["write"] == "set_and_hang":
        await job.progress(1)
        await asyncio.Event().wait()
    return None


if kind == "asyncio":
    asyncio.run(AsyncParley().work(queue, handle_async, concurrency=9, lease=9, grace=0))
else:
    Parley().work(queue, handle, concurrency=9, lease=9, grace=0)
