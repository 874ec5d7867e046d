"""The ways in which a handler can end, for every kind of worker.

The handlers are in drivers/endings.py, drivers/endings.js and swift/Endings.swift. Each worker has
one slot, so the next job shows whether that was freed.
"""

import contextlib
import os
import re
import secrets
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from cluster import ROOT, Cluster, until
from driving import DRIVERS, TIMEOUT

pytestmark = pytest.mark.long

#: The "plain" kinds have a handler that is not async.
BLOCKING, ASYNCIO = ("threads", "gevent"), ("asyncio", "asyncio_plain")
JAVASCRIPT = ("javascript", "javascript_plain")
PYTHON = BLOCKING + ASYNCIO
DYNAMIC = PYTHON + JAVASCRIPT
TASKS = ("asyncio", "swift")
ALL = (*DYNAMIC, "swift")

#: The fields of a job that was sent with two attempts.
DONE = {"state": "done", "deliveries": 1, "result": None}
RETRIED = {"state": "dead", "deliveries": 2}
FINAL = {"state": "dead", "deliveries": 1}
POSTPONED = {"state": "delayed", "deliveries": 0, "history": [], "due_in": pytest.approx(3600, 0.5)}


class Ending(NamedTuple):
    name: str
    job: dict[str, Any]
    #: A regular expression for the job's error.
    error: str = "^$"
    #: The workers in which it can happen.
    kinds: tuple[str, ...] = ALL


ENDINGS = [
    Ending("nothing", DONE),
    Ending("false", DONE | {"result": False}),
    Ending("large", FINAL, "result is larger than 1 MiB"),
    Ending("not_json", FINAL, "result is not JSON"),
    Ending("circular", FINAL, "result is", DYNAMIC),
    Ending("error", RETRIED, r"^\w+: no stock$"),
    Ending("long_error", RETRIED, "long"),
    Ending("cause", RETRIED, "no order.*no route"),
    Ending("cyclic_cause", RETRIED, "first.*second"),
    Ending("group", RETRIED, "one.*two"),
    Ending("permanent", FINAL, "^PermanentError: no account$"),
    Ending("permanent_in_group", FINAL, "."),
    Ending("permanent_cause", RETRIED, "no order.*no account"),
    Ending("unprintable", RETRIED, "print", DYNAMIC),
    Ending("unusual", RETRIED, "Unusual|undefined|Cocoa"),
    Ending("stop_iteration", RETRIED, "StopIteration", PYTHON),
    Ending("generator_exit", RETRIED, "GeneratorExit", PYTHON),
    Ending("exits", RETRIED, "SystemExit: 3", BLOCKING),
    Ending("interrupted", RETRIED, "KeyboardInterrupt", BLOCKING),
    Ending("canceled", RETRIED, "Cancel|Abort"),
    Ending("cancels_itself", RETRIED, "Cancel", TASKS),
    Ending("cancels_itself_and_returns", DONE, kinds=TASKS),
    Ending("task_group", RETRIED, "no child", TASKS + JAVASCRIPT),
    Ending("task_group_caught", DONE, kinds=TASKS + JAVASCRIPT),
    Ending("postponed", POSTPONED),
    Ending("postponed_in_group", POSTPONED),
    Ending("postponed_and_failed", RETRIED, "two", DYNAMIC),
    Ending("postponed_too_long", RETRIED, "3,660 days"),
]
#: These end the process, with an exit code other than 0. Their jobs have one attempt.
FATAL_ENDINGS = [
    Ending("exits", FINAL, "SystemExit: 3", ASYNCIO),
    Ending("interrupted", FINAL, "KeyboardInterrupt", ASYNCIO),
    Ending("crashes", FINAL, "time limit"),
    # `work` cannot raise while its event loop is blocked.
    Ending("hangs", FINAL, "time limit", BLOCKING + JAVASCRIPT + TASKS),
]


class Worker(NamedTuple):
    cluster: Cluster
    queue: str
    process: subprocess.Popen[bytes]
    log: Path

    def send(self, ending: str, options: str = "attempts=2") -> str:
        path = f"/queue/{self.queue}?keep=600&backoff=0.001&{options}"
        return str(self.cluster.call("POST", path, {"ending": ending})["id"])

    def job(self, id: str) -> dict[str, Any]:
        return dict(self.cluster.call("GET", f"/queue/{self.queue}/messages/{id}"))

    def outcome(self, id: str) -> dict[str, Any]:
        def settled() -> dict[str, Any] | None:
            job = self.job(id)
            is_postponed = job["state"] == "delayed" and job["due_in"] > TIMEOUT
            return job if is_postponed or job["state"] in ("done", "dead") else None

        return until(settled, f"an outcome of job {id}; see {self.log}")

    def check(self, id: str, ending: Ending) -> None:
        job = self.outcome(id)
        assert {name: job.get(name) for name in ending.job} == ending.job, (ending.name, job)
        assert re.search(ending.error, job["error"] or ""), (ending.name, job)


Work = Callable[..., Worker]


@pytest.fixture(params=ALL)
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def work(
    kind: str, cluster: Cluster, request: pytest.FixtureRequest, tmp_path: Path
) -> Iterator[Work]:
    if kind == "swift":
        command = [request.getfixturevalue("swift_scenarios"), "endings"]
    elif kind in JAVASCRIPT:
        command = [os.environ.get("NODE", "node"), DRIVERS / "endings.js", kind]
    else:
        patch = ["-m", "gevent.monkey"] if kind == "gevent" else []
        command = [sys.executable, *patch, DRIVERS / "endings.py", kind]
    environment = cluster.environment | {"PYTHONPATH": str(ROOT / "clients/python")}

    def start(*hang_timeout: float) -> Worker:
        """A timeout of 0 stands for none."""
        queue = f"endings-{secrets.token_hex(4)}"
        with (tmp_path / queue).open("wb") as log:
            process = subprocess.Popen(
                [*command, queue, *map(str, hang_timeout)], env=environment, stderr=log
            )
        stack.callback(stack.enter_context(process).kill)
        return Worker(cluster, queue, process, tmp_path / queue)

    with contextlib.ExitStack() as stack:
        yield start


def test_each_job_gets_an_outcome_and_frees_its_slot(work: Work, kind: str) -> None:
    worker = work()
    endings = [each for each in [*ENDINGS, ENDINGS[0]] if kind in each.kinds]
    ids = {worker.send(each.name): each for each in endings}
    for id, ending in ids.items():
        worker.check(id, ending)
        if ending.name in ("error", "long_error", "cause", "group"):
            failure = worker.job(id)["history"][-1]
            assert failure["worker"] == f"{socket.gethostname()}:{worker.process.pid}"
            place = r"\.StepError" if kind == "swift" else r"endings\.(py|js)\D+\d"
            assert re.search(place, failure["trace"]), failure
    assert worker.log.read_text().count("blocks the event loop") == (kind == "asyncio_plain")


def test_a_worker_that_cannot_continue_ends_or_says_why(work: Work, kind: str) -> None:
    """The workers run side by side, because most of them wait for a time limit."""

    def begin(ending: str, *hang_timeout: float) -> tuple[Worker, str, str]:
        worker = work(*hang_timeout)
        limit = "&time_limit=2" if ending in ("hangs", "crashes") else ""
        return worker, worker.send(ending, f"attempts=1{limit}"), worker.send("nothing")

    hung, _, waiting = begin("hangs", 0)
    usual, _, _ = begin("hangs")
    runs = [(each, *begin(each.name, 0.1)) for each in FATAL_ENDINGS if kind in each.kinds]
    for ending, worker, id, following in runs:
        assert worker.process.wait(TIMEOUT) != 0, ending.name
        worker.check(id, ending)
        assert worker.job(following)["deliveries"] == 0, ending.name
    until(lambda: "still running" in hung.log.read_text(), "a message about the hung handler")
    assert (hung.process.poll(), hung.job(waiting)["deliveries"]) == (None, 0)
    assert "the worker stops" not in hung.log.read_text()
    until(lambda: "At 30 s, the worker stops" in usual.log.read_text(), "the default timeout")
