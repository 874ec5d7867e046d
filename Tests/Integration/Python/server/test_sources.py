"""Sources and jobs with keys, over plain HTTP."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import quote

import pytest

from cluster import NODES, Cluster, until


def create_room(cluster: Cluster, name: str, **fields: object) -> str:
    room = cluster.call("POST", "/rooms", {"room_name": name, "creator_id": "ann", **fields})
    return str(room["room_id"])


def publish(cluster: Cluster, room: str, node: int = 0) -> None:
    cluster.call("POST", f"/rooms/{room}/messages", {"username": "ann", "content": "secret"}, node)


def work(cluster: Cluster, queue: str, count: int) -> Iterator[Any]:
    """Receives and acknowledges this many jobs, and yields their data."""
    for _ in range(count):
        job = cluster.call("POST", f"/queue/{queue}/receive?wait=20")
        assert job["group"] == job["message"]["room_id"] and "secret" not in str(job)
        cluster.call("POST", f"/queue/{queue}/ack", {"receipt": job["receipt"]})
        yield job["message"]


def test_each_event_of_a_matching_room_becomes_a_job(cluster: Cluster, name: str) -> None:
    source = f"/queue/{name}/sources/index"
    cluster.call("PUT", source, {"rooms": f"{name}/"})
    publish(cluster, create_room(cluster, f"{name}-other"))
    room = create_room(cluster, f"{name}/7", private=True, users=["ann"])
    publish(cluster, room)
    cluster.call("PATCH", f"/rooms/{room}/messages/1", {"content": "secret too"})
    cluster.call("DELETE", f"/rooms/{room}/messages/1")
    cluster.call("PUT", f"/rooms/{room}/users/bob")
    cluster.call("DELETE", f"/rooms/{room}")
    jobs = list(work(cluster, name, cluster.call("GET", source)["jobs"]))
    assert [(job["kind"], job["sequence_number"], job["revision"]) for job in jobs] == [
        ("room_created", 0, 0),
        ("message", 1, 0),
        ("edited", 1, 1),
        ("deleted", 1, 2),
        ("users", 1, 2),
        ("room_deleted", 1, 2),
    ]
    assert {(job["room_id"], job["room_name"]) for job in jobs} == {(room, f"{name}/7")}
    assert [job["username"] for job in jobs[:5]] == ["ann"] * 4 + ["bob"]
    assert cluster.call("GET", f"/queue/{name}/stats")["sources"] == 1
    assert cluster.call("GET", f"/queue/{name}/sources")["sources"] == [cluster.call("GET", source)]
    cluster.call("DELETE", source)
    assert cluster.request("GET", source)[0] == 404


def test_invalid_and_excess_sources_are_refused(cluster: Cluster, name: str) -> None:
    def put(id: object, **body: object) -> int:
        return cluster.request("PUT", f"/queue/{name}/sources/{id}", body)[0]

    assert put("s") == put("s", rooms=7) == put("s", rooms="a\n") == 400
    for events in [[], ["gap"], "message", [1]]:
        assert put("s", rooms=name, events=events) == 400
    assert [put(id, rooms=name + "x" * id) for id in range(17)] == [200] * 16 + [429]
    echo = cluster.call("GET", f"/queue/{name}/sources/3")
    assert cluster.call("PUT", f"/queue/{name}/sources/3", echo)["rooms"] == echo["rooms"]


def test_gaps_survive_the_leader_and_cover_what_a_full_queue_missed(own_cluster: Cluster) -> None:
    cluster = own_cluster
    body = {"rooms": "", "events": ["message", "edited"], "limit": 2}
    cluster.call("PUT", "/queue/q/sources/s", body)
    first, second = create_room(cluster, "first"), create_room(cluster, "second")
    for room in [first, first, first, second]:
        publish(cluster, room)
    cluster.call("PATCH", f"/rooms/{first}/messages/2", {"content": "new"})
    cluster.call("DELETE", f"/rooms/{second}")
    source = cluster.call("GET", "/queue/q/sources/s")
    assert (source["jobs"], source["skipped"], source["gaps"]) == (2, 3, 2)
    cluster.kill(cluster.leader())
    cluster.leader()
    fields = ["room_name", "sequence_number", "revision", "skipped", "room_deleted"]
    gaps = [[job[key] for key in fields] for job in work(cluster, "q", 4) if job["kind"] == "gap"]
    assert sorted(gaps) == [["first", 2, 0, 2, False], ["second", 1, 0, 1, True]]


def test_a_source_needs_a_moderator_and_stops_with_its_creator(closed_cluster: Cluster) -> None:
    cluster, root = closed_cluster, closed_cluster.access

    def request_as(read: str, method: str, body: object = None) -> tuple[int, Any]:
        cluster.access = cluster.token("--user", "bob", "--write", "queue:q", "--read", read)
        try:
            return cluster.request(method, "/queue/q/sources/s", body)
        finally:
            cluster.access = root

    status, problem = request_as("moderate:t/", "PUT", {"rooms": "t/"})
    assert status == 403 and "read moderate*:t/" in problem["detail"]
    creator = request_as("moderate*:t", "PUT", {"rooms": "t/"})[1]["creator"]
    assert request_as("moderate*:t/1", "DELETE")[0] == 403
    cluster.call("POST", f"/access/revoked/{quote(creator, safe='')}")
    create_room(cluster, "t/1")
    source = cluster.call("GET", "/queue/q/sources/s")
    assert (source["suspended"], source["jobs"], source["skipped"]) == (True, 0, 1)
    cluster.call("PUT", "/queue/q/sources/s", {"rooms": "t/"})
    assert [job["kind"] for job in work(cluster, "q", 1)] == ["gap"]


def test_a_key_names_one_job_and_its_successor(cluster: Cluster, name: str) -> None:
    def send(query: str, n: int = 0) -> Any:
        return cluster.call("POST", f"/queue/{name}?key=ticket/7&{query}", {"n": n})

    key = f"/queue/{name}/keys/ticket%2F7"
    first = send(f"delay={400 * 86400}")["id"]
    duplicate = send("")
    assert (duplicate["id"], duplicate["duplicate"]) == (first, True)
    assert cluster.call("GET", key)["due_in"] > 399 * 86400
    assert send("replace=true", 1)["replaced"] == first
    running = cluster.call("POST", f"/queue/{name}/receive")
    assert (running["key"], running["message"]) == ("ticket/7", {"n": 1})
    successor = send("replace=true", 2)["id"]
    assert send("replace=true", 3)["replaced"] == successor
    assert cluster.request("POST", f"/queue/{name}/receive")[0] == 404
    cluster.call("POST", f"/queue/{name}/ack", {"receipt": running["receipt"]})
    assert cluster.call("GET", key)["message"] == {"n": 3}
    assert cluster.call("DELETE", key)["state"] == "ready"
    assert cluster.request("GET", key)[0] == cluster.request("DELETE", key)[0] == 404
    at = "at=2030-01-01T00:00:00Z"
    for query in ["replace=true", "key=", "at=soon", "at=2999-01-01T00:00:00Z", f"{at}&delay=1"]:
        assert cluster.request("POST", f"/queue/{name}?{query}", {})[0] == 400


@pytest.mark.long
def test_downtime_does_not_postpone_an_absolute_time(own_cluster: Cluster) -> None:
    cluster, at = own_cluster, datetime.now(UTC) + timedelta(seconds=8)
    cluster.call("POST", "/queue/q?key=relative&delay=8", {})
    cluster.call("POST", f"/queue/q?key=absolute&at={quote(at.isoformat())}", {})
    for node in NODES:
        cluster.kill(node)
    until(lambda: datetime.now(UTC) > at, "the time to pass")
    cluster.start(*NODES)
    assert cluster.call("POST", "/queue/q/receive?wait=20")["key"] == "absolute"
