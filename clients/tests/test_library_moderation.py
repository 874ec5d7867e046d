"""Timed restrictions, badge totals and `no_create`. Tests with a driver run for each library."""

import asyncio
import json
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest

from cluster import Cluster, until
from driving import Driver, Start
from gateway import Gateway, Request, page, problem
from parley import AsyncParley, Parley, ParleyError

pytestmark = pytest.mark.long


@pytest.fixture(scope="session")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


@pytest.fixture
def backend(closed: Cluster) -> Iterator[Parley]:
    with Parley(closed.nodes, token=closed.access, timeout=60) as parley:
        yield parley


@pytest.fixture
def client(start: Start, closed: Cluster) -> Driver:
    return start(closed.nodes, PARLEY_ACCESS=closed.access)


@pytest.fixture
def room(backend: Parley, name: str) -> Iterator[str]:
    yield (room := backend.chat.create_room(name, "ann").id)
    backend.chat.delete_room(room)


@pytest.fixture
def user(start: Start, closed: Cluster, name: str) -> Driver:
    token = closed.token("--user", name, "--write", "room*:", "--no-create")
    return start(closed.nodes, PARLEY_ACCESS=token)


def sees(driver: Driver, do: str, expected: object) -> None:
    until(lambda: driver.call(do) == expected, f"{do} to be {expected}")


# Restrictions. A driver describes the details as [length in seconds, reason].


def test_a_moderator_sees_who_why_and_until_when(
    client: Driver, closed: Cluster, room: str, name: str
) -> None:
    client.call("change_user", method="mute", room=room, user="eve", reason="späm")
    client.call("change_user", method="ban", room=room, user="eve", duration=3600)
    client.call("change_user", method="mute", room=room, user=name, duration=600, reason="a")
    closed.call("POST", f"/access/revoked/parley%2F{name}")
    assert client.call("restricted_users", room=room) == [
        ["eve", False, "banned", "test", [3600, None], ["muted", "test", [None, "späm"]]],
        [name, True, "muted", "test", [600, "a"], None],
    ]
    assert client.call("restrictions", room=room) == {"eve": "banned", name: "muted"}


def test_a_duration_of_zero_is_not_forever(client: Driver, room: str) -> None:
    error = client.failure("change_user", method="ban", room=room, user="eve", duration=0)
    assert (error["status"], client.call("restrictions", room=room)) == (400, {})


def test_rooms_and_refusals_have_the_details(
    user: Driver, client: Driver, backend: Parley, room: str, name: str
) -> None:
    backend.chat.mute(room, name, duration=timedelta(minutes=10), reason="a")
    user.call("join", room=name, user=name)
    assert user.call("details") == user.call("room_details", room=room, user=name) == [600, "a"]
    assert client.failure("publish", room=room, user=name, text="a")["restriction"] == [600, "a"]
    backend.chat.ban(room, name, duration=60, reason="b")
    assert user.failure("next")["reason"] == "banned"
    assert user.failure("join", room=name, user=name)["restriction"] == [60, "b"]


def test_an_open_room_follows_the_details(
    user: Driver, backend: Parley, room: str, name: str
) -> None:
    user.call("join", room=name, user=name)
    backend.chat.mute(room, name, duration=600, reason="a")
    sees(user, "details", [600, "a"])
    backend.chat.unrestrict(room, name)
    sees(user, "restriction", None)
    assert user.call("details") is None


def test_an_open_room_drops_details_that_it_cannot_read_again(
    start: Start, closed: Cluster, backend: Parley, room: str, name: str
) -> None:
    backend.chat.mute(room, name, duration=600, reason="old")
    with Gateway(closed.url(1)) as gateway:
        gateway.intercept = lambda it: problem(403, "Forbidden") if room in it.path else None
        user = start(gateway.url, PARLEY_ACCESS=closed.token("--user", name, "--write", "room*:"))
        user.call("join", room=name, user=name)
        backend.chat.unrestrict(room, name)
        backend.chat.mute(room, name, reason="new")
        until(lambda: gateway.seen(room), "the room to be read")
        backend.chat.publish(room, "ann", "a")
        assert [user.call(do) for do in ("next", "restriction", "details")] == ["a", "muted", None]


def test_a_source_reports_restrictions(
    client: Driver, backend: Parley, room: str, name: str
) -> None:
    kinds = ["restricted", "unrestricted"]
    assert client.call("source", queue=name, id="audit", rooms=name, events=kinds)[1] == kinds
    backend.chat.publish(room, "eve", "a")
    backend.chat.ban(room, "eve", reason="a")
    backend.chat.unrestrict(room, "eve")
    backend.chat.mute(room, "eve", duration=1)
    client.begin("work", queue=name, grace=0)
    jobs = [client.read() for _ in range(4)]
    backend.sources.delete(name, "audit")
    assert [(job["change"], job["restriction"], job["messages"]) for job in jobs] == [
        (["restricted", name, "eve", 1], ["banned", "test", [None, "a"]], []),
        (["unrestricted", name, "eve", 1], ["banned", "test", [None, "a"]], []),
        (["restricted", name, "eve", 1], ["muted", "test", [1, None]], []),
        (["unrestricted", name, "eve", 1], ["muted", None, [0, None]], []),
    ]


def test_a_user_takes_part_without_creating_rooms(
    user: Driver, backend: Parley, room: str, name: str
) -> None:
    user.call("join", room=name, user=name)
    with backend.room(name, "test") as other:
        user.call("signal", name="typing")
        user.call("delete_message", sequence=user.call("say", text="a"))
        kinds = (event.kind for event in other.events() if event.username == name)
        assert {next(kinds) for _ in range(3)} == {"signal", "message", "deleted"}
    error = user.failure("join", room=f"{name}/new", user=name, create=True)
    assert error["status"] == 403
    assert "no_create" in error["detail"]


# Badges


def test_badges_are_summed_over_rooms(
    client: Driver, backend: Parley, room: str, name: str
) -> None:
    users = [f"{name} +&/é", name, "__proto__"]
    private = backend.chat.create_room(f"{name}/p", "ann", private=True, users=["ann", name]).id
    for each in users[:2]:
        backend.chat.subscribe(room, each)
    for target in (room, private, private):
        backend.chat.publish(target, "ann", "a")
    assert client.call("badge_counts", users=users * 2) == dict(zip(users, [1, 3, 0], strict=True))
    assert client.call("badge_counts", users=[name], prefix=f"{name}/") == {name: 2}
    assert client.call("badge_counts", users=[]) == {}
    backend.chat.delete_room(private)


def test_a_thousand_badges_take_four_requests(start: Start, closed: Cluster) -> None:
    users = [f"u{number}" for number in range(1000)]
    with Gateway(closed.url(1)) as gateway:
        client = start(gateway.url, PARLEY_ACCESS=closed.access)
        assert client.call("badge_counts", users=users) == dict.fromkeys(users, 0)
        assert [it.path for it in gateway.requests if it.path != "/health"] == ["/bulk"] * 4


def test_a_badge_that_is_forbidden_fails_the_call(user: Driver, name: str) -> None:
    assert user.failure("badge_counts", users=[name, "ann", "ben"])["status"] == 403


def respond(responses: list[dict[str, Any]]) -> bytes:
    return page(200, json.dumps({"responses": responses}), "application/json")


def badge(request: Request) -> dict[str, int]:
    """Each user's name is their count."""
    return {"badge_count": int(request.path.split("/")[2])}


@pytest.mark.parametrize(("count", "capacity"), [(10_000, 100), (200, 4)])
def test_what_a_full_bulk_refuses_goes_into_the_next(
    start: Start, gateway: Gateway, count: int, capacity: int
) -> None:
    def serve_some(request: Request) -> bytes | None:
        if request.path != "/bulk":
            return page(200, json.dumps(badge(request)), "application/json")
        reads = request.operations
        refusals = [{"status": 503, "body": {"title": "Busy"}}] * (len(reads) - capacity)
        return respond([{"status": 200, "body": badge(it)} for it in reads[:capacity]] + refusals)

    gateway.intercept = lambda it: None if it.path == "/health" else serve_some(it)
    counts = start(gateway.url).call("badge_counts", users=[*map(str, range(count))])
    assert counts == {str(number): number for number in range(count)}
    assert len([it for it in gateway.requests if it.path != "/health"]) == count // capacity
    assert len(gateway.seen("/badge")) <= 2 * count + 256


def test_badges_are_read_through_a_proxy_that_refuses_bulks(start: Start, gateway: Gateway) -> None:
    gateway.intercept = lambda it: page(403) if it.path == "/bulk" else None
    assert start(gateway.url).call("badge_counts", users=[*"abc"]) == dict.fromkeys("abc", 0)


def test_a_proxys_page_is_not_a_badge(start: Start, gateway: Gateway, name: str) -> None:
    pages = [page(200, '{"status": "ok"}', "application/json")]
    gateway.intercept = lambda it: pages.pop() if pages and it.path.endswith("/badge") else None
    assert start(gateway.url).call("badge_counts", users=[name]) == {name: 0}


# Python


def test_badge_counts_reads_a_generator_that_calls_the_client(
    backend: Parley, room: str, name: str
) -> None:
    backend.chat.subscribe(room, name)
    users = (each.username for each in backend.chat.subscribers(room))
    assert backend.chat.badge_counts(users) == {name: 0}
    with pytest.raises(TypeError, match="one string"):
        backend.chat.badge_counts(name)


def test_the_async_client_moderates(closed: Cluster, room: str, name: str) -> None:
    async def main() -> None:
        async with AsyncParley(closed.nodes, token=closed.access) as parley:
            chat = parley.chat
            await chat.subscribe(room, name)
            await chat.publish(room, "ann", "a")
            await chat.mute(room, name, duration=600, reason="a")
            await chat.ban(room, "eve", duration=600, reason="b")
            entries = [each async for each in chat.restricted_users(room)]
            assert [each.restriction_reason for each in entries] == ["b", "a"]
            assert [each async for each in chat.subscribers(room)] == entries[1:]
            assert await chat.badge_counts([name, "eve"]) == {name: 1, "eve": 0}
            post = parley.operation("room.publish", room, {"username": name, "content": "a"})
            with pytest.raises(ParleyError) as refusal:
                await parley.batch([post])
            assert refusal.value.restricted_until == entries[1].restricted_until

    asyncio.run(main())
