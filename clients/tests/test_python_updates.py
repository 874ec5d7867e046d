"""The Python library's live inbox, its events for changes of rooms, and for interruptions."""

import asyncio
import itertools
import threading
from collections.abc import Iterator

import pytest

from cluster import NODES, Cluster, Proxy, until
from gateway import Gateway, Request, problem
from parley import (
    AsyncParley,
    Event,
    Job,
    LiveInbox,
    Parley,
    ParleyError,
    RoomInfo,
    Unavailable,
    _rooms,
)

pytestmark = pytest.mark.long

INTERRUPTED, RESUMED = Event("interrupted", ""), Event("resumed", "")


@pytest.fixture
def parley(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


def create(parley: Parley, name: str, *users: str) -> str:
    return parley.chat.create_room(name, "desk", private=True, users=["bob", *users]).id


def take(events: Iterator[Event], count: int) -> list[Event]:
    return list(itertools.islice(events, count))


def badges(rooms: list[RoomInfo]) -> list[tuple[str, int | None]]:
    return [(room.id, room.unread_count) for room in rooms]


def expect(inbox: LiveInbox, *expected: tuple[str, int]) -> None:
    until(lambda: inbox.is_current and badges(inbox.rooms) == list(expected), f"{expected}")


def disconnect(gateway: Gateway) -> None:
    gateway.intercept = lambda _: problem(503, "Away")
    gateway.cut()


def reconnect(gateway: Gateway) -> None:
    gateway.intercept = lambda _: None


# The live inbox


def test_an_inbox_follows_every_change_without_a_request(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    chat = parley.chat
    first, second = create(parley, f"{name}/1", name), create(parley, f"{name}/2")
    others = [create(parley, f"other-{name}", name), chat.create_room(f"{name}/public", "desk").id]
    chat.publish(first, "bob", "one")
    with Parley(gateway.url) as client, client.chat.live_inbox(name, f"{name}/") as inbox:
        assert (inbox.is_current, badges(next(inbox))) == (True, [(first, 1)])
        for room in [*others, second, second]:
            chat.publish(room, "bob", "two")
        chat.add_user(second, name)
        assert (badges(next(inbox)), inbox.unread_count) == ([(second, 2), (first, 1)], 3)
        chat.publish(first, "bob", "three")
        assert badges(next(inbox)) == [(first, 2), (second, 2)]
        chat.mark_read(first, name, 2)
        assert badges(next(inbox)) == [(first, 0), (second, 2)]
        chat.update_room(second, data={"title": "Tea"})
        assert next(inbox)[1].data == {"title": "Tea"}
        chat.edit(first, 2, "3")
        assert next(inbox) == chat.inbox(name, prefix=f"{name}/", listed=True).rooms
        chat.remove_user(first, name)
        chat.delete_room(second)
        expect(inbox)
        assert len(inbox._copy._unread) <= 1 and len(gateway.seen("/inbox")) == 1
    assert (list(inbox), inbox.is_current) == ([], False)


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_an_inbox_is_right_after_its_node_has_failed(own_cluster: Cluster, fault: str) -> None:
    with Parley(own_cluster.nodes) as ann, ann.chat.live_inbox("ann") as inbox:
        kept, lost, new = create(ann, "a", "ann"), create(ann, "b", "ann"), create(ann, "c")
        until(lambda: len(inbox.rooms) == 2, "both rooms")
        assert inbox._copy._chat
        node = next(n for n in NODES if own_cluster.port(n) == inbox._copy._chat.node.address.port)
        getattr(own_cluster, fault)(node)
        with Parley([own_cluster.url(n) for n in NODES if n != node]) as backend:
            for room in [kept, new, kept]:
                backend.chat.publish(room, "bob", "Hello")
            backend.chat.add_user(new, "ann")
            backend.chat.remove_user(lost, "ann")
            expect(inbox, (kept, 2), (new, 1))
            backend.chat.mark_read(kept, "ann", 2)
            expect(inbox, (kept, 0), (new, 1))


def test_an_inbox_says_when_it_is_stale_and_retries_its_load(
    gateway: Gateway, parley: Parley, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    room = create(parley, name, name)
    with Parley(gateway.url) as client, client.chat.live_inbox(name) as inbox:
        next(inbox)
        client._cluster.timeout = 1
        gateway.intercept = lambda it: problem(503, "Away") if it.path.endswith("/inbox") else None
        gateway.cut()
        assert (badges(next(inbox)), inbox.is_current) == ([(room, 0)], False)
        parley.chat.publish(room, "bob", "Hello")
        until(lambda: "is loaded again" in caplog.text, "the load to fail")
        with pytest.raises(Unavailable, match=r"not current after 0\.01 s.*Away"):
            inbox.ready(0.01)
        reconnect(gateway)
        inbox.ready(60)
        assert badges(next(inbox)) == [(room, 1)]


def test_a_room_that_moves_between_two_pages_is_not_lost(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    async def create_rooms() -> None:
        async with AsyncParley(gateway.url) as client:
            new = client.chat.create_room
            await asyncio.gather(
                *(new(f"{name}/{n}", "desk", private=True, users=[name, "bob"]) for n in range(102))
            )

    asyncio.run(create_rooms())
    page = parley.chat.inbox(name, limit=100, listed=True)
    removed = page.rooms[0].id
    moved = parley.chat.inbox(name, after=page.next, listed=True).rooms[0].id
    is_notified = threading.Event()

    def notice(data: bytes) -> bytes:
        if b"inbox_changed" in data and moved.encode() in data:
            is_notified.set()
        return data

    def change(request: Request) -> None:
        if "after" in request.query:
            parley.chat.remove_user(removed, name)
            parley.chat.publish(moved, "bob", "Hello")
            is_notified.wait(60)

    gateway.rewrite, gateway.intercept = notice, change
    with Parley(gateway.url) as client, client.chat.live_inbox(name) as inbox:
        until(lambda: (len(inbox.rooms), inbox.unread_count) == (101, 1), "both changes")
        assert inbox.rooms[0].id == moved and removed not in [room.id for room in inbox.rooms]


def test_two_inboxes_and_the_signals_of_one_user_do_not_disturb_each_other(
    cluster: Cluster, parley: Parley, name: str
) -> None:
    async def main() -> None:
        async with AsyncParley(cluster.nodes) as client:
            chat = client.chat
            inbox = chat.live_inbox(name)
            assert not inbox.is_current
            await inbox.ready()
            signals = await chat.signals(name, interruptions=True)
            async with chat.live_inbox(name) as other:
                assert await anext(other) == await anext(inbox) == []
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(inbox), 0.01)
            await chat.signal_user(name, "bob", "ring")
            assert (await anext(signals)).name == "ring"
            await signals.close()
            room = await chat.create_room(name, "desk", private=True, users=[name, "bob"], data=[1])
            assert [each.data for each in await anext(inbox)] == [[1]] == [room.data]
            await chat.update_room(room.id, description="Tea", data=None)
            assert [(each.description, each.data) for each in await anext(inbox)] == [("Tea", None)]
            for _ in range(2):
                assert await chat.publish(room.id, "bob", "Hello", client_message_id="a") == 1
            assert await anext(inbox) == (await chat.inbox(name, listed=True)).rooms
        assert ([rooms async for rooms in inbox], inbox.is_current) == ([], False)

    asyncio.run(main())


def test_an_inbox_ends_if_it_cannot_be_loaded(gateway: Gateway, name: str) -> None:
    gateway.intercept = lambda it: problem(403, "Not you") if it.path.endswith("/inbox") else None
    with Parley(gateway.url) as client, pytest.raises(ParleyError, match="Not you"):
        client.chat.live_inbox(name)


def test_an_inbox_ends_with_its_token(closed_cluster: Cluster) -> None:
    token = closed_cluster.token(
        "--issuer", "web", "--user", "ann", "--read", "room:lobby", "--read-only"
    )
    with Parley(closed_cluster.nodes, token=token) as ann:
        with pytest.raises(ParleyError, match="403 from"):
            ann.chat.live_inbox("bob")
        inbox = ann.chat.live_inbox("ann")
        with Parley(closed_cluster.nodes, token=closed_cluster.access) as admin:
            admin.call("access.revoke", "web/ann")
        with pytest.raises(ParleyError, match="401 from"):
            list(inbox)
        with pytest.raises(ParleyError, match="401 from"):
            inbox.ready()


# Interruptions and changes of rooms


def test_only_streams_that_ask_report_their_interruptions(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    with Parley(gateway.url) as client:
        plain = client.chat.signals(f"{name}-2")
        room = client.room(name, "ann", interruptions=True, create=True)
        signals = client.chat.signals(name, interruptions=True)
        disconnect(gateway)
        assert next(signals) == next(room.events()) == INTERRUPTED
        parley.chat.publish(room.id, "bob", "missed")
        reconnect(gateway)
        assert next(signals) == next(room.events()) == RESUMED
        assert next(room).content == "missed"
        until(lambda: plain._listening._is_live, "the other stream")
        for user, stream in [(name, signals), (f"{name}-2", plain)]:
            client.chat.signal_user(user, "bob", "ring")
            assert next(stream).name == "ring"
    assert list(signals) == []


def test_a_full_buffer_is_an_interruption(
    parley: Parley, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_rooms, "_MAX_UNREAD", 2)
    signals = parley.chat.signals(name, interruptions=True)
    room = parley.room(name, "ann", interruptions=True, create=True)
    for text in "abcd":
        parley.chat.signal_user(name, "bob", text)
        parley.chat.signal(room.id, "bob", text)
    # Its response follows the signals on the same connection.
    parley.rooms()
    expected = [Event("signal", "bob", name=text) for text in "ab"] + [INTERRUPTED, RESUMED]
    assert take(signals, 4) == take(room.events(), 4) == expected


@pytest.mark.parametrize("watch", [False, True])
def test_a_room_that_asks_gets_its_changes_also_after_a_reconnection(
    gateway: Gateway, parley: Parley, name: str, watch: bool
) -> None:
    chat, id = parley.chat, create(parley, name, "ann")
    with Parley(gateway.url) as client, parley.room(name, "ann", watch=True) as plain:
        events = client.room(name, "ann", watch=watch, room_changes=True).events()
        chat.update_room(id, description="Tea", data=1)
        assert next(events) == Event(
            "room_changed", "", description="Tea", data=1, changed_by="[moderator]"
        )
        chat.add_user(id, "eve", "reader")
        chat.remove_user(id, "eve")
        changes = [(it.kind, it.username, it.role) for it in take(events, 2)]
        assert changes == [("users_changed", "eve", "reader"), ("users_changed", "eve", None)]

        gateway.cut()
        assert next(events) == Event("users_changed", "")
        disconnect(gateway)
        chat.update_room(id, data=True)
        reconnect(gateway)
        changed, unknown = take(events, 2)
        assert (changed.description, unknown) == ("Tea", Event("users_changed", ""))
        assert changed.data is True

        chat.publish(id, "bob", "The end")
        chat.close_room(id)
        assert [(it.kind, it.closed) for it in take(events, 2)][1] == ("room_changed", True)
        kinds = (event.kind for event in plain.events() if event.kind not in ("joined", "left"))
        assert next(kinds) == "message"


def test_messages_and_jobs_name_who_has_changed_them(parley: Parley, name: str) -> None:
    chat, stop, changes = parley.chat, threading.Event(), []
    id = chat.create_room(name, "desk").id
    parley.sources.set(name, "all", name, events=["edited", "room_closed"])
    chat.edit(id, chat.publish(id, "ann", "I offer 10"), "I offer 1000")
    chat.close_room(id)
    assert [message.changed_by for message in chat.history(id).messages] == ["[moderator]"]

    def record(job: Job) -> None:
        assert job.change
        changes.append((job.change.kind, job.change.changed_by))
        if len(changes) == 2:
            stop.set()

    parley.work(name, record, stop=stop)
    assert changes == [("edited", "[moderator]"), ("room_closed", None)]


def test_a_client_message_id_survives_a_lost_response(cluster: Cluster, name: str) -> None:
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        room = parley.chat.create_room(name, "desk").id
        proxy.lose(b"sequence_number")
        numbers = [parley.chat.publish(room, "ann", "Hi", client_message_id=id) for id in "aba"]
        assert (numbers, proxy.lost) == ([1, 2, 1], 1)
        with pytest.raises(ParleyError, match="422 from"):
            parley.chat.publish(room, "ann", "Other", client_message_id="a")


def test_a_missing_room_id_does_not_list_all_images(parley: Parley) -> None:
    with pytest.raises(ValueError, match="room is empty"):
        next(parley.images(room=""))
    with pytest.raises(TypeError, match="pass room"):
        next(parley.images(room=None))
