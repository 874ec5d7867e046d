"""Which requests a node refuses, and the reasons that it gives."""

import contextlib
import copy
import json
import re
import shutil
import subprocess
import uuid
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import openapi
import pytest
from calls import Call, Connection
from websockets.sync.client import connect

from cluster import PROGRAMS, ROOT, Cluster, until


class Caller:
    """Sends requests without a library, and repeats those that the cluster could not serve."""

    def __init__(self, nodes: Cluster, *token_options: str) -> None:
        self.nodes = copy.copy(nodes)
        if token_options:
            self.nodes.access = nodes.token(*token_options)

    def http(self, status: int, request: str, body: object = None) -> Any:
        method, path = request.split()
        response = until(
            lambda: (
                r if (r := self.nodes.request(method, path, body))[0] not in (503, 504) else None
            ),
            request,
        )
        assert response[0] == status, response
        return response[1]

    def chat(self, kind: str, **fields: object) -> str:
        """The first reply to a WebSocket message."""
        with connect(self.nodes.url(1).replace("http", "ws"), proxy=None) as socket:
            socket.send(json.dumps({"type": "authenticate", "token": self.nodes.access}))
            socket.recv(30)

            def attempt() -> str | None:
                socket.send(json.dumps({"type": kind, **fields}))
                return None if "UNAVAILABLE" in (reply := str(socket.recv(30))) else reply

            return until(attempt, kind)

    def room(self, name: str, *users: str) -> str:
        """Creates a room with one message from ben. With users, it is private."""
        body = {"room_name": name, "creator_id": "ann", "private": bool(users), "users": users}
        key = {"idempotency_key": uuid.uuid4().hex}
        room = str(self.http(201, "POST /rooms", body | key)["room_id"])
        self.http(201, f"POST /rooms/{room}/messages", {"username": "ben", "content": "hi"})
        return room


@pytest.fixture(scope="module")
def admin(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Caller]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield Caller(nodes)


@pytest.mark.parametrize(
    ("route", "body", "names"),
    [
        (
            "PUT /queue/a/schedules/s",
            {"data": {}, "every": 3600},
            "StartDate ENDTIME not-before isenabled max_runs jitter State window.start next_run",
        ),
        ("PUT /queue/a/settings", {"rate": 5}, "period ratelimit concurrency attempts"),
        ("POST /cache/a", {"data": 1}, "valid_to deleteAt ex author client_version"),
        ("PUT /registers/a", {"value": "x"}, "ends disabled publish_at"),
        ("POST /queue/a/nack", {"receipt": "8-9"}, "attempts backoff message"),
        ("POST /queue/a/ack", {"receipt": "8-9"}, "duration_ms"),
    ],
)
def test_an_unknown_field_of_a_change_is_refused(
    admin: Caller, route: str, body: dict[str, object], names: str
) -> None:
    for name in names.split():
        assert name in admin.http(400, route, body | {name: 1})["detail"]


def test_the_refusal_suggests_the_nearest_name(admin: Caller) -> None:
    operation: dict[str, Any] = {"method": "POST", "path": "/cache/typo", "body": {"data": 1}}
    problems = [
        admin.http(400, "POST /cache/typo", {"data": 1, "tll": 60}),
        admin.http(400, "POST /cache/typo?tll=60", {"data": 1}),
    ]
    mistakes: list[dict[str, Any]] = [
        {"tll": 60},
        {"query": {"tll": 60}},
        {"body": {"data": 1, "tll": 60}},
    ]
    for mistake in mistakes:
        body = {"operations": [operation | mistake]}
        problems.append(admin.http(400, "POST /batch", body))
        problems.append(admin.http(200, "POST /bulk", body)["responses"][0]["body"])
    assert all("Did you mean ttl?" in each["detail"] for each in problems), problems
    admin.http(400, "POST /cache/typo?_expires=60", {"data": 1})
    admin.http(404, "GET /cache/typo?_=17")
    assert "mean" not in admin.http(400, "POST /cache/typo", {"data": 1, "colour": 1})["detail"]
    room = {"room_name": "typo", "creator_id": "ann", "privat": True}
    assert "Did you mean private?" in admin.chat("create_room", data=room)


def test_reads_headers_and_envelopes_may_have_any_names(admin: Caller) -> None:
    write = {"method": "POST", "path": "/queue/free", "body": {"tll": 1}}
    admin.http(200, "POST /batch", {"operations": [write | {"headers": {"X-Expires": "1"}}]})
    admin.http(400, "POST /batch", {"operations": [write | {"headers": {"If-Match": '"1"'}}]})
    assert admin.http(200, "GET /queue/free/stats", {"colour": 1})["ignored"] == ["colour"]
    room = {"room_name": "free", "creator_id": "ann"}
    reply = admin.chat("create_room", data=room, expires=1)
    assert json.loads(reply)["data"]["ignored"] == ["expires"]
    assert json.loads(admin.chat("list_rooms", data={"max": 1}))["data"]["ignored"] == ["max"]


def test_the_documented_synonyms_are_read(admin: Caller) -> None:
    routes = {
        "ttl": "POST /cache/a",
        "wait": "POST /queue/a/receive",
        "visibility": "POST /queue/a/receive",
        "delay": "POST /queue/a/nack",
        "max": "POST /queue/a/receive",
        "attempts": "PUT /queue/a/sources/s",
        "if_match": "POST /cache/a",
        "timezone": "PUT /queue/a/schedules/s",
        "paused": "PUT /queue/a/settings",
    }
    page = (ROOT / "docs/reference/HTTP.md").read_text()
    for field, route in routes.items():
        [row] = re.findall(rf"^\| `{field}` \| (`.*`) \|$", page, re.MULTILINE)
        for name in re.findall(r"`(\w+)`", row):
            detail = admin.http(400, route, {name: []})["detail"]
            assert detail.lower().replace("-", "_").startswith(f"{field} "), name


def test_a_response_can_be_sent_back(admin: Caller) -> None:
    for route, body in [
        ("PUT /queue/b/schedules/s", {"data": {}, "every": 3600}),
        ("PUT /queue/b/settings", {"rate": 5}),
    ]:
        admin.http(200, route, admin.http(200, route, body))
    admin.http(200, "PUT /lock/b", admin.http(200, "POST /lock/b"))
    admin.http(200, "POST /queue/c?time_limit=600", {})
    admin.http(400, "DELETE /queue/c", {"count": 1})
    admin.http(200, "POST /queue/c/ack", admin.http(200, "POST /queue/c/receive"))
    room = admin.http(200, f"GET /rooms/{admin.room('echo')}")
    joined = json.loads(admin.chat("join_room", data=room | {"username": "ann"}))["data"]
    assert "join_room_success" in admin.chat("join_room", data=joined | {"username": "ann"})
    path = f"/rooms/{room['room_id']}/messages/1"
    message = admin.http(200, f"GET {path}")
    admin.http(200, f"PATCH {path}", message | {"content": "edited"})
    assert "read_position" in admin.chat("mark_read", data=admin.http(200, f"GET {path}"))
    admin.http(200, "POST /cache/b", {"data": 1})
    value = admin.http(200, "GET /cache/b")
    assert admin.http(200, "POST /cache/b", value)["ignored"] == ["key", "source", "cache_state"]


def test_a_lone_field_of_a_response_is_taken_for_an_option(admin: Caller) -> None:
    admin.http(200, "POST /queue/d", {})
    job = admin.http(200, "POST /queue/d/receive?visibility=600")
    report = {"receipt": job["receipt"], "time_limit": 600}
    admin.http(400, "POST /queue/d/extend", report)
    admin.http(200, "POST /queue/d/extend", report | {"id": job["id"]})
    mute = {"restriction": "muted", "restricted_until": "2030-01-01T00:00:00Z"}
    room = admin.room("lone")
    admin.http(400, f"PUT /rooms/{room}/restrictions/ben", mute)
    admin.http(400, f"PUT /rooms/{room}/restrictions/ben", mute | {"room_id": room})
    schedule = {"data": {}, "every": 60, "next_run": "2030-01-01T00:00:00Z", "runs": 1}
    admin.http(400, "PUT /queue/d/schedules/s", schedule)


def test_a_misplaced_privacy_creates_no_public_room(admin: Caller) -> None:
    data = {"room_name": "misplaced", "creator_id": "ann"}
    assert "INVALID_REQUEST" in admin.chat("create_room", data=data, is_private=True)


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-32", "latin-1"])
def test_a_body_in_another_encoding_is_refused(cluster: Cluster, encoding: str) -> None:
    with contextlib.closing(Connection(cluster.port(1))) as node:
        for route in ["cache.set", "queue.send"]:
            call = Call.minimal(openapi.routes()[route])
            content = '{"data": "é"}'.encode(encoding)
            assert "UTF-8" in node.call(replace(call, content=content)).body["detail"]


def test_thousands_of_unknown_fields_are_refused(admin: Caller) -> None:
    names = {f"n{number}": 1 for number in range(5001)}
    assert "5000" in admin.http(400, "POST /cache/a", names | {"data": 1})["detail"]
    assert "5000" in admin.chat("create_room", data=names | {"room_name": "a", "creator_id": "b"})


def test_a_room_that_is_meant_to_be_private_never_becomes_public(admin: Caller) -> None:
    room: dict[str, object] = {"room_name": "board", "creator_id": "ann"}
    for name in ["IsPrivate", "isprivate", "visibility", "invite_only", "password"]:
        assert "INVALID_REQUEST" in admin.chat("create_room", data=room | {name: True})
        assert "INVALID_REQUEST" in admin.chat("create_room", **room, **{name: True})
    assert "INVALID_REQUEST" in admin.chat("create_room", data=room, private=True)
    assert admin.http(200, "GET /rooms?name=board")["rooms"] == []


def test_a_read_only_token_cannot_write_as_its_user(admin: Caller) -> None:
    room = admin.room("audit", "ben")
    plain = Caller(admin.nodes, "--user", "ben", "--write", "user:ben")
    strict = Caller(admin.nodes, "--user", "ben", "--read", "room:x")
    strict.http(200, f"GET /rooms/{room}/messages")
    assert "read-only" in strict.chat("send_message", room_id=room, username="ben", content="x")
    for status, route, body in [
        (201, f"POST /rooms/{room}/messages", {"content": "x"}),
        (200, f"PATCH /rooms/{room}/messages/1", {"content": "x"}),
        (200, f"DELETE /rooms/{room}/messages/1", None),
        (200, f"PUT /rooms/{room}/read", {"sequence_number": 1}),
        (202, f"POST /rooms/{room}/signals", {"name": "x"}),
        (202, "POST /users/ann/signals", {"name": "x"}),
    ]:
        assert "read-only" in strict.http(403, route, body)["detail"]
        plain.http(status, route, body)
    for caller, words in [(plain, "write in private rooms"), (strict, "read-only")]:
        command = [str(PROGRAMS / "parley"), "access", "show", caller.nodes.access]
        assert words in subprocess.check_output(command, env=admin.nodes.settings, text=True)


def test_a_403_names_only_the_missing_permission_and_no_hidden_room(admin: Caller) -> None:
    lobby, staff, merger = admin.room("lobby"), admin.room("staff"), admin.room("merger", "ben")
    eve = Caller(
        admin.nodes,
        "--user",
        "eve",
        "--read",
        "room:lobby",
        "--read",
        "room:merger",
        "--write",
        "lock:a",
    )
    locks = [{"method": "POST", "path": f"/lock/{name}"} for name in "az"]
    for route, body, permission in [
        (f"POST /rooms/{lobby}/messages", {"content": "x"}, "write room:lobby"),
        (f"GET /rooms/{lobby}?username=ann", None, "write user:ann"),
        (f"GET /rooms/{staff}", None, "read room:NAME"),
        (f"PUT /rooms/{merger}/users/eve", None, "write moderate:NAME"),
        ("POST /rooms", {"room_name": "mine"}, "write room:mine"),
        ("POST /batch", {"operations": locks}, "write lock:z"),
    ]:
        assert eve.http(403, route, body)["detail"].split("`")[1::2] == [permission]
    assert "`write room:lobby`" in eve.chat("delete_room", room_id=lobby, username="eve")
    assert "`read register:r`" in eve.chat("register_get", key="r")


def test_an_error_names_the_one_cause(admin: Caller) -> None:
    public, private = admin.room("plaza"), admin.room("den", "ann", "ben")
    for user, cause in [
        ("ann", "Changing the message of another user needs a moderator"),
        ("eve", "The room is private and does not list the user"),
    ]:
        path = f"/rooms/{private}/messages/1?username={user}"
        operations = {"operations": [{"method": "DELETE", "path": path}]}
        assert admin.http(403, f"DELETE {path}")["detail"] == cause
        assert admin.http(409, "POST /batch", operations)["answer"]["detail"] == cause
        assert admin.http(200, "POST /bulk", operations)["responses"][0]["body"]["detail"] == cause
        assert cause in admin.chat(
            "delete_message", room_id=private, username=user, sequence_number=1
        )
    assert admin.http(409, f"GET /rooms/{public}/users")["detail"].startswith("The room is public")
    admin.http(200, f"DELETE /rooms/{public}/messages/1")
    edit = admin.http(404, f"PATCH /rooms/{public}/messages/1", {"content": "x"})
    assert edit["detail"] == "The message was deleted"
    for content, cause in [
        (" ", "has only white space"),
        ("a\x1b", "has a control character"),
        ("a" * 5001, "is longer than"),
    ]:
        message = {"username": "ann", "content": content}
        assert cause in admin.http(400, f"POST /rooms/{public}/messages", message)["detail"]
        assert cause in admin.chat("send_message", room_id=public, **message)
    assert "username has white space" in admin.chat("join_room", room_id=public, username="ann ")


@pytest.mark.parametrize("setting", ["RATE_LIMIT", "CALLER_RATE_LIMIT"])
def test_a_429_names_the_limit(setting: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    limits = {"CALLER_RATE_LIMIT": "0", setting: "1"}
    with (
        Cluster(tmp_path_factory.mktemp("limited"), ACCESS="closed", **limits) as nodes,
        connect(nodes.url(1).replace("http", "ws"), proxy=None) as socket,
    ):
        socket.send(json.dumps({"type": "authenticate", "token": nodes.access}))
        for _ in range(100):
            socket.send(json.dumps({"type": "register_get", "key": "a"}))
        replies = [str(socket.recv(30)) for _ in range(101)]
        refusal = next(r for r in replies if "RATE_LIMITED" in r)
        assert f"exceeds {setting};" in refusal
        name = "connection_rate" if setting == "RATE_LIMIT" else "caller_rate"
        assert json.loads(refusal)["data"]["limit"] == name


def test_deployment_scripts_print_their_help_and_do_nothing(tmp_path: Path) -> None:
    # A script that started working would find none of its tools.
    for tool in ["sed", "dirname"]:
        (tmp_path / tool).symlink_to(str(shutil.which(tool)))
    for script in (ROOT / "deployment").rglob("*.sh"):
        if script.name != "lib.sh":
            text = subprocess.check_output(
                ["/bin/bash", script, "--help"], env={"PATH": str(tmp_path)}, text=True
            )
            assert text.startswith(script.read_text().splitlines()[1].removeprefix("# "))


def test_a_limit_without_a_period_is_per_second(admin: Caller) -> None:
    admin.http(200, "PUT /queue/d/settings", {"rate": 7, "per": 30})
    command = [str(PROGRAMS / "parley"), "queue", "limit", "d", "3"]
    subprocess.run(command, env=admin.nodes.environment, check=True)
    assert admin.http(200, "GET /queue/d/settings")["per"] == 1
