"""Workers confirm the jobs that they have waited for. Each test runs once for each library."""

import itertools
import json
import threading

import pytest

from cluster import Cluster, until
from driving import TIMEOUT, Driver, Start
from gateway import Gateway, Request

pytestmark = pytest.mark.long


def waiting_worker(
    start: Start, cluster: Cluster, nodes: str, queue: str, concurrency: int = 1
) -> Driver:
    def waiting() -> int:
        return int(cluster.call("GET", f"/queue/{queue}/stats")["waiting_consumers"])

    worker, others = start(nodes), waiting()
    worker.begin("work", queue=queue, grace=0, lease=3600, concurrency=concurrency)
    until(lambda: waiting() > others, "the worker to wait")
    return worker


def provisional_waits(gateway: Gateway) -> list[bool]:
    waits = [each for each in gateway.seen("/receive") if float(each.query.get("wait", 0))]
    return ["provisional" in each.query for each in waits]


def test_a_job_that_never_arrives_goes_to_another_worker_with_all_its_attempts(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    waiting_worker(start, cluster, gateway.url, name)
    other = waiting_worker(start, cluster, cluster.nodes, name)
    gateway.is_frozen = True
    cluster.call("POST", f"/queue/{name}?attempts=1", {"n": 1})
    assert other.read()["job"] == {"n": 1}


def test_a_late_confirmation_starts_no_handler_and_the_next_wait_needs_none(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    def delay(request: Request) -> None:
        if request.path.endswith("/extend"):
            until(lambda: cluster.call("GET", f"/queue/{name}/stats")["depth"], "the refund")
            gateway.intercept = lambda _: None

    gateway.intercept = delay
    worker = waiting_worker(start, cluster, gateway.url, name)

    def has_waited_both_ways() -> bool:
        # A receive that does not wait may take a job, so the number of jobs varies.
        cluster.call("POST", f"/queue/{name}?attempts=1", job := {"n": next(numbers)})
        assert worker.read()["job"] == job
        until(lambda: cluster.call("GET", f"/queue/{name}/stats")["waiting_consumers"], "a wait")
        return False in (waits := provisional_waits(gateway)) and waits[-1]

    numbers = itertools.count()
    until(has_waited_both_ways, "both kinds")
    assert worker.stderr == ""


def test_no_job_overtakes_one_that_is_being_confirmed(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    def hold_first_confirmation(request: Request) -> None:
        for each in request.operations:
            if each.path.endswith("/extend"):
                receipts.append(json.loads(each.body)["receipt"])
                if receipts[-1] == receipts[0]:
                    released.wait(TIMEOUT)

    receipts, released = list[str](), threading.Event()
    gateway.intercept = hold_first_confirmation
    worker = waiting_worker(start, cluster, gateway.url, name, concurrency=3)
    cluster.call("POST", f"/queue/{name}", {"n": 1})
    until(lambda: receipts, "the confirmation")
    second = cluster.call("POST", f"/queue/{name}?keep=600", {"n": 2})["id"]
    state = cluster.call("GET", f"/queue/{name}/messages/{second}?wait=0.5")["state"]
    released.set()
    assert state != "done"
    assert {worker.read()["job"]["n"] for _ in range(2)} == {1, 2}
