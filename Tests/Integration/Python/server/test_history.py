"""Chat history that is larger than STATE_LIMIT, so that most of it is only in packs."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import connect

from cluster import NODES, PROGRAMS, Cluster, chat_request, until

pytestmark = pytest.mark.long

STATE_LIMIT = 2 << 20
MESSAGE_BYTES = 5_000
SETTINGS = {"STATE_LIMIT": str(STATE_LIMIT), "HISTORY_COUNT": "0", "HISTORY_BYTES": "0"}
#: A node refuses writes with 507 until its disk has caught up.
TEMPORARY = (503, 504, 507)


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path / "cluster", **SETTINGS) as cluster:
        yield cluster


def settled(
    nodes: Cluster, method: str, path: str, body: object = None, node: int = 0
) -> tuple[int, Any]:
    """Repeats an idempotent request for as long as it fails temporarily."""

    def attempt() -> tuple[int, Any] | None:
        response = nodes.request(method, path, body, node)
        return None if response[0] in TEMPORARY else response

    return until(attempt, f"a final response to {method} {path}")


def bulk(nodes: Cluster, operations: list[Any]) -> list[Any]:
    """The bodies of the responses to idempotent operations, which must succeed."""
    bodies: dict[int, Any] = {}

    def attempt() -> bool:
        rest = {index: each for index, each in enumerate(operations) if index not in bodies}
        status, reply = settled(nodes, "POST", "/bulk", {"operations": list(rest.values())})
        assert status == 200, reply
        for index, response in zip(rest, reply["responses"], strict=True):
            if response["status"] < 300:
                bodies[index] = response["body"]
            else:
                assert response["status"] in TEMPORARY, response
        if len(bodies) < len(operations):
            print(next(each for each in reply["responses"] if each["status"] >= 300))
        return len(bodies) == len(operations)

    until(attempt, "all operations of a bulk to succeed")
    return [bodies[index] for index in range(len(operations))]


class Room:
    """A room with `count` messages. `sent` has the expected content by sequence number."""

    def __init__(self, nodes: Cluster, name: str, count: int) -> None:
        status, reply = settled(nodes, "POST", "/rooms", {"room_name": name, "creator_id": "ann"})
        assert status in (201, 409), reply
        self.id: str = reply["room_id"]
        self.path = f"/rooms/{self.id}/messages"
        self.sent: dict[int, str] = {}
        for first in range(0, count, 20):
            numbers = range(first, min(first + 20, count))
            texts = [f"<{name} {number}>".ljust(MESSAGE_BYTES, "x") for number in numbers]
            sends = [{"method": "POST", "path": self.path, "body": message(t)} for t in texts]
            for text, reply in zip(texts, bulk(nodes, sends), strict=True):
                self.sent[reply["sequence_number"]] = text

    def marker(self, sequence: int) -> bytes:
        """The part of a message that no other has."""
        return self.sent[sequence].rstrip("x").encode()

    def change(self, nodes: Cluster, texts: dict[int, str | None]) -> list[bytes]:
        """Edits messages, or deletes them for None. Returns the markers of the old content.

        This is one entry, because a second purge would begin only after 30 minutes.
        """
        markers, changes = list(map(self.marker, texts)), []
        for sequence, text in texts.items():
            path, body = f"{self.path}/{sequence}", {"username": "ann", "content": text}
            edit = {"method": "PATCH", "path": path, "body": body}
            changes.append(edit if text else {"method": "DELETE", "path": f"{path}?username=ann"})
            self.sent[sequence] = text or "[deleted]"
        batch = {"method": "POST", "path": "/batch", "body": {"operations": changes}}
        bulk(nodes, [{**batch, "idempotency_key": markers[0].hex()}])
        return markers

    def expect(self, messages: list[Any], since: int = 0) -> None:
        numbers = [each["sequence_number"] for each in messages]
        assert numbers == list(range(since + 1, len(self.sent) + 1))
        for each in messages:
            assert each["content"] == self.sent[each["sequence_number"]]

    def read(self, nodes: Cluster, node: int) -> list[Any]:
        """Pages back through the whole history, and checks it."""
        messages: list[Any] = []
        query = ""
        while True:
            status, page = settled(nodes, "GET", self.path + query, node=node)
            assert status == 200, page
            messages[:0] = page["messages"]
            if not page["has_more"]:
                self.expect(messages)
                return messages
            query = f"?before={messages[0]['sequence_number']}"


def message(text: str) -> dict[str, str]:
    """The ID outlives an erasure, so it must not contain the marker."""
    return {"username": "ann", "content": text, "client_message_id": text.strip("<>x")}


def metric(nodes: Cluster, node: int, name: str) -> int:
    return int(nodes.call("GET", "/metrics", node=node)[name])


def snapshot_index(nodes: Cluster, node: int) -> int:
    return int(nodes.call("GET", "/cluster", node=node)["snapshot_index"])


def packs(nodes: Cluster, node: int) -> list[Path]:
    return list(nodes.directory.glob(f"node{node}/pack-*"))


def wait_for_packs(nodes: Cluster, room: Room, *members: int) -> None:
    """A node keeps at most half of STATE_LIMIT of history in memory."""
    least = len(room.sent) * MESSAGE_BYTES - STATE_LIMIT // 2
    until(lambda: all(metric(nodes, n, "state_disk_bytes") >= least for n in members), "the packs")


def wait_for_purge(nodes: Cluster, markers: list[bytes], *members: int) -> None:
    def is_erased(node: int) -> bool:
        # The ballast is large, and is never written to.
        files = [f for f in nodes.directory.glob(f"node{node}/*") if f.name != "ballast"]
        try:
            contents = (file.read_bytes() for file in files if not file.is_dir())
            return not any(marker in content for content in contents for marker in markers)
        except FileNotFoundError:
            return False

    until(lambda: all(snapshot_index(nodes, node) for node in members), "the snapshots")
    until(lambda: all(map(is_erased, members)), f"{markers} to leave {nodes.directory}")


def restart(nodes: Cluster) -> None:
    for node in NODES:
        nodes.kill(node)
    nodes.start(*NODES)


def parley(nodes: Cluster, *words: object) -> bytes:
    command = [str(word) for word in (PROGRAMS / "parley", *words)]
    result = subprocess.run(command, env=nodes.environment, capture_output=True, timeout=120)
    assert result.returncode == 0, result.stderr.decode()
    return result.stdout


def test_every_node_serves_three_times_the_state_limit_also_after_a_restart(nodes: Cluster) -> None:
    room = Room(nodes, "tea", 1_300)
    wait_for_packs(nodes, room, *NODES)
    messages = room.read(nodes, 1)
    assert room.read(nodes, 2) == room.read(nodes, 3) == messages
    assert all(metric(nodes, node, "block_loads_total") for node in NODES)
    until(lambda: all(metric(nodes, n, "state_bytes") < STATE_LIMIT for n in NODES), "eviction")

    restart(nodes)
    for node in NODES:
        assert room.read(nodes, node) == messages

    with connect(nodes.url(2).replace("http", "ws"), proxy=None) as chat:
        join = {"room_id": room.id, "username": "ben", "since": 7}
        assert chat_request(chat, "join_room", "join_room_success", **join)["history_complete"]
        missed: list[Any] = []
        while len(missed) < len(messages) - 7:
            event = json.loads(chat.recv(60))
            assert "error" not in event["type"], event
            missed += [event["data"]] if event["type"] == "new_message" else []
    room.expect(missed, since=7)


def test_evicted_messages_are_deduplicated_edited_and_erased(nodes: Cluster) -> None:
    room = Room(nodes, "tea", 600)
    wait_for_packs(nodes, room, *NODES)

    # Each of the messages 1, 40, 80 and 120 is in a block of its own.
    status, reply = settled(nodes, "POST", room.path, message(room.sent[1]))
    assert (status, reply.get("sequence_number")) == (201, 1), reply
    status, reply = settled(nodes, "POST", room.path, message(room.sent[40]) | {"content": "no"})
    assert status == 422, reply
    other = message(room.sent[1]) | {"client_message_id": "other"}
    status, reply = settled(nodes, "POST", room.path, other)
    assert (status, reply.get("sequence_number")) == (201, 601), reply
    room.sent[601] = room.sent[1]

    for node in NODES:
        stored = b"".join(pack.read_bytes() for pack in packs(nodes, node))
        assert all(room.marker(sequence) in stored for sequence in (80, 120))
    wait_for_purge(nodes, room.change(nodes, {80: "edited", 120: None}), *NODES)
    assert all(metric(nodes, node, "block_loads_total") for node in NODES)

    snapshots = [snapshot_index(nodes, node) for node in NODES]
    restart(nodes)
    assert room.read(nodes, 1) == room.read(nodes, 2) == room.read(nodes, 3)
    assert [snapshot_index(nodes, node) for node in NODES] == snapshots
    # After a needless purge at the restart, this one would have to wait for 30 minutes.
    wait_for_purge(nodes, room.change(nodes, {160: None}), *NODES)


def test_deleting_a_room_frees_its_part_of_a_pack(nodes: Cluster) -> None:
    kept, deleted = Room(nodes, "tea", 100), Room(nodes, "coffee", 600)
    wait_for_packs(nodes, deleted, *NODES)
    status, reply = settled(nodes, "DELETE", f"/rooms/{deleted.id}?username=ann")
    assert status in (200, 404), reply
    wait_for_purge(nodes, [b"<coffee "], *NODES)

    def allocated(node: int) -> int:
        return sum(pack.stat().st_blocks * 512 for pack in packs(nodes, node))

    until(lambda: max(map(allocated, NODES)) < 200 * MESSAGE_BYTES, "holes in the packs")
    for node in NODES:
        kept.read(nodes, node)


def test_a_node_that_missed_a_compaction_fetches_the_blocks(nodes: Cluster) -> None:
    nodes.kill(3)
    room = Room(nodes, "tea", 600)
    wait_for_packs(nodes, room, 1, 2)
    wait_for_purge(nodes, room.change(nodes, {1: None}), 1, 2)
    nodes.start(3)
    until(lambda: "snapshot installed" in (nodes.directory / "node3.log").read_text(), "node 3")
    wait_for_packs(nodes, room, 3)
    assert room.read(nodes, 3) == room.read(nodes, 1)
    assert metric(nodes, 3, "block_repairs_total") == 0
    # `parley cluster replace` waits for as long as this grows.
    assert sum(nodes.call("GET", "/cluster", node=node)["blocks_sent"] for node in (1, 2)) > 0


def test_damaged_blocks_are_repaired_and_never_served(nodes: Cluster) -> None:
    room = Room(nodes, "tea", 600)
    wait_for_packs(nodes, room, *NODES)
    [pack] = packs(nodes, 2)
    with pack.open("r+b", buffering=0) as file:
        content = file.read()
        for sequence in (1, 100, 200):
            # The block still decodes, so only its checksum shows the damage.
            file.seek(content.rindex(room.marker(sequence)) + 100)
            file.write(b"y")
    room.read(nodes, 2)
    assert metric(nodes, 2, "block_repairs_total") > 0


def test_backups_and_data_directories_restore_all_history(nodes: Cluster, tmp_path: Path) -> None:
    room = Room(nodes, "tea", 600)
    wait_for_packs(nodes, room, *NODES)
    # Without a snapshot, the history would come from the log.
    wait_for_purge(nodes, room.change(nodes, {1: "edited"}), *NODES)
    newer = Room(nodes, "coffee", 20)
    parley(nodes, "backup", tmp_path / "file", "--timeout", "60s")
    (tmp_path / "piped").write_bytes(parley(nodes, "backup", "-", "--timeout", "60s"))
    leader = nodes.leader()
    # A node may apply an entry before its own write.
    logs = f"node{leader}/log-*"
    until(
        lambda: any(newer.marker(20) in f.read_bytes() for f in nodes.directory.glob(logs)),
        "the leader's log",
    )
    for node in NODES:
        nodes.kill(node)

    for source in (tmp_path / "file", tmp_path / "piped", nodes.directory / f"node{leader}"):
        directory = tmp_path / f"from-{source.name}"
        directory.mkdir()
        for node in NODES:
            options = ["--members", "1,2,3", "--node", node, "--data-dir"]
            parley(nodes, "restore", source, *options, directory / f"node{node}")
        with Cluster(directory, **SETTINGS) as restored:
            room.read(restored, 1)
            newer.read(restored, 1)


def test_history_is_unlimited_without_settings(tmp_path: Path) -> None:
    with Cluster(tmp_path / "cluster") as nodes:
        room = Room(nodes, "tea", 0)
        for first in range(0, 11_000, 250):
            texts = [f"<{number}>".ljust(100, "x") for number in range(first, first + 250)]
            bulk(nodes, [{"method": "POST", "path": room.path, "body": message(t)} for t in texts])
        _, page = settled(nodes, "GET", f"{room.path}?after=0&limit=1")
        assert page["messages"][0]["sequence_number"] == 1
