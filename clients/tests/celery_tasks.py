"""A Celery application for the tests, and its workers. Variables named TEST_* configure those."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import billiard  # type: ignore[import-untyped]
from celery import Celery
from celery.exceptions import Reject

import parley.celery


def make_app(url: str, **options: object) -> Any:
    app = Celery(broker=url, backend=url, set_as_current=False)
    app.conf.update(broker_transport_options=options, accept_content=["json", "pickle"])
    # The default is too short for a loaded machine.
    app.conf.broker_connection_timeout = 60
    for function in (add, echo, repeat, note):
        app.task(function, name=function.__name__, shared=False)
    for bound in (second_try, hold, grow, spawn):
        app.task(bound, name=bound.__name__, shared=False, bind=True, acks_late=True)
    app.task(record, name="record", shared=False, acks_late=True)
    app.task(die, name="die", shared=False, acks_late=True, reject_on_worker_lost=True)
    return app


def add(a: int, b: int) -> int:
    return a + b


def echo(value: object) -> object:
    return value


def repeat(text: str, count: int) -> str:
    return text * count


def second_try(task: Any) -> int:
    if not task.request.retries:
        raise task.retry(countdown=0.1)
    return int(task.request.retries)


def hold(task: Any, gate: str) -> bool:
    """Runs until the file `gate` exists. Returns whether the task was redelivered."""
    task.update_state(state="HOLDING")
    while not os.path.exists(gate):
        time.sleep(0.05)
    return bool(task.request.delivery_info["redelivered"])


def grow(task: Any) -> str:
    task.add_to_chord(task.app.signature("echo", ["added"]))
    return "first"


def spawn(task: Any, size: int, seconds: float = 0) -> str:
    """Sends a task of this size to a queue without workers, and returns as much."""
    task.app.send_task("echo", ["x" * size], queue="spawned")
    time.sleep(seconds)
    return "x" * size


def note(path: str, word: str, gate: str = "/") -> None:
    """Appends a word to a file, and runs until the file `gate` exists."""
    with open(path, "a") as file:
        file.write(f"{word}\n")
    while not os.path.exists(gate):
        time.sleep(0.05)


def die(path: str, requeues: int) -> None:
    """Requeues itself a few times, and from then on kills its process."""
    note(path, "run")
    if len(Path(path).read_text().split()) <= requeues:
        raise Reject(requeue=True)
    os.kill(os.getpid(), signal.SIGKILL)


def record(path: str, number: int, seconds: float) -> int:
    """Appends its number, its worker's process group and the time to a file."""
    with open(path, "a") as file:
        file.write(f"{number} {os.getpgrp()} {time.time()}\n")
    time.sleep(seconds)
    return number


@contextlib.contextmanager
def run_worker(
    url: str, *options: str, lease: float = 30, **settings: object
) -> Iterator[subprocess.Popen[bytes]]:
    """The worker leads a process group, which is killed at the end."""
    library = str(Path(parley.celery.__file__).parents[2])
    variables = {"PYTHONPATH": library, "TEST_URL": url, "TEST_LEASE": str(lease)}
    variables["TEST_SETTINGS"] = json.dumps(settings)
    command = [sys.executable, "-m", "celery", "--quiet", "-A", "celery_tasks", "worker", *options]
    # Celery refuses pickle as root.
    environment = {**os.environ, **variables, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"}
    folder = Path(__file__).parent
    with subprocess.Popen(command, cwd=folder, env=environment, process_group=0) as process:
        try:
            yield process
        finally:
            kill(process)


def kill(worker: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(worker.pid, signal.SIGKILL)


if "TEST_URL" in os.environ:
    app = make_app(os.environ["TEST_URL"], lease=float(os.environ["TEST_LEASE"]))
    app.conf.update(json.loads(os.environ.get("TEST_SETTINGS", "{}")))
    # Unlike `worker_pool_start_method`, this works with every version of Celery.
    if method := app.conf.get("billiard_start_method"):
        billiard.set_start_method(method, force=True)
