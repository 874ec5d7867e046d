"""Blocks that are damaged on one member or on all, and what the operator does about them."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from findings import assert_finding

from cluster import NODES, PROGRAMS, Cluster, until
from test_backlog import receive, send, snapshot
from test_history import SETTINGS, Room, metric, packs, parley, restart, settled, wait_for_packs

pytestmark = pytest.mark.long


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path / "cluster", **SETTINGS) as cluster:
        yield cluster


@pytest.fixture
def room(nodes: Cluster) -> Room:
    """Its first messages are neither in memory nor in a log."""
    room = Room(nodes, "archive", 400)
    wait_for_packs(nodes, room, *NODES)
    snapshot(nodes, *NODES)
    return room


def flip(nodes: Cluster, marker: bytes, *members: int) -> None:
    """Flips one bit after the marker. A second call undoes that."""

    def find(node: int) -> list[Path]:
        return until(lambda: [p for p in packs(nodes, node) if marker in p.read_bytes()], "a pack")

    for [pack] in map(find, members):
        with pack.open("r+b", buffering=0) as file:
            content = file.read()
            offset = file.seek(content.rindex(marker) + 100)
            file.write(bytes([content[offset] ^ 1]))


def failure(nodes: Cluster, *words: str) -> str:
    """The output of a command that must exit with 1."""
    command = [str(PROGRAMS / "parley"), *words]
    result = subprocess.run(command, env=nodes.environment, capture_output=True, text=True)
    assert result.returncode == 1, result
    return result.stdout + result.stderr


def test_verifying_repairs_all_packs_of_a_node(nodes: Cluster, room: Room) -> None:
    for pack in packs(nodes, 2):
        pack.unlink()
    parley(nodes, "blocks", "verify")
    assert metric(nodes, 2, "block_repairs_total") > 0
    flip(nodes, room.marker(3), 1, 3)
    for node in NODES:
        room.read(nodes, node)


def test_a_member_that_has_a_block_only_in_memory_repairs_it(nodes: Cluster) -> None:
    nodes.kill(3)
    nodes.settings["STATE_LIMIT"] = "64M"
    nodes.start(3)
    room = Room(nodes, "archive", 400)
    wait_for_packs(nodes, room, 1, 2)
    flip(nodes, room.marker(3), 1, 2)
    room.read(nodes, 1)


def test_history_that_is_lost_everywhere_is_reported_and_becomes_a_gap(
    nodes: Cluster, room: Room
) -> None:
    flip(nodes, room.marker(3), *NODES)
    deletion = f"{room.path}/5?username=ann"
    status, reply = nodes.request_once("DELETE", deletion, node=1)
    assert status == 503, reply
    assert "damaged" in reply["detail"]
    assert reply["limit"] == "damaged_data"
    until(lambda: all(metric(nodes, n, "unrecoverable_blocks") for n in NODES), "the gauges")
    room.change(nodes, {100: None})
    assert "of room archive" in failure(nodes, "doctor")
    assert_finding(nodes, "unrecoverable_blocks", "critical")

    [block] = nodes.call("GET", "/blocks", node=1)["blocks"]
    assert block["contents"] in failure(nodes, "blocks", "give-up")
    assert block["contents"] in parley(nodes, "blocks", "give-up", "--accept-loss").decode()
    lost = range(block["first"], block["last"] + 1)
    room.sent |= dict.fromkeys(lost, "[lost]")
    messages = room.read(nodes, 1)
    assert [each["sequence_number"] for each in messages if each.get("lost")] == list(lost)
    restart(nodes)
    assert room.read(nodes, 2) == room.read(nodes, 3) == messages
    parley(nodes, "blocks", "verify")


def test_a_block_is_not_given_up_while_a_member_may_have_it(nodes: Cluster, room: Room) -> None:
    nodes.kill(3)
    flip(nodes, room.marker(3), 1, 2)
    nodes.call("POST", "/blocks/verify", node=1)
    until(lambda: metric(nodes, 2, "damaged_blocks"), "node 1 to ask node 2")
    said = failure(nodes, "blocks", "give-up", "--accept-loss", "--timeout", "2s")
    assert "node3 may still have a copy" in said
    assert "of room archive" in assert_finding(nodes, "damaged_blocks", "warning")
    nodes.start(3)
    until(lambda: not any(metric(nodes, n, "damaged_blocks") for n in NODES), "the repairs")
    room.read(nodes, 1)


def test_an_unrecoverable_block_returns_with_its_disk(nodes: Cluster, room: Room) -> None:
    flip(nodes, room.marker(3), *NODES)
    assert "1 unrecoverable" in failure(nodes, "blocks", "verify")
    flip(nodes, room.marker(3), 2)
    until(lambda: not any(metric(nodes, n, "damaged_blocks") for n in NODES), "the repairs")
    room.read(nodes, 1)


def test_healthy_jobs_keep_their_attempts_and_lost_ones_become_dead_letters(nodes: Cluster) -> None:
    sent = send(nodes, *NODES)
    flip(nodes, b"<job 4>", *NODES)
    while jobs := receive(nodes, 1, "&visibility=600"):
        for job in jobs:
            assert (job["message"], job["deliveries"]) == (sent.pop(job["id"]), 1)
    [block] = nodes.call("GET", "/blocks", node=1)["blocks"]
    assert (block["queue"], block["jobs"]) == ("a", list(sent))

    reports = json.loads(parley(nodes, "blocks", "give-up", "--accept-loss", "--json"))
    assert [report["damaged"] for report in reports] == [0, 0, 0]
    restart(nodes)
    for number in sent:
        _, job = settled(nodes, "GET", f"/queue/a/messages/{number}")
        assert (job["state"], job["error"], job["message"]) == ("dead", "payload lost", None)


def test_only_operators_list_and_verify_blocks(tmp_path: Path) -> None:
    with Cluster(tmp_path, ACCESS="closed", **SETTINGS) as nodes:

        def exit_code(action: str, *scopes: str) -> int:
            environment = nodes.environment | {"PARLEY_ACCESS": nodes.token(*scopes)}
            command = [str(PROGRAMS / "parley"), "blocks", action]
            return subprocess.run(command, env=environment).returncode

        assert exit_code("list", "--write", "room*:") == 1
        assert exit_code("list", "--read", "node*:") == 0
        assert exit_code("verify", "--read", "node*:") == 1
        assert exit_code("verify", "--write", "node*:") == 0

        private = {"room_name": "merger", "creator_id": "ann", "private": True, "users": ["ann"]}
        nodes.call("POST", "/rooms", private)
        room = Room(nodes, "merger", 400)
        wait_for_packs(nodes, room, *NODES)
        flip(nodes, room.marker(3), *NODES)
        assert "of room merger" in failure(nodes, "blocks", "verify")
        nodes.access = nodes.token("--read", "node*:", "--read", "room*:")
        listed = failure(nodes, "blocks", "list", "--json")
        assert room.id in listed and "merger" not in listed
