"""The cache and the registers of the asyncio client."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from typing import Any, TypeVar, cast

from . import _values, _watches
from ._arguments import Duration, resolved
from ._client import Core
from ._loads import Turn, moment
from ._many import send_all
from ._values import Entry, Register
from ._watches import AsyncWatch

T = TypeVar("T")


class AsyncCache:
    """JSON values or bytes by key."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def get(self, key: str) -> Any:
        """Returns the value, or None if the key is absent."""
        entry = await self.entry(key)
        return entry.data if entry else None

    async def entry(self, key: str) -> Entry | None:
        """Returns the value with its version and `ttl`, or None if the key is absent."""
        request = _values.read_request(key)
        return _values.parse_entry(await self._core.cluster.request_async(request))

    async def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        """Returns the values that exist. Up to 1,000 keys and 2 MiB are read at one instant."""
        return await _values.get_many(self._core.async_sender, _values.key_list(keys))

    async def keys(self, prefix: str = "") -> AsyncIterator[str]:
        """Iterates over the keys that begin with `prefix`, in order. It fetches them in pages."""
        after = None
        while True:
            keys, after = await _values.page_of_keys(self._core.async_sender, prefix, after)
            for key in keys:
                yield key
            if after is None:
                return

    async def set(
        self,
        key: str,
        value: object,
        *,
        ttl: Duration | None = None,
        version: int | None = None,
        evictable: bool = False,
        keep_ttl: bool = False,
        if_exists: bool = False,
    ) -> int:
        """Returns the new version. Raises `Conflict` if `version` (0: absent) or `if_exists` fails.

        An `evictable` value is only a copy, which the cluster drops when it needs the room. With
        `keep_ttl`, `ttl` applies unless the value has one.
        """
        value = self._core.body(value)
        request = _values.set_request(key, value, ttl, version, evictable, keep_ttl, if_exists)
        return _values.parse_version(await self._core.cluster.request_async(request))

    async def set_many(
        self, values: Mapping[str, object], *, ttl: Duration | None = None, evictable: bool = False
    ) -> None:
        """Writes any number of values. It is not atomic: after an error, some may be written.

        The client's `timeout` applies to each 256 keys, and each key counts toward the rate limits.
        """
        requests = _values.set_requests(values, self._core.body, ttl, evictable)
        cluster = self._core.cluster
        await cluster.run_async(send_all, cluster, requests, _values.parse_version)

    async def touch(self, key: str, ttl: Duration | None) -> bool:
        """Sets the lifetime, or removes it with None. Returns False if the key is absent."""
        request = _values.touch_request(key, ttl)
        return _values.was_found(await self._core.cluster.request_async(request))

    async def delete(self, key: str, *, version: int | None = None) -> bool:
        """Returns whether there was a value. Raises `Conflict` if `version` does not match."""
        request = _values.delete_request(key, version)
        return _values.was_found(await self._core.cluster.request_async(request))

    async def delete_many(self, keys: Iterable[str]) -> int:
        """Returns how many values there were. It is not atomic."""
        requests = [_values.delete_request(key) for key in _values.key_list(keys)]
        cluster = self._core.cluster
        return sum(await cluster.run_async(send_all, cluster, requests, _values.was_found))

    async def delete_prefix(self, prefix: str) -> None:
        """Atomically deletes all values whose keys begin with `prefix`, which must not be empty."""
        (await self._core.cluster.request_async(_values.delete_prefix_request(prefix))).check()

    async def increment(
        self, key: str, by: int = 1, *, ttl: Duration | None = None, if_exists: bool = False
    ) -> int:
        """Adds to an integer and returns the sum. `ttl` applies unless the value has one.

        A missing value counts as 0, or raises `Conflict` with `if_exists`.
        """
        request = _values.increment_request(key, by, ttl, if_exists)
        return int((await self._core.cluster.request_async(request)).json()["data"])

    async def load(
        self,
        key: str,
        loader: Callable[[], Awaitable[T]],
        *,
        ttl: Duration | None = None,
        evictable: bool = False,
    ) -> T:
        """Returns the value. On a miss, overlapping callers share one run of `loader`.

        Its result is returned even if the cluster cannot store it, or the key has changed.
        """
        began = moment()
        while not (entry := await self.entry(key)):
            cluster = self._core.cluster
            with Turn(cluster, (asyncio.get_running_loop(), key), began) as turn:
                if not turn.is_loader:
                    if values := await turn.wait_async():
                        return cast(T, values[0])
                    continue
                # Another load may have ended since the first read.
                found = await _values.read_for_load(self._core.async_sender, key)
                if isinstance(found, Entry):
                    return cast(T, found.data)
                turn.begin_loading()
                value = self._core.body(await resolved(loader()))
                turn.begin_storing()
                filled = _values.fill(self._core.async_sender, found, value, ttl, evictable)
                return cast(T, turn.share(*await filled))
        return cast(T, entry.data)

    def watch(self, key: str) -> AsyncWatch[Entry | None]:
        """Yields the entry or None at once, and the latest after each change. Outages delay it.

        It may skip states. A new lifetime is not a change. It raises only what a retry cannot cure,
        such as a refused token.
        """
        return AsyncWatch(self._core, _watches.of_value(key))

    def watch_prefix(self, prefix: str) -> AsyncWatch[dict[str, Entry]]:
        """Like `watch`, for all entries with a prefix. Raises `Conflict` beyond 10,000 keys.

        It reads only the values that have changed. Its dict shows one instant, unless they change
        faster than it can read them.
        """
        return AsyncWatch(self._core, _watches.of_values(prefix))


class AsyncRegisters:
    """Strings by key. A register's version grows with each write."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def get(self, key: str) -> Register | None:
        """Returns the string with its version, or None if the key is absent."""
        return await _values.register(self._core.async_sender, key)

    async def items(self, prefix: str = "") -> AsyncIterator[tuple[str, Register]]:
        """Iterates over the registers whose keys begin with `prefix`, in order and in pages."""
        after = None
        while True:
            page, after = await _values.page_of_registers(self._core.async_sender, prefix, after)
            for item in page.items():
                yield item
            if after is None:
                return

    async def set(self, key: str, text: str, *, version: int | None = None) -> int:
        """Returns the new version. Raises `Conflict` if `version` does not match (0: absent)."""
        return await _values.set_register(self._core.async_sender, key, text, version)

    async def delete(self, key: str, *, version: int | None = None) -> bool:
        """Returns whether there was a register. Raises `Conflict` if `version` does not match."""
        return await _values.delete_register(self._core.async_sender, key, version)

    def watch(self, key: str) -> AsyncWatch[Register | None]:
        """Yields the register or None at once, and the latest after each change."""
        return AsyncWatch(self._core, _watches.of_register(key))

    def watch_prefix(self, prefix: str) -> AsyncWatch[dict[str, Register]]:
        """Like `watch`, for all with a prefix. Raises `Conflict` beyond 10,000 keys or 2 MiB."""
        return AsyncWatch(self._core, _watches.of_registers(prefix))
