"""A change by `parley` takes effect at most once, and never after a definite answer.

A gateway holds an attempt back, and delivers it to the node after the command has exited.
"""

import json
import time

import pytest
from test_attachments import create_room
from test_command import parley, running
from test_late_requests import hold_back, keys, lock, queue, value

from cluster import Cluster, until
from gateway import Gateway, Request, page, refusal

pytestmark = pytest.mark.long


def answer_with(gateway: Gateway, *responses: bytes, method: str = "POST") -> list[Request]:
    """Answers the next requests with this method, and adds them to the list."""
    held: list[Request] = []

    def intercept(request: Request) -> bytes | None:
        if request.method != method or len(held) == len(responses):
            return None
        held.append(request)
        return responses[len(held) - 1]

    gateway.intercept = intercept
    return held


def test_a_late_set_or_deletion_spares_a_later_value(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    for method, words in [("POST", ["set", name, "old"]), ("DELETE", ["delete", name])]:
        held = answer_with(gateway, page(502), method=method)
        parley(gateway.url, "cache", *words)
        cluster.call("POST", f"/cache/{name}", {"data": "new"})
        assert (gateway.deliver(held[0]), value(cluster, name)) == (200, "new")


def test_a_refused_write_stays_refused(cluster: Cluster, gateway: Gateway, name: str) -> None:
    cluster.call("POST", f"/cache/{name}", {"data": "first"})
    held = answer_with(gateway, page(502))
    parley(gateway.url, "cache", "set", name, "late", "--if-version=0", code=1)
    cluster.call("DELETE", f"/cache/{name}")
    assert (gateway.deliver(held[0]), value(cluster, name)) == (412, None)


def test_a_late_pause_does_not_undo_a_resume(cluster: Cluster, gateway: Gateway, name: str) -> None:
    held = answer_with(gateway, page(502), method="PUT")
    parley(gateway.url, "queue", "pause", name)
    parley(gateway.url, "queue", "resume", name)
    gateway.deliver(held[0])
    assert not cluster.call("GET", f"/queue/{name}/settings")["paused"]


@pytest.mark.parametrize(
    ("method", "wait", "status"),
    [("POST", "", 504), ("POST", "--wait=1m", 504), ("PUT", "", 504), ("DELETE", "", 200)],
    ids=["acquisition", "wait", "renewal", "release"],
)
def test_a_late_request_of_lock_run_is_not_executed(
    cluster: Cluster, gateway: Gateway, name: str, method: str, wait: str, status: int
) -> None:
    held = answer_with(gateway, page(502), method=method)
    parley(gateway.url, "lock", "run", name, "--ttl=1h", *wait.split(), "true")
    assert (gateway.deliver(held[0]), lock(cluster, name)["owners"]) == (status, [])


def test_a_node_that_holds_a_change_leaves_time_for_the_next(cluster: Cluster, name: str) -> None:
    """Like a node without a leader, the first one is healthy. Renewals have such short timeouts."""

    def fails_over() -> bool:
        with Gateway(cluster.url(1)) as near, Gateway(cluster.url(1)) as distant:
            near.intercept = lambda it: time.sleep(7 if it.key else 0)
            distant.intercept = lambda _: time.sleep(0.2)
            nodes = f"{near.url},{distant.url}"
            with running(nodes, "queue", "pause", name, "--timeout=6s") as process:
                process.communicate()
        if process.returncode != 0 or not keys(near):
            return False
        assert keys(distant)[0] == keys(near)[0]
        return True

    # On a busy machine, the distant node may answer first, or the time may run out.
    until(fails_over, "a change to reach the second node in time")


def test_a_late_erasure_spares_a_user_who_was_added_again(own_cluster: Cluster) -> None:
    users = f"/rooms/{create_room(own_cluster, 'tea', ['ann'])}/users"
    with Gateway(own_cluster.url(1)) as gateway:
        held = hold_back(gateway, lambda it: it.method == "DELETE")
        parley(gateway.url, "erase", "web/ann", "--yes")
        own_cluster.call("PUT", f"{users}/ann")
        gateway.deliver(held[0])
    assert own_cluster.call("GET", users)["users"] == ["ann"]


def test_only_a_definite_refusal_ends_the_doubt_of_an_erasure(own_cluster: Cluster) -> None:
    def in_bulk(**members: object) -> bytes:
        responses = [{"status": 403, "body": {"detail": "Never", **members}}]
        return page(200, json.dumps({"responses": responses}), "application/json")

    def erase(path: str, *responses: bytes, code: int) -> str:
        rest = list(responses)
        with Gateway(own_cluster.url(1)) as gateway:
            gateway.intercept = lambda it: rest.pop(0) if it.path.startswith(path) else None
            return parley(gateway.url, "erase", "web/ann", "--yes", code=code)

    create_room(own_cluster, "tea", ["ann"])
    for path, last, is_definite in [
        ("/access/revoked/", refusal(401, "Never"), False),
        ("/access/revoked/", refusal(403, "Never"), False),
        ("/access/revoked/", refusal(403, "Never", definite=True), True),
        ("/bulk", refusal(403, "Never"), False),
        ("/bulk", in_bulk(), False),
        ("/bulk", in_bulk(definite=True), True),
    ]:
        assert "unknown" not in erase(path, last, code=1)
        said = erase(path, page(502), last, code=1 if is_definite else 3)
        assert ("outcome is unknown" in said) != is_definite


def test_lines_share_a_slot_and_a_position(cluster: Cluster, gateway: Gateway, name: str) -> None:
    gateway.shows_positions = True
    # Without a position, the first attempt leaves no doubt.
    held = answer_with(gateway, page(502))
    parley(gateway.url, "queue", "send", name, given="{}\n{}\n")
    slot, _, position = keys(gateway)[-1]
    assert keys(gateway) == [(slot, 1, 0), (slot, 1, 0), (slot, 1, position), (slot, 2, position)]
    assert (gateway.deliver(held[0]), queue(cluster, name)["sent_total"]) == (428, 2)


@pytest.mark.parametrize("is_in_doubt", [False, True])
def test_only_a_call_without_doubt_gets_a_newer_position(
    cluster: Cluster, gateway: Gateway, name: str, is_in_doubt: bool
) -> None:
    def intercept(request: Request) -> bytes | None:
        if not request.key or len(keys(gateway)) > 1 + is_in_doubt:
            return None
        if is_in_doubt and len(keys(gateway)) == 1:
            return page(502)
        cluster.call("POST", f"/cache/{name}-other", {"data": 1})
        return refusal(428, "Position required", position=request.key.position + 1)

    gateway.intercept = intercept
    said = parley(gateway.url, "cache", "set", name, "1", code=3 if is_in_doubt else 0)
    first, second = keys(gateway)
    assert second == first._replace(position=first.position + (not is_in_doubt))
    assert ("outcome is unknown" in said) == is_in_doubt
    assert value(cluster, name) == (None if is_in_doubt else 1)


@pytest.mark.parametrize("status", [403, 404, 412, 507])
@pytest.mark.parametrize("method", ["POST", "PUT"])
def test_only_a_definite_refusal_ends_the_doubt(
    gateway: Gateway, name: str, method: str, status: int
) -> None:
    words = ["cache", "set", name, "1"] if method == "POST" else ["queue", "pause", name]
    answer_with(gateway, page(502), refusal(status, "Never"), method=method)
    said = parley(gateway.url, *words, code=3)
    assert "outcome is unknown" in said and "Never" in said
    answer_with(gateway, page(502), refusal(status, "Never", definite=True), method=method)
    assert "unknown" not in parley(gateway.url, *words, code=3 if status == 507 else 1)


# A cluster that does not know positions yet takes `parley-call` keys for ordinary ones.


def test_lines_take_one_ordinary_key_of_an_older_cluster(gateway: Gateway, name: str) -> None:
    sent = page(200, json.dumps({"queue": name, "id": "1"}), "application/json")
    gateway.shows_positions = True
    held = answer_with(gateway, *[sent] * 3)
    parley(gateway.url, "queue", "send", name, given="{}\n" * 3)
    slot = keys(gateway)[0].slot
    assert [each.headers["idempotency-key"] for each in held] == [
        f"parley-call/{slot}/1/0",
        f"parley-slot/{slot}/2",
        f"parley-slot/{slot}/3",
    ]


def test_a_change_does_without_the_keys_that_an_older_cluster_has_used_up(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    full = refusal(429, "Too many keys", limit="idempotency_keys")
    answer_with(gateway, full)
    assert parley(gateway.url, "cache", "increment", name) == "1"
    # With an attempt in doubt, before or afterward, it is not sent again.
    for responses in [[page(502), full], [full, page(502)]]:
        answer_with(gateway, *responses)
        assert "outcome is unknown" in parley(gateway.url, "cache", "increment", name, code=3)
    assert value(cluster, name) == 1
