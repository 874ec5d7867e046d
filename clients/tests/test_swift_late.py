"""Late attempts of the Swift library's bulks, locks and rooms. test_late_requests.py has more."""

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from test_late_requests import answer_as_1_3, hold_back, keys, lock, queue
from test_swift import run_scenario

from cluster import Cluster
from gateway import Gateway, Key, Request, page, refusal

pytestmark = pytest.mark.long

Run = Callable[..., None]


@pytest.fixture
def run(swift_scenarios: Path, cluster: Cluster, gateway: Gateway, name: str) -> Run:
    def run(scenario: str, **commands: Callable[..., Any]) -> None:
        commands |= {"gateway": lambda: gateway.url, "name": lambda: name}
        run_scenario(swift_scenarios, scenario, cluster, **commands)

    return run


def test_a_late_bulk_adds_no_job(run: Run, cluster: Cluster, gateway: Gateway, name: str) -> None:
    held = hold_back(gateway, lambda it: it.method == "POST")
    run("lateJobs")
    assert (gateway.deliver(held[0]), queue(cluster, name)["sent_total"]) == (200, 5)
    assert [each.path for each in gateway.requests] == ["/bulk"] * 2


def test_a_late_renewal_does_not_shorten_keep(
    run: Run, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    held: list[Request] = []

    def hold_renewals(request: Request) -> bytes | None:
        if request.method != "PUT" or request.query["ttl"] != "9":
            return None
        held.append(request)
        return page(502)

    gateway.intercept = hold_renewals
    run("lateRenewal", has_held=lambda: bool(held))
    assert (gateway.deliver(held[0]), lock(cluster, name)["expires_in"] > 500) == (504, True)


@pytest.mark.parametrize(("definite", "expected"), [(True, "Locked"), (False, "OutcomeUnknown")])
def test_a_lock_in_doubt_needs_a_definite_refusal(
    run: Run, gateway: Gateway, definite: bool, expected: str
) -> None:
    responses = [page(502), refusal(423, "Locked", definite=definite)]
    gateway.intercept = lambda it: responses.pop(0) if it.attempt else None
    run("refusedLock", expected=lambda: expected)
    assert not responses


def test_a_late_creation_does_not_bring_back_a_room(
    run: Run, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    held = hold_back(gateway, lambda it: it.method == "POST")
    run("lateRoom")
    gateway.deliver(held[0])
    assert cluster.call("GET", f"/rooms?name={name}")["rooms"] == []


def test_an_older_node_gets_many_jobs_only_once(run: Run, gateway: Gateway) -> None:
    gateway.shows_positions, gateway.intercept = True, answer_as_1_3
    run("manyAtOlderNode")
    assert [each.path for each in gateway.requests if each.method == "POST"] == ["/bulk"]


def test_a_428_for_a_bulk_concerns_only_the_calls_that_need_a_position(
    run: Run, cluster: Cluster, gateway: Gateway
) -> None:
    """A bulk is left in doubt, and the bulk that repeats it gets 428.

    With a second address, its calls fail over together. With one, each would back off by itself.
    """
    in_doubt: set[Key | None] = set()
    refused: list[Request] = []
    intercepting = threading.Lock()

    def disturb(request: Request) -> bytes | None:
        with intercepting:
            if request.path != "/bulk" or refused:
                return None
            if not in_doubt:
                in_doubt.update(each.key for each in request.operations)
                return page(502)
            key = next((each.key for each in request.operations if each.key in in_doubt), None)
            if not key:
                return None
            refused.append(request)
            return refusal(428, "Position required", position=key.position + 1)

    def has_refused() -> bool:
        """Called after each round. Another one follows if the calls happened to share no bulk."""
        gateway.intercept = other.intercept = disturb
        if not refused:
            in_doubt.clear()
        return bool(refused)

    with Gateway(cluster.url(1)) as other:
        run("concurrentSets", other=lambda: other.url, has_refused=has_refused)
    # The calls in doubt have kept their position.
    calls = {key[:2] for key in in_doubt if key}
    assert {key for key in keys(gateway) + keys(other) if key[:2] in calls} == in_doubt
