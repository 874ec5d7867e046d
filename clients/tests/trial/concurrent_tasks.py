"""Works, locks, chats and uploads with `AsyncParley` until SIGTERM, for test_trial.py to check."""

import asyncio
import hashlib
import itertools
import json
import os
import random
import signal
import sys
import time
import traceback
from collections.abc import Awaitable, Callable
from typing import Any

from parley import AsyncJob, AsyncParley, AsyncRoom, ParleyError

NAME = sys.argv[1]
QUEUE = "trial-ordered"
OPTIONS: dict[str, Any] = {"keep": 86_400, "backoff": 0.1, "attempts": 1000}
parley = AsyncParley()
stop = asyncio.Event()
joining = asyncio.Lock()
joined: list[AsyncRoom] = []


def emit(**fields: object) -> None:
    os.write(1, json.dumps(fields).encode() + b"\n")


def failed(loop: str, name: str, error: ParleyError) -> None:
    emit(failed=loop, id=name, error=type(error).__name__, detail=str(error))


def crash() -> None:
    traceback.print_exc()
    os._exit(1)


async def repeat(step: Callable[[str], Awaitable[None]], pause: float) -> None:
    for number in itertools.count(1):
        try:
            await step(f"{NAME}-{number}")
        except ParleyError as error:
            failed(step.__name__, f"{NAME}-{number}", error)
        except BaseException:
            crash()
        try:
            await asyncio.wait_for(stop.wait(), pause)
        except TimeoutError:
            continue
        return


async def send(name: str) -> None:
    await parley.send("trial", {"id": name}, attempts=1000)
    emit(sent=name)


async def handle(job: AsyncJob) -> None:
    try:
        await asyncio.sleep(4 if job.data["id"].endswith("00") else 0.05)
        await job.commit([parley.operation("queue.send", "trial-done", body=job.data)])
    except ParleyError as error:
        failed("work", job.data["id"], error)
        raise
    except Exception:
        crash()
    emit(done=job.data["id"])


async def work(_: str) -> None:
    await parley.work("trial", handle, concurrency=4, lease=3, stop=stop)


async def order(_: str) -> None:
    group = random.choice("abc")
    for _number in range(3):
        emit(ordered=(job := await parley.send(QUEUE, {}, group=group, **OPTIONS)))
    emit(canceling=job)
    emit(canceled=job, state=await parley.cancel(QUEUE, job))


async def schedule(_: str) -> None:
    emit(scheduled=(await parley.schedules.set(QUEUE, "tick", {}, every=1, **OPTIONS)).runs)


async def handle_ordered(job: AsyncJob) -> None:
    start = time.monotonic()
    await asyncio.sleep(0.1)
    end = time.monotonic()
    if not job.lost.is_set():
        emit(held=job.id, group=job.group, start=start, end=end)
    if random.random() < 0.1:
        raise RuntimeError("as planned")
    record = parley.operation("queue.send", "trial-commits", {"id": job.id})
    await job.commit([record], result=job.id)


async def work_ordered(_: str) -> None:
    await parley.work(QUEUE, handle_ordered, concurrency=2, lease=3, stop=stop)


async def lock(_: str) -> None:
    async with parley.lock("trial", ttl=3, wait=10) as held:
        count = (await parley.cache.get("trial-count") or 0) + 1
        record = {"fence": held.fence, "count": count}
        await held.commit(
            [
                parley.operation("cache.set", "trial-count", body={"data": count}),
                parley.operation("queue.send", "trial-fences", body=record),
            ]
        )
        emit(locked=held.fence, count=count)


async def swap(_: str) -> None:
    value, version = await parley.cache.entry(f"trial-{NAME}") or (0, 0)
    await parley.cache.set(f"trial-{NAME}", value + 1, version=version)
    emit(swapped=value + 1)


async def room() -> AsyncRoom:
    async with joining:
        if not joined:
            joined.append(await parley.room("trial", user=NAME, create=True))
        return joined[0]


async def post(name: str) -> None:
    emit(posted=name, sequence=await (await room()).send(name))


async def listen(_: str) -> None:
    async for message in await room():
        emit(received=message.content, sequence=message.sequence, gap=message.gap)


async def upload(name: str) -> None:
    content = random.randbytes(random.randint(1, 600_000))
    image = await parley.upload(content, name, piece_size=128 << 10)
    emit(uploaded=image, sha256=hashlib.sha256(content).hexdigest())
    if await parley.download(image) != content:
        raise AssertionError(f"image {image} differs from what was uploaded")


async def main() -> None:
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    pauses: dict[Callable[[str], Awaitable[None]], float] = {order: 2, schedule: 5, work_ordered: 1}
    pauses |= {send: 0.5, lock: 0.3, swap: 0.5, post: 1, upload: 5, work: 1, listen: 1}
    tasks = [asyncio.create_task(repeat(*loop)) for loop in pauses.items()]
    await stop.wait()
    # The last task listens until the client is closed.
    await asyncio.wait(tasks[:-1], timeout=32)
    await parley.close()
    await asyncio.wait(tasks)


asyncio.run(main())
