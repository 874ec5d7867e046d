"""Chat in the Python library. test_python.py and test_behaviors.py cover plain messages."""

import asyncio
import itertools
import json
from collections.abc import Awaitable, Iterator

import pytest

from cluster import Cluster, Proxy, until
from gateway import Gateway, problem
from parley import AsyncParley, Conflict, Event, Parley, ParleyError, ReadPosition, Room, _rooms


@pytest.fixture
def parley(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


def describe(event: Event) -> tuple[str, str]:
    return event.kind, event.message.content if event.message else event.name or event.username


def take(room: Room, count: int) -> list[tuple[str, str]]:
    return [describe(event) for event in itertools.islice(room.events(), count)]


def sockets(gateway: Gateway) -> int:
    return sum("upgrade" in request.headers for request in gateway.requests)


def test_a_backend_uses_a_room_without_joining(parley: Parley, name: str) -> None:
    chat = parley.chat
    assert chat.find_room(name) is None
    room = chat.create_room(name, "ann", description="tea").id
    with pytest.raises(Conflict):
        chat.create_room(name, "bob")
    assert [chat.publish(room, "ann", text, {"n": 1}) for text in "abc"] == [1, 2, 3]
    parley.batch([parley.operation("room.publish", room, {"username": "bob", "content": "d"})])
    assert chat.edit(room, 1, "A", user="ann").revision == 1
    assert chat.edit(room, 2, data=None, user="ann").revision == 2
    assert not chat.delete(room, 3).remote_copies
    with pytest.raises(ParleyError, match="403 from"):
        chat.delete(room, 4, user="ann")

    page = chat.history(room, before=4)
    assert [(m.content, m.data, m.revision, m.deleted) for m in page.messages] == [
        ("A", {"n": 1}, 1, False),
        ("b", None, 2, False),
        ("[deleted]", None, 3, True),
    ]
    assert page.messages[0].edited_at
    page = chat.history(room, after=1, limit=2)
    assert ([m.sequence for m in page.messages], page.has_more) == ([2, 3], True)

    assert chat.mark_read(room, "bob", 1) == ReadPosition(1, 3)
    found = chat.get_room(room, "bob")
    assert (found.description, found.last_sequence, found.unread_count) == ("tea", 4, 3)
    assert found == chat.find_room(name, "bob") and found in chat.rooms("bob")
    chat.delete_room(room, "ann")
    with pytest.raises(ParleyError, match="404 from"):
        chat.get_room(room)


def test_a_watcher_gets_every_kind_of_event_and_is_no_member(
    cluster: Cluster, parley: Parley, name: str
) -> None:
    with pytest.raises(ParleyError, match="404 from"):
        parley.room(name, "eve", watch=True)
    parley.chat.create_room(name, "ann")
    with Parley(cluster.nodes) as other, parley.room(name, "eve", watch=True) as watched:
        with other.room(name, "ann") as room:
            assert parley.chat.members(room.id) == room.members == ["ann"]
            assert take(watched, 1) == [("joined", "ann")]
            room.signal("typing", [1])
            assert next(watched.events()) == Event("signal", "ann", name="typing", data=[1])
            sequence = room.send("helo", {"reply": 7})
            assert next(watched).data == {"reply": 7}
            room.edit(sequence, "hello")
            assert take(watched, 1) == [("edited", "hello")]
            room.delete(sequence)
            assert take(watched, 1) == [("deleted", "[deleted]")]
            assert (room.send("bye"), next(room).sequence, next(room).content) == (2, 1, "bye")
            assert (room.mark_read(2).unread_count, len(room.history().messages)) == (0, 2)
            with pytest.raises(ParleyError, match="4 KiB"):
                room.send("large", "x" * 5000)
        assert take(watched, 2) == [("message", "bye"), ("left", "ann")]
        with pytest.raises(ParleyError, match="watcher cannot send"):
            watched.send("may I?")


def test_all_rooms_share_a_socket_that_closes_with_the_last(
    cluster: Cluster, parley: Parley, name: str
) -> None:
    async def main() -> None:
        async with AsyncParley(gateway.url) as client:
            rooms = [client.room(f"{name}-{n}", "ann", create=True) for n in range(20)]
            await asyncio.gather(*(room.send(f"to {n}") for n, room in enumerate(rooms)))
            assert [(await anext(room)).content for room in rooms] == [f"to {n}" for n in range(20)]
            signals = await client.chat.signals(name)
            await client.chat.signal_user(name, "bob", "ring", 1)
            assert await anext(signals) == Event("signal", "bob", name="ring", data=1)

            await rooms[0].close()
            until(lambda: not parley.chat.members(rooms[0].id), "ann to leave")
            await rooms[1].close()
            rooms[1] = await client.room(f"{name}-1", "ann")
            assert ((await anext(rooms[1])).content, await rooms[1].send("back")) == ("to 1", 2)
            assert len(await client.rooms()) >= 20 and sockets(gateway) == 1

            gateway.cut()
            assert await asyncio.gather(*(room.send("again") for room in rooms[2:])) == [2] * 18
            assert sockets(gateway) == 2
            for room in rooms:
                await room.close()
            await signals.close()
            until(lambda: proxy.connections == 0, "the socket to close")

    with Proxy(cluster.url(1)) as proxy, Gateway(proxy.url) as gateway:
        asyncio.run(main())


def test_a_full_socket_gets_another_one(gateway: Gateway, name: str) -> None:
    with Parley(gateway.url) as parley:
        streams = [parley.chat.signals(f"{name}-{n}") for n in range(100)]
        with parley.room(name, "ann", create=True):
            assert sockets(gateway) == 1
        streams.append(parley.chat.signals(name))
        parley.chat.signal_user(name, "bob", "ring")
        assert (next(streams[-1]).name, sockets(gateway)) == ("ring", 2)


def test_deeply_nested_data_is_refused(parley: Parley, name: str) -> None:
    with parley.room(name, "ann", create=True) as room:
        with pytest.raises(ParleyError, match="24 levels"):
            room.send("deep", json.loads("[" * 40 + "]" * 40))
        assert room.send("fits", json.loads("[" * 24 + "]" * 24)) == 1


def test_a_room_that_rejoins_gets_what_it_has_missed(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    with Parley(gateway.url) as client, client.room(name, "ann", create=True) as room:
        for text in "ab":
            room.send(text)
        assert take(room, 2) == [("message", "a"), ("message", "b")]
        room.edit(1, "seen")
        assert take(room, 1) == [("edited", "seen")]

        gateway.intercept = lambda _: problem(503, "Away")
        gateway.cut()
        parley.chat.edit(room.id, 2, "first")
        parley.chat.edit(room.id, 2, "second")
        parley.chat.publish(room.id, "bob", "c")
        with parley.room(name, "bob"):
            gateway.intercept = lambda _: None
            assert take(room, 3) == [("joined", "bob"), ("message", "c"), ("edited", "second")]
            room.send("end")
            assert take(room, 1) == [("message", "end")]


def test_an_unread_room_is_bounded_delays_no_other_and_catches_up(
    parley: Parley, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_rooms, "_MAX_UNREAD", 4)
    with (
        parley.room(name, "ann", create=True) as unread,
        parley.room(f"{name}-other", "ann", create=True) as other,
    ):
        for number in range(12):
            unread.send(str(number))
        unread.delete(1)
        assert other.send("hello") == next(other).sequence
        assert len(unread._membership._unread) == 4
        expected = [("message", str(number)) for number in range(12)] + [("deleted", "[deleted]")]
        assert take(unread, 13) == expected


@pytest.mark.parametrize("watch", [False, True])
def test_removal_from_a_private_room_ends_only_that_room(
    parley: Parley, name: str, watch: bool
) -> None:
    id = parley.chat.create_room(name, "ann", private=True, users=["ann"]).id
    with pytest.raises(ParleyError, match="404 from" if watch else "403 from"):
        parley.room(name, "bob", watch=watch, create=True)
    parley.chat.add_user(id, "bob")
    assert parley.chat.users(id) == ["ann", "bob"]
    with (
        parley.room(name, "bob", watch=watch) as room,
        parley.room(f"{name}-2", "bob", create=True) as public,
    ):
        parley.chat.publish(id, "ann", "before")
        assert next(room).content == "before"
        parley.chat.remove_user(id, "bob")
        parley.chat.publish(id, "ann", "after")
        with pytest.raises(ParleyError, match="removed") as caught:
            next(room)
        assert (caught.value.status, public.send("still here")) == (403, 1)


def test_a_lost_response_does_not_publish_or_edit_twice(cluster: Cluster, name: str) -> None:
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        proxy.lose(b"room_id")
        room = parley.chat.create_room(name, "ann").id
        proxy.lose(b"sequence_number")
        assert (parley.chat.publish(room, "ann", "once"), proxy.lost) == (1, 2)
        assert parley.chat.get_room(room).last_sequence == 1
        proxy.lose(b"remote_copies")
        assert (parley.chat.edit(room, 1, "twice?").revision, proxy.lost) == (1, 3)


def test_the_chat_methods_can_be_awaited(cluster: Cluster, name: str) -> None:
    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            chat = parley.chat
            id = (await chat.create_room(name, "ann", private=True, users=["ann", "eve"])).id
            await chat.add_user(id, "bob")
            await chat.remove_user(id, "eve")
            assert await chat.users(id) == ["ann", "bob"]
            sent = await asyncio.gather(*(chat.publish(id, "ann", "hi") for _ in range(3)))
            room = parley.room(name, "ann", history=0)
            assert (await room.edit(1, "ho")).sequence == min(sent)
            events = room.events()
            assert describe(await anext(events)) == ("edited", "ho")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(events), 0.01)
            await chat.signal(id, "bob", "typing")
            assert describe(await anext(events)) == ("signal", "typing")
            await room.signal("typing")
            await room.delete(2)
            assert [m.deleted for m in (await room.history(limit=2)).messages] == [True, False]
            assert (await room.mark_read(2)).unread_count == 1
            found = await chat.get_room(id, "ann")
            assert await chat.rooms("ann") and found == await chat.find_room(name, "ann")
            assert (found.private, await chat.members(id)) == (True, ["ann"])
            await chat.delete_room(id)
            with pytest.raises(ParleyError, match="404 from"):
                await anext(room)

    asyncio.run(main())


def test_on_closed_nodes_a_user_has_only_their_own_permissions(closed_cluster: Cluster) -> None:
    async def main() -> None:
        token = closed_cluster.token("--user", "ann", "--write", "room:lobby")
        async with (
            AsyncParley(closed_cluster.nodes, token=closed_cluster.access) as backend,
            AsyncParley(closed_cluster.nodes, token=token) as ann,
        ):
            ours = await backend.chat.create_room("ours", private=True, users=["ann"])
            theirs = await backend.chat.create_room("theirs", private=True, users=["bob"])
            lobby = await ann.room("lobby", "ann", create=True)
            private = await ann.room("ours", "ann")
            refused: list[Awaitable[object]] = [
                ann.room("theirs", "ann", create=True),
                ann.chat.signals("bob"),
            ]
            refused += [
                ann.chat.publish(theirs.id, "ann", "a"),
                ann.chat.publish(ours.id, "bob", "a"),
            ]
            allowed = ann.chat.publish(ours.id, "ann", "hello")
            ends = await asyncio.gather(*refused, allowed, return_exceptions=True)
            assert [getattr(end, "status", end) for end in ends] == [403, 403, 403, 403, 1]
            assert ((await anext(private)).content, await lobby.send("hi")) == ("hello", 1)
            assert [room.name for room in await ann.chat.rooms()] == ["ours", "lobby"]

    asyncio.run(main())
