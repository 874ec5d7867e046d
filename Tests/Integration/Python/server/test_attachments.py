"""Images that belong to rooms, the lists of their owners, and the header fields of downloads."""

import base64
import email.message
import email.utils
import http.client
import json

import pytest

from cluster import NODES, Cluster, served, until

pytestmark = pytest.mark.long

BYTES = "application/offset+octet-stream"


def send(
    cluster: Cluster,
    token: str,
    method: str,
    path: str,
    body: bytes | None = None,
    node: int = 1,
    **fields: str,
) -> tuple[int, email.message.Message, bytes]:
    headers = {name.replace("_", "-"): value for name, value in fields.items()}
    headers |= {"Authorization": f"Bearer {token}"} if token else {}

    def once() -> tuple[int, email.message.Message, bytes]:
        connection = http.client.HTTPConnection(cluster.url(node)[7:], timeout=30)
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.headers, response.read()
        finally:
            connection.close()

    def definite() -> tuple[int, email.message.Message, bytes] | None:
        # An attempt that another one has overtaken gets 504 after only a second.
        response = served(f"{method} {path}", once)
        return None if response[0] == 504 and "Idempotency-Key" in headers else response

    return until(definite, f"a definite response to {method} {path}")


def begin(
    cluster: Cluster, token: str, room: str = "", name: str = "a.png", body: bytes = b"hello"
) -> tuple[int, str]:
    """Begins an upload of five bytes with `body`; returns the status and the location."""
    values = {"filename": name} | ({"parley-room": room} if room else {})
    status, fields, _ = send(
        cluster,
        token,
        "POST",
        "/images",
        body,
        Upload_Length="5",
        Content_Type=BYTES,
        Upload_Metadata=",".join(
            f"{key} {base64.b64encode(value.encode()).decode()}" for key, value in values.items()
        ),
    )
    return status, fields["Location"]


def create_room(cluster: Cluster, name: str, users: list[str] | None = None) -> str:
    body = {"room_name": name, "creator_id": "test"}
    private = {"private": True, "users": users} if users else {}
    return str(cluster.call("POST", "/rooms", {**body, **private})["room_id"])


def user_token(cluster: Cluster, user: str) -> str:
    return cluster.token("--user", user, "--write", "own-image*:", "--read", "image-by-id*:")


def test_a_moderator_lists_and_deletes_the_attachments_of_its_rooms(
    closed_cluster: Cluster,
) -> None:
    cluster, ann = closed_cluster, user_token(closed_cluster, "ann")
    own, other = (create_room(cluster, name, users=["ann"]) for name in ("deal/1", "help/1"))
    warden = cluster.token("--user", "warden", "--write", "moderate*:deal/")
    auditor = cluster.token("--user", "auditor", "--read", "moderate*:")
    paths = [begin(cluster, ann, own)[1], begin(cluster, ann, own, body=b"he")[1]]
    kept = [begin(cluster, ann, other)[1], begin(cluster, ann)[1]]

    def listed(token: str, query: str) -> int | list[str]:
        status, _, body = send(cluster, token, "GET", f"/images?{query}", None, 2)
        return (
            [f"/images/{i['id']}" for i in json.loads(body)["images"]] if status == 200 else status
        )

    assert [listed(token, f"room={own}") for token in (warden, auditor)] == [sorted(paths)] * 2
    assert [listed(ann, f"room={own}"), listed(warden, f"room={other}"), listed(warden, "")] == [
        403
    ] * 3
    assert listed(warden, f"room={own}&owner=parley/ann") == 400
    assert send(cluster, auditor, "DELETE", paths[0])[0] == 403
    statuses = [send(cluster, warden, "DELETE", path)[0] for path in paths + paths + kept]
    assert statuses == [204, 204, 404, 404, 403, 403]
    assert listed(warden, f"room={own}") == []


def test_a_token_limits_the_size_of_each_upload(closed_cluster: Cluster) -> None:
    token = closed_cluster.token(
        "--user", "ann", "--write", "own-image*:", "--max-upload-size", "1K"
    )
    fits, large = (
        send(closed_cluster, token, "POST", "/images", Upload_Length=size)
        for size in ("1024", "1025")
    )
    assert (fits[0], large[0], json.loads(large[2])["limit"]) == (201, 413, "upload_size")


def test_the_room_decides_who_uploads_and_downloads(closed_cluster: Cluster) -> None:
    cluster = closed_cluster
    room = create_room(cluster, "ticket/1", users=["ann", "ben"])
    ann, eve = user_token(cluster, "ann"), user_token(cluster, "eve")
    ben = cluster.token("--user", "ben", "--write", "lock:a")
    archive = cluster.token("--user", "archive", "--write", "image*:")
    assert [begin(cluster, token, room)[0] for token in (eve, ben, archive)] == [403] * 3
    assert begin(cluster, ann, "ticket/1")[0] == 400
    assert begin(cluster, ann, room[:24] + "0" * 12)[0] == 404
    _, image = begin(cluster, ann, room)
    _, upload = begin(cluster, ann, room, body=b"he")

    def reads(token: str, node: int) -> list[int]:
        return [
            send(cluster, token, "GET", image, None, node)[0],
            send(cluster, token, "GET", image, None, node, Range="bytes=1-2")[0],
            send(cluster, token, "GET", image, None, node, If_None_Match="*")[0],
            send(cluster, token, "HEAD", image, None, node)[0],
        ]

    def append(token: str, offset: int) -> int:
        fields = {"Upload_Offset": str(offset), "Content_Type": BYTES}
        return send(cluster, token, "PATCH", upload, b"l", 2, **fields)[0]

    for node, token in zip(NODES, (ann, ben, archive), strict=True):
        assert reads(token, node) == [200, 206, 304, 200]
    assert send(cluster, ben, "GET", image)[2] == b"hello"
    assert reads(eve, 2) == [403] * 4
    assert [append(token, 2) for token in (eve, archive, ann)] == [403, 403, 204]

    # The node that has missed the removal is asked as soon as it runs again.
    leader = cluster.leader()
    late = leader % 3 + 1
    cluster.pause(late)
    cluster.call("DELETE", f"/rooms/{room}/users/ann", node=leader)
    cluster.resume(late)
    assert reads(ann, late) == [403] * 4
    assert (append(ann, 3), begin(cluster, ann, room)[0]) == (403, 403)
    assert [send(cluster, ann, "DELETE", path)[0] for path in (image, upload)] == [403, 204]


def test_a_closed_room_is_named_as_the_cause_but_not_to_outsiders(closed_cluster: Cluster) -> None:
    cluster = closed_cluster
    room = create_room(cluster, "closed-ticket", users=["cleo"])
    cleo, eve = user_token(cluster, "cleo"), user_token(cluster, "eve")
    _, upload = begin(cluster, cleo, room, body=b"he")
    cluster.call("POST", f"/rooms/{room}/close")
    metadata = "parley-room " + base64.b64encode(room.encode()).decode()
    for token in (cleo, eve):
        for status, _, body in (
            send(cluster, token, "POST", "/images", Upload_Length="5", Upload_Metadata=metadata),
            send(cluster, token, "PATCH", upload, b"l", Upload_Offset="2", Content_Type=BYTES),
        ):
            assert (status, b"The room is closed" in body) == (403, token == cleo)
    cluster.call("DELETE", upload)


def test_a_backend_lists_all_images_of_a_user(closed_cluster: Cluster) -> None:
    cluster = closed_cluster
    room = create_room(cluster, "ticket/1", users=["ann"])
    ann = user_token(cluster, "ann")
    attached, unfinished = begin(cluster, ann, room)[1], begin(cluster, ann, body=b"")[1]
    begin(cluster, user_token(cluster, "anna"))
    path = "/images?owner=parley%2Fann"
    listed = cluster.call("GET", path, node=2)["images"]
    assert {
        (f"/images/{each['id']}", each["owner"], each["room_id"], each["complete"])
        for each in listed
    } == {(attached, "parley/ann", room, True), (unfinished, "parley/ann", None, False)}
    [upload] = cluster.call("GET", path + "&unfinished=true")["uploads"]
    assert unfinished.endswith(upload["id"])
    assert send(cluster, ann, "GET", path)[0] == 403
    assert cluster.request("GET", "/images?owner=")[0] == 400


def test_deleting_a_room_deletes_its_images(own_cluster: Cluster) -> None:
    cluster = own_cluster
    room = create_room(cluster, "tea")
    paths = [begin(cluster, "", room, body=body)[1] for body in (b"hello", b"he")]
    _, kept = begin(cluster, "", create_room(cluster, "coffee"))
    cluster.call("DELETE", f"/rooms/{room}")
    assert {send(cluster, "", "HEAD", path, None, node)[0] for path in paths for node in NODES} == {
        404
    }
    assert begin(cluster, "", room)[0] == 404
    listed = json.loads(send(cluster, "", "GET", "/images")[2])["images"]
    assert [f"/images/{each['id']}" for each in listed] == [kept]
    until(
        lambda: (
            {file.name for file in cluster.directory.glob("node*/images/.*.image")}
            == {f".{kept.removeprefix('/images/')}.image"}
        ),
        "the files to be removed",
    )


@pytest.mark.parametrize(
    ("file_name", "media_type", "disposition"),
    [
        ("Rechnung 100 €.pdf", "application/pdf", "inline"),
        ('say "hi"; 5%.txt', "text/plain", "inline"),
        ("page.html", "application/octet-stream", "attachment"),
        ("logo.svg", "application/octet-stream", "attachment"),
    ],
)
def test_a_download_has_its_name_and_a_safe_type(
    cluster: Cluster, file_name: str, media_type: str, disposition: str
) -> None:
    _, image = begin(cluster, "", name=file_name)
    _, fields, _ = send(cluster, "", "GET", image, Origin="http://localhost:3000")
    assert fields.get_content_type() == media_type
    assert fields.get_content_disposition() == disposition
    _, name = (fields.get_params(header="Content-Disposition") or [])[-1]
    assert email.utils.collapse_rfc2231_value(name) == file_name
    assert fields["X-Content-Type-Options"] == "nosniff"
    assert "Content-Disposition" in fields["Access-Control-Expose-Headers"]


def test_reads_follow_their_conditions(cluster: Cluster, name: str) -> None:
    image = begin(cluster, "")[1]
    send(cluster, "", "POST", f"/cache/{name}", b'{"data": 1}')
    for method, path in ("GET", f"/cache/{name}"), ("HEAD", image), ("GET", image):
        tag = send(cluster, "", method, path)[1]["ETag"]
        assert send(cluster, "", method, path, If_Match=f'"x", {tag}')[0] == 200
        assert send(cluster, "", method, path, If_Match=f"W/{tag}", If_None_Match=tag)[0] == 412
        assert send(cluster, "", method, path, If_None_Match=f'"x", W/{tag}')[0] == 304
    for known, body in (tag, b"llo"), (f"W/{tag}", b"hello"), ('"x"', b"hello"):
        assert send(cluster, "", "GET", image, Range="bytes=2-", If_Range=known)[2] == body
