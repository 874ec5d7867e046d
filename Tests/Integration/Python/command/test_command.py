"""The behaviors that `parley` shares with the libraries. test_behaviors.py has theirs."""

import contextlib
import json
import os
import pty
import re
import secrets
import signal
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from test_attachments import begin, create_room
from test_behaviors import FOREIGN, first, stats

from cluster import PROGRAMS, Cluster, until
from driving import hosts
from gateway import Gateway, Request, page

pytestmark = pytest.mark.long


@contextlib.contextmanager
def running(nodes: str, *words: str, **variables: str) -> Iterator[subprocess.Popen[str]]:
    environment = {"PATH": os.environ["PATH"], "PARLEY_HTTP_NODES": nodes, "PARLEY_NODES": nodes}
    pipe = subprocess.PIPE
    with subprocess.Popen(
        [PROGRAMS / "parley", *words],
        env=environment | variables,
        stdin=pipe,
        stdout=pipe,
        stderr=pipe,
        text=True,
    ) as process:
        limit = threading.Timer(90, process.kill)
        limit.start()
        try:
            yield process
        finally:
            limit.cancel()
            process.kill()


def parley(nodes: str, *words: str, given: str = "", code: int = 0, **variables: str) -> str:
    """The standard output, or the standard error if `code` is that of a failure."""
    with running(nodes, *words, **variables) as process:
        output, errors = process.communicate(given)
    assert process.returncode == code, errors
    return (errors if code else output).strip()


@pytest.fixture
def name() -> str:
    return f"command-{secrets.token_hex(4)}"


def test_a_foreign_response_is_an_outage(cluster: Cluster, gateway: Gateway, name: str) -> None:
    cluster.call("POST", f"/cache/{name}", {"data": 7})
    for words, output in [(["cache", "get", name], "7"), (["queue", "send", name, "{}"], "")]:
        gateway.intercept = first(responses := list(FOREIGN))
        assert output in parley(gateway.url, *words, "--timeout", "1m")
        assert not responses
    assert stats(cluster, name)["depth"] == 1

    gateway.intercept = lambda _: page(200, "{}", "text/plain")
    assert "no node could" in parley(gateway.url, "cache", "set", name, "8", "--timeout=1s", code=3)
    assert parley(gateway.url, "status", code=1) == ""
    gateway.intercept = lambda it: page(200, "{}", "text/plain") if it.key else None
    words = ["cache", "set", name, "8", "--timeout=3s"]
    # On a busy machine, the time may run out before the change is sent.
    until(lambda: "outcome is unknown" in parley(gateway.url, *words, code=3), "a change in doubt")
    gateway.intercept = lambda _: page(404)
    assert "no node could" in parley(gateway.url, "cache", "get", name, "--timeout", "1s", code=3)


def test_a_silent_machine_is_skipped_and_each_failure_is_named(cluster: Cluster, name: str) -> None:
    # Once its backlog is full, a socket ignores further connections.
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server:
        silent = f"127.0.0.1:{server.getsockname()[1]}"
        with socket.create_connection(server.getsockname()):
            parley(f"{silent},{cluster.url(1)}", "cache", "set", name, "1", "--timeout=1m")
            error = parley(f"{silent},127.0.0.1:1", "cache", "get", name, "--timeout=1s", code=3)
    assert error.endswith(f"{silent}: Connection timed out; 127.0.0.1:1: Connection refused")


def test_a_foreign_response_does_not_lose_a_lock(gateway: Gateway, name: str) -> None:
    responses = [page(404), page(409), page(200)]
    gateway.intercept = lambda request: (
        first(responses)(request) if request.method == "PUT" else None
    )
    with running(gateway.url, "lock", "run", name, "--ttl", "9s", "cat") as process:
        until(lambda: not responses or process.poll() is not None, "the renewals")
        assert (process.communicate("held"), process.returncode) == (("held", ""), 0)


def test_timeout_pages_do_not_end_a_wait(cluster: Cluster, gateway: Gateway, name: str) -> None:
    responses = [page(408), page(200, "<h1>Back soon</h1>")]

    def time_out(request: Request) -> bytes | None:
        if not responses or request.path == "/health":
            return None
        threading.Event().wait(1.2)
        return responses.pop()

    gateway.intercept = time_out
    cluster.call("POST", f"/queue/{name}", {"n": 1})
    received = parley(gateway.url, "queue", "receive", name, "--wait", "1m", "--timeout", "1s")
    assert received.endswith('{"n":1}')


def test_every_request_has_the_path_prefix(cluster: Cluster, name: str) -> None:
    with Gateway(cluster.url(1), "/a/b") as gateway:
        nodes = f"{gateway.url}/,{gateway.url.removeprefix('http://')}"
        parley(nodes, "lock", "run", name, "true")
        sent = json.loads(parley(nodes, "images", "send-image", "-", "--json", given="GIF89a"))
        assert parley(nodes, "images", "get-image", sent["id"]) == "GIF89a"
        chat = parley(
            gateway.url, "chat", "--user", "ann", "--room", name, "--create", given="hello\n"
        )
        assert chat == "[1] ann: hello"
    assert all(request.path.startswith("/a/b/") for request in gateway.requests)


def test_each_address_of_a_name_is_a_node(cluster: Cluster, name: str, tmp_path: Path) -> None:
    variables = hosts(tmp_path, "127.0.0.2", "127.0.0.3")
    with (
        Gateway(cluster.url(1), address=("127.0.0.2", 0)) as one,
        Gateway(cluster.url(2), address=("127.0.0.3", one.port)) as two,
    ):
        nodes = f"nodes.test:{one.port}"
        one.intercept = lambda _: page(502)
        parley(nodes, "cache", "set", name, "1", given="", code=0, **variables)
        assert (bool(one.requests), two.requests[-1].headers["host"]) == (True, nodes)

        one.intercept = lambda _: None
        one.requests.clear()
        with running(
            nodes, "chat", "--user", "ann", "--room", name, "--create", **variables
        ) as chat:
            assert chat.stdin and chat.stdout
            print("first", file=chat.stdin, flush=True)
            assert chat.stdout.readline() == "[1] ann: first\n"
            # The listener sends nothing, so only its ping can show that the node is frozen.
            (one if one.requests else two).is_frozen = True
            parley(cluster.url(3), "chat", "--user", "ben", "--room", name, given="second\n")
            assert chat.stdout.readline() == "[2] ben: second\n"
            assert "no answer to a ping" in chat.communicate()[1]


def test_a_token_file_is_read_again_after_401(
    closed_cluster: Cluster, name: str, tmp_path: Path
) -> None:
    file = tmp_path / "token"
    with Gateway(closed_cluster.url(1)) as gateway:

        def rotate(data: bytes) -> bytes:
            if b"UNAUTHENTICATED" in data or data.startswith(b"HTTP/1.1 401"):
                file.write_text(closed_cluster.access)
            return data

        gateway.rewrite = rotate
        for words in [
            ("cache", "set", name, "1"),
            ("chat", "--user", "test", "--room", name, "--create"),
        ]:
            file.write_text("expired.long.ago")
            parley(gateway.url, *words, given="hello\n", PARLEY_ACCESS=str(file))

        # A wait that outlives its token continues with the next one, more than once.
        def expire(request: Request) -> bytes | None:
            if len(gateway.seen("/receive")) > 2:
                return None
            threading.Event().wait(1.2)
            return page(401, '{"title": "UNAUTHENTICATED"}', "application/problem+json")

        gateway.intercept = expire
        closed_cluster.call("POST", f"/queue/{name}", {"n": 1})
        parley(gateway.url, "queue", "receive", name, "--wait", "1m", PARLEY_ACCESS=str(file))

        gateway.intercept = lambda _: None
        error = parley(gateway.url, "cache", "get", "refused", code=1, PARLEY_ACCESS="a.b.c")
        assert ("refuses the token" in error, len(gateway.seen("/refused"))) == (True, 2)


def test_a_refund_keeps_the_attempt(cluster: Cluster, name: str) -> None:
    cluster.call("POST", f"/queue/{name}?attempts=1", {})
    receipt = parley(cluster.url(1), "queue", "receive", name).split()[0]
    parley(cluster.url(1), "queue", "nack", name, receipt, "--refund")
    assert (stats(cluster, name)["depth"], stats(cluster, name)["dead_letters"]) == (1, 0)


def test_the_full_screen_client_exits_when_its_terminal_closes() -> None:
    # It is not the controlling terminal, so no SIGHUP comes.
    master, terminal = pty.openpty()
    with subprocess.Popen(
        [PROGRAMS / "parley", "chat"],
        env={"TERM": "xterm"},
        stdin=terminal,
        stdout=terminal,
        start_new_session=True,
    ) as process:
        try:
            os.close(terminal)
            with open(master, "rb", buffering=0) as screen:
                shown = b""
                while b"User" not in shown:
                    shown += screen.read(4096)
            assert process.wait(60) == 128 + signal.SIGHUP
        finally:
            process.kill()


def test_errors_name_the_real_cause(cluster: Cluster, name: str) -> None:
    for given, cause in [
        (json.dumps([{"a": 1}, {"a": 2}]), "line 1 begins a JSON array"),
        (json.dumps([{"a": 1}], indent=2), "line 1 begins a JSON array"),
        (json.dumps({"a": 1}, indent=2), "line 1 is not a complete object"),
        (json.dumps({"a": "cut \ud83d"}), "surrogate"),
    ]:
        assert cause in parley(cluster.nodes, "queue", "send", name, given=given, code=1)
    value = json.dumps({"a": "cut \ude00"})
    assert "surrogate" in parley(cluster.nodes, "cache", "set", name, value, code=2)
    assert cluster.request("GET", f"/cache/{name}")[0] == 404
    with running(cluster.nodes, "cache", "set", name, "{'a': 1}") as process:
        assert "stored as a string" in process.communicate()[1]
    assert parley(cluster.nodes, "cache", "get", name) == "{'a': 1}"


def test_a_job_from_send_to_result(cluster: Cluster, name: str) -> None:
    def queue(action: str, *words: str, code: int = 0) -> str:
        return parley(cluster.url(1), "queue", action, name, *words, code=code)

    def receive() -> str:
        return queue("receive", "--visibility", "10m").split("\t")[0]

    first_id = queue("send", '{"n": 1.10}', "--group", "a & b", "--keep", "10m")
    second_id = queue("send", "{}", "--group", "a & b")
    queue("nack", receive(), "--error", 'no "such" file', "--final")
    assert f'{first_id} 1 a & b {{"n":1.10}} no "such" file' in " ".join(
        queue("jobs", "--state", "dead").split()
    )
    queue("job", first_id, "--wait", "1m", code=1)
    queue("cancel", "..", code=2)
    queue("cancel", second_id)
    assert "job" in queue("job", second_id, code=1)
    queue("retry", first_id)
    receipt = receive()
    queue("extend", receipt, "--visibility", "10m", "--progress", "50")
    assert "not valid JSON" in queue("ack", receipt, "--result", "fine", code=2)
    queue("ack", receipt, "--result", '{"pages": 3}')
    shown = " ".join(queue("job", first_id, "--wait", "1m").split())
    assert "state done" in shown and 'result {"pages":3}' in shown

    queue("pause")
    queue("limit", "10", "--per", "1m")
    assert f"{name} (paused)" in queue("stats")
    settings = json.loads(queue("settings", "--json"))
    assert (settings["paused"], settings["rate"], settings["per"]) == (True, 10, 60)
    queue("resume")
    queue("limit", "none")
    assert queue("settings").split()[:2] == ["paused", "false"]


def test_deeply_nested_messages_are_printed(cluster: Cluster, name: str) -> None:
    message = '{"a":' * 30 + "[]" + "}" * 30
    parley(cluster.url(1), "queue", "send", name, message)
    assert message in parley(cluster.url(1), "queue", "jobs", name)
    assert message in parley(cluster.url(1), "queue", "receive", name, "--max", "2")


def test_schedules_and_counters(cluster: Cluster, name: str) -> None:
    def schedule(action: str, *words: str, code: int = 0) -> str:
        return parley(cluster.url(1), "schedule", action, name, *words, code=code)

    leap_day = ["leap", "{}", "--cron", "0 9 29 2 *", "--timezone", "Asia/Tokyo"]
    assert "-02-29T00:00:00" in schedule("set", *leap_day)
    assert "hour" in schedule("set", "bad", "{}", "--cron", "0 24 * * *", code=1)
    schedule("set", "often", '{"n": 1}', "--every", "1s", "--group", "g")
    received = parley(cluster.url(1), "queue", "receive", name, "--wait", "1m")
    assert received.endswith('{"n":1}')
    schedule("delete", "often")
    assert [line.split()[0] for line in schedule("list").splitlines()] == ["ID", "leap"]
    assert "Asia/Tokyo" in schedule("get", "leap")

    assert parley(cluster.url(1), "cache", "increment", name, "--ttl", "10m") == "1"
    assert parley(cluster.url(1), "cache", "increment", name, "--by", "-3") == "-2"


def test_roles_a_closed_room_and_an_inbox(cluster: Cluster, name: str) -> None:
    def room(*words: str, code: int = 0) -> list[str]:
        output = parley(cluster.nodes, "room", *words, code=code)
        return [" ".join(line.split()) for line in output.splitlines()]

    def publish(user: str, content: str = "hello") -> int:
        body = {"username": user, "content": content}
        return cluster.request("POST", f"/rooms/{busy}/messages", body)[0]

    busy, quiet = (create_room(cluster, f"{name}/{number}", ["ann"]) for number in (1, 2))
    room("add", busy, "--role", "reader", "--", "b/en")
    room("add", busy, "cat")
    assert "poster" in room("add", busy, "cat", "--role", "owner", code=1)[0]
    assert room("users", busy) == ["USER ROLE TOKENS", "ann editor", "b/en reader", "cat editor"]
    assert (publish("b/en"), publish("cat", "two\nlines")) == (403, 201)
    room("remove", busy, "cat")
    room("close", busy)
    assert (publish("ann"), f"{busy} {name}/1 test 1 true" in room("list")) == (409, True)
    assert room("inbox", "ann", "--prefix", f"{name}/")[1:] == [
        f"{busy} {name}/1 1 cat: two lines",
        f"{quiet} {name}/2 0",
    ]
    room("reopen", busy)
    assert (publish("ann"), publish("cat")) == (201, 403)


def test_attachments_are_listed_by_owner(closed_cluster: Cluster) -> None:
    cluster = closed_cluster
    ann = cluster.token("--user", "ann", "--write", "own-image*:")

    def images(*words: str, token: str = cluster.access, given: str = "", code: int = 0) -> str:
        return parley(cluster.nodes, "images", *words, given=given, code=code, PARLEY_ACCESS=token)

    def rows(*words: str) -> list[list[str]]:
        header, *lines = (line.split()[1:] for line in images(*words).splitlines())
        for cells in lines:
            assert re.fullmatch(r"[\d-]{10}T[\d:.]+\+00:00", cells.pop(header.index("UPLOADED")))
        return sorted(lines)

    room = create_room(cluster, "board", ["ann"])
    images("send-image", "-", "--room", "board", "--name", "a.gif", token=ann, given="GIF89a")
    images("send-image", "-", "--name", "b.gif", given="GIF89a")
    begin(cluster, ann, name="c.png", body=b"he")
    # None of these may upload a file without its room.
    for unknown in ["", "nowhere"]:
        images("send-image", "-", "--room", unknown, given="GIF89a", code=2)
    images("--room", room, given=f"send-image {__file__}\n", code=2)
    for option in ["--room", "--rom", "-room", "\N{EM DASH}room"]:
        images(given=f"send-image {__file__} {option} {room}\n", code=2)
        images("send-image", "--", __file__, option, room, code=2)
    # An unset variable without quotes.
    images("send-image", __file__, "--room", code=2)
    images("send-image", "--room", __file__, __file__, code=2)

    attachment = ["6", "parley/ann", room, "a.gif"]
    assert rows("list") == [attachment, ["6", "parley/test", "-", "b.gif"]]
    unfinished = ["unfinished", "parley/ann", "-", "c.png"]
    assert rows("list", "--owner", "parley/ann") == [attachment, unfinished]
    assert [row[-3:] for row in rows("uploads", "--owner", "parley/ann")] == [unfinished[1:]]
    assert rows("uploads", "--owner", "parley/test") == []
