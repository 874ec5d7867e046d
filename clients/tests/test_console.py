"""The web console in headless Chromium, against real nodes.

SCREENSHOTS names a directory for screenshots of all views. With CONSOLE_FROM_DISK=1 the console's
files come from the work tree instead of the node, so a change needs no build.
"""

import base64
import contextlib
import json
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from pathlib import Path
from urllib.parse import quote, urlsplit

import pytest
import yaml
from console import (
    MARKUP,
    SVG,
    Console,
    add_dead_letters,
    add_waiter,
    chat_user,
    fill,
    png,
    stats,
)
from playwright.sync_api import Browser, FilePayload, Locator, Route, expect
from test_attachments import begin, create_room, user_token

from cluster import NODES, Cluster, until
from parley import Parley

pytestmark = pytest.mark.long

Opener = Callable[[Cluster], Console]


@pytest.fixture
def held() -> Iterator[contextlib.ExitStack]:
    """Connections that stay open until the test ends."""
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def new_console(browser: Browser) -> Iterator[Opener]:
    """List it after the cluster fixture, so that the tab closes before the nodes stop."""
    consoles: list[Console] = []

    def make(cluster: Cluster) -> Console:
        consoles.append(Console(browser, cluster))
        return consoles[-1]

    yield make
    for console in consoles:
        console.page.context.close()
    errors = [line for console in consoles for line in console.errors]
    assert not errors, "\n".join(errors)


def test_every_view_outlives_the_node_that_served_the_page(
    own_cluster: Cluster, held: contextlib.ExitStack, tmp_path: Path, new_console: Opener
) -> None:
    leader = own_cluster.leader()
    ben = fill(own_cluster, leader % 3 + 1, held, tmp_path)
    console = new_console(own_cluster)
    page = console.page
    hosts: set[str] = set()
    page.on("request", lambda request: hosts.add(urlsplit(request.url).netloc))
    console.open(node=leader)
    expect(page.locator(".link.feeds")).to_have_text([re.compile(r"lag \d")] * 2)
    expect(console.row(f"node{own_cluster.leader()}")).to_contain_text("leader")
    console.inspect("cluster")
    console.go("/chat/tea")
    console.sees("watching", "Tea at four?")
    console.submit({"Your name": "ann"})
    expect(page.get_by_label("Message", exact=True)).to_be_visible()

    # The node hangs first, so that the message is certainly in flight when the node dies.
    console.allow_failed_connections(leader)
    page.get_by_label("Message", exact=True).fill("Yes, please.")
    own_cluster.pause(leader)
    page.keyboard.press("Enter")
    console.sees("sending")
    console.kill(leader)
    expect(page.locator(".unsent")).to_have_count(0)
    ben.send("I bring the cake.")
    expect(page.locator(".message p")).to_have_text(
        ["The backup is done.", MARKUP, "Tea at four?", "Yes, please.", "I bring the cake."]
    )
    expect(page.locator(".members li")).to_have_text(["ben"])
    console.sees(re.compile(f"Connected to node[^{leader}]"), within="header")
    assert hosts <= {urlsplit(url).netloc for url in own_cluster.urls}
    console.inspect("room")

    for view, name, shown, detail in [
        ("Chat", "", "tea", ""),
        ("Locks", "backup", "bobcarol", "Release the lock"),
        ("Queues", "mail", "thumbnails", '{"n":8}'),
        ("Cache", "user:7", "front-page", '"teams"'),
        ("Images", "navy.png", "No preview", "Download"),
    ]:
        page.get_by_role("navigation").get_by_role("link", name=view).click()
        console.sees(shown)
        expect(page.locator(".preview img")).to_have_count(4 if view == "Images" else 0)
        console.inspect(view.lower())
        if name:
            page.get_by_role("link", name=name).click()
            console.sees(detail)
            expect(page.locator(".preview img")).to_have_count(1 if view == "Images" else 0)
            expect(page).to_have_title(f"{name} · Parley")
            console.inspect(f"{view.lower()}-one")
    console.go("/locks")
    page.get_by_role("link", name=MARKUP).click()
    console.sees(MARKUP, "anonymous")

    console.go("/cluster")
    expect(console.row(f"node{leader}")).to_contain_text("down")
    expect(console.row(f"node{own_cluster.leader()}")).to_contain_text("leader")
    expect(page.locator(".link.down")).to_have_count(2)
    console.inspect("cluster-down")
    own_cluster.start(leader)
    expect(page.locator(".link.feeds")).to_have_count(2)
    page.get_by_role("link", name=f"node{leader}").click()
    expect(console.row("node")).to_contain_text(f"node{leader}")
    expect(console.row("memory_bytes")).to_contain_text("MiB")
    console.inspect("node")


def test_findings_are_shown_once_and_as_text(own_cluster: Cluster, new_console: Opener) -> None:
    add_dead_letters(own_cluster, "mail", 3)
    source = {"rooms": "tea", "events": ["message"], "limit": 1}
    own_cluster.call("PUT", f"/queue/bot/sources/{quote(MARKUP, '')}", source)
    room = create_room(own_cluster, "tea")
    for _ in range(3):
        own_cluster.call("POST", f"/rooms/{room}/messages", {"username": "ann", "content": "hi"})
    console = new_console(own_cluster)
    page = console.page
    console.open("/cluster")
    dead_letters = page.locator(".findings li").filter(has_text="workers gave up")
    expect(dead_letters.locator("p")).to_have_text(
        [
            "warning workers gave up on 3 jobs",
            "Read their errors, and then retry or purge them.",
            "Reported by node1, node2, node3",
        ]
    )
    console.sees(f"the source {MARKUP} of queue bot", within=".findings")
    console.inspect("findings")


def test_the_listed_addresses_are_the_http_ports(cluster: Cluster) -> None:
    for node in NODES:
        listed = cluster.call("GET", "/cluster", node=node)["urls"]
        assert [f"http://{address}" for address in listed] == cluster.urls


def test_a_room_beyond_the_first_megabyte_is_listed_and_opened(
    own_cluster: Cluster, held: contextlib.ExitStack, new_console: Opener
) -> None:
    ben = chat_user(own_cluster, 1, held)
    for number in range(270):
        room = {"room_name": f"team {number}", "description": "d" * 4096}
        ben.request("create_room", "room_created", creator_id="ben", **room)
    console = new_console(own_cluster)
    console.open("/chat?prefix=team+269")
    console.page.get_by_role("link", name="team 269").click()
    console.sees("watching")


def test_actions(own_cluster: Cluster, held: contextlib.ExitStack, new_console: Opener) -> None:
    cluster, console = own_cluster, new_console(own_cluster)
    page = console.page
    console.open()
    for view, command in [
        ("locks", "lock run"),
        ("queues", "queue send"),
        ("cache", "cache set"),
        ("chat", "chat --user"),
        ("images", "images send-image"),
    ]:
        console.go(f"/{view}")
        console.sees(f"parley {command}", within=".empty")
    console.inspect("empty")

    content = png("indigo")
    dropped = page.evaluate_handle(
        """bytes => {
            const transfer = new DataTransfer();
            transfer.items.add(new File([new Uint8Array(bytes)], "dropped.png"));
            return transfer;
        }""",
        list(content),
    )
    page.locator(".drop").dispatch_event("drop", {"dataTransfer": dropped})
    with page.expect_file_chooser() as chooser:
        console.press("Choose files")
    chooser.value.set_files({"name": "a.svg", "mimeType": "image/svg+xml", "buffer": SVG})
    expect(page.locator(".preview img[src^='data:image/webp']")).to_have_count(2)
    page.locator(".uploads").get_by_role("link", name="dropped.png").click()
    with page.expect_download() as download:
        console.press("Download")
    assert download.value.path().read_bytes() == content
    console.press("Delete the image", confirm="Delete")
    expect(page.locator(".gallery li")).to_have_text([re.compile("a.svg")])

    add_dead_letters(cluster, "mail", 22)
    console.go("/queues/mail")
    expect(page.get_by_role("rowheader")).to_have_count(20)
    page.get_by_role("link", name="Next page").click()
    expect(page.get_by_role("rowheader")).to_have_count(2)
    console.sees('"invoice":4121')
    console.press("Purge dead letters")
    console.inspect("question")
    page.keyboard.press("Escape")
    console.press("Retry all", confirm="Retry")
    console.sees("Retried 22 dead letters", within="#toast")
    add_dead_letters(cluster, "bills", 2)
    console.go("/queues/bills?state=dead")
    console.submit({"Message, a JSON object": '{"sum": 1.10}'})
    console.sees("Sent message", within="#toast")
    console.press("Purge dead letters", confirm="Purge")
    console.sees("No dead jobs")
    assert [stats(cluster, queue)["depth"] for queue in ["mail", "bills"]] == [22, 1]
    console.press("Purge the queue", confirm="Purge")
    console.sees("Purged 1 message", within="#toast")

    cluster.call("POST", "/lock/backup?owner=alice&ttl=900")
    held.enter_context(add_waiter(cluster, 1, "backup", "bob"))
    console.go("/locks/backup")
    console.press("Release the lock", confirm="Release")
    console.sees("Nobody waits")
    assert cluster.call("GET", "/lock/backup")["owners"] == ["bob"]

    console.go("/cache")
    console.submit({"Key": "a/b", "Value, as JSON or text": "hello", "Seconds to live": "900"})
    expect(console.row("a/b")).to_contain_text("15 min")
    page.get_by_role("link", name="a/b").click()
    console.sees('"hello"', within="pre")
    console.submit({"Value, as JSON or text": "[1, 2]"})
    console.press("Replace")
    console.sees("never")
    assert cluster.call("GET", "/cache/a%2Fb")["data"] == [1, 2]
    console.press("Delete the value", confirm="Delete")
    console.sees("The cache is empty")

    console.go("/chat")
    console.submit({"Your name": "ann", "Room": "new room"})
    console.sees("There is no such room", "public room")
    assert cluster.call("GET", "/rooms")["rooms"] == []
    console.press("Create the room")
    console.sees("No messages yet")
    console.go("/chat/other")
    console.press("Create the room")
    console.sees("watching")
    ben = chat_user(cluster, 1, held)
    for number in range(130):
        ben.send(f"{number}")
    console.go("/chat/tea")
    expect(page.locator(".message p")).to_have_text([f"{number}" for number in range(30, 130)])
    expect(page.locator(".message").last).to_be_in_viewport()
    console.press("Show earlier messages")
    console.submit({"Message": "130"})
    expect(page.locator(".unsent")).to_have_count(0)
    expect(page.locator(".message p")).to_have_text([f"{number}" for number in range(131)])


def test_an_edited_value_stays_bytes_and_evictable(
    own_cluster: Cluster, new_console: Opener
) -> None:
    own_cluster.call("POST", "/cache/a?evictable=true", {"data": "AP8=", "encoding": "base64"})
    console = new_console(own_cluster)
    console.open("/cache")
    console.submit({"Key": "a", "Value, as JSON or text": "AP8="})
    console.sees("a holds bytes", within="#toast")
    console.go("/cache/a")
    console.sees("bytes, shown in Base64", "AP8=", re.compile(r"Evictable\s*yes"))
    console.submit({"Bytes, in Base64": "?"})
    console.sees("not valid Base64", within="#toast")
    console.submit({"Bytes, in Base64": "/wA="})
    console.press("Replace")
    console.sees("/wA=", within="pre")
    [item] = own_cluster.call("POST", "/cache", {"keys": ["a"]})["values"]
    assert (item["data"], item["encoding"], item["evictable"]) == ("/wA=", "base64", True)


def test_a_private_room_with_edits_and_deletions(own_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = own_cluster, new_console(own_cluster)
    page = console.page
    room = {"room_name": "board", "creator_id": "ben", "private": True, "users": ["ben", "cat"]}
    path = f"/rooms/{cluster.call('POST', '/rooms', room)['room_id']}"
    for text in ["Lunch at 21?", "my password", "Yes"]:
        message = {"username": "ben", "content": text, "data": {"note": MARKUP}}
        assert cluster.request("POST", f"{path}/messages", message)[0] == 201
    console.open("/chat")
    console.row("board private").get_by_role("link").click()
    console.sees("watching", "my password", MARKUP)
    allowed = page.get_by_role("list", name="Allowed users").get_by_role("listitem")
    expect(allowed).to_have_text(["beneditor", "cateditor"])
    cluster.call("PATCH", f"{path}/messages/1", {"content": "Lunch at 12?"})
    cluster.call("DELETE", f"{path}/messages/2")
    texts = ["Lunch at 12?", "This message was deleted.", "Yes"]
    expect(page.locator(".message p")).to_have_text(texts)
    expect(page.locator(".message").first).to_contain_text("edited")
    assert cluster.call("GET", f"{path}/members")["members"] == []
    console.inspect("private-room")


def test_jobs_schedules_and_settings(own_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = own_cluster, new_console(own_cluster)
    page, queue = console.page, "/queue/invoices"

    def deliver(verb: str, **body: object) -> None:
        receipt = cluster.call("POST", f"{queue}/receive?visibility=900")["receipt"]
        visibility = "?visibility=900" if verb == "extend" else ""
        cluster.call("POST", f"{queue}/{verb}{visibility}", {"receipt": receipt, **body})

    def send(options: str, number: int) -> str:
        return str(cluster.call("POST", f"{queue}?{options}", {"invoice": number})["id"])

    def tab(state: str) -> Locator:
        return page.get_by_role("navigation", name="States").get_by_role("link", name=state)

    dead = send("attempts=2&backoff=0&group=acme", 1)
    deliver("nack", error="TimeoutError: the mail server did not answer")
    deliver("nack", error=MARKUP, trace=f"at mail.js:17\n{MARKUP}", worker="app-3:4711")
    done = send("keep=900", 2)
    deliver("ack", result={"pages": 3})
    active = send("", 3)
    deliver("extend", progress={"percent": 40})
    ready = [send(f"group=customer-{number % 3}", number) for number in range(4, 10)]
    nightly = {"data": {"report": "sales"}, "cron": "0 3 29 2 *", "timezone": "Europe/Berlin"}
    cluster.call("PUT", f"{queue}/schedules/leap-day", nightly)
    options = {"paused": True, "end_at": "2999-06-01T00:00:00Z", "overlap": "skip"}
    cluster.call("PUT", "/queue/audits/schedules/audit", nightly | options)

    console.open("/queues/audits")
    expect(console.row("audit")).to_contain_text(re.compile("until.*2999.*overlapping.*paused"))
    console.go("/queues/invoices")
    expect(console.row(f"#{ready[0]}")).to_contain_text("customer-1")
    expect(console.row("leap-day")).to_contain_text(re.compile(r"Europe/Berlin.*in \d+ \w+"))
    console.press("Pause")
    console.sees("This queue is paused")
    console.submit({"Jobs at most": "10", "Per seconds": "60"})
    console.sees("At most 10 jobs in 60 s")
    console.inspect("jobs")
    settings = cluster.call("GET", f"{queue}/settings")
    assert (settings["paused"], settings["rate"], settings["per"]) == (True, 10, 60)

    for state, job, shown in [
        ("Done", done, '"pages": 3'),
        ("Active", active, '"percent": 40'),
        ("Dead", dead, MARKUP),
    ]:
        console.go("/queues/invoices")
        tab(state).click()
        page.get_by_role("link", name=f"#{job}", exact=True).click()
        console.sees(shown)
    expect(console.row("1")).to_contain_text("TimeoutError")
    console.sees("at mail.js:17", "app-3:4711")
    console.inspect("job")
    console.press("Retry the job")
    console.sees("is ready again", within="#toast")
    # The view polls the job once more before the response to its removal arrives.
    removals: list[Route] = []
    page.route(f"**{queue}/messages/{dead}", lambda route: removals.append(route), times=1)
    console.press("Cancel the job", confirm="Remove the job")
    # Playwright calls route handlers only during one of its own calls.
    until(lambda: page.title() and removals, "the request to remove the job")
    response = removals[0].fetch()
    console.sees("There is no such job")
    removals[0].fulfill(response=response)
    console.sees(f"Removed job #{dead}", within="#toast")
    assert cluster.request("GET", f"{queue}/messages/{dead}")[0] == 404
    console.press("Delete leap-day", confirm="Delete")
    expect(console.row("leap-day")).to_have_count(0)

    console.go("/queues")
    sent = console.row("invoices paused").locator("[data-title='Sent/s']")

    def shows_rate() -> bool:
        send("", 0)
        return bool(re.fullmatch(r"[1-9][\d.,]*", sent.inner_text()))

    until(shows_rate, "the rate of sends")
    console.inspect("rates")


def test_sources_and_keys(closed_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page, admin = console.page, cluster.token("--user", "admin", "--write", "*")
    source = f"/queue/index/sources/{quote(MARKUP, '')}"
    events = ["room_created", "room_updated", "room_closed", "restricted", "unrestricted"]
    settings = {"rooms": "ticket/", "limit": 1, "events": events}
    creator = cluster.call("PUT", source, settings)["creator"]
    console.open(admin)
    console.go("/queues/index")
    expect(console.row(MARKUP)).to_contain_text(f"{', '.join(events)}active")
    for number in range(3):
        create_room(cluster, f"ticket/{number}")
    expect(console.row(MARKUP).locator(".number")).to_have_text(["1", "2", "2"])
    expect(console.row(MARKUP)).to_contain_text("behind")

    message = {"Message, a JSON object": "{}", "Key": MARKUP}
    console.submit(message)
    console.sees("Sent message", within="#toast")
    console.submit(message)
    console.sees("has this key", within="#toast")
    at = (datetime.now() + timedelta(days=400)).replace(second=0, microsecond=0)
    page.get_by_label("Not before").fill(at.isoformat(timespec="minutes"))
    page.get_by_label("Replace its job").check()
    console.press("Send")
    console.sees("which replaces #", within="#toast")
    job = cluster.call("GET", f"/queue/index/keys/{quote(MARKUP, '')}")
    assert datetime.fromisoformat(job["at"]) == at.astimezone()
    console.go("/queues/index?state=delayed")
    expect(console.row(f"#{job['id']}")).to_contain_text(MARKUP)
    console.inspect("sources")
    console.submit({"Key of an unfinished job": MARKUP})
    console.sees(f"key {MARKUP}", "400 days", f"{at.year}")
    console.inspect("named-job")
    page.go_back()
    page.get_by_label("Key of an unfinished job").fill(MARKUP)
    console.press("Cancel by key", confirm="Remove the job")
    console.sees("No delayed jobs")

    cluster.call("POST", f"/access/revoked/{quote(creator, '')}")
    expect(console.row(MARKUP)).to_contain_text("creator revoked")
    console.press(f"Delete the source {MARKUP}", confirm="Delete")
    expect(console.row(MARKUP)).to_have_count(0)


def test_roles_closing_and_the_inbox(own_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = own_cluster, new_console(own_cluster)
    page = console.page
    path = f"/rooms/{create_room(cluster, 'ticket/7', ['ann', 'ben'])}"
    for number in range(51):
        create_room(cluster, f"tea {number}")
    cluster.call("POST", f"{path}/messages", {"username": "ann", "content": MARKUP})
    console.open("/chat/ticket%2F7")
    allowed = page.get_by_role("list", name="Allowed users").get_by_role("listitem")
    page.get_by_role("combobox").select_option("poster")
    console.submit({"User": MARKUP})
    expect(allowed).to_have_text([f"{MARKUP}poster", "anneditor", "beneditor"])
    page.get_by_label("User", exact=True).fill("ben")
    console.press("Remove", confirm="Remove")
    expect(allowed).to_have_count(2)
    console.press("Close the room")
    console.sees("This room is closed")
    assert cluster.call("GET", path)["closed"]
    console.inspect("closed-room")

    console.go("/chat?prefix=ticket")
    expect(console.row("ticket/7 private closed")).to_be_visible()
    console.inspect("rooms")
    console.submit({"User": MARKUP})
    first = page.get_by_role("row").nth(1)
    expect(first).to_contain_text(f"ticket/7 private closedposterann {MARKUP}")
    expect(first.locator("[data-title='Unread']")).to_have_text("1")
    page.get_by_role("link", name="Next page").click()
    expect(page.get_by_role("rowheader")).to_have_text(["tea 1", "tea 0"])
    console.submit({"Name begins with": "ti"})
    expect(page.get_by_role("rowheader")).to_have_text(["ticket/7 private closed"])
    expect(page).to_have_title(f"Inbox of {MARKUP} · Parley")
    console.inspect("inbox")
    page.get_by_role("link", name="ticket/7").click()
    console.press("Reopen the room")
    console.submit({"Your name": "ann"})
    console.submit({"Message": "again"})
    expect(page.locator(".unsent")).to_have_count(0)
    expect(page.locator(".message p")).to_have_text([MARKUP, "again"])


def test_muting_and_banning(cluster: Cluster, new_console: Opener, name: str) -> None:
    console = new_console(cluster)
    create_room(cluster, name)
    console.open(f"/chat/{name}")
    listed = restricted(console)
    user = console.page.get_by_label("User", exact=True)
    console.submit({"User": MARKUP})
    expect(listed).to_contain_text([f"{MARKUP} muted until it is lifted"])
    expect(user).to_be_empty()
    user.fill("ben")
    console.page.get_by_label("Duration").select_option("1 day")
    console.page.get_by_label("Reason").fill("Spam")
    console.press("Ban", confirm="Ban")
    expect(listed).to_contain_text([MARKUP, re.compile(r"^ben banned until .*\d.*Spam$")])
    console.inspect("restrictions")
    user.fill(MARKUP)
    console.press("Lift")
    expect(listed).to_have_text([re.compile("^ben banned")])
    user.fill("ben")
    console.press("Mute")
    expect(listed).to_have_text([re.compile("^ben banned.*then muted")])


def restricted(console: Console) -> Locator:
    return console.page.get_by_role("list", name="Muted and banned").get_by_role("listitem")


def shown_time(console: Console, time: str) -> str:
    style = '{dateStyle: "medium", timeStyle: "short"}'
    return str(console.page.evaluate(f"it => new Date(it).toLocaleString([], {style})", time))


def test_the_author_of_a_message_is_muted_and_banned(
    closed_cluster: Cluster, new_console: Opener
) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page, dialog = console.page, console.page.get_by_role("dialog")
    path = f"/rooms/{create_room(cluster, 'market')}"
    for user, text in [("ann", "A kettle?"), ("eve", "Cheap watches!"), (MARKUP, "Hello")]:
        cluster.call("POST", f"{path}/messages", {"username": user, "content": text})
    cluster.call("PATCH", f"{path}/messages/2", {"content": "Cheap [removed]!"})
    console.open(cluster.token("--user", "mod", "--write", "*"))
    console.go("/chat/market")

    console.press("Delete message 2")
    expect(dialog).to_contain_text("“Cheap [removed]!” (edited by test)")
    console.press("Cancel")
    console.press("Mute or ban the author of message 3")
    expect(dialog.get_by_role("heading")).to_have_text(f"Mute or ban {MARKUP}?")
    dialog.get_by_label("Reason").fill("Never mind")
    console.press("Cancel")
    console.press("Mute or ban the author of message 2")
    expect(dialog).to_contain_text("“Cheap [removed]!” (edited by test)")
    expect(dialog.get_by_label("Reason")).to_be_empty()
    dialog.get_by_label("Duration").select_option("7 days")
    console.allowed.append(r"^Failed to load resource: .* status of 400 .*/restrictions/eve")
    dialog.get_by_label("Reason").fill("x" * 501)
    page.keyboard.press("Enter")
    expect(dialog.get_by_role("alert")).to_contain_text("500")
    dialog.get_by_label("Reason").fill(MARKUP)
    page.keyboard.press("Enter")
    console.sees("eve is muted until", within="#toast")
    expect(restricted(console)).to_have_count(1)

    console.press("Mute or ban the author of message 2")
    expect(dialog).to_contain_text(MARKUP)
    dialog.get_by_label("Duration").select_option("1 hour")
    dialog.get_by_label("Reason").fill("Insults")
    console.inspect("mute-or-ban")
    dialog.get_by_role("button", name="Ban").click()
    console.sees("eve is banned until", within="#toast")
    [ban] = cluster.call("GET", f"{path}/restrictions")["restrictions"]
    lines = []
    for kind, entry, reason, length in [
        ("banned", ban, "Insults", timedelta(hours=1)),
        ("then muted", ban["followed_by"], MARKUP, timedelta(days=7)),
    ]:
        start, end = entry["restricted_at"], entry["restricted_until"]
        assert datetime.fromisoformat(end) - datetime.fromisoformat(start) == length
        lines += [f"{kind} until {shown_time(console, end)}"]
        lines += [f"by mod on {shown_time(console, start)}", reason]
    expect(restricted(console).locator("p")).to_have_text(lines)
    console.inspect("muted-and-banned")

    # A refusal, and the user's inbox, say until when and why.
    mute = f"{path}/restrictions/mod?restriction=muted&duration=600"
    end = cluster.call("PUT", mute, {"reason": MARKUP})["restricted_until"]
    terms = f"Until {shown_time(console, end)}. Reason: {MARKUP}"
    console.allowed.append(r"^Failed to load resource: .* status of 403 .*/messages$")
    console.submit({"Message": "Quiet, please."})
    console.sees(terms, within=".unsent")
    console.go("/chat?inbox=mod")
    console.sees(terms, within="tbody")


def test_revoked_users_are_marked(
    closed_cluster: Cluster, held: contextlib.ExitStack, new_console: Opener
) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page = console.page
    create_room(cluster, "board", ["ann", "eve"])
    cluster.call("PUT", f"/rooms/{create_room(cluster, 'tea')}/restrictions/eve?restriction=muted")
    # The revocation would end a connection with a token of the same issuer.
    token = cluster.token("--issuer", "web", "--user", "eve", "--write", "room:tea")
    eve = held.enter_context(Parley(cluster.nodes, token=token))
    held.enter_context(eve.room("board", "eve"))
    cluster.call("POST", "/access/revoked/parley%2Feve")
    console.open(cluster.access)
    console.go("/chat/tea")
    expect(restricted(console)).to_contain_text(["eve revoked"])
    console.go("/chat?inbox=eve")
    console.sees("revoked")
    console.go("/chat/board")
    online, allowed = [
        page.get_by_role("list", name=name).get_by_role("listitem")
        for name in ["Online now", "Allowed users"]
    ]
    expect(online).to_have_text(["everevoked"])
    expect(allowed).to_have_text(["anneditor", "everevokededitor"])
    console.inspect("revoked")
    cluster.call("DELETE", "/access/revoked/parley%2Feve")
    expect(online).to_have_text(["eve"])
    expect(allowed).to_have_text(["anneditor", "eveeditor"])


def test_the_roles_are_those_that_the_node_declares(
    cluster: Cluster, new_console: Opener, name: str
) -> None:
    def with_another_role(route: Route) -> None:
        response = route.fetch()
        route.fulfill(response=response, body=response.text().replace('"editor"]', '"owner"]'))

    console = new_console(cluster)
    console.page.route("**/openapi.yaml", with_another_role)
    create_room(cluster, name, ["ann"])
    console.open(f"/chat/{name}")
    expect(console.page.get_by_role("option")).to_have_text(["reader", "poster", "owner"])
    console.sees("A reader cannot post")


def test_the_routes_are_those_that_the_node_describes(
    closed_cluster: Cluster, new_console: Opener
) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page = console.page
    text = cluster.call("GET", "/openapi.yaml").decode()
    text = text.replace("Create a room", f"Create a room {MARKUP}")
    api = yaml.safe_load(text)
    ids = [call["operationId"] for methods in api["paths"].values() for call in methods.values()]
    page.route("**/openapi.yaml", lambda route: route.fulfill(response=route.fetch(), body=text))

    # This view needs no token.
    console.allowed.append(r"^Failed to load resource: .* status of 401")
    console.open("/queues")
    console.sees("This cluster is closed")
    page.get_by_role("link", name="Routes").click()
    expect(page.get_by_role("rowheader")).to_have_count(len(ids))
    expect(page.get_by_label("Token")).to_have_count(0)
    parse = "async text => (await import('/clients/console/yaml.js')).parseYAML(text)"
    assert page.evaluate(parse, text) == api
    console.inspect("routes")

    console.submit({"Path, field or words": MARKUP + " nowhere"})
    console.sees("Nothing found")
    console.submit({"Path, field or words": "post CREATOR_ID"})
    expect(page.get_by_role("rowheader")).to_have_text(["POST /rooms"])
    console.sees(f"Create a room {MARKUP}")
    page.get_by_role("link", name="POST /rooms").click()
    console.sees(MARKUP, "it needs a token", '{"room_name":"tea","creator_id":"ann"}')
    for name, shown in [
        ("Idempotency-Key header", "the first response again"),
        ("room_name required", "string, 1 to 255 bytes"),
        ("users", "array of (string, 1 to 255 bytes), up to 1,000 items"),
        ("roles", "Requires private."),
        ("Location header", "The path of the room."),
        ("409", "the name is taken"),
        ("504", "it may or may not have been done"),
    ]:
        expect(console.row(name)).to_contain_text(shown)
    console.inspect("route")
    page.get_by_role("link", name="Room", exact=True).click()
    expect(console.row("room_id")).to_be_visible()

    for name in [*ids, *api["components"]["schemas"]]:
        console.go(f"/routes/{name}")
        expect(page).to_have_title(f"{name} · Parley")
        shown = page.locator(".view").inner_text()
        assert "undefined" not in shown and "no such route" not in shown, name
    console.go("/routes/node.health")
    page.reload()
    console.sees("It needs no token.")
    console.go("/routes/constructor")
    console.sees("There is no such route")


def test_attachments_and_owners(closed_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page, tiles = console.page, console.page.locator(".gallery li")

    def upload(room: str) -> None:
        page.get_by_label("Attach them to the room").fill(room)
        file: FilePayload = {"name": "a.png", "mimeType": "image/png", "buffer": png("navy")}
        page.locator("#files").set_input_files(file)

    room, ann = create_room(cluster, MARKUP), cluster.token("--user", "ann", "--write", "*")
    begin(cluster, cluster.access, name="other.png")
    begin(cluster, ann, name="half.png", body=b"he")
    console.open(ann)
    console.go("/images")
    upload("missing")
    console.sees("There is no such room")
    upload(MARKUP)
    expect(tiles.filter(has_text="a.png")).to_contain_text(f"by parley/annin {MARKUP}")
    images = cluster.call("GET", "/images")["images"]
    assert {each["name"]: each["room_id"] for each in images} == {"a.png": room, "other.png": None}
    console.submit({"Owner": "parley/ann"})
    console.sees("Unfinished upload")
    expect(tiles).to_have_count(2)
    expect(page.locator(".preview img")).to_have_count(1)
    console.inspect("owner")
    tiles.filter(has_text="half.png").click()
    console.press("Delete the image", confirm="Delete")
    expect(tiles).to_have_text([re.compile("a.png")])
    tiles.click()
    console.sees("Uploaded by parley/ann", f"Attached to the room {MARKUP}")
    expect(page.locator(".preview img")).to_have_count(1)
    console.inspect("attachment")

    # This token may list the attachments, but not the mutes and bans.
    reader = new_console(cluster)
    reader.allowed.append(r"^Failed to load resource: .* status of 403 ")
    reader.open(cluster.token("--read", "room*:", "--read", "image*:"))
    reader.go(f"/chat/{quote(MARKUP, safe='')}")
    reader.sees("a.png")
    cluster.call("PATCH", f"/rooms/{room}", {"description": "polled again"})
    reader.sees("polled again")
    expect(reader.page.get_by_text("moderate")).to_have_count(0)


def test_a_moderator_removes_a_message_and_a_photo(
    closed_cluster: Cluster, new_console: Opener
) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page, tiles = console.page, console.page.locator(".gallery li")
    room, ben = create_room(cluster, "deal/7", ["ann", "ben"]), user_token(cluster, "ben")
    path = f"/rooms/{room}"
    with Parley(cluster.nodes, token=cluster.token("--user", "ben", "--write", "*")) as parley:
        parley.upload(png("navy"), name="bike.png", room=room)
        for text in ["I offer 10", MARKUP]:
            parley.chat.publish(room, "ben", text)
    begin(cluster, ben, room, name="half.png", body=b"he")
    begin(cluster, cluster.access, name="other.png")
    cluster.call("PATCH", f"{path}/messages/1", {"content": "I offer 1000"})
    cluster.call("PATCH", path, {"description": MARKUP, "data": {"listing": 7}})

    # This token has no permission for images.
    console.allowed.append(r"^Failed to load resource: .* status of 403 .*/cluster$")
    rights = ["--write", "room*:deal/", "--write", "moderate*:deal/"]
    console.open(cluster.token("--user", "mod", *rights))
    console.go("/chat/deal%2F7")
    expect(page.locator(".message").first).to_contain_text("edited by test")
    expect(page.locator(".description")).to_have_text(MARKUP)
    expect(page.get_by_label("Data of the room")).to_contain_text('"listing": 7')
    expect(page.get_by_role("list", name="Allowed users").get_by_role("listitem")).to_have_count(2)
    expect(page.get_by_role("list", name="Online now").get_by_role("listitem")).to_have_count(0)
    expect(tiles).to_have_count(2)
    bike = tiles.filter(has_text="bike.png")
    bike.scroll_into_view_if_needed()
    expect(bike.locator("img")).to_be_visible()
    expect(bike).to_contain_text(re.compile("KiBby parley/ben"))
    page.get_by_role("button", name="Skip the messages").press("Enter")
    page.keyboard.press("Tab")
    expect(page.get_by_label("Message", exact=True)).to_be_focused()

    console.press("Delete message 1", confirm="Cancel")
    console.press("Delete message 2", confirm="Delete")
    expect(page.locator(".message p")).to_have_text(["I offer 1000", "This message was deleted."])
    expect(page.locator(".message").last).to_contain_text("deleted by mod")
    expect(page.get_by_role("button", name="Mute or ban")).to_have_count(0)
    console.inspect("moderation")
    tiles.filter(has_text="half.png").get_by_role("link").click()
    console.sees("Attached to the room deal/7")
    console.press("Delete the image", confirm="Delete")
    expect(tiles).to_have_text([re.compile("bike.png")])
    console.press("Delete the image bike.png", confirm="Delete")
    console.sees("This room has no attachments")
    assert [each["name"] for each in cluster.call("GET", "/images")["images"]] == ["other.png"]


def test_keyboard_and_refresh(own_cluster: Cluster, new_console: Opener) -> None:
    keys = [{"method": "POST", "path": f"/cache/k{n:02}", "body": {"data": n}} for n in range(60)]
    own_cluster.call("POST", "/batch", {"operations": keys})
    console = new_console(own_cluster)
    page = console.page

    def tab_to(target: Locator) -> None:
        element = target.element_handle()
        for _ in range(80):
            page.keyboard.press("Tab")
            if element.evaluate("element => element === document.activeElement"):
                return
        pytest.fail(f"Tab does not reach {target}")

    console.open()
    tab_to(page.get_by_role("link", name="Cache"))
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Cache", exact=True)).to_be_focused()
    tab_to(page.get_by_role("searchbox"))
    page.keyboard.type("k5")
    own_cluster.call("POST", "/cache/a", {"data": 0})
    expect(console.row("a")).to_be_visible()
    expect(page.get_by_role("searchbox")).to_be_focused()
    expect(page.get_by_role("searchbox")).to_have_value("k5")

    tab_to(page.get_by_role("link", name="k03"))
    page.get_by_role("link", name="k03").select_text()
    own_cluster.call("DELETE", "/cache/a")
    own_cluster.call("POST", "/cache/b", {"data": 0})
    expect(console.row("b")).to_be_visible()
    expect(page.get_by_role("link", name="k03")).to_be_focused()
    assert page.evaluate("String(getSelection())") == "k03"

    page.get_by_role("link", name="k47").focus()
    tab_to(page.get_by_role("link", name="Next page"))
    page.keyboard.press("Enter")
    expect(page.get_by_role("rowheader")).to_have_text([f"k{n}" for n in range(49, 60)])
    tab_to(page.get_by_role("searchbox"))
    page.keyboard.type("k1\n")
    expect(page.get_by_role("rowheader")).to_have_text([f"k{n}" for n in range(10, 20)])
    page.reload()
    tab_to(page.get_by_role("link", name="k12"))
    page.keyboard.press("Enter")
    tab_to(page.get_by_role("button", name="Delete the value"))
    page.keyboard.press("Enter")
    expect(page.get_by_role("button", name="Cancel")).to_be_focused()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    console.sees("Deleted k12", within="#toast")


def test_load_hidden_nodes_and_no_leader(own_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = own_cluster, new_console(own_cluster)
    page = console.page
    console.open("/locks")
    console.ticks(4)
    console.go("/cluster")
    # The first figure covers the seconds in which the console polled the locks.
    console.sees(re.compile(r"\d"), within="#throughput")
    assert page.locator("#throughput").inner_text() == "0"
    assert page.locator("#median").inner_text() == "\N{EN DASH}"

    def shows_load() -> bool:
        cluster.call("POST", "/queue/jobs", {})
        figures = " ".join(page.locator("#throughput, #median").all_inner_texts())
        return bool(re.fullmatch(r"[1-9][\d.]* [\d.]+ m?s", figures))

    until(shows_load, "throughput and latency")

    hidden = next(node for node in NODES[1:] if node != cluster.leader())
    console.allow_failed_connections(hidden)
    page.route(re.compile(console.hosts(hidden)), lambda route: route.abort())
    expect(console.row(f"node{hidden}")).to_contain_text("up, not reachable from here")
    expect(page.locator(".link.down")).to_have_count(0)

    console.kill(2)
    console.kill(3)
    console.sees("There is no leader", "may be out of date", within=".notices")
    expect(page.locator(".member.bad")).to_have_count(2)
    console.inspect("no-leader")
    console.go("/queues")
    expect(console.row("jobs")).to_be_visible()
    console.kill(1)
    console.sees("No node answers", "jobs")


def test_closed_cluster(closed_cluster: Cluster, new_console: Opener) -> None:
    cluster, console = closed_cluster, new_console(closed_cluster)
    page = console.page
    responses: list[tuple[int, str]] = []
    page.on("response", lambda response: responses.append((response.status, response.url)))
    console.allowed.append(r"^Failed to load resource: .* status of 401")
    cluster.call("POST", "/queue/jobs", {})
    console.open("/queues")
    expect(page.get_by_label("Token")).to_be_focused()
    console.inspect("closed")
    console.submit({"Token": "not.a.token"})
    expect(page.get_by_role("alert")).to_be_visible()
    console.submit({"Token": f'  "Authorization: Bearer {cluster.access}"'})
    expect(console.row("jobs")).to_be_visible()
    # No token and the wrong one. The library repeats a refused request once.
    assert [status for status, _ in responses].count(401) == 4
    page.reload()
    expect(console.row("jobs")).to_be_visible()
    assert page.evaluate("[localStorage.length, document.cookie]") == [0, ""]
    console.press("Forget the token")
    console.sees("This cluster is closed")
    assert "jobs" not in page.locator("main").inner_text()
    assert page.evaluate("sessionStorage.length") == 0

    # A limited token: each forbidden URL is requested once, and the other views work.
    console.allowed.append(r"^Failed to load resource: .* status of 403 .*/(cluster|locks\?.*)$")
    rights = ["--read", "queue*:", "--write", "room:tea"]
    console.go("token=" + cluster.token("--user", "zoë", *rights))
    expect(console.row("jobs")).to_be_visible()
    assert urlsplit(page.url).fragment == "/queues"
    console.allowed.append(r"^Failed to load resource: .* status of 403 .*/queue/jobs/messages")
    console.go("/queues/jobs")
    console.sees("The jobs cannot be shown", "write queue:jobs")
    for view, permission in [("cluster", "read node:node1"), ("locks", "read lock")]:
        console.go(f"/{view}")
        console.sees(view.title(), "Your token does not allow this view", permission)
    console.ticks(2)
    forbidden = [url for status, url in responses if status == 403]
    assert len(forbidden) == len(set(forbidden))
    console.inspect("forbidden")
    console.go("/chat")
    console.allowed.append(r"^Failed to load resource: .* status of 403 .*/images\?")
    expect(page.get_by_label("Your name")).to_have_value("zoë")
    console.submit({"Room": "tea"})
    console.press("Create the room")
    console.submit({"Message": "before"})
    console.sees("watching", "before", "The attachments cannot be listed", "moderate")
    expect(page.locator(".unsent")).to_have_count(0)
    console.ticks(2)
    assert len([url for _, url in responses if "/images?" in url]) == 1

    # A message typed while the token is revoked is sent with the next token.
    page.goto("about:blank")
    console.open(cluster.token("--user", "ann", "--write", "*"))
    expect(page.locator(".link.feeds")).to_have_count(2)
    assert urlsplit(page.url).fragment == ""
    console.go("/chat/tea")
    console.sees("watching", "before")
    caller = json.loads(page.evaluate("atob(sessionStorage.token.split('.')[1])"))["iss"]
    cluster.call("POST", f"/access/revoked/{caller}%2Fann")
    console.sees("Enter a token", "before")
    console.submit({"Message": "after"})
    console.sees("not confirmed")
    cluster.call("DELETE", f"/access/revoked/{caller}%2Fann")
    console.submit({"Token": cluster.token("--user", "ann", "--write", "*", "--for", "1h")})
    expect(page.locator(".unsent")).to_have_count(0)
    expect(page.locator(".message p")).to_have_text(["before", "after"])
    console.kill(1)
    console.go("/queues")
    console.sees(re.compile("Connected to node[23]"), "jobs", within="body")


def test_chat_knows_the_user_of_an_identity_provider(tmp_path: Path, browser: Browser) -> None:
    def openssl(arguments: str) -> bytes:
        return subprocess.check_output(["openssl", *arguments.split()], cwd=tmp_path)

    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    openssl("genpkey -algorithm ed25519 -out key")
    openssl("pkey -in key -pubout -out public.pem")
    issuer, file = "https://id.example.org", tmp_path / "issuer.json"
    file.write_text(json.dumps({"keys_from": "public.pem", "user_claim": "nickname"}))
    claims = {"iss": issuer, "aud": "parley", "exp": time.time() + 3600, "write": ["*"]}
    parts = [{"alg": "EdDSA"}, {**claims, "sub": "8c1f", "nickname": "ann"}]
    signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
    (tmp_path / "signed").write_text(signed)
    signature = encode(openssl("pkeyutl -sign -rawin -inkey key -in signed"))

    with Cluster(tmp_path, ACCESS="closed", ACCESS_ISSUERS=f"{issuer}={file}") as cluster:
        console = Console(browser, cluster)
        with console.page.context:
            console.open(f"{signed}.{signature}")
            console.go("/chat")
            expect(console.page.get_by_label("Your name")).to_have_value("ann")
            console.submit({"Room": "tea"})
            console.press("Create the room")
            console.submit({"Message": "hello"})
            expect(console.page.locator(".unsent")).to_have_count(0)
            console.sees("ann", "hello", within=".log")
    assert console.errors == []
