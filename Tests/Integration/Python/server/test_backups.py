"""What makes a backup trustworthy: verification, repair, its metric, and the script for restic."""

import json
import os
import re
import shutil
import struct
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import NODES, PROGRAMS, ROOT, Cluster, until
from ports import free_ports
from test_history import (
    SETTINGS,
    Room,
    metric,
    packs,
    parley,
    settled,
    wait_for_packs,
    wait_for_purge,
)

pytestmark = pytest.mark.long

METRIC = "backup_last_success_timestamp_seconds"
IMAGE = b"GIF89a <the image>"
CHUNK, IMAGE_HEADER, END, BLOCK = 1, 3, 4, 5


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path / "cluster", **SETTINGS) as cluster:
        yield cluster


@pytest.fixture
def room(nodes: Cluster, tmp_path: Path) -> Room:
    """A history whose blocks are in every node's snapshot, and an image."""
    room = Room(nodes, "tea", 400)
    wait_for_packs(nodes, room, *NODES)
    wait_for_purge(nodes, room.change(nodes, {400: "edited"}), *NODES)
    (tmp_path / "a.gif").write_bytes(IMAGE)
    parley(nodes, "images", "send-image", tmp_path / "a.gif", "--timeout", "60s")
    return room


def restore(*words: object, backup: bytes = b"", code: int = 0) -> str:
    command = [str(word) for word in (PROGRAMS / "parley", "restore", *words)]
    result = subprocess.run(command, input=backup, capture_output=True, timeout=120)
    assert result.returncode == code, result
    return (result.stdout + result.stderr).decode()


def last_sections(backup: bytes) -> dict[int, range]:
    """Where the last section of each kind is."""
    found, start = {}, 0
    while start < len(backup):
        kind, _, length = struct.unpack_from("<BIQ", backup, start)
        found[kind] = range(start, start + 13 + length + len(IMAGE) * (kind == IMAGE_HEADER))
        start = found[kind].stop
    return found


def flipped(content: bytes, offset: int) -> bytes:
    return content[:offset] + bytes([content[offset] ^ 1]) + content[offset + 1 :]


def damage(files: list[Path], marker: bytes) -> None:
    matches = [(f, m.start()) for f in files for m in re.finditer(marker, f.read_bytes())]
    assert matches
    for path, offset in matches:
        with path.open("r+b") as file:
            file.seek(offset)
            file.write(b"!")


@pytest.mark.usefixtures("room")
def test_a_restore_and_a_check_find_damage_in_every_part(nodes: Cluster, tmp_path: Path) -> None:
    good, volume = parley(nodes, "backup", "-", "--timeout", "60s"), tmp_path / "volume"
    sections = last_sections(good)
    assert list(sections) == [CHUNK, BLOCK, IMAGE_HEADER, END]
    (volume / "lost+found").mkdir(parents=True)
    for part in sections.values():
        removed = good[: part.start] + good[part.stop :]
        for bad in [removed, *(flipped(good, part[index]) for index in (0, 1, 5, 13, -1))]:
            restore("-", "--check", backup=bad, code=1)
            restore("-", "--data-dir", volume, backup=bad, code=1)
    assert "follows the end" in restore("-", "--check", backup=good + good, code=1)

    # Earlier releases wrote an end without a checksum.
    old = good[: sections[END].start] + bytes([END]) + bytes(12)
    assert "1 images" in restore("-", "--check", "--data-dir", volume, backup=old)
    bad = flipped(old, old.index(IMAGE))
    assert "--forget-images" in restore("-", "--check", backup=bad, code=1)
    assert "0 images" in restore("-", "--data-dir", tmp_path / "x", "--forget-images", backup=bad)

    assert os.listdir(volume) == ["lost+found"]
    restore("-", "--data-dir", volume, backup=good)
    assert [file.read_bytes() for file in (volume / "images").iterdir()] == [IMAGE]
    assert (volume / "lost+found").is_dir()


def test_a_backup_into_a_pipe_waits_for_repairs(nodes: Cluster, room: Room) -> None:
    for node in NODES:
        for sequence in (20 * node, 20 * node + 80):
            damage(packs(nodes, node), room.marker(sequence))
    backup = parley(nodes, "backup", "-", "--timeout", "60s")
    assert all(room.marker(sequence) in backup for sequence in room.sent)
    assert any(metric(nodes, node, "block_repairs_total") for node in NODES)


def test_a_damaged_directory_is_restored_only_if_the_loss_is_accepted(
    nodes: Cluster, room: Room, tmp_path: Path
) -> None:
    # The replay needs the first damaged block, but not the second.
    room.change(nodes, {2: None})
    room.change(nodes, {50: "edited later"})
    old, new = nodes.directory / "node1", tmp_path / "new"
    until(lambda: any(b"edited later" in f.read_bytes() for f in old.glob("log-*")), "the log")
    until(lambda: any(f.read_bytes() == IMAGE for f in old.glob("images/.*.image")), "the image")
    for node in NODES:
        nodes.kill(node)
    restore(old, "--check")
    for sequence in (3, 100):
        damage(packs(nodes, 1), room.marker(sequence))
    damage(list(old.glob("images/.*.image")), IMAGE[-5:])
    refusal = restore(old, "--data-dir", new, code=1)
    assert "--accept-loss" in refusal and "tea" in refusal and "each batch" in refusal
    assert "--forget-images" in restore(old, "--check", "--accept-loss", code=1)
    for node in NODES:
        options = ["--accept-loss", "--forget-images", "--members", "1,2,3", "--node", node]
        assert "tea" in restore(old, *options, "--data-dir", new / f"node{node}")
    with Cluster(new, **SETTINGS) as restored:
        for sequence in (3, 50, 100, 200):
            status, page = settled(restored, "GET", f"{room.path}?after={sequence - 1}&limit=1")
            assert status == 200
            assert (room.sent[sequence] in json.dumps(page)) == (sequence in (50, 200))


def test_the_time_of_the_last_backup_survives_a_restart(nodes: Cluster, tmp_path: Path) -> None:
    start = int(time.time()) - 1
    parley(nodes, "backup", tmp_path / "file", "--no-confirm")
    assert [metric(nodes, node, METRIC) for node in NODES] == [0, 0, 0]
    parley(nodes, "backup", tmp_path / "file")
    until((nodes.directory / "node1/last-backup").exists, "the file")
    nodes.kill(1)
    nodes.start(1)
    assert all(start <= metric(nodes, node, METRIC) <= time.time() for node in NODES)


def test_restic_keeps_only_complete_backups(nodes: Cluster, tmp_path: Path) -> None:
    wrappers = tmp_path / "bin"
    environment = nodes.environment | {
        "PATH": f"{wrappers}:{PROGRAMS}:{os.environ['PATH']}",
        "RESTIC_REPOSITORY": str(tmp_path / "repository"),
        "RESTIC_CACHE_DIR": str(tmp_path / "cache"),
        "RESTIC_PASSWORD": "secret",
        "BACKUP_KEEP": "--keep-last 1",
    }

    def restic(*words: str) -> bytes:
        return subprocess.check_output(["restic", *words], env=environment, timeout=120)

    def back_up(value: str, **programs: str) -> int:
        """Runs the script, with shell commands in place of the given programs."""
        nodes.call("POST", "/cache/day", {"data": value})
        wrappers.mkdir()
        for name, commands in programs.items():
            (wrappers / name).write_text(f"#!/bin/sh\nPATH=${{PATH#*:}}\n{commands}\n")
            (wrappers / name).chmod(0o755)
        script = ROOT / "deployment/systemd/parley-backup"
        # Reading the output also waits for the children of a script that is killed.
        result = subprocess.run([script], env=environment, stdout=subprocess.PIPE, timeout=300)
        shutil.rmtree(wrappers)
        return result.returncode

    def tags() -> list[str]:
        return [each["tags"][0] for each in json.loads(restic("snapshots", "--json"))]

    def latest() -> bytes:
        backup = restic("dump", "--tag", "parley-complete", "latest", "parley.backup")
        restore("-", "--check", backup=backup)
        return backup

    restic("init")
    assert back_up("monday") == 0
    confirmed = metric(nodes, 1, METRIC)
    assert confirmed > 0

    assert back_up("tuesday", parley='parley "$@" | head -c 100; exit 1') == 1
    assert back_up("tuesday", restic='restic "$@" && [ "$1" != backup ]') == 1
    assert back_up("tuesday", parley='parley "$@" | head -c 100; kill -KILL $PPID') == -9
    assert tags() == ["parley-complete", "parley-incomplete"]
    assert b"tuesday" not in latest()
    assert metric(nodes, 1, METRIC) == confirmed

    assert back_up("wednesday") == 0
    assert tags() == ["parley-complete"]
    assert b"wednesday" in latest()


def test_a_failed_restore_deletes_only_its_own_files(tmp_path: Path) -> None:
    (tmp_path / "keep").touch()
    restore("-", "--data-dir", f"{tmp_path}/typo/..", code=1)
    assert [path.name for path in tmp_path.iterdir()] == ["keep"]
    for option in ("--data-dir", "--images"):
        restore("-", "--check", option, "", code=2)


@pytest.mark.usefixtures("room")
def test_a_killed_restore_starts_no_node_and_can_be_repeated(
    nodes: Cluster, tmp_path: Path
) -> None:
    backup, target = tmp_path / "backup", tmp_path / "target"
    parley(nodes, "backup", backup, "--timeout", "60s")
    command = [str(PROGRAMS / "parley"), "restore", "-", "--data-dir", str(target)]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as first:
        assert first.stdin
        first.stdin.write(backup.read_bytes()[:-1])
        first.stdin.flush()
        until(lambda: list(target.glob("images/*")), "the image to be restored")
        assert "another restore" in restore(backup, "--data-dir", target, code=1)
        first.kill()
    port, peers = free_ports(2)
    settings = {"DATA_DIR": str(target), "PORT": str(port), "BIND": f"127.0.0.1:{peers}"}
    node = subprocess.run(
        [PROGRAMS / "parley-node"], env=settings, capture_output=True, text=True, timeout=60
    )
    assert node.returncode != 0
    assert "run parley restore again" in node.stderr
    (target / "ballast").touch()
    assert "is not empty" in restore(backup, "--data-dir", target, code=1)
    assert list(target.glob("images/*"))
    (target / "ballast").unlink()
    assert "1 images" in restore(backup, "--data-dir", target)
    assert "is not empty" in restore(backup, "--data-dir", target, code=1)


def test_a_backup_has_nothing_that_was_deleted_before(nodes: Cluster) -> None:
    room = Room(nodes, "tea", 3)
    erased = [*room.change(nodes, {1: None, 2: "final text"}), b"erased value"]
    for value in ("erased value", "final value"):
        nodes.call("POST", "/cache/a", {"data": value})
    for node in NODES:
        backup = parley(nodes, "backup", "-", "--node", nodes.url(node), "--timeout", "60s")
        assert b"final text" in backup and b"final value" in backup
        assert not any(text in backup for text in erased)
