"""The storages for the package `limits`."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any, cast

import pytest
from limits import parse, strategies
from limits.aio import strategies as async_strategies
from limits.errors import ConfigurationError, StorageError
from limits.storage import storage_from_string

import parley.limits
from cluster import Cluster
from parley import _windows
from ports import free_ports

pytestmark = pytest.mark.long

#: No period of it ends during a test.
LIMIT = parse("10 per 100 years")
each_strategy = pytest.mark.parametrize("strategy", strategies.STRATEGIES)


def open_storage(nodes: Cluster, path: str, scheme: str = "parley", **options: Any) -> Any:
    uri = f"{scheme}://{nodes.nodes.replace('http://', '')}/{path}"
    return storage_from_string(uri, timeout=60, **options)


@each_strategy
def test_concurrent_hits_get_exactly_the_limit(cluster: Cluster, name: str, strategy: str) -> None:
    limiter = strategies.STRATEGIES[strategy](open_storage(cluster, name))
    user = "\n\udc80" + "x" * 300
    with ThreadPoolExecutor(20) as pool:
        assert sum(pool.map(lambda _: limiter.hit(LIMIT, user), range(40))) == 10
    assert limiter.get_window_stats(LIMIT, user).remaining == 0
    assert limiter.get_window_stats(LIMIT, user).reset_time > time.time()
    assert limiter.hit(LIMIT, f"{user}y", cost=10)
    limiter.clear(LIMIT, user)
    assert limiter.hit(LIMIT, user) and not limiter.test(LIMIT, f"{user}y")


@each_strategy
def test_so_do_concurrent_tasks(cluster: Cluster, name: str, strategy: str) -> None:
    async def run() -> None:
        storage = open_storage(cluster, name, "async+parley")
        limiter = cast(Any, async_strategies.STRATEGIES[strategy])(storage)
        assert sum(await asyncio.gather(*(limiter.hit(LIMIT, cost=3) for _ in range(20)))) == 3
        # Only a fixed window counts refused hits.
        assert await limiter.hit(LIMIT) == (strategy != "fixed-window")
        assert await storage.reset() == 1
        assert (await limiter.get_window_stats(LIMIT)).remaining == 10

    asyncio.run(run())


def test_earlier_hits_leave_the_window(
    cluster: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    now, limit, storage = 6_000, parse("10/hour"), open_storage(cluster, name)
    monkeypatch.setattr(_windows, "time", SimpleNamespace(time=lambda: now, monotonic=lambda: 0))
    sliding = strategies.SlidingWindowCounterRateLimiter(storage)
    moving = strategies.MovingWindowRateLimiter(storage)
    assert sliding.hit(limit, cost=10) and moving.hit(limit, cost=10)
    now = 9_000
    assert (sliding.hit(limit, cost=6), sliding.hit(limit, cost=5)) == (False, True)
    assert not moving.hit(limit)
    now = 9_601
    assert moving.hit(limit, cost=10)


def test_a_path_has_its_own_keys_and_token(closed_cluster: Cluster) -> None:
    token = closed_cluster.token("--write", "cache*:shop.")
    shop = open_storage(closed_cluster, "shop", token=token)
    other = open_storage(closed_cluster, "", token=closed_cluster.access)
    assert (shop.incr("key", 600), other.incr("key", 600, 5)) == (1, 5)
    assert shop.check() and shop.reset() == 1
    assert (shop.get("key"), other.get("key")) == (0, 5)


def test_an_outage_is_an_error() -> None:
    uri = f"parley://127.0.0.1:{free_ports(1)[0]}"
    storage = parley.limits.ParleyStorage(uri, wrap_exceptions=True, timeout=0.2)
    assert not storage.check()
    with pytest.raises(StorageError):
        storage.incr("key", 60)


@pytest.mark.parametrize(
    ("uri", "options"),
    [("parley://", {"timeuot": 1}), ("parley://?timeout=1", {}), ("parleys://", {})],
)
def test_a_wrong_setting_is_refused(uri: str, options: dict[str, Any]) -> None:
    with pytest.raises(ConfigurationError):
        storage_from_string(uri, **options)
