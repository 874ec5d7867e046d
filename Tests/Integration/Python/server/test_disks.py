"""Three closed nodes on small file systems of different sizes. Mounting them needs root.

`make trial KIND=isolation` uses larger ones, and also ext4 on loop devices.
"""

import contextlib
import errno
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from findings import assert_finding
from test_isolation import FULL_SIZE, Caller, token

from cluster import NODES, PROGRAMS, Cluster, until

pytestmark = pytest.mark.long

#: The data that fits on the smallest disk must exceed the margin and headroom of the largest.
MEGABYTES = (160, 64, 96) if FULL_SIZE else (24, 8, 12)
PADDING = "x" * (150_000 if FULL_SIZE else 30_000)
TUS = {"Tus_Resumable": "1.0.0"}


@contextlib.contextmanager
def mounted(path: Path, kind: str, megabytes: int) -> Iterator[None]:
    path.mkdir()
    source = ["-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs"]
    image = path.with_suffix(".img")
    if kind == "ext4":
        command = ["mkfs.ext4", "-q", "-b", "4096", str(image), f"{megabytes}M"]
        subprocess.run(command, check=True, capture_output=True)
        source = ["-o", "loop", str(image)]
    result = subprocess.run(["mount", *source, path], capture_output=True, text=True, check=False)
    if result.returncode:
        pytest.skip(f"cannot mount {kind}: {result.stderr}")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)
        image.unlink(missing_ok=True)


@pytest.fixture(params=["tmpfs", "ext4"] if FULL_SIZE else ["tmpfs"])
def nodes(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        for node, megabytes in zip(NODES, MEGABYTES, strict=True):
            stack.enter_context(mounted(tmp_path / f"node{node}", request.param, megabytes))
        cluster = stack.enter_context(Cluster(tmp_path, ACCESS="closed"))
        yield cluster
        until(lambda: all(map(cluster.is_ready, NODES)), "all nodes to be ready")


def parley(cluster: Cluster, *words: str, check: bool = True) -> str:
    result = subprocess.run(
        [PROGRAMS / "parley", *words, *(["--timeout", "60s"] if check else [])],
        env=cluster.environment,
        capture_output=True,
        text=True,
        check=False,
    )
    assert not check or result.returncode == 0, result.stderr
    return result.stdout


def settled(request: Callable[[], tuple[int, Any]]) -> tuple[int, Any]:
    """Repeats a request for as long as it fails temporarily."""

    def attempt() -> tuple[int, Any] | None:
        response = request()
        return None if response[0] in (423, 429, 503, 504) else response

    return until(attempt, "a final response")


def fill(cluster: Cluster, scope: str, add: Callable[[Caller], tuple[int, Any]]) -> list[Any]:
    """One user adds data through all nodes until that is refused. Returns the acknowledgments."""
    access = token(cluster, "ann", scope)

    def work(node: int) -> list[Any]:
        ann, replies = Caller(cluster, node, access), []
        while (response := settled(lambda: add(ann)))[0] != 507:
            assert response[0] < 300, response
            replies.append(response[1])
        return replies

    with ThreadPoolExecutor(6) as pool:
        replies = [reply for part in pool.map(work, NODES * 2) for reply in part]
    print(f"\n{scope}: 507 after {len(replies)} writes")
    assert replies
    for node in NODES:
        assert "disk full" not in (cluster.directory / f"node{node}.log").read_text()
    return replies


def send_job(caller: Caller) -> tuple[int, Any]:
    return caller.request("POST", "/queue/reports", {"text": PADDING})


def restart(cluster: Cluster) -> None:
    for node in NODES:
        # This fails if the node has exited by itself.
        cluster.request("GET", "/health", node=node)
        cluster.kill(node)
    cluster.start(*NODES, wait=False)

    def serves() -> bool:
        with contextlib.suppress(OSError):
            return all(cluster.request("GET", "/queues", node=node)[0] == 200 for node in NODES)
        return False

    until(serves, "the nodes to restart")


def read(cluster: Cluster, path: str) -> Any:
    """Reads from the node with the smallest disk."""
    status, reply = settled(lambda: cluster.request("GET", path, node=2))
    assert status == 200, reply
    return reply


def disk_pools(cluster: Cluster) -> str:
    reports = [cluster.request("GET", "/metrics", node=node)[1]["pools"] for node in NODES]
    return str([pool for pools in reports for pool in pools if pool["name"] == "disk"])


def expect_writes(cluster: Cluster, *nodes: int) -> None:
    """Together these writes are too large for the reserve of a full cluster."""
    for node in nodes * 3:
        caller = Caller(cluster, node, cluster.access)
        end = time.monotonic() + 60
        while (response := settled(lambda: send_job(caller)))[0] != 200:  # noqa: B023
            assert time.monotonic() < end, f"{response} {disk_pools(cluster)}"


def expect_modest_write(cluster: Cluster) -> None:
    ben = Caller(cluster, 1, token(cluster, "ben", "queue:ben"))
    status, reply = settled(lambda: ben.request("POST", "/queue/ben", {}))
    assert status == 200, reply


def fill_with_foreign_file(cluster: Cluster, *nodes: int) -> None:
    """Takes all free space, and what the nodes free in response, until they report it."""

    def is_reported(node: int) -> bool:
        with (cluster.directory / f"node{node}/foreign").open("ab", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 16))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
        findings = cluster.call("GET", "/cluster", node=node)["findings"]
        return any(each["name"] == "disk_full" and each["active"] for each in findings)

    until(lambda: sum(map(is_reported, nodes)) == len(nodes), "the nodes to report full disks")


def test_jobs_are_refused_before_the_smallest_disk_is_full(nodes: Cluster) -> None:
    jobs = fill(nodes, "queue:reports", send_job)
    assert len(jobs) * len(PADDING) > (min(MEGABYTES) << 20) / 6
    ann = Caller(nodes, 2, token(nodes, "ann", "queue:reports"))

    def warnings() -> list[str]:
        # Jobs need less space once they are in packs, so the first refusal may come early.
        while (response := settled(lambda: send_job(ann)))[0] == 200:
            jobs.append(response[1])
        report = parley(nodes, "doctor", check=False)
        return [line for line in report.splitlines() if "the pool disk" in line]

    [line] = until(warnings, "the warning about the disk")
    expect_modest_write(nodes)
    assert "at node2; web/ann holds the most" in line
    restart(nodes)
    for job in jobs:
        assert read(nodes, f"/queue/reports/messages/{job['id']}")["message"] == {"text": PADDING}
    parley(nodes, "queue", "purge", "reports")
    expect_writes(nodes, *NODES)


def test_chat_is_refused_before_the_smallest_disk_is_full(nodes: Cluster) -> None:
    settled(lambda: nodes.request("POST", "/rooms", {"room_name": "news", "creator_id": "test"}))
    room, *columns = parley(nodes, "room", "list").splitlines()[1].split()
    assert columns == ["news", "test", "0"]
    path, message = f"/rooms/{room}/messages", {"content": "\N{TEACUP WITHOUT HANDLE}" * 4_000}
    sent = fill(nodes, "room:news", lambda ann: ann.request("POST", path, message))
    restart(nodes)
    for each in sent:
        [found] = read(nodes, f"{path}?after={each['sequence_number'] - 1}&limit=1")["messages"]
        assert (found["message_id"], found["content"]) == (each["message_id"], message["content"])
    parley(nodes, "room", "delete", room)
    expect_writes(nodes, *NODES)


def test_uploads_fill_only_their_share_and_leave_room_for_others(nodes: Cluster) -> None:
    image = os.urandom(min(MEGABYTES) << 16)
    # Most get their space as their bytes arrive, and the log may have taken some of it by then.
    refused: set[str] = set()

    def begin(ann: Caller) -> tuple[int, Any]:
        return ann.request("POST", "/images", Upload_Length=str(len(image)), **TUS)

    def finish(name: str) -> None:
        caller = Caller(nodes, 1, nodes.access)
        caller.connection.request(
            "HEAD", f"/images/{name}", headers={"Authorization": f"Bearer {nodes.access}"}
        )
        with caller.connection.getresponse() as response:
            offset = response.getheader("Upload-Offset", "0")
        fields = {"Upload_Offset": offset, "Content_Type": "application/offset+octet-stream", **TUS}
        with contextlib.suppress(ConnectionError):
            status, reply = caller.request(
                "PATCH", f"/images/{name}", image[int(offset) :], **fields
            )
            if status == 507:
                assert "space for images" in reply["detail"]
                refused.add(name)
                parley(nodes, "images", "delete-image", name)

    def unfinished() -> list[str]:
        return [upload["id"] for upload in read(nodes, "/images?unfinished=true")["uploads"]]

    def finish_all() -> bool:
        for name in unfinished():
            finish(name)
        return not unfinished()

    assert len(fill(nodes, "own-image*:", begin)) >= 8
    names = unfinished()
    until(finish_all, "the uploads to finish")
    assert len(refused) < len(names) / 2
    expect_modest_write(nodes)
    restart(nodes)
    for name in set(names) - refused:
        assert read(nodes, f"/images/{name}") == image
        parley(nodes, "images", "delete-image", name)
    until(lambda: begin(Caller(nodes, 3, nodes.access))[0] == 201, "uploads to resume")
    expect_writes(nodes, *NODES)


def test_data_can_be_deleted_after_another_program_has_filled_all_disks(nodes: Cluster) -> None:
    jobs = fill(nodes, "queue:reports", send_job)

    def has_ballast(node: int) -> bool:
        directory = nodes.directory / f"node{node}"
        for_log = min(shutil.disk_usage(directory).total // 16, 4 << 20)
        state_bytes = int(nodes.call("GET", "/metrics", node=node)["state_bytes"])
        return (directory / "ballast").stat().st_size >= for_log + state_bytes

    # A node that is behind would have no room left for the jobs that it lacks.
    for node in NODES:
        nodes.call("GET", "/queues", node=node)
    until(lambda: all(map(has_ballast, NODES)), "the ballast to cover a snapshot")
    fill_with_foreign_file(nodes, *NODES)
    restart(nodes)
    # Otherwise a load balancer would have no node for the deletions.
    until(lambda: all(map(nodes.is_ready, NODES)), "the full nodes to be ready")
    assert settled(lambda: send_job(Caller(nodes, 1, nodes.access)))[0] == 507
    assert read(nodes, "/queue/reports/stats")["depth"] >= len(jobs)
    parley(nodes, "backup", str(nodes.directory / "backup"))
    receipt = parley(nodes, "queue", "receive", "reports").split()[0]
    parley(nodes, "queue", "ack", "reports", receipt)
    parley(nodes, "queue", "purge", "reports")
    expect_writes(nodes, *NODES)


def test_the_others_continue_while_another_program_fills_one_disk(nodes: Cluster) -> None:
    full = nodes.leader()
    fill_with_foreign_file(nodes, full)
    for _ in range(4):
        expect_writes(nodes, *(node for node in NODES if node != full))
    assert not nodes.is_ready(full)
    assert_finding(nodes, "disk_full", "warning", node=full)
    (nodes.directory / f"node{full}/foreign").unlink()
    expect_writes(nodes, full)


def test_a_program_that_keeps_writing_does_not_get_the_ballast(nodes: Cluster) -> None:
    fill_with_foreign_file(nodes, 1)
    foreign, done = nodes.directory / "node1/foreign", threading.Event()

    def keep_writing() -> None:
        with foreign.open("ab", buffering=0) as file:
            while not done.wait(0.001):
                with contextlib.suppress(OSError):
                    file.write(bytes(1 << 16))

    writer = threading.Thread(target=keep_writing)
    writer.start()
    try:
        for _ in range(16):
            assert settled(lambda: send_job(Caller(nodes, 1, nodes.access)))[0] == 200
    finally:
        done.set()
        writer.join()
        foreign.unlink()
    assert "space is used up" not in (nodes.directory / "node1.log").read_text()


def test_overwriting_does_not_fill_the_disks(nodes: Cluster) -> None:
    def work(node: int) -> None:
        caller = Caller(nodes, node, nodes.access)
        for _ in range((min(MEGABYTES) << 20) // len(PADDING) // 4):
            status, reply = settled(lambda: caller.request("POST", "/cache/a", {"data": PADDING}))
            assert status == 200, reply

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(work, NODES * 2))
    assert "disk full" not in (nodes.directory / "node2.log").read_text()


def test_the_doctor_suggests_a_restore_when_a_majority_is_gone(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster:
        cluster.kill(1)
        cluster.kill(3)
        until(lambda: not cluster.request("GET", "/cluster")[1]["connected"], "the links to close")
        assert "parley restore" in " ".join(parley(cluster, "doctor", check=False).split())
