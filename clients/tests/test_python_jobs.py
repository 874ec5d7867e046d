"""What only the Python library does with jobs. test_jobs.py has what all libraries share."""

import asyncio
import inspect
import logging
import math
import threading
from datetime import timedelta
from decimal import Decimal
from typing import Any

import pytest

from cluster import Cluster
from gateway import Gateway, page
from parley import AsyncJob, AsyncParley, Job, Parley, ParleyError, PermanentError

HOUR = timedelta(hours=1)


def test_results_use_the_json_hook_and_any_exception_is_reported(
    cluster: Cluster, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    # pytest-xdist cannot transfer a captured log with a lone surrogate.
    caplog.set_level(logging.CRITICAL, logger="parley")

    class Unprintable(Exception):
        def __str__(self) -> str:
            raise RuntimeError

    class Empty(Exception):
        def __len__(self) -> int:
            return 0

    def handle(job: Job) -> object:
        outcome = outcomes[job.data["n"]]
        if outcome is outcomes[-1]:
            stop.set()
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    outcomes = [Decimal("1.5"), object(), Unprintable(), Empty(), OSError("cut \udce4")]
    stop = threading.Event()
    with Parley(cluster.nodes, json_default=float) as parley:
        ids = [parley.send(name, {"n": n}, keep=HOUR, attempts=1) for n in range(len(outcomes))]
        parley.work(name, handle, stop=stop)
        jobs = [parley.job(name, id) for id in ids]
    assert [
        job and (job.state, job.result, job.error and job.error.split(";")[0]) for job in jobs
    ] == [
        ("done", 1.5, None),
        ("dead", None, "PermanentError: The result is not JSON."),
        ("dead", None, "Unprintable"),
        ("dead", None, "Empty"),
        ("dead", None, "OSError: cut ?"),
    ]


def test_a_huge_result_is_refused_without_being_encoded(cluster: Cluster, name: str) -> None:
    def handle(job: Job) -> object:
        if job.data["n"] == len(results) - 1:
            stop.set()
        return results[job.data["n"]]

    deep: object = object()
    for _ in range(200):
        deep = [deep]
    largest = "x" * ((1 << 20) - 2)
    results = [{"rows": [object()] * (2 << 20)}, deep, largest]
    encoded: list[object] = []
    stop = threading.Event()
    with Parley(cluster.nodes, json_default=encoded.append) as parley:
        ids = [parley.send(name, {"n": n}, keep=HOUR) for n in range(len(results))]
        parley.work(name, handle, stop=stop)
        outcomes = [job and (job.state, job.result) for job in (parley.job(name, id) for id in ids)]
    assert (outcomes, encoded) == ([("dead", None), ("dead", None), ("done", largest)], [])


@pytest.mark.parametrize("id", ["", ".", ".."])
def test_an_id_cannot_address_the_whole_queue(cluster: Cluster, name: str, id: str) -> None:
    with Parley(cluster.nodes) as parley, pytest.raises(ValueError, match="needs an id"):
        parley.cancel(name, id)


def test_a_wait_outlasts_its_requests(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("parley._jobs.MAX_WAIT", 0.05)
    with Parley(cluster.nodes) as parley:
        id = parley.send(name, {}, attempts=1)
        parley.call("queue.receive", name, visibility=1)
        job = parley.job(name, id, wait=math.inf)
    assert job and (job.state, job.error) == ("dead", "lease expired")


def test_an_async_handler_reports_and_is_canceled(cluster: Cluster, name: str) -> None:
    async def handle(job: AsyncJob) -> object:
        await job.progress(job.deliveries)
        if job.data["do"] == "fail":
            raise PermanentError("no")
        if job.data["do"] == "hang":
            await asyncio.Event().wait()
        if job.data["do"] == "commit":
            await job.commit([], result="committed")
        return "returned"

    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            await parley.set_rate_limit(name, 100, per=HOUR)
            await parley.pause(name)
            hang = await parley.send(name, {"do": "hang"}, time_limit=1, attempts=1)
            ids = [
                await parley.send(name, {"do": do}, keep=HOUR)
                for do in ["fail", "commit", "return"]
            ]
            stop = asyncio.Event()
            worker = asyncio.create_task(parley.work(name, handle, lease=HOUR, stop=stop))
            await parley.resume(name)
            jobs = [await parley.job(name, id, wait=60) for id in ids]
            stop.set()
            await worker
            results = [job and (job.error, job.result) for job in jobs]
            assert results == [
                ("PermanentError: no", None),
                (None, "committed"),
                (None, "returned"),
            ]
            await parley.job(name, hang, wait=60)
            dead = [(job.id, job.progress) async for job in parley.jobs(name, "dead")]
            assert dead == [(hang, 1), (ids[0], 1)]
            await parley.retry(name, hang)
            assert await parley.cancel(name, hang) == "ready"
            assert await parley.cache.increment(name, 2, ttl=HOUR) == 2

            schedule = await parley.schedules.set(name, "a", {}, cron="0 0 1 1 *", keep=HOUR)
            assert (schedule.keep, await parley.schedules.get(name, "a")) == (3600, schedule)
            assert [each async for each in parley.schedules.list(name)] == [schedule]
            await parley.schedules.delete(name, "a")
            assert await parley.schedules.get(name, "a") is None

    asyncio.run(main())


def test_work_raises_if_one_of_its_tasks_dies(cluster: Cluster, name: str) -> None:
    async def handle(_: AsyncJob) -> None:
        task = asyncio.current_task()
        assert task
        # By then, the task waits for the next job.
        asyncio.get_running_loop().call_soon(task.cancel)

    async def main() -> None:
        async with asyncio.timeout(60), AsyncParley(cluster.nodes) as parley:
            await parley.send(name, {})
            await parley.work(name, handle)

    with pytest.raises(ParleyError, match="died of CancelledError"):
        asyncio.run(main())


def test_work_raises_if_one_of_its_threads_dies(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(logging.getLogger("parley"), "filters", [lambda record: record.request])
    with Parley(cluster.nodes) as parley, pytest.raises(ParleyError, match="died of Attribute"):
        parley.send(name, {})
        parley.work(name, lambda job: job.data["missing"], grace=0)


def test_each_option_of_a_send_becomes_its_own_parameter(gateway: Gateway, name: str) -> None:
    names = inspect.getfullargspec(Parley.send).kwonlyargs
    options: list[dict[str, Any]] = [{}, *({each: 1} for each in names)]
    gateway.intercept = lambda _: page(200, '{"queue":"q","id":"1"}', "application/json")

    async def main() -> None:
        async with AsyncParley(gateway.url) as parley:
            for option in options:
                await parley.send(name, {}, **option)

    asyncio.run(main())
    with Parley(gateway.url) as parley:
        for option in options:
            parley.send(name, {}, **option)
    sent = [set(request.query) for request in gateway.seen(name)]
    assert sent == 2 * [set(option) for option in options]
