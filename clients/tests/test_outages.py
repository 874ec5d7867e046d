"""The libraries when nodes are stopped, hung, full or gone. Tests with `start` run for each."""

import asyncio
import contextlib
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import ROOT, Cluster, until
from driving import TIMEOUT, Start, hosts
from gateway import Gateway, Request, page
from installing import run
from parley import AsyncJob, AsyncParley, Full, Job, Parley
from parley._deliveries import Delivery
from parley._order import StartOrder

pytestmark = pytest.mark.long


@contextlib.contextmanager
def silent(address: tuple[str, int]) -> Iterator[None]:
    """Like a removed machine, a listener with a full backlog does not answer a TCP handshake."""
    with socket.create_server(address, backlog=0), socket.create_connection(address):
        yield


@pytest.mark.parametrize("outage", ["stopped", "hung"])
def test_calls_time_out_and_workers_stop(
    start: Start, cluster: Cluster, name: str, outage: str, request: pytest.FixtureRequest
) -> None:
    # No other test listens at this address, so none can take over the port.
    gateway = Gateway(cluster.url(1), address=("127.0.0.99", 0))
    request.addfinalizer(gateway.__exit__)
    idle, busy = start(gateway.url, timeout=3600), start(gateway.url, timeout=3600)
    cluster.call("POST", f"/queue/{name}", {"until": "/nonexistent"})
    busy.begin("work", queue=name, grace=0.1, lease=3600)
    assert "job" in busy.read()
    idle.begin("work", queue=name, grace=3600)
    until(lambda: cluster.call("GET", f"/queue/{name}/stats")["waiting_consumers"], "the worker")
    gateway.is_frozen = True
    if outage == "stopped":
        gateway.__exit__()
    for worker in (idle, busy):
        worker.process.terminate()
    caller = start(gateway.url, timeout=0.3)
    errors = [
        caller.failure("send", queue=name, data={}),
        caller.failure("job", queue=name, id="1", wait=3600),
        caller.failure("lock", name=name),
        caller.failure("join", room=name, user="ann"),
        caller.failure("upload", text="GIF89a"),
    ]
    assert {each["error"] for each in errors} <= {"Unavailable", "OutcomeUnknown"}
    assert [(each.read(), each.finish()) for each in (idle, busy)] == [({"ok": None}, 0)] * 2


def test_a_worker_starts_on_a_full_cluster_and_drains_it(start: Start, tmp_path: Path) -> None:
    with Cluster(tmp_path, STATE_LIMIT="1M") as cluster, Parley(cluster.nodes) as parley:
        parley.send("jobs", {"error": "x" * 2000}, attempts=1)
        parley.send("jobs", {"progress": "x" * 2000, "result": "x" * 9000}, keep=600)
        for size in (20_000, 500, 0):
            with pytest.raises(Full):
                for number in range(10_000):
                    parley.cache.set(f"{size}-{number}", "x" * size)
        start(cluster.nodes).begin("work", queue="jobs", grace=0, lease=3600)
        until(lambda: [*parley.jobs("jobs", "done")], "the second job")
        until(lambda: [*parley.jobs("jobs", "dead")], "the dead letter")


# Names with several addresses


def test_a_silent_address_is_left_without_waiting_for_probes(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    """Probes take so long that a call with this timeout would get past only three addresses."""
    gone = [f"127.0.0.{number}" for number in range(3, 10)]
    with contextlib.ExitStack() as stack:
        live = stack.enter_context(Gateway(cluster.url(1), address=("127.0.0.2", 0)))
        for address in gone:
            stack.enter_context(silent((address, live.port)))
        variables = hosts(tmp_path, "127.0.0.2", *gone)
        caller, member = (start(f"nodes.test:{live.port}", **variables) for _ in range(2))
        caller.begin("get", key=name)
        member.call("join", room=name, user="ann", create=True)
        assert caller.read() == {"ok": None}
        # After one failure, the client tries all other addresses.
        failures = [page(502)]
        live.intercept = lambda each: failures.pop() if failures and name in each.path else None
        assert (caller.call("get", key=name), failures) == (None, [])


def test_a_short_timeout_leaves_time_to_get_past_a_hung_node(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    with (
        Gateway(cluster.url(1), address=("127.0.0.2", 0)) as one,
        Gateway(cluster.url(2), address=("127.0.0.3", one.port)) as two,
    ):
        variables = hosts(tmp_path, "127.0.0.2", "127.0.0.3")
        driver = start(f"nodes.test:{one.port}", timeout=4, **variables)

        def fails_over() -> bool:
            one.is_frozen = two.is_frozen = False
            one.requests.clear()
            driver.begin("get", key=name)
            driver.read()
            (one if one.requests else two).is_frozen = True
            driver.begin("get", key=name)
            return "ok" in driver.read()

        # On a busy machine, the healthy node may be too slow as well.
        until(fails_over, "a call that succeeds")


def test_a_lease_is_renewed_at_a_new_address(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    with (
        Gateway(cluster.url(1), address=("127.0.0.2", 0)) as old,
        Gateway(cluster.url(2), address=("127.0.0.3", old.port)) as new,
    ):
        cluster.call("POST", f"/queue/{name}", {"until": "/nonexistent"})
        worker = start(f"nodes.test:{old.port}", **hosts(tmp_path, "127.0.0.2"))
        worker.begin("work", queue=name, grace=0, lease=18)
        assert "job" in worker.read()
        hosts(tmp_path, "127.0.0.3")
        old.intercept = lambda _: page(502)
        assert until(lambda: new.operations, "a request")[0].path.endswith("/extend")


# Jobs that wait in a worker

#: The first handler blocks the event loop for longer than a lease.
BLOCKING_WORKER = """
const [stop, seen] = [new AbortController(), []];
await new Parley().work(process.argv[1], (job) => {
  if (seen.push(job.lost) > 1) return stop.abort();
  while (!job.lost) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
}, { concurrency: 2, lease: 2, signal: stop.signal, grace: 0 });
console.log("started without a lease:", seen.includes(true));
"""


def test_javascript_starts_no_job_whose_lease_is_lost(cluster: Cluster, name: str) -> None:
    for _ in range(2):
        cluster.call("POST", f"/queue/{name}", {})
    library = f'const {{Parley}} = await import("{ROOT}/clients/javascript/index.js");'
    command = ["node", "--input-type=module", "-e", library + BLOCKING_WORKER, name]
    assert "without a lease: false" in run(*command, PARLEY_HTTP_NODES=cluster.nodes)


def test_python_refunds_a_job_that_is_lost_on_the_way_to_its_thread(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lose_once(delivery: Delivery) -> None:
        monkeypatch.undo()
        delivery.lease.lose()

    def handle(job: Job) -> None:
        runs.append((job.lost.is_set(), job.deliveries))
        stop.set()

    runs, stop = list[tuple[bool, int]](), threading.Event()
    monkeypatch.setattr(Delivery, "start_time_limit", lose_once)
    with Parley(cluster.nodes) as parley:
        parley.send(name, {}, time_limit=600)
        parley.work(name, handle, stop=stop)
    assert runs == [(False, 1)]


@pytest.mark.parametrize("delayed", ["request", "response"])
def test_python_keeps_the_order_of_concurrent_receives(
    cluster: Cluster, gateway: Gateway, name: str, monkeypatch: pytest.MonkeyPatch, delayed: str
) -> None:
    """Two jobs end one after the other, and the third job arrives after the fourth."""

    def is_drained() -> bool:
        return not cluster.call("GET", f"/queue/{name}/stats")["depth"]

    def hold_request(request: Request) -> None:
        if request.path == "/bulk" and not is_sent.is_set():
            is_sent.set()
            is_applied.wait(TIMEOUT if delayed == "request" else 0)

    def hold_response(data: bytes) -> bytes:
        if b"third" in data:
            is_applied.set()
            until(is_drained, "the last delivery")
            is_overtaken.wait(0.5)
        return data

    async def handle(job: AsyncJob) -> None:
        started.append(word := job.data["word"])
        if word == "second":
            await asyncio.to_thread((is_sent if delayed == "request" else is_applied).wait, TIMEOUT)
        elif word == "fourth":
            is_overtaken.set()
        if len(started) == len(words):
            stop.set()

    async def main() -> None:
        async with AsyncParley(gateway.url) as parley, asyncio.timeout(TIMEOUT):
            await parley.work(name, handle, concurrency=2, lease=3600, stop=stop)

    monkeypatch.setattr("parley._order._SLOW_SECONDS", TIMEOUT)
    if delayed == "request":
        # As for Celery, which prefetches tasks for a pool that may run one at a time.
        monkeypatch.setattr("parley._workers.StartOrder", lambda is_serial: StartOrder(True))
    words, started, stop = ["first", "second", "third", "fourth"], list[str](), asyncio.Event()
    is_sent, is_applied, is_overtaken = (threading.Event() for _ in range(3))
    for word in words:
        cluster.call("POST", f"/queue/{name}", {"word": word})
    gateway.intercept, gateway.rewrite = hold_request, hold_response
    asyncio.run(main())
    assert started == words
