"""Image directories that are missing, new, or another cluster's."""

import shutil
import stat
from pathlib import Path

import pytest
from findings import assert_finding
from test_attachments import send
from test_damage import failure
from test_image_damage import directory, file, is_intact, upload

from cluster import NODES, Cluster, until
from test_history import parley

pytestmark = pytest.mark.long


def await_status(nodes: Cluster, node: int, status: str) -> None:
    until(lambda: nodes.call("GET", "/blocks", node=node)["image_directory"] == status, status)


def test_a_node_waits_for_its_volume_or_for_the_word_that_it_is_new(tmp_path: Path) -> None:
    with Cluster(tmp_path) as nodes:
        image, images, volume = upload(nodes), directory(nodes, 1), tmp_path / "volume"
        nodes.stop(1)
        images.rename(volume)
        nodes.start(1)
        await_status(nodes, 1, "missing")
        assert "blocks adopt node1" in assert_finding(nodes, "image_directory_refused", "warning")
        assert "node1: its image directory lacks" in failure(nodes, "blocks", "verify")
        assert send(nodes, "", "GET", f"/images/{image}")[2] == b"hello"
        assert not list(images.iterdir())
        volume.replace(images)
        await_status(nodes, 1, "own")

        nodes.stop(1)
        shutil.rmtree(images)
        nodes.start(1)
        await_status(nodes, 1, "missing")
        parley(nodes, "blocks", "adopt", "node1", "--timeout", "60s")
        until(lambda: is_intact(nodes, image, 1), "the copy")


def test_neither_a_node_nor_a_restore_takes_another_clusters_directory(tmp_path: Path) -> None:
    first, second, backup = tmp_path / "first", tmp_path / "second", tmp_path / "backup"
    for path in first, second:
        path.mkdir()
    with Cluster(first) as owner:
        image = upload(owner)
        parley(owner, "backup", backup)
        restore = ["restore", str(backup), "--data-dir", str(tmp_path / "new"), "--images"]
        assert "has been used" in failure(owner, *restore, str(directory(owner, 1)))
        parley(owner, *restore, tmp_path / "restored")
        assert not (tmp_path / f"restored/.{image}.image").stat().st_mode & stat.S_IRWXO

    # As release 1.3.0 has left it.
    shutil.rmtree(directory(owner, 2) / ".cluster")
    shutil.rmtree(tmp_path / "new")
    assert "has been used" in failure(owner, *restore, str(directory(owner, 2)))

    with Cluster(second) as nodes:
        nodes.stop(1)
        nodes.settings["SHARED_DIR"] = str(directory(owner, 1))
        nodes.start(1)
        await_status(nodes, 1, "foreign")
        assert "another cluster" in failure(nodes, "blocks", "adopt", "node1")
    assert all(file(owner, node, image).exists() for node in NODES)
