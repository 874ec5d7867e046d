"""Queues that are larger than STATE_LIMIT, so that most bodies and results are only in packs."""

import contextlib
import subprocess
from pathlib import Path
from typing import Any

import pytest

from cluster import NODES, Cluster, until
from ports import free_ports
from test_history import (
    MESSAGE_BYTES,
    SETTINGS,
    STATE_LIMIT,
    Room,
    bulk,
    metric,
    packs,
    parley,
    restart,
    settled,
    wait_for_purge,
)

pytestmark = pytest.mark.long

JOB_BYTES = 20_000
#: Three times STATE_LIMIT.
COUNT = 320


def text(number: int) -> str:
    return f"<job {number}>".ljust(JOB_BYTES, "x")


def send(nodes: Cluster, *members: int, query: str = "") -> dict[str, Any]:
    """Fills a queue, and waits until the members have evicted most of it. Returns bodies by ID."""
    sent: dict[str, Any] = {}
    for first in range(0, COUNT, 8):
        bodies = {n: {"data": text(n)} for n in range(first, first + 8)}
        sends = [
            {"method": "POST", "path": f"/queue/a?dedup={n}{query}", "body": body}
            for n, body in bodies.items()
        ]
        sent |= dict(zip([r["id"] for r in bulk(nodes, sends)], bodies.values(), strict=True))
    least = COUNT * JOB_BYTES - STATE_LIMIT
    until(lambda: all(metric(nodes, n, "state_disk_bytes") > least for n in members), "the packs")
    return sent


def receive(nodes: Cluster, node: int, query: str = "") -> list[Any]:
    status, reply = nodes.request("GET", f"/queue/a?max=8{query}", node=node)
    assert status in (200, 404), reply
    return list(reply.get("messages", []))


def drain(nodes: Cluster, node: int) -> dict[str, Any]:
    received: dict[str, Any] = {}
    while jobs := receive(nodes, node, "&ack=auto"):
        received |= {job["id"]: job["message"] for job in jobs}
    return received


def snapshot(nodes: Cluster, *members: int) -> None:
    """An erasure makes each node take a snapshot and compact its log."""
    wait_for_purge(nodes, Room(nodes, "tea", 1).change(nodes, {1: None}), *members)


def test_a_backlog_and_its_results_survive_a_restart_and_are_freed(tmp_path: Path) -> None:
    with Cluster(tmp_path, **SETTINGS) as nodes:
        sent = send(nodes, *NODES, query="&keep=3600&limit=2000000")
        restart(nodes)
        for index in range(0, COUNT, 8):
            for job in receive(nodes, 1 + index % 3):
                assert job["message"] == sent[job["id"]]
                result = {"receipt": job["receipt"], "result": [job["message"]]}
                nodes.call("POST", "/queue/a/ack", result)
                # A node drops results while its disk is behind.
                until(lambda: metric(nodes, 1, "state_bytes") < STATE_LIMIT * 3 // 4, "eviction")
        for number, body in list(sent.items())[::16]:
            for query in ("", "?wait=1", "?consistency=stale"):
                job = nodes.call("GET", f"/queue/a/messages/{number}{query}", node=2)
                assert (job["message"], job["result"]) == (body, [body])
        assert all(metric(nodes, node, "block_loads_total") for node in NODES)

        status, reply = settled(nodes, "DELETE", "/queue/a")
        assert status == 200, reply
        snapshot(nodes, *NODES)
        until(lambda: not any(packs(nodes, node) for node in NODES), "the packs to be deleted")


def test_a_returning_node_fetches_the_jobs_and_repairs_damaged_ones(tmp_path: Path) -> None:
    with Cluster(tmp_path, **SETTINGS) as nodes:
        nodes.kill(3)
        sent = send(nodes, 1, 2)
        snapshot(nodes, 1, 2)
        nodes.start(3)
        until(lambda: "snapshot installed" in (tmp_path / "node3.log").read_text(), "node 3")
        [pack] = packs(nodes, 3)
        with pack.open("r+b", buffering=0) as file:
            file.seek(file.read().index(b"<job 100>") + 100)
            file.write(b"y")
        assert drain(nodes, 3) == sent
        assert metric(nodes, 3, "block_repairs_total") == 1


def test_a_backup_restores_the_backlog_and_redis_gets_a_copy(tmp_path: Path) -> None:
    with Cluster(tmp_path / "old", **SETTINGS) as nodes:
        sent = send(nodes, *NODES)
        snapshot(nodes, *NODES)
        parley(nodes, "backup", tmp_path / "file", "--timeout", "60s")
    (tmp_path / "new").mkdir()
    for node in NODES:
        options = ["--members", "1,2,3", "--node", node, "--data-dir", tmp_path / f"new/node{node}"]
        parley(nodes, "restore", tmp_path / "file", *options)
    [port] = map(str, free_ports(1))

    def copied() -> list[bytes]:
        command = ["redis-cli", "-p", port, "LRANGE", "a", "0", "-1"]
        return subprocess.run(command, capture_output=True, timeout=60).stdout.splitlines()

    server = ["redis-server", "--port", port, "--bind", "127.0.0.1", "--save", ""]
    with subprocess.Popen(server, cwd=tmp_path, stdout=subprocess.DEVNULL) as redis:
        try:
            settings = {**SETTINGS, "REDIS_HOST": "127.0.0.1", "REDIS_PORT": port}
            with Cluster(tmp_path / "new", **settings) as restored:
                expected = [f'{{"data":"{text(n)}"}}'.encode() for n in range(COUNT)]
                until(lambda: len(copied()) == COUNT, "the copy")
                assert sorted(body.replace(b": ", b":") for body in copied()) == sorted(expected)
                assert drain(restored, 2) == sent
        finally:
            redis.kill()


def test_packs_that_cluster_version_16_wrote_can_be_read(tmp_path: Path) -> None:
    # The archive has the result of Room(nodes, "news", 600), send and snapshot.
    archive = Path(__file__).with_name("packs-16.tgz")
    subprocess.run(["tar", "-xzf", archive, "-C", tmp_path], check=True)
    with contextlib.ExitStack() as stack:
        nodes = stack.push(Cluster(tmp_path, **SETTINGS))
        nodes.start(*NODES)
        assert [job["data"] for job in drain(nodes, 1).values()] == list(map(text, range(COUNT)))
        messages = [f"<news {number}>".ljust(MESSAGE_BYTES, "x") for number in range(600)]
        assert sorted(nodes.history("news")) == sorted(messages)
        assert metric(nodes, 1, "block_loads_total") > 0
