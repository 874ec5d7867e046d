"""Edits and deletions of more chat history than memory or the free disk space can hold."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from test_disks import mounted

from cluster import NODES, Cluster, until
from test_history import MESSAGE_BYTES, SETTINGS, STATE_LIMIT, Room, bulk, metric

pytestmark = pytest.mark.long


@pytest.mark.parametrize("is_lagging", [False, True])
def test_a_user_is_erased_from_every_block_of_full_disks(tmp_path: Path, is_lagging: bool) -> None:
    with contextlib.ExitStack() as stack:
        for node in NODES:
            stack.enter_context(mounted(tmp_path / f"node{node}", "tmpfs", 30))
        nodes = stack.enter_context(Cluster(tmp_path, **SETTINGS))
        room = Room(nodes, "tea", 3_600)
        if is_lagging:
            nodes.kill(2)
        erased = range(1, len(room.sent), 15)
        paths = [f"{room.path}/{sequence}?username=ann" for sequence in erased]
        with ThreadPoolExecutor(1) as pool:
            eraser = pool.submit(bulk, nodes, [{"method": "DELETE", "path": p} for p in paths])
            while not eraser.done():
                assert nodes.request("POST", "/cache/other", {"data": 1}, 1)[0] != 507
            eraser.result()
        if is_lagging:
            nodes.start(2)
        room.sent.update(dict.fromkeys(erased, "[deleted]"))
        room.read(nodes, 2)
        until(lambda: metric(nodes, 2, "state_bytes") < STATE_LIMIT, "the blocks to be evicted")
        nodes.call("POST", "/queue/mail", {})


def test_edited_texts_leave_memory(tmp_path: Path) -> None:
    with Cluster(tmp_path, **SETTINGS) as nodes:
        room = Room(nodes, "tea", 2 * STATE_LIMIT // MESSAGE_BYTES)
        for first in range(1, len(room.sent) - 20, 20):
            numbers = range(first, first + 20)
            room.change(nodes, {n: f"<edit {n}>".ljust(MESSAGE_BYTES, "x") for n in numbers})
        room.read(nodes, 1)
