"""A cache backend for Django: `CACHES = {"default": {"BACKEND": "parley.django.ParleyCache"}}`."""
# mypy: allow-subclassing-any, disable-error-code="import-untyped"

from collections.abc import Iterable, Mapping
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.cache.backends.base import DEFAULT_TIMEOUT, MEMCACHE_MAX_KEY_LENGTH, BaseCache
from django.core.exceptions import ImproperlyConfigured, SynchronousOnlyOperation
from django.utils.module_loading import import_string

from . import _django_values
from ._adapters import complete, shared_clients, valid_key, valid_ttl
from ._arguments import flag
from ._django_aliases import DEFAULT_ALIAS, affected_aliases, alias_being_created, key_space
from ._django_values import Write, decode, encode

__all__ = ["ParleyCache"]

#: The keys of `cache_page` and the cache middleware, and those of the tag `{% cache %}`.
_COPIES = (
    "views.decorators.cache.cache_page.",
    "views.decorators.cache.cache_header.",
    "template.cache.",
)

Version = int | None


class ParleyCache(BaseCache):
    """`LOCATION` lists the nodes. `OPTIONS` may have `token`, `ca`, `timeout` and `evictable`.

    Django creates an instance for each thread or async request, and closes it after each request.
    They all share the clients of their process, which stay open.

    If an evictable value cannot be stored, its older copy is deleted, so an outage takes twice
    `timeout` to fail such a write. The logger `parley` reports each cause once. A backend that you
    create yourself has the keys of `default`, and its `clear` raises `ImproperlyConfigured`.
    """

    def __init__(self, location: str | Iterable[str] | None, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        options = params.get("OPTIONS", {})
        nodes = (location,) if location and isinstance(location, str) else tuple(location or ())
        self._alias = alias_being_created()
        try:
            self._clients = shared_clients(nodes, options, "evictable")
            self._is_all_evictable = flag("evictable", options.get("evictable"))
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"CACHES[{self._alias!r}]: {error}") from error
        self._space = key_space(self._alias or DEFAULT_ALIAS, params)

    def get_backend_timeout(self, timeout: Any = DEFAULT_TIMEOUT) -> float | None:
        """The `ttl` in seconds: None for a value that stays, and 0 for one that has expired."""
        if timeout is DEFAULT_TIMEOUT:
            timeout = self.default_timeout
        if timeout is None:
            return None
        return valid_ttl(float(timeout)) if timeout > 0 else 0

    def validate_key(self, key: str) -> None:
        # Django's check is slow, and warns of no other keys.
        if len(key) > MEMCACHE_MAX_KEY_LENGTH or " " in key or not key.isprintable():
            super().validate_key(key)

    # Reading

    def get(self, key: Any, default: Any = None, version: Version = None) -> Any:
        data = self._clients.cache.get(self._key(key, version))
        return default if data is None else decode(data)

    async def aget(self, key: Any, default: Any = None, version: Version = None) -> Any:
        data = await self._clients.async_cache.get(self._key(key, version))
        return default if data is None else decode(data)

    def get_many(self, keys: Iterable[Any], version: Version = None) -> dict[Any, Any]:
        names = {self._key(key, version): key for key in keys}
        found = self._clients.cache.get_many(names)
        return {names[key]: decode(data) for key, data in found.items()}

    async def aget_many(self, keys: Iterable[Any], version: Version = None) -> dict[Any, Any]:
        names = {self._key(key, version): key for key in keys}
        found = await self._clients.async_cache.get_many(names)
        return {names[key]: decode(data) for key, data in found.items()}

    def has_key(self, key: Any, version: Version = None) -> bool:
        return self._clients.cache.get(self._key(key, version)) is not None

    async def ahas_key(self, key: Any, version: Version = None) -> bool:
        return await self._clients.async_cache.get(self._key(key, version)) is not None

    # Writing

    def add(
        self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> bool:
        write, ttl = self._write(key, value, version), self.get_backend_timeout(timeout)
        return complete(_django_values.add(self._clients.blocking, write, ttl))

    async def aadd(
        self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> bool:
        write, ttl = await self._awrite(key, value, version), self.get_backend_timeout(timeout)
        return await _django_values.add(self._clients.async_cache, write, ttl)

    def set(
        self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> None:
        write, ttl = self._write(key, value, version), self.get_backend_timeout(timeout)
        complete(_django_values.store(self._clients.blocking, write, ttl))

    async def aset(
        self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> None:
        write, ttl = await self._awrite(key, value, version), self.get_backend_timeout(timeout)
        await _django_values.store(self._clients.async_cache, write, ttl)

    def set_many(
        self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> list[Any]:
        writes = {key: self._write(key, value, version) for key, value in data.items()}
        ttl = self.get_backend_timeout(timeout)
        return complete(_django_values.store_many(self._clients.blocking, writes, ttl))

    async def aset_many(
        self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> list[Any]:
        writes = {key: await self._awrite(key, value, version) for key, value in data.items()}
        ttl = self.get_backend_timeout(timeout)
        return await _django_values.store_many(self._clients.async_cache, writes, ttl)

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None) -> bool:
        name, ttl = self._key(key, version), self.get_backend_timeout(timeout)
        return complete(_django_values.touch(self._clients.blocking, name, ttl))

    async def atouch(
        self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> bool:
        name, ttl = self._key(key, version), self.get_backend_timeout(timeout)
        return await _django_values.touch(self._clients.async_cache, name, ttl)

    def incr(self, key: Any, delta: Any = 1, version: Version = None) -> Any:
        return complete(self._increment(self._clients.blocking, key, delta, version))

    async def aincr(self, key: Any, delta: Any = 1, version: Version = None) -> Any:
        return await self._increment(self._clients.async_cache, key, delta, version)

    # Deleting

    def delete(self, key: Any, version: Version = None) -> bool:
        return self._clients.cache.delete(self._key(key, version))

    async def adelete(self, key: Any, version: Version = None) -> bool:
        return await self._clients.async_cache.delete(self._key(key, version))

    def delete_many(self, keys: Iterable[Any], version: Version = None) -> None:
        self._clients.cache.delete_many([self._key(key, version) for key in keys])

    async def adelete_many(self, keys: Iterable[Any], version: Version = None) -> None:
        await self._clients.async_cache.delete_many([self._key(key, version) for key in keys])

    def clear(self) -> None:
        self._clients.cache.delete_prefix(self._prefix_to_clear())

    async def aclear(self) -> None:
        await self._clients.async_cache.delete_prefix(self._prefix_to_clear())

    # Helpers

    def _key(self, key: Any, version: Version) -> str:
        return valid_key(self._space.prefix + self.make_and_validate_key(key, version))

    def _is_evictable(self, key: Any) -> bool:
        return self._is_all_evictable or (isinstance(key, str) and key.startswith(_COPIES))

    def _write(self, key: Any, value: Any, version: Version) -> Write:
        return Write(self._key(key, version), encode(value), self._is_evictable(key))

    async def _awrite(self, key: Any, value: Any, version: Version) -> Write:
        try:
            return self._write(key, value, version)
        except SynchronousOnlyOperation:
            # Pickling a QuerySet or a lazy object queries the database.
            return await sync_to_async(self._write)(key, value, version)

    async def _increment(self, cache: Any, key: Any, delta: Any, version: Version) -> Any:
        name = self._key(key, version)
        total = await _django_values.increment(cache, name, delta, self._is_evictable(key))
        if total is None:
            raise ValueError(f"There is no value for the key {key!r}.")
        return total

    def _prefix_to_clear(self) -> str:
        if self._alias is None:
            raise ImproperlyConfigured(
                "This backend has no alias, so clearing it would delete the values of 'default'. "
                "Get it from django.core.cache.caches."
            )
        if own := settings.CACHES.get(self._alias):
            aliases = {
                alias: params
                for alias, params in settings.CACHES.items()
                if params["BACKEND"] == own["BACKEND"] or _is_parley_cache(params["BACKEND"])
            }
            if others := affected_aliases(self._alias, aliases, settings.SESSION_CACHE_ALIAS):
                raise ImproperlyConfigured(
                    f"Clearing the cache {self._alias!r} would also delete the values of "
                    f"{others[0]!r}. Give one of them a KEY_PREFIX."
                )
        return self._space.owned_prefix


def _is_parley_cache(path: str) -> bool:
    try:
        backend = import_string(path)
    except ImportError:
        return False
    return isinstance(backend, type) and issubclass(backend, ParleyCache)
