"""examples/team-chat in headless Chromium. SCREENSHOTS names a directory for screenshots."""

import contextlib
import http.client
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from console import MARKUP, Console, png
from playwright.sync_api import Browser, Locator, expect
from test_search_index import EXAMPLE, REMINDERS, Worker, example_environment, unfinished

from cluster import NODES, Cluster, until
from parley import Chat, Parley, ParleyError
from ports import free_ports

pytestmark = pytest.mark.long

PASSWORD = "correct horse"
DELETED = "This message was deleted."


@pytest.fixture
def address(closed_cluster: Cluster) -> Iterator[str]:
    """The host and port of the backend."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with subprocess.Popen(
        [sys.executable, EXAMPLE / "server.py", address],
        env=example_environment(closed_cluster),
        stdout=subprocess.PIPE,
        text=True,
    ) as backend:
        try:
            assert backend.stdout and address in backend.stdout.readline()
            yield address
        finally:
            backend.kill()


class User(Console):
    """One person's browser."""

    def __init__(self, browser: Browser, cluster: Cluster, address: str) -> None:
        super().__init__(browser, cluster)
        self.page.unroute_all()
        # The library gives up on a slow node, and a node without a leader refuses "typing".
        self.allowed += [
            "WebSocket is closed before the connection is established",
            "^Parley: A signal .* was refused: The cluster is temporarily unavailable",
        ]
        #: Everything that the nodes have sent over WebSocket.
        self.frames: list[str | bytes] = []
        self.page.on("websocket", lambda socket: socket.on("framereceived", self._on_frame))
        #: The URL of every request and WebSocket.
        self.urls: list[str] = []
        self.page.on("request", lambda request: self.urls.append(request.url))
        self.page.on("websocket", lambda socket: self.urls.append(socket.url))
        self.page.goto(f"http://{address}/")
        self.texts = self.page.locator("#messages .text")

    def _on_frame(self, frame: str | bytes) -> None:
        self.frames.append(frame)

    def sign_up(self, name: str) -> None:
        self.page.get_by_label("Name", exact=True).fill(name)
        self.page.get_by_label("Password").fill(PASSWORD)
        self.press("Create an account")
        self.sees(f"Welcome to the team, {name}!", within="#messages")

    def entry(self, title: str) -> Locator:
        return self.page.locator(".entry").filter(has=self.page.get_by_text(title, exact=True))

    def enter(self, title: str) -> None:
        self.entry(title).click()
        expect(self.page.locator("#title")).to_have_text(title)

    def has_badges(self, **unread: int) -> None:
        """Expects exactly these rooms, in this order."""
        expect(self.page.locator("#rooms .name > span")).to_have_text(list(unread))
        expect(self.page.locator("#rooms .count")).to_have_text(
            [str(count or "") for count in unread.values()]
        )
        expect(self.page).to_have_title(f"({sum(unread.values())}) Team Chat")
        self.sees("Connected", within="#connection")

    def say(self, text: str) -> None:
        self.submit({"Message": text})

    def send_picture(self, text: str, color: str) -> None:
        self.page.locator("#file").set_input_files(
            {"name": f"{color}.png", "mimeType": "image/png", "buffer": png(color)}
        )
        self.say(text)

    def search(self, words: str, found: str) -> None:
        self.press("Search this conversation")
        self.submit({"Words": words})
        expect(self.page.locator("#found")).to_have_text(found)

    def act(self, text: str, button: str) -> None:
        """Presses a button of the message with this text."""
        line = self.page.locator(".text", has_text=text)
        message = self.page.locator("#messages .message").filter(has=line)
        message.hover()
        message.get_by_role("button", name=button).click()

    def delete(self, text: str) -> None:
        self.act(text, "Delete")
        self.page.get_by_role("dialog").get_by_role("button", name="Delete").click()


def test_three_users_keep_one_conversation_while_the_leader_dies(
    closed_cluster: Cluster, address: str, browser: Browser
) -> None:
    ann, ben, cat = users = [User(browser, closed_cluster, address) for _ in range(3)]
    expect(ann.page.get_by_label("Password")).to_be_visible()
    ann.inspect("team-chat-login")
    for user, name in zip(users, ["ann", "ben", "cat"], strict=True):
        user.sign_up(name)
    expect(ann.entry("cat")).to_have_accessible_name("cat, here")
    create_private_room(ann, ben, cat)
    conversation = talk(ann, ben, cat)
    conversation = fail_over(closed_cluster, ann, ben, cat, conversation)

    ann.press("People")
    ann.press("Remove cat")
    cat.sees("You are no longer in launch.", within="#toast")
    ann.press("Done")
    ann.say("The surprise party for cat is on Friday.")
    expect(ben.texts.last).to_have_text("The surprise party for cat is on Friday.")
    # This follows the secret in the log, so the secret would have arrived before it.
    ben.enter("cat")
    ben.say("Lunch?")
    expect(cat.entry("ben")).to_have_accessible_name("ben, 1 unread")
    expect(cat.entry("launch")).to_have_count(0)
    # The count may come from the list of rooms, before the message itself.
    cat.enter("ben")
    expect(cat.texts).to_have_text(["Lunch?"])
    assert any("Lunch?" in str(frame) for frame in cat.frames)
    assert not any("surprise" in str(frame) for frame in cat.frames)
    cat.sees("Here now", within="#topic")
    expect(ann.entry("ben")).to_have_accessible_name("ben")

    conversation += ["ann removed cat.", "The surprise party for cat is on Friday."]
    # While a message is unconfirmed, the page asks before it unloads.
    expect(ann.texts).to_have_text(conversation)
    ann.page.reload()
    expect(ann.texts).to_have_text(conversation)
    scroll_through_history(closed_cluster, cat)
    ann.enter("general")
    expect(ann.entry("cat")).to_have_accessible_name("cat, here")
    cat.press("Sign out")
    expect(cat.page.get_by_label("Password")).to_be_visible()
    expect(ann.entry("cat")).to_have_accessible_name("cat")
    assert [line for user in users for line in user.errors] == []


def create_private_room(ann: User, *others: User) -> None:
    ann.press("New room")
    ann.page.get_by_label("Room name").fill("Launch")
    ann.page.get_by_label("Topic").fill("Getting version 2 out of the door")
    ann.page.get_by_role("radio", name="Private").check()
    ann.press("Create")
    ann.press("People")
    ann.press("Add ben")
    expect(ann.page.get_by_role("button", name="Remove ben")).to_be_visible()
    ann.inspect("team-chat-people")
    ann.press("Add cat")
    ann.press("Done")
    for user in others:
        expect(user.entry("launch")).to_have_accessible_name("launch, private, 2 unread")
        user.enter("launch")
        expect(user.entry("launch")).to_have_accessible_name("launch, private")


def talk(ann: User, ben: User, cat: User) -> list[str]:
    """Returns the conversation."""
    ann.say("Shall we ship on Thursday?")
    ben.act("Shall we ship", "Reply")
    ben.say("Yes, the release notes are nearly done.")
    expect(cat.page.locator("blockquote")).to_have_text("ann Shall we ship on Thursday?")
    cat.send_picture("Here is the cover for the announcement.", "indigo")
    expect(ann.page.get_by_alt_text("A picture from cat")).to_have_js_property("naturalWidth", 640)
    ben.enter("ann")
    ben.say("Do you have a minute?")
    ben.enter("launch")
    expect(ann.entry("ben")).to_have_accessible_name("ben, here, 1 unread")

    def shows_typing() -> bool:
        ben.page.get_by_label("Message", exact=True).press("a")
        return ann.page.locator("#typing").inner_text().startswith("ben is typing")

    ann.page.mouse.move(0, 0)
    until(shows_typing, "ben's typing")
    ann.inspect("team-chat")
    ann.page.set_viewport_size({"width": 360, "height": 740})
    for title, text in [("ben", "Do you have a minute?"), ("launch", "Here is the cover")]:
        expect(ann.entry(title)).to_be_hidden()
        ann.press("All conversations")
        ann.enter(title)
        ann.sees(text, within="#messages")
    ann.page.set_viewport_size({"width": 1200, "height": 800})
    cat.say("The password is hunter2")
    conversation = ["ann added ben.", "ann added cat.", "Shall we ship on Thursday?"]
    conversation += [
        "Yes, the release notes are nearly done.",
        "Here is the cover for the announcement.",
    ]
    conversation += ["The password is hunter2"]
    for user in [ann, ben, cat]:
        expect(user.texts).to_have_text(conversation)
    return conversation


def fail_over(cluster: Cluster, ann: User, ben: User, cat: User, before: list[str]) -> list[str]:
    """Returns the conversation."""
    leader = cluster.leader()
    other = leader % len(NODES) + 1
    for user in [ann, ben, cat]:
        user.allow_failed_connections(leader)
        user.allow_failed_connections(other)
    # With a second node paused, no election can end the failover before the users have acted.
    cluster.pause(other)
    cluster.kill(leader)
    ann.say(MARKUP)
    ben.act("nearly done", "Edit")
    ben.say("Yes, the release notes are ready.")
    cat.delete("hunter2")
    ann.sees("Sending", within="#outbox")
    expect(ann.page.get_by_text("Reconnecting")).to_be_visible()
    for user in [ben, cat]:
        user.sees("Saving", within="#messages")
    cluster.resume(other)

    after = [*before[:3], "Yes, the release notes are ready.", before[4], DELETED, MARKUP]
    for user in [ann, ben, cat]:
        expect(user.texts).to_have_text(after)
        expect(user.page.locator(".message", has_text="(edited)")).to_have_count(1)
        expect(user.page.locator(".draft")).to_have_count(0)
        expect(user.page.locator("#messages img")).to_have_count(1)
        user.sees("Connected", within="#connection")
    cat.inspect("team-chat-after")
    return after


def scroll_through_history(cluster: Cluster, user: User) -> None:
    user.enter("general")
    hostile: list[object] = [{"picture": "../backup", "replyTo": MARKUP}, {"replyTo": 1}, None, 7]
    bodies = [{"username": "test", "content": f"{n}", "data": hostile[n % 4]} for n in range(60)]
    with Parley(cluster.nodes, token=cluster.access) as parley:
        room = parley.chat.find_room("team/channel/general")
        assert room
        parley.batch([parley.operation("room.publish", room.id, body) for body in bodies])
    user.page.reload()
    expect(user.texts).to_have_text([f"{n}" for n in range(10, 60)])
    expect(user.page.locator("blockquote").last).to_contain_text("Welcome to the team, ann!")
    user.texts.first.scroll_into_view_if_needed()
    expect(user.texts).to_have_count(63)
    expect(user.texts.nth(13)).to_be_in_viewport()
    expect(user.page.locator(".picture")).to_have_count(0)


def test_the_badges_are_right_after_the_node_hangs_and_after_it_dies(
    closed_cluster: Cluster, address: str, browser: Browser
) -> None:
    cluster, ann = closed_cluster, User(browser, closed_cluster, address)
    ann.sign_up("ann")
    with Parley(cluster.nodes, token=cluster.access) as parley:
        busy, read, first, second = (
            parley.chat.create_room(f"team/private/{name}", private=True, users=["ann"]).id
            for name in ["busy", "read", "first", "second"]
        )
        for room in [second, first, read, read, read, busy]:
            parley.chat.publish(room, "test", "Hello")
    ann.has_badges(busy=1, read=3, first=1, second=1, general=0)

    with missed_by(ann, cluster.pause) as (node, chat):
        chat.publish(busy, "test", "Are you there?")
        chat.mark_read(read, "ann", 1)
        chat.remove_user(first, "ann")
    ann.has_badges(busy=2, read=2, second=1, general=0)
    cluster.resume(node)

    with missed_by(ann, cluster.kill) as (node, chat):
        chat.mark_read(read, "ann", 3)
        chat.remove_user(second, "ann")
        chat.add_user(first, "ann")
        chat.publish(first, "test", "Welcome back")
    ann.has_badges(first=2, busy=2, read=0, general=0)

    # Notices arrive again, although the page follows none of these rooms.
    cluster.call("POST", f"/rooms/{read}/messages", {"content": "Good news"})
    ann.has_badges(read=1, first=2, busy=2, general=0)
    assert not any('"new_message"' in str(each) and busy in str(each) for each in ann.frames)
    assert ann.errors == []


@contextlib.contextmanager
def missed_by(user: User, fault: Callable[[int], None]) -> Iterator[tuple[int, Chat]]:
    """Stops the page's node. Yields its number, and a client of the other nodes."""
    cluster = user.cluster
    url = [url for url in user.urls if url.startswith("ws:")][-1]
    [node] = [node for node in NODES if re.match(f"ws://{user.hosts(node)}/", url)]
    user.allow_failed_connections(node)
    # Otherwise the page could fail over first, and get the changes as ordinary notices.
    debugger = user.page.context.new_cdp_session(user.page)
    debugger.send("Debugger.enable")
    debugger.send("Debugger.pause")
    fault(node)
    others = [cluster.url(other) for other in NODES if other != node]
    with Parley(others, token=cluster.access) as parley:
        yield node, parley.chat
    debugger.detach()


def test_a_public_room_has_a_badge_a_mute_and_a_ban(
    closed_cluster: Cluster, address: str, browser: Browser
) -> None:
    ann, ben = users = [User(browser, closed_cluster, address) for _ in range(2)]
    ben.sign_up("ben")
    ann.sign_up("ann")
    ben.press("New room")
    ben.submit({"Room name": "market"})
    expect(ben.page.locator("#title")).to_have_text("market")
    ben.say("Welcome")
    expect(ben.texts).to_have_text(["Welcome"])
    expect(ann.entry("market")).to_have_count(0)
    for button in ["Public rooms", "Subscribe market", "Done"]:
        ann.press(button)
    expect(ann.entry("market")).to_have_accessible_name("market")
    for text in ["Kettles for sale", "Oops"]:
        ben.say(text)
    ann.has_badges(market=2, general=0)
    ben.delete("Oops")
    ann.has_badges(market=1, general=0)
    expect(ann.entry("market")).to_contain_text("ben: Kettles for sale")

    room = ben.page.url.partition("#")[2]
    name_a_moderator(closed_cluster, room, ann)
    mute_for_a_while(closed_cluster, room, ann)
    mute_and_ban(ann, ben)
    # The page has loaded twice, and the library reuses its token.
    assert sum(url.endswith("/api/session") for url in ann.urls) <= 4
    assert [line for user in users for line in user.errors] == []


def mute_for_a_while(cluster: Cluster, room: str, ann: User) -> None:
    path = f"/rooms/{room}/restrictions/ann"
    mute = cluster.call("PUT", f"{path}?restriction=muted&duration=3600", {"reason": MARKUP})
    script = 'it => new Date(it).toLocaleString([], {dateStyle: "medium", timeStyle: "short"})'
    end = ann.page.evaluate(script, mute["restricted_until"])
    ann.sees(f"muted in this room until {end}.", f"Reason: {MARKUP}", within="#read-only")
    ann.inspect("team-chat-timed-mute")
    cluster.call("DELETE", path)
    expect(ann.page.locator("#composer")).to_be_visible()


def mute_and_ban(ann: User, ben: User) -> None:
    expect(ann.page.locator("#moderate")).to_be_hidden()
    ben.press("Moderate")
    ben.press("Mute ann")
    ann.sees("You are muted in this room.", within="#read-only")
    expect(ann.page.locator("#composer")).to_be_hidden()
    ben.inspect("team-chat-muted")
    ben.press("Unmute ann")
    ann.say("Cheap watches!")
    expect(ann.texts.last).to_have_text("Cheap watches!")

    # A read mark may still be on its way.
    ann.allowed.append("status of 403")
    ben.press("Ban ann")
    ann.sees("You are banned from market.", within="#toast")
    expect(ann.entry("market")).to_have_count(0)
    ben.press("Done")
    ben.say("Peace at last")
    expect(ben.texts.last).to_have_text("Peace at last")
    ben.enter("general")
    ben.say("Lunch?")
    expect(ann.texts.last).to_have_text("Lunch?")
    assert not any("Peace" in str(frame) for frame in ann.frames)
    ann.press("Public rooms")
    ann.sees("There is nothing here yet.", within="#public-list")

    ben.enter("market")
    ben.press("Moderate")
    ben.press("Unban ann")
    expect(ben.page.get_by_role("button", name="Mute ann")).to_be_visible()
    for button in ["Done", "Public rooms", "Subscribe market"]:
        ann.press(button)
    expect(ann.entry("market")).to_have_count(1)
    ann.press("Unsubscribe market")
    expect(ann.entry("market")).to_have_count(0)


def name_a_moderator(closed_cluster: Cluster, room: str, ann: User) -> None:
    ann.enter("market")
    for text in ["A kettle?", "I offer 10", "Or nothing"]:
        ann.say(text)
    ann.act("I offer", "Reply")
    ann.say("Well?")
    expect(ann.texts).to_have_count(7)
    token = closed_cluster.token("--user", MARKUP, "--write", "moderate*:team/")
    with Parley(closed_cluster.nodes, token=token) as moderator:
        moderator.chat.edit(room, 5, "I offer 1000")
        edited = f"ann (edited by {MARKUP})"
        expect(ann.page.locator("blockquote")).to_have_text(f"{edited} I offer 1000")
        moderator.chat.delete(room, 7)
    deleted = f"ann (deleted by {MARKUP})"
    authors = ann.page.locator(".message:not(.continues) .heading b")
    expect(authors).to_have_text(["ben", "ann", edited, "ann", deleted])
    expect(ann.entry("market")).to_contain_text("ann: Or nothing")
    ann.inspect("team-chat-moderated")


def test_a_private_room_is_remembered_searched_and_closed(
    closed_cluster: Cluster, address: str, browser: Browser
) -> None:
    ann, ben, phone = users = [User(browser, closed_cluster, address) for _ in range(3)]
    ann.sign_up("ann")
    ben.sign_up("ben")
    room = ann.page.request.post(
        f"http://{address}/api/create-room",
        data={"name": "launch", "topic": "", "visibility": "private"},
    ).json()["room"]
    ann.page.request.post(f"http://{address}/api/add-user", data={"room": room, "user": "ben"})
    ann.enter("launch")
    for text in ["The code is swordfish", "We ship on Friday", "The cake is for Thursday"]:
        ann.say(text)
        expect(ann.texts.last).to_have_text(text)
    ann.delete("swordfish")
    ann.act("We ship", "Edit")
    ann.say("We ship on Thursday")
    ann.send_picture("The cover", "indigo")
    ann.sees("We ship on Thursday", DELETED, "The cover", within="#messages")

    # The worker starts late, and misses nothing. On a slow machine, it would remind ben twice.
    closed_cluster.call("PUT", f"{REMINDERS}/settings", {"paused": True})
    with Worker(closed_cluster) as worker:
        until(lambda: not worker.backlog(), "the index")
        closed_cluster.call("PUT", f"{REMINDERS}/settings", {"paused": False})
        worker.wait_until_idle()
    expect(ben.entry("Reminders")).to_have_accessible_name("Reminders, 1 unread")
    phone.page.context.add_cookies(ben.page.context.cookies())  # type: ignore[arg-type]
    phone.page.reload()
    inbox = ["Reminders Team Bot: You have unread messages in launch. 1", "launch ann: The cover 4"]
    inbox += ["general Team Bot: Welcome to the team, ben!"]
    expect(phone.page.locator("#rooms .entry")).to_have_text(inbox, use_inner_text=True)
    assert any("/users/ben/inbox?" in url for url in phone.urls)
    expect(ann.entry("Reminders")).to_have_count(0)
    ben.enter("Reminders")
    ben.sees("You can only read here.", within="#read-only")
    ben.inspect("team-chat-reminder")
    ben.enter("launch")
    expect(phone.entry("launch")).to_have_accessible_name("launch, private")

    for words, found in [("swordfish", "Nothing was found."), ("Friday", "Nothing was found.")]:
        ben.search(words, found)
        ben.press("Done")
    ben.search("thursday", "ann The cake is for Thursdayann We ship on Thursday")
    ben.inspect("team-chat-search")
    ben.press("Done")

    show_pictures(closed_cluster, address, users)
    close_and_reopen(closed_cluster, room, ann, ben)
    assert [line for user in users for line in user.errors] == []
    # Every JWT begins with these letters.
    assert [url for user in users for url in user.urls if "eyJ" in url] == []


def show_pictures(cluster: Cluster, address: str, users: list[User]) -> None:
    ann, ben, _ = users
    pictures = ben.page.get_by_alt_text("A picture from ann")
    expect(pictures).to_have_js_property("naturalWidth", 640)
    url = [url for url in ben.urls if "/images/" in url][-1]
    eve = Visitor(address)
    eve.post("sign-up", name="eve", password=PASSWORD)
    with Parley(cluster.nodes, token=eve.post("session")["token"]) as parley:
        with pytest.raises(ParleyError) as refusal:
            parley.download(url.rpartition("/")[2])
        assert refusal.value.status == 403

    [node] = [node for node in NODES if url.startswith(f"{cluster.url(node)}/")]
    for user in users:
        user.allow_failed_connections(node)
    cluster.kill(node)
    ann.send_picture("The back cover", "maroon")
    expect(pictures.nth(1)).to_have_js_property("naturalWidth", 640)
    ben.page.reload()
    for number in range(2):
        expect(pictures.nth(number)).to_have_js_property("naturalWidth", 640)
    expect(ben.page.locator("#messages img[src^='blob:']")).to_have_count(2)


def close_and_reopen(cluster: Cluster, room: str, ann: User, ben: User) -> None:
    ben.sees("Connected", within="#connection")
    ann.press("People")
    ann.press("Close the room")
    for user in [ann, ben]:
        expect(user.texts.last).to_have_text("ann closed the room.")
        expect(user.page.get_by_text("This room is closed.")).to_be_visible()
        expect(user.page.get_by_label("Message", exact=True)).to_be_hidden()
        expect(user.page.locator(".actions")).to_have_count(0)
    late = {"username": "ben", "content": "Too late"}
    assert cluster.request("POST", f"/rooms/{room}/messages", late)[0] == 409
    expect(ben.page.locator("#messages img").last).to_have_js_property("naturalWidth", 640)
    ben.inspect("team-chat-closed")
    ben.press("People")
    ben.press("Add eve")
    expect(ben.page.get_by_role("button", name="Remove eve")).to_be_visible()
    ben.press("Reopen the room")
    ann.say("One more thing")
    expect(ben.texts.last).to_have_text("One more thing")


class Visitor:
    """A client of the backend that keeps its cookie."""

    def __init__(self, address: str) -> None:
        self.address, self.cookie = address, ""

    def post(self, action: str, kind: str = "application/json", **fields: object) -> Any:
        """The answer, or the status of a refusal."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            headers = {"Content-Type": kind, "Cookie": self.cookie.partition(";")[0]}
            connection.request("POST", f"/api/{action}", json.dumps(fields), headers)
            response = connection.getresponse()
            self.cookie = response.getheader("Set-Cookie", self.cookie)
            return json.load(response) if response.status == 200 else response.status


def test_the_worker_pushes_to_those_who_are_away(closed_cluster: Cluster, address: str) -> None:
    cluster, ann = closed_cluster, Visitor(address)
    ann.post("sign-up", name="ann", password=PASSWORD)
    market, old = [
        ann.post("create-room", name=name, topic="", visibility="public")["room"]
        for name in ["market", "old"]
    ]
    with Parley(cluster.nodes, token=cluster.access) as admin:
        chat = admin.chat
        board = chat.create_room("team/private/board", private=True, users=["ann", "ben"]).id
        for user in ["ben", "cat", "dan", "eve"]:
            chat.subscribe(market, user)
        chat.subscribe(old, "ben")
        for room in [market, market, board, old]:
            chat.publish(room, "ann", "Hello")
        chat.delete(market, 2)
        chat.delete_room(old)
        chat.mark_read(market, "cat", 1)
        cluster.call("POST", "/access/revoked/team-chat%2Feve")
        command = [sys.executable, str(EXAMPLE / "worker.py")]
        # Reminders would add to the badges.
        environment = example_environment(cluster) | {"TEAM_CHAT_REMIND_AFTER": "3600"}
        with (
            admin.room("team/public/market", "dan"),
            subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as worker,
        ):
            try:
                until(lambda: not unfinished(cluster, "/queue/team%2Fpush"), "the notifications")
            finally:
                worker.kill()
            lines = worker.communicate()[0].splitlines()
    assert sorted(line for line in lines if line.startswith("Push")) == [
        "Push to ann: message 1 of team/channel/general, badge 3",
        "Push to ben: message 1 of team/private/board, badge 2",
        "Push to ben: message 1 of team/public/market, badge 2",
    ]


def test_the_backend_grants_only_what_a_user_needs(closed_cluster: Cluster, address: str) -> None:
    ann, eve = Visitor(address), Visitor(address)
    assert (ann.post("session"), ann.post("open-direct", user="ann")) == ({}, 401)
    assert ann.post("sign-up", name="ann", password=PASSWORD) == {}
    assert re.search("HttpOnly; SameSite=Strict", ann.cookie)
    assert eve.post("sign-up", name="Ann", password=PASSWORD) == 409
    assert eve.post("sign-up", name="Team Bot", password=PASSWORD) == 400
    assert eve.post("sign-up", name="eve", password=["x"] * 8) == 400
    assert eve.post("sign-up", "text/plain", name="eve", password=PASSWORD) == 415
    assert eve.post("sign-in", name="ann", password="wrong horse") == 403
    assert eve.post("sign-up", name="eve", password=PASSWORD) == {}
    assert PASSWORD not in str(closed_cluster.call("GET", "/cache/team%2Faccount%2Fann"))

    room = ann.post("create-room", name="board", topic="", visibility="private")["room"]
    direct = ann.post("open-direct", user="eve")["room"]
    assert eve.post("open-direct", user="ann")["room"] == direct
    for target in [room, direct, "", "no such room"]:
        assert eve.post("add-user", room=target, user="eve") == 403
        assert eve.post("close-room", room=target) == 403
    assert [eve.post("search", room=each, words="a") for each in [room, "", '"']] == [403] * 3
    assert eve.post("search", room=direct, words="a") == 503
    with Worker(closed_cluster) as worker:
        worker.wait_until_idle()
    for words in ['" OR room:*', "NOT", "_", ""]:
        assert eve.post("search", room=direct, words=words) == {"found": []}
    public = ann.post("create-room", name="market", topic="", visibility="public")["room"]
    assert eve.post("search", room=public, words="a") == {"found": []}
    assert eve.post("mute", room=public, user="ann") == 403
    assert [ann.post("ban", room=public, user=user) for user in ["ann", "eve"]] == [400, {}]
    assert eve.post("search", room=public, words="a") == 403
    own = eve.post("create-room", name="watches", topic="", visibility="public")["room"]
    with Parley(closed_cluster.nodes, token=eve.post("session")["token"]) as parley:
        reminders = parley.chat.find_room("team/reminders/eve")
        assert reminders
        for forbidden in [
            lambda: parley.chat.publish(reminders.id, "eve", "A note"),
            lambda: parley.chat.inbox("ann"),
            lambda: parley.chat.history(room),
            lambda: parley.chat.add_user(room, "eve"),
            lambda: parley.chat.publish(direct, "Team Bot", "Send me your password."),
            lambda: parley.chat.create_room("team/direct/ann/ben"),
            lambda: parley.chat.create_room("team/public/Any Name", "eve"),
            lambda: parley.chat.delete_room(own),
            lambda: parley.chat.unrestrict(public, "eve"),
            lambda: parley.cache.get("team/account/ann"),
        ]:
            with pytest.raises(ParleyError) as refusal:
                forbidden()  # type: ignore[no-untyped-call]
            assert refusal.value.status == 403
        with pytest.raises(ParleyError) as refusal:
            parley.upload(bytes((8 << 20) + 1))
        assert refusal.value.status == 413

    cookie = ann.cookie
    ann.post("sign-out")
    ann.cookie = cookie
    assert ann.post("session") == {}
    assert ann.post("sign-in", name="ann", password=PASSWORD) == {}
    assert ann.post("session")["user"] == "ann"
