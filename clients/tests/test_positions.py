"""Resuming a room after a restart. Each test runs once for each library."""

import pytest

from cluster import Cluster
from driving import Start

pytestmark = pytest.mark.long


def create_room(cluster: Cluster, name: str, messages: int) -> str:
    room = cluster.call("POST", "/rooms", {"room_name": name, "creator_id": "ann"})
    path = f"/rooms/{room['room_id']}"
    for _ in range(messages):
        cluster.call("POST", f"{path}/messages", {"username": "ann", "content": "hello"})
    return path


def test_a_reader_that_restarts_after_each_event_misses_and_repeats_nothing(
    start: Start, cluster: Cluster, name: str
) -> None:
    path, reader = create_room(cluster, name, 4), start(cluster.nodes)
    reader.call("join", room=name, user="bob", position="", history=2)
    cluster.call("PATCH", f"{path}/messages/2", {"content": "changed"})
    cluster.call("DELETE", f"{path}/messages/1")
    events = []
    for _ in range(4):
        stored = f"{reader.call('position')}\r\n"
        reader.call("join", room=name, user="bob", position=stored, history=1)
        events.append(tuple(reader.call("event")[:2]))
    assert events == [("message", 3), ("message", 4), ("edited", 2), ("deleted", 1)]
    # All libraries have the same format.
    assert reader.call("position") == f"4:0:2:{path.removeprefix('/rooms/')}"
    assert "history" not in reader.stderr
    reader.call("join", room=name, user="bob", since=4, revision=1)
    assert reader.call("event") == ["deleted", 1, False]


def test_the_position_of_a_deleted_room_skips_nothing_in_its_successor(
    start: Start, cluster: Cluster, name: str
) -> None:
    path, reader = create_room(cluster, name, 1), start(cluster.nodes)
    reader.call("join", room=name, user="bob", history=0)
    stored = reader.call("position")
    cluster.call("DELETE", path)
    create_room(cluster, name, 2)
    reader.call("join", room=name, user="bob", position=stored, history=1)
    assert reader.call("event") == ["message", 1, True]
    assert "another room" in reader.stderr


def test_a_mistake_creates_no_room(start: Start, cluster: Cluster, name: str) -> None:
    reader = start(cluster.nodes)
    assert reader.failure("join", room=name, user="bob")["status"] == 404
    error = reader.failure("join", room=name, user="bob", position="17", create=True)
    assert "position" in error["detail"]
    assert name not in reader.call("rooms")
