#!/usr/bin/env python3
"""Runs one Celery application on Parley, on a synced Redis and on a quorum queue of RabbitMQ.

One thread publishes empty tasks for one prefork worker, with Celery's default settings. RabbitMQ
confirms each message, and its results go to Redis. `make bench-peers PART=celery` runs this.

Celery publishes one task at a time, so the latency of a lone send limits a publisher.
"""

import argparse
import contextlib
import fcntl
import importlib
import itertools
import multiprocessing
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NamedTuple

PROCESSES = 2
WARM_UP_TASKS = 50
#: For this long after its start, a worker on Parley looks up whether each task was revoked.
SETTLING_SECONDS = 5
TIMEOUT = 180
ROWS = ["publish and run", "the same, and get the results", "only publish", "only run a backlog"]
FORK = multiprocessing.get_context("fork")


class Side(NamedTuple):
    broker: str
    backend: str
    #: The directory with Parley's library, unless that is in PYTHONPATH.
    library: str | None = None


def count(path: str) -> None:
    """The task. It appends one byte to a file, and waits while that is locked."""
    with open(path, "ab", buffering=0) as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        file.write(b".")


def make_task(side: Side) -> Any:
    broker, backend, _ = side
    if broker.startswith("parley"):
        importlib.import_module("parley.celery")
    app = importlib.import_module("celery").Celery(broker=broker, backend=backend)
    if broker.startswith("amqp"):
        app.conf.task_default_queue_type = "quorum"
        app.conf.broker_transport_options = {"confirm_publish": True}
    return app.task(count, name="count", shared=False)


def run_worker(side: Side) -> None:
    # Even a quiet worker announces its shutdown there.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    options = f"--quiet worker --concurrency {PROCESSES} --loglevel ERROR"
    make_task(side).app.worker_main(options.split())


@contextlib.contextmanager
def worker(side: Side) -> Iterator[None]:
    process = FORK.Process(target=run_worker, args=(side,))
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


def serve(side: Side, counter: Path, parent: Connection) -> None:
    """Measures a round for each number of tasks that it receives, until that is 0.

    Each side publishes from a process of its own, because their libraries may differ.
    """
    if side.library:
        sys.path.insert(0, side.library)
    with worker(side):
        task = make_task(side)
        while tasks := parent.recv():
            parent.send(measure(task, tasks, counter))


@contextlib.contextmanager
def publisher(side: Side, counter: Path) -> Iterator[Callable[[int], list[float]]]:
    near, far = FORK.Pipe()
    process = FORK.Process(target=serve, args=(side, counter, far))
    process.start()
    far.close()

    def run_round(tasks: int) -> list[float]:
        near.send(tasks)
        return list(near.recv())

    try:
        yield run_round
    finally:
        with contextlib.suppress(OSError):
            near.send(0)
        process.join()


def report(results: dict[str, list[list[float]]]) -> None:
    peers = "".join(f"{name:>10}{'ratio':>7}" for name in list(results)[1:])
    print(f"{'Celery, tasks per second':32}{'Parley':>10}{peers}")
    for index, title in enumerate(ROWS):
        own, *others = (statistics.median(r[index] for r in rounds) for rounds in results.values())
        cells = "".join(f"{other:10,.0f}{own / other:7.2f}" for other in others)
        print(f"{title:32}{own:10,.0f}{cells}")


def on_parley(nodes: str, library: str | None = None) -> list[Side]:
    """Each round uses another node, because it matters whether that is the leader.

    With a list of URLs, each process would pick one at random for all rounds.
    """
    urls = [f"parley://{node}/{index}" for index, node in enumerate(nodes.split(","))]
    return [Side(url, url, library) for url in urls]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis", type=int, help="the local port of Redis")
    parser.add_argument("rabbitmq", type=int, nargs="?", help="the local port of a RabbitMQ node")
    parser.add_argument("--other", metavar="NODES", help="the nodes of another build")
    parser.add_argument("--other-library", metavar="DIR", help="the clients/python of that build")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--tasks", type=int, default=1_000)
    arguments = parser.parse_args()
    library = arguments.other_library
    if library and not arguments.other:
        parser.error("--other-library needs --other, or both workers would share one queue")
    if library and not Path(library, "parley", "celery").is_dir():
        parser.error(f"{library} does not contain parley/celery")
    redis = f"redis://127.0.0.1:{arguments.redis}"
    sides = {"Parley": on_parley(arguments.nodes), "Redis": [Side(redis, redis)]}
    if arguments.rabbitmq:
        sides["RabbitMQ"] = [Side(f"amqp://127.0.0.1:{arguments.rabbitmq}", redis)]
    if arguments.other:
        sides["other"] = on_parley(arguments.other, library)
    results: dict[str, list[list[float]]] = {name: [] for name in sides}
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        counter = Path(folder, "counter")
        runners = {
            name: [stack.enter_context(publisher(side, counter)) for side in variants]
            for name, variants in sides.items()
        }
        for run_round in itertools.chain(*runners.values()):
            run_round(WARM_UP_TASKS)
        time.sleep(SETTLING_SECONDS)
        for index in range(arguments.rounds):
            for name, variants in runners.items():
                results[name].append(variants[index % len(variants)](arguments.tasks))
    report(results)


if __name__ == "__main__":
    main()
