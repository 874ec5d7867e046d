"""Calls over plain HTTP, and what a paused node does for clients without keys."""

import contextlib
import http.client
import json
import secrets
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from test_attachments import send as send_bytes

from cluster import Cluster, served, until


def send(
    cluster: Cluster, method: str, path: str, body: object = None, node: int = 1, **headers: str
) -> tuple[int, Any]:
    def once() -> tuple[int, Any]:
        connection = http.client.HTTPConnection("127.0.0.1", cluster.port(node), timeout=30)
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, path, None if body is None else json.dumps(body), fields)
        with connection.getresponse() as response:
            content = response.read()
        connection.close()
        return response.status, json.loads(content or "null")

    return served(f"{method} {path}", once)


class Slot:
    def __init__(self, cluster: Cluster) -> None:
        self.name = secrets.token_hex(8)
        status, problem = send(cluster, "DELETE", "/cache/none", Idempotency_Key=self.key(1, 0))
        assert status == 428
        self.position = problem["position"]

    def key(self, number: int, position: int | None = None) -> str:
        return f"parley-call/{self.name}/{number}/{self.position if position is None else position}"

    def attempt(self, number: int) -> str:
        return f"{self.name}/{number}/{self.position}"


@pytest.fixture
def slot(cluster: Cluster) -> Slot:
    return Slot(cluster)


def test_a_repeated_call_gets_the_first_answer_and_an_overtaken_one_nothing(
    cluster: Cluster, slot: Slot, name: str
) -> None:
    def write(value: str, number: int, node: int) -> tuple[int, Any]:
        key = slot.key(number)
        return send(cluster, "POST", f"/cache/{name}", {"data": value}, node, Idempotency_Key=key)

    first = write("old", 1, node=1)
    assert (first[0], write("old", 1, node=2)[1]["version"]) == (200, first[1]["version"])
    assert write("other", 1, node=2)[0] == 400
    assert write("new", 2, node=2)[0] == 200
    assert write("old", 1, node=3)[0] == 504
    assert cluster.call("GET", f"/cache/{name}")["data"] == "new"


def test_a_refusal_from_the_log_is_definite(cluster: Cluster, slot: Slot, name: str) -> None:
    def create() -> tuple[int, Any]:
        headers = {"Idempotency-Key": slot.key(1), "If-None-Match": "*"}
        return send(cluster, "POST", f"/cache/{name}", {"data": 2}, 1, **headers)

    cluster.call("POST", f"/cache/{name}", {"data": 1})
    status, problem = create()
    assert (status, problem["definite"]) == (412, True)
    cluster.call("DELETE", f"/cache/{name}")
    assert create()[0] == 412
    assert cluster.request("GET", f"/cache/{name}")[0] == 404
    status, problem = send(cluster, "POST", "/cache/a?ttl=-1", {}, Idempotency_Key=slot.key(2))
    assert (status, "definite" in problem) == (400, False)


def test_a_bulk_with_a_call_without_a_position_does_nothing(
    cluster: Cluster, slot: Slot, name: str
) -> None:
    def bulk(key: str) -> tuple[int, Any]:
        increment = {"method": "POST", "path": f"/cache/{name}/increment"}
        operations = [increment, increment | {"idempotency_key": key}]
        return send(cluster, "POST", "/bulk", {"operations": operations})

    assert bulk(slot.key(1, 0))[0] == 428
    for expected in ([1, 2], [3, 2]):
        responses = bulk(slot.key(1))[1]["responses"]
        assert [each["body"]["data"] for each in responses] == expected


def test_a_repeated_call_begins_one_upload(cluster: Cluster, slot: Slot) -> None:
    def begin(node: int) -> tuple[int, str]:
        fields = {"Upload_Length": "5", "Idempotency_Key": slot.key(1)}
        status, headers, _ = send_bytes(cluster, "", "POST", "/images", None, node, **fields)
        return status, headers["Location"]

    places = [begin(1), begin(2)]
    assert places[0][0] == 201
    assert places[1] == places[0]


def test_an_attempt_that_comes_after_a_later_one_takes_no_lock(
    cluster: Cluster, slot: Slot, name: str
) -> None:
    token = cluster.call("POST", f"/lock/{name}")["token"]
    status, problem = send(
        cluster, "POST", f"/lock/{name}?wait=0.2", Parley_Attempt=slot.attempt(2)
    )
    assert (status, problem["definite"]) == (423, True)
    cluster.call("DELETE", f"/lock/{name}?token={token}")
    assert send(cluster, "POST", f"/lock/{name}?wait=5", Parley_Attempt=slot.attempt(1))[0] == 504
    assert send(cluster, "POST", f"/lock/{name}", Parley_Attempt=slot.attempt(3))[0] == 200


@pytest.mark.parametrize(
    ("path", "headers"),
    [
        ("/cache/a", {"Idempotency-Key": "parley-call/abc/1/1"}),
        ("/cache/a", {"Idempotency-Key": "parley-call/0123456789abcdef/1"}),
        ("/cache/a", {"Parley-Attempt": "0123456789abcdef/1/1"}),
        ("/lock/a", {"Parley-Attempt": "0123456789abcdef/1/-1"}),
        ("/lock/a", {"Parley-Attempt": "0123456789abcdef/1/1", "Idempotency-Key": "k"}),
        ("/lock/a?wait=1", {"Idempotency-Key": "parley-call/0123456789abcdef/1/1"}),
    ],
)
def test_a_call_that_cannot_be_read_is_refused(
    cluster: Cluster, path: str, headers: dict[str, str]
) -> None:
    body = {"data": 1} if path.startswith("/cache") else None
    status, problem = send(cluster, "POST", path, body, 1, **headers)
    assert status == 400
    assert any(name in problem["title"] for name in headers)


@pytest.fixture(params=["1", "3"])
def threaded_cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, THREADS=request.param) as cluster:
        yield cluster


@pytest.mark.long
def test_after_a_pause_a_node_starts_no_change_for_a_client_that_has_hung_up(
    threaded_cluster: Cluster,
) -> None:
    cluster = threaded_cluster

    def write(node: int, key: str) -> socket.socket:
        client = socket.create_connection(("127.0.0.1", cluster.port(node)), timeout=30)
        body = '{"data": "old"}'
        head = f"POST /cache/{key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}"
        client.sendall(f"{head}\r\n\r\n{body}".encode())
        return client

    def serves_only_the_waiting_client() -> bool:
        leader = cluster.leader()
        paused = leader % 3 + 1
        cluster.pause(paused)
        with write(paused, "abandoned") as gone, write(paused, "awaited") as waiting:
            gone.shutdown(socket.SHUT_WR)
            cluster.call("POST", "/cache/abandoned", {"data": "new"}, node=leader)
            # The length of the pause is the fault: a node ignores short ones.
            time.sleep(2)
            cluster.resume(paused)
            assert gone.recv(12) == b"HTTP/1.1 503"
            response = waiting.recv(4_096)
        assert b"was paused" not in response
        until(lambda: cluster.is_ready(paused), "the node to resume")
        assert cluster.call("GET", "/cache/abandoned", node=paused)["data"] == "new"
        return response.startswith(b"HTTP/1.1 200")

    # A pause that lasts longer costs the node its session, and then it serves neither.
    until(serves_only_the_waiting_client, "a short pause")


def test_a_request_for_a_newer_cluster_is_refused(cluster: Cluster, name: str) -> None:
    version = cluster.call("GET", "/cluster")["newest_version"]
    path = f"/cache/{name}?cluster_version="

    def post(target: str, body: object) -> tuple[int, Any]:
        connection = http.client.HTTPConnection("127.0.0.1", cluster.port(1), timeout=30)
        with contextlib.closing(connection):
            connection.request("POST", target, json.dumps(body))
            response = connection.getresponse()
            return response.status, json.load(response)

    newer = {"method": "POST", "path": f"{path}{version + 1}", "body": {"data": 1}}
    [in_bulk] = send(cluster, "POST", "/bulk", {"operations": [newer]})[1]["responses"]
    for status, problem in [
        post(f"{path}{version + 1}", {"data": 1}),
        post("/batch", {"operations": [newer]}),
        (in_bulk["status"], in_bulk["body"]),
    ]:
        assert status == 503
        assert "Update the nodes first" in problem["detail"]
    assert send(cluster, "GET", f"{path}{version}")[0] == 404
    assert send(cluster, "POST", f"{path}new", {"data": 1})[1]["newest_version"] == version


def test_the_cluster_version_is_no_part_of_a_call(cluster: Cluster, slot: Slot, name: str) -> None:
    first, second = (
        send(cluster, "POST", f"/cache/{name}{query}", {"data": 1}, Idempotency_Key=slot.key(1))
        for query in ["?cluster_version=29", ""]
    )
    assert first == second
    assert (first[0], first[1].get("ignored")) == (200, None)
