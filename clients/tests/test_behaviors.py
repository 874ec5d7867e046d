"""The behaviors that all libraries share. Each test is one row, and runs once for each library."""

import contextlib
import json
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import connect

from cluster import ROOT, Cluster, until
from driving import TIMEOUT, Start, hosts
from gateway import Gateway, Request, page, refusal
from parley import Parley

pytestmark = pytest.mark.long

#: What proxies, load balancers and captive portals send in place of a node's response.
FOREIGN = [
    page(404, "404 page not found", "text/plain"),
    page(200, "<h1>Back soon</h1>"),
    page(200, '{"status": "maintenance"}', "application/json"),
    page(302, Location="/login"),
    page(403, '{"message": "Forbidden"}', "application/json"),
    page(409, "[]", "application/problem+json"),
    page(530, "<h1>Origin is unreachable</h1>"),
]


@pytest.fixture(scope="session")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Shared nodes that require tokens. They also accept TLS, as nodes.test."""
    folder = tmp_path_factory.mktemp("closed")
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout key -out cert"
    names = ["-addext", "subjectAltName=DNS:nodes.test"]
    subprocess.run([*make.split(), *names], cwd=folder, check=True, capture_output=True)
    files = {"TLS_CERT": str(folder / "cert"), "TLS_KEY": str(folder / "key")}
    with Cluster(folder, ACCESS="closed", **files) as nodes:
        yield nodes


def stats(cluster: Cluster, queue: str) -> dict[str, int]:
    return dict(cluster.call("GET", f"/queue/{queue}/stats"))


def first(responses: list[bytes], suffix: str = "") -> Callable[[Request], bytes | None]:
    """Answers the next requests whose path ends with `suffix`, until `responses` is empty."""
    return lambda request: responses.pop(0) if responses and request.path.endswith(suffix) else None


# Responses that do not come from a node


def test_a_call_fails_over_after_a_foreign_response(
    start: Start, cluster: Cluster, name: str
) -> None:
    with contextlib.ExitStack() as stack:
        gateways = [stack.enter_context(Gateway(cluster.url(1))) for _ in range(len(FOREIGN) + 1)]
        responses: list[bytes] = []
        for gateway in gateways:
            gateway.intercept = first(responses)
        driver = start(",".join(gateway.url for gateway in gateways))

        def call(do: str, **fields: object) -> Any:
            responses.extend(FOREIGN)
            result = driver.call(do, **fields)
            assert not responses
            return result

        call("set", key=name, value=7, version=0)
        assert call("get", key=name) == 7
        call("send", queue=name, data={})
        assert call("download", id=call("upload", text="GIF89a")) == "GIF89a"
        call("join", room=name, user="ann", create=True)
    assert stats(cluster, name)["depth"] == 1


def test_the_error_after_foreign_responses_shows_whether_the_outcome_is_unknown(
    start: Start, gateway: Gateway, name: str
) -> None:
    driver = start(gateway.url, timeout=1)
    for status, kind in [(404, "Unavailable"), (503, "OutcomeUnknown")]:

        def is_reported(status: int = status, kind: str = kind) -> bool:
            gateway.intercept = lambda _: page(status, "<h1>No backend</h1>")
            error = driver.failure("set", key=name, value=1)
            return (error["error"], error["status"]) == (kind, status)

        # On a busy machine, the last try may time out before the page arrives.
        until(is_reported, f"{kind} with the status {status}")


def test_a_worker_survives_foreign_responses(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    driver = start(gateway.url)
    driver.begin("work", queue=name, grace=0)
    until(lambda: stats(cluster, name)["waiting_consumers"], "the worker")
    gateway.intercept = first(responses := FOREIGN[:2], "/receive")
    gateway.cut()
    until(lambda: not responses, "the worker to try again")
    cluster.call("POST", f"/queue/{name}", {"n": 1})
    assert driver.read()["job"] == {"n": 1}


def test_timeout_pages_do_not_end_a_wait(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    is_over = threading.Event()

    def time_out(request: Request) -> bytes | None:
        if float(request.query.get("wait", 0)) < 1 or is_over.wait(1.2):
            return None
        return page(408 if "/lock/" in request.path else 524, "<h1>A timeout occurred</h1>")

    gateway.intercept = time_out
    worker, locker = start(gateway.url, timeout=3), start(gateway.url, timeout=3)
    worker.begin("work", queue=name, grace=0)
    locker.begin("lock", name=name, ttl=3600)

    def waits(suffix: str) -> int:
        return sum(float(each.query.get("wait", 0)) >= 1 for each in gateway.seen(suffix))

    # Three pages take longer than the timeout.
    until(lambda: min(waits("/receive"), waits(f"/lock/{name}")) > 3, "the waits to be retried")
    is_over.set()
    cluster.call("POST", f"/queue/{name}", {"n": 1})
    assert (worker.read()["job"], locker.read()["ok"] > 0) == ({"n": 1}, True)


def test_an_undecodable_job_does_not_stop_a_worker(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    def damage(data: bytes) -> bytes:
        if b"incomplete" in data:
            return data.replace(b'"receipt"', b'"missing"')
        return data.replace(b'"garbled"', b"not JSON!")

    gateway.rewrite = damage
    for data in [{"garbled": 1}, {"incomplete": 1}, {"good": 1}]:
        cluster.call("POST", f"/queue/{name}", data)
    driver = start(gateway.url)
    driver.begin("work", queue=name, grace=0)
    assert driver.read()["job"] == {"good": 1}


# Paths without a route


def test_a_path_without_a_route_is_not_a_missing_item(
    start: Start, cluster: Cluster, name: str
) -> None:
    address = f"{cluster.url(1)}/wrong"
    driver = start(address)
    calls: list[tuple[str, dict[str, object], str]] = [
        ("get", {"key": name}, f"/cache/{name}"),
        ("job", {"queue": name, "id": "1"}, f"/queue/{name}/messages/1"),
        ("get_schedule", {"queue": name, "id": "a"}, f"/queue/{name}/schedules/a"),
        ("unschedule", {"queue": name, "id": "a"}, f"/queue/{name}/schedules/a"),
        # Its bulk has no route either.
        ("badge_counts", {"users": [name, f"{name}2"]}, f"/users/{name}"),
        ("work", {"queue": name, "grace": 0}, f"/queue/{name}/receive"),
    ]
    for do, fields, path in calls:
        error = driver.failure(do, **fields)
        assert (error["error"], error["status"]) == ("other", 501), (do, error)
        assert f"{address} has no route for {path}" in error["detail"]
        assert "check the address, or update the nodes first" in error["detail"]


def test_a_path_without_a_route_leaves_an_earlier_attempt_in_doubt(
    start: Start, gateway: Gateway, name: str
) -> None:
    responses = [page(502), refusal(404, "No such resource", unknown_route=True)]
    gateway.intercept = first(responses, "/schedules/a")
    error = start(gateway.url).failure("unschedule", queue=name, id="a")
    assert error["error"] == "OutcomeUnknown" and "has no route" in error["detail"]


# Addresses


def test_every_request_has_the_path_prefix(start: Start, cluster: Cluster, name: str) -> None:
    with Gateway(cluster.url(1), "/team/parley") as gateway:
        driver = start(f"{gateway.url}/")
        driver.call("set", key=name, value="a")
        assert driver.call("get", key=name) == "a"
        assert driver.call("download", id=driver.call("upload", text="GIF89a")) == "GIF89a"
        driver.call("lock", name=name)
        driver.call("join", room=name, user="ann", create=True)
        assert driver.call("say", text="hello") == 1
    assert all(request.path.startswith("/team/parley/") for request in gateway.requests)


def test_each_address_of_a_name_is_a_node(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    with (
        Gateway(cluster.url(1), address=("127.0.0.2", 0)) as one,
        Gateway(cluster.url(2), address=("127.0.0.3", one.port)) as two,
        Gateway(cluster.url(3), address=("127.0.0.4", one.port)) as later,
    ):
        driver = start(f"nodes.test:{one.port}", **hosts(tmp_path, "127.0.0.2", "127.0.0.3"))
        driver.call("set", key=name, value=7)
        used, other = (one, two) if one.requests else (two, one)
        # It still accepts connections, so a fallback at connect time does not help.
        used.intercept = lambda _: page(502)
        assert driver.call("get", key=name) == 7
        assert other.requests[-1].headers["host"] == f"nodes.test:{one.port}"
        hosts(tmp_path, "127.0.0.4")
        other.intercept = used.intercept
        assert (driver.call("get", key=name), bool(later.requests)) == (7, True)


def test_a_room_leaves_a_frozen_node(start: Start, cluster: Cluster, name: str) -> None:
    with Gateway(cluster.url(1)) as one, Gateway(cluster.url(2)) as two:
        listener, speaker = start(f"{one.url},{two.url}"), start(cluster.url(3))
        listener.call("join", room=name, user="ann", create=True)
        speaker.call("join", room=name, user="bob")
        (one if one.requests else two).is_frozen = True
        speaker.call("say", text="still there?")
        assert listener.call("next") == "still there?"


# Tokens and certificates


def test_a_token_file_is_read_again(
    start: Start, closed: Cluster, name: str, tmp_path: Path
) -> None:
    def rotate(content: str) -> None:
        (tmp_path / "new").write_text(content)
        (tmp_path / "new").replace(file)

    def sent() -> str:
        driver.call("get", key=name)
        return gateway.requests[-1].headers["authorization"].removeprefix("Bearer ")

    file, other = tmp_path / "token", closed.token("--user", "ben", "--read", "*")
    with Gateway(closed.url(1)) as gateway:
        driver = start(gateway.url, PARLEY_ACCESS=file)
        rotate("expired.long.ago\n")
        assert driver.failure("get", key=name)["status"] == 401
        rotate(f"{closed.access}\n")
        assert sent() == closed.access
        # No 401 announces this change, because the old token stays valid.
        rotate(other)
        until(lambda: sent() == other, "the new token")
        file.unlink()
        gateway.intercept = first([page(401)])
        assert sent() == other


def test_a_token_may_be_pasted(start: Start, closed: Cluster, name: str, tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text(f'\ufeff  "Authorization: bearer {closed.access}"\r\n\r\n')
    drivers = [
        start(closed.nodes, PARLEY_ACCESS=f"@{file}"),
        start(closed.nodes, PARLEY_ACCESS=f"Bearer '{closed.access}'\n"),
        start(closed.nodes, tokens=[f" Bearer {closed.access}"]),
    ]
    assert [driver.call("get", key=name) for driver in drivers] == [None] * 3


def test_a_file_without_a_token_is_refused_with_the_reason(
    start: Start, closed: Cluster, name: str, tmp_path: Path
) -> None:
    (tmp_path / "empty").write_text("\n")
    (tmp_path / "two").write_text(f"{closed.access}\n{closed.access}\n")
    (tmp_path / "utf-16").write_text(closed.access, "utf-16")
    for file in [tmp_path / each for each in ["missing", "empty", "two", "utf-16"]]:
        error = start(closed.nodes, PARLEY_ACCESS=file).failure("get", key=name)
        assert error["error"] == "other"
        assert "PARLEY_ACCESS" in error["detail"] and str(file) in error["detail"]
        assert closed.access not in error["detail"]


def test_a_ca_file_may_have_other_text_and_the_name_is_checked(
    start: Start, closed: Cluster, name: str, tmp_path: Path
) -> None:
    file, certificate = tmp_path / "ca", Path(closed.settings["TLS_CERT"]).read_text()
    node = closed.url(1).replace("http://127.0.0.1", "https://nodes.test")
    variables = {"PARLEY_ACCESS": closed.access, "PARLEY_CA": file, **hosts(tmp_path, "127.0.0.1")}
    for content in [f"Our CA\n{certificate}Renew it in May.\n", f"\ufeff{certificate}"]:
        file.write_text(content, newline="\r\n")
        driver = start(node, **variables)
        assert driver.call("get", key=name) is None
        driver.call("join", room=name, user="test", create=True)
    file.write_text("not a certificate\n")
    assert str(file) in start(node, timeout=1, **variables).failure("get", key=name)["detail"]


def test_the_token_function_is_called_again_after_401(
    start: Start, closed: Cluster, name: str
) -> None:
    tokens = ["expired.long.ago", closed.access]
    caller, member, worker = (start(closed.nodes, tokens=tokens) for _ in range(3))
    caller.call("send", queue=name, data={"n": 1})
    member.call("join", room=name, user="test", create=True)
    worker.begin("work", queue=name, grace=0)
    assert worker.read()["job"] == {"n": 1}
    with Gateway(closed.url(1)) as gateway:
        error = start(gateway.url, tokens=["a.b.c", "d.e.f"]).failure("get", key=name)
        assert (error["status"], len(gateway.seen(name))) == (401, 2)


# Stopping a worker


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
def test_a_signal_lets_the_running_job_finish(
    start: Start, cluster: Cluster, name: str, tmp_path: Path, number: int
) -> None:
    cluster.call("POST", f"/queue/{name}", {"until": str(tmp_path / "done")})
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, grace=TIMEOUT)
    assert "job" in driver.read()
    driver.process.send_signal(number)
    (tmp_path / "done").touch()
    assert (driver.read(), driver.finish(), driver.stderr) == ({"ok": None}, 0, "")
    left = stats(cluster, name)
    assert (left["depth"], left["delayed"], left["in_flight"]) == (0, 0, 0)


def test_a_second_sigint_ends_the_grace_period(start: Start, cluster: Cluster, name: str) -> None:
    def interrupt() -> bool:
        # Signals that arrive together count as one.
        driver.process.send_signal(signal.SIGINT)
        time.sleep(0.2)
        return stats(cluster, name)["depth"] == 1

    cluster.call("POST", f"/queue/{name}", {"until": "/nonexistent"})
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, grace=3600)
    assert "job" in driver.read()
    until(interrupt, "the job to return", 20)


def test_a_stopping_worker_asks_for_a_refund(start: Start, cluster: Cluster, name: str) -> None:
    cluster.call("POST", f"/queue/{name}?attempts=1", {"until": "/nonexistent"})
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, grace=0.1)
    assert "job" in driver.read()
    driver.process.terminate()
    assert driver.read() == {"ok": None}
    until(lambda: not stats(cluster, name)["in_flight"], "the job to return", 20)
    assert (stats(cluster, name)["depth"], stats(cluster, name)["dead_letters"]) == (1, 0)


def test_closing_the_client_lets_the_running_job_finish(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    data = {"until": str(tmp_path / "done"), "commit": name}
    cluster.call("POST", f"/queue/{name}?attempts=1", data)
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, concurrency=2, grace=3600, exit_at=str(tmp_path / "exit"))
    assert "job" in driver.read()
    until(lambda: stats(cluster, name)["waiting_consumers"], "the other handler to wait")
    (tmp_path / "exit").touch()
    until(lambda: not stats(cluster, name)["waiting_consumers"], "the worker to stop")
    (tmp_path / "done").touch()
    assert (driver.process.wait(TIMEOUT), stats(cluster, name)["completed_total"]) == (0, 1)


def test_closing_the_client_returns_an_unfinished_job_with_its_attempt(
    start: Start, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    id = cluster.call("POST", f"/queue/{name}?attempts=1", {"until": "/nonexistent"})["id"]
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, lease=3600, grace=0.1, exit_at=str(tmp_path / "exit"))
    assert "job" in driver.read()
    (tmp_path / "exit").touch()
    assert driver.process.wait(TIMEOUT) == 0
    until(lambda: not stats(cluster, name)["in_flight"], "the job to return", 20)
    job = cluster.call("GET", f"/queue/{name}/messages/{id}")
    assert (job["state"], job["deliveries"]) == ("ready", 0)


def test_a_handler_may_close_its_own_client(start: Start, cluster: Cluster, name: str) -> None:
    cluster.call("POST", f"/queue/{name}", {"close": True})
    driver = start(cluster.nodes)
    driver.begin("work", queue=name, grace=3600)
    assert ("job" in driver.read(), driver.read(), driver.finish()) == (True, {"ok": None}, 0)
    assert stats(cluster, name)["completed_total"] == 1


# Data


def test_64_bit_integers_stay_exact(start: Start, cluster: Cluster, name: str) -> None:
    ids = [2**53 - 1, 2**53 + 1, -(2**63), 2**63 - 1, 2**64 - 1]
    data = {"ids": ids, "text": f'"{2**60}\\', "ratio": 0.12345678901234568, "mass": 1e30}
    driver = start(cluster.nodes)
    driver.call("set", key=name, value=data)
    assert cluster.call("GET", f"/cache/{name}")["data"] == data
    assert driver.call("get", key=name) == data

    job = driver.call("send", queue=name, data={"result": data}, keep=60)
    start(cluster.nodes).begin("work", queue=name, grace=0)
    assert driver.call("job", queue=name, id=job, wait=TIMEOUT)["result"] == data

    driver.call("set", key=name, value=2**53)
    assert driver.call("increment", key=name, by=1) == 2**53 + 1


# Rooms and arguments


@pytest.fixture(scope="session")
def many_rooms(closed: Cluster) -> list[str]:
    """More rooms than fit into one response."""
    names = [f"many-{number:03}" for number in range(280)]
    with connect(closed.url(closed.leader()).replace("http", "ws"), proxy=None) as chat:

        def request(kind: str, *requests: dict[str, str]) -> None:
            for data in requests:
                chat.send(json.dumps({"type": kind, "data": data}))
            for _ in requests:
                assert "error_code" not in json.loads(chat.recv(TIMEOUT))["data"]

        request("authenticate", {"token": closed.access})
        room = {"creator_id": "test", "description": "d" * 4000}
        for index in range(0, len(names), 20):
            request(
                "create_room", *(room | {"room_name": name} for name in names[index : index + 20])
            )
    return names


def test_many_rooms_are_all_listed_and_found(
    start: Start, closed: Cluster, many_rooms: list[str]
) -> None:
    # This token cannot create a room, so a lookup that misses is an error.
    driver = start(closed.nodes, PARLEY_ACCESS=closed.token("--read", "*"))
    assert sorted(name for name in driver.call("rooms") if name in many_rooms) == many_rooms
    for name in [many_rooms[0], many_rooms[-1]]:
        driver.call("join", room=name, user="test")


def test_opening_a_deleted_room_creates_none(start: Start, cluster: Cluster, name: str) -> None:
    body = {"room_name": name, "creator_id": "ann", "private": True, "users": ["ann"]}
    room, driver = cluster.call("POST", "/rooms", body)["room_id"], start(cluster.nodes)
    driver.call("join", room=name, user="ann")
    cluster.call("DELETE", f"/rooms/{room}")
    error = driver.failure("join", room=name, user="ann")
    assert error["status"] == 404 and "to create a public room" in error["detail"]
    assert name not in driver.call("rooms")


def test_a_reconnection_does_not_create_a_room_again(
    start: Start, cluster: Cluster, name: str
) -> None:
    with Gateway(cluster.url(1)) as gateway:
        driver = start(gateway.url)
        driver.call("join", room=name, user="ann", create=True)
        [room] = cluster.call("GET", f"/rooms?name={name}")["rooms"]
        gateway.intercept = lambda _: page(502)
        gateway.cut()
        cluster.call("DELETE", f"/rooms/{room['room_id']}")
        gateway.intercept = lambda _: None
        driver.failure("say", text="anybody there?")
        assert name not in driver.call("rooms")


def test_since_wins_over_history(start: Start, cluster: Cluster, name: str) -> None:
    driver = start(cluster.nodes)
    driver.call("join", room=name, user="ann", create=True)
    for text in "abcd":
        driver.call("say", text=text)
    driver.call("join", room=name, user="bob", since=1, history=1)
    assert [driver.call("next") for _ in range(3)] == ["b", "c", "d"]
    assert "history" in driver.stderr


def test_a_dedup_of_false_is_not_a_key(cluster: Cluster, name: str) -> None:
    script = "for (const n of [1, 2]) await new Parley().send(process.argv[1], {n}, {dedup: false})"
    library = f'const {{Parley}} = await import("{ROOT}/clients/javascript/index.js");'
    command = ["node", "--input-type=module", "-e", library + script, name]
    subprocess.run(command, env=cluster.environment, check=True, timeout=60)
    with Parley(cluster.nodes) as parley:
        for number in (3, 4):
            parley.send(name, {"n": number}, dedup=False)  # type: ignore[arg-type]
    assert stats(cluster, name)["depth"] == 4


def test_an_empty_dedup_is_refused(start: Start, gateway: Gateway, name: str) -> None:
    error = start(gateway.url).failure("send", queue=name, data={}, dedup="")
    assert (error["error"], "dedup" in error["detail"], gateway.requests) == ("other", True, [])
