"""The asyncio client does its I/O on the caller's loop, and copes if that loop is blocked."""

import asyncio
import contextlib
import gc
import os
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from test_python_lone_calls import without_background

from cluster import Cluster, Proxy, until
from gateway import Gateway, Request, page
from parley import AsyncJob, AsyncParley, OutcomeUnknown, Postpone
from parley._async_worker import AsyncWorker
from parley._connection import Connection

pytestmark = pytest.mark.long

TIMEOUT = 60
HOUR = 3600


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """The background loop takes nothing over just because the machine is slow."""
    monkeypatch.setattr("parley._direct._WAIT_SECONDS", TIMEOUT)
    monkeypatch.setattr("parley._http._IDLE_SECONDS", HOUR)
    monkeypatch.setattr("parley._workers.Worker._keep_ticking", lambda _: None)


async def settle(parley: AsyncParley) -> None:
    """Waits until the background loop has seen all that was passed to it."""
    for _ in range(2):
        await parley._cluster.run_async(asyncio.sleep, 0)


def run(nodes: str, main: Callable[[AsyncParley], Awaitable[object]]) -> None:
    """Only the background loop opens a connection, and fetches a position."""

    async def connected() -> None:
        async with AsyncParley(nodes, timeout=20 * TIMEOUT) as parley, asyncio.timeout(2 * TIMEOUT):
            await parley.cache.delete("never set")
            await settle(parley)
            await main(parley)

    asyncio.run(connected())


def block_until(loop: asyncio.AbstractEventLoop, condition: Callable[[], object]) -> None:
    """Called on another thread. Returns once the loop is blocked."""

    def block() -> None:
        is_blocked.set()
        until(condition, "the background loop")

    is_blocked = threading.Event()
    loop.call_soon_threadsafe(block)
    assert is_blocked.wait(TIMEOUT)


def is_exchange(request: Request, job: str) -> bool:
    """True for the bulk that acknowledges this job."""
    return request.path == "/bulk" and f'"{job}-'.encode() in request.body


@pytest.mark.usefixtures("patient")
def test_calls_need_no_other_thread_and_share_a_request(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        gateway.requests.clear()
        with without_background():
            assert await parley.cache.get(name) is None
            await asyncio.gather(
                parley.send(name, {}),
                parley.call("cache.increment", name),
                parley.registers.set(name, "text"),
            )
            assert await asyncio.gather(*map(parley.cache.get, [name, "never set"])) == [1, None]

    run(gateway.url, main)
    assert [len(each.operations) for each in gateway.requests] == [1, 3, 2]


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("concurrency", [1, 4])
def test_a_worker_with_a_backlog_needs_no_other_thread(
    cluster: Cluster, name: str, concurrency: int
) -> None:
    async def handle(job: AsyncJob) -> object:
        seen.append(number := job.data["n"])
        # By then, the jobs of the first wait are confirmed.
        if number == 12:
            stack.enter_context(without_background())
        if number == 28:
            stack.close()
        if number == 31:
            stop.set()
        return number if number % 2 else None

    async def main(parley: AsyncParley) -> None:
        ids = await parley.send_many(name, [{"n": n} for n in range(32)], keep=600)
        await parley.work(name, handle, concurrency=concurrency, lease=HOUR, stop=stop)
        jobs = await asyncio.gather(*[parley.job(name, id) for id in ids])
        ends = [job and (job.state, job.deliveries, job.result) for job in jobs]
        assert ends == [("done", 1, n if n % 2 else None) for n in range(32)]

    seen, stop = list[int](), asyncio.Event()
    with contextlib.ExitStack() as stack:
        run(cluster.nodes, main)
    assert seen == list(range(32))


def test_a_job_that_arrives_while_the_loop_is_blocked_is_renewed(
    gateway: Gateway, name: str
) -> None:
    async def main(parley: AsyncParley) -> None:
        def is_renewed() -> bool:
            return any(f'"{ids[2]}-'.encode() in each.body for each in gateway.seen("/extend"))

        def block(request: Request) -> None:
            if is_exchange(request, ids[1]):
                block_until(loop, is_renewed)

        async def handle(job: AsyncJob) -> None:
            if job.id == ids[2]:
                seen.append((job.deliveries, is_renewed()))
                stop.set()

        loop, stop, seen = asyncio.get_running_loop(), asyncio.Event(), list[object]()
        ids = await parley.send_many(name, [{}] * 3)
        gateway.intercept = block
        await parley.work(name, handle, lease=6, stop=stop)
        assert seen == [(1, True)]

    run(gateway.url, main)


def test_a_call_is_retried_while_the_loop_is_blocked(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        def fail_once(_: Request) -> bytes | None:
            if len(gateway.seen("/increment")) > 1:
                return None
            block_until(loop, is_retried)
            return page(502)

        def is_retried() -> bool:
            retried.append(len(gateway.seen("/increment")) > 1)
            return retried[-1]

        loop, retried = asyncio.get_running_loop(), list[bool]()
        gateway.intercept = fail_once
        assert (await parley.cache.increment(name), retried[-1]) == (1, True)

    run(gateway.url, main)


@pytest.mark.usefixtures("patient")
def test_a_lost_response_repeats_nothing(cluster: Cluster, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        proxy.lose(name.encode())
        totals = await asyncio.gather(*[parley.cache.increment(name) for _ in range(3)])
        assert (sorted(totals), proxy.lost, await parley.cache.get(name)) == ([1, 2, 3], 1, 3)

    with Proxy(cluster.url(1)) as proxy:
        run(proxy.url, main)


@pytest.mark.usefixtures("patient")
def test_a_response_that_a_signal_handler_interrupts_is_fetched_again(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(connection: Connection) -> bytes | None:
        monkeypatch.setattr(Connection, "_read", read)
        read(connection)
        raise TimeoutError

    async def main(parley: AsyncParley) -> None:
        monkeypatch.setattr(Connection, "_read", interrupted)
        assert await parley.cache.increment(name) == 1

    read = Connection._read
    run(cluster.nodes, main)


@pytest.mark.usefixtures("patient")
def test_a_canceled_call_does_not_affect_the_others(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        def cancel(_: Request) -> None:
            loop.call_soon_threadsafe(sent.cancel)
            until(sent.cancelled, "the cancellation")

        loop, gateway.intercept = asyncio.get_running_loop(), cancel
        unsent, sent, kept = (asyncio.create_task(parley.cache.increment(name)) for _ in range(3))
        loop.call_soon(unsent.cancel)
        assert (await kept, len(gateway.seen("/increment"))) == (2, 2)

    run(gateway.url, main)


@pytest.mark.usefixtures("patient")
def test_closing_ends_a_call_in_flight(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        gateway.is_frozen = True
        call = asyncio.create_task(parley.send(name, {}))
        await asyncio.to_thread(until, lambda: gateway.seen(name), "the request")
        await parley.close()
        with pytest.raises(OutcomeUnknown):
            await call

    run(gateway.url, main)


@pytest.mark.usefixtures("patient")
def test_jobs_that_arrive_as_the_worker_closes_get_their_handler(
    gateway: Gateway, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main(parley: AsyncParley) -> None:
        def close_first(worker: AsyncWorker, *arguments: Any) -> None:
            parley._cluster.start(worker.close)
            until(worker._stopping.is_set, "the stop")
            parley._cluster.run(asyncio.sleep, 0)
            replace(worker, *arguments)

        async def handle(job: AsyncJob) -> None:
            seen.append(job.id)

        seen, replace = list[str](), AsyncWorker._replace
        monkeypatch.setattr(AsyncWorker, "_replace", close_first)
        ids = await parley.send_many(name, [{}] * 8)
        await parley.work(name, handle, lease=HOUR, grace=HOUR)
        assert 1 < len(seen) < len(ids) and seen == ids[: len(seen)]

    run(gateway.url, main)


def test_a_call_whose_loop_has_ended_does_not_keep_its_connection(
    cluster: Cluster, name: str
) -> None:
    async def main() -> None:
        await parley.cache.delete("never set")
        await settle(parley)
        proxy.lose(name.encode(), True)
        call = asyncio.create_task(parley.send(name, {}))
        await asyncio.to_thread(until, lambda: proxy.lost, "the response")
        assert not call.done()

    with Proxy(cluster.url(1)) as proxy:
        parley = AsyncParley(proxy.url, timeout=HOUR)
        asyncio.run(main())
        until(lambda: not proxy.connections, "the connection to end")


@pytest.mark.usefixtures("patient")
def test_jobs_start_in_order_if_a_later_response_comes_first(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    async def main(parley: AsyncParley) -> None:
        def delay(data: bytes) -> bytes:
            if f'"{ids[6]}-'.encode() in data:
                loop.call_soon_threadsafe(may_end.set)
                until(is_overtaken, "the second response")
            return data

        def is_overtaken() -> bool:
            [worker] = parley._cluster.workers
            attempts = vars(worker)["_io"].attempts.copy()
            return len(attempts) == 2 and attempts[1].exchange and attempts[1].exchange.answer

        async def handle(job: AsyncJob) -> None:
            seen.append(job.id)
            if job.id == ids[5]:
                await may_end.wait()
            if len(seen) == len(ids):
                stop.set()

        loop, seen = asyncio.get_running_loop(), list[str]()
        may_end, stop = asyncio.Event(), asyncio.Event()
        ids = await parley.send_many(name, [{}] * 8)
        # Two connections.
        await asyncio.gather(*[parley.job(name, ids[0], wait=0.05) for _ in range(2)])
        gateway.rewrite = delay
        await parley.work(name, handle, concurrency=2, lease=HOUR, stop=stop)
        assert seen == ids

    run(gateway.url, main)


def test_frequent_recalls_lose_and_repeat_no_job(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def main(parley: AsyncParley) -> None:
        async def handle(job: AsyncJob) -> None:
            number = job.data["n"]
            for _ in range(number % 3):
                await asyncio.sleep(0)
            if number % 50 == 0 and number not in postponed:
                postponed.add(number)
                raise Postpone(0)
            totals.append(await parley.cache.increment(name) if number % 7 == 0 else 0)
            if len(totals) == 350:
                stop.set()

        stop, totals, postponed = asyncio.Event(), list[int](), set[int]()
        await parley.send_many(name, [{"n": n} for n in range(350)])
        await parley.work(name, handle, concurrency=4, lease=HOUR, stop=stop)
        assert sorted(totals) == [0] * 300 + list(range(1, 51))

    monkeypatch.setattr("parley._direct._WAIT_SECONDS", 0.002)
    monkeypatch.setattr("parley._workers._MAX_TICK_SECONDS", 0.002)
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        run(cluster.nodes, main)
    finally:
        sys.setswitchinterval(interval)
    stats = cluster.call("GET", f"/queue/{name}/stats")
    assert (stats["depth"], stats["in_flight"], caplog.messages) == (0, 0, [])


def test_several_loops_share_a_client(cluster: Cluster, name: str) -> None:
    async def count() -> list[int]:
        return [await parley.cache.increment(name) for _ in range(5)]

    parley = AsyncParley(cluster.nodes)
    with ThreadPoolExecutor(3) as pool:
        totals = pool.map(lambda _: asyncio.run(count()), range(9))
    assert sorted(total for each in totals for total in each) == list(range(1, 46))


def test_ended_loops_leave_no_descriptors(cluster: Cluster, name: str) -> None:
    def descriptors() -> int:
        return len(os.listdir("/dev/fd"))

    parley = AsyncParley(cluster.nodes)
    asyncio.run(parley.cache.get(name))
    before = descriptors()
    gc.disable()
    try:
        for _ in range(30):
            asyncio.run(parley.cache.get(name))
        until(lambda: descriptors() < before + 10, "the descriptors to close")
    finally:
        gc.enable()


@pytest.mark.usefixtures("patient")
@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
def test_a_fork_leaves_a_call_in_flight_with_the_parent(gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        def hold(request: Request) -> None:
            if "parent" in request.path:
                assert has_forked.wait(TIMEOUT)

        async def in_child() -> Any:
            return [await parley.cache.increment(name) for _ in range(3)]

        has_forked, gateway.intercept = threading.Event(), hold
        call = asyncio.create_task(parley.cache.increment(f"{name}-parent"))
        await asyncio.to_thread(until, lambda: gateway.seen("parent/increment"), "the request")
        if not (child := os.fork()):
            try:
                os._exit(asyncio.run(in_child()) != [1, 2, 3])
            finally:
                os._exit(2)
        assert os.waitpid(child, 0)[1] == 0
        has_forked.set()
        assert (await call, len(gateway.seen("parent/increment"))) == (1, 1)

    run(gateway.url, main)
