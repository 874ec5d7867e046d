"""Converts the caller's arguments, and reports those that encoding would alter."""

import functools
import inspect
import json
import logging
from collections.abc import Callable
from datetime import timedelta
from typing import Any, TypeVar

log = logging.getLogger("parley")

Duration = float | timedelta
#: Like `default` of `json.dumps`: returns a serializable value, or raises `TypeError`.
JSONDefault = Callable[[Any], object]
T = TypeVar("T")


def seconds(duration: T | timedelta) -> T | float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


@functools.cache
def warn_once(message: str) -> None:
    log.warning("%s", message)


def json_value(value: object, default: JSONDefault | None) -> Any:
    """Applies the caller's hook. Runs on the caller's thread, because the hook may block."""
    _check_keys(value)
    if not default:
        return value

    def convert(other: object) -> object:
        _check_keys(converted := default(other))
        return converted

    return json.loads(json.dumps(value, default=convert, allow_nan=False))


def json_body(body: object, default: JSONDefault | None) -> object:
    """Like `json_value`, but passes bytes through unchanged."""
    return body if isinstance(body, bytes | bytearray | memoryview) else json_value(body, default)


def _check_keys(value: object) -> None:
    """`json` converts the key 1 to "1", even if the dict has both."""
    pending, seen = [value], set()
    while pending:
        item = pending.pop()
        if not isinstance(item, dict | list | tuple) or id(item) in seen:
            continue
        seen.add(id(item))
        pending += item.values() if isinstance(item, dict) else item
        for key in item if isinstance(item, dict) else ():
            if key is None or isinstance(key, int | float):
                if (name := json.dumps(key)) in item:
                    raise ValueError(f"The keys {key!r} and {name!r} are the same in JSON.")
                kind = type(key).__name__
                warn_once(f"Keys of type {kind} become strings in JSON, and are read back as such.")


def check_has_run(result: object, what: str) -> None:
    """Raises if a function returned a coroutine or a generator, so its body has not run."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"An async {what} needs AsyncParley.")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(f"A {what} must not be a generator: its body would not run.")
