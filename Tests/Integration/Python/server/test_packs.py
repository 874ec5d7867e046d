"""Pack files that another program has changed, and the space that they take."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster, until
from test_history import SETTINGS, Room, metric, packs, settled, wait_for_packs, wait_for_purge

pytestmark = pytest.mark.long


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path / "cluster", **SETTINGS) as cluster:
        yield cluster


def contents(nodes: Cluster) -> bytes:
    """All packs of node 2, which may delete one at any time."""
    try:
        return b"".join(pack.read_bytes() for pack in packs(nodes, 2))
    except FileNotFoundError:
        return contents(nodes)


@pytest.mark.parametrize("accident", ["truncated", "deleted", "replaced"])
def test_damage_to_the_open_pack_is_repaired_without_a_read(nodes: Cluster, accident: str) -> None:
    old = Room(nodes, "tea", 300)
    wait_for_packs(nodes, old, 2)
    until(lambda: old.marker(1) in contents(nodes), "a pack")
    [pack] = packs(nodes, 2)
    if accident == "truncated":
        os.truncate(pack, 10)
    else:
        pack.unlink()
    if accident == "replaced":
        pack.write_bytes(b"?" * (4 << 20))
    new = Room(nodes, "coffee", 300)
    until(lambda: old.marker(1) in contents(nodes), "the repair")
    old.read(nodes, 2)
    new.read(nodes, 2)


def test_a_copy_without_holes_or_index_gets_both_back(nodes: Cluster) -> None:
    kept, deleted = Room(nodes, "tea", 100), Room(nodes, "coffee", 600)
    wait_for_packs(nodes, deleted, 2)
    settled(nodes, "DELETE", f"/rooms/{deleted.id}?username=ann")
    wait_for_purge(nodes, [b"<coffee "], 2)
    nodes.kill(2)
    for pack in packs(nodes, 2):
        pack.write_bytes(pack.read_bytes())
    (nodes.directory / "node2/blocks").unlink()
    nodes.start(2)
    until(lambda: sum(p.stat().st_blocks * 512 for p in packs(nodes, 2)) < 1 << 20, "the holes")
    kept.read(nodes, 2)
    assert metric(nodes, 2, "block_repairs_total") == 0
    assert (nodes.directory / "node2/blocks").exists()
