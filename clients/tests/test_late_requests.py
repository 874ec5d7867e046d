"""A call takes effect at most once, and never after it has returned a definite answer.

Each test runs once for each library. A gateway holds an attempt back, and delivers it to the node
after the call has returned, as a paused node or a slow network would.
"""

import contextlib
import itertools
import json
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster, Proxy, until
from driving import Start
from gateway import Gateway, Key, Request, page, problem, refusal
from parley._routes import CLUSTER_VERSION

pytestmark = pytest.mark.long


def hold_back(gateway: Gateway, is_wanted: Callable[[Request], object]) -> list[Request]:
    """The first such request gets a proxy's error, and is added to the list for `deliver`."""
    held: list[Request] = []

    def intercept(request: Request) -> bytes | None:
        if held or not any(map(is_wanted, request.operations)):
            return None
        held.append(request)
        return page(502)

    gateway.intercept = intercept
    return held


def answer_with(gateway: Gateway, *responses: bytes) -> None:
    """Answers the next requests. Later ones reach the node."""
    rest = list(responses)
    gateway.intercept = lambda _: rest.pop(0) if rest else None


def keys(gateway: Gateway) -> list[Key]:
    return [each.key for each in gateway.operations if each.key]


def value(cluster: Cluster, key: str) -> Any:
    return cluster.request("GET", f"/cache/{key}")[1].get("data")


def lock(cluster: Cluster, name: str) -> Any:
    return cluster.call("GET", f"/lock/{name}")


def queue(cluster: Cluster, name: str) -> Any:
    return cluster.call("GET", f"/queue/{name}/stats")


# Attempts that arrive late. Another client makes the later change, so the slot stays as it is.


def test_a_late_set_does_not_undo_a_later_one(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    held = hold_back(gateway, lambda it: it.method == "POST")
    driver = start(gateway.url)
    driver.call("set", key=name, value="old")
    cluster.call("POST", f"/cache/{name}", {"data": "other"})
    assert (gateway.deliver(held[0]), value(cluster, name)) == (200, "other")
    driver.call("set", key=name, value="new")
    assert (gateway.deliver(held[0]), value(cluster, name)) == (504, "new")


@pytest.mark.parametrize("exists", [True, False])
def test_a_late_deletion_spares_a_later_value(
    start: Start, cluster: Cluster, gateway: Gateway, name: str, exists: bool
) -> None:
    if exists:
        cluster.call("POST", f"/cache/{name}", {"data": "old"})
    held = hold_back(gateway, lambda it: it.method == "DELETE")
    driver = start(gateway.url)
    driver.begin("call", route="cache.delete", name=name)
    assert driver.read().get("status") in (None, 404)
    cluster.call("POST", f"/cache/{name}", {"data": "new"})
    gateway.deliver(held[0])
    assert value(cluster, name) == "new"


def test_a_refused_write_stays_refused_when_its_condition_comes_true(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    cluster.call("POST", f"/cache/{name}", {"data": "first"})
    held = hold_back(gateway, lambda it: it.method == "POST")
    error = start(gateway.url).failure("set", key=name, value="late", version=0)
    cluster.call("DELETE", f"/cache/{name}")
    assert (error["error"], gateway.deliver(held[0])) == ("Conflict", 412)
    assert value(cluster, name) is None


def test_a_late_send_adds_no_job(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    held = hold_back(gateway, lambda it: it.method == "POST")
    start(gateway.url).call("send", queue=name, data={})
    gateway.deliver(held[0])
    assert (queue(cluster, name)["sent_total"], held[0].query) == (1, {})


def test_a_late_renewal_does_not_change_a_later_lease(
    start: Start, cluster: Cluster, gateway: Gateway, name: str, tmp_path: Path
) -> None:
    def intercept(request: Request) -> bytes | None:
        """Only the retry of the first renewal reaches the node."""
        if not request.path.endswith("/extend"):
            return None
        first = gateway.seen("/extend")[0]
        return page(502) if request is first or request.key != first.key else None

    id = cluster.call("POST", f"/queue/{name}", {"until": str(tmp_path / "never")})["id"]
    gateway.intercept = intercept
    driver = start(gateway.url)
    driver.begin("work", queue=name, lease=12, grace=0)
    until(lambda: len({each.key for each in gateway.seen("/extend")}) > 1, "the next renewal")
    driver.process.kill()
    late = gateway.seen("/extend")[0]
    cluster.call("POST", f"/queue/{name}/extend?visibility=3600", json.loads(late.body))
    gateway.deliver(late)
    assert cluster.call("GET", f"/queue/{name}/messages/{id}")["due_in"] > 3000


def test_a_late_release_gets_no_new_answer(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    """If it were executed, the node would refuse its token."""
    held = hold_back(gateway, lambda it: it.method == "DELETE")
    start(gateway.url).call("lock", name=name)
    cluster.call("POST", f"/lock/{name}?owner=next&ttl=600")
    assert (gateway.deliver(held[0]), lock(cluster, name)["owners"]) == (200, ["next"])


def test_a_late_lock_attempt_takes_no_lock(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    held = hold_back(gateway, lambda it: it.method == "POST")
    start(gateway.url).call("lock", name=name)
    assert (gateway.deliver(held[0]), lock(cluster, name)["owners"]) == (504, [])
    first, second = [each.attempt for each in gateway.operations if each.method == "POST"]
    assert first and second and (second.slot, held[0].key) == (first.slot, None)
    assert second.number > first.number


def test_a_lock_that_is_found_by_a_lookup_is_confirmed_through_its_slot(
    start: Start, cluster: Cluster, name: str
) -> None:
    def grant_and_lose(request: Request) -> bytes | None:
        if not request.attempt:
            return None
        gateway.deliver(request)
        return page(502)

    with Gateway(cluster.url(1)) as gateway:
        gateway.intercept = grant_and_lose
        start(gateway.url).call("lock", name=name)
    [attempt] = [each.attempt for each in gateway.operations if each.attempt]
    [renewal, *_] = [each.key for each in gateway.operations if each.method == "PUT"]
    assert renewal and renewal.slot == attempt.slot and renewal.number > attempt.number


def test_a_late_receive_takes_no_job(
    start: Start, cluster: Cluster, gateway: Gateway, name: str, tmp_path: Path
) -> None:
    cluster.call("POST", f"/queue/{name}", {"until": str(tmp_path / "never")})
    held = hold_back(gateway, lambda it: it.path.endswith("/receive"))
    driver = start(gateway.url)
    driver.begin("work", queue=name, grace=0)
    assert "job" in driver.read()
    cluster.call("POST", f"/queue/{name}", {})
    gateway.deliver(held[0])
    assert (queue(cluster, name)["depth"], queue(cluster, name)["in_flight"]) == (1, 1)


# Slots


def test_calls_in_sequence_share_a_slot_and_retries_keep_their_key(
    start: Start, cluster: Cluster, name: str
) -> None:
    with Proxy(cluster.url(1)) as proxy, Gateway(proxy.url) as gateway:
        driver = start(gateway.url)
        version = driver.call("set", key=name, value=1, version=0)
        assert driver.failure("set", key=name, value=2, version=0)["error"] == "Conflict"
        proxy.lose(b"data updated")
        driver.call("set", key=name, value=3, version=version)
        driver.call("set", key=name, value=4)
    slot, _, position = keys(gateway)[0]
    assert keys(gateway) == [Key(slot, number, position) for number in (1, 2, 3, 3, 4)]


def test_concurrent_calls_have_a_slot_each(start: Start, gateway: Gateway, name: str) -> None:
    def calls() -> set[tuple[str, int]]:
        return {(key.slot, key.number) for key in keys(gateway)}

    gateway.intercept = lambda _: problem(503, "No leader") if len(calls()) % 4 else None
    driver = start(gateway.url)
    for batch in "ab":
        driver.call("create_all", keys=[f"{name}-{batch}{number}" for number in range(4)])
    slots = {slot for slot, _ in calls()}
    assert (len(slots), calls()) == (4, set(itertools.product(slots, (1, 2))))


def test_every_change_can_be_recognized(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    driver = start(gateway.url)
    driver.call("set", key=name, value=1)
    driver.call("increment", key=name)
    driver.call("lock", name=name, ttl=3600)
    driver.call("upload", text="a")
    for data in [{}, {"progress": 1}, {"error": "no"}, {"commit": name}, {"result": 1}]:
        driver.call("send", queue=name, data=data, attempts=1)
    driver.begin("work", queue=name, grace=0)
    counts = ("depth", "in_flight")
    until(lambda: not any(map(queue(cluster, name).get, counts)), "the jobs to end")
    changes = [each for each in gateway.operations if each.method not in ("GET", "HEAD")]
    assert [each for each in changes if bool(each.key) == bool(each.attempt)] == []


# Positions


def test_a_client_asks_for_a_position_once(start: Start, gateway: Gateway, name: str) -> None:
    gateway.shows_positions = True
    driver = start(gateway.url)
    for number in range(2):
        driver.call("set", key=name, value=number)
    slot, _, position = keys(gateway)[1]
    assert keys(gateway) == [(slot, 1, 0), (slot, 1, position), (slot, 2, position)]
    assert (position > 0, driver.stderr) == (True, "")


def test_a_position_that_is_too_old_is_replaced_at_the_same_node(
    start: Start, cluster: Cluster, name: str
) -> None:
    with contextlib.ExitStack() as stack:
        gateways = [stack.enter_context(Gateway(url)) for url in cluster.urls[:2]]
        driver = start(",".join(each.url for each in gateways))
        driver.call("set", key=name, value=1)
        used, other = sorted(gateways, key=lambda each: not each.requests)
        slot, _, old = keys(used)[0]
        answer_with(used, refusal(428, "Position required", position=old + 1))
        driver.call("set", key=name, value=2)
    assert (keys(used)[1:], other.requests) == ([(slot, 2, old), (slot, 2, old + 1)], [])
    assert value(cluster, name) == 2


def test_a_call_in_doubt_gets_no_newer_position(start: Start, gateway: Gateway, name: str) -> None:
    driver = start(gateway.url)
    driver.call("set", key=name, value=1)
    slot, _, old = keys(gateway)[0]
    answer_with(gateway, page(502), refusal(428, "Position required", position=old + 1))
    assert driver.failure("set", key=name, value=2)["error"] == "OutcomeUnknown"
    driver.call("set", key=name, value=3)
    assert keys(gateway)[1:] == [(slot, 2, old), (slot, 2, old), (slot, 3, old + 1)]


def test_an_attempt_without_a_position_leaves_no_doubt(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    def intercept(request: Request) -> bytes | None:
        if len(gateway.requests) == 1:
            return page(502)
        return None if request.lacks_position else problem(403, "Forbidden")

    gateway.shows_positions, gateway.intercept = True, intercept
    error = start(gateway.url).failure("set", key=name, value=1)
    assert (error["error"], error["status"], len(gateway.requests)) == ("other", 403, 3)
    assert (gateway.deliver(gateway.requests[0]), value(cluster, name)) == (428, None)


def test_a_position_that_is_no_newer_counts_as_an_outage(
    start: Start, cluster: Cluster, name: str
) -> None:
    with contextlib.ExitStack() as stack:
        gateways = [stack.enter_context(Gateway(url)) for url in cluster.urls[:2]]
        driver = start(",".join(each.url for each in gateways))
        driver.call("set", key=name, value=1)
        used, other = sorted(gateways, key=lambda each: not each.requests)
        same = refusal(428, "Position required", position=keys(used)[0].position)
        used.intercept = lambda _: same
        driver.call("set", key=name, value=2)
    assert (len(used.requests), keys(other)) == (2, keys(used)[1:])


# Older nodes


def answer_as_1_3(request: Request) -> bytes | None:
    """Release 1.3.0 refuses a parameter that it does not know, and has no `newest_version`."""
    body = {"title": "Invalid parameter", "status": 400, "detail": "Unknown parameter."}
    if not any("cluster_version" in each.query for each in request.operations):
        return None
    if request.path != "/bulk":
        return page(400, json.dumps(body), "application/problem+json")
    responses = [{"status": 400, "body": body}] * len(request.operations)
    return page(200, json.dumps({"responses": responses}), "application/json")


@pytest.mark.parametrize("do", ["set", "create_all", "send", "lock", "work"])
def test_a_change_at_an_older_node_fails_without_a_second_attempt(
    start: Start, cluster: Cluster, name: str, do: str
) -> None:
    fields: dict[str, dict[str, object]] = {
        "set": {"key": name, "value": 1},
        "create_all": {"keys": [f"{name}{number}" for number in range(8)]},
        "send": {"queue": name, "data": {}},
        "lock": {"name": name},
        "work": {"queue": name, "grace": 0},
    }
    with Gateway(cluster.url(1)) as one, Gateway(cluster.url(2)) as two:
        for gateway in (one, two):
            gateway.shows_positions, gateway.intercept = True, answer_as_1_3
        error = start(f"{one.url},{two.url}").failure(do, **fields[do])
    [used] = [each for each in (one, two) if each.requests]
    assert (error["error"], error["status"]) == ("other", 501)
    assert "update the nodes first" in error["detail"].lower()
    assert f"127.0.0.1:{used.port}" in error["detail"]
    changes = [each for each in used.operations if each.method != "GET"]
    assert {each.query.get("cluster_version") for each in changes} == {str(CLUSTER_VERSION)}
    assert len(changes) == len({each.path for each in changes})


def test_only_a_request_without_a_position_names_the_cluster_version(
    start: Start, gateway: Gateway, name: str
) -> None:
    gateway.shows_positions = True
    driver = start(gateway.url)
    # A node of this release refuses it for its own reason.
    assert driver.failure("send", queue=name, data={}, attempts=1_000_000)["status"] == 400
    driver.call("set", key=name, value=1)
    sent = {(each.lacks_position, "cluster_version" in each.query) for each in gateway.seen(name)}
    assert sent == {(True, True), (False, False)}


# Refusals


@pytest.mark.parametrize("status", [400, 403, 404, 409, 412, 507])
def test_only_a_definite_refusal_ends_the_doubt(
    start: Start, gateway: Gateway, name: str, status: int
) -> None:
    driver, title = start(gateway.url), f"Refusal {secrets.token_hex(4)}"
    answer_with(gateway, page(502), refusal(status, title))
    error = driver.failure("set", key=name, value=1)
    assert (error["error"], title in error["detail"]) == ("OutcomeUnknown", True)
    for responses in [[page(502), refusal(status, title, definite=True)], [refusal(status, title)]]:
        answer_with(gateway, *responses)
        error = driver.failure("set", key=name, value=1)
        assert (error["error"] != "OutcomeUnknown", error["status"]) == (True, status)


def test_a_definite_refusal_that_is_retried_gets_a_new_number(
    start: Start, gateway: Gateway, name: str
) -> None:
    """With the same number, the cluster would only repeat its answer."""
    answer_with(gateway, refusal(503, "Busy"), refusal(503, "Busy", definite=True))
    start(gateway.url).call("set", key=name, value=1)
    assert [key.number for key in keys(gateway)] == [1, 1, 2]
