"""The cache and the registers. Each test runs once for each library."""

import base64
import random
from pathlib import Path

import pytest

from cluster import Cluster, Proxy, until
from driving import Start
from gateway import Gateway, page, refusal
from parley import Parley

pytestmark = pytest.mark.long


def cached(cluster: Cluster, key: str) -> object:
    with Parley(cluster.nodes) as parley:
        return parley.cache.get(key)


def refuse_writes(gateway: Gateway, key: str, response: bytes) -> None:
    gateway.intercept = lambda request: (
        response if (request.method, request.path) == ("POST", f"/cache/{key}") else None
    )


@pytest.mark.parametrize(
    ("change", "results", "stored"),
    [
        ("delete another key", ["old", "old"], "old"),
        ("delete", ["old", "later"], "later"),
        ("set and delete", ["old", "later"], "later"),
    ],
)
def test_a_deletion_keeps_a_running_load_from_the_cache_and_from_later_callers(
    start: Start,
    cluster: Cluster,
    gateway: Gateway,
    name: str,
    tmp_path: Path,
    change: str,
    results: list[str],
    stored: str,
) -> None:
    driver, end, later = start(gateway.url), tmp_path / "end", tmp_path / "later"
    driver.begin("load", key=name, value="old", until=str(end), later=str(later))
    assert driver.read() == {"loading": True}
    with Parley(cluster.nodes) as other:
        if change == "set and delete":
            other.cache.set(name, "new")
        other.cache.delete(f"{name}-other" if change == "delete another key" else name)
    reads = len(gateway.seen(name))
    later.touch()
    until(lambda: len(gateway.seen(name)) > reads, "the later call")
    end.touch()
    assert (driver.read(), cached(cluster, name)) == ({"ok": results}, stored)


def test_a_value_that_is_too_large_is_returned(start: Start, cluster: Cluster, name: str) -> None:
    driver, value = start(cluster.nodes), "x" * 1_100_000
    assert driver.call("load", key=name, value=value) == [value]
    assert cached(cluster, name) is None
    assert "may not be stored" in driver.stderr


@pytest.mark.parametrize("status", [403, 507])
def test_a_value_that_is_refused_is_returned(
    start: Start, gateway: Gateway, name: str, status: int
) -> None:
    refuse_writes(gateway, name, refusal(status, "Refused"))
    assert start(gateway.url).call("load", key=name, value=7) == [7]


def test_a_job_does_not_wait_for_room_for_a_loaded_value(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    refuse_writes(gateway, name, refusal(507, "Full", no_room=True))
    cluster.call("POST", f"/queue/{name}", {"load": name})
    driver = start(gateway.url)
    driver.begin("work", queue=name, grace=0)
    assert (driver.read()["job"], driver.read()) == ({"load": name}, {"loaded": 1})


def test_nothing_is_stored_in_a_cluster_that_records_no_deletions(
    start: Start, gateway: Gateway, name: str
) -> None:
    miss = refusal(404, "No such key")
    gateway.intercept = lambda request: miss if request.path.endswith(name) else None
    assert start(gateway.url).call("load", key=name, value=7) == [7]
    assert {each.method for each in gateway.seen(name)} == {"GET"}


def test_an_increment_gives_its_ttl_to_a_reset_counter_and_extends_none(
    start: Start, cluster: Cluster, name: str
) -> None:
    driver = start(cluster.nodes)
    driver.call("set", key=name, value=0)
    assert [driver.call("increment", key=name, ttl=ttl) for ttl in (1000, 9000)] == [1, 2]
    assert 0 < cluster.call("POST", f"/cache/{name}/increment")["ttl"] <= 1000


def blob(size: int) -> dict[str, str]:
    """Bytes, as the drivers write them."""
    return {"base64": base64.b64encode(random.randbytes(size)).decode()}


def test_lifetimes_and_conditions(start: Start, cluster: Cluster, name: str) -> None:
    driver = start(cluster.nodes)
    assert driver.failure("cache.set", key=name, value=1, if_exists=True)["error"] == "Conflict"
    assert driver.failure("cache.increment", key=name, if_exists=True)["error"] == "Conflict"
    assert driver.call("cache.touch", key=name, ttl=9) is False
    version = driver.call("cache.set", key=name, value=1)
    assert driver.call("cache.entry", key=name) == [1, version, None]
    assert driver.call("cache.touch", key=name, ttl=5000) is True
    driver.call("cache.set", key=name, value=2, keep_ttl=True, if_exists=True, evictable=True)
    assert driver.call("cache.increment", key=name, if_exists=True) == 3
    assert 4000 < driver.call("cache.entry", key=name)[2] <= 5000
    assert cluster.call("GET", f"/cache/{name}")["evictable"]
    assert driver.call("cache.touch", key=name) is True
    assert driver.call("cache.entry", key=name)[2] is None
    assert [driver.call("cache.delete", key=name) for _ in range(2)] == [True, False]


@pytest.mark.parametrize("size", [0, 300, 1 << 20])
def test_bytes_travel_raw(start: Start, gateway: Gateway, name: str, size: int) -> None:
    driver, value, received = start(gateway.url), blob(size), bytearray()
    gateway.rewrite = lambda data: received.extend(data) or data  # type: ignore[func-returns-value]
    version = driver.call("cache.set", key=name, value=value, ttl=5000)
    data, read_version, ttl = driver.call("cache.entry", key=name, bytes=True)
    assert (data, read_version) == (value, version) and 4000 < ttl <= 5000
    raw = base64.b64decode(value["base64"])
    assert [(it.method, it.body) for it in gateway.seen(name)] == [("PUT", raw), ("GET", b"")]
    assert received.endswith(b"\r\n\r\n" + raw)


def test_bytes_that_share_a_request_are_written_once_if_its_response_is_lost(
    start: Start, cluster: Cluster, name: str
) -> None:
    keys, value = [f"{name}:{number}" for number in range(20)], blob(100)
    with Proxy(cluster.url(1)) as proxy:
        driver = start(proxy.url)
        driver.call("cache.set_at_once", keys=keys, value=value)
        assert driver.call("cache.get_many", keys=keys, bytes=True) == dict.fromkeys(keys, value)
        proxy.lose(b'"responses"')
        driver.call("cache.set_many", values={key: blob(9) for key in keys})
        proxy.lose(b'"responses"')
        assert (driver.call("cache.delete_many", keys=[*keys, name]), proxy.lost) == (20, 2)


def test_a_load_stores_bytes(start: Start, cluster: Cluster, name: str) -> None:
    driver, value = start(cluster.nodes), blob(50)
    assert driver.call("cache.load", key=name, value=value, evictable=True) == value
    assert driver.call("cache.load", key=name, value=blob(50)) == value
    [item] = cluster.call("POST", "/cache", {"keys": [name]})["values"]
    assert (item["data"], item["encoding"], item["evictable"]) == (value["base64"], "base64", True)


def test_a_batch_writes_bytes_and_deletes_a_prefix_and_a_register(
    start: Start, cluster: Cluster, name: str
) -> None:
    driver, value = start(cluster.nodes), blob(50_000)
    cluster.call("POST", f"/cache/{name}:a", {"data": 1})
    cluster.call("PUT", f"/registers/{name}", {"value": "a"})
    driver.call("cache.batch", key=name, value=value, ttl=5000, prefix=f"{name}:")
    assert driver.call("cache.get_many", keys=[name, f"{name}:a"], bytes=True) == {name: value}
    assert cluster.request("GET", f"/registers/{name}")[0] == 404


def test_large_values_are_written_and_read_together(
    start: Start, cluster: Cluster, name: str
) -> None:
    driver, sizes = start(cluster.nodes), [1, 1 << 20, 2, 1 << 20, 16_000, 1 << 20, 0]
    values = {f"{name}:{number}": blob(size) for number, size in enumerate(sizes)}
    driver.call("cache.set_many", values=values, ttl=5000, evictable=True)
    assert driver.call("cache.get_many", keys=[*values], bytes=True) == values
    items = cluster.call("POST", "/cache", {"keys": [*values][:2]})["values"]
    assert [(it["evictable"], it["ttl"] > 4000) for it in items] == [(True, True)] * 2
    too_large = {name: blob((1 << 20) + 1)}
    assert driver.failure("cache.set_many", values=too_large)["status"] == 413


def test_keys_and_prefixes_are_taken_literally(start: Start, cluster: Cluster, name: str) -> None:
    driver, prefix = start(cluster.nodes), f"{name} +&/é"
    inside = {prefix: None, f"{prefix}?": [1]}
    outside = {f"{name}  &/é": 2, "__proto__": {"a": 1}, "constructor": 3}
    driver.call("cache.set_many", values=inside | outside)
    assert driver.call("cache.keys", prefix=prefix) == [*inside]
    assert driver.failure("cache.delete_prefix", prefix="")["status"] == 400
    assert driver.call("cache.get_many", keys=[*inside, *outside]) == inside | outside
    driver.call("cache.delete_prefix", prefix=prefix)
    assert driver.call("cache.get_many", keys=[*inside, *outside]) == outside


def test_more_keys_than_fit_in_a_page_or_in_the_rate_limit(start: Start, tmp_path: Path) -> None:
    values = {f"k:{number:06}": number for number in range(12_000)}
    with Cluster(tmp_path / "cluster", RATE_LIMIT="1000") as cluster:
        driver = start(cluster.nodes)
        driver.call("cache.set_many", values=values)
        assert driver.call("cache.keys", prefix="k:") == [*values]
        assert driver.call("cache.get_many", keys=[*values]) == values
        assert driver.failure("cache.watch_prefix", prefix="k:")["error"] == "Conflict"
        assert driver.call("cache.delete_many", keys=["absent", *values]) == len(values)
        assert driver.call("cache.keys", prefix="k:") == []


def test_a_proxy_cannot_confirm_a_deletion_or_supply_bytes(
    start: Start, gateway: Gateway, name: str
) -> None:
    driver = start(gateway.url, timeout=0.5)
    gateway.intercept = lambda _: page(200, '{"status": "ok"}', "application/json")
    assert driver.failure("cache.delete_prefix", prefix=name)["error"] == "OutcomeUnknown"
    gateway.intercept = lambda _: page(200, "ok", "application/octet-stream")
    assert driver.failure("cache.entry", key=name, bytes=True)["error"] == "Unavailable"


def test_registers_are_listed_and_deleted(start: Start, cluster: Cluster, name: str) -> None:
    driver, (a, b) = start(cluster.nodes), (f"{name}:a", f"{name}:b")
    for key in (b, a, f"{name}-other"):
        version = cluster.call("PUT", f"/registers/{key}", {"value": key[-1]})["version"]
    assert driver.call("registers.items", prefix=f"{name}:") == [[a, "a"], [b, "b"]]
    assert driver.failure("registers.delete", key=a, version=version + 9)["error"] == "Conflict"
    assert [driver.call("registers.delete", key=a) for _ in range(2)] == [True, False]
    assert driver.call("registers.items", prefix=f"{name}:") == [[b, "b"]]
