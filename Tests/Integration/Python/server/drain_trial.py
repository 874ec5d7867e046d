"""Each kind of backlog fills three closed nodes, and drains while its producer keeps sending.

`make trial KIND=isolation` runs this. Mounting the small disks needs root.
"""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from celery import chord
from test_celery_safety import url_of
from test_disks import mounted
from test_isolation import token

from celery_tasks import make_app, run_worker
from cluster import NODES, Cluster, until
from parley import Full, Job, Parley

TEXT = "x" * 4_000
TIMEOUT = 240


@pytest.fixture(params=["memory", "disk"])
def nodes(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        for node in NODES if request.param == "disk" else []:
            stack.enter_context(mounted(tmp_path / f"node{node}", "tmpfs", 8))
        limit = "1M" if request.param == "memory" else "256M"
        nodes = stack.enter_context(Cluster(tmp_path, ACCESS="closed", STATE_LIMIT=limit))
        # With this ballast, a few hundred jobs fill the rest.
        for key in range(9 if request.param == "memory" else 12):
            nodes.call("POST", f"/cache/{key}", {"data": "x" * 50_000})
        yield nodes


def fill(send: Callable[[], Any]) -> list[Any]:
    sent = []
    with pytest.raises(Full) as refusal:
        for _ in range(100_000):
            sent.append(send())
    print(f"\n{refusal.value.answer['limit']}: 507 after {len(sent)} sends")
    return sent


@contextlib.contextmanager
def running(function: Callable[..., object], *args: Any, **options: Any) -> Iterator[None]:
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(function, *args, **options, stop=stop)
        try:
            yield
        finally:
            stop.set()
        future.result()


def produce(send: Callable[[], Any], stop: threading.Event) -> None:
    start = time.monotonic()
    while not stop.wait(0.1):
        with contextlib.suppress(Full):
            send()
    print(f"drained in {time.monotonic() - start:.0f} s")


def await_drained(nodes: Cluster, *queues: str) -> None:
    def is_drained() -> bool:
        stats = [nodes.call("GET", f"/queue/{queue}/stats") for queue in queues]
        assert not any(each["failed_total"] or each["dead_letters"] for each in stats), stats
        return not any(each["depth"] or each["in_flight"] for each in stats)

    until(is_drained, "empty queues", TIMEOUT)


def client(nodes: Cluster, user: str) -> Parley:
    return Parley(nodes.nodes, token=token(nodes, user, f"queue*:{user}"))


@pytest.mark.parametrize("kind", ["plain", "commit", "send", "results"])
def test_a_backlog_drains(nodes: Cluster, kind: str) -> None:
    finished: dict[str, Any] = {}

    def handle(job: Job) -> str:
        successor = {"id": job.id, "text": TEXT[:2_000]}
        if kind == "commit":
            job.commit([ann.operation("queue.send", "ann2", successor)])
        elif kind == "send":
            ann.send("ann2", successor)
        elif kind == "results":
            finished[job.id] = lookups.submit(await_result, job.id)
        else:
            finished[job.id] = None
        return TEXT

    def await_result(id: str) -> object:
        """It polls, because the stored answers of waiting lookups would fill so small a disk."""
        while (job := ann.job("ann1", id)) and job.state != "done":
            time.sleep(0.2)
        return job and job.result

    def finish(job: Job) -> None:
        finished[job.data["id"]] = None

    def send() -> str:
        return ann.send("ann1", {"text": TEXT}, attempts=1, keep=3 if kind == "results" else None)

    with ThreadPoolExecutor(64) as lookups, client(nodes, "ann") as ann:
        backlog = fill(send)
        with (
            running(ann.work, "ann1", handle, concurrency=8),
            running(ann.work, "ann2", finish, concurrency=8),
            running(produce, send),
        ):
            await_drained(nodes, "ann1", "ann2")
        assert finished.keys() >= set(backlog)
        assert kind != "results" or all(finished[id].result() == TEXT for id in backlog)


@pytest.mark.parametrize("kind", ["chains", "chords"])
def test_celery_drains(nodes: Cluster, kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    scopes = [f"{service}*:ann." for service in ("queue", "cache", "lock")]
    monkeypatch.setenv("PARLEY_ACCESS", token(nodes, "ann", *scopes))

    def send() -> Any:
        first, echo = app.tasks["repeat"].s(TEXT * 2, 0), app.tasks["echo"].s()
        return (first | echo if kind == "chains" else chord([first, first.clone()], echo)).delay()

    with make_app(url := url_of(nodes, "ann")) as app:
        backlog = fill(send)
        with run_worker(url, "-c", "2", "-l", "ERROR"), running(produce, send):
            await_drained(nodes, "ann.celery")
            expected = "" if kind == "chains" else ["", ""]
            assert all(each.get(TIMEOUT) == expected for each in backlog)


def test_workers_leave_headroom_for_those_of_other_callers(
    nodes: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    def hoard(job: Job) -> None:
        while True:
            ann.send(f"ann-{job.id}", {"text": TEXT})

    with client(nodes, "ann") as ann, client(nodes, "ben") as ben:
        hoarders = ann.send_many("ann", [{}] * 8)
        fill(lambda: ben.send("ben1", {"text": TEXT}, attempts=1))
        with running(ann.work, "ann", hoard, concurrency=len(hoarders), grace=0):
            until(lambda: caplog.text.count("waits for room") == len(hoarders), "waits", TIMEOUT)
            with (
                running(ben.work, "ben1", lambda job: ben.send("ben2", job.data), concurrency=4),
                running(ben.work, "ben2", lambda _: None, concurrency=4),
            ):
                await_drained(nodes, "ben1", "ben2")
