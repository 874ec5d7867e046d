"""Bytes rot on a device while the page cache still has them. Mounting it needs root."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from test_attachments import BYTES, begin, send
from test_damage import failure
from test_disks import mounted

from cluster import NODES, Cluster, until
from test_history import parley

pytestmark = pytest.mark.long

MARKER = b"a marker that occurs nowhere else"


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    """Node 2 is on the device."""
    with mounted(tmp_path / "node2", "ext4", 96), Cluster(tmp_path) as cluster:
        yield cluster


def rot(device: Path) -> None:
    """Changes each copy of the marker, behind the back of the file system."""
    with device.open("r+b") as file:
        content = file.read()
        offset = content.index(MARKER)
        while offset >= 0:
            os.pwrite(file.fileno(), b"A", offset)
            offset = content.find(MARKER, offset + 1)


def stored(file: Path) -> bytes:
    command = ["dd", f"if={file}", "iflag=direct", "bs=1M"]
    return subprocess.run(command, check=True, capture_output=True).stdout


def test_verifying_repairs_an_image_that_the_cache_still_has(nodes: Cluster) -> None:
    fields = {"Upload_Length": str(len(MARKER)), "Content_Type": BYTES}
    place = send(nodes, nodes.access, "POST", "/images", MARKER, 1, **fields)[1]["Location"]
    image = place.rpartition("/")[2]
    until(lambda: list(nodes.directory.glob(f"node2/images/{image}_*")), "the file")
    until(lambda: not nodes.call("GET", "/cluster", node=2)["missing_images"], "all holders")
    file = nodes.directory / f"node2/images/.{image}.image"
    assert file.read_bytes() == MARKER
    rot(nodes.directory / "node2.img")
    parley(nodes, "blocks", "verify", "--timeout", "60s")
    assert stored(file) == MARKER


def test_verifying_replaces_a_log_with_which_the_node_could_not_start(nodes: Cluster) -> None:
    # The next append writes the last page again, from the cache.
    value = {"value": MARKER.decode() + "x" * 8_192}
    nodes.call("PUT", "/registers/a", value)
    until(lambda: any(MARKER in stored(f) for f in nodes.directory.glob("node2/log-*")), "the log")
    # A start syncs the log, so the marker is then in no batch that is still being written.
    nodes.stop(2)
    nodes.start(2)
    rotten = list(nodes.directory.glob("node2/log-*"))
    rot(nodes.directory / "node2.img")
    parley(nodes, "blocks", "verify", "--timeout", "60s")
    assert not any(file.exists() for file in rotten)
    assert "damaged files replaced" in (nodes.directory / "node2.log").read_text()
    nodes.stop(2)
    nodes.start(2)
    until(lambda: all(map(nodes.is_ready, NODES)), "all nodes to be ready")


def test_checking_a_backup_reads_the_disk(tmp_path: Path) -> None:
    with mounted(tmp_path / "backups", "ext4", 16), Cluster(tmp_path) as nodes:
        value = {"value": MARKER.decode()}
        nodes.call("PUT", "/registers/a", value)
        backup = tmp_path / "backups/monday"
        parley(nodes, "backup", backup)
        parley(nodes, "restore", backup, "--check")
        assert MARKER in backup.read_bytes()
        rot(tmp_path / "backups.img")
        assert "damaged" in failure(nodes, "restore", str(backup), "--check")


def test_verifying_names_a_node_that_lacks_an_image(tmp_path: Path) -> None:
    images = tmp_path / "node2/images"
    images.parent.mkdir()
    with mounted(images, "tmpfs", 1), Cluster(tmp_path) as nodes:
        with contextlib.suppress(OSError):
            (images / "filler").write_bytes(bytes(2 << 20))
        begin(nodes, nodes.access)
        until(lambda: nodes.call("GET", "/cluster", node=2)["missing_images"], "the log")
        assert "node2 lacks 1 images" in failure(nodes, "blocks", "verify")
