"""The Python library reads the fields of a refusal, and never its words."""

import json
import threading

import pytest

from cluster import Cluster
from gateway import Gateway, Request, page
from parley import Full, Job, Parley, ParleyError

pytestmark = pytest.mark.long

PAST, FUTURE = "2001-01-01T00:00:00Z", "2201-01-01T00:00:00Z"


def refusal(status: int, fields: dict[str, object]) -> bytes:
    body = {"title": "Refused", "status": status, "detail": "Nein.", **fields}
    return page(status, json.dumps(body), "application/problem+json")


@pytest.mark.parametrize(
    ("fields", "waits"),
    [
        ({"limit": "unheard_of", "no_room": True}, True),
        ({"limit": "state", "no_room": False}, False),
        ({"limit": "state"}, False),
    ],
)
def test_a_handler_waits_if_there_is_no_room(
    gateway: Gateway, name: str, fields: dict[str, object], waits: bool
) -> None:
    def handle(_: Job) -> None:
        stop.set()
        try:
            ends.append(parley.cache.increment(name, ttl=60))
        except Full as error:
            ends.append(error.status)

    def refuse(request: Request) -> bytes | None:
        return refusals.pop() if refusals and request.path.endswith("/increment") else None

    refusals, ends, stop = [refusal(507, fields)] * 2, list[object](), threading.Event()
    gateway.intercept = refuse
    with Parley(gateway.url) as parley:
        parley.send(name, {})
        parley.work(name, handle, stop=stop)
    assert ends == [1 if waits else 507]


@pytest.mark.parametrize(
    ("fields", "fails_over"),
    [
        ({"node_time": FUTURE, "token_expired_at": FUTURE}, True),
        ({"node_time": PAST, "token_valid_from": PAST}, True),
        ({"node_time": FUTURE, "token_expired_at": PAST}, False),
        ({"node_time": PAST, "token_valid_from": FUTURE}, False),
        ({"node_time": PAST, "token_valid_from": 7}, False),
        ({"detail": f"the token expired at {FUTURE}; here it is {FUTURE}"}, False),
    ],
)
def test_a_call_leaves_a_node_whose_clock_is_wrong(
    cluster: Cluster, gateway: Gateway, name: str, fields: dict[str, object], fails_over: bool
) -> None:
    gateway.intercept = lambda _: refusal(401, fields)
    with Parley([gateway.url, cluster.url(2)]) as parley:
        nodes = parley._cluster.nodes
        nodes.current = next(node for node in nodes.all if str(node) == gateway.url)
        if fails_over:
            assert parley.cache.get(name) is None
        else:
            with pytest.raises(ParleyError, match="401"):
                parley.cache.get(name)
