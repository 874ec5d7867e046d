"""Sources, rooms, refusals and attachments. Tests with a driver run once for each library."""

import asyncio
import json
import re
from collections.abc import Iterator
from datetime import datetime
from typing import Any

import pytest

from cluster import Cluster, until
from driving import Driver, Start
from gateway import Gateway, Request, page
from parley import AsyncJob, AsyncParley, Parley, ParleyError

pytestmark = pytest.mark.long


@pytest.fixture(scope="session")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


@pytest.fixture
def backend(closed: Cluster) -> Iterator[Parley]:
    with Parley(closed.nodes, token=closed.access) as parley:
        yield parley


@pytest.fixture
def client(start: Start, closed: Cluster) -> Driver:
    return start(closed.nodes, PARLEY_ACCESS=closed.access)


def create(backend: Parley, name: str, *users: str) -> str:
    return backend.chat.create_room(name, "ann", private=True, users=["ann", *users]).id


def work(start: Start, closed: Cluster, name: str, nodes: str = "") -> Driver:
    """A worker with no more permissions than it needs."""
    token = closed.token("--write", f"queue:{name}", "--read", f"moderate*:{name}/")
    worker = start(nodes or closed.nodes, PARLEY_ACCESS=token)
    worker.begin("work", queue=name, grace=0)
    return worker


# Sources


def test_sources_are_set_listed_and_deleted(client: Driver, name: str) -> None:
    source = client.call(
        "source", queue=name, id="a/b", rooms=name, events=["room_created"], time_limit=9
    )
    assert source == [name, ["room_created"], 9, 0, 0]
    assert client.call("get_source", queue=name, id="a/b") == source
    assert len(client.call("source", queue=name, id="c", rooms=name)[1]) == 6
    assert client.call("sources", queue=name) == ["a/b", "c"]
    for _ in range(2):
        client.call("delete_source", queue=name, id="a/b")
    assert client.call("get_source", queue=name, id="a/b") is None
    assert client.failure("source", queue=name, id="c", rooms=name, events=[])["status"] == 400


def test_a_handler_gets_the_change_and_the_current_message(
    start: Start, closed: Cluster, backend: Parley, name: str
) -> None:
    backend.sources.set(name, "index", f"{name}/")
    room = create(backend, title := f"{name}/7")
    for text in "ab":
        backend.chat.publish(room, "ann", text)
    backend.chat.edit(room, 1, "new")
    backend.chat.delete(room, 2)
    backend.chat.add_user(room, "bob")
    worker = work(start, closed, name)
    edited, deleted = [[1, "new", False]], [[2, "[deleted]", True]]
    assert [(job["change"], job["messages"]) for job in (worker.read() for _ in range(6))] == [
        (["room_created", title, "ann", 0], []),
        (["message", title, "ann", 1], edited),
        (["message", title, "ann", 2], deleted),
        (["edited", title, "ann", 1], edited),
        (["deleted", title, "ann", 2], deleted),
        (["users", title, "bob", 2], []),
    ]
    backend.pause(name)
    backend.chat.publish(room, "ann", "c")
    backend.chat.delete_room(room)
    backend.resume(name)
    outcomes = [(job["room_deleted"], job["messages"]) for job in (worker.read(), worker.read())]
    assert outcomes == [(False, []), (True, [])]


def test_a_gap_yields_the_messages_up_to_the_last_at_its_start(
    start: Start, closed: Cluster, backend: Parley, name: str
) -> None:
    def publish(room: str, count: int) -> None:
        post = backend.operation("room.publish", room, {"username": "ann", "content": "a"})
        for done in range(0, count, 50):
            backend.batch([post] * min(50, count - done))

    def publish_before_the_second_page(request: Request) -> None:
        if request.query.get("after") == "201":
            publish(kept, 1)

    backend.sources.set(name, "index", f"{name}/", events=["message"], limit=1)
    kept, gone = create(backend, f"{name}/kept"), create(backend, f"{name}/gone")
    publish(kept, 210)
    publish(gone, 1)
    backend.chat.delete_room(gone)
    with Gateway(closed.url(1)) as gateway:
        gateway.intercept = publish_before_the_second_page
        worker = work(start, closed, name, gateway.url)
        jobs = [worker.read() for _ in range(4)]
    seen = [
        (job["change"][1], job["room_deleted"], [m[0] for m in job["messages"]]) for job in jobs
    ]
    assert sorted(seen) == [
        (f"{name}/gone", True, []),
        (f"{name}/kept", False, [1]),
        (f"{name}/kept", False, list(range(2, 211))),
        (f"{name}/kept", False, [211]),
    ]


# Rooms


def test_roles_and_closing_restrict_a_room(client: Driver, backend: Parley, name: str) -> None:
    room = create(backend, name, "constructor")
    client.call("add_user", room=room, user="bob", role="reader")
    client.call("add_user", room=room, user="bob")
    roles = {"ann": "editor", "bob": "reader", "constructor": "editor"}
    assert client.call("roles", room=room) == roles
    client.call("join", room=name, user="bob")
    assert client.failure("say", text="a")["status"] == 403
    client.call("add_user", room=room, user="bob", role="poster")
    client.call("close", room=room)
    assert client.failure("publish", room=room, user="ann", text="a")["error"] == "Conflict"
    assert client.failure("say", text="a")["status"] == 409
    inbox = client.call("inbox", user="bob", prefix=name)
    assert inbox == {"rooms": [[room, 0, "poster", True]], "last": [None], "next": None}
    client.call("reopen", room=room)
    assert (client.call("say", text="b"), client.call("next")) == (1, "b")


def test_a_room_is_created_with_roles(client: Driver, name: str) -> None:
    roles = {"ben": "reader", "cy": "poster"}
    room = client.call("create_private", name=name, users=["ann", "ben"], roles=roles)
    assert client.call("roles", room=room) == {"ann": "editor"} | roles
    assert client.failure("publish", room=room, user="ben", text="a")["status"] == 403


def test_the_inbox_has_pages_by_activity(client: Driver, backend: Parley, name: str) -> None:
    rooms = [create(backend, f"{name}/{number}", "bob") for number in range(3)]
    client.call("publish", room=rooms[1], user="ann", text="mine", mark_read=True)
    client.call("publish", room=rooms[0], user="bob", text="his")
    page = client.call("inbox", user="ann", prefix=name)
    assert page["rooms"] == [[rooms[0], 1, "editor", False], [rooms[1], 0, "editor", False]]
    assert page["last"] == ["his", "mine"]
    page = client.call("inbox", user="ann", prefix=name, after=page["next"])
    assert ([room[0] for room in page["rooms"]], page["next"]) == ([rooms[2]], None)


def test_read_positions_arrive_among_the_signals(
    start: Start, closed: Cluster, backend: Parley, name: str
) -> None:
    room = create(backend, name, name)
    with Gateway(closed.url(1)) as gateway:
        client = start(gateway.url, PARLEY_ACCESS=closed.access)
        client.call("listen", user=name)
        client.call("join", room=name, user=name)
        for text in "ab":
            backend.chat.publish(room, "ann", text)
        backend.chat.mark_read(room, name, 1)
        assert client.call("heard") == [room, 1, 1]
        backend.chat.signal_user(name, "ann", "ring")
        assert client.call("heard") == "ring"
        client.call("say", text="c", mark_read=True)
        assert client.call("heard") == [room, 3, 0]


# Public rooms


def user_token(closed: Cluster, user: str, *options: str) -> str:
    scopes = ["--write", "room*:", "--write", "own-image*:", "--write", "cache*:"]
    return closed.token("--user", user, *scopes, *options)


def sees(driver: Driver, do: str, expected: object) -> None:
    until(lambda: driver.call(do) == expected, f"{do} to be {expected}")


def refusal(driver: Driver, do: str, **fields: object) -> tuple[int, str | None]:
    error = driver.failure(do, **fields)
    return error["status"], error["reason"]


def test_a_subscriber_has_a_badge(client: Driver, backend: Parley, name: str) -> None:
    room = backend.chat.create_room(name, "ann").id
    client.call("follow", user=name)
    client.call("change_user", method="subscribe", room=room, user=name)
    for text in "ab":
        backend.chat.publish(room, "ann", text)
    sees(client, "badges", [2, [2, "b", True, None]])
    backend.chat.delete(room, 2)
    sees(client, "badges", [1, [2, "a", True, None]])
    assert client.call("subscribers", room=room) == [[name, 0, 2, 1]]
    backend.chat.delete(room, 1)
    backend.chat.mute(room, name)
    sees(client, "badges", [0, [2, None, True, "muted"]])
    client.call("change_user", method="unsubscribe", room=room, user=name)
    sees(client, "badges", [0])


def test_a_mute_and_a_ban_are_named(
    start: Start, client: Driver, closed: Cluster, backend: Parley, name: str
) -> None:
    room = backend.chat.create_room(name, "ann").id
    user = start(closed.nodes, PARLEY_ACCESS=user_token(closed, name))
    image = backend.upload(b"a", room=room)
    user.call("join", room=name, user=name)
    client.call("change_user", method="mute", room=room, user=name)
    sees(user, "restriction", "muted")
    assert refusal(user, "say", text="a") == (403, "muted")
    assert refusal(client, "publish", room=room, user=name, text="a") == (403, "muted")
    client.call("change_user", method="unrestrict", room=room, user=name)
    sees(user, "restriction", None)
    client.call("change_user", method="ban", room=room, user=name)
    assert client.call("restrictions", room=room) == {name: "banned"}
    assert refusal(user, "next") == (403, "banned")
    assert refusal(user, "upload", text="a", room=room) == (403, "banned")
    assert refusal(user, "download", id=image) == (403, "banned")
    assert refusal(user, "join", room=name, user=name) == (403, "banned")


def test_an_application_can_set_the_reason_of_a_python_error() -> None:
    error = ParleyError("refused")
    error.reason = "spam"
    assert error.reason == "spam"


def test_subscribers_and_restrictions_are_paged(client: Driver, backend: Parley, name: str) -> None:
    room = backend.chat.create_room(name, "ann").id
    users = [f"{number:04} +&/é" for number in range(1001)]
    operations = [backend.operation("room.subscribe", room, user=user) for user in users]
    operations += [
        backend.operation("room.restrict", room, user=user, restriction="muted") for user in users
    ]
    for index in range(0, len(operations), 50):
        backend.batch(operations[index : index + 50])
    assert [each[0] for each in client.call("subscribers", room=room)] == users
    assert client.call("restrictions", room=room) == dict.fromkeys(users, "muted")


def test_a_users_rate_limit_is_not_waited_for(start: Start, gateway: Gateway) -> None:
    body = json.dumps({"title": "RATE_LIMITED", "limit": "user_rate"})
    gateway.intercept = lambda _: page(429, body, "application/problem+json")
    error = start(gateway.url).failure("publish", room="a", user="ann", text="a")
    assert (error["error"], len(gateway.seen("/messages"))) == ("Full", 1)


# Tokens


def test_calls_share_a_token_and_its_successor(start: Start, closed: Cluster, name: str) -> None:
    commands: list[dict[str, Any]] = [
        {"do": "create_all", "keys": [f"{name}{number}" for number in range(20)]},
        {"do": "upload", "text": "a"},
        {"do": "join", "room": name, "user": name, "create": True},
        {"do": "rooms"},
    ]
    for command in commands:
        driver = start(closed.nodes, tokens=["expired.long.ago", closed.access], reuse=True)
        driver.call(**command)
        driver.call("get", key=name)
        assert driver.call("fetches") == 2, command


def test_a_reused_token_is_renewed_on_the_open_connection(
    start: Start, closed: Cluster, name: str
) -> None:
    """The node is made to announce an early expiry, so that no refusal can cause the renewal."""
    tokens = [user_token(closed, name), user_token(closed, name, "--for", "1h")]
    with Gateway(closed.url(1)) as gateway:
        gateway.rewrite = lambda data: re.sub(rb'(?<="expires_in":)4\d{4}', b"    1", data)
        user = start(gateway.url, tokens=tokens, reuse=True)
        user.call("join", room=name, user=name, create=True)
        sees(user, "fetches", 2)


def test_streams_outlive_a_token_but_not_a_revoked_user(
    start: Start, closed: Cluster, backend: Parley, name: str
) -> None:
    room = create(backend, name, name)
    tokens = [user_token(closed, name, "--issuer", issuer) for issuer in ["old", "new"]]
    user = start(closed.url(1), tokens=tokens, reuse=True)
    user.call("join", room=name, user=name)
    user.call("follow", user=name)
    closed.call("POST", f"/access/revoked/old%2F{name}")
    backend.chat.publish(room, "ann", "a")
    assert user.call("next") == "a"
    sees(user, "badges", [1, [1, "a", False, None]])
    assert user.call("fetches") == 2
    closed.call("POST", f"/access/revoked/new%2F{name}")
    for do in ["next", "inbox_end", "get"]:
        assert refusal(user, do, key=name) == (401, "revoked"), do
    assert refusal(user, "upload", text="a") == (401, "revoked")


# Attachments


def test_a_backend_uploads_for_a_user(client: Driver, closed: Cluster, name: str) -> None:
    client.call("upload", text="a", user=name)
    [image] = closed.call("GET", f"/images?owner=parley/{name}")["images"]
    time = datetime.fromisoformat(image["uploaded_at"]).timestamp()
    assert client.call("upload_times", owner=f"parley/{name}") == [pytest.approx(time, abs=0.01)]


def test_an_attachment_is_for_the_users_of_its_room(
    start: Start, closed: Cluster, backend: Parley, name: str
) -> None:
    def as_user(user: str) -> Driver:
        token = closed.token("--user", user, "--write", "own-image*:")
        return start(closed.nodes, PARLEY_ACCESS=token)

    room, ann, bob = create(backend, name, "bob"), as_user("ann"), as_user("bob")
    image = ann.call("upload", text="GIF89a", name="cat.gif", room=room)
    assert bob.call("download_file", id=image) == ["cat.gif", "image/gif", "GIF89a"]
    backend.chat.remove_user(room, "bob")
    assert bob.failure("download", id=image)["status"] == 403
    assert bob.failure("upload", text="a", room=room)["status"] == 403
    assert ann.failure("upload", text="a", room="")["status"] == 400


@pytest.mark.parametrize(
    ("given", "text", "expected"),
    [
        ('../K\u00e4se "50%"; x.pdf', "a", ['K\u00e4se "50%"; x.pdf', "application/pdf"]),
        (
            "a; filename*=UTF-8''b.svg",
            "a",
            ["a; filename*=UTF-8''b.svg", "application/octet-stream"],
        ),
        ("empty.png", "", ["empty.png", "image/png"]),
        (None, "a", [None, "application/octet-stream"]),
    ],
)
def test_a_download_has_its_name_and_type(
    client: Driver, given: str | None, text: str, expected: list[Any]
) -> None:
    image = client.call("upload", text=text, **({"name": given} if given else {}))
    assert client.call("download_file", id=image) == [*expected, text]


def test_the_images_of_an_owner_include_unfinished_uploads(
    client: Driver, closed: Cluster, backend: Parley, name: str
) -> None:
    room = create(backend, name, name)
    backend.upload(b"of another owner")
    token = closed.token("--user", name, "--write", "own-image*:")
    with Parley(closed.nodes, token=token) as owner:
        owner.call("image.begin", upload_length=9)
        image = owner.upload(b"a", "a.txt", room=room)
    images = sorted(client.call("images", owner=f"parley/{name}"), key=lambda each: each[2])
    assert images == [[image, "a.txt", 1, True, room], [images[1][0], "", 9, False, None]]


# asyncio


def test_the_async_client_has_all_of_it(closed: Cluster, name: str) -> None:
    async def run(parley: AsyncParley, gateway: Gateway) -> None:
        async def remind(job: AsyncJob) -> None:
            async for message in job.messages():
                await parley.send(name, {"of": message.content}, key="k", replace=True, delay=600)
                if message.sequence == 2:
                    stop.set()

        chat, stop = parley.chat, asyncio.Event()
        source = await parley.sources.set(name, "s", name, events=["message"])
        assert [each async for each in parley.sources.list(name)] == [source]
        room = (await chat.create_room(name, "ann", private=True, users=["ann"])).id
        await chat.add_user(room, name, "poster")
        assert await chat.roles(room) == {"ann": "editor", name: "poster"}
        async with chat.signals(name, read_positions=True) as signals:
            await chat.publish(room, name, "a", mark_read=True)
            assert (await anext(signals)).room_id == room
        await chat.publish(room, "ann", "b")
        await parley.work(name, remind, stop=stop)
        assert (job := await parley.job_by_key(name, "k")) and job.data == {"of": "b"}

        gateway.requests.clear()
        messages = await asyncio.gather(*(chat.message(room, number) for number in (1, 2, 3)))
        assert [each and each.content for each in messages] == ["a", "b", None]
        states = await asyncio.gather(*(parley.cancel_by_key(name, key) for key in "kx"))
        assert states == ["delayed", None]
        assert [each.path for each in gateway.requests].count("/bulk") == 2

        image = await parley.upload(b"a", f"{name}.txt", room=room)
        assert (await parley.download_file(image)).name == f"{name}.txt"
        assert image in [each.id async for each in parley.images("parley/test")]
        with pytest.raises(TypeError, match="owner"):
            await anext(parley.images(None))
        await chat.close_room(room)
        assert [each.closed for each in (await chat.inbox(name, prefix=name)).rooms] == [True]

        room = (await chat.create_room(f"public/{name}", "ann")).id
        for user, change in zip("abc", [chat.mute, chat.ban, chat.unsubscribe], strict=True):
            await chat.subscribe(room, user)
            await change(room, user)
        assert [each.username async for each in chat.subscribers(room)] == ["a"]
        await chat.unrestrict(room, "b")
        assert await chat.restrictions(room) == {"a": "muted"}
        image = await parley.upload(b"a", user=name)
        assert [each.id async for each in parley.images(f"parley/{name}")] == [image]

    async def main() -> None:
        with Gateway(closed.url(1)) as gateway:
            async with AsyncParley(gateway.url, token=closed.access) as parley:
                await run(parley, gateway)

    asyncio.run(main())
