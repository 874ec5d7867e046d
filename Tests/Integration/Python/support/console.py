"""A tab with the web console, and data for its views."""

import contextlib
import io
import os
import re
import socket
import subprocess
from pathlib import Path
from typing import Any, Literal
from urllib.parse import quote, urljoin, urlsplit

from axe_playwright_python.sync_playwright import Axe  # type: ignore[import-untyped]
from browsers import TIMEOUT_MS
from PIL import Image, ImageOps
from playwright.sync_api import Browser, ConsoleMessage, Locator, Request, Route, expect
from websockets.sync.client import ClientConnection, connect

from cluster import PROGRAMS, ROOT, Cluster, chat_request, until

MARKUP = "<img src=x onerror=alert(1)> & 100% a/b?#"
SVG = b"""<svg xmlns="http://www.w3.org/2000/svg" width="300" height="300" onload="alert(1)">
<script>alert(2)</script><circle cx="150" cy="150" r="120" fill="teal"/></svg>"""
APPEARANCES: list[tuple[str, Literal["light", "dark"], int, int]] = [
    ("light", "light", 1200, 800),
    ("dark", "dark", 1200, 800),
    ("phone", "light", 360, 740),
]


class Console:
    """One tab. Any error that the browser logs fails the test, unless it is allowed."""

    def __init__(self, browser: Browser, cluster: Cluster) -> None:
        self.cluster = cluster
        self.page = browser.new_context(reduced_motion="reduce").new_page()
        self.errors: list[str] = []
        # Any request can meet an election or a slow node. The library repeats it, but the browser
        # logs it.
        self.allowed = [
            r"^Failed to load resource: .* status of 50[34] ",
            # The first change of a page fetches a position.
            r"^Failed to load resource: .* status of 428 ",
            r"WebSocket is closed before the connection is established",
        ]
        self.page.set_default_timeout(TIMEOUT_MS)
        self.page.on("console", self._on_console_message)
        self.page.on("request", self._allow_reads_of_deleted_item)
        self.page.on("pageerror", lambda error: self.errors.append(f"{error.stack or error}"))
        self.page.on("dialog", lambda dialog: self.errors.append(f"dialog: {dialog.message}"))
        if os.environ.get("CONSOLE_FROM_DISK"):
            self.page.context.grant_permissions(["local-network-access"])
            self.page.route(re.compile(r"^http://[^/]+/(clients/.*)?$"), self._from_disk)

    @staticmethod
    def _from_disk(route: Route) -> None:
        path = urlsplit(route.request.url).path[1:]
        if path:
            route.fulfill(path=ROOT / path)
        else:
            # The node sends its policy with every file.
            name = "content-security-policy"
            served = route.fetch(url=urljoin(route.request.url, "/clients/javascript/routes.js"))
            headers = {name: served.headers[name]}
            route.fulfill(path=ROOT / "clients/console/index.html", headers=headers)

    def _allow_reads_of_deleted_item(self, request: Request) -> None:
        """A view keeps polling an item until the response to its deletion has arrived."""
        if request.method == "DELETE":
            path = re.escape(urlsplit(request.url).path)
            self.allowed.append(rf"^Failed to load resource: .* status of 404 .*\d{path}(\?|$)")

    def _on_console_message(self, message: ConsoleMessage) -> None:
        line = f"{message.text} at {message.location['url']}"
        is_allowed = any(re.search(pattern, line) for pattern in self.allowed)
        if message.type in ("error", "warning") and not is_allowed:
            self.errors.append(line)

    def hosts(self, node: int) -> str:
        """A pattern for the node's HTTP address."""
        return re.escape(urlsplit(self.cluster.url(node)).netloc)

    def allow_failed_connections(self, node: int) -> None:
        host = self.hosts(node)
        self.allowed += [
            rf"^Failed to load resource: net::ERR_\w+ at http://{host}/",
            rf"^WebSocket connection to 'ws://{host}/[^']*' failed",
        ]

    def kill(self, node: int) -> None:
        self.allow_failed_connections(node)
        self.cluster.kill(node)

    def open(self, fragment: str = "", node: int = 1) -> None:
        self.page.goto(f"{self.cluster.url(node)}/#{fragment}")
        assert "Parley" in self.page.title(), "the node was built without the console"

    def go(self, fragment: str) -> None:
        self.page.evaluate("fragment => { location.hash = fragment }", fragment)

    def sees(self, *texts: str | re.Pattern[str], within: str = "main") -> None:
        for text in texts:
            expect(self.page.locator(within)).to_contain_text(text)

    def row(self, name: str) -> Locator:
        header = self.page.get_by_role("rowheader", name=name, exact=True)
        return self.page.get_by_role("row").filter(has=header)

    def press(self, button: str, confirm: str = "") -> None:
        self.page.get_by_role("button", name=button, exact=True).click()
        if confirm:
            self.page.get_by_role("dialog").get_by_role("button", name=confirm).click()

    def submit(self, fields: dict[str, str]) -> None:
        for label, text in fields.items():
            self.page.get_by_label(label, exact=True).fill(text)
        self.page.keyboard.press("Enter")

    def ticks(self, count: int) -> None:
        """Waits until the console has polled its node `count` more times."""
        for _ in range(count):
            with self.page.expect_response(re.compile(f"{self.cluster.url(1)}/(metrics|ready)")):
                pass

    def inspect(self, name: str) -> None:
        """Checks the view in light, in dark and at the width of a phone."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(Axe().axe_script)
        for appearance, scheme, width, height in APPEARANCES:
            self.page.emulate_media(color_scheme=scheme)
            self.page.set_viewport_size({"width": width, "height": height})
            if directory := os.environ.get("SCREENSHOTS"):
                self.page.screenshot(
                    path=Path(directory, f"{name}-{appearance}.png"), full_page=True
                )
            # Dark differs from light only in its colors.
            rules = {"runOnly": ["color-contrast"]} if scheme == "dark" else {}
            options = {"resultTypes": ["violations"], **rules}
            found = self.page.evaluate("options => axe.run(options)", options)["violations"]
            assert [(each["id"], each["nodes"][0]["html"]) for each in found] == [], (
                name,
                appearance,
            )
            assert self.page.evaluate("document.documentElement.scrollWidth") <= width, (
                name,
                appearance,
            )
        self.page.set_viewport_size({"width": 1200, "height": 800})


def add_waiter(cluster: Cluster, node: int, lock: str, owner: str) -> socket.socket:
    waiter = socket.create_connection(("127.0.0.1", urlsplit(cluster.url(node)).port))
    target = f"/lock/{lock}?owner={owner}&wait=900&ttl=900"
    waiter.sendall(f"POST {target} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
    until(lambda: owner in cluster.call("GET", f"/lock/{lock}")["waiters"], "a waiter")
    return waiter


def add_dead_letters(cluster: Cluster, queue: str, count: int) -> None:
    for number in range(count):
        body = {"invoice": 4100 + number, "to": "ann@example.org"}
        cluster.call("POST", f"/queue/{queue}?attempts=1&priority=9", body)
    cluster.call("POST", f"/queue/{queue}/receive?max={count}&visibility=0.1")
    until(lambda: stats(cluster, queue)["dead_letters"] == count, "dead letters")


def stats(cluster: Cluster, queue: str) -> Any:
    return cluster.call("GET", f"/queue/{queue}/stats")


def png(color: str) -> bytes:
    shape = Image.effect_mandelbrot((640, 480), (-2.2, -1.2, 1.0, 1.2), 40)
    file = io.BytesIO()
    ImageOps.colorize(shape, color, "white", whitepoint=120).save(file, "PNG")
    return file.getvalue()


class ChatUser:
    """Another user in a room."""

    def __init__(self, connection: ClientConnection, user: str, room: str) -> None:
        self.connection = connection
        created = self.request("create_room", "room_created", room_name=room, creator_id=user)
        self.member = {"room_id": created["room_id"], "username": user}
        self.request("join_room", "join_room_success", **self.member)

    def request(self, kind: str, expected: str, **data: str) -> Any:
        return chat_request(self.connection, kind, expected, **data)

    def send(self, text: str) -> None:
        self.request("send_message", "message_sent", content=text, **self.member)


def chat_user(cluster: Cluster, node: int, held: contextlib.ExitStack) -> ChatUser:
    url = cluster.url(node).replace("http", "ws")
    return ChatUser(held.enter_context(connect(url, proxy=None, max_queue=None)), "ben", "tea")


def fill(cluster: Cluster, node: int, held: contextlib.ExitStack, directory: Path) -> ChatUser:
    """Gives every view something to show. Long-lived connections go to `node`."""
    cluster.call("POST", "/lock/backup?ttl=900&owner=alice")
    cluster.call("POST", "/lock/index?ttl=900&owner=eve&lock_type=shared")
    cluster.call("POST", f"/lock/{quote(MARKUP, '')}?ttl=900")
    for owner in ["bob", "carol"]:
        held.enter_context(add_waiter(cluster, node, "backup", owner))
    for number in range(12):
        cluster.call("POST", f"/queue/{'thumbnails' if number % 4 else 'mail'}", {"n": number})
    add_dead_letters(cluster, "mail", 3)
    cluster.call("POST", "/cache/front-page?ttl=900", {"data": MARKUP})
    cluster.call("POST", "/cache/user:7", {"data": {"name": "Ann", "teams": ["ops", "web"]}})
    files = {f"{color}.png": png(color) for color in ["navy", "darkgreen", "maroon"]}
    for name, content in {**files, "script.svg": SVG, "notes.txt": b"no picture"}.items():
        (directory / name).write_bytes(content)
        command = [str(PROGRAMS / "parley"), "images", "send-image", str(directory / name)]
        subprocess.run(command, env=cluster.environment, check=True, capture_output=True)
    ben = chat_user(cluster, node, held)
    for text in ["The backup is done.", MARKUP, "Tea at four?"]:
        ben.send(text)
    return ben
