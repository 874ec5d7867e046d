"""Storages for the package `limits`. Importing this module registers their URIs.

`parley://` alone uses PARLEY_HTTP_NODES. The full form is `parleys://:TOKEN@a:8000,b:8000/shop`,
and `async+` goes before either scheme. The options are `token`, `ca` and `timeout`.
"""

import time
from typing import Any
from urllib.parse import urlsplit

from limits import storage
from limits.aio import storage as async_storage
from limits.errors import ConfigurationError
from limits.storage.base import TimestampedSlidingWindow

from ._adapters import Clients, complete, shared_clients, valid_key
from ._celery_urls import SCHEMES, parse_urls
from ._errors import ParleyError
from ._windows import Windows

__all__ = ["AsyncParleyStorage", "ParleyStorage"]

_MAX_PREFIX_BYTES = 128


def _connect(uri: str, options: dict[str, Any]) -> tuple[Clients, str]:
    """Returns the clients, and the prefix of the keys."""
    try:
        parts = urlsplit(uri.removeprefix("async+"))
        user, at, hosts = parts.netloc.rpartition("@")
        location = parse_urls(
            f"{parts.scheme}://{user}{at}{host}{parts.path}" for host in hosts.split(",")
        )
        prefix = f"{location.prefix}limits:"
        if parts.query or ";" in uri or valid_key(prefix, _MAX_PREFIX_BYTES) != prefix:
            raise ValueError("The URI must look like parley://a:8000,b:8000/shop.")
        if not hosts and parts.scheme == "parleys":
            raise ValueError("parleys:// needs the addresses of the nodes.")
        clients = shared_clients(
            location.nodes if hosts else (), {"token": location.token} | options
        )
    except (TypeError, ValueError) as error:
        raise ConfigurationError(str(error)) from error
    return clients, prefix


class ParleyStorage(
    storage.Storage,
    storage.MovingWindowSupport,
    storage.SlidingWindowCounterSupport,
    TimestampedSlidingWindow,
):
    """For the strategies of `limits.strategies`."""

    STORAGE_SCHEME = list(SCHEMES)  # noqa: RUF012

    def __init__(
        self, uri: str = "parley://", wrap_exceptions: bool = False, **options: Any
    ) -> None:
        super().__init__(uri, wrap_exceptions)
        clients, self._prefix = _connect(uri, options)
        self._cache = clients.cache
        self._windows = Windows(clients.blocking, self._prefix, clients.timeout)

    @property
    def base_exceptions(self) -> type[Exception]:
        return ParleyError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return complete(self._windows.increment(key, expiry, amount))

    def get(self, key: str) -> int:
        return complete(self._windows.count(key))

    def get_expiry(self, key: str) -> float:
        return complete(self._windows.end(key))

    def check(self) -> bool:
        return complete(self._windows.is_available())

    def reset(self) -> int:
        count = sum(1 for _ in self._cache.keys(self._prefix))
        self._cache.delete_prefix(self._prefix)
        return count

    def clear(self, key: str) -> None:
        complete(self._windows.clear(key))

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return complete(self._windows.acquire_moving(key, limit, expiry, amount))

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return complete(self._windows.moving_window(key, expiry))

    def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        return complete(self._windows.acquire_sliding(key, limit, expiry, amount))

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return complete(self._windows.sliding_window(key, expiry, time.time()))

    def clear_sliding_window(self, key: str, expiry: int) -> None:
        complete(self._windows.clear_sliding(key, expiry))


class AsyncParleyStorage(
    async_storage.Storage,
    async_storage.MovingWindowSupport,
    async_storage.SlidingWindowCounterSupport,
    TimestampedSlidingWindow,
):
    """For the strategies of `limits.aio.strategies`."""

    STORAGE_SCHEME = [f"async+{scheme}" for scheme in SCHEMES]  # noqa: RUF012

    def __init__(
        self, uri: str = "async+parley://", wrap_exceptions: bool = False, **options: Any
    ) -> None:
        super().__init__(uri, wrap_exceptions)
        clients, self._prefix = _connect(uri, options)
        self._cache = clients.async_cache
        self._windows = Windows(clients.async_cache, self._prefix, clients.timeout)

    @property
    def base_exceptions(self) -> type[Exception]:
        return ParleyError

    async def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return await self._windows.increment(key, expiry, amount)

    async def get(self, key: str) -> int:
        return await self._windows.count(key)

    async def get_expiry(self, key: str) -> float:
        return await self._windows.end(key)

    async def check(self) -> bool:
        return await self._windows.is_available()

    async def reset(self) -> int:
        count = len([key async for key in self._cache.keys(self._prefix)])
        await self._cache.delete_prefix(self._prefix)
        return count

    async def clear(self, key: str) -> None:
        await self._windows.clear(key)

    async def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return await self._windows.acquire_moving(key, limit, expiry, amount)

    async def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return await self._windows.moving_window(key, expiry)

    async def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        return await self._windows.acquire_sliding(key, limit, expiry, amount)

    async def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return await self._windows.sliding_window(key, expiry, time.time())

    async def clear_sliding_window(self, key: str, expiry: int) -> None:
        await self._windows.clear_sliding(key, expiry)
