"""`cache.load` and counters. Each test runs once for each library."""

from pathlib import Path

import pytest

from cluster import Cluster, until
from driving import Start
from gateway import Gateway, refusal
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
