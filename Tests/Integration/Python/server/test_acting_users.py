"""Backends that act for users, the claims `no_send` and `no_create`, and the causes of refusals."""

import base64
import contextlib
import datetime
import http.client
import json
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from test_attachments import BYTES, create_room, send
from test_refusals import Caller
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import ClientConnection, connect

from cluster import Cluster, chat_request


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("users"), ACCESS="closed", USER_RATE_LIMIT="10") as nodes:
        yield nodes


@pytest.fixture
def room(nodes: Cluster) -> str:
    return create_room(nodes, uuid.uuid4().hex)


def caller(nodes: Cluster, user: str, *options: str) -> Caller:
    rights = ["--write", "room*:", "--write", "own-image*:"]
    return Caller(nodes, "--issuer", "web", "--user", user, *rights, *options)


@pytest.fixture(scope="module")
def backend(nodes: Cluster) -> Caller:
    return caller(nodes, "shop", "--write", "user*:")


@contextlib.contextmanager
def socket(who: Caller) -> Iterator[ClientConnection]:
    with connect(who.nodes.url(1).replace("http", "ws"), proxy=None, max_queue=None) as chat:
        chat_request(chat, "authenticate", "authenticated", token=who.nodes.access)
        yield chat


def close_reason(chat: ClientConnection) -> str:
    with pytest.raises(ConnectionClosed) as closed:
        [chat.recv(30) for _ in range(9)]
    assert closed.value.rcvd
    assert closed.value.rcvd.code == 4401
    return closed.value.rcvd.reason


def begin(who: Caller, room: str, user: str, key: str = "parley-user") -> tuple[int, Any]:
    """Uploads two of five bytes; returns the status, and the location or the cause."""
    pairs = {"parley-room": room, key: user}
    metadata = ",".join(f"{k} {base64.b64encode(v.encode()).decode()}" for k, v in pairs.items())
    fields = {"Upload_Length": "5", "Content_Type": BYTES, "Upload_Metadata": metadata}
    status, headers, body = send(who.nodes, who.nodes.access, "POST", "/images", b"he", 1, **fields)
    if status != 201:
        # The libraries send a key, which must not change the explanation.
        fields["Idempotency_Key"] = "refused"
        assert send(who.nodes, who.nodes.access, "POST", "/images", b"he", 1, **fields)[2] == body
    assert ("Parley-Owner" in headers) == (status == 201)
    return status, headers["Location"] or json.loads(body).get("cause")


def finish(who: Caller, path: str) -> tuple[int, Any]:
    """Resumes the upload at another node; returns the status and the cause."""
    fields = {"Upload_Offset": "2", "Content_Type": BYTES}
    status, _, body = send(who.nodes, who.nodes.access, "PATCH", path, b"llo", 2, **fields)
    return status, json.loads(body or b"{}").get("cause")


def test_no_send_forbids_only_messages(nodes: Cluster, backend: Caller, room: str) -> None:
    ann, messages = caller(nodes, "ann", "--no-send"), f"/rooms/{room}/messages"
    backend.http(201, f"POST {messages}", {"username": "ann", "content": "checked"})
    for route in f"POST {messages}", f"PATCH {messages}/1":
        assert "no_send" in ann.http(403, route, {"content": "x"})["detail"]
    assert "no_send" in ann.chat("send_message", room_id=room, username="ann", content="x")
    ann.http(202, f"POST /rooms/{room}/signals", {"name": "typing"})
    ann.http(200, f"PUT /rooms/{room}/read", {"sequence_number": 1})
    ann.http(200, f"DELETE {messages}/1")
    assert begin(ann, room, "ann")[0] == 201
    with socket(caller(nodes, "ann")) as chat:
        chat.send(json.dumps({"type": "authenticate", "token": ann.nodes.access}))
        assert close_reason(chat).startswith("authenticate")


def test_a_room_that_others_have_used_takes_a_moderator(nodes: Cluster, backend: Caller) -> None:
    ann, ben = caller(nodes, "ann"), caller(nodes, "ben")
    own, written, attached = (
        ann.http(201, "POST /rooms", {"room_name": uuid.uuid4().hex})["room_id"] for _ in range(3)
    )
    ann.http(201, f"POST /rooms/{own}/messages", {"content": "x"})
    assert begin(backend, own, "ann")[0] == 201
    ann.http(200, f"DELETE /rooms/{own}")
    ben.http(201, f"POST /rooms/{written}/messages", {"content": "x"})
    assert begin(backend, attached, "ben")[0] == 201
    for used in written, attached:
        assert "only a moderator" in ann.http(403, f"DELETE /rooms/{used}")["detail"]
        assert "only a moderator" in ann.chat("delete_room", room_id=used, username="ann")
        backend.http(403, f"DELETE /rooms/{used}?username=ann")
    moderator = caller(nodes, "ann", "--write", "moderate*:")
    moderator.http(200, f"DELETE /rooms/{written}")
    with socket(moderator) as chat:
        chat_request(chat, "delete_room", "delete_room_success", room_id=attached, username="ann")


def test_no_create_forbids_only_creating_and_deleting_rooms(nodes: Cluster, room: str) -> None:
    own = caller(nodes, "ann").http(201, "POST /rooms", {"room_name": uuid.uuid4().hex})["room_id"]
    ann = caller(nodes, "ann", "--no-create")
    assert "no_create" in ann.http(403, "POST /rooms", {"room_name": "new"})["detail"]
    assert "no_create" in ann.http(403, f"DELETE /rooms/{own}")["detail"]
    assert "no_create" in ann.chat("create_room", room_name="new", creator_id="ann")
    assert "no_create" in ann.chat("delete_room", room_id=own, username="ann")
    ann.http(201, f"POST /rooms/{room}/messages", {"content": "x"})
    ann.http(202, f"POST /rooms/{room}/signals", {"name": "typing"})
    ann.http(200, f"DELETE /rooms/{room}/messages/1")


def test_a_restricted_user_learns_why_but_not_by_whom(nodes: Cluster, room: str) -> None:
    dan, path = caller(nodes, "dan"), f"/rooms/{room}"
    name = dan.http(200, f"GET {path}")["room_name"]
    moderator = caller(nodes, "mod-7", "--write", "moderate*:")
    order = f"PUT {path}/restrictions/dan?restriction=%s&duration=600"
    assert moderator.http(200, order % "muted", {"reason": "rude"})["restricted_by"] == "mod-7"
    seen = [
        dan.http(200, f"GET {path}"),
        dan.http(403, f"POST {path}/messages", {"content": "x"}),
    ]
    moderator.http(200, order % "banned", {"reason": "rude"})
    seen.append(dan.http(403, f"GET {path}"))
    texts = [json.dumps(each) for each in seen] + [
        dan.chat("join_room", room_id=room, username="dan"),
        dan.chat("discover_rooms", name=name, username="dan"),
    ]
    for text in texts:
        assert '"rude"' in text
        assert "restricted_until" in text
        assert "mod-7" not in text


def test_lists_mark_the_users_whom_the_callers_issuer_has_revoked(nodes: Cluster) -> None:
    shop = caller(nodes, "shop", "--write", "moderate*:", "--write", "user*:")
    creation = {"room_name": uuid.uuid4().hex, "private": True, "users": ["fay", "gus"]}
    path = "/rooms/" + shop.http(201, "POST /rooms", creation)["room_id"]

    def marks(who: Caller) -> list[Any]:
        return [
            who.http(200, f"GET {path}/users").get("revoked"),
            [
                each.get("revoked")
                for each in who.http(200, f"GET {path}/subscribers")["subscribers"]
            ],
            who.http(200, "GET /users/fay/badge").get("revoked"),
        ]

    nodes.call("POST", "/access/revoked/web%2Ffay")
    assert marks(shop) == [["fay"], [True, None], True]
    assert marks(Caller(nodes)) == [None, [None, None], None]
    nodes.call("DELETE", "/access/revoked/web%2Ffay")
    assert marks(shop) == [None, [None, None], None]


def test_nothing_is_written_for_a_revoked_user(nodes: Cluster, backend: Caller, room: str) -> None:
    messages, body = f"/rooms/{room}/messages", {"username": "eve", "content": "x"}
    nodes.call("POST", "/access/revoked/web%2Feve?issued_before=now")
    backend.http(201, f"POST {messages}", body)
    upload = begin(backend, room, "eve")[1]
    nodes.call("POST", "/access/revoked/web%2Feve")
    batch = {"operations": [{"method": "POST", "path": messages, "body": body}]}
    assert backend.http(403, f"POST {messages}", body)["cause"] == "revoked"
    assert backend.http(403, "POST /batch", batch)["cause"] == "revoked"
    assert backend.http(200, "POST /bulk", batch)["responses"][0]["body"]["cause"] == "revoked"
    assert '"cause":"revoked"' in backend.chat("send_message", room_id=room, **body)
    assert begin(backend, room, "eve") == finish(backend, upload) == (403, "revoked")
    backend.http(200, f"GET {messages}?username=eve")
    backend.http(200, f"DELETE {messages}/1?username=eve")
    backend.http(204, f"DELETE {upload}")


def test_a_user_owns_what_a_backend_uploads(nodes: Cluster, backend: Caller, room: str) -> None:
    ben, other = caller(nodes, "ben"), caller(nodes, "cat")
    assert begin(other, room, "ben") == (403, None)
    assert begin(backend, room, "") == begin(backend, room, "zo\ufffd") == (400, None)
    upload = begin(backend, room, "ben", key="parleyUser")[1]
    assert send(nodes, backend.nodes.access, "HEAD", upload)[1]["Upload-Offset"] == "2"
    assert finish(other, upload) == (403, None)
    for restriction in "muted", "banned":
        nodes.call("PUT", f"/rooms/{room}/restrictions/ben?restriction={restriction}")
        for who in backend, ben:
            assert begin(who, room, "ben") == finish(who, upload) == (403, restriction)
    assert begin(Caller(nodes), room, "ben") == (403, "banned")
    assert ben.http(403, f"GET {upload}")["cause"] == "banned"
    nodes.call("DELETE", f"/rooms/{room}/restrictions/ben")
    assert finish(backend, upload) == (204, None)
    [image] = nodes.call("GET", "/images?owner=web/ben")["images"]
    assert image["complete"]
    assert datetime.datetime.fromisoformat(image["uploaded_at"]).year > 2000
    ben.http(204, f"DELETE {upload}")


def test_the_rate_is_limited_for_each_user(backend: Caller, room: str) -> None:
    with socket(backend) as chat:
        for _ in range(500):
            signal = {"to_user": "ann", "username": "flood", "name": "x"}
            chat.send(json.dumps({"type": "signal", "data": signal}))
        assert json.loads(chat.recv(30))["data"]["limit"] == "user_rate"
        backend.http(201, f"POST /rooms/{room}/messages", {"username": "dan", "content": "x"})


def test_a_revocation_is_named_on_open_connections(nodes: Cluster) -> None:
    fay = caller(nodes, "fay", "--write", "*")
    fields = {"Authorization": f"Bearer {fay.nodes.access}"}
    kept = http.client.HTTPConnection(nodes.url(1)[7:], timeout=30)
    with contextlib.closing(kept), socket(fay) as chat:
        kept.request("POST", "/queue/empty/receive?wait=50", headers=fields)
        nodes.call("POST", "/access/revoked/web%2Ffay")
        assert json.load(kept.getresponse())["cause"] == "revoked"
        for path in "/rooms", "/metrics", "/cache/a", "/images/a":
            kept.request("GET", path, headers=fields)
            assert json.load(kept.getresponse()) == fay.http(401, f"GET {path}")
        assert close_reason(chat).startswith("revoked:")
    assert '"cause":"revoked"' in fay.chat("authenticate", token=fay.nodes.access)
