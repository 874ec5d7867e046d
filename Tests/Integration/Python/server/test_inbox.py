"""Roles, closed rooms, the inbox and read positions, without a library."""

import contextlib
import copy
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import ClientConnection, connect

from cluster import NODES, Cluster, chat_request, until


@pytest.fixture(scope="module")
def backend(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


def user(backend: Cluster, name: str, *options: str) -> Cluster:
    nodes = copy.copy(backend)
    nodes.access = backend.token("--user", name, "--write", f"user:{name}", *options)
    return nodes


def create(nodes: Cluster, name: str, *users: str) -> str:
    body = {"room_name": name, "creator_id": "ann", "private": bool(users), "users": users}
    return str(nodes.call("POST", "/rooms", body)["room_id"])


@contextlib.contextmanager
def socket(nodes: Cluster, node: int) -> Iterator[ClientConnection]:
    with connect(nodes.url(node).replace("http", "ws"), proxy=None) as chat:
        chat_request(chat, "authenticate", "authenticated", token=nodes.access)
        yield chat


def error(chat: ClientConnection, kind: str, **data: object) -> Any:
    chat.send(json.dumps({"type": kind, "data": data}))
    while "error_code" not in (reply := json.loads(chat.recv(30))["data"]):
        pass
    return reply


def test_a_role_holds_on_every_transport(backend: Cluster, name: str) -> None:
    room, ann = create(backend, name, "ann", "ben"), user(backend, "ann")
    path, first = f"/rooms/{room}", {"content": "a", "client_message_id": "k"}
    sent = ann.call("POST", f"{path}/messages", first)
    assert backend.request("PUT", f"{path}/users/ann?role=owner")[0] == 400
    assert backend.call("PUT", f"{path}/users/ann", {"role": "poster"})["role"] == "poster"
    assert ann.request("PUT", f"{path}/users/ann?role=editor")[0] == 403
    ann.call("POST", f"{path}/messages", {"content": "b"})
    for method, target in [("PATCH", "/messages/1"), ("DELETE", "/messages/1"), ("DELETE", "")]:
        body = {"content": "c"} if method == "PATCH" else None
        status, problem = ann.request(method, path + target, body)
        assert status == 403 and "poster" in problem["detail"]
    with socket(ann, 2) as chat:
        me = {"room_id": room, "username": "ann"}
        chat_request(chat, "join_room", "join_room_success", **me)
        backend.call("PUT", f"{path}/users/ann?role=reader")
        backend.call("PUT", f"{path}/users/ann")
        for kind, more in [("send_message", {"content": "c"}), ("signal", {"name": "typing"})]:
            assert error(chat, kind, **me, **more)["error_code"] == "UNAUTHORIZED"
        assert error(chat, "delete_room", **me)["error_code"] == "UNAUTHORIZED"
        assert chat_request(chat, "watch_room", "watch_room_success", **me)["role"] == "reader"
    post = {"method": "POST", "path": f"{path}/messages", "body": {"content": "c"}}
    assert ann.call("POST", "/bulk", {"operations": [post]})["responses"][0]["status"] == 403
    assert ann.request("POST", "/batch", {"operations": [post]})[0] >= 400
    assert ann.request("POST", f"{path}/signals", {"name": "typing"})[0] == 403
    assert ann.call("POST", f"{path}/messages", first) == sent
    assert ann.call("GET", f"{path}/users")["roles"] == {"ann": "reader"}
    described = ann.call("GET", path)
    assert (described["role"], described["last_sequence_number"]) == ("reader", 2)


def test_a_closed_room_is_read_only_until_it_is_reopened(backend: Cluster, name: str) -> None:
    room, ann = create(backend, name), user(backend, "ann", "--write", f"room:{name}")
    path, message = f"/rooms/{room}", {"username": "ann", "content": "bye"}
    assert ann.request("POST", f"{path}/close")[0] == 403
    last = {"method": "POST", "path": f"{path}/messages", "body": message}
    close = {"method": "POST", "path": f"{path}/close"}
    backend.call("POST", "/batch", {"operations": [last, close]})
    assert ann.call("GET", path)["closed"] is True
    for method, target in [("POST", "/messages"), ("PATCH", "/messages/1")]:
        status, problem = ann.request(method, path + target, message)
        assert (status, problem["detail"]) == (409, "The room is closed")
    assert ann.request("DELETE", f"{path}/messages/1")[0] == 409
    with socket(ann, 3) as chat:
        me = {"room_id": room, "username": "ann"}
        assert "closed" not in chat_request(chat, "join_room", "join_room_success", **me)
        assert "closed" in error(chat, "send_message", **me, content="a")["error"]
        backend.call("DELETE", f"{path}/messages/1")
        backend.call("POST", f"{path}/reopen")
        chat_request(chat, "send_message", "message_sent", **me, content="a")
    assert "closed" not in ann.call("GET", path)


def test_an_inbox_has_the_latest_room_first(backend: Cluster, name: str) -> None:
    me = user(backend, name)
    rooms = [create(backend, f"{name}/{number}", name, "ben") for number in range(3)]
    create(backend, f"{name}/hidden", "ben")
    create(backend, f"other {name}", name)
    for room, author in [(1, "ben"), (0, "ben"), (0, name), (1, "ben")]:
        body = {"username": author, "content": f"from {author}", "mark_read": True}
        backend.call("POST", f"/rooms/{rooms[room]}/messages", body)
    path = f"/users/{name}/inbox?prefix={name}/&limit=2"
    first = me.call("GET", path, node=2)
    second = me.call("GET", f"{path}&after={first['next']}", node=3)
    assert second["next"] is None
    assert [
        (each["room_id"], each["unread_count"], (each["last_message"] or {}).get("content"))
        for each in first["rooms"] + second["rooms"]
    ] == [(rooms[1], 2, "from ben"), (rooms[0], 0, f"from {name}"), (rooms[2], 0, None)]
    assert len(backend.call("GET", f"/users/{name}/inbox?prefix={name}")["rooms"]) == 3
    assert me.request("GET", "/users/ben/inbox")[0] == 403
    for query in ["after=1", "limit=101", "prefix=" + "x" * 256]:
        assert me.request("GET", f"/users/{name}/inbox?{query}")[0] == 400


def test_a_notice_has_the_entry_of_the_inbox(backend: Cluster, name: str) -> None:
    room, nodes = create(backend, name, name), user(backend, name)
    assert nodes.request("PATCH", f"/rooms/{room}", {"data": 1})[0] == 403
    for body in (
        {},
        {"data": 1, "private": False},
        {"data": 1, "roomName": "x"},
        {"data": "x" * 4096},
    ):
        assert backend.request("PATCH", f"/rooms/{room}", body)[0] == 400
    with socket(nodes, 2) as chat:
        assert error(chat, "listen", username="ann", inbox=True)["error_code"] == "UNAUTHORIZED"
        chat_request(chat, "listen", "listen_success", username=name, inbox=True)
        empty = {"username": name, "rooms": [], "removed": [], "reload": False}
        assert json.loads(chat.recv(30))["data"] == empty | {"reload": True}
        backend.call("PATCH", f"/rooms/{room}", {"data": {"listing": 7}})
        rooms = nodes.call("GET", f"/users/{name}/inbox?listed=true")["rooms"]
        assert [entry["data"] for entry in rooms] == [{"listing": 7}]
        assert json.loads(chat.recv(30)) == {
            "type": "inbox_changed",
            "data": empty | {"rooms": rooms},
        }
        backend.call("DELETE", f"/rooms/{room}/users/{name}")
        assert json.loads(chat.recv(30))["data"] == empty | {"removed": [room]}


def test_a_new_position_reaches_only_the_connections_that_asked(
    backend: Cluster, name: str
) -> None:
    room, nodes = create(backend, name, name), user(backend, name)
    me = {"room_id": room, "username": name}
    with socket(nodes, 1) as sender, socket(nodes, 2) as new, socket(nodes, 2) as old:
        chat_request(new, "listen", "listen_success", username=name, read_positions=True)
        chat_request(old, "listen", "listen_success", username=name)
        chat_request(sender, "join_room", "join_room_success", **me)
        for marks in (True, False):
            chat_request(sender, "send_message", "message_sent", **me, content="a", mark_read=marks)
        nodes.call("PUT", f"/rooms/{room}/read", {"sequence_number": 2}, node=3)
        for read in (1, 2):
            position = {"last_sequence_number": read, "read_sequence_number": read}
            data = me | position | {"unread_count": 0, "badge_count": 0}
            assert json.loads(new.recv(30)) == {"type": "marked_read", "data": data}
        old.send(json.dumps({"type": "ping"}))
        assert json.loads(old.recv(30))["type"] == "pong"


@pytest.mark.long
def test_the_inbox_and_changes_read_evicted_messages(tmp_path: Path) -> None:
    """The messages are twice as large as STATE_LIMIT."""
    with Cluster(tmp_path / "cluster", STATE_LIMIT=str(1 << 20)) as nodes:
        rooms = [create(nodes, f"room {number}") for number in range(40)]
        for room in rooms:
            for number in range(10):
                text = f"{room} {number}".ljust(5_000, "x")
                body = {"username": "ann", "content": text, "client_message_id": str(number)}

                def send(room: str = room, body: object = body) -> bool:
                    return nodes.request("POST", f"/rooms/{room}/messages", body)[0] == 201

                until(send, "the disk to catch up")
        path = f"/rooms/{rooms[0]}"
        for sequence in (7, 2):
            nodes.call("DELETE", f"{path}/messages/{sequence}")
        for node in NODES:
            inbox = nodes.call("GET", "/users/ben/inbox", node=node)["rooms"]
            texts = [each["last_message"]["content"].rstrip("x") for each in inbox]
            assert texts == [f"{room} 9" for room in reversed(rooms)]
            message = nodes.call("GET", f"/rooms/{rooms[1]}/messages/1", node=node)
            assert message["content"].startswith(f"{rooms[1]} 0")
        for revision, expected in [(0, [7, 2]), (1, [2]), (2, [])]:
            page = nodes.call("GET", f"{path}/changes?revision={revision}")
            assert [each["sequence_number"] for each in page["messages"]] == expected
        assert nodes.call("GET", f"{path}/messages/2")["deleted"] is True
        assert nodes.request("GET", f"{path}/messages/11")[1]["error_code"] == "MESSAGE_NOT_FOUND"
