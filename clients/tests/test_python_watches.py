"""Python's watches arrive at the current state, whatever happens on the way."""

import asyncio
import json
import logging
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TypeVar

import pytest

from cluster import NODES, Cluster, until
from gateway import Gateway, Request, page, problem
from parley import AsyncParley, Conflict, Entry, Parley, ParleyError

pytestmark = pytest.mark.long

T = TypeVar("T")
TIMEOUT = 60


@pytest.fixture(autouse=True)
def endless_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    """So that the end of a poll cannot make up for a missed change."""
    monkeypatch.setattr("parley._watches._WAIT", 3000.0)


@pytest.fixture
def writer(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


@pytest.fixture
def watcher(gateway: Gateway) -> Iterator[Parley]:
    with Parley(gateway.url) as client:
        yield client


def begin_next(watch: Iterator[T]) -> Future[T | str]:
    pool = ThreadPoolExecutor(1)
    future: Future[T | str] = pool.submit(lambda: next(watch, "ended"))
    pool.shutdown(wait=False)
    return future


def polls(gateway: Gateway) -> list[Request]:
    return [it for it in gateway.requests if float(it.query.get("wait", 0))]


def waiting(watch: Iterator[T], gateway: Gateway) -> Future[T | str]:
    count, future = len(polls(gateway)), begin_next(watch)
    until(lambda: len(polls(gateway)) > count, "a long poll")
    return future


def data_of(state: dict[str, Entry]) -> list[object]:
    return [entry.data for entry in state.values()]


def test_a_value_is_followed_until_it_expires(
    watcher: Parley, writer: Parley, gateway: Gateway, name: str
) -> None:
    watch = watcher.cache.watch(name)
    assert next(watch) is None
    pending, version = waiting(watch, gateway), writer.cache.set(name, b"\xff")
    assert pending.result(TIMEOUT) == (b"\xff", version)
    writer.cache.set(name, "skipped")
    version = writer.cache.set(name, "latest")
    assert next(watch) == ("latest", version)
    pending = waiting(watch, gateway)
    writer.cache.touch(name, 0.1)
    assert pending.result(TIMEOUT) is None


def test_registers_are_followed_through_a_deletion(cluster: Cluster, name: str) -> None:
    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley, asyncio.timeout(TIMEOUT):
            one, many = parley.registers.watch(name), parley.registers.watch_prefix(name)
            assert (await anext(one), await anext(many)) == (None, {})
            for text in ("a", "b"):
                *seen, version = await asyncio.gather(
                    anext(one), anext(many), parley.registers.set(name, text)
                )
                assert seen == [(text, version), {name: (text, version)}]
                await parley.registers.delete(name)
                assert (await anext(one), await anext(many)) == (None, {})

    asyncio.run(main())


def test_a_prefix_watch_reads_only_changes_and_yields_copies(
    watcher: Parley, writer: Parley, gateway: Gateway, name: str
) -> None:
    writer.cache.set_many({f"{name}a": [1], f"{name}b": b"2", f"{name}c": 3}, ttl=600)
    first = next(watch := watcher.cache.watch_prefix(name))
    first[f"{name}a"].data.append("mine")
    first.clear()
    writer.cache.set(f"{name}b", 4)
    assert data_of(second := next(watch)) == [[1], 4, 3]
    assert [bool(entry.ttl) for entry in second.values()] == [True, False, True]
    pending = waiting(watch, gateway)
    writer.cache.touch(f"{name}a", None)
    writer.cache.delete(f"{name}c")
    assert pending.result(TIMEOUT) == {key: second[key] for key in (f"{name}a", f"{name}b")}
    reads = [json.loads(it.body)["keys"] for it in gateway.requests if it.method == "POST"]
    assert reads == [[name + it for it in "abc"], [f"{name}b"]]


def test_a_batch_between_listing_and_reading_is_not_seen_in_part(
    watcher: Parley, writer: Parley, gateway: Gateway, name: str
) -> None:
    def interfere(request: Request) -> None:
        if request.method == "POST" and batches:
            writer.batch(batches.pop())

    writer.cache.set(f"{name}a", "old")
    next(watch := watcher.cache.watch_prefix(name))
    writer.cache.set_many({f"{name}b": "old", f"{name}c": "old"})
    writes = [writer.operation("cache.set", name + it, {"data": "new"}) for it in "ab"]
    batches = [[*writes, writer.operation("cache.delete", f"{name}c")]]
    gateway.intercept = interfere
    assert data_of(next(watch)) == ["new", "new"]


def test_a_key_that_always_changes_does_not_starve_a_prefix_watch(
    watcher: Parley, writer: Parley, gateway: Gateway, name: str
) -> None:
    def interfere(request: Request) -> None:
        if request.method == "POST":
            writer.cache.increment(name)

    writer.cache.increment(name)
    gateway.intercept = interfere
    assert begin_next(watcher.cache.watch_prefix(name)).result(TIMEOUT) == {
        name: writer.cache.entry(name)
    }


def test_a_lower_version_is_a_change(watcher: Parley, gateway: Gateway, name: str) -> None:
    """As after a restore. A proxy that ignores the index causes neither repeats nor spinning."""
    versions = iter([9, 9, 9, 4])
    body = '{"key": "k", "value": "v", "version": %d}'
    gateway.intercept = lambda it: (
        page(200, body % next(versions), "application/json") if name in it.path else None
    )
    watch = watcher.registers.watch(name)
    assert [next(watch), next(watch)] == [("v", 9), ("v", 4)]


# Endings


@pytest.mark.parametrize("closed", ["watch", "client"])
def test_closing_ends_a_waiting_watch(
    watcher: Parley, gateway: Gateway, name: str, closed: str
) -> None:
    next(watch := watcher.cache.watch(name))
    pending = waiting(watch, gateway)
    (watch if closed == "watch" else watcher).close()
    assert (pending.result(TIMEOUT), list(watch)) == ("ended", [])
    until(lambda: not watcher._cluster._tasks, "the end of the poll")


def test_a_canceled_wait_loses_nothing(gateway: Gateway, writer: Parley, name: str) -> None:
    async def main() -> None:
        async with AsyncParley(gateway.url) as parley, asyncio.timeout(TIMEOUT):
            async for _ in (watch := parley.cache.watch(name)):
                break
            pending = asyncio.ensure_future(anext(watch))
            await asyncio.to_thread(until, lambda: polls(gateway), "a long poll")
            # This blocks the loop, so the change has arrived when the wait is canceled.
            version = writer.cache.set(name, 1)
            until(lambda: not parley._cluster._tasks, "the response")
            pending.cancel()
            assert await anext(watch) == (1, version) and pending.cancelled()
            ending = asyncio.ensure_future(anext(watch, "ended"))
            await watch.close()
            assert await ending == "ended"

    asyncio.run(main())


def test_a_prefix_with_too_many_keys_is_refused_at_once(writer: Parley, name: str) -> None:
    writer.cache.set_many({f"{name}{n}": n for n in range(10_001)})
    with pytest.raises(Conflict):
        next(writer.cache.watch_prefix(name))
    assert sum(1 for _ in writer.cache.keys(name)) == 10_001
    writer.cache.delete_prefix(name)


def test_a_token_is_renewed_and_a_refusal_is_raised(closed_cluster: Cluster) -> None:
    def token() -> str:
        tokens.append(closed_cluster.token("--read", "cache*:a", "--user", f"u{len(tokens)}"))
        return tokens[-1]

    def expire(request: Request) -> bytes | None:
        is_old = request.headers.get("authorization") == f"Bearer {tokens[0]}"
        return problem(401, "Expired") if is_old else None

    tokens = list[str]()
    with Gateway(closed_cluster.url(1)) as gateway, Parley(gateway.url, token=token) as parley:
        next(watch := parley.cache.watch_prefix("a"))
        gateway.intercept = expire
        pending = waiting(watch, gateway)
        version = closed_cluster.call("POST", "/cache/a1", {"data": 1})["version"]
        assert (pending.result(TIMEOUT), len(tokens)) == ({"a1": (1, version)}, 2)
        with pytest.raises(ParleyError) as caught:
            next(parley.cache.watch("b"))
    assert caught.value.status == 403


# Outages


def test_a_watch_outlasts_the_timeout_with_one_warning(
    gateway: Gateway, writer: Parley, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    gateway.intercept = lambda _: problem(503, "No leader")
    with Parley(gateway.url, timeout=0.2) as parley:
        pending = begin_next(parley.cache.watch(name))
        until(lambda: len(gateway.seen(name)) > 4, "several rounds")
        version = writer.cache.set(name, 1)
        gateway.intercept = lambda _: None
        assert pending.result(TIMEOUT) == (1, version)
    assert [record.levelno for record in caplog.records] == [logging.WARNING]


@pytest.mark.parametrize("fault", ["paused", "cut off", "all killed"])
def test_a_watch_survives_a_fault_of_its_node(own_cluster: Cluster, fault: str) -> None:
    cluster = own_cluster
    with Parley(cluster.nodes) as parley:
        next(watch := parley.cache.watch_prefix("k"))
        pending = begin_next(watch)
        node = cluster.urls.index(str(parley._cluster.node)) + 1
        others = [each for each in NODES if each != node]
        if fault == "paused":
            cluster.pause(node)
        elif fault == "cut off":
            for each in others:
                cluster.pause(each)
            until(lambda: str(parley._cluster.node) != cluster.url(node), "the failover")
            for each in others:
                cluster.resume(each)
        else:
            for each in NODES:
                cluster.kill(each)
            cluster.start(*NODES)
        with Parley([cluster.url(each) for each in others]) as writer:
            version = writer.cache.set("k1", 1)
        assert pending.result(TIMEOUT) == {"k1": (1, version)}
