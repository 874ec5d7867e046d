"""Subscriptions, badges, mutes and bans in public rooms, without a library."""

import json
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from test_inbox import create, error, socket, user
from websockets.sync.client import ClientConnection

from cluster import NODES, PROGRAMS, Cluster, chat_request


@pytest.fixture(scope="module")
def backend(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("public"), ACCESS="closed") as nodes:
        yield nodes


def receive(chat: ClientConnection, kind: str) -> Any:
    """The very next message, which must have this type."""
    message = json.loads(chat.recv(60))
    assert message["type"] == kind, message
    return message["data"]


def listen(chat: ClientConnection, name: str) -> None:
    chat_request(chat, "listen", "listen_success", username=name, inbox=True)
    assert receive(chat, "inbox_changed")["reload"]


def entry(chat: ClientConnection) -> Any:
    [room] = receive(chat, "inbox_changed")["rooms"]
    return room


def parley(nodes: Cluster, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(PROGRAMS / "parley"), *arguments]
    return subprocess.run(
        command, env=nodes.environment, input="hello\n", capture_output=True, text=True, timeout=60
    )


def test_a_subscription_has_a_badge_and_grants_no_right(backend: Cluster, name: str) -> None:
    room = create(backend, name)
    path, inbox = f"/rooms/{room}", f"/users/{name}/inbox?listed=true"
    me, narrow = user(backend, name, "--read", f"room:{name}"), user(backend, name)
    backend.call("POST", f"{path}/messages", {"content": "old"})
    assert narrow.request("PUT", f"{path}/subscribers/{name}")[0] == 403
    assert me.request("PUT", f"{path}/subscribers/ben")[0] == 403
    with socket(me, 2) as chat, socket(narrow, 2) as other:
        listen(chat, name)
        listen(other, name)
        me.call("PUT", f"{path}/subscribers/{name}")
        assert entry(chat).items() >= {"subscribed": True, "badge_count": 0}.items()
        backend.call("POST", f"{path}/messages", {"content": "spam"})
        assert (shown := entry(chat))["badge_count"] == 1 and "last_readable_message" not in shown
        backend.call("DELETE", f"{path}/messages/2")
        assert (shown := entry(chat))["last_readable_message"]["content"] == "old"
        assert (shown["unread_count"], shown["badge_count"]) == (1, 0)
        assert [each.call("GET", inbox)["rooms"] for each in [me, narrow]] == [[shown], []]
        assert parley(me, "room", "inbox", name).stdout.split()[-3:] == ["0", "test:", "old"]
        other.send(json.dumps({"type": "authenticate", "data": {"token": me.access}}))
        news = {each["type"]: each["data"] for each in (json.loads(other.recv(60)) for _ in "12")}
        assert news["inbox_changed"]["reload"] and "authenticated" in news
        me.call("DELETE", f"{path}/subscribers/{name}")
        assert receive(other, "inbox_changed")["removed"] == [room]


def test_a_bulk_of_badges_stops_after_20_000_rooms(backend: Cluster, name: str) -> None:
    def bulk(operations: list[dict[str, str]]) -> list[int]:
        responses = backend.call("POST", "/bulk", {"operations": operations})["responses"]
        return [each["status"] for each in responses]

    rooms = [create(backend, f"{name}/{number}") for number in range(100)]
    bulk([{"method": "PUT", "path": f"/rooms/{room}/subscribers/{name}"} for room in rooms])
    statuses = bulk([{"method": "GET", "path": f"/users/{name}/badge"}] * 256)
    assert set(statuses[:190]) == {200} and set(statuses[200:]) == {503}


def test_a_moderator_pages_through_the_subscribers(backend: Cluster, name: str) -> None:
    path = f"/rooms/{create(backend, name)}"
    operations = [{"method": "PUT", "path": f"{path}/subscribers/{each}"} for each in "abc"]
    backend.call("POST", "/batch", {"operations": operations})
    backend.call("POST", f"{path}/messages", {"username": "b", "content": "a", "mark_read": True})
    first = backend.call("GET", f"{path}/subscribers?limit=2")
    second = backend.call("GET", f"{path}/subscribers?after={first['next']}")
    found = first["subscribers"] + second["subscribers"]
    assert {each["username"]: each["badge_count"] for each in found} == {"a": 1, "b": 0, "c": 1}
    assert (second["subscriber_count"], second["next"]) == (3, None)
    assert backend.call("GET", f"{path}/subscribers?readers=true")["subscribers"] == [found[1]]
    assert user(backend, "a", "--write", "room*:").request("GET", f"{path}/subscribers")[0] == 403


def test_the_command_restricts_and_the_terminal_says_so(backend: Cluster, name: str) -> None:
    room, ben = create(backend, name), user(backend, "ben", "--write", "room*:")
    chat = ["chat", "--node", backend.url(1), "--user", "ben", "--room", name]
    for action, word in [("mute", "muted"), ("ban", "banned")]:
        parley(backend, "room", action, room, "ben").check_returncode()
        assert word in parley(backend, "room", "restrictions", room).stdout.split()
        refused = parley(ben, *chat)
        assert refused.returncode == 1 and word in refused.stdout + refused.stderr
    for action in ["unrestrict", "subscribe"]:
        parley(backend, "room", action, room, "ben").check_returncode()
    parley(ben, *chat).check_returncode()
    _, row = parley(backend, "room", "subscribers", room).stdout.splitlines()
    assert row.split() == ["ben", "1"]
    parley(ben, "room", "unsubscribe", room, "ben").check_returncode()


def test_restrictions_reach_open_connections_across_a_failover(backend: Cluster, name: str) -> None:
    room, me = create(backend, name), user(backend, name, "--write", "room*:")
    path, mine = f"/rooms/{room}", {"room_id": room, "username": name}
    leader = backend.leader()
    first, second = (node for node in NODES if node != leader)
    me.call("PUT", f"{path}/subscribers/{name}", node=second)
    with socket(me, first) as member, socket(me, second) as watcher, socket(me, second) as inbox:
        assert chat_request(member, "join_room", "join_room_success", **mine, updates=True)
        assert chat_request(watcher, "watch_room", "watch_room_success", **mine)["subscribed"]
        listen(inbox, name)
        backend.call("PUT", f"{path}/restrictions/{name}?restriction=muted")
        for chat in [member, watcher]:
            assert receive(chat, "restriction_changed") == mine | {"restriction": "muted"}
        assert entry(inbox)["restriction"] == "muted"
        assert me.request("DELETE", f"{path}/restrictions/{name}")[0] == 403

        backend.kill(leader)
        assert me.call("GET", path, node=first)["restriction"] == "muted"
        assert error(member, "send_message", **mine, content="a")["cause"] == "muted"
        assert error(member, "signal", **mine, name="typing")["cause"] == "muted"

        backend.call("PUT", f"{path}/restrictions/{name}?restriction=banned")
        backend.call("POST", f"{path}/messages", {"content": "secret"})
        for chat, kind in [(member, "member_left"), (watcher, "watch_ended")]:
            assert receive(chat, kind).items() >= {"reason": "Removed", "cause": "banned"}.items()
            chat.send(json.dumps({"type": "get_history", "data": mine}))
            assert receive(chat, "history_error")["cause"] == "banned"
        assert receive(inbox, "inbox_changed")["removed"] == [room]
        for kind in ["join_room", "watch_room"]:
            assert error(member, kind, **mine)["cause"] == "banned"
        listed = chat_request(member, "discover_rooms", "global_rooms_list")
        assert name not in str(listed) and "cause" not in listed
        found = chat_request(member, "discover_rooms", "global_rooms_list", name=name)
        assert (found["rooms"], found["total_count"], found["cause"]) == ([], 0, "banned")
    backend.start(leader)
    status, problem = me.request("PUT", f"{path}/subscribers/{name}", node=leader)
    assert (status, problem["cause"]) == (403, "banned")
