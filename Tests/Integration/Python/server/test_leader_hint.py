"""A follower names the leader in its response to a change."""

import contextlib
import json
from email.message import Message
from http.client import HTTPConnection

import pytest

from cluster import NODES, Cluster, served, until

pytestmark = pytest.mark.long

WRITE = {"method": "POST", "path": "/cache/a", "body": {"data": 1}}
READ = {"method": "GET", "path": "/cache/a"}


def headers(cluster: Cluster, node: int, line: str, body: object = None, **fields: str) -> Message:
    def send() -> tuple[int, Message]:
        with contextlib.closing(HTTPConnection("127.0.0.1", cluster.port(node))) as connection:
            method, path = line.split()
            given = {"Authorization": f"Bearer {cluster.access}", **fields}
            connection.request(method, path, json.dumps(body) if body else None, given)
            with connection.getresponse() as response:
                return response.status, response.headers

    return served(line, send)[1]


def test_only_a_follower_names_the_leader_and_only_for_changes(closed_cluster: Cluster) -> None:
    cluster = closed_cluster

    def hints(line: str, body: object = None, **fields: str) -> list[str | None]:
        return [headers(cluster, node, line, body, **fields)["Parley-Leader"] for node in NODES]

    def is_named(line: str, body: object) -> bool:
        leader = cluster.leader()
        name = cluster.call("GET", "/health", node=leader)["node"]
        return hints(line, body) == [None if node == leader else name for node in NODES]

    # The leader may change in between.
    until(lambda: is_named("POST /cache/a", {"data": 1}), "the hint of a change")
    until(lambda: is_named("POST /bulk", {"operations": [WRITE]}), "the hint of a bulk")
    assert hints("GET /cache/a") == hints("POST /bulk", {"operations": [READ]}) == [None] * 3
    assert hints("DELETE /cache/a", Authorization="") == [None] * 3
    page = headers(cluster, 1, "DELETE /cache/a", Origin=cluster.url(2))
    assert "Parley-Leader" in page["Access-Control-Expose-Headers"]
