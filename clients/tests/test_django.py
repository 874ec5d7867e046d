"""The cache backend for Django."""
# mypy: allow-untyped-decorators, disable-error-code="import-untyped"

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import Any

import django
import pytest
from django.conf import settings
from django.core.cache import CacheKeyWarning, caches
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse
from django.template import Context, Engine
from django.test import RequestFactory, override_settings
from django.utils.asyncio import async_unsafe
from django.views.decorators.cache import cache_page

from cluster import Cluster, until
from parley import Cache, Full, Parley, ParleyError, Unavailable
from parley.django import ParleyCache
from ports import free_ports

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:Cache key")]

settings.configure(ALLOWED_HOSTS=["testserver"], SECRET_KEY="test")
django.setup()

PAGE = "views.decorators.cache.cache_page.tea"
TOO_LARGE = bytes(1 << 20)


@contextlib.contextmanager
def configured(location: object, **aliases: dict[str, Any]) -> Iterator[Any]:
    """Yields the default cache."""
    base = {"BACKEND": "parley.django.ParleyCache", "LOCATION": location}
    with override_settings(CACHES={alias: base | each for alias, each in aliases.items()}):
        yield caches["default"]


@pytest.fixture
def cache(cluster: Cluster, name: str) -> Iterator[Any]:
    with configured(cluster.urls, default={"KEY_PREFIX": name, "OPTIONS": {"timeout": 60}}) as it:
        yield it


@pytest.fixture
def stored(cluster: Cluster, name: str) -> Callable[[], list[Any]]:
    """Reads the values of `cache` as the cluster has them, in the order of their keys."""

    def read() -> list[Any]:
        keys = list(Parley(cluster.nodes).cache.keys(f"{name}."))
        return list(cluster.call("POST", "/cache", {"keys": keys})["values"]) if keys else []

    return read


class Subclass(ParleyCache):
    pass


def custom_key(key: str, prefix: str, version: int) -> str:
    return key


# Keys and values


def test_values_keep_their_types(cache: Any) -> None:
    values = [None, True, 0, -(2**63), 2**63, 1.0, "7", b"7", b"", (1,), {1: Decimal(2)}]
    assert cache.set_many(dict(enumerate(values))) == []
    for number, value in enumerate(values):
        assert repr(cache.get(number, "missing")) == repr(value) and number in cache
    assert cache.get_many(range(20)) == dict(enumerate(values))
    assert (cache.add(0, "other"), cache.delete(0), cache.delete(0)) == (False, True, False)
    cache.delete_many(range(20))
    assert cache.get_many(range(20)) == cache.get_many([]) == {}


def test_any_key_has_a_value_of_its_own(cache: Any, stored: Callable[[], list[Any]]) -> None:
    keys = ["", " ", "\n", "\0", "_", "^", "\udc80", "\udc81", "\xe9", "e\u0301", "a/../b?c#%41"]
    keys += ["x" * length for length in (*range(195, 215), 9_999, 10_000)]
    for number, key in enumerate(keys):
        cache.set(key, number)
    assert cache.get_many(keys) == {key: number for number, key in enumerate(keys)}
    cache.clear()
    assert stored() == []


@pytest.mark.parametrize("key", ["a b", "a\n", "\0", "\x7f", "x" * 248])
def test_a_key_that_memcached_would_refuse_causes_a_warning(cache: Any, key: str) -> None:
    with pytest.warns(CacheKeyWarning):
        cache.get(key)


def test_timeouts(cache: Any, stored: Callable[[], list[Any]]) -> None:
    for expired in (0, -1):
        cache.set_many({"a": 1, "b": 1, "c": 1})
        assert not cache.add("a", 2, expired) and cache.add("d", 2, expired)
        cache.set("a", 2, expired)
        cache.set_many({"b": 2}, expired)
        assert cache.touch("c", expired) and not cache.touch("c", expired)
        assert stored() == []
    for years in (50, float("inf")):
        cache.set("a", 1, years * 365 * 86_400)
        assert stored()[0]["ttl"] > 9 * 365 * 86_400
    assert cache.touch("a") and stored()[0]["ttl"] <= 300
    assert cache.touch("a", None) and "ttl" not in stored()[0]
    cache.set("a", 1, 0.001)
    until(lambda: "a" not in cache, "the value to expire")


@pytest.mark.parametrize("start", [0, 0.5, 2**63 - 5])
def test_increments_are_atomic(cache: Any, stored: Callable[[], list[Any]], start: float) -> None:
    async def increment() -> None:
        await asyncio.gather(*(cache.aincr("count", 2) for _ in range(8)))

    with pytest.raises(ValueError):
        cache.incr("count")
    cache.set("count", start, 600)
    with ThreadPoolExecutor(8) as pool:
        totals = set(pool.map(lambda _: caches["default"].incr("count"), range(8)))
    assert totals == {start + step for step in range(1, 9)}
    asyncio.run(increment())
    assert cache.decr("count", 24) == start
    assert 300 < stored()[0]["ttl"] <= 600


class Query:
    @async_unsafe
    def __reduce__(self) -> Any:
        return str, ("rows",)


def test_async_methods_need_a_thread_only_for_a_query(cache: Any) -> None:
    async def run() -> None:
        threads = set(threading.enumerate())
        assert await cache.aadd("a", 1) and not await cache.aadd("a", 2)
        await cache.aset("b", None)
        assert await cache.aset_many({"c": [3]}) == []
        assert await cache.aget_many("abcd") == {"a": 1, "b": None, "c": [3]}
        assert await cache.atouch("a") and await cache.adelete("a")
        await cache.adelete_many("c")
        assert [await cache.ahas_key(key) for key in "abc"] == [False, True, False]
        await cache.aclear()
        assert await cache.aget("b", "missing") == "missing"
        assert set(threading.enumerate()) <= threads
        assert await cache.aget_or_set("query", Query()) == "rows"

    cache.get("starts the client's thread")
    asyncio.run(run())


# Copies


def test_only_pages_and_fragments_are_evictable(
    cache: Any, stored: Callable[[], list[Any]]
) -> None:
    cache_page(60)(lambda _: HttpResponse("tea"))(RequestFactory().get("/"))
    engine = Engine(libraries={"cache": "django.templatetags.cache"})
    engine.from_string("{% load cache %}{% cache 60 menu %}tea{% endcache %}").render(Context())
    cache.set_many({"django.contrib.sessions.cache1": {}, f"{PAGE}2": ""})
    cache.add("rl:1", 1)
    assert [each.get("evictable", False) for each in stored()] == [False] * 2 + [True] * 4


def test_an_option_makes_an_alias_evictable(
    cluster: Cluster, name: str, stored: Callable[[], list[Any]]
) -> None:
    alias = {"KEY_PREFIX": name, "OPTIONS": {"evictable": True}}
    with configured(cluster.nodes, default=alias) as cache:
        cache.set_many({"a": 1, "b": 0.5})
        assert (cache.incr("a"), cache.incr("b"), cache.add("c", 1)) == (2, 1.5, True)
    assert [each.get("evictable") for each in stored()] == [True] * 3


def check_only_copies_are_skipped(cache: Any, value: bytes, error: type[Exception]) -> None:
    """`PAGE`, `PAGE`2 and "cart" have older values."""
    cache.set(PAGE, value)
    assert cache.set_many({f"{PAGE}2": value}) == [f"{PAGE}2"]
    assert not cache.add(PAGE, value)
    for write in (cache.set, cache.add, lambda key, value: cache.set_many({key: value})):
        with pytest.raises(error):
            write("new", value)
    assert cache.get_many([PAGE, f"{PAGE}2", "cart", "new"]) == {"cart": "old"}
    view = cache_page(60)(lambda _: HttpResponse(value))
    assert view(RequestFactory().get("/")).content == value


OLD_VALUES = dict.fromkeys([PAGE, f"{PAGE}2", "cart"], "old")


def test_a_copy_that_is_too_large_is_skipped(cache: Any) -> None:
    cache.set_many(OLD_VALUES)
    check_only_copies_are_skipped(cache, TOO_LARGE, ParleyError)


def test_so_is_one_for_a_full_cluster(tmp_path: Path) -> None:
    with Cluster(tmp_path, STATE_LIMIT="2M") as nodes, configured(nodes.urls, default={}) as cache:
        cache.set_many(OLD_VALUES)
        with pytest.raises(Full):
            for number in range(10):
                cache.set(number, bytes(500_000))
        check_only_copies_are_skipped(cache, bytes(500_000), Full)


@pytest.mark.parametrize("status", [503, None])
def test_and_one_for_which_eviction_is_behind(
    cache: Any, monkeypatch: pytest.MonkeyPatch, status: int | None
) -> None:
    """The error has no status if the last attempt went to a node that is down."""

    def refuse(*_: object, **__: object) -> None:
        raise Unavailable("No node could serve the request.", status)

    cache.set_many(OLD_VALUES)
    monkeypatch.setattr(Cache, "set", refuse)
    monkeypatch.setattr(Cache, "set_many", refuse)
    check_only_copies_are_skipped(cache, b"new", Unavailable)


def test_all_calls_fail_if_the_cluster_is_down() -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with configured(address, default={"OPTIONS": {"timeout": 0.2}}) as cache:
        writes = (lambda key: cache.set(key, 1), lambda key: cache.add(key, 1))
        for call in (cache.get, cache.incr, cache.delete, *writes):
            with pytest.raises(Unavailable):
                call(PAGE)


# Aliases and settings


@pytest.mark.parametrize(
    ("default", "pages"),
    [
        ({}, {}),
        ({}, {"OPTIONS": {"evictable": True}}),
        ({}, {"VERSION": 2}),
        ({}, {"KEY_FUNCTION": custom_key}),
        ({"KEY_FUNCTION": custom_key},) * 2,
        ({"KEY_PREFIX": "shop", "VERSION": 3},) * 2,
        ({"KEY_PREFIX": "shop"}, {"KEY_PREFIX": "shop.django:default:shop:1"}),
        ({"KEY_PREFIX": "\xe9" * 300}, {"KEY_PREFIX": "\xe9" * 301}),
    ],
)
def test_clear_spares_other_aliases_and_applications(
    cluster: Cluster, name: str, default: dict[str, Any], pages: dict[str, Any]
) -> None:
    cluster.call("POST", f"/cache/{name}", {"data": 1})
    keys = [name, name * 100]
    with configured(cluster.urls, default=default, pages=pages) as cache:
        cache.set_many(dict.fromkeys(keys, "session"))
        caches["pages"].set_many(dict.fromkeys(keys, "page"))
        caches["pages"].clear()
        assert caches["pages"].get_many(keys) == {}
        assert cache.get_many(keys) == dict.fromkeys(keys, "session")
        caches["pages"].set(name, "page")
        cache.set(name, "later", version=7)
        cache.clear()
        assert cache.get_many(keys) == cache.get_many(keys, version=7) == {}
        assert (name in caches["pages"]) == (pages != {"VERSION": 2})
    assert cluster.call("GET", f"/cache/{name}")["data"] == 1


@pytest.mark.parametrize(
    ("cleared", "aliases"),
    [
        ("default", {"default": {}, "sessions": {"VERSION": 2}}),
        ("default", {"default": {}, "sessions": {"VERSION": 2, "BACKEND": f"{__name__}.Subclass"}}),
        ("pages", {"default": {"VERSION": 2}, "pages": {"VERSION": 2}}),
        ("pages", {"default": {}} | {n: {"KEY_FUNCTION": custom_key} for n in ("pages", "other")}),
    ],
)
def test_clear_is_refused_for_shared_keys(cluster: Cluster, cleared: str, aliases: Any) -> None:
    with (
        configured(cluster.urls, **aliases),
        override_settings(SESSION_CACHE_ALIAS="sessions"),
        pytest.raises(ImproperlyConfigured, match="KEY_PREFIX"),
    ):
        caches[cleared].clear()


def test_a_backend_without_an_alias_cannot_clear(cluster: Cluster, name: str, cache: Any) -> None:
    """A wrapper may create its backend on first use, when Django no longer tells the alias."""
    cache.set("session", 1)
    with pytest.raises(ImproperlyConfigured, match="alias"):
        ParleyCache(cluster.urls, {"KEY_PREFIX": name}).clear()
    assert cache.get("session") == 1


@pytest.mark.parametrize(("key_prefix", "scope"), [("", "django:"), ("shop", "shop.")])
def test_a_token_for_one_prefix_is_enough(
    closed_cluster: Cluster, key_prefix: str, scope: str
) -> None:
    options = {"token": closed_cluster.token("--write", f"cache*:{scope}")}
    own, other = ({"KEY_PREFIX": each, "OPTIONS": options} for each in (key_prefix, "other"))
    with configured(closed_cluster.urls, default=own, other=other) as cache:
        cache.set_many({"a": 1, "b" * 300: 2})
        assert cache.touch("a") and cache.incr("a") == 2
        assert list(cache.get_many(["a", "b" * 300]).values()) == [2, 2]
        cache.clear()
        with pytest.raises(ParleyError, match="403"):
            caches["other"].set(PAGE, 1)


@pytest.mark.parametrize("options", [{"evictible": True}, {"evictable": "no"}, {"timeout": 0}])
def test_a_wrong_option_is_refused(options: dict[str, Any]) -> None:
    with pytest.raises(ImproperlyConfigured), configured("", default={"OPTIONS": options}):
        pass


def test_threads_share_a_client_that_stays_open(cache: Any) -> None:
    other = caches.create_connection("default")
    other.set("a", 1)
    other.close()
    assert other._clients is cache._clients and other.get("a") == 1
