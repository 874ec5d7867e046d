"""The workers of all libraries in a full cluster. They run side by side, because they mostly wait.

The handlers are in drivers/writers.py, drivers/writers.js and swift/Writers.swift.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from celery import chord
from celery.exceptions import SoftTimeLimitExceeded, TimeLimitExceeded
from test_celery_safety import url_of

from celery_tasks import make_app, run_worker
from cluster import ROOT, Cluster, Proxy, until
from driving import DRIVERS, TIMEOUT
from gateway import Gateway, Request, page
from parley import Full, Parley

pytestmark = pytest.mark.long

WRITES = ["send", "send_many", "send_group", "set", "batch", "commit", "commit_result", "result"]
CONCURRENCY = 9
TIME_LIMIT = 4
#: The sizes of values that fill the cluster, and of some that also take nearly all of its headroom.
FULL, EXHAUSTED = (900_000, 800_000, 500_000), (1_000_000, 950_000, 1_040_000)
#: Only the first of these still fits then.
SMALL, LARGE = 10, 42_000
WAITS = "waits for room"


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, STATE_LIMIT="2M") as cluster:
        yield cluster


@contextlib.contextmanager
def ballast(nodes: Cluster, sizes: tuple[int, ...]) -> Iterator[None]:
    for size in sizes:
        nodes.call("POST", f"/cache/ballast{size}", {"data": "x" * size})
    with Parley(nodes.url(1)) as producer, pytest.raises(Full):
        producer.send("other", {})
    yield
    for size in sizes:
        nodes.call("DELETE", f"/cache/ballast{size}")


def outlast_time_limit(nodes: Cluster) -> None:
    """Returns when that much of the cluster's time has passed."""
    assert nodes.request("POST", f"/queue/empty/receive?wait={TIME_LIMIT + 1}")[0] == 404


class Worker:
    process: subprocess.Popen[bytes]

    def __init__(self, nodes: Cluster, queue: str, command: list[Any]) -> None:
        self.nodes, self.queue, self.command = nodes, queue, command
        self.log = nodes.directory / f"{queue}.log"
        #: The kind of write of each job, by ID.
        self.writes: dict[str, str] = {}

    def send(self, writes: list[str], size: int, options: str = "") -> None:
        for write in writes:
            path = f"/queue/{self.queue}?keep=600&attempts=1{options}"
            self.writes[self.nodes.call("POST", path, {"write": write, "size": size})["id"]] = write

    def start(self, stack: contextlib.ExitStack, url: str = "") -> None:
        environment = self.nodes.environment | {"PYTHONPATH": str(ROOT / "clients/python")}
        environment["PARLEY_HTTP_NODES"] = url or self.nodes.nodes
        with self.log.open("wb") as log:
            command = [*self.command, self.queue]
            self.process = subprocess.Popen(command, env=environment, stderr=log)
        stack.callback(stack.enter_context(self.process).kill)

    @property
    def waits(self) -> int:
        return self.log.read_text().count(WAITS)

    def await_waits(self, count: int) -> None:
        until(lambda: self.waits >= count, f"{count} waits in {self.log}")

    def stats(self, suffix: str = "") -> Any:
        return self.nodes.call("GET", f"/queue/{self.queue}{suffix}/stats")

    def job(self, id: str, wait: int = 0) -> Any:
        return self.nodes.call("GET", f"/queue/{self.queue}/messages/{id}?wait={wait}", timeout=90)

    def check_outcomes(self, size: int) -> None:
        for id, write in self.writes.items():
            job = self.job(id, TIMEOUT)
            if write == "set_and_hang":
                assert "time limit" in job["error"] and job["progress"] == 1, (self.queue, job)
            else:
                assert (job["state"], job["deliveries"]) == ("done", 1), (self.queue, job)
                assert job["result"] == ("x" * size if "result" in write else None), self.queue
        assert self.stats("-next")["sent_total"] == 7


@pytest.fixture
def workers(nodes: Cluster, swift_scenarios: Path) -> list[Worker]:
    commands: dict[str, list[Any]] = {
        "threads": [sys.executable, DRIVERS / "writers.py", "threads"],
        "asyncio": [sys.executable, DRIVERS / "writers.py", "asyncio"],
        "javascript": [os.environ.get("NODE", "node"), DRIVERS / "writers.js"],
        "swift": [swift_scenarios, "writers"],
    }
    return [Worker(nodes, kind, command) for kind, command in commands.items()]


@pytest.fixture
def stack() -> Iterator[contextlib.ExitStack]:
    with contextlib.ExitStack() as stack:
        yield stack


def test_handlers_use_the_headroom(
    nodes: Cluster, workers: list[Worker], stack: contextlib.ExitStack
) -> None:
    for worker in workers:
        worker.send(WRITES, 1_000)
    gateway = stack.enter_context(Gateway(nodes.url(1)))
    with ballast(nodes, FULL):
        for worker in workers:
            proxy = stack.enter_context(Proxy(gateway.url))
            # The retry of a send must not add a second job.
            proxy.lose(b'\r\n{"status":"message produced"')
            worker.start(stack, proxy.url)
            worker.check_outcomes(1_000)
            assert proxy.lost == 1
    claims = [each for each in gateway.seen("-next") if "parley-job" in each.headers]
    assert claims and not any("dedup" in each.query for each in claims)

    # With room, the jobs of a group are sent in one batch, so that none can overtake.
    for worker in workers:
        gateway.requests.clear()
        worker.send(["send_group"], SMALL)
        assert worker.job([*worker.writes][-1], TIMEOUT)["state"] == "done"
        assert gateway.seen("/batch") and not gateway.seen("-next"), worker.queue
        assert worker.stats("-next")["sent_total"] == 9


def test_a_wait_costs_no_attempt_result_or_time(
    nodes: Cluster, workers: list[Worker], stack: contextlib.ExitStack
) -> None:
    other = Worker(nodes, "modest", workers[0].command)
    other.send(WRITES, SMALL)
    for worker in workers:
        worker.send([*WRITES, "set_and_hang"], LARGE, f"&time_limit={TIME_LIMIT}")
    with ballast(nodes, EXHAUSTED):
        for worker in workers:
            worker.start(stack)
            worker.await_waits(CONCURRENCY)
        other.start(stack)
        outlast_time_limit(nodes)
        other.check_outcomes(SMALL)
    for worker in workers:
        worker.check_outcomes(LARGE)
        assert worker.waits == CONCURRENCY


def test_a_waiting_worker_holds_few_jobs_and_refunds_them(
    nodes: Cluster, workers: list[Worker], stack: contextlib.ExitStack
) -> None:
    for worker in workers:
        worker.send(WRITES + ["result"] * 4 * CONCURRENCY, LARGE)
    with ballast(nodes, EXHAUSTED):
        for worker in workers:
            worker.start(stack)
        for worker in workers:
            worker.await_waits(CONCURRENCY)
        # Canceled jobs stop waiting, and others take their places.
        waits = [worker.waits for worker in workers]
        for worker in workers:
            for id in list(worker.writes)[: 2 * CONCURRENCY]:
                nodes.call("DELETE", f"/queue/{worker.queue}/messages/{id}")
                del worker.writes[id]
        for worker, count in zip(workers, waits, strict=True):
            worker.await_waits(count + CONCURRENCY)
        for worker in workers:
            # The request with a refused result may have brought the next job.
            assert worker.stats()["in_flight"] <= 2 * CONCURRENCY, worker.queue
            worker.process.terminate()
        for worker in workers:
            assert worker.process.wait(TIMEOUT) == 0
            jobs = {(job["state"], job["deliveries"]) for job in map(worker.job, worker.writes)}
            assert jobs == {("ready", 0)}, worker.queue


def test_a_busy_node_hides_no_lost_lock_and_prevents_no_release(
    nodes: Cluster, workers: list[Worker], stack: contextlib.ExitStack
) -> None:
    gateway = stack.enter_context(Gateway(nodes.url(1)))
    busy = json.dumps({"title": "OVERLOADED", "status": 503, "limit": "compaction"})

    def refuse(request: Request) -> bytes | None:
        releases = sum(each.method == "DELETE" for each in gateway.seen(request.path))
        is_early = request.method == "DELETE" and releases < 3
        is_refused = is_early or (request.method == "PUT" and float(request.query["ttl"]) == 1)
        return page(503, busy, "application/problem+json") if is_refused else None

    gateway.intercept = refuse
    # The handler loses its job, and then releases a lock with a lease of an hour.
    for worker in workers:
        worker.send(["lock"], 3_600, "&time_limit=2")
        worker.start(stack, gateway.url)
    for worker in workers:
        assert worker.job([*worker.writes][-1], TIMEOUT)["state"] == "dead"
        path = f"/lock/{worker.queue}?ttl=0.1&wait={TIMEOUT}"
        assert nodes.request("POST", path, timeout=90)[0] == 200, worker.queue
        # The next one cannot renew its lock.
        worker.send(["lock"], 1)
    for worker in workers:
        assert worker.job([*worker.writes][-1], TIMEOUT)["state"] == "dead", worker.queue


def test_a_process_forked_by_a_handler_is_a_producer(nodes: Cluster) -> None:
    """It may belong to a pool, and would never learn that the job has ended."""
    program = """if True:
        import multiprocessing, sys, parley
        def send():
            parley.Parley().send("other", {})
        def handle(job):
            with multiprocessing.get_context("fork").Pool(1) as pool:
                pool.apply(send)
        parley.Parley().work(sys.argv[1], handle)"""
    worker = Worker(nodes, "forks", [sys.executable, "-c", program])
    worker.send(["send"], SMALL)
    with ballast(nodes, FULL), contextlib.ExitStack() as stack:
        worker.start(stack)
        assert worker.job([*worker.writes][-1], TIMEOUT)["state"] == "dead"
        assert "Full" in worker.log.read_text()


def test_celery_uses_the_headroom_and_waits_in_all_pools(
    nodes: Cluster, stack: contextlib.ExitStack
) -> None:
    pools = ["prefork", "gevent", "threads", "solo"]
    apps = {pool: stack.enter_context(make_app(url_of(nodes, pool))) for pool in pools}
    small, large, slow = [], [], []
    for pool, app in apps.items():
        echo, spawn = app.tasks["echo"], app.tasks["spawn"]
        small.append(chord([echo.s(1) | echo.s(), echo.s(2)])(echo.s()))
        options = {"queue": "large", "time_limit": TIME_LIMIT}
        large.append(spawn.apply_async([LARGE], **options))
        if pool == "prefork":
            options |= {"time_limit": 3_600, "soft_time_limit": TIME_LIMIT}
        if pool in ("prefork", "gevent"):
            slow.append(spawn.apply_async([LARGE, 3_600], **options))
        nodes.call("PUT", f"/queue/{pool}.large/settings", {"paused": True})
    (log := nodes.directory / "celery.log").touch()
    with ballast(nodes, EXHAUSTED):
        for pool in pools:
            words = ["-P", pool, "-c", "2", "-Q", "celery,large", "-f", str(log)]
            stack.enter_context(run_worker(url_of(nodes, pool), *words))
        assert [each.get(TIMEOUT) for each in small] == [[1, 2]] * len(pools)
        for pool in pools:
            nodes.call("PUT", f"/queue/{pool}.large/settings", {"paused": False})
        lines = [f"[{each.id}] {WAITS}" for each in large + slow]
        until(lambda: all(line in log.read_text() for line in lines), f"waits in {log}")
        outlast_time_limit(nodes)
    assert [each.get(TIMEOUT) for each in large] == ["x" * LARGE] * len(pools)
    for each in slow:
        with pytest.raises((SoftTimeLimitExceeded, TimeLimitExceeded)):
            each.get(TIMEOUT)
    sent = [nodes.call("GET", f"/queue/{pool}.spawned/stats")["depth"] for pool in pools]
    assert sent == [2, 2, 1, 1]


def test_a_cold_shutdown_of_celery_refunds_a_waiting_task(nodes: Cluster) -> None:
    (log := nodes.directory / "celery.log").touch()
    with make_app(url := url_of(nodes, "a"), attempts=1) as app:
        app.tasks["spawn"].delay(LARGE)
    with ballast(nodes, EXHAUSTED), run_worker(url, "-c", "1", "-f", str(log)) as worker:
        until(lambda: WAITS in log.read_text(), f"a wait in {log}")
        worker.send_signal(signal.SIGQUIT)
        worker.wait(TIMEOUT)
        stats = nodes.call("GET", "/queue/a.celery/stats")
        assert (stats["depth"], stats["failed_total"]) == (1, 0)
