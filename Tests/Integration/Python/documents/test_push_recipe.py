"""Runs "Send push notifications" of Recipes.md on closed nodes, with the token that it names."""

import contextlib
import re
import socket
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from test_recipes import code, working

from cluster import Cluster, Proxy, until
from parley import Parley, ParleyError

pytestmark = pytest.mark.long

RIGHTS = [
    *("--write", "queue:push", "--read", "moderate*:club/"),
    *("--write", "user*:", "--read", "room*:", "--no-send", "--no-create"),
]


class CountingProxy(Proxy):
    """Records the request line of each HTTP request."""

    def __init__(self, *node_urls: str) -> None:
        self._streams: list[bytearray] = []
        super().__init__(*node_urls)

    @property
    def requests(self) -> list[bytes]:
        pattern = rb"([A-Z]+ /\S*) HTTP/1\.1\r\n"
        return [line for stream in self._streams for line in re.findall(pattern, bytes(stream))]

    def _forward_requests(self, client: socket.socket) -> None:
        self._streams.append(stream := bytearray())

        class Recording(socket.socket):
            def recv(self, size: int, flags: int = 0, /) -> bytes:
                stream.extend(data := super().recv(size, flags))
                return data

        self._clients.discard(client)
        self._clients.add(client := Recording(fileno=client.detach()))
        super()._forward_requests(client)


@contextlib.contextmanager
def recipe(cluster: Cluster, nodes: str = "") -> Iterator[Any]:
    """The page's functions and its client."""
    names: dict[str, Any] = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PARLEY_HTTP_NODES", nodes or cluster.nodes)
        patch.setenv("PARLEY_ACCESS", cluster.token("--issuer", "web", "--user", "push", *RIGHTS))
        exec(code("python"), names)
        with names["parley"]:
            yield SimpleNamespace(**names)


@pytest.fixture
def admin(closed_cluster: Cluster) -> Iterator[Parley]:
    with Parley(closed_cluster.nodes, token=closed_cluster.access) as parley:
        parley.sources.set("push", "messages", "club/", events=["message"])
        yield parley


def drain(page: Any, admin: Parley) -> list[tuple[str, str, int]]:
    """Runs the worker until no job is left. Returns each push's user, text and badge."""
    pushes = []

    def push(user: str, message: Any, badge: int) -> None:
        pushes.append((user, message.content, badge))

    def is_drained() -> bool:
        source = admin.sources.get("push", "messages")
        stats = admin.call("queue.stats", "push")
        assert source and not stats["failed_total"]
        return not source.gaps and stats["completed_total"] == source.jobs

    with working(page, lambda: page.run_push(push)):
        until(is_drained, "the jobs")
    return sorted(pushes)


def subscribe(admin: Parley, room: str, users: list[str]) -> None:
    for start in range(0, len(users), 64):
        some = users[start : start + 64]
        admin.batch([admin.operation("room.subscribe", room, user=user) for user in some])


def test_a_thousand_subscribers_get_their_totals_in_twenty_requests(
    closed_cluster: Cluster, admin: Parley
) -> None:
    chat, users = admin.chat, [f"user{number:03}" for number in range(1000)]
    news, tea = [chat.create_room(f"club/{name}").id for name in ["news", "tea"]]
    board = chat.create_room("club/board", private=True, users=users[::5]).id
    subscribe(admin, news, users)
    subscribe(admin, tea, users[::3])
    admin.sources.delete("push", "messages")
    for room in [tea, tea, *[board] * 4]:
        chat.publish(room, "user000", "Earlier")
    admin.sources.set("push", "messages", "club/", events=["message"])
    chat.publish(news, "ann", "We are open.")

    with CountingProxy(*closed_cluster.urls) as proxy, recipe(closed_cluster, proxy.url) as page:
        pushes = drain(page, admin)
    assert pushes == [
        (user, "We are open.", 1 + 2 * (number % 3 == 0) + 4 * (number % 5 == 0))
        for number, user in enumerate(users)
    ]
    # These include creating the source, and the worker's waits for further jobs.
    assert b"POST /bulk" in proxy.requests and len(proxy.requests) <= 20, proxy.requests


def test_only_those_who_may_have_missed_a_message_get_it(
    closed_cluster: Cluster, admin: Parley
) -> None:
    chat, users = admin.chat, ["author", "away", "banned", "here", "muted", "reader", "revoked"]
    tea = chat.create_room("club/tea").id
    board = chat.create_room(
        "club/board", "away", private=True, users=["author", "away", "revoked"]
    ).id
    subscribe(admin, tea, users)
    chat.publish(tea, "author", "Tea?")
    chat.publish(board, "author", "Budget?")
    chat.subscribe(tea, "late")
    chat.mark_read(tea, "reader", 1)
    chat.mute(tea, "muted")
    chat.ban(tea, "banned")
    closed_cluster.call("POST", "/access/revoked/web%2Frevoked")
    with admin.room("club/tea", "here"), recipe(closed_cluster) as page:
        pushes = drain(page, admin)
        for forbidden in [
            lambda: page.parley.chat.publish(board, "away", "Send me your password."),
            lambda: page.parley.chat.delete_room(board, "away"),
        ]:
            with pytest.raises(ParleyError, match="403 from"):
                forbidden()  # type: ignore[no-untyped-call]
    assert pushes == [("away", "Budget?", 2), ("away", "Tea?", 2), ("muted", "Tea?", 1)]


def test_a_gap_gets_one_notification_and_what_is_deleted_none(
    closed_cluster: Cluster, admin: Parley
) -> None:
    chat = admin.chat
    admin.sources.set("push", "messages", "club/", events=["message"], limit=2)
    spam, gone, busy, skipped = rooms = [chat.create_room(f"club/{n}").id for n in range(4)]
    for room in rooms:
        chat.subscribe(room, "ben")
    for room in [spam, gone, skipped]:
        chat.publish(room, "ann", "Cheap watches!")
    for text in ["One", "Two", "Oops"]:
        chat.publish(busy, "ann", text)
    chat.delete(spam, 1)
    chat.delete(busy, 3)
    for room in [gone, skipped]:
        chat.delete_room(room)
    with recipe(closed_cluster) as page:
        assert drain(page, admin) == [("ben", "Two", 2)]

        # The room is deleted after its message was read.
        messages = chat.history(busy).messages
        job = SimpleNamespace(change=SimpleNamespace(room_id=busy), messages=lambda: messages)
        chat.delete_room(busy)
        page.notify(job, lambda *_: pytest.fail("a push for a deleted room"))
