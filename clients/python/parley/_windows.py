"""The counters behind the strategies of `limits`. Times are in seconds."""

import contextlib
import math
import time

from ._adapters import valid_key, valid_ttl
from ._async_values import AsyncCache
from ._errors import Conflict, ParleyError, Unavailable


class Windows:
    def __init__(self, cache: AsyncCache, prefix: str, timeout: float) -> None:
        self._cache = cache
        self._prefix = prefix
        self._timeout = timeout

    def _key(self, key: str, suffix: object = "count") -> str:
        return valid_key(f"{self._prefix}{key}/{suffix}")

    async def is_available(self) -> bool:
        try:
            await self.count("")
        except ParleyError:
            return False
        return True

    async def clear(self, key: str) -> None:
        await self._cache.delete_many([self._key(key), self._key(key, "hits")])

    # A fixed window is one counter, which expires.

    async def increment(self, key: str, length: float, amount: int) -> int:
        return await self._cache.increment(self._key(key), amount, ttl=valid_ttl(length))

    async def count(self, key: str) -> int:
        return int(await self._cache.get(self._key(key)) or 0)

    async def end(self, key: str) -> float:
        entry = await self._cache.entry(self._key(key))
        return time.time() + ((entry and entry.ttl) or 0)

    # A sliding window has a counter for each period of the clock. The previous period counts by
    # the share of it that the window still covers.

    def _period_keys(self, key: str, length: float, now: float) -> list[str]:
        period = int(now // length)
        return [self._key(key, period - 1), self._key(key, period)]

    async def sliding_window(
        self, key: str, length: float, now: float
    ) -> tuple[int, float, int, float]:
        """The previous and the current count, each with the time for which it still matters."""
        keys = self._period_keys(key, length, now)
        counts = await self._cache.get_many(keys)
        previous, current = (counts.get(each, 0) for each in keys)
        # The caller adds this to the time after the read.
        remaining = max(0.0, (now // length + 1) * length - time.time())
        return previous, remaining if previous else 0.0, current, remaining + length

    async def acquire_sliding(self, key: str, limit: int, length: float, amount: int) -> bool:
        now = time.time()
        previous, remaining, current, _ = await self.sliding_window(key, length, now)
        allowed = limit - math.floor(previous * remaining / length)
        if current + amount > allowed:
            return False
        _, counter = self._period_keys(key, length, now)
        if await self._cache.increment(counter, amount, ttl=valid_ttl(2 * length)) <= allowed:
            return True
        # Other callers have taken the rest since the read. A refused hit must not count.
        with contextlib.suppress(Conflict):
            await self._cache.increment(counter, -amount, if_exists=True)
        return False

    async def clear_sliding(self, key: str, length: float) -> None:
        await self._cache.delete_many(self._period_keys(key, length, time.time()))

    # A moving window is a list with the time and the amount of each hit.

    async def _hits(self, key: str, length: float) -> tuple[list[tuple[float, int]], int]:
        """The hits within the window, and the version of their list."""
        if not (entry := await self._cache.entry(self._key(key, "hits"))):
            return [], 0
        start = time.time() - length
        return [(at, amount) for at, amount in entry.data if at > start], entry.version

    async def moving_window(self, key: str, length: float) -> tuple[float, int]:
        """The time of the oldest hit, and the total amount."""
        hits, _ = await self._hits(key, length)
        return min((at for at, _ in hits), default=time.time()), sum(amount for _, amount in hits)

    async def acquire_moving(self, key: str, limit: int, length: float, amount: int) -> bool:
        deadline = time.monotonic() + self._timeout
        while time.monotonic() < deadline:
            hits, version = await self._hits(key, length)
            if sum(each for _, each in hits) + amount > limit:
                return False
            hits.append((time.time(), amount))
            with contextlib.suppress(Conflict):
                name, ttl = self._key(key, "hits"), valid_ttl(length)
                await self._cache.set(name, hits, ttl=ttl, version=version)
                return True
        raise Unavailable(f"Too many callers share the moving window {key!r}. Use a sliding one.")
