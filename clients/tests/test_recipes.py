"""Runs the code of docs/Recipes.md on closed nodes, with the permissions that the page names."""

import contextlib
import functools
import shutil
import sqlite3
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest
from console import Console, png
from documents import blocks
from playwright.sync_api import expect, sync_playwright

from cluster import NODES, Cluster, until
from parley import Conflict, Parley, ParleyError

Load = Callable[..., Any]


def code(language: str) -> str:
    return "\n".join(text for _, each, text in blocks("docs/Recipes.md") if each == language)


def token(cluster: Cluster, user: str, *entries: str) -> str:
    options = [word for entry in entries for word in ("--write", entry)]
    return cluster.token("--issuer", "web", "--user", user, *options)


@pytest.fixture
def load(closed_cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[Load]:
    """Returns the page's functions and its client, which may write these entries."""
    with contextlib.ExitStack() as stack:

        def load(*entries: str) -> Any:
            monkeypatch.setenv("PARLEY_HTTP_NODES", closed_cluster.nodes)
            monkeypatch.setenv("PARLEY_ACCESS", token(closed_cluster, "backend", *entries))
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
    page = load("queue:bot", "moderate*:ticket/")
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


def test_an_erased_user_leaves_no_message_and_no_image(
    closed_cluster: Cluster, load: Load, admin: Parley
) -> None:
    page = load("node*:", "moderate*:", "image*:")
    private = admin.chat.create_room("ticket/7", private=True, users=["ann", "ben"]).id
    public = admin.chat.create_room("lobby").id
    filler = admin.operation("room.publish", public, {"username": "ben", "content": "more"})
    for _ in range(4):
        admin.batch([filler] * 60)
    admin.chat.publish(private, "ben", "Hello")
    kept = admin.upload(b"GIF89a of somebody else", "other.gif")
    access = token(closed_cluster, "ann", "room:lobby", "own-image*:")
    with Parley(closed_cluster.nodes, token=access) as ann:
        for room in [private, public]:
            ann.chat.publish(room, "ann", "my address")
        ann.upload(b"GIF89a of ann", "attached.gif", room=private)
        ann.upload(b"GIF89a of ann", "avatar.gif")
        ann.call("image.begin", upload_length=5)
        admin.chat.close_room(private)
        assert len(list(admin.images("web/ann"))) == 3
        for _ in range(2):
            page.erase("ann")
        with pytest.raises(ParleyError) as refusal:
            ann.chat.publish(public, "ann", "I am back")
        assert refusal.value.status == 401
    assert texts(admin, private) == ["Hello", "[deleted]"]
    assert texts(admin, public)[-2:] == ["more", "[deleted]"]
    assert admin.chat.users(private) == ["ben"]
    assert list(admin.images("web/ann")) == []
    assert admin.download(kept) == b"GIF89a of somebody else"
    until(lambda: not is_on_disk(closed_cluster, "GIF89a of ann"), "the files to be removed")


def test_a_purge_also_removes_the_deleted_data_of_other_services(
    closed_cluster: Cluster, admin: Parley
) -> None:
    secrets = ["secret-value", "secret-job", "secret-register", "secret-name", "secret-message"]
    admin.cache.set("a", secrets[0])
    admin.cache.delete("a")
    admin.cancel("a", admin.send("a", {"text": secrets[1]}))
    for text in [secrets[2], ""]:
        admin.registers.set("a", text)
    admin.delete_image(admin.upload(b"GIF89a", secrets[3]))
    room = admin.chat.create_room("a").id
    admin.chat.publish(room, "ann", secrets[4])
    assert [text for text in secrets if is_on_disk(closed_cluster, text)] == secrets
    # A node's first purge is not delayed.
    admin.chat.delete(room, 1)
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
    with sync_playwright() as playwright:
        tab = Console(playwright.chromium.launch(executable_path=shutil.which("chromium")), cluster)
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
