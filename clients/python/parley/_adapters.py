"""What the adapters for Django and for `limits` share: clients, and keys that a node accepts.

Each adapter has blocking and async methods. Their logic is written once, as coroutines that await
only a cache. A blocking method gives them `Clients.blocking`, and runs them with `complete`.
"""

import functools
import hashlib
import os
import re
from collections.abc import Callable, Coroutine, Mapping
from typing import Any, NamedTuple, TypeVar, cast

from ._arguments import seconds, suggestion
from ._async import AsyncParley
from ._async_values import AsyncCache
from ._blocking import Parley
from ._blocking_values import Cache

T = TypeVar("T")

#: Longer than a failover, and short enough not to tie up a web server while the cluster is down.
DEFAULT_TIMEOUT = 5
CLIENT_OPTIONS = ("token", "ca", "timeout")
MIN_TTL, MAX_TTL = 0.1, 3_660 * 86_400
_MAX_KEY_BYTES = 255
#: It precedes a digest, and appears in no other key.
_DIGEST_MARK = "^"
_DIGEST_BYTES = 16
_NOT_PLAIN = re.compile(r"[^ -\]_-~]")
_VARIABLES = ("PARLEY_HTTP_NODES", "PARLEY_ACCESS", "PARLEY_CA")


class Clients(NamedTuple):
    cache: Cache
    async_cache: AsyncCache
    #: `cache` with the interface of `async_cache`. Its coroutines block, and are never suspended.
    blocking: AsyncCache
    timeout: float


class _Blocking:
    def __init__(self, cache: Cache) -> None:
        self._cache = cache

    def __getattr__(self, name: str) -> Callable[..., Coroutine[Any, Any, Any]]:
        async def call(*args: object, **kwargs: object) -> Any:
            return getattr(self._cache, name)(*args, **kwargs)

        # Later lookups find it at once.
        setattr(self, name, call)
        return call


def complete(blocking_call: Coroutine[Any, Any, T]) -> T:
    try:
        blocking_call.send(None)
    except StopIteration as returned:
        return cast(T, returned.value)
    raise AssertionError("A blocking call was suspended.")


def shared_clients(
    nodes: tuple[str, ...], options: Mapping[str, Any], *other_options: str
) -> Clients:
    """The same clients for the same settings. Without `nodes`, they use PARLEY_HTTP_NODES."""
    for name in options:
        if name not in (known := (*CLIENT_OPTIONS, *other_options)):
            hint = suggestion(name, known) or f" There are: {', '.join(known)}."
            raise ValueError(f"The option {name!r} is unknown.{hint}")
    variables = tuple(map(os.environ.get, _VARIABLES))
    timeout = options.get("timeout", DEFAULT_TIMEOUT)
    return _clients(nodes, options.get("token"), options.get("ca"), timeout, variables)


@functools.lru_cache(maxsize=64)
def _clients(nodes: tuple[str, ...], token: Any, ca: Any, timeout: Any, _: object) -> Clients:
    options = {"token": token, "ca": ca, "timeout": timeout}
    cache = Parley(nodes or None, **options).cache
    async_cache = AsyncParley(nodes or None, **options).cache
    return Clients(cache, async_cache, cast(AsyncCache, _Blocking(cache)), seconds(timeout))


def valid_key(key: str, max_bytes: int = _MAX_KEY_BYTES) -> str:
    """A key that is long or not plain ASCII keeps its beginning, and ends with a digest."""
    if len(key) <= max_bytes and not _NOT_PLAIN.search(key):
        return key
    digest = hashlib.blake2b(key.encode(errors="surrogatepass"), digest_size=_DIGEST_BYTES)
    beginning = _NOT_PLAIN.sub("_", key[: max_bytes - 2 * _DIGEST_BYTES - len(_DIGEST_MARK)])
    return f"{beginning}{_DIGEST_MARK}{digest.hexdigest()}"


def valid_ttl(duration: float) -> float:
    return round(min(max(duration, MIN_TTL), MAX_TTL), 3)
