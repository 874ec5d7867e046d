"""Python's cache and registers: bytes, lifetimes, conditions, many keys and prefixes."""

import asyncio
import copy
import os
import pickle
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from test_python_lone_calls import connected, without_background

from cluster import Cluster, Proxy
from gateway import Gateway, page, problem
from parley import AsyncParley, Conflict, Entry, Full, Parley, ParleyError, Unavailable
from parley._requests import Answer
from parley._values import _decode_bytes

pytestmark = pytest.mark.long

ALL_BYTES = bytes(range(256))
OCTET_STREAM = "application/octet-stream"


@pytest.fixture
def parley(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


def ttl_of(parley: Parley, key: str) -> float | None:
    entry = parley.cache.entry(key)
    assert entry
    return entry.ttl


@pytest.mark.parametrize("value", ["text", b"bytes"])
def test_an_entry_with_a_lifetime_is_still_a_pair(parley: Parley, name: str, value: object) -> None:
    written = parley.cache.set(name, value, ttl=7200)
    entry = parley.cache.entry(name)
    assert entry and entry.ttl and 3600 < entry.ttl <= 7200
    data, version = entry
    assert entry == (data, version) == Entry(value, written)
    assert copy.deepcopy(entry).ttl == pickle.loads(pickle.dumps(entry)).ttl == entry.ttl


def test_a_lifetime_is_changed_kept_and_removed(parley: Parley, name: str) -> None:
    assert parley.cache.touch(name, 60) is False
    version = parley.cache.set(name, 1)
    assert (ttl_of(parley, name), parley.cache.touch(name, 7200)) == (None, True)
    assert parley.cache.entry(name) == (1, version)
    parley.cache.set(name, b"2", ttl=60, keep_ttl=True)
    assert (ttl_of(parley, name) or 0) > 3600
    assert (parley.cache.touch(name, None), ttl_of(parley, name)) == (True, None)


def test_a_change_can_require_a_value(parley: Parley, name: str) -> None:
    for value in (1, b"1"):
        with pytest.raises(Conflict):
            parley.cache.set(name, value, if_exists=True)
    with pytest.raises(Conflict):
        parley.cache.increment(name, if_exists=True)
    assert parley.cache.delete(name) is False
    parley.cache.set(name, 1)
    parley.cache.set(name, 2, if_exists=True)
    assert (parley.cache.increment(name, if_exists=True), parley.cache.delete(name)) == (3, True)


def test_only_a_write_that_says_so_is_evictable(parley: Parley, name: str) -> None:
    parley.cache.set(f"{name}0", 1)
    parley.cache.set(f"{name}1", b"1", evictable=True)
    parley.cache.set_many({f"{name}2": 1, f"{name}3": b"1"}, evictable=True)
    parley.cache.load(f"{name}4", lambda: 1, evictable=True)
    flags = [parley.call("cache.get", f"{name}{n}").get("evictable") for n in range(5)]
    assert flags == [None, True, True, True, True]
    with pytest.raises(TypeError, match="evictable"):
        parley.cache.set(name, 1, evictable="false")  # type: ignore[arg-type]


# Bytes


@pytest.mark.parametrize("size", [0, 256, 1 << 20])
def test_a_lone_call_sends_and_receives_raw_bytes(gateway: Gateway, name: str, size: int) -> None:
    value = ALL_BYTES * (size // 256)
    with Parley(gateway.url, json_default=str) as parley:
        parley.cache.set(name, bytearray(value))
        assert (found := parley.cache.get(name), type(found)) == (value, bytes)
        assert parley.cache.get_many([name]) == {name: value}
    write, read = gateway.seen(name)
    assert (write.method, write.body, read.headers.get("accept")) == ("PUT", value, None)


def test_many_values_of_bytes_come_without_base64(gateway: Gateway, name: str) -> None:
    values = {f"{name}:{n}": each for n, each in enumerate([ALL_BYTES, "a\nb", b"", b"\n", 7])}
    with Parley(gateway.url) as parley:
        parley.cache.set_many(values)
        assert parley.cache.get_many([name, *values]) == values
    assert [read.headers["accept"] for read in gateway.seen("/cache")] == [OCTET_STREAM]


@pytest.mark.parametrize("appended", [b"a", b"abc"])
def test_appended_bytes_of_the_wrong_length_are_refused(appended: bytes) -> None:
    line = b'{"values":[{"key":"a","data":2,"encoding":"appended"}],"unread":[]}\n'
    answer = Answer("node", 200, {}, OCTET_STREAM, line + appended, 0)
    with pytest.raises(ParleyError, match="length differs"):
        _decode_bytes(answer.json()["values"], answer)


def test_concurrent_calls_with_bytes_share_requests(gateway: Gateway, name: str) -> None:
    values = {f"{name}-{n}": ALL_BYTES[n:] for n in range(20)}

    async def main() -> list[Any]:
        async with AsyncParley(gateway.url) as parley:
            await asyncio.gather(*[parley.cache.set(*item, ttl=600) for item in values.items()])
            return list(await asyncio.gather(*map(parley.cache.entry, values)))

    assert [(it.data, bool(it.ttl)) for it in asyncio.run(main())] == [
        (value, True) for value in values.values()
    ]
    assert {it.path for it in gateway.requests} - {"/health"} == {"/bulk"}


def test_bytes_from_a_lost_bulk_are_not_written_again_alone(cluster: Cluster, name: str) -> None:
    async def main() -> list[int]:
        async with AsyncParley(proxy.url) as parley:
            await parley.cache.delete(name)
            proxy.lose(b'"responses"')
            return await asyncio.gather(*[parley.cache.set(key, b"1", version=0) for key in keys])

    keys = [f"{name}-{n}" for n in range(3)]
    with Proxy(cluster.url(1)) as proxy:
        versions = asyncio.run(main())
    listed = cluster.call("GET", f"/cache?prefix={name}")["values"]
    assert (proxy.lost, [item["version"] for item in listed]) == (1, versions)


def test_bytes_are_loaded_and_committed(parley: Parley, name: str) -> None:
    loaded: list[object] = [parley.cache.load(name, lambda: bytearray(ALL_BYTES)) for _ in range(2)]
    assert [(each, type(each)) for each in loaded] == [(ALL_BYTES, bytes)] * 2
    with parley.lock(name) as lock:
        write = parley.operation("cache.set_bytes", name, b"\xff", if_exists=True)
        lock.commit([write, parley.operation("cache.touch", name, ttl=600)])
    assert parley.cache.get(name) == b"\xff" and ttl_of(parley, name)
    assert parley.call("cache.get", name)["data"] == "/w=="


def test_only_a_response_with_a_version_counts_as_bytes(gateway: Gateway, name: str) -> None:
    with Parley(gateway.url) as parley:
        gateway.intercept = lambda _: page(200, "a", OCTET_STREAM, ETag='W/"17"')
        assert parley.cache.entry(name) == (b"a", 17)
    with Parley(gateway.url, timeout=0.5) as parley, pytest.raises(Unavailable):
        gateway.intercept = lambda _: page(200, "a", OCTET_STREAM, ETag='"5f-3a"')
        parley.cache.get(name)


def test_the_calls_of_a_web_request_need_no_other_thread(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("parley._direct._WAIT_SECONDS", 60)
    value = os.urandom(500_000)
    with connected(Parley(cluster.url(cluster.leader()), timeout=1200)) as parley:
        for idle in parley._cluster.nodes.idle._all:
            # So that the value takes several writes, as on a real network.
            idle._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65_536)
        with without_background():
            parley.cache.set(name, value)
            assert parley.cache.get(name) == parley.cache.get_many([name])[name] == value
            assert parley.cache.touch(name, 60) and parley.cache.delete(name)
            assert parley.cache.increment(name) == 1


# Many keys


def test_many_values_of_any_size_are_written_read_and_deleted(gateway: Gateway, name: str) -> None:
    values: dict[str, object] = {f"{name}-{n:04}": [n] if n % 2 else b"%d" % n for n in range(1200)}
    values |= {f"{name}-large{n}": os.urandom(1 << 20 >> n % 3) for n in range(6)}
    with Parley(gateway.url) as parley:
        parley.cache.set_many(values, ttl=600)
        assert parley.cache.get_many([*values, name, *values]) == values
        assert list(parley.cache.keys(name)) == list(values)
        assert parley.cache.delete_many([name, *values, *values]) == len(values)
        assert list(parley.cache.keys(name)) == []
    assert len([it for it in gateway.requests if it.path != "/health"]) < 30


def test_many_changes_outlast_the_rate_limits(tmp_path: Path) -> None:
    values = {f"k{n}": n for n in range(800)}
    settings = {"ACCESS": "closed", "RATE_LIMIT": "300", "CALLER_RATE_LIMIT": "300"}
    with Cluster(tmp_path, **settings) as cluster, Parley(cluster.nodes, token=cluster.access) as p:
        p.cache.set_many(values)
        assert p.cache.delete_many(values) == len(values)


def test_a_lost_response_does_not_change_the_count_of_deletions(
    cluster: Cluster, name: str
) -> None:
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        parley.cache.set_many({f"{name}a": 1, f"{name}b": 2})
        proxy.lose(b'"responses"')
        assert (parley.cache.delete_many(name + it for it in "abc"), proxy.lost) == (2, 1)


def test_set_many_sends_nothing_invalid_and_stops_at_a_refusal(gateway: Gateway, name: str) -> None:
    with Parley(gateway.url) as parley:
        with pytest.raises(TypeError):
            parley.cache.set_many({name: 1, "other": {1}})
        parley.cache.set_many({})
        assert (parley.cache.get_many([]), parley.cache.delete_many([])) == ({}, 0)
        assert gateway.requests == []
        gateway.intercept = lambda _: problem(507, "Full")
        with pytest.raises(Full):
            parley.cache.set_many({f"{name}{n}": n for n in range(600)})
    assert len(gateway.seen("")) == 256


# Prefixes


def test_a_prefix_is_deleted_but_never_an_empty_one(parley: Parley, name: str) -> None:
    parley.cache.set_many({f"{name}/a b&{n}": n for n in range(3)} | {name: 0})
    with pytest.raises(ParleyError) as caught:
        parley.cache.delete_prefix("")
    with pytest.raises(TypeError):
        parley.cache.delete_prefix(None)  # type: ignore[arg-type]
    parley.cache.delete_prefix(f"{name}/a b&")
    assert (caught.value.status, list(parley.cache.keys(name))) == (400, [name])


def test_keys_and_registers_are_listed_across_pages(cluster: Cluster, name: str) -> None:
    keys = [f"{name}-{n:03}" for n in range(150)]

    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            await parley.cache.set_many(dict.fromkeys(keys))
            await asyncio.gather(*[parley.registers.set(key, key) for key in keys])
            assert [key async for key in parley.cache.keys("") if name in key] == keys
            assert [it.value async for key, it in parley.registers.items() if name in key] == keys
            assert await parley.cache.touch(keys[0], 600)
            assert await parley.cache.delete_many(keys[:2]) == 2
            await parley.cache.delete_prefix(f"{name}-1")
            assert await parley.registers.delete(keys[0])

    asyncio.run(main())
    with Parley(cluster.nodes) as parley:
        assert [key for key in parley.cache.keys("") if name in key] == keys[2:100]
        assert [key for key, _ in parley.registers.items() if name in key] == keys[1:]


def test_a_register_is_deleted_and_continues_above_its_versions(parley: Parley, name: str) -> None:
    version = parley.registers.set(name, "a")
    assert dict(parley.registers.items(name)) == {name: ("a", version)}
    with pytest.raises(Conflict):
        parley.registers.delete(name, version=version + 1)
    assert parley.registers.delete(name, version=version) is True
    assert parley.registers.delete(name) is False
    assert parley.registers.set(name, "b", version=0) > version
