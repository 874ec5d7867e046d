"""The check of responses against the OpenAPI description notices each kind of difference."""

import json
import urllib.request

import openapi
import pytest
from openapi import JSON, PROBLEM, Exchange, violations

from cluster import Cluster

REGISTER = {"key": "a", "value": "b", "version": 1}
MISSING = {"type": "about:blank", "title": "Not found", "status": 404, "detail": "None."}


def get(status: int, kind: str, body: object, target: str = "/registers/a") -> Exchange:
    content = body if isinstance(body, bytes) else json.dumps(body).encode()
    return Exchange("GET", target, b"", status, kind, content)


def in_bulk(body: object) -> Exchange:
    sent = json.dumps({"operations": [{"method": "GET", "path": "/registers/a"}]})
    received = json.dumps({"responses": [{"status": 200, "body": body}]})
    return Exchange("POST", "/bulk", sent.encode(), 200, JSON, received.encode())


def revoked(time: str) -> Exchange:
    return get(200, JSON, {"revoked": [{"name": "a", "issued_before": time}]}, "/access/revoked")


def test_a_described_response_passes() -> None:
    for exchange in [
        get(200, JSON, REGISTER | {"ignored": ["a"]}),
        get(304, "", b""),
        get(404, PROBLEM, MISSING),
        get(200, "image/gif", b"GIF89a", "/images/1"),
        in_bulk(REGISTER),
    ]:
        assert not list(violations(exchange))


@pytest.mark.parametrize(
    ("exchange", "expected"),
    [
        (get(200, JSON, REGISTER | {"color": "red"}), "'color' was unexpected"),
        (get(200, JSON, {"key": "a", "value": "b"}), "'version' is a required"),
        (get(200, JSON, REGISTER | {"version": 2**63}), "int64"),
        (revoked("2027-01-31T09:00:00"), "date-time"),
        (get(200, JSON, b"{"), "is not of type"),
        (get(200, JSON, b""), "is missing"),
        (get(200, "text/plain", b"b"), "text/plain is not listed"),
        (get(404, JSON, MISSING), "application/json is not listed"),
        (get(423, PROBLEM, MISSING), "the status is not listed"),
        (in_bulk(REGISTER | {"color": "red"}), "'color' was unexpected"),
    ],
)
def test_a_difference_is_reported(exchange: Exchange, expected: str) -> None:
    [violation] = violations(exchange)
    assert expected in violation


def test_a_long_test_has_its_first_response_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(openapi, "node_ports", {0})
    openapi.record(0, get(423, PROBLEM, MISSING))
    for _ in range(openapi.MAX_BACKLOG + 1):
        openapi.record(0, get(304, "", b""))
    assert openapi.take_violations() == ["register.get 423: the status is not listed"]


def test_the_responses_to_urllib_are_recorded(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded: list[Exchange] = []
    monkeypatch.setattr(openapi, "record", lambda _, exchange: recorded.append(exchange))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{cluster.url(1)}/health", timeout=30) as response:
        body = response.read()
    assert Exchange("GET", "/health", b"", 200, JSON, body) in recorded
