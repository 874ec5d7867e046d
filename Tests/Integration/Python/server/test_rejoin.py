"""Members that cannot continue from their own data: their disks are too small to hold the old and
the new blocks together, or an entry needs a block that is damaged. Small disks need root."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from findings import assert_finding
from test_disks import mounted

from cluster import NODES, Cluster, until
from test_history import (
    MESSAGE_BYTES,
    SETTINGS,
    Room,
    packs,
    settled,
    wait_for_packs,
    wait_for_purge,
)

pytestmark = pytest.mark.long

MEGABYTES = 24
#: These messages take 60 % of the disk.
COUNT = (MEGABYTES << 20) * 6 // 10 // MESSAGE_BYTES


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, **SETTINGS) as cluster:
        yield cluster


@contextlib.contextmanager
def small_third_disk(directory: Path, **settings: str) -> Iterator[Cluster]:
    with (
        mounted(directory / "node3", "tmpfs", MEGABYTES),
        Cluster(directory, **SETTINGS | settings) as cluster,
    ):
        yield cluster


def wait_for_log(nodes: Cluster, node: int, text: str, count: int = 1) -> None:
    log = nodes.directory / f"node{node}.log"
    until(lambda: log.read_text().count(text) >= count, f"'{text}' in {log}")


def snapshot(nodes: Cluster, name: str, *members: int) -> None:
    """The first erasure after a start makes a node take a snapshot, and drop its log."""
    wait_for_purge(nodes, Room(nodes, name, 1).change(nodes, {1: None}), *members)
    for node in members:
        nodes.kill(node)
    nodes.start(*members)


def stored_room(nodes: Cluster, name: str, count: int, *members: int) -> Room:
    room = Room(nodes, name, count)
    wait_for_packs(nodes, room, *members)
    snapshot(nodes, f"after-{name}", *members)
    return room


def delete_without_node3(nodes: Cluster, room: Room) -> None:
    nodes.kill(3)
    assert settled(nodes, "DELETE", f"/rooms/{room.id}?username=ann")[0] in (200, 404)
    wait_for_purge(nodes, [room.marker(1)], 1, 2)
    for node in (1, 2):
        nodes.kill(node)
    nodes.start(1, 2)


def damage(nodes: Cluster, node: int, marker: bytes) -> None:
    [pack] = [pack for pack in packs(nodes, node) if marker in pack.read_bytes()]
    with pack.open("r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"y", file.read().rindex(marker) + 100)


def test_a_member_catches_up_although_old_and_new_blocks_do_not_fit(tmp_path: Path) -> None:
    with small_third_disk(tmp_path) as nodes:
        delete_without_node3(nodes, stored_room(nodes, "old", COUNT, *NODES))
        room = stored_room(nodes, "new", COUNT, 1, 2)
        nodes.start(3)
        room.read(nodes, 3)
        assert "damaged" not in (tmp_path / "node3.log").read_text()


def test_an_incomplete_member_does_not_vote_and_completes_without_a_leader(tmp_path: Path) -> None:
    with small_third_disk(tmp_path) as nodes:
        delete_without_node3(nodes, stored_room(nodes, "old", COUNT // 2, *NODES))
        room = stored_room(nodes, "new", COUNT, 1, 2)
        # The member stays incomplete for as long as this file exists.
        foreign = tmp_path / "node3/foreign"
        foreign.write_bytes(bytes(MEGABYTES << 19))
        nodes.start(3, wait=False)
        wait_for_log(nodes, 3, "snapshot installed")
        leader = nodes.leader()
        term = nodes.call("GET", "/cluster", node=leader)["term"]
        nodes.kill(leader)
        nodes.kill(3)
        nodes.start(3, wait=False)
        wait_for_log(nodes, 3, "does not vote", count=2)
        # This request waits for a leader, through several election timeouts.
        assert nodes.request_once("POST", "/cache/a", {"data": 1}, node=3 - leader)[0] in (503, 504)
        assert nodes.call("GET", "/cluster", node=3)["term"] == term
        foreign.unlink()
        until(lambda: nodes.is_ready(3), "node 3 to complete")
        room.read(nodes, 3)


def test_a_member_frees_its_blocks_if_not_even_the_snapshot_fits(tmp_path: Path) -> None:
    with small_third_disk(tmp_path, STATE_LIMIT="1M") as nodes:
        old = stored_room(nodes, "old", COUNT * 6 // 5, *NODES)
        nodes.settings["STATE_LIMIT"] = "16M"
        delete_without_node3(nodes, old)
        value = {"data": "x" * 100_000}
        for key in range((MEGABYTES << 20) * 28 // 100 // 100_000):
            assert settled(nodes, "POST", f"/cache/{key}", value)[0] == 200
        snapshot(nodes, "cache", 1, 2)
        nodes.start(3)
        assert settled(nodes, "GET", "/cache/0", node=3)[0] == 200


def test_a_member_gets_a_snapshot_if_the_others_have_changed_its_damaged_block(
    nodes: Cluster,
) -> None:
    room = stored_room(nodes, "tea", 600, *NODES)
    # The second erasure causes no snapshot, so node 3 applies it again when it restarts.
    wait_for_purge(nodes, room.change(nodes, {300: None}), *NODES)
    [marker] = room.change(nodes, {3: None})
    room.read(nodes, 3)
    for node in (1, 2):
        nodes.kill(node)
        nodes.start(node)
    wait_for_purge(nodes, [marker], 1, 2)
    room.read(nodes, 3)
    nodes.kill(3)
    damage(nodes, 3, marker)
    nodes.start(3)
    wait_for_log(nodes, 3, "waiting for a snapshot")
    room.read(nodes, 3)
    wait_for_purge(nodes, [marker], 3)


def test_stalled_members_wait_for_an_absent_one_and_let_it_lead(nodes: Cluster) -> None:
    room = stored_room(nodes, "tea", 600, *NODES)
    wait_for_purge(nodes, room.change(nodes, {300: None}), *NODES)
    [marker] = room.change(nodes, {3: None})
    nodes.kill(1)
    nodes.start(1)
    wait_for_purge(nodes, [marker], 1)
    for node in NODES:
        nodes.kill(node)
    for node in (2, 3):
        damage(nodes, node, marker)
    nodes.start(2, 3, wait=False)
    for node in (2, 3):
        wait_for_log(nodes, node, "start the absent members")
        assert "damaged block" in nodes.request_once("GET", "/ready", node=node)[1]["detail"]
    assert_finding(nodes, "entry_stalled", "critical", node=2)
    nodes.start(1)
    for node in NODES:
        room.read(nodes, node)


@pytest.mark.parametrize("copies", [0, 1])
def test_a_transfer_passes_a_block_that_the_leader_cannot_read(nodes: Cluster, copies: int) -> None:
    nodes.kill(3)
    room = stored_room(nodes, "tea", 600, 1, 2)
    for node in [nodes.leader()] if copies else [1, 2]:
        damage(nodes, node, room.marker(3))
    nodes.start(3)
    status, page = settled(nodes, "GET", f"{room.path}?after=99&limit=1", node=3)
    assert (status, page["messages"][0]["content"]) == (200, room.sent[100])
    if copies:
        room.read(nodes, 3)
