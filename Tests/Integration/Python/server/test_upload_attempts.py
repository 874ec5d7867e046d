"""Late or different bytes never replace those that were acknowledged, nor mix with them."""

import base64
import fcntl
import hashlib
import http.client
import json
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from test_attachments import BYTES, send
from test_uploads import post

from cluster import NODES, Cluster, served, until

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    directory = tmp_path_factory.mktemp("shared")
    with Cluster(directory, SHARED_DIR=str(directory / "images")) as cluster:
        yield cluster


def checksum(body: bytes) -> str:
    return "sha1 " + base64.b64encode(hashlib.sha1(body).digest()).decode()


def begin(nodes: Cluster, length: int) -> str:
    return send(nodes, "", "POST", "/images", Upload_Length=str(length))[1]["Location"]


def file(nodes: Cluster, place: str) -> Path:
    return nodes.directory / f"images/.{place.rpartition('/')[2]}.image"


def connected(nodes: Cluster, node: int) -> list[str]:
    return list(json.loads(send(nodes, "", "GET", "/cluster", node=node)[2])["connected"])


def patch(nodes: Cluster, node: int, place: str, body: bytes, intended: bytes) -> int:
    """Sends the checksum of `intended`."""
    return served(place, lambda: (patch_once(nodes, node, place, body, intended),))[0]


def patch_once(nodes: Cluster, node: int, place: str, body: bytes, intended: bytes) -> int:
    fields = {"Upload-Offset": "0", "Content-Type": BYTES, "Upload-Checksum": checksum(intended)}
    connection = http.client.HTTPConnection(nodes.url(node)[7:], timeout=60)
    try:
        connection.request("PATCH", place, body, fields)
        return connection.getresponse().status
    finally:
        connection.close()


@pytest.mark.parametrize("length", [5_000, 2_500_000])
@pytest.mark.parametrize("has_checksum", [False, True])
def test_a_repeated_post_with_other_bytes_is_refused(
    nodes: Cluster, length: int, has_checksum: bool
) -> None:
    def attempt(body: bytes, node: int, intended: bytes = b"") -> tuple[int, str]:
        fields = {"Upload_Checksum": checksum(intended or body)} if has_checksum else {}
        fields |= {"Upload_Length": str(length), "Idempotency_Key": f"{length}-{has_checksum}"}
        status, got, _ = send(
            nodes, "", "POST", "/images", body, node, Content_Type=BYTES, **fields
        )
        return status, got["Location"]

    first = os.urandom(length)
    second = first[:-1] + bytes([first[-1] ^ 1])
    place = attempt(first, 1)[1]
    assert attempt(second, 2)[0] == 422
    assert attempt(first, 3) == (201, place)
    if has_checksum:
        assert attempt(first, 2, intended=second)[0] == 460
    assert send(nodes, "", "GET", place)[2] == first


def test_a_repeated_post_continues_only_its_own_file(nodes: Cluster) -> None:
    place = post(nodes, b"abc", "begun", length=5)[1]
    for other in (b"xbcde", b"abx", b"ab"):
        assert post(nodes, other, "begun", node=2, length=5)[0] == 422
    assert post(nodes, b"abcde", "begun", node=3) == (201, place, "5")
    assert send(nodes, "", "GET", place)[2] == b"abcde"


def test_a_shorter_repetition_is_told_how_to_continue(nodes: Cluster) -> None:
    place = post(nodes, b"abc", "shorter", length=5)[1]
    fields = {"Upload_Length": "5", "Idempotency_Key": "shorter", "Content_Type": BYTES}
    status, _, body = send(nodes, "", "POST", "/images", b"ab", 2, **fields)
    assert status == 422 and b"or fewer" in body and b"without a body" in body
    assert post(nodes, b"", "shorter", length=5) == (201, place, "3")


def test_a_repeated_post_gets_no_path_to_a_deleted_image(nodes: Cluster) -> None:
    place = post(nodes, b"abc", "deleted")[1]
    assert send(nodes, "", "DELETE", place)[0] == 204
    status, location, _ = post(nodes, b"abc", "deleted", node=2)
    assert status == 404 and not location


def test_of_concurrent_posts_with_different_bytes_one_succeeds(nodes: Cluster) -> None:
    bodies = {node: os.urandom(300_000) for node in NODES}
    with ThreadPoolExecutor() as pool:
        results = dict(pool.map(lambda n: (n, post(nodes, bodies[n], "race", n)), NODES))
    assert sorted(result[0] for result in results.values()) == [201, 422, 422]
    winner = next(node for node in NODES if results[node][0] == 201)
    assert send(nodes, "", "GET", results[winner][1])[2] == bodies[winner]


def test_a_paused_node_does_not_overwrite_a_shared_file(nodes: Cluster) -> None:
    body, leader = os.urandom(20_000), nodes.leader()
    late = next(node for node in NODES if node != leader)
    place = begin(nodes, len(body))
    damaged = bytes([body[0] ^ 1]) + body[1:]
    nodes.pause(late)
    try:
        assert patch(nodes, leader, place, damaged, body) == 460
        # Only the damaged piece is then left in the paused node's socket.
        until(lambda: f"node{late}" not in connected(nodes, leader), "the link to time out")
        assert patch(nodes, leader, place, body, body) == 204
    finally:
        nodes.resume(late)
    until(lambda: nodes.is_ready(late), "the node")
    until(lambda: not nodes.call("GET", "/cluster")["missing_images"], "all holders")
    assert file(nodes, place).read_bytes() == body


def test_nothing_is_acknowledged_while_an_older_write_is_in_progress(nodes: Cluster) -> None:
    place = begin(nodes, 5)
    assert patch(nodes, 1, place, b"jello", b"hello") == 460
    until(lambda: file(nodes, place).exists() and file(nodes, place).read_bytes(), "the piece")
    with file(nodes, place).open("rb") as paused_writer:
        fcntl.lockf(paused_writer, fcntl.LOCK_SH, 5)
        assert patch_once(nodes, 2, place, b"hello", b"hello") == 503
        assert post(nodes, b"other", "meanwhile")[0] == 201
    assert patch(nodes, 2, place, b"hello", b"hello") == 204
    assert send(nodes, "", "GET", place)[2] == b"hello"
