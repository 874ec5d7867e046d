"""The cache and registers: versioned values."""

import json
from binascii import a2b_base64
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from ._arguments import BYTES, Duration, flag, log
from ._errors import ParleyError
from ._json import encode
from ._requests import OCTET_STREAM, Answer, Parameter, Request, build_request, request_from
from ._transport import Sender

_MAX_KEYS_PER_READ = 1_000


class _Pair(NamedTuple):
    data: Any
    version: int


class Entry(_Pair):
    """A cached value with its version. It unpacks and compares as these two, without `ttl`."""

    #: The seconds that the value had left when it was read. None if it does not expire.
    ttl: float | None = None


class Miss(NamedTuple):
    """A read that has found no value to return from `load`."""

    key: str
    #: None if the cluster is too old to tell whether the key changes afterwards.
    version: int | None


class Register(NamedTuple):
    """A register's value with its version."""

    value: str
    version: int


# Reading


async def entry(cluster: Sender, key: str) -> Entry | None:
    return parse_entry(await cluster.send(read_request(key)))


def read_request(key: str) -> Request:
    return request_from("cache.get", key, None, {})


def parse_entry(answer: Answer) -> Entry | None:
    if answer.media_type != OCTET_STREAM:
        if answer.is_error(404):
            return None
        _decode_bytes([item := answer.json()], answer)
        return entry_from(item)
    return new_entry(answer.body, answer.version or 0, answer.headers.get("parley-ttl"))


def parse_value(answer: Answer) -> Any:
    """The `data` of `parse_entry`. Bytes need no parsing."""
    if answer.media_type == OCTET_STREAM:
        return answer.body
    found = parse_entry(answer)
    return found.data if found else None


def entry_from(item: dict[str, Any]) -> Entry:
    return new_entry(item["data"], item["version"], item.get("ttl"))


def new_entry(data: Any, version: int, ttl: float | str | None) -> Entry:
    found = Entry(data, version)
    if ttl is not None:
        found.ttl = float(ttl)
    return found


def _decode_bytes(items: list[dict[str, Any]], answer: Answer) -> None:
    """Replaces the `data` of each value of bytes, which is either Base64 or a length."""
    body, end = answer.body, answer.appended_at
    for item in items:
        if (encoding := item.pop("encoding", None)) == "appended":
            start, end = end, end + item["data"]
            item["data"] = body[start:end]
        elif encoding:
            item["data"] = a2b_base64(item["data"])
    if end != len(body):
        detail = "The response is invalid: its length differs from that of its values."
        raise ParleyError(detail, answer.status, answer.node)


def key_list(keys: Iterable[str]) -> list[str]:
    """Checks the keys, and drops repetitions."""
    if isinstance(keys, str):
        raise TypeError("keys must be a list of strings, not one string.")
    unique = list(dict.fromkeys(keys))
    for key in unique:
        if not isinstance(key, str) or not key:
            raise ValueError(f"A key must be a non-empty string, not {key!r}.")
    return unique


async def read_items(cluster: Sender, keys: list[str]) -> list[dict[str, Any]]:
    """Each request has the whole timeout, so that it does not limit the number of keys."""
    items = []
    for start in range(0, len(keys), _MAX_KEYS_PER_READ):
        unread = keys[start : start + _MAX_KEYS_PER_READ]
        while unread:
            request = request_from("cache.get_many", None, {"keys": unread}, {})
            request.accept = OCTET_STREAM
            found = (answer := await cluster.send(request)).json()
            _decode_bytes(found["values"], answer)
            items += found["values"]
            unread = found["unread"]
    return items


async def get_many(cluster: Sender, keys: list[str]) -> dict[str, Any]:
    return {item["key"]: item["data"] for item in await read_items(cluster, keys)}


def check_prefix(prefix: str) -> str:
    """None would otherwise stand for all keys, and bytes for their `repr`."""
    if not isinstance(prefix, str):
        raise TypeError(f"prefix must be a string, not {prefix!r}.")
    return prefix


async def page_of_keys(
    cluster: Sender, prefix: str, after: str | None
) -> tuple[list[str], str | None]:
    request = build_request("cache.list", prefix=check_prefix(prefix), after=after)
    page = (await cluster.send(request)).json()
    return [item["key"] for item in page["values"]], page["next"]


# Writing


def set_request(
    key: str,
    value: object,
    ttl: Duration | None,
    version: int | None = None,
    evictable: bool = False,
    keep_ttl: bool = False,
    if_exists: bool = False,
    miss_version: int | None = None,
) -> Request:
    options: dict[str, Parameter] = {"ttl": ttl, "version": version, "miss_version": miss_version}
    for name, is_set in ("evictable", evictable), ("keep_ttl", keep_ttl), ("if_exists", if_exists):
        if is_set and flag(name, is_set):
            options[name] = "true"
    if isinstance(value, BYTES):
        return request_from("cache.set_bytes", key, value, options)
    return request_from("cache.set", key, {"data": value}, options)


def set_requests(
    values: Mapping[str, object],
    convert: Callable[[object], object],
    ttl: Duration | None,
    evictable: bool,
) -> list[Request]:
    """Encodes all values, so that none is sent if one is invalid."""
    if not isinstance(values, Mapping):
        raise TypeError(f"values must be a dict, not a {type(values).__name__}.")
    return [set_request(key, convert(data), ttl, None, evictable) for key, data in values.items()]


def parse_version(answer: Answer) -> int:
    return int(answer.json()["version"])


def touch_request(key: str, ttl: Duration | None) -> Request:
    return request_from("cache.touch", key, None, {"ttl": ttl})


def delete_request(key: str, version: int | None = None) -> Request:
    return request_from("cache.delete", key, None, {"version": version})


def delete_prefix_request(prefix: str) -> Request:
    return build_request("cache.delete_prefix", prefix=check_prefix(prefix))


def was_found(answer: Answer) -> bool:
    if answer.is_error(404):
        return False
    answer.check()
    return True


def increment_request(key: str, by: int, ttl: Duration | None, if_exists: bool) -> Request:
    must_exist = "true" if if_exists and flag("if_exists", if_exists) else None
    options: dict[str, Parameter] = {"by": by, "ttl": ttl, "if_exists": must_exist}
    return request_from("cache.increment", key, None, options)


# Loading


async def read_for_load(cluster: Sender, key: str) -> Entry | Miss:
    answer = await cluster.send(build_request("cache.get", key, load=True))
    return parse_entry(answer) or Miss(key, answer.problem.get("miss_version"))


async def fill(
    cluster: Sender, miss: Miss, value: object, ttl: Duration | None, evictable: bool
) -> tuple[Any, bool]:
    """Stores a loaded value if it can. Returns the value for the caller, and whether it is cached.

    If the key has been set meanwhile, that is its value.
    """
    key = miss.key
    request = set_request(key, value, ttl, evictable=evictable, miss_version=miss.version)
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
    return request.body if isinstance(value, BYTES) else json.loads(encode(value)), is_cached


# Registers


async def register(cluster: Sender, key: str) -> Register | None:
    return parse_register(await cluster.send(build_request("register.get", key)))


def parse_register(answer: Answer) -> Register | None:
    return None if answer.is_error(404) else _register_from(answer.json())


def _register_from(item: dict[str, Any]) -> Register:
    return Register(item["value"], item["version"])


def registers_in(page: dict[str, Any]) -> dict[str, Register]:
    return {item["key"]: _register_from(item) for item in page["registers"]}


async def page_of_registers(
    cluster: Sender, prefix: str, after: str | None
) -> tuple[dict[str, Register], str | None]:
    request = build_request("register.list", prefix=check_prefix(prefix), after=after)
    page = (await cluster.send(request)).json()
    return registers_in(page), page["next"]


async def set_register(cluster: Sender, key: str, text: str, version: int | None) -> int:
    request = build_request("register.set", key, {"value": text}, version=version)
    return parse_version(await cluster.send(request))


async def delete_register(cluster: Sender, key: str, version: int | None) -> bool:
    return was_found(await cluster.send(build_request("register.delete", key, version=version)))
