#!/usr/bin/env python3
"""Runs one Celery application on Parley, on a synced Redis and on a quorum queue of RabbitMQ.

One thread publishes empty tasks for one prefork worker, with Celery's default settings. RabbitMQ
confirms each message, and its results go to Redis. `make bench-peers PART=celery` runs this.
"""

import argparse
import contextlib
import fcntl
import importlib
import multiprocessing
import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

PROCESSES = 2
WARM_UP_TASKS = 50
TIMEOUT = 180
ROWS = ["publish and run", "the same, and get the results", "only publish", "only run a backlog"]


def count(path: str) -> None:
    """The task. It appends one byte to a file, and waits while that is locked."""
    with open(path, "ab", buffering=0) as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        file.write(b".")


def make_task(broker: str, backend: str) -> Any:
    if broker.startswith("parley"):
        importlib.import_module("parley.celery")
    app = importlib.import_module("celery").Celery(broker=broker, backend=backend)
    if broker.startswith("amqp"):
        app.conf.task_default_queue_type = "quorum"
        app.conf.broker_transport_options = {"confirm_publish": True}
    return app.task(count, name="count", shared=False)


def run_worker(broker: str, backend: str) -> None:
    # Even a quiet worker announces its shutdown there.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    options = f"--quiet worker --concurrency {PROCESSES} --loglevel ERROR"
    make_task(broker, backend).app.worker_main(options.split())


@contextlib.contextmanager
def worker(broker: str, backend: str) -> Iterator[None]:
    process = multiprocessing.get_context("fork").Process(target=run_worker, args=(broker, backend))
    process.start()
    try:
        yield
    finally:
        process.terminate()
        process.join()


def measure(task: Any, tasks: int, counter: Path) -> list[float]:
    """Tasks per second, for each of `ROWS`."""

    def publish(ignore_result: bool = True) -> list[Any]:
        counter.write_bytes(b"")
        return [task.apply_async([str(counter)], ignore_result=ignore_result) for _ in range(tasks)]

    def wait() -> None:
        deadline = time.monotonic() + TIMEOUT
        while (done := counter.stat().st_size) != tasks:
            if time.monotonic() > deadline:
                raise SystemExit(f"{task.app.conf.broker_url} has run {done} of {tasks} tasks.")
            time.sleep(0.005)

    def get_results() -> None:
        for result in publish(ignore_result=False):
            result.get(TIMEOUT)

    def rate(*steps: Callable[[], object]) -> float:
        started_at = time.perf_counter()
        # Freeing a result can cost a request, which is not part of the work.
        _results = [step() for step in steps]
        return tasks / (time.perf_counter() - started_at)

    rates = [rate(publish, wait), rate(get_results)]
    with counter.open("ab") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        rates.append(rate(publish))
    return [*rates, rate(wait)]


def report(results: dict[str, list[list[float]]]) -> None:
    peers = "".join(f"{name:>10}{'ratio':>7}" for name in list(results)[1:])
    print(f"{'Celery, tasks per second':32}{'Parley':>10}{peers}")
    for index, title in enumerate(ROWS):
        own, *others = (statistics.median(r[index] for r in rounds) for rounds in results.values())
        cells = "".join(f"{other:10,.0f}{own / other:7.2f}" for other in others)
        print(f"{title:32}{own:10,.0f}{cells}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis", type=int, help="the local port of Redis")
    parser.add_argument("rabbitmq", type=int, nargs="?", help="the local port of a RabbitMQ node")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--tasks", type=int, default=1_000)
    arguments = parser.parse_args()
    parley = ";".join(f"parley://{node}" for node in arguments.nodes.split(","))
    redis = f"redis://127.0.0.1:{arguments.redis}"
    sides = {"Parley": (parley, parley), "Redis": (redis, redis)}
    if arguments.rabbitmq:
        sides["RabbitMQ"] = (f"amqp://127.0.0.1:{arguments.rabbitmq}", redis)
    results: dict[str, list[list[float]]] = {name: [] for name in sides}
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as workers:
        counter = Path(folder, "counter")
        for urls in sides.values():
            workers.enter_context(worker(*urls))
        tasks = {name: make_task(*urls) for name, urls in sides.items()}
        for task in tasks.values():
            measure(task, WARM_UP_TASKS, counter)
        for _ in range(arguments.rounds):
            for name, task in tasks.items():
                results[name].append(measure(task, arguments.tasks, counter))
    report(results)


if __name__ == "__main__":
    main()
