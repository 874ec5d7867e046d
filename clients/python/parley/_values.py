"""The cache and registers: versioned values."""

import asyncio
import json
from collections.abc import Iterable
from typing import Any, NamedTuple

from ._arguments import Duration, log
from ._bulks import MAX_OPERATIONS
from ._calls import call
from ._cluster import Cluster
from ._errors import ParleyError
from ._json import encode
from ._requests import Answer, Request, build_request, request_from
from ._transport import Sender


class Entry(NamedTuple):
    """A cached value with its version."""

    data: Any
    version: int


class Miss(NamedTuple):
    """A read that has found no value to return from `load`."""

    key: str
    #: None if the cluster is too old to tell whether the key changes afterwards.
    version: int | None


class Register(NamedTuple):
    """A register's value with its version."""

    value: str
    version: int


async def entry(cluster: Sender, key: str) -> Entry | None:
    return parse_entry(await cluster.send(build_request("cache.get", key)))


def parse_entry(answer: Answer) -> Entry | None:
    if answer.is_error(404):
        return None
    found = answer.json()
    return Entry(found["data"], found["version"])


def read_requests(keys: Iterable[str]) -> dict[str, Request]:
    if isinstance(keys, str):
        raise TypeError("keys must be a list of strings, not one string.")
    return {key: build_request("cache.get", key) for key in keys}


async def get_many(cluster: Cluster, requests: dict[str, Request]) -> dict[str, Any]:
    keys, values = list(requests), {}
    # One bulk at a time, so that the timeout does not limit the number of keys.
    for start in range(0, len(keys), MAX_OPERATIONS):
        bulk = keys[start : start + MAX_OPERATIONS]
        reads = [cluster.send_soon(requests[key]) for key in bulk]
        for key, answer in zip(
            bulk, await asyncio.gather(*reads, return_exceptions=True), strict=True
        ):
            if isinstance(answer, BaseException):
                raise answer
            if found := parse_entry(answer):
                values[key] = found.data
    return values


def set_request(key: str, value: object, ttl: Duration | None, version: int | None) -> Request:
    options = {} if ttl is None and version is None else {"ttl": ttl, "version": version}
    return request_from("cache.set", key, {"data": value}, options)


async def delete_value(cluster: Sender, key: str, version: int | None) -> None:
    answer = await cluster.send(build_request("cache.delete", key, version=version))
    if not answer.is_error(404):
        answer.check()


async def increment(cluster: Sender, key: str, by: int, ttl: Duration | None) -> int:
    return int((await call(cluster, "cache.increment", key, None, {"by": by, "ttl": ttl}))["data"])


async def read_for_load(cluster: Sender, key: str) -> Entry | Miss:
    answer = await cluster.send(build_request("cache.get", key, load=True))
    return parse_entry(answer) or Miss(key, answer.problem.get("miss_version"))


async def fill(
    cluster: Sender, miss: Miss, value: object, ttl: Duration | None
) -> tuple[Any, bool]:
    """Stores a loaded value if it can. Returns the value for the caller, and whether it is cached.

    If the key has been set meanwhile, that is its value.
    """
    key = miss.key
    request = request_from(
        "cache.set", key, {"data": value}, {"ttl": ttl, "miss_version": miss.version}
    )
    # A job must not wait for room for this.
    request.job = None
    is_cached = False
    try:
        if miss.version is not None:
            answer = await cluster.send(request)
            if not answer.is_error(412):
                answer.check()
                is_cached = True
            elif other := await entry(cluster, key):
                return other.data, True
    except ParleyError as error:
        log.warning("The loaded value of %r may not be stored: %s", key, error)
    # Return it as later readers will see it: a tuple becomes a list, for example.
    return json.loads(encode(value)), is_cached


async def register(cluster: Sender, key: str) -> Register | None:
    answer = await cluster.send(build_request("register.get", key))
    if answer.is_error(404):
        return None
    found = answer.json()
    return Register(found["value"], found["version"])


async def set_register(cluster: Sender, key: str, text: str, version: int | None) -> int:
    request = build_request("register.set", key, {"value": text}, version=version)
    return int((await cluster.send(request)).json()["version"])
