"""Late attempts of the Swift library's bulks, locks and rooms. test_late_requests.py has more."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from test_late_requests import hold_back, lock, queue
from test_swift import run_scenario

from cluster import Cluster
from gateway import Gateway, Request, page, refusal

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


def test_a_428_for_a_bulk_concerns_only_the_calls_that_need_a_position(
    run: Run, gateway: Gateway
) -> None:
    """In the second round, a bulk is left in doubt, and the next one gets 428."""
    unknown: list[int] = []
    lost: list[Request] = []
    refused: list[Request] = []

    def disturb(request: Request) -> bytes | None:
        if request.path != "/bulk" or refused:
            return None
        if not lost:
            lost.append(request)
            return page(502)
        in_doubt = {each.key for each in lost[0].operations}
        key = next((each.key for each in request.operations if each.key in in_doubt), None)
        if not key:
            return None
        refused.append(request)
        return refusal(428, "Position required", position=key.position + 1)

    def on_round(count: int) -> None:
        unknown.append(count)
        gateway.intercept = disturb

    run("concurrentSets", round=on_round)
    assert (unknown, len(refused)) == ([0, 0], 1)
    # The calls in doubt have kept their position.
    for each in lost[0].operations:
        assert {it.key for it in gateway.seen(each.path)[1:]} == {each.key}
