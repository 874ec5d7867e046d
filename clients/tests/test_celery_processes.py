"""The processes of a Celery worker behave alike, whether they are forked or spawned."""

import contextlib
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from celery.exceptions import TimeLimitExceeded
from test_celery_safety import TIMEOUT, url_of
from test_full_cluster import EXHAUSTED, LARGE, TIME_LIMIT, WAITS, ballast, outlast_time_limit

from celery_brokers import Process
from celery_tasks import make_app, run_worker
from cluster import ROOT, Cluster, until
from installing import run

pytestmark = pytest.mark.long


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, STATE_LIMIT="2M") as cluster:
        yield cluster


@contextlib.contextmanager
def waiting_worker(nodes: Cluster, url: str, method: str, tasks: int) -> Iterator[Process]:
    """Returns when that many tasks wait for room."""
    (log := nodes.directory / "celery.log").touch()
    # Celery's default of four seconds is too short for a new interpreter on a loaded machine.
    settings: Any = {"billiard_start_method": method, "worker_proc_alive_timeout": TIMEOUT}
    with run_worker(url, "-c", str(tasks), "-f", str(log), **settings) as worker:
        until(lambda: log.read_text().count(WAITS) >= tasks, f"waits in {log}", TIMEOUT)
        yield worker


@pytest.mark.parametrize(
    ("method", "stop"), [("spawn", None), ("forkserver", signal.SIGTERM)], ids=["spawn", "warm"]
)
def test_a_wait_for_room_extends_a_time_limit(nodes: Cluster, method: str, stop: int) -> None:
    with make_app(url := url_of(nodes, "a")) as app, contextlib.ExitStack() as stack:
        quick, slow = (
            app.tasks["spawn"].apply_async([LARGE, seconds], time_limit=TIME_LIMIT)
            for seconds in (0, 3_600)
        )
        with ballast(nodes, EXHAUSTED):
            worker = stack.enter_context(waiting_worker(nodes, url, method, tasks=2))
            if stop:
                worker.send_signal(stop)
            outlast_time_limit(nodes)
        assert quick.get(TIMEOUT) == "x" * LARGE
        with pytest.raises(TimeLimitExceeded):
            slow.get(TIMEOUT)


def test_a_cold_shutdown_refunds_a_task_that_has_waited_beyond_its_limit(nodes: Cluster) -> None:
    with make_app(url := url_of(nodes, "a"), attempts=1) as app:
        app.tasks["spawn"].apply_async([LARGE], time_limit=TIME_LIMIT)
    with ballast(nodes, EXHAUSTED), waiting_worker(nodes, url, "spawn", tasks=1) as worker:
        outlast_time_limit(nodes)
        worker.send_signal(signal.SIGQUIT)
        worker.wait(TIMEOUT)
        stats = nodes.call("GET", "/queue/a.celery/stats")
        assert (stats["depth"], stats["failed_total"]) == (1, 0)


def run_python(code: str) -> str:
    return run(sys.executable, "-c", code, PYTHONPATH=str(ROOT / "clients/python")).strip()


TWO_WORKERS = """
import os, types, billiard
from parley.celery import _waits

def start_worker():
    _waits.share_with(types.SimpleNamespace(options={"initargs": ()}))

def wait_in_first_process(token):
    if not os.fork():
        billiard.current_process().index = 0
        request = types.SimpleNamespace(properties={_waits.ACK_TOKEN: token})
        _waits.TaskContext(request, True)._report(7, 0)
        os._exit(0)
    os.wait()

start_worker()
wait_in_first_process("own")
if not os.fork():
    start_worker()
    wait_in_first_process("other")
    os._exit(0)
os.wait()
print(_waits.seconds_waited("own"), _waits.seconds_waited("other"))
"""


@pytest.mark.parametrize("prelude", ["", "import os; vars(os).pop('memfd_create', None)"])
def test_workers_that_are_forked_from_one_program_keep_their_waits_apart(prelude: str) -> None:
    assert run_python(prelude + TWO_WORKERS) == "7.0 0"


EMBEDDED_BEAT = """
import celery, celery.beat
from parley.celery import _process

beat = celery.beat.EmbeddedService(celery.Celery())
beat.run = lambda: print(_process.is_unattended(), flush=True)
beat.run()
beat.start()
beat.join()
"""


def test_the_beat_of_a_worker_is_as_patient_as_a_separate_one() -> None:
    assert run_python(EMBEDDED_BEAT).split() == ["False", "True"]
