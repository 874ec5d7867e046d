"""Uploads in one request, their jobs, the caching of downloads, and what tus lacks here."""

import base64
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from test_attachments import BYTES, begin, create_room, send

from cluster import NODES, Cluster, until

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("open"), IMAGE_CACHE_LIFETIME="600") as cluster:
        yield cluster


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    directory = tmp_path_factory.mktemp("closed")
    with Cluster(directory, ACCESS="closed", IMAGE_CACHE_LIFETIME="600") as cluster:
        yield cluster


def post(
    cluster: Cluster, body: bytes, key: str, node: int = 1, length: int = 0
) -> tuple[int, str, str]:
    status, fields, _ = send(
        cluster,
        "",
        "POST",
        "/images",
        body,
        node,
        Upload_Length=str(length or len(body)),
        Content_Type=BYTES,
        Idempotency_Key=key,
    )
    return status, fields["Location"], fields["Upload-Offset"]


def jobs(cluster: Cluster, queue: str) -> list[Any]:
    status, received = cluster.request("POST", f"/queue/{queue}/receive?max=100&ack=auto")
    return [] if status == 404 else [job["message"] for job in received["messages"]]


def test_a_repeated_post_yields_one_image_and_one_job(nodes: Cluster) -> None:
    nodes.call("PUT", "/queue/once/sources/s", {"rooms": "", "events": ["image"]})
    body = os.urandom(300_000)
    with ThreadPoolExecutor() as pool:
        racing = list(pool.map(lambda node: post(nodes, body, "race", node), NODES))
    place = racing[0][1]
    assert {result[:2] for result in racing} == {(201, place)}
    # The attempts may have fenced each other off.
    for node in NODES:
        assert post(nodes, body, "race", node) == (201, place, "300000")
        assert send(nodes, "", "GET", place, node=node)[2] == body
    assert [(job["image_id"], job["length"]) for job in jobs(nodes, "once")] == [
        (place.rpartition("/")[2], 300_000)
    ]
    assert post(nodes, b"other", "race")[0] == 422


def test_a_repeated_post_reports_how_far_the_first_one_came(nodes: Cluster) -> None:
    _, place, offset = post(nodes, b"abc", "part", length=5)
    assert offset == "3"
    assert post(nodes, b"abc", "part", node=2, length=5) == (201, place, "3")
    empty = send(nodes, "", "POST", "/images", Upload_Length="5", Idempotency_Key="part")[1]
    assert (empty["Location"], empty["Upload-Offset"]) == (place, "3")


def patch(cluster: Cluster, place: str, offset: int, body: bytes, **fields: str) -> list[Any]:
    """Returns the status, the offset, and whether the upload expires."""
    fields |= {"Upload_Offset": str(offset), "Content_Type": BYTES}
    status, headers, _ = send(cluster, "", "PATCH", place, body, 1, **fields)
    return [status, headers["Upload-Offset"], "Upload-Expires" in headers]


def chunked(body: bytes) -> bytes:
    return b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)


def test_a_refusal_says_where_the_upload_stands(nodes: Cluster) -> None:
    _, place, _ = post(nodes, b"abc", "refusals", length=5)
    assert patch(nodes, place, 0, b"abc") == [409, "3", True]
    assert patch(nodes, place, 3, b"def") == [400, "3", True]
    assert patch(nodes, place, 3, chunked(b"def"), Transfer_Encoding="chunked") == [400, "3", True]
    checksum = "sha1 " + base64.b64encode(bytes(20)).decode()
    assert patch(nodes, place, 3, b"de", Upload_Checksum=checksum) == [460, "3", True]


def test_bytes_beyond_the_length_are_refused(nodes: Cluster) -> None:
    _, place, _ = post(nodes, b"abc", "beyond")
    assert patch(nodes, place, 3, b"d") == [400, "3", False]
    assert patch(nodes, place, 3, chunked(b"d"), Transfer_Encoding="chunked") == [400, "3", False]
    assert patch(nodes, place, 3, b"") == [204, "3", False]
    assert patch(nodes, place, 0, b"abc") == [409, "3", False]
    fields = {"Content_Type": BYTES, "Transfer_Encoding": "chunked", "Upload_Length": "0"}
    assert send(nodes, "", "POST", "/images", chunked(b"abc"), 1, **fields)[0] == 400


def test_the_404_of_an_unfinished_upload_is_not_cached(nodes: Cluster) -> None:
    _, place, _ = post(nodes, b"abc", "uncached", length=5)
    for method, path in [("GET", place), ("HEAD", "/images/unknown")]:
        status, fields, _ = send(nodes, "", method, path)
        assert (status, fields.get_all("Cache-Control")) == (404, ["no-store"])


def test_an_acknowledged_post_survives_the_death_of_all_nodes(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster:
        body = os.urandom(1_500_000)
        _, place, offset = post(cluster, body, "k")
        for node in NODES:
            cluster.kill(node)
        cluster.start(*NODES)
        assert offset == "1500000"
        assert all(send(cluster, "", "GET", place, node=node)[2] == body for node in NODES)
        assert "Cache-Control" not in send(cluster, "", "GET", place)[1]


def test_only_sources_that_ask_and_may_read_get_uploads(closed: Cluster) -> None:
    def define(queue: str, token: str, rooms: str, *events: str) -> int:
        operator, closed.access = closed.access, token or closed.access
        try:
            body = {"rooms": rooms} | ({"events": events} if events else {})
            return closed.request("PUT", f"/queue/{queue}/sources/s", body)[0]
        finally:
            closed.access = operator

    room = create_room(closed, "shop/1")
    moderator = closed.token("--write", "queue*:", "--read", "moderate*:")
    scanner = closed.token("--write", "queue*:", "--read", "image*:")
    assert define("scan", moderator, "", "image") == 403
    assert define("scan", scanner, "", "image", "attachment") == 403
    assert define("scan", "", "shop/", "image") == 400
    assert [define("scan", token, "", "image") for token in (scanner, scanner)] == [200, 200]
    assert define("scan", moderator, "", "message") == 403
    assert define("shop", moderator, "shop/", "attachment") == 200
    assert define("shop", scanner, "", "image") == 403
    assert define("other", moderator, "other/", "attachment") == define("old", "", "") == 200

    ann = closed.token("--user", "ann", "--write", "*")
    plain, attached = (begin(closed, ann, it)[1].rpartition("/")[2] for it in ("", room))
    begin(closed, ann, room, body=b"hel")
    common = {"source": "s", "username": None, "length": 5, "name": "a.png", "owner": "parley/ann"}
    common |= {"sequence_number": 0, "revision": 0}
    assert jobs(closed, "scan") == [
        common | {"kind": "image", "image_id": plain, "room_id": None, "room_name": None}
    ]
    assert jobs(closed, "shop") == [
        common
        | {"kind": "attachment", "image_id": attached, "room_id": room, "room_name": "shop/1"}
    ]
    assert jobs(closed, "other") == jobs(closed, "old") == []


def test_a_full_queue_gets_a_gap(nodes: Cluster) -> None:
    nodes.call("PUT", "/queue/full/sources/s", {"rooms": "", "events": ["image"], "limit": 1})
    assert [begin(nodes, "")[0] for _ in range(3)] == [201] * 3
    assert jobs(nodes, "full")[0]["kind"] == "image"
    gap = until(lambda: jobs(nodes, "full"), "the gap")[0]
    assert (gap["kind"], gap["skipped"], gap["room_id"]) == ("gap", 2, None)


def test_downloads_have_a_lifetime_and_are_public_only_without_tokens(
    nodes: Cluster, closed: Cluster
) -> None:
    for cluster, scope in ((nodes, "public"), (closed, "private")):
        token = cluster.token("--write", "*", "--for", "10m")
        expected = [f"{scope}, max-age=600, immutable"]
        place = begin(cluster, token)[1]
        tag = send(cluster, token, "GET", place)[1]["ETag"]
        fields: dict[str, Any]
        for fields in ({}, {"Range": "bytes=1-2"}, {"If_None_Match": tag}):
            response = send(cluster, token, "GET", place, **fields)[1]
            assert response.get_all("Cache-Control") == expected
        in_query = send(cluster, "", "GET", f"{place}?access_token={token or 'x'}")[1]
        assert in_query.get_all("Cache-Control") == expected
        for path, caching in [(place, None), ("/images/unknown", "no-store")]:
            refusal = send(cluster, token, "GET", path, Range="bytes=9-")[1]
            assert refusal["Cache-Control"] == caching


def test_damage_after_a_download_is_not_served(nodes: Cluster) -> None:
    # A shorter image would be served from memory.
    body = os.urandom((8 << 20) + 1)
    place = post(nodes, body, "rot")[1]
    image = place.rpartition("/")[2]
    directory = Path(nodes.directory / "node1/images")
    until(lambda: list(directory.glob(f"{image}_*")), "the file")
    assert send(nodes, "", "GET", place)[2] == body
    with (directory / f".{image}.image").open("r+b") as file:
        file.seek(150_000)
        file.write(bytes([body[150_000] ^ 1]))
    assert send(nodes, "", "GET", place, Range="bytes=149990-150010")[2] == body[149_990:150_011]
    until(lambda: (directory / f".{image}.image").read_bytes() == body, "the repair")


@pytest.mark.parametrize(
    ("name", "media_type"),
    [
        ("IMG_0001.HEIC", "image/heic"),
        ("IMG_0002.MOV", "video/quicktime"),
        ("a.m4v", "video/mp4"),
        ("a.opus", "audio/ogg"),
        ("a.aac", "audio/aac"),
        *[(f"a.{it}", "application/octet-stream") for it in ("svg", "xml", "xhtml", "m3u8", "js")],
    ],
)
def test_media_types(nodes: Cluster, name: str, media_type: str) -> None:
    fields = send(nodes, "", "GET", begin(nodes, "", name=name)[1])[1]
    assert fields["Content-Type"] == media_type
    assert fields["Content-Disposition"].startswith("inline") == ("octet" not in media_type)


@pytest.mark.parametrize(
    ("fields", "extension"),
    [
        ({"Upload_Concat": "partial", "Upload_Length": "5"}, b"concatenation"),
        ({"Upload_Concat": "final;/images/a /images/b"}, b"concatenation"),
        ({"Upload_Defer_Length": "1"}, b"creation-defer-length"),
        ({"Trailer": "Upload-Checksum", "Upload_Length": "5"}, b"checksum-trailer"),
    ],
)
def test_a_missing_extension_of_tus_is_refused_by_name(
    nodes: Cluster, fields: dict[str, Any], extension: bytes
) -> None:
    metadata = f"filename {base64.b64encode(b'refused').decode()}"
    status, _, body = send(nodes, "", "POST", "/images", Upload_Metadata=metadata, **fields)
    assert status == 400 and extension in body
    assert "refused" not in str(nodes.call("GET", "/images?unfinished=true"))
