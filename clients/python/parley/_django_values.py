"""Encodes and writes the values of Django's cache. A `ttl` of 0 means that a value has expired."""

import contextlib
import pickle
from collections.abc import Iterator
from typing import Any, NamedTuple

from ._arguments import warn_once
from ._async_values import AsyncCache
from ._errors import Conflict, ParleyError

_MAX_VALUE_BYTES = 1 << 20
_INTEGERS = range(-(1 << 63), 1 << 63)
#: Fixed, so that servers with different versions of Python can read each other's values.
_PICKLE_PROTOCOL = 5
_PRECONDITION_FAILED = 412
_CAUSES: dict[int | None, str] = {413: "are larger than 1 MiB", 507: "find the cluster full"}

Data = int | bytes


class Write(NamedTuple):
    key: str
    data: Data
    is_evictable: bool

    @property
    def is_too_large(self) -> bool:
        return isinstance(self.data, bytes) and len(self.data) > _MAX_VALUE_BYTES

    def check_size(self) -> None:
        if self.is_too_large:
            raise ParleyError(f"The value of {self.key!r} is larger than 1 MiB.", 413)


def _is_integer(value: object) -> bool:
    """Not a subclass, such as `bool`, whose type would be lost."""
    return type(value) is int and value in _INTEGERS


def encode(value: Any) -> Data:
    return value if _is_integer(value) else pickle.dumps(value, _PICKLE_PROTOCOL)


def decode(data: Any) -> Any:
    return pickle.loads(data) if isinstance(data, bytes) else data


async def add(cache: AsyncCache, write: Write, ttl: float | None) -> bool:
    if ttl == 0:
        return await cache.get(write.key) is None
    try:
        write.check_size()
        await cache.set(write.key, write.data, ttl=ttl, version=0, evictable=write.is_evictable)
    except Conflict:
        return False
    except ParleyError as error:
        with _skipping_copy(error, write.is_evictable):
            await cache.get(write.key)
        return False
    return True


async def store(cache: AsyncCache, write: Write, ttl: float | None) -> None:
    """If a copy cannot be stored, this deletes the older one."""
    if ttl == 0:
        await cache.delete(write.key)
        return
    try:
        write.check_size()
        await cache.set(write.key, write.data, ttl=ttl, evictable=write.is_evictable)
    except ParleyError as error:
        with _skipping_copy(error, write.is_evictable):
            await cache.delete(write.key)


async def store_many(cache: AsyncCache, writes: dict[Any, Write], ttl: float | None) -> list[Any]:
    """Returns the keys of `writes` whose copies could not be stored."""
    if ttl == 0:
        await cache.delete_many([each.key for each in writes.values()])
        return []
    durable = [each for each in writes.values() if not each.is_evictable]
    for write in durable:
        write.check_size()
    if durable:
        await cache.set_many({each.key: each.data for each in durable}, ttl=ttl)
    copies = {key: each for key, each in writes.items() if each.is_evictable}
    failed = [key for key, each in copies.items() if each.is_too_large]
    try:
        if values := {each.key: each.data for each in copies.values() if not each.is_too_large}:
            await cache.set_many(values, ttl=ttl, evictable=True)
    except ParleyError as error:
        with _skipping_copy(error, is_evictable=True):
            await cache.delete_many([each.key for each in copies.values()])
        return list(copies)
    if failed:
        await cache.delete_many([copies[key].key for key in failed])
    return failed


@contextlib.contextmanager
def _skipping_copy(error: ParleyError, is_evictable: bool) -> Iterator[None]:
    """Raises the error, unless a working cluster has had no room for a copy.

    The block must make a request, which raises if the cluster is down. The error cannot tell,
    because its status is that of the last node tried, which may be the only one that is down.
    """
    if not is_evictable or error.status in (400, 401, 403):
        raise error
    yield
    cause = _CAUSES.get(error.status, "the cluster does not accept in time")
    warn_once(f"Django's cache does not store evictable values that {cause}.")


async def touch(cache: AsyncCache, key: str, ttl: float | None) -> bool:
    return await (cache.delete(key) if ttl == 0 else cache.touch(key, ttl))


async def increment(cache: AsyncCache, key: str, delta: Any, is_evictable: bool) -> Any:
    """Returns the sum, or None if there is no value."""
    if _is_integer(delta):
        try:
            return await cache.increment(key, delta, if_exists=True)
        except Conflict as error:
            if error.status == _PRECONDITION_FAILED:
                return None
    # The cluster cannot add other numbers, such as a float or an integer beyond 64 bits.
    while entry := await cache.entry(key):
        total = decode(entry.data) + delta
        try:
            await cache.set(
                key, encode(total), version=entry.version, keep_ttl=True, evictable=is_evictable
            )
        except Conflict:
            continue
        return total
    return None
