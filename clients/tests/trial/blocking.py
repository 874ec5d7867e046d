"""Works, locks, chats and uploads with `Parley` until SIGTERM, for test_trial.py to check."""

import hashlib
import itertools
import json
import os
import random
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from parley import Job, Parley, ParleyError, Room

NAME = sys.argv[1]
QUEUE = "trial-ordered"
OPTIONS: dict[str, Any] = {"keep": 86_400, "backoff": 0.1, "attempts": 1000}
parley = Parley()
stop = threading.Event()
printing = threading.Lock()
joining = threading.Lock()
joined: list[Room] = []


def emit(**fields: object) -> None:
    with printing:
        os.write(1, json.dumps(fields).encode() + b"\n")


def failed(loop: str, name: str, error: ParleyError) -> None:
    emit(failed=loop, id=name, error=type(error).__name__, detail=str(error))


def crash() -> None:
    traceback.print_exc()
    os._exit(1)


def repeat(step: Callable[[str], None], pause: float) -> None:
    for number in itertools.count(1):
        try:
            step(f"{NAME}-{number}")
        except ParleyError as error:
            failed(step.__name__, f"{NAME}-{number}", error)
        except BaseException:
            crash()
        if stop.wait(pause):
            return


def send(name: str) -> None:
    parley.send("trial", {"id": name}, attempts=1000)
    emit(sent=name)


def handle(job: Job) -> None:
    try:
        time.sleep(4 if job.data["id"].endswith("00") else 0.05)
        job.commit([parley.operation("queue.send", "trial-done", body=job.data)])
    except ParleyError as error:
        failed("work", job.data["id"], error)
        raise
    except BaseException:
        crash()
    emit(done=job.data["id"])


def work(_: str) -> None:
    parley.work("trial", handle, concurrency=4, lease=3, stop=stop)


def order(_: str) -> None:
    group = random.choice("abc")
    for _number in range(3):
        emit(ordered=(job := parley.send(QUEUE, {}, group=group, **OPTIONS)))
    emit(canceling=job)
    emit(canceled=job, state=parley.cancel(QUEUE, job))


def schedule(_: str) -> None:
    emit(scheduled=parley.schedules.set(QUEUE, "tick", {}, every=1, **OPTIONS).runs)


def handle_ordered(job: Job) -> None:
    start = time.monotonic()
    time.sleep(0.1)
    end = time.monotonic()
    if not job.lost.is_set():
        emit(held=job.id, group=job.group, start=start, end=end)
    if random.random() < 0.1:
        raise RuntimeError("as planned")
    job.commit([parley.operation("queue.send", "trial-commits", {"id": job.id})], result=job.id)


def work_ordered(_: str) -> None:
    parley.work(QUEUE, handle_ordered, concurrency=2, lease=3, stop=stop)


def lock(_: str) -> None:
    with parley.lock("trial", ttl=3, wait=10) as held:
        count = (parley.cache.get("trial-count") or 0) + 1
        record = {"fence": held.fence, "count": count}
        held.commit(
            [
                parley.operation("cache.set", "trial-count", body={"data": count}),
                parley.operation("queue.send", "trial-fences", body=record),
            ]
        )
        emit(locked=held.fence, count=count)


def swap(_: str) -> None:
    value, version = parley.cache.entry(f"trial-{NAME}") or (0, 0)
    parley.cache.set(f"trial-{NAME}", value + 1, version=version)
    emit(swapped=value + 1)


def room() -> Room:
    with joining:
        if not joined:
            joined.append(parley.room("trial", user=NAME, create=True))
        return joined[0]


def post(name: str) -> None:
    emit(posted=name, sequence=room().send(name))


def listen(_: str) -> None:
    for message in room():
        emit(received=message.content, sequence=message.sequence, gap=message.gap)


def upload(name: str) -> None:
    content = random.randbytes(random.randint(1, 600_000))
    image = parley.upload(content, name, piece_size=128 << 10)
    emit(uploaded=image, sha256=hashlib.sha256(content).hexdigest())
    if parley.download(image) != content:
        raise AssertionError(f"image {image} differs from what was uploaded")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    pauses: dict[Callable[[str], None], float] = {order: 2, schedule: 5, work_ordered: 1}
    pauses |= {send: 0.5, lock: 0.3, swap: 0.5, post: 1, upload: 5, work: 1, listen: 1}
    threads = [threading.Thread(target=repeat, args=loop) for loop in pauses.items()]
    for thread in threads:
        thread.start()
    while not stop.is_set():
        time.sleep(0.1)
    end = time.monotonic() + 32
    # The last thread listens until the client is closed.
    for thread in threads[:-1]:
        thread.join(end - time.monotonic())
    parley.close()


main()
