"""`parley export` and `parley erase`."""

import json
import os
import pty
import signal
import sqlite3
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from documents import blocks
from test_attachments import begin, create_room, send
from test_behaviors import first
from test_command import running
from test_inbox import socket

from cluster import PROGRAMS, Cluster, chat_request, until
from gateway import Gateway, Request, page, problem
from parley import Parley

pytestmark = pytest.mark.long

ODD_TEXT = 'a "quoted"\ttab,\nline\r \\ 漢 \u2028'


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


def run(cluster: Cluster, *words: object, code: int = 0, nodes: str = "", token: str = "") -> str:
    """The standard error, followed by the standard output."""
    access = token or cluster.access
    with running(nodes or cluster.nodes, *map(str, words), PARLEY_ACCESS=access) as process:
        output, errors = process.communicate()
    assert process.returncode == code, errors
    return errors + output


def lines(directory: Path, table: str) -> list[Any]:
    return [json.loads(line) for line in (directory / f"{table}.jsonl").read_bytes().splitlines()]


def contents(directory: Path) -> bytes:
    return b"".join(path.read_bytes() for path in sorted(directory.rglob("*")) if path.is_file())


def say(cluster: Cluster, room: str, user: str, *texts: str) -> None:
    path = f"/rooms/{room}/messages"
    bodies = [{"username": user, "content": text} for text in texts]
    operations = [{"method": "POST", "path": path, "body": body} for body in bodies]
    responses = cluster.call("POST", "/bulk", {"operations": operations})["responses"]
    assert {response["status"] for response in responses} == {201}


def history(cluster: Cluster, room: str) -> list[Any]:
    found: list[Any] = []
    path = f"/rooms/{room}/messages?limit=200&after="
    while messages := cluster.call("GET", f"{path}{len(found)}")["messages"]:
        found += messages
    return found


def texts(cluster: Cluster, room: str) -> list[str]:
    return [message["content"] for message in history(cluster, room)]


def token_of(cluster: Cluster, user: str, issuer: str = "web") -> str:
    return cluster.token("--issuer", issuer, "--user", user, "--write", "own-image*:")


def test_an_export_loads_into_sqlite_and_equals_the_cluster(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    room = create_room(closed, f"../{name}", ["test"])
    closed.call("PUT", f"/rooms/{room}/users/{quote(ODD_TEXT[:10])}?role=reader")
    say(closed, room, "test", *map(str, range(201)), ODD_TEXT)
    closed.call("PATCH", f"/rooms/{room}/messages/1", {"data": {"n": 10**30}})
    closed.call("DELETE", f"/rooms/{room}/messages/2")
    big = os.urandom(4 * 2**20 + 1)
    for content, file_name in [(big, "../../escaped"), (b"", "é" * 200)]:
        (tmp_path / "upload").write_bytes(content)
        run(closed, "images", "send-image", tmp_path / "upload", "--name", file_name)
    begin(closed, closed.access, room, "unfinished", b"he")
    queue = f"/queue/{name}%2F.."
    for query in ["attempts=1", "keep=600", "", "", "delay=600"]:
        closed.call("POST", f"{queue}?{query}", {"text": ODD_TEXT})
    for action in ["nack", "ack", ""]:
        receipt = closed.call("POST", f"{queue}/receive?visibility=600")["receipt"]
        if action:
            closed.call("POST", f"{queue}/{action}", {"receipt": receipt})
    closed.call("PUT", f"{queue}/schedules/s", {"cron": "0 0 29 2 *", "data": {"n": 1}})

    export = tmp_path / "everything"
    with Gateway(closed.url(1)) as gateway:
        assert "Read 0 rooms" in run(closed, "export", export, nodes=gateway.url)
        assert {request.method for request in gateway.requests} == {"GET"}
    guide = blocks("docs/operating/Backups.md")
    commands = "".join(text for *_, text in guide if "sqlite3" in text)
    printed = subprocess.check_output(["bash", "-ec", commands], cwd=tmp_path, text=True)
    assert f"../{name}|test|202" in printed.splitlines()
    database = sqlite3.connect(tmp_path / "parley.db")
    manifest = json.loads((export / "manifest.json").read_text())

    def rows(table: str, field: str, value: object) -> list[Any]:
        found = [json.loads(line) for [line] in database.execute(f"SELECT json FROM {table}")]
        assert len(found) == manifest[table]
        return [each for each in found if each[field] == value]

    assert rows("messages", "room_id", room) == history(closed, room)
    described = closed.call("GET", f"/rooms/{room}")
    for field in ["read_sequence_number", "unread_count", "badge_count"]:
        described.pop(field, None)
    assert rows("rooms", "room_id", room) == [described]
    users = {user["username"]: user["role"] for user in rows("users", "room_id", room)}
    assert users == {"test": "editor", ODD_TEXT[:10]: "reader"}
    jobs = rows("jobs", "queue", f"{name}/..")
    assert [job["state"] for job in jobs] == ["delayed", "ready", "active", "dead", "done"]
    assert all(job["message"] == {"text": ODD_TEXT} for job in jobs)
    assert [each["data"] for each in rows("schedules", "queue", f"{name}/..")] == [{"n": 1}]
    images = rows("images", "room_id", None)
    assert {big, b""} <= {(export / image["file"]).read_bytes() for image in images}
    assert rows("images", "room_id", room) == []
    assert {path.name for path in tmp_path.iterdir()} == {"upload", "everything", "parley.db"}
    modes = {(path.is_dir(), path.stat().st_mode & 0o777) for path in [export, *export.rglob("*")]}
    assert modes == {(True, 0o700), (False, 0o600)}


def test_a_prefix_needs_only_its_own_permission(closed: Cluster, name: str, tmp_path: Path) -> None:
    inside, outside = (create_room(closed, f"{name}{end}", ["ann"]) for end in ["/1", "-other"])
    for room in inside, outside:
        say(closed, room, "ann", "hello")
        begin(closed, closed.access, room)
    narrow = closed.token("--read", f"moderate*:{name}/")
    for token in narrow, closed.access:
        run(closed, "export", tmp_path, "--rooms", f"{name}/", token=token)
        for table in ["rooms", "users", "messages", "images"]:
            assert [each["room_id"] for each in lines(tmp_path, table)] == [inside]
    assert "no room's name begins" in run(closed, "export", tmp_path, "--rooms", f"{name}/*")


def test_a_token_that_sees_only_some_rooms_is_refused(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    entries = ["room*:", "moderate*:a", "image*:", "queue*:", "node*:"]
    token = closed.token(*(f"--write={entry}" for entry in entries))
    export = ["export", str(tmp_path / "new")]
    for words in [[], ["--rooms", "b"], ["--user", "web/ann"]]:
        assert "read moderate*:" in run(closed, *export, *words, token=token, code=1)
    assert "write moderate*:" in run(closed, "erase", f"web/{name}", "--yes", token=token, code=1)
    assert "write queue*:" in run(closed, *export, token=closed.token("--read", "*"), code=1)
    assert "own token" in run(closed, "erase", "parley/test", "--yes", code=1)
    assert not list(tmp_path.iterdir())
    assert name not in str(closed.call("GET", "/access/revoked"))


def test_a_users_export_has_nothing_of_others(closed: Cluster, name: str, tmp_path: Path) -> None:
    user, twin = f"{name}/é", f"{name}/e\u0301"
    left, silent = (create_room(closed, f"{name}-{n}", [user, twin, "other"]) for n in (1, 2))
    foreign = create_room(closed, f"{name}-3", ["other"])
    say(closed, left, user, "mine")
    for room, author in [(left, twin), (silent, "other"), (foreign, "other")]:
        say(closed, room, author, "secret")
    moderator = closed.token("--user", "other", "--write", "*")
    edit = json.dumps({"content": "edited"}).encode()
    assert send(closed, moderator, "PATCH", f"/rooms/{left}/messages/1", edit)[0] == 200
    begin(closed, token_of(closed, user), left, "mine.png")
    begin(closed, token_of(closed, "other"), left, "secret.png")
    closed.call("DELETE", f"/rooms/{left}/users/{quote(user, safe='')}")

    run(closed, "export", tmp_path, "--user", f"web/{user}")
    [message] = lines(tmp_path, "messages")
    assert (message["content"], message["changed_by"]) == ("edited", "[moderator]")
    assert [room["room_id"] for room in lines(tmp_path, "rooms")] == [left, silent]
    assert lines(tmp_path, "users") == [{"room_id": silent, "username": user, "role": "editor"}]
    assert [image["name"] for image in lines(tmp_path, "images")] == ["mine.png"]
    others = [b"secret", b"other", b'"test"', twin.encode()]
    assert [word for word in others if word in contents(tmp_path)] == []
    assert "nothing of web/nobody" in run(closed, "export", tmp_path, "--user", "web/nobody")


@pytest.mark.parametrize("user", ["ann", "web/", "/ann", "https://id.example.org", ""])
def test_a_user_needs_an_issuer(closed: Cluster, user: str, tmp_path: Path) -> None:
    assert "ISSUER/USER" in run(closed, "export", tmp_path, "--user", user, code=2)
    assert "ISSUER/USER" in run(closed, "erase", user, "--yes", code=2)


def test_an_issuer_with_a_path_must_be_named(closed: Cluster, name: str) -> None:
    say(closed, create_room(closed, name), name, "hello")
    with Gateway(closed.url(1)) as gateway:
        words = ["erase", f"https://id.example.org/v2/{name}", "--dry-run"]
        assert "add --issuer" in run(closed, *words, code=2)
        assert "remove 0 messages," in run(closed, *words, "--issuer", "https://id.example.org")
        assert "is not --issuer" in run(closed, *words, "--issuer", "https://id.example", code=2)
        words += ["--issuer", "https://id.example.org/v2"]
        assert "remove 1 message," in run(closed, *words, nodes=gateway.url)
        owners = [each.query["owner"] for each in gateway.requests if "owner" in each.query]
    assert owners == [f"https://id.example.org/v2{slashes}{name}" for slashes in ["/", "//"]]


def test_an_export_replaces_only_an_export_and_follows_no_link(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    export, outside = tmp_path / "export", tmp_path / "outside"
    outside.mkdir()
    (outside / "manifest.json").write_text("{}")
    assert "neither empty nor an export" in run(closed, "export", outside, code=1)

    room = create_room(closed, name)
    say(closed, room, "ann", "regretted")
    image = begin(closed, closed.access, room)[1]
    run(closed, "export", export, "--rooms", name)
    (export / "all.db").touch()
    assert "has all.db" in run(closed, "export", export, "--user", "web/ann", code=1)
    (export / "all.db").unlink()
    [file] = (export / "files").iterdir()
    for path in file, export / "rooms.jsonl":
        path.unlink()
        path.symlink_to(outside / "manifest.json")
    run(closed, "export", export, "--rooms", name)
    assert (file.read_bytes(), b"regretted" in contents(export)) == (b"hello", True)

    closed.call("DELETE", f"/rooms/{room}/messages/1")
    closed.call("DELETE", image)
    run(closed, "export", export, "--rooms", name)
    assert (file.exists(), b"regretted" in contents(export)) == (False, False)
    (export / "files").rmdir()
    (export / "files").symlink_to(outside)
    run(closed, "export", export)
    assert contents(outside) == b"{}"


def fail_at(room: str, cluster: Cluster, *words: object) -> str:
    """Runs a command until it has failed at the room, and not earlier for its short timeout."""
    with Gateway(cluster.url(1)) as gateway:
        # A proxy's 404 does not mean that the room is gone.
        gateway.intercept = lambda request: page(404) if room in request.path else None

        def attempt() -> str | None:
            said = run(cluster, *words, "--timeout=1s", nodes=gateway.url, code=3)
            return said if any(room in request.path for request in gateway.requests) else None

        return until(attempt, "a request about the room")


def test_a_failed_export_leaves_the_earlier_one(closed: Cluster, name: str, tmp_path: Path) -> None:
    room = create_room(closed, name)
    say(closed, room, "ann", "x" * 5_000)
    begin(closed, closed.access, room)
    words = ["export", str(tmp_path), "--rooms", name]

    def fill_disk() -> None:
        # A limit on the size of files stands in for a full disk.
        limited = ["bash", "-c", 'trap "" XFSZ; ulimit -f 4; exec "$@"', "-"]
        command = [*limited, str(PROGRAMS / "parley"), *words]
        result = subprocess.run(command, env=closed.environment, capture_output=True, text=True)
        assert (result.returncode, "messages.jsonl: File too large" in result.stderr) == (1, True)

    fill_disk()
    assert not list(tmp_path.rglob("manifest.json"))
    run(closed, *words)
    earlier = contents(tmp_path)
    say(closed, room, "ann", "later")
    fill_disk()
    assert "unfinished" in fail_at(room, closed, *words)
    assert contents(tmp_path) == earlier

    with Gateway(closed.url(1)) as gateway:
        started: list[subprocess.Popen[str]] = []

        def kill(request: Request) -> None:
            if request.path.startswith("/images/"):
                until(lambda: started, "the command")
                started[0].kill()

        gateway.intercept = kill
        with running(gateway.url, *words, PARLEY_ACCESS=closed.access) as process:
            started.append(process)
            assert process.wait() == -signal.SIGKILL
    assert contents(tmp_path) == earlier and (tmp_path / "parley-export.unfinished").exists()
    run(closed, *words)
    assert lines(tmp_path, "messages") == history(closed, room)
    assert not list(tmp_path.glob("*unfinished*"))


def test_a_replacement_that_was_cut_short_is_completed(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    export, draft = tmp_path / "export", tmp_path / "draft"
    room = create_room(closed, name)
    for directory in export, draft:
        say(closed, room, "ann", directory.name)
        begin(closed, closed.access, room)
        run(closed, "export", directory, "--rooms", name)
    complete = contents(draft)
    (export / "manifest.json").unlink()
    (draft / "messages.jsonl").replace(export / "messages.jsonl")
    draft.rename(export / "parley-export.unfinished")

    fail_at(room, closed, "export", export, "--rooms", name)
    assert contents(export) == complete


@pytest.mark.parametrize("is_narrow", [False, True])
def test_what_is_deleted_meanwhile_is_left_out(
    closed: Cluster, name: str, tmp_path: Path, is_narrow: bool
) -> None:
    rooms = [create_room(closed, f"{name}/{number}", ["ann"]) for number in range(3)]
    for room in rooms:
        say(closed, room, "ann", *["hello"] * (201 if room == rooms[1] else 1))
    image = begin(closed, closed.access, rooms[0])[1]

    def intercept(request: Request) -> bytes | None:
        if request.query.get("after") == "200":
            closed.call("DELETE", f"/rooms/{rooms[1]}")
        if request.path == image:
            closed.call("DELETE", image)
        if request.query.get("room") == rooms[2]:
            closed.call("DELETE", f"/rooms/{rooms[2]}")
            # As a federated node answers.
            return problem(403, "Forbidden") if is_narrow else None
        return None

    # Without `image*:`, a node answers 403 for what is gone.
    token = closed.token("--read", f"moderate*:{name}") if is_narrow else closed.access
    with Gateway(closed.url(1)) as gateway:
        gateway.intercept = intercept
        output = run(closed, "export", tmp_path, "--rooms", name, nodes=gateway.url, token=token)
    assert "deleted meanwhile: 2" in output
    for table in ["rooms", "users", "messages"]:
        assert [each["room_id"] for each in lines(tmp_path, table)] == [rooms[0], rooms[2]]
    assert (lines(tmp_path, "images"), list((tmp_path / "files").iterdir())) == ([], [])


def test_the_next_page_is_requested_early_and_only_guessed(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    room = create_room(closed, name, ["ann"])
    for _ in range(3):
        say(closed, room, "ann", *["hello"] * 150)
    closed.call("PATCH", f"/rooms/{room}/messages/200", {"data": {"sequence_number": 7}})
    send_job = {"method": "POST", "path": f"/queue/{name}", "body": {"next": 1}}
    responses = closed.call("POST", "/bulk", {"operations": [send_job] * 201})["responses"]
    with Gateway(closed.url(1)) as gateway:
        run(closed, "export", tmp_path, nodes=gateway.url)

        def pages() -> set[str]:
            return {request.query["after"] for request in gateway.seen(f"{room}/messages")}

        # Only a request that is sent before the first page is parsed can take 7 for its end.
        until(lambda: "7" in pages(), "the request for the wrong page")
        assert pages() == {"0", "7", "200", "400"}
        assert gateway.accepted_connections < len(gateway.requests)
    messages = [each for each in lines(tmp_path, "messages") if each["room_id"] == room]
    assert messages == history(closed, room)
    jobs = [job["id"] for job in lines(tmp_path, "jobs") if job["queue"] == name]
    assert jobs == [response["body"]["id"] for response in responses]


@pytest.mark.parametrize("status", [None, 401, 429])
def test_a_kept_connection_that_fails_is_replaced_at_the_same_node(
    closed: Cluster, name: str, tmp_path: Path, status: int | None
) -> None:
    room = create_room(closed, name, ["ann"])
    say(closed, room, "ann", *["hello"] * 201)
    failures = [problem(status, "Refused") if status else b"HTTP/1.1 200"]

    def intercept(request: Request) -> bytes | None:
        return failures.pop() if failures and request.query.get("after") == "200" else None

    with Gateway(closed.url(1)) as one, Gateway(closed.url(1)) as other:
        one.intercept = other.intercept = intercept
        run(closed, "export", tmp_path, "--rooms", name, nodes=f"{one.url},{other.url}")
        assert not failures and not (one.seen("/messages") and other.seen("/messages"))
    assert lines(tmp_path, "messages") == history(closed, room)


def test_erasing_writes_only_where_needed(closed: Cluster, name: str) -> None:
    listed, left, foreign = (create_room(closed, f"{name}/{n}", ["ben"]) for n in range(3))
    public = create_room(closed, name)
    for room in listed, left:
        closed.call("PUT", f"/rooms/{room}/users/{name}")
    for room in listed, left, public:
        say(closed, room, name, *["mine"] * (201 if room == public else 1))
        say(closed, room, "ben", "stays")
    token = token_of(closed, name)
    own = [begin(closed, token, listed)[1], begin(closed, token, body=b"he")[1]]
    namesakes = begin(closed, token_of(closed, name, "app"))[1]
    closed.call("DELETE", f"/rooms/{left}/users/{name}")
    closed.call("POST", f"/rooms/{listed}/close")
    counts = "203 messages, 2 images, 1 membership, 0 subscriptions, 0 read positions and 0"

    def erase(*words: str, code: int = 0) -> tuple[str, list[str]]:
        with Gateway(closed.url(1)) as gateway:
            output = run(closed, "erase", f"web/{name}", *words, nodes=gateway.url, code=code)
            return output, [each.path for each in gateway.operations if each.method != "GET"]

    output, writes = erase(code=2)
    assert ("--yes" in output, writes) == (True, [])
    output, writes = erase("--dry-run", "--yes")
    assert (counts in output, writes) == (True, [])

    revocation = f"/access/revoked/web%2F{name}"
    output, writes = erase("--yes")
    assert (writes[0], len(writes), foreign in str(writes)) == (revocation, 1 + 203 + 2 + 1, False)
    assert all(part in output for part in [counts, "author of 203", f"app/{name} has the same"])
    for room in listed, left, public:
        assert set(texts(closed, room)) == {"[deleted]", "stays"}
    assert closed.call("GET", f"/rooms/{listed}/users")["users"] == ["ben"]
    statuses = [closed.request("HEAD", image)[0] for image in [*own, namesakes]]
    assert statuses == [404, 404, 200]
    assert send(closed, token, "GET", "/rooms")[0] == 401
    assert erase("--yes")[1] == [revocation]


def test_subscriptions_and_read_positions_are_exported_and_erased(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    subscribed, read, banned = (create_room(closed, f"{name}/{n}") for n in range(3))
    private = create_room(closed, f"{name}/3", [name, "ben"])
    backend = closed.token("--issuer", "web", "--write", "*")
    with Parley(closed.nodes, token=backend) as parley:
        for user in name, "ben":
            parley.chat.subscribe(subscribed, user)
            parley.chat.ban(banned, user)
            for room in read, private:
                parley.chat.mark_read(room, user, parley.chat.publish(room, "ben", "hello"))
        parley.upload(b"GIF89a", room=read, user=name)
    token = closed.token("--read", "moderate*:", "--read", "image*:")

    def export(*words: str) -> list[list[Any]]:
        run(closed, "export", tmp_path, *words, token=token)
        return [lines(tmp_path, it) for it in ["subscriptions", "read_positions", "restrictions"]]

    own = {"username": name}
    since = closed.call("GET", f"/rooms/{banned}/restrictions")["restrictions"][-1]["restricted_at"]
    ban = {**own, "room_id": banned, "restriction": "banned", "restricted_at": since}
    positions = [{**own, "room_id": room, "read_sequence_number": 1} for room in (read, private)]
    assert export("--user", f"web/{name}") == [[{**own, "room_id": subscribed}], positions, [ban]]
    assert len(lines(tmp_path, "rooms")) == 4
    [image] = lines(tmp_path, "images")
    assert image["uploaded_at"] in run(closed, "images", "list", "--owner", f"web/{name}")

    token = closed.token(*(f"--write={kind}*:" for kind in ["moderate", "image", "node"]))
    output = run(closed, "erase", f"web/{name}", "--yes", token=token)
    assert "1 image, 1 membership, 1 subscription, 1 read position and" in output
    assert "banned in 1 room" in output
    assert "Images that a backend uploaded" in output
    assert export("--user", f"web/{name}") == [[], [], [ban]]
    assert [len(table) for table in export("--rooms", name)] == [1, 2, 2]


def test_an_erased_user_is_no_longer_present(closed: Cluster, name: str) -> None:
    muted, plain = (create_room(closed, f"{name}/{n}") for n in range(2))
    for user, moderator in [(name, "test"), ("ben", name)]:
        token = closed.token("--user", moderator, "--write", "*")
        run(closed, "room", "mute", muted, user, token=token)

    def members() -> list[list[str]]:
        return [closed.call("GET", f"/rooms/{room}/members")["members"] for room in (muted, plain)]

    def restrictions() -> list[Any]:
        return [closed.call("GET", f"/rooms/{it}/restrictions") for it in (muted, plain)]

    before = restrictions()
    with socket(closed, 1) as backend:
        for room, user in [(muted, name), (plain, name), (plain, "ben")]:
            chat_request(backend, "join_room", "join_room_success", room_id=room, username=user)
        assert "2 presences" in run(closed, "erase", f"web/{name}", "--dry-run")
        assert members() == [[name], ["ben", name]]

        counts = json.loads(run(closed, "erase", f"web/{name}", "--yes", "--json").split("\n")[-2])
        assert members() == [[], ["ben"]]
    expected = {"presences": 2, "remaining_presences": 0, "named_in_restricted_by": 1}
    assert counts.items() >= expected.items()
    until(lambda: restrictions() == before, "the end of the bans")


def test_an_exported_file_has_the_extension_of_its_content(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    files = {
        "blob.jpg": ("blob", b"\xff\xd8\xff\xe0"),
        "wrong.gif": ("wrong.png", b"GIF89a"),
        "Scan_1.2.pdf": ("Scan 1.2", b"%PDF-1.7"),
        "phone.heic": ("phone", b"\0\0\0\x18ftypheic"),
        "voice.webm": ("voice", b"\x1a\x45\xdf\xa3"),
        "letter.docx": ("letter.docx", b"PK\3\4"),
        "cars.txt": ("cars.txt", b"BMW"),
    }
    room = create_room(closed, name)
    with Parley(closed.nodes, token=closed.access) as parley:
        wanted = {
            f"files/{parley.upload(content, given, room=room)}_{file}"
            for file, (given, content) in files.items()
        }
    run(closed, "export", tmp_path, "--rooms", name)
    assert {image["file"] for image in lines(tmp_path, "images")} == wanted
    assert {f"files/{path.name}" for path in tmp_path.glob("files/*")} > wanted
    assert [path.read_bytes() for path in tmp_path.glob("files/*_wrong.*")] == [b"GIF89a"] * 2


def test_no_change_to_a_room_names_the_operator(closed: Cluster, name: str) -> None:
    def operate(*words: str) -> None:
        with running(closed.nodes, *words, CLUSTER_KEY=closed.settings["CLUSTER_KEY"]) as process:
            errors = process.communicate()[1]
        assert process.returncode == 0, errors

    say(closed, room := create_room(closed, name, [name, "ben"]), name, "hello")
    with Parley(closed.nodes, token=closed.access) as parley:
        with parley.room(name, "ben", room_changes=True) as joined:
            operate("images", "send-image", __file__, "--room", room)
            operate("room", "add", room, "cat")
            operate("erase", f"web/{name}", "--yes")
            operate("room", "close", room)
            changes = (it.changed_by for it in joined.events() if it.kind.endswith("_changed"))
            assert [next(changes) for _ in range(3)] == ["parley"] * 3
        assert [image.owner for image in parley.images(room=room)] == ["parley"]
    assert history(closed, room)[0]["changed_by"] == "parley"
    operate("room", "delete", room)


@pytest.mark.parametrize(("answer", "code", "text"), [("", 1, "hello"), ("yes", 0, "[deleted]")])
def test_erasing_asks_on_a_terminal(
    closed: Cluster, name: str, answer: str, code: int, text: str
) -> None:
    say(closed, room := create_room(closed, name), name, "hello")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, f"{answer}\n".encode())
    command = [str(PROGRAMS / "parley"), "erase", f"web/{name}"]
    result = subprocess.run(
        command, env=closed.environment, stdin=terminal, capture_output=True, text=True, timeout=90
    )
    os.close(keyboard)
    os.close(terminal)
    assert (result.returncode, texts(closed, room)) == (code, [text])
    assert "removes 1 message," in result.stderr
    assert (name in str(closed.call("GET", "/access/revoked"))) == (code == 0)


def test_a_refused_deletion_is_repeated_or_reported(closed: Cluster, name: str) -> None:
    say(closed, room := create_room(closed, name), name, "hello")

    def refusal(status: int) -> bytes:
        responses = [{"status": status, "body": {"detail": "No space"}}]
        return page(200, json.dumps({"responses": responses}), "application/json")

    responses = [refusal(507), problem(429, "Slow down"), refusal(503)]
    with Gateway(closed.url(1)) as gateway:
        gateway.intercept = first(responses, "/bulk")
        output = run(closed, "erase", f"web/{name}", "--yes", nodes=gateway.url, code=3)
        assert "unfinished" in output
        assert "No space" in output
        run(closed, "erase", f"web/{name}", "--yes", nodes=gateway.url)
    assert (responses, texts(closed, room)) == ([], ["[deleted]"])


def test_both_survive_a_killed_leader_of_an_open_cluster(
    own_cluster: Cluster, tmp_path: Path
) -> None:
    cluster = own_cluster
    say(cluster, room := create_room(cluster, "tea", ["ann"]), "ann", *map(str, range(250)))
    before = history(cluster, room)
    for words in [["export", str(tmp_path / "export")], ["erase", "web/ann", "--yes"]]:
        leader = cluster.leader()
        with Gateway(cluster.url(leader)) as gateway:

            def kill(request: Request, node: int = leader) -> None:
                if request.query.get("after") == "200":
                    cluster.kill(node)

            gateway.intercept = kill
            run(cluster, *words, "--timeout=1m", nodes=f"{gateway.url},{cluster.nodes}")
        assert not cluster.is_ready(leader)
        cluster.start(leader)
    assert lines(tmp_path / "export", "messages") == before
    assert set(texts(cluster, room)) == {"[deleted]"}
