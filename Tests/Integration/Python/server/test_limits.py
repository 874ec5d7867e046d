"""Clients and operators learn which limit has refused a request, or stopped a source."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from test_isolation import Caller
from test_work import operation

from cluster import NODES, PROGRAMS, Cluster, served, until
from test_history import SETTINGS, Room, settled, wait_for_packs

pytestmark = pytest.mark.long


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, ROOM_LIMIT="1", **SETTINGS) as cluster:
        yield cluster


def doctor(nodes: Cluster) -> str:
    command = [str(PROGRAMS / "parley"), "doctor"]
    return subprocess.run(command, env=nodes.environment, capture_output=True, text=True).stdout


def metrics(nodes: Cluster) -> str:
    return str(Caller(nodes, 1, nodes.access).request("GET", "/metrics", Accept="text/plain")[1])


def last_result(nodes: Cluster, operations: list[object]) -> Any:
    return settled(nodes, "POST", "/bulk", {"operations": operations})[1]["responses"][-1]["body"]


def test_a_limit_is_named_in_the_response_the_metrics_and_the_diagnosis(nodes: Cluster) -> None:
    Room(nodes, "tea", 0)
    status, reply = nodes.request("POST", "/rooms", {"room_name": "b", "creator_id": "ann"})
    assert (status, reply["error_code"], reply["limit"]) == (429, "ROOM_LIMIT", "rooms")
    assert 'parley_refusals_total{limit="rooms"} 1\n' in metrics(nodes)
    problem = last_result(nodes, [operation("POST", "/queue/q?limit=1", {"n": 1})] * 3)
    assert (problem["title"], problem["limit"]) == ("Queue is full", "queue_length")
    until(lambda: '{limit="queue_length"} 2\n' in metrics(nodes), "the count")
    report = doctor(nodes)
    assert "for the limit rooms" in report
    assert "raise ROOM_LIMIT on all nodes" in report


def test_each_operation_of_a_bulk_names_its_limit(nodes: Cluster) -> None:
    room = Room(nodes, "tea", 600)
    wait_for_packs(nodes, room, *NODES)
    problem = last_result(nodes, [operation("GET", room.path)] * 30)
    assert (problem["status"], problem["limit"]) == (503, "bulk_size")
    assert problem["detail"].endswith("send it in another request")
    deletions = [operation("DELETE", f"{room.path}/{n}?username=ann") for n in range(1, 350, 15)]
    problem = last_result(nodes, deletions)
    assert (problem["status"], problem["limit"]) == (503, "rewrites")
    assert problem["detail"].startswith("Too many old messages")


def test_a_source_that_skips_events_is_reported(nodes: Cluster) -> None:
    definition = {"rooms": "tea", "events": ["message"], "limit": 3}
    nodes.call("PUT", "/queue/bot/sources/a%22b", definition)
    Room(nodes, "tea", 10)
    labels = r'queue="bot",source="a\"b"'
    assert f'parley_source_skipping{{{labels},reason="queue_full"}} 1\n' in metrics(nodes)
    until(lambda: 'a"b of queue bot skips events (7 so far)' in doctor(nodes), "the diagnosis")
    until(lambda: "skips events" in (nodes.directory / "node1.log").read_text(), "the warning")
    nodes.call("DELETE", "/queue/bot")
    until(lambda: nodes.call("GET", "/queue/bot/sources/a%22b")["jobs"] == 4, "the gap job")
    assert "parley_source_skipping{" in metrics(nodes)
    assert f"parley_source_skipped_total{{{labels}}} 7\n" in metrics(nodes)


def test_a_cluster_is_full_only_once_a_new_caller_is_refused(tmp_path: Path) -> None:
    def fill(nodes: Cluster, user: str) -> int:
        """Returns how many values the user could write."""
        caller, count = Caller(nodes, 1, nodes.token("--user", user, "--write", "cache*:")), 0

        def write(size: int) -> int:
            path, body = f"/cache/{user}{count}", {"data": "x" * size}
            return served(path, lambda: caller.request("POST", path, body))[0]

        for size in (20_000, 2_000, 1):
            while write(size) == 200:
                count += 1
        return count

    with Cluster(tmp_path, ACCESS="closed", STATE_LIMIT="1M") as nodes:
        fill(nodes, "ann")
        report = doctor(nodes)
        assert "the cluster is full" not in report
        assert "run: parley access revoke parley/ann\n" in report
        assert not all(fill(nodes, f"user{number}-") for number in range(200))
        assert "bad      the cluster is full: node1" in doctor(nodes)
        nodes.call("DELETE", "/cache/ann0")
        assert "parley_storage_full 0\n" in metrics(nodes)
