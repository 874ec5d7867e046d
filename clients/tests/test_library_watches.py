"""Watches of keys and prefixes. Each test runs once for each library."""

import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster import NODES, Cluster, until
from driving import Driver, Start
from gateway import Gateway, Request, page, problem

pytestmark = pytest.mark.long


@dataclass(frozen=True)
class Subject:
    """One key, and one of the four ways to watch it."""

    command: str
    key: str

    def watch(self, driver: Driver, **options: object) -> Driver:
        target = {"prefix": self.key[:-1]} if "prefix" in self.command else {"key": self.key}
        driver.begin(self.command, **target, **options)
        return driver

    def write(self, cluster: Cluster, value: str | None, node: int = 0) -> None:
        is_cache = self.command.startswith("cache")
        path = f"/{self.command.partition('.')[0]}/{self.key}"
        method, body = ("POST", {"data": value}) if is_cache else ("PUT", {"value": value})

        def is_done() -> bool:
            """After an election, the outcome of a write can be unknown."""
            if value is None:
                return cluster.request("DELETE", path, node=node)[0] in (200, 404)
            return cluster.request(method, path, body, node)[0] == 200

        until(is_done, "the write")

    def state(self, value: str | None) -> object:
        in_prefix = {self.key: value} if value else {}
        return {"state": in_prefix if "prefix" in self.command else value}


COMMANDS = ["cache.watch", "cache.watch_prefix", "registers.watch", "registers.watch_prefix"]


@pytest.fixture(params=COMMANDS)
def subject(request: pytest.FixtureRequest, name: str) -> Subject:
    return Subject(request.param, f"{name}:a")


def polls(gateway: Gateway) -> list[Request]:
    return [each for each in gateway.requests if float(each.query.get("wait", 0)) > 0]


def test_a_watch_yields_each_state_once_until_the_loop_is_left(
    start: Start, cluster: Cluster, gateway: Gateway, subject: Subject
) -> None:
    driver = subject.watch(start(gateway.url), count=5)
    assert driver.read() == subject.state(None)
    for number, value in enumerate(["red", "blue", None, "red"]):
        until(lambda: len(polls(gateway)) > number, "the next poll")  # noqa: B023
        subject.write(cluster, value)
        assert driver.read() == subject.state(value)
    assert (driver.read(), len(polls(gateway)), driver.finish()) == ({"ok": None}, 4, 0)


@pytest.mark.parametrize("end", ["close_at", "cancel_at"])
def test_a_watch_ends_during_a_poll(
    start: Start, driver_command: list[str], gateway: Gateway, name: str, tmp_path: Path, end: str
) -> None:
    if end == "cancel_at" and driver_command[-1].endswith(".py"):
        pytest.skip("A blocking call cannot be canceled.")
    subject = Subject("cache.watch", name)
    driver = subject.watch(start(gateway.url), **{end: str(tmp_path / "end")})
    assert driver.read() == subject.state(None)
    until(lambda: polls(gateway), "the poll")
    gateway.is_frozen = True
    (tmp_path / "end").touch()
    assert (driver.read(), len(polls(gateway)), driver.finish()) == ({"ok": None}, 1, 0)


def test_a_watch_yields_bytes(start: Start, cluster: Cluster, name: str) -> None:
    driver = start(cluster.nodes)
    driver.begin("cache.watch", key=name, bytes=True)
    assert driver.read() == {"state": None}
    for text in ["AP8=", ""]:
        cluster.call("POST", f"/cache/{name}", {"data": text, "encoding": "base64"})
        assert driver.read() == {"state": {"base64": text}}


def test_a_prefix_watch_fetches_only_changes_and_omits_a_key_that_is_deleted_meanwhile(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    a, b, c = (f"{name}:{letter}" for letter in "abc")
    asked: list[list[str]] = []

    def on_request(request: Request) -> None:
        if (request.method, request.path) == ("POST", "/cache"):
            asked.append(json.loads(request.body)["keys"])
            if asked[-1] == [c]:
                cluster.call("DELETE", f"/cache/{c}")

    gateway.intercept = on_request
    for key in (a, b):
        cluster.call("POST", f"/cache/{key}", {"data": 1})
    driver = start(gateway.url)
    driver.begin("cache.watch_prefix", prefix=name)
    assert driver.read() == {"state": {a: 1, b: 1}}
    cluster.call("POST", f"/cache/{c}", {"data": 1})
    until(lambda: len(polls(gateway)) == 3, "the poll after the deletion")
    cluster.call("POST", f"/cache/{b}", {"data": 2})
    assert driver.read() == {"state": {a: 1, b: 2}}
    cluster.call("PATCH", f"/cache/{a}?ttl=0.1")
    assert (driver.read(), asked) == ({"state": {b: 2}}, [[a, b], [c], [b]])


@pytest.mark.parametrize("status", [400, 401, 403, 409])
def test_a_watch_raises_what_a_retry_cannot_cure(
    start: Start, gateway: Gateway, name: str, status: int
) -> None:
    gateway.intercept = lambda _: problem(status, "Refused")
    assert start(gateway.url).failure("registers.watch_prefix", prefix=name)["status"] == status


def found(value: str, version: int) -> bytes:
    body = json.dumps({"key": "a", "value": value, "version": version})
    return page(200, body, "application/json")


def test_a_watch_follows_a_restored_cluster_back_to_an_older_version(
    start: Start, gateway: Gateway
) -> None:
    responses = [found("new", 9), found("new", 9), problem(503, "Restoring"), found("old", 4)]
    gateway.intercept = lambda _: responses.pop(0)
    driver = start(gateway.url)
    driver.begin("registers.watch", key="a", count=2)
    assert [driver.read() for _ in range(3)] == [{"state": "new"}, {"state": "old"}, {"ok": None}]


@pytest.mark.parametrize("response", [found("same", 1), problem(503, "Down")], ids=["same", "down"])
def test_a_watch_pauses_between_responses_without_news(
    start: Start, gateway: Gateway, response: bytes
) -> None:
    times: list[float] = []

    def respond(_: Request) -> bytes:
        times.append(time.monotonic())
        return response if len(times) < 7 else found("last", 2)

    gateway.intercept = respond
    driver = start(gateway.url, timeout=0.5)
    driver.begin("registers.watch", key="a")
    while driver.read()["state"] != "last":
        pass
    # A slow machine only makes this longer.
    assert times[6] - times[0] > 0.5


def test_a_watch_renews_a_token_that_ends_during_a_poll(
    start: Start, closed_cluster: Cluster, name: str
) -> None:
    cluster, subject = closed_cluster, Subject("cache.watch_prefix", f"{name}:a")
    tokens = [cluster.token("--user", user, "--read", f"cache*:{name}:") for user in "ab"]
    with Gateway(cluster.url(1)) as gateway:
        driver = subject.watch(start(gateway.url, tokens=tokens, reuse=True))
        assert driver.read() == subject.state(None)
        until(lambda: polls(gateway), "the poll")
        cluster.call("POST", "/access/revoked/parley%2Fa")
        subject.write(cluster, "red")
        assert driver.read() == subject.state("red")
        assert gateway.requests[-1].headers["authorization"].endswith(tokens[1])


def arrives(driver: Driver, state: object) -> None:
    """A write that was repeated yields its value twice, with different versions."""
    while (line := driver.read()) != state:
        assert "state" in line


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_watches_survive_the_loss_of_their_node_and_of_the_leader(
    start: Start, own_cluster: Cluster, fault: str
) -> None:
    """A client chooses its node at random, so each node fails in turn, the leader first."""
    cluster, subjects = own_cluster, [Subject(each, f"{each}:a") for each in COMMANDS]
    drivers = [each.watch(start(cluster.nodes)) for each in subjects]
    assert [each.read() for each in drivers] == [each.state(None) for each in subjects]
    fail: Callable[[int], None] = getattr(cluster, fault)
    leader = cluster.leader()
    for node in sorted(NODES, key=lambda node: node != leader):
        fail(node)
        for subject in subjects:
            subject.write(cluster, f"without {node}", node=node % 3 + 1)
        for subject, driver in zip(subjects, drivers, strict=True):
            arrives(driver, subject.state(f"without {node}"))
        cluster.start(node) if fault == "kill" else cluster.resume(node)


def test_a_watch_outlasts_an_outage_that_is_longer_than_the_timeout(
    start: Start, own_cluster: Cluster
) -> None:
    subject = Subject("registers.watch", "a")
    subject.write(own_cluster, "before")
    driver = subject.watch(start(own_cluster.nodes, timeout=2))
    assert driver.read() == subject.state("before")
    for node in NODES:
        own_cluster.kill(node)
    until(lambda: driver.stderr, "the report of the outage")
    own_cluster.start(*NODES)
    subject.write(own_cluster, "after")
    assert driver.read() == subject.state("after")
