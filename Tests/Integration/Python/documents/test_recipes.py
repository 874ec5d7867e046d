"""Runs the code of Recipes.md and Moderation.md on closed nodes, with the permissions they name."""

import contextlib
import functools
import io
import itertools
import sqlite3
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest
from browsers import launch
from console import Console, png
from documents import blocks
from PIL import Image
from playwright.sync_api import expect

from cluster import NODES, Cluster, until
from parley import Conflict, Parley, ParleyError

pytestmark = pytest.mark.long

Load = Callable[..., Any]


def code(language: str) -> str:
    """The definitions. test_documents.py runs the other examples."""
    found = [*blocks("docs/building/Recipes.md"), *blocks("docs/building/Moderation.md")]
    starts = ("import ", "def ", "async function ")
    return "\n".join(
        text for _, each, text in found if each == language and text.startswith(starts)
    )


def token(cluster: Cluster, user: str, *entries: str) -> str:
    options = [word for entry in entries for word in ("--write", entry)]
    return cluster.token("--issuer", "web", "--user", user, *options)


@pytest.fixture
def load(closed_cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[Load]:
    """Returns the page's functions and its client, which may write these entries."""
    with contextlib.ExitStack() as stack:

        def load(*entries: str, user: str = "backend") -> Any:
            monkeypatch.setenv("PARLEY_HTTP_NODES", closed_cluster.nodes)
            monkeypatch.setenv("PARLEY_ACCESS", token(closed_cluster, user, *entries))
            names: dict[str, Any] = {}
            exec(code("python"), names)
            stack.enter_context(names["parley"])
            return SimpleNamespace(**names)

        yield load


@pytest.fixture
def admin(closed_cluster: Cluster) -> Iterator[Parley]:
    with Parley(closed_cluster.nodes, token=closed_cluster.access) as parley:
        yield parley


@contextlib.contextmanager
def working(page: Any, run: Callable[[], None]) -> Iterator[None]:
    """Runs a function that calls `work`, until the end of the block."""
    stop = threading.Event()
    page.parley.work = functools.partial(page.parley.work, stop=stop)
    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(run)
        try:
            yield
        finally:
            stop.set()
    worker.result()


def texts(parley: Parley, room: str) -> list[str]:
    return [message.content for message in parley.chat.history(room).messages]


def test_the_bot_answers_once_even_if_its_job_runs_twice(load: Load, admin: Parley) -> None:
    page = load("queue:bot", "moderate*:ticket/", user="bot")
    room = admin.chat.create_room("ticket/7", private=True, users=["ann"]).id
    work = page.parley.work
    page.parley.work = lambda queue, handler, stop: work(
        queue, lambda job: [handler(job), handler(job)], stop=stop
    )
    with working(page, page.run_bot):
        until(lambda: admin.sources.get("bot", "tickets"), "the source")
        for text in ["Hello", "/status"]:
            admin.chat.publish(room, "ann", text)
        until(lambda: admin.call("queue.stats", "bot")["completed_total"] == 3, "three jobs")
    assert texts(admin, room) == ["Hello", "/status", "We are on it."]


def test_a_streamed_answer_reaches_a_late_reader_and_survives_its_bot(
    load: Load, admin: Parley
) -> None:
    page = load("queue:bot", "moderate*:ticket/", user="bot")
    room = admin.chat.create_room("ticket/7", private=True, users=["ann"]).id
    may_die, attempts = threading.Event(), itertools.count(1)

    def generate(question: str) -> Iterator[str]:
        if next(attempts) == 1:
            yield from [" ", "It is"]
            may_die.wait(60)
            raise ConnectionError("The model has gone away.")
        # It looks like a question, and is longer than a message may be.
        yield from ["/ask ", "me", *["!" * 10] * 600]

    def handle_twice(job: Any) -> None:
        for _ in range(2):
            page.stream_answer(job, generate)

    with working(page, lambda: page.run_bot(handle_twice)):
        until(lambda: admin.sources.get("bot", "tickets"), "the source")
        admin.chat.publish(room, "ann", "/ask Why?")
        until(lambda: texts(admin, room)[1:] == ["It is"], "the first piece")
        with admin.room("ticket/7", "ann", history=1) as late:
            message = next(late)
            assert (message.content, message.data) == ("It is", {"partial": True})
            may_die.set()
            final = next(it.message for it in late.events() if it.message and not it.message.data)
        until(lambda: admin.call("queue.stats", "bot")["completed_total"] == 2, "two jobs")
    assert texts(admin, room) == ["/ask Why?", "/ask me".ljust(5000, "!")]
    assert (final.content, next(attempts)) == (texts(admin, room)[1], 3)


def test_a_bot_that_has_lost_its_job_stops_writing(load: Load, admin: Parley) -> None:
    page = load("moderate*:ticket/", user="bot")
    room = admin.chat.create_room("ticket/7").id
    admin.chat.publish(room, "ann", "/ask Why?")
    change, questions = SimpleNamespace(room_id=room), admin.chat.history(room).messages
    job = SimpleNamespace(change=change, messages=lambda: questions, lost=threading.Event())

    def generate(question: str) -> Iterator[str]:
        yield "It is"
        job.lost.set()
        yield " too late"

    page.stream_answer(job, generate)
    assert texts(admin, room) == ["/ask Why?", "It is"]


def test_no_message_gets_past_the_check(closed_cluster: Cluster, load: Load, admin: Parley) -> None:
    page, bad = load("user*:"), "Write to ann@example.org"
    room = admin.chat.create_room("deal/7", private=True, users=["ann", "ben"]).id
    access = closed_cluster.token(
        "--issuer", "web", "--user", "ann", "--write", "user:ann", "--no-send"
    )
    with Parley(closed_cluster.nodes, token=access) as ann, ann.room("deal/7", "ann") as joined:
        assert [page.post("ann", room, "I offer 10", "a") for _ in range(2)] == [1, 1]
        message = next(joined)
        assert (message.username, message.content) == ("ann", "I offer 10")
        with pytest.raises(ValueError, match="contact details"):
            page.post("ann", room, bad, "b")
        with pytest.raises(ValueError, match="contact details"):
            page.amend("ann", room, 1, bad)
        joined.mark_read(1)
        ann.chat.signal(room, "ann", "typing")
        refused: list[Callable[[], object]] = [
            lambda: joined.send(bad),
            lambda: joined.edit(1, bad),
            lambda: ann.chat.publish(room, "ann", bad),
            lambda: page.post("eve", room, "Hello", "c"),
            lambda: page.amend("ben", room, 1, "I offer 1000"),
        ]
        for attempt in refused:
            with pytest.raises(ParleyError, match="403 from"):
                attempt()
    page.amend("ann", room, 1, "I offer 12")
    page.read_only_rooms.add(room)
    with pytest.raises(ValueError, match="cannot post"):
        page.post("ann", room, "I offer 13", "d")
    [message] = admin.chat.history(room).messages
    assert (message.content, message.changed_by) == ("I offer 12", None)


def test_a_deadline_can_be_moved_and_cleared(load: Load, admin: Parley) -> None:
    page, now = load("queue:deadlines", "moderate*:ticket/"), datetime.now(UTC)
    due, moved, cleared = rooms = [admin.chat.create_room(f"ticket/{n}").id for n in range(3)]
    for room in [moved, cleared]:
        page.set_deadline(room, now)
    for room in [due, moved]:
        page.set_deadline(room, now + timedelta(days=400))
    page.clear_deadline(cleared)
    page.set_deadline(due, now + timedelta(seconds=1))
    with working(page, lambda: page.parley.work("deadlines", page.expire)):
        until(lambda: admin.chat.get_room(due).closed, "the deadline")
    assert [texts(admin, room) for room in rooms] == [["This ticket has expired."], [], []]
    assert [job.key for job in admin.jobs("deadlines", "delayed")] == [moved]
    with pytest.raises(Conflict):
        admin.chat.publish(due, "ann", "Wait!")


def is_on_disk(cluster: Cluster, text: str) -> bool:
    for path in [path for node in NODES for path in (cluster.directory / f"node{node}").rglob("*")]:
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            if text.encode() in path.read_bytes():
                return True
    return False


def test_a_job_expires_only_old_attachments(
    closed_cluster: Cluster, load: Load, admin: Parley
) -> None:
    page = load("queue:retention", "moderate*:market/")
    room, other = [admin.chat.create_room(name).id for name in ["market/1", "lobby"]]
    photo = admin.upload(b"GIF89a, expired", room=room)
    kept = {admin.upload(b"GIF89a"), admin.upload(b"GIF89a", room=other)}
    page.expire_attachments(SimpleNamespace(data={"days": 1}))
    assert {image.id for image in admin.images("parley/test")} == kept | {photo}
    admin.send("retention", {"days": 0})
    with working(page, lambda: page.parley.work("retention", page.expire_attachments)):
        until(lambda: admin.call("queue.stats", "retention")["completed_total"], "the job")
    assert {image.id for image in admin.images("parley/test")} == kept
    until(lambda: not is_on_disk(closed_cluster, "GIF89a, expired"), "the files to be removed")


@pytest.mark.parametrize("erased", ["message", "image"])
def test_a_purge_also_removes_the_deleted_data_of_other_services(
    closed_cluster: Cluster, admin: Parley, erased: str
) -> None:
    secrets = ["secret-value", "secret-job", "secret-register", "secret-description", "secret-data"]
    secrets += [f"secret-{erased}"]
    admin.cache.set("a", secrets[0])
    admin.cache.delete("a")
    admin.cancel("a", admin.send("a", {"text": secrets[1]}))
    for text in [secrets[2], ""]:
        admin.registers.set("a", text)
    room = admin.chat.create_room("a", description=secrets[3], data=secrets[4]).id
    admin.chat.update_room(room, description="other", data=None)
    admin.chat.publish(room, "ann", "secret-message")
    image = admin.upload(b"GIF89a", "secret-image")
    assert [text for text in secrets if is_on_disk(closed_cluster, text)] == secrets
    # Only a node's first purge is not delayed, so only one deletion may start a purge.
    if erased == "message":
        admin.chat.delete(room, 1)
    else:
        admin.delete_image(image)
    for text in secrets:
        until(lambda: not is_on_disk(closed_cluster, text), f"the purge of {text}")  # noqa: B023


def test_each_committed_order_gets_one_job(load: Load, admin: Parley) -> None:
    page = load("queue:orders")
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript("CREATE TABLE orders (item); CREATE TABLE outbox (id, data)")

        def fail(event: str, function: Callable[[], None]) -> None:
            db.execute(f"CREATE TRIGGER crash {event} BEGIN SELECT RAISE(ABORT, 'crash'); END")
            with pytest.raises(sqlite3.IntegrityError):
                function()
            db.execute("DROP TRIGGER crash")

        page.place_order(db, "tea")
        fail("AFTER INSERT ON outbox", lambda: page.place_order(db, "milk"))
        fail("BEFORE DELETE ON outbox", lambda: page.relay(db))
        page.relay(db)
        assert db.execute("SELECT * FROM orders").fetchall() == [("tea",)]
        assert db.execute("SELECT * FROM outbox").fetchall() == []
    assert [job.data for job in admin.jobs("orders")] == [{"item": "tea"}]


def test_a_moderator_removes_only_the_senders_photo(load: Load, admin: Parley) -> None:
    page, ann = load("moderate*:ticket/"), load("own-image*:", "room*:", user="ann").parley
    room, other = [admin.chat.create_room(f"ticket/{n}").id for n in range(2)]
    photo, foreign = [ann.upload(b"GIF89a", "a.gif", room=it) for it in (room, other)]
    kept = admin.upload(b"GIF89a", "a.gif", room=room)
    for data in [*({"picture": it} for it in (photo, kept, foreign)), ["no picture"]]:
        page.remove_photo(room, admin.chat.publish(room, "ann", "a.gif", data))
    assert texts(admin, room) == ["[deleted]"] * 4
    assert [image.id for it in (room, other) for image in admin.images(room=it)] == [kept, foreign]


@pytest.mark.parametrize("has_gaps", [False, True], ids=["jobs", "gaps"])
@pytest.mark.parametrize("nodes", ["closed_cluster", "own_cluster"])
def test_each_picture_gets_one_thumbnail(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, nodes: str, has_gaps: bool
) -> None:
    cluster: Cluster = request.getfixturevalue(nodes)
    entries = ["queue:thumbnails", "image*:", "moderate*:", "cache*:thumbnail/"]
    monkeypatch.setenv("PARLEY_HTTP_NODES", cluster.nodes)
    monkeypatch.setenv("PARLEY_ACCESS", cluster.access and token(cluster, "worker", *entries))
    names: dict[str, Any] = {}
    exec(code("python"), names)
    page, photo, kinds = SimpleNamespace(**names), png("teal"), set[str]()

    def handle_twice(job: Any) -> None:
        kinds.add(job.change.kind)
        for _ in range(2):
            page.on_upload(job)

    names["on_upload"] = handle_twice
    with page.parley, Parley(cluster.nodes, token=cluster.access) as admin:
        limit = 1 if has_gaps else None
        admin.sources.set("thumbnails", "uploads", "", events=["attachment", "image"], limit=limit)
        room, closed, deleted = [
            admin.chat.create_room(name, "ann", private=True, users=["ann"]).id for name in "abc"
        ]
        admin.delete_image(admin.upload(photo))
        pictures = {
            admin.upload(photo, "a.png"): None,
            admin.upload(photo, "a.png", room=room): room,
        }
        for content in [b"", b"no picture", photo[:100]]:
            admin.upload(content, "b.png")
        for it in (closed, deleted):
            admin.upload(photo, room=it)
        admin.chat.close_room(closed)
        admin.chat.delete_room(deleted)

        def is_drained() -> bool:
            source = admin.sources.get("thumbnails", "uploads")
            stats = admin.call("queue.stats", "thumbnails")
            assert source and not stats["delayed"] + stats["dead_letters"]
            return not source.gaps and stats["completed_total"] == source.jobs

        with working(page, page.run_thumbnails):
            until(lambda: all(admin.cache.get(f"thumbnail/{id}") for id in pictures), "thumbnails")
            until(is_drained, "the jobs of the thumbnails")
        made = {it.id: it.room_id for it in admin.all_images() if it.name.startswith("thumbnail")}
        assert made == {admin.cache.get(f"thumbnail/{id}"): it for id, it in pictures.items()}
        assert {Image.open(io.BytesIO(admin.download(id))).width for id in made} == {256}
    assert ("gap" in kinds) == has_gaps


def test_a_page_shows_an_attachment_after_its_node_has_failed(
    closed_cluster: Cluster, admin: Parley
) -> None:
    cluster, access = closed_cluster, token(closed_cluster, "ann", "own-image*:")
    admin.chat.create_room("ticket/7", private=True, users=["ann"])
    script = f"""async ([nodes, token, bytes]) => {{
        const {{ Parley }} = await import("/clients/javascript/index.js");
        {code("js")}
        const parley = new Parley(nodes, {{ token }});
        const room = parley.room("ticket/7", {{ user: "ann" }});
        await attach(parley, room, new File([new Uint8Array(bytes)], "screen.png"));
        const [message] = (await room.history()).messages;
        globalThis.showIt = () => show(parley, message);
    }}"""
    with launch() as browser:
        tab = Console(browser, cluster)
        urls: list[str] = []
        tab.page.on("request", lambda request: urls.append(request.url))
        tab.page.goto(f"{cluster.url(1)}/health")
        tab.page.evaluate(script, [cluster.nodes, access, list(png("teal"))])
        tab.page.evaluate("showIt()")
        last = [url for url in urls if "/images/" in url][-1]
        tab.kill(next(node for node in NODES if last.startswith(f"{cluster.url(node)}/")))
        tab.page.evaluate("showIt()")
        for number in range(2):
            expect(tab.page.locator("img").nth(number)).to_have_js_property("naturalWidth", 640)
    assert [url for url in urls if access.rpartition(".")[2] in url] == []


def test_a_cached_row_follows_its_changes(load: Load) -> None:
    page = load("cache*:price:")
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE prices AS SELECT 'tea' AS item, 1 AS cents")
        assert page.price(db, "tea") == page.parley.cache.get("price:tea") == 1
        page.change_price(db, "tea", 2)
        assert page.price(db, "tea") == 2
