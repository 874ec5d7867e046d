"""How restored directories found a cluster, and what they do after an operator's mistakes."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import NODES, Cluster, until
from test_backups import restore
from test_history import parley, settled

pytestmark = pytest.mark.long

ALL = ("--members", "node1,node2,node3")


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    """A stopped cluster. Its value is 1 in the backup `monday`, and 2 in `tuesday`."""
    with Cluster(tmp_path) as cluster:
        for value, name in enumerate(["monday", "tuesday"], 1):
            assert settled(cluster, "POST", "/cache/day", {"data": value})[0] == 200
            parley(cluster, "backup", tmp_path / name, "--timeout", "60s")
        kill(cluster, *NODES)
        yield cluster


def kill(nodes: Cluster, *numbers: int) -> None:
    for node in numbers:
        nodes.kill(node)


def restore_on(nodes: Cluster, node: int, *options: str, backup: str = "monday") -> None:
    directory = nodes.directory / f"node{node}"
    shutil.rmtree(directory)
    restore(nodes.directory / backup, "--data-dir", directory, "--node", node, *options)


def wait_for_reason(nodes: Cluster, node: int, reason: str) -> None:
    def is_reported() -> bool:
        with contextlib.suppress(OSError):
            status, body = nodes.request_once("GET", "/ready", node=node)
            assert status == 503
            return reason in str(body)
        return False

    until(is_reported, f"node{node} to report '{reason}'")


def day(nodes: Cluster, node: int) -> object:
    return nodes.call("GET", "/cache/day", node=node)["data"]


def test_each_restore_continues_with_higher_versions(nodes: Cluster) -> None:
    versions = []
    for backup in ["tuesday", "monday", "monday"]:
        for node in NODES:
            restore_on(nodes, node, *ALL, backup=backup)
        nodes.start(*NODES)
        versions.append(settled(nodes, "POST", "/cache/day", {"data": 3})[1]["version"])
        kill(nodes, *NODES)
    assert 1000 << 40 < versions[0] < versions[1] < versions[2] < 2**53


def test_a_node_that_is_restored_again_is_no_member(nodes: Cluster) -> None:
    for node in NODES:
        restore_on(nodes, node, *ALL)
    nodes.start(*NODES)
    assert settled(nodes, "POST", "/cache/day", {"data": 3})[0] == 200
    nodes.kill(2)
    restore_on(nodes, 2, *ALL)
    nodes.start(2, wait=False)
    wait_for_reason(nodes, 2, "another cluster on node1, node3")
    assert day(nodes, 3) == 3
    assert nodes.call("GET", "/cluster", node=1)["newcomers"] == []


def test_founders_wait_for_the_same_backup(nodes: Cluster) -> None:
    for node in NODES:
        restore_on(nodes, node, *ALL, backup="tuesday" if node == 3 else "monday")
    nodes.start(*NODES, wait=False)
    wait_for_reason(nodes, 1, "node3 was restored to another state")
    assert nodes.request_once("POST", "/cluster/create", node=1)[0] == 409
    nodes.kill(3)
    restore_on(nodes, 3, *ALL)
    nodes.start(3)
    assert day(nodes, 3) == 1


def test_a_survivor_waits_for_silent_peers_until_it_is_told_not_to(nodes: Cluster) -> None:
    restore_on(nodes, 3)
    nodes.start(3, wait=False)
    wait_for_reason(nodes, 3, "parley cluster create")
    nodes.call("POST", "/cluster/create", node=3)
    assert day(nodes, 3) == 1


def test_empty_nodes_join_a_restored_one(nodes: Cluster) -> None:
    restore_on(nodes, 1)
    nodes.start(1, wait=False)
    wait_for_reason(nodes, 1, "waits for node2, node3")
    for node in (2, 3):
        shutil.rmtree(nodes.directory / f"node{node}")
    nodes.start(2, 3, wait=False)
    for node in (2, 3):
        parley(nodes, "cluster", "add", f"node{node}", "--node", nodes.url(1), "--timeout", "60s")
        assert day(nodes, node) == 1
