"""Concurrent calls of the Python library share requests, and keep their own guarantees."""

import asyncio
import json
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

import pytest

from cluster import Cluster, Proxy, until
from gateway import Gateway, Request, overtake_first_job, page, problem
from parley import (
    AsyncJob,
    AsyncParley,
    Conflict,
    Full,
    OutcomeUnknown,
    Parley,
    ParleyError,
    Unavailable,
)

pytestmark = pytest.mark.long

TIMEOUT = 60
T = TypeVar("T")


def run(nodes: str, main: Callable[[AsyncParley], Awaitable[T]], **options: Any) -> T:
    async def with_client() -> T:
        async with AsyncParley(nodes, **options) as parley, asyncio.timeout(TIMEOUT):
            return await main(parley)

    return asyncio.run(with_client())


def send_all(parley: AsyncParley, queue: str, count: int) -> Awaitable[list[str]]:
    return asyncio.gather(*(parley.send(queue, {"n": n}) for n in range(count)))


def numbers(cluster: Cluster, queue: str) -> list[int]:
    """Empties the queue, and returns what it had, in order."""
    found: list[int] = []
    while (answer := cluster.request("POST", f"/queue/{queue}/receive?max=100&ack=auto"))[0] == 200:
        found += [each["message"]["n"] for each in answer[1]["messages"]]
    return found


def paths(gateway: Gateway) -> list[str]:
    """Without the probes that accompany a slow request."""
    return [request.path for request in gateway.requests if request.path != "/health"]


# Calls


def test_concurrent_calls_share_requests_and_have_their_own_results(
    gateway: Gateway, name: str
) -> None:
    async def main(parley: AsyncParley) -> None:
        version = await parley.cache.set(name, "old")
        assert paths(gateway) == [f"/cache/{name}"]
        sent, conflict, invalid, total, batch, value, missing = await asyncio.gather(
            parley.send(name, {"n": 1}),
            parley.cache.set(name, "new", version=version + 1),
            parley.send(name, {"n": 2}, priority=99),
            parley.cache.increment(f'{name} "猫"/?', 5),
            parley.batch([parley.operation("cache.increment", f"{name}-batch")]),
            parley.cache.get(name),
            parley.cache.get(f"{name}-missing"),
            return_exceptions=True,
        )
        assert paths(gateway)[1:] == ["/bulk", "/bulk"]
        assert isinstance(sent, str) and await parley.job(name, sent)
        assert isinstance(conflict, Conflict) and conflict.status == 412
        assert isinstance(invalid, ParleyError) and "priority" in invalid.detail
        assert isinstance(batch, list)
        assert (total, batch[0]["data"], value, missing) == (5, 1, "old", None)

    run(gateway.url, main)


def test_threads_share_requests_behind_slow_ones(
    gateway: Gateway, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def have_all_come() -> bool:
        return len(gateway.seen("/increment")) + len(parley._cluster._changes._waiting) >= 20

    def hold(request: Request) -> None:
        if request.path != "/health":
            until(have_all_come, "the other calls")

    monkeypatch.setattr("parley._lanes._MAX_DELAY", TIMEOUT)
    gateway.intercept = hold
    with Parley(gateway.url) as parley, ThreadPoolExecutor(20) as pool:
        totals = sorted(pool.map(lambda _: parley.cache.increment(name), range(20)))
    assert (totals, len(paths(gateway)) <= 3) == (list(range(1, 21)), True)


def test_slow_requests_do_not_hold_back_later_calls(gateway: Gateway, name: str) -> None:
    is_over = threading.Event()

    def hold(request: Request) -> None:
        if "-slow" in request.path:
            is_over.wait(TIMEOUT)

    async def main(parley: AsyncParley) -> None:
        slow: list[asyncio.Task[int]] = []
        for _ in range(4):
            slow.append(asyncio.create_task(parley.cache.increment(f"{name}-slow")))
            await asyncio.to_thread(until, lambda: len(paths(gateway)) == len(slow), "the call")
        await parley.cache.set(name, 1)
        assert not any(task.done() for task in slow)
        is_over.set()
        await asyncio.gather(*slow)

    gateway.intercept = hold
    run(gateway.url, main)


def test_a_lost_response_to_a_bulk_repeats_nothing(cluster: Cluster, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        proxy.lose(b'"responses"')
        totals = asyncio.gather(*(parley.cache.increment(name) for _ in range(10)))
        assert len(set(await send_all(parley, name, 10))) == 10
        assert sorted(await totals) == list(range(1, 11))
        proxy.lose(b'"responses"')
        assert len(set(await parley.send_many(name, [{"n": n} for n in range(10, 20)]))) == 10

    with Proxy(cluster.url(1)) as proxy:
        run(proxy.url, main)
    assert (proxy.lost, sorted(numbers(cluster, name))) == (2, list(range(20)))


@pytest.mark.parametrize(("status", "kind"), [(503, Unavailable), (504, OutcomeUnknown)])
def test_each_call_of_a_failed_bulk_knows_whether_it_is_in_doubt(
    gateway: Gateway, name: str, status: int, kind: type[ParleyError]
) -> None:
    async def main(parley: AsyncParley) -> list[object]:
        calls: list[Awaitable[object]] = [parley.send(name, {}) for _ in range(2)]
        calls += [parley.send_many(name, [{}, {}]), parley.cache.get_many(["a", "b"])]
        return list(await asyncio.gather(*calls, return_exceptions=True))

    def fail(request: Request) -> bytes:
        return problem(status if request.path == "/bulk" else 503, "Failed")

    gateway.intercept = fail
    # On a busy machine, the last attempt may time out, which leaves its outcome unknown.
    until(
        lambda: (
            [type(end) for end in run(gateway.url, main, timeout=1)] == [kind] * 3 + [Unavailable]
        ),
        kind.__name__,
    )


def test_a_canceled_call_is_not_sent_and_does_not_affect_the_others(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    has_arrived, may_pass = threading.Event(), threading.Event()

    def hold(_: Request) -> None:
        has_arrived.set()
        may_pass.wait(TIMEOUT)

    async def main() -> None:
        async def token() -> str:
            # The bulk has been formed, but not yet written.
            tasks[1].cancel()
            await asyncio.wait([tasks[1]])
            return "any"

        async with AsyncParley(gateway.url, token=token) as parley:
            tasks.extend(asyncio.create_task(parley.send(name, {"n": n})) for n in range(5))
            await asyncio.sleep(0)
            tasks[0].cancel()
            await asyncio.to_thread(has_arrived.wait, TIMEOUT)
            tasks[2].cancel()
            await asyncio.wait([tasks[2]])
            may_pass.set()
            await asyncio.gather(*tasks[3:])

    tasks: list[asyncio.Task[str]] = []
    gateway.intercept = hold
    asyncio.run(main())
    assert (paths(gateway), numbers(cluster, name)) == (["/bulk"], [2, 3, 4])


@pytest.mark.parametrize(
    ("refusal", "bulks"),
    [
        pytest.param(page(403, "<h1>Forbidden</h1>"), 1, id="proxy"),
        pytest.param(page(413, "<h1>Too large</h1>"), 2, id="size"),
    ],
)
def test_the_calls_of_a_refused_bulk_are_sent_singly(
    cluster: Cluster, gateway: Gateway, name: str, refusal: bytes, bulks: int
) -> None:
    async def main(parley: AsyncParley) -> None:
        await send_all(parley, name, 5)
        await parley.send_many(name, [{"n": n} for n in range(5, 10)])

    gateway.intercept = lambda request: refusal if request.path == "/bulk" else None
    run(gateway.url, main)
    sent = numbers(cluster, name)
    assert (sorted(sent[:5]), sent[5:]) == ([0, 1, 2, 3, 4], [5, 6, 7, 8, 9])
    assert paths(gateway).count("/bulk") == bulks


def test_a_body_that_breaks_a_bulk_fails_alone(cluster: Cluster, name: str) -> None:
    async def main(parley: AsyncParley) -> list[object]:
        deep: object = 1
        for _ in range(100):
            deep = [deep]
        calls = [parley.send(name, {"n": 1}), parley.send(name, {"n": deep})]
        calls += [parley.call("queue.send", name, b'{"n": 2}},{"x": {')]
        return list(await asyncio.gather(*calls, return_exceptions=True))

    assert [getattr(end, "status", None) for end in run(cluster.nodes, main)] == [None, 400, 400]
    assert numbers(cluster, name) == [1]


def test_a_fast_client_spreads_its_operations_over_a_bounded_number_of_connections(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("parley._http._OPERATIONS_PER_SECOND", 0.001)
    monkeypatch.setattr("parley._http._MAX_SPREAD", 3)
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        for _ in range(5):
            parley.send_many(name, [{}, {}])
        assert proxy.connections == 3


def test_batching_can_be_turned_off(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        await send_all(parley, name, 3)
        await parley.send_many(name, [{"n": 3}, {"n": 4}])
        assert await parley.cache.get_many(["a" + name, "b" + name]) == {}
        assert await work(parley, name, 5, concurrency=2) == [0, 1, 2, 3, 4]

    run(gateway.url, main, batching=False)
    assert "/bulk" not in paths(gateway)


# send_many and get_many


def test_send_many_keeps_the_order_across_bulks(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    items = [{"n": n, "text": "x" * 300_000 * (n % 100 == 1)} for n in range(600)]
    with Parley(gateway.url) as parley:
        assert parley.send_many(name, []) == []
        with pytest.raises(TypeError):
            parley.send_many(name, [{"n": 1}, {"n": {1}}])
        ids = parley.send_many(name, iter(items), attempts=7)
        job = parley.job(name, ids[345])
    assert job and (job.data["n"], job.attempts) == (345, 7)
    assert (numbers(cluster, name), len(paths(gateway)) < 10) == (list(range(600)), True)


def test_a_failed_send_many_tells_which_items_were_sent(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    gateway.intercept = lambda _: problem(507, "Full") if len(paths(gateway)) > 1 else None
    with Parley(gateway.url) as parley, pytest.raises(Full) as caught:
        parley.send_many(name, [{"n": n} for n in range(600)])
    kinds = [type(result) for result in caught.value.results]
    assert kinds == [str] * 256 + [Full] * 256 + [type(None)] * 88
    assert numbers(cluster, name) == list(range(256))


def test_send_many_reports_a_job_that_was_overtaken(
    gateway: Gateway, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    gateway.intercept = overtake_first_job
    with Parley(gateway.url) as parley:
        with pytest.raises(ParleyError, match="not in order") as caught:
            parley.send_many(name, [{}, {}], group="a")
        assert [type(result) for result in caught.value.results] == [str, str]
        assert len(parley.send_many(name, [{}, {}])) == 2
    assert caplog.text.count("not in order") == 1


def test_get_many_omits_missing_keys_and_reads_more_than_fits_a_response(
    cluster: Cluster, name: str
) -> None:
    values: dict[str, object] = {f"{name}-{n}": "x" * 900_000 for n in range(7)} | {name: None}
    with Parley(cluster.nodes) as parley:
        for key, value in values.items():
            parley.cache.set(key, value)
        missing = [f"{name}-missing{n}" for n in range(300)]
        assert parley.cache.get_many([*values, *missing, name]) == values
        with pytest.raises(TypeError, match="not one string"):
            parley.cache.get_many(name)


# Workers


async def work(parley: AsyncParley, queue: str, count: int, **options: Any) -> list[int]:
    """Processes `count` jobs, and returns their numbers, sorted."""
    seen, stop = [], asyncio.Event()

    async def handle(job: AsyncJob) -> None:
        seen.append(job.data["n"])
        if len(seen) == count:
            stop.set()

    await parley.work(queue, handle, stop=stop, **options)
    return sorted(seen)


def receipts(operation: Request) -> list[str]:
    """Those that it acknowledges."""
    if operation.path.endswith("/ack"):
        return [json.loads(operation.body)["receipt"]]
    return list(json.loads(operation.body)["receipts"]) if operation.path.endswith("/acks") else []


@pytest.fixture
def without_ticks(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, a tick could split the jobs that end in one iteration of the loop."""
    monkeypatch.setattr("parley._workers.Worker._keep_ticking", lambda _: None)


@pytest.mark.usefixtures("without_ticks")
def test_a_worker_acknowledges_in_the_request_that_fills_its_free_handlers(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    with Parley(cluster.nodes) as parley:
        parley.send_many(name, [{"n": n} for n in range(40)])
    assert run(gateway.url, lambda client: work(client, name, 40, concurrency=8)) == list(range(40))
    held = requested = 0
    for request in gateway.requests:
        *others, last = request.operations
        assert len(others) <= 1 and all(map(receipts, others))
        held -= sum(len(receipts(each)) for each in request.operations)
        # Beyond the last job, a receive may bring fewer than it asks for.
        if last.path.endswith("/receive") and requested < 40:
            count = int(last.query.get("max", 1))
            held, requested = held + count, requested + count
            assert held <= 8 and not (others and "wait" in last.query)
    stats = cluster.call("GET", f"/queue/{name}/stats")
    acknowledged = [receipt for each in gateway.operations for receipt in receipts(each)]
    assert (stats["depth"], stats["in_flight"], len(acknowledged)) == (0, 0, 40)
    assert len(gateway.requests) < 20 and len(gateway.seen("/acks")) >= 4


def test_a_blocked_loop_keeps_its_jobs_and_acknowledges_the_finished_ones(
    cluster: Cluster, name: str
) -> None:
    stop = asyncio.Event()

    async def handle(job: AsyncJob) -> None:
        if job.data["blocks"]:
            path = f"/queue/{name}/stats"
            until(lambda: cluster.call("GET", path)["in_flight"] == 1, "the other job's ack")
            # The second request returns when the first one's lease has expired.
            for _ in range(2):
                cluster.call("POST", f"/lock/{name}?ttl=7&wait={TIMEOUT}", timeout=TIMEOUT)
            stop.set()

    async def main(parley: AsyncParley) -> None:
        _, id = await parley.send_many(name, [{"blocks": False}, {"blocks": True}], keep=600)
        await parley.work(name, handle, concurrency=2, lease=6, stop=stop)
        job = await parley.job(name, id)
        assert job and (job.state, job.deliveries) == ("done", 1)

    run(cluster.nodes, main)


@pytest.mark.usefixtures("without_ticks")
def test_jobs_that_arrive_after_a_stop_are_refunded(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    async def main(parley: AsyncParley) -> None:
        def stop_during_exchange(request: Request) -> None:
            if request.path == "/bulk" and not stop.is_set():
                loop.call_soon_threadsafe(stop.set)
                until(lambda: len(asyncio.all_tasks(loop)) == 1, "the handlers to end")

        stop, loop = asyncio.Event(), asyncio.get_running_loop()
        await parley.send_many(name, [{"n": n} for n in range(4)], attempts=1)
        gateway.intercept = stop_during_exchange
        await parley.work(name, lambda _: asyncio.sleep(0), concurrency=2, stop=stop)

    run(gateway.url, main)
    assert (len(gateway.seen("/nack")), sorted(numbers(cluster, name))) == (2, [2, 3])


# Tests with their own cluster


def test_each_call_and_commit_takes_effect_once_if_the_leader_is_killed(
    own_cluster: Cluster,
) -> None:
    def die(_: bytes) -> bytes:
        """The node has applied a bulk, and dies before its response passes."""
        if not killed:
            killed.append(leader)
            own_cluster.kill(leader)
        return b""

    async def main(parley: AsyncParley) -> None:
        async def handle(job: AsyncJob) -> None:
            total = (await job.commit([parley.operation("cache.increment", "done")]))[0]["data"]
            if total == 100:
                stop.set()

        stop = asyncio.Event()
        parley._cluster.nodes.current = next(
            node for node in parley._cluster.nodes.all if str(node) == gateway.url
        )
        totals = asyncio.gather(*(parley.cache.increment("calls") for _ in range(50)))
        await send_all(parley, "jobs", 100)
        assert (sorted(await totals), killed) == (list(range(1, 51)), [leader])
        await parley.work("jobs", handle, concurrency=16, stop=stop)

    killed: list[int] = []
    leader = own_cluster.leader()
    with Gateway(own_cluster.url(leader)) as gateway:
        gateway.rewrite = die
        others = [url for url in own_cluster.urls if url != own_cluster.url(leader)]
        run(",".join([gateway.url, *others]), main)
    assert own_cluster.call("GET", "/cache/done")["data"] == 100
    assert numbers(own_cluster, "jobs") == []


def test_rate_limited_operations_are_retried(tmp_path: Path) -> None:
    async def main(parley: AsyncParley) -> None:
        await send_all(parley, "calls", 60)
        await parley.send_many("many", [{"n": n} for n in range(60)])

    with Cluster(tmp_path, RATE_LIMIT="50", RATE_BURST="50") as cluster:
        run(cluster.nodes, main)
        assert sorted(numbers(cluster, "calls")) == sorted(numbers(cluster, "many")) == [*range(60)]
