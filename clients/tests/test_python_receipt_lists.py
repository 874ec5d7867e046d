"""A Python worker acknowledges the jobs that end together with one list of their receipts."""

import asyncio
import json
from collections.abc import Callable
from typing import Any

import pytest

from cluster import Cluster, Proxy
from gateway import Gateway, Request, page, problem
from parley import AsyncJob, AsyncParley, JobInfo, PermanentError

pytestmark = pytest.mark.long

TIMEOUT = 60


@pytest.fixture(autouse=True)
def without_ticks(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, a tick could split the jobs that end in one iteration of the loop."""
    monkeypatch.setattr("parley._workers.Worker._keep_ticking", lambda _: None)


def work(
    nodes: str, queue: str, count: int, handler: Callable[[AsyncJob], object] = lambda _: None
) -> list[JobInfo]:
    """Runs the jobs with four handlers, and returns them as they have ended."""

    async def handle(job: AsyncJob) -> object:
        return handler(job)

    async def main() -> list[JobInfo]:
        async with AsyncParley(nodes) as parley, asyncio.timeout(TIMEOUT):
            ids = await parley.send_many(queue, [{"n": n} for n in range(count)], keep=600)
            stop = asyncio.Event()
            worker = asyncio.create_task(
                parley.work(queue, handle, concurrency=4, lease=3600, stop=stop)
            )
            jobs = [await parley.job(queue, id, wait=TIMEOUT) for id in ids]
            stop.set()
            await worker
            return [job for job in jobs if job]

    return asyncio.run(main())


def ends(jobs: list[JobInfo]) -> list[tuple[str, int]]:
    return [(job.state, job.deliveries) for job in jobs]


def test_results_and_failures_share_the_bulk_but_not_the_list(gateway: Gateway, name: str) -> None:
    def handle(job: AsyncJob) -> object:
        if job.data["n"] == 0:
            raise PermanentError
        return "result" if job.data["n"] == 2 else None

    jobs = work(gateway.url, name, 4, handle)
    assert [job.result or job.state for job in jobs] == ["dead", "done", "result", "done"]
    bulks = [[each.path.split("/")[-1] for each in sent.operations] for sent in gateway.requests]
    assert ["nack", "ack", "acks", "receive"] in bulks
    [listed] = [json.loads(each.body)["receipts"] for each in gateway.seen("/acks")]
    assert [receipt.split("-")[0] for receipt in listed] == [jobs[1].id, jobs[3].id]


def test_a_stale_receipt_is_reported_and_does_not_affect_the_others(
    cluster: Cluster, gateway: Gateway, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    def take_away(request: Request) -> None:
        for each in request.operations:
            if each.path.endswith("/acks"):
                body = {"receipt": json.loads(each.body)["receipts"][1], "final": True}
                cluster.call("POST", f"/queue/{name}/nack", body)

    gateway.intercept = take_away
    jobs = work(gateway.url, name, 4)
    assert [job.state for job in jobs] == ["done", "dead", "done", "done"]
    [warning] = caplog.messages
    assert f"job {jobs[1].id} " in warning and "expired too early" in warning


def test_a_lost_response_repeats_no_job_and_causes_no_warning(
    cluster: Cluster, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    with Proxy(cluster.url(1)) as proxy:
        proxy.lose(b"receipts processed")
        assert ends(work(proxy.url, name, 4)) == [("done", 1)] * 4
    assert (proxy.lost, caplog.messages) == (1, [])


@pytest.mark.parametrize("status", [403, 404])
def test_after_a_refused_list_each_job_gets_its_own_ack(
    cluster: Cluster, gateway: Gateway, name: str, status: int, caplog: pytest.LogCaptureFixture
) -> None:
    def answer(operation: dict[str, Any]) -> dict[str, object]:
        if operation["path"].endswith("/acks"):
            return {"status": status, "body": {"title": "Refused", "detail": "Not here."}}
        code, body = cluster.request(operation["method"], operation["path"], operation.get("body"))
        return {"status": code, "body": body}

    def refuse(request: Request) -> bytes | None:
        if request.path != "/bulk" or b"/acks" not in request.body:
            return problem(status, "Refused") if request.path.endswith("/acks") else None
        responses = list(map(answer, json.loads(request.body)["operations"]))
        return page(200, json.dumps({"responses": responses}), "application/json")

    gateway.intercept = refuse
    assert ends(work(gateway.url, name, 16)) == [("done", 1)] * 16
    counts = len(gateway.seen("/acks")), len(gateway.seen("/ack"))
    assert (counts, caplog.messages) == ((1, 16), [])
