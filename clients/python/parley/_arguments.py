"""Converts the caller's arguments, and reports those that encoding would alter."""

import difflib
import functools
import inspect
import json
import logging
from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import Any, TypeVar

log = logging.getLogger("parley")

Duration = float | timedelta
#: Like `default` of `json.dumps`: returns a serializable value, or raises `TypeError`.
JSONDefault = Callable[[Any], object]
T = TypeVar("T")
BYTES = (bytes, bytearray, memoryview)
_SCALARS = {str, int, float, bool, type(None)}


def seconds(duration: T | timedelta) -> T | float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def flag(name: str, value: object) -> bool:
    """Refuses what would count as true by mistake, such as "false" from a variable."""
    is_text = isinstance(value, str) and value.lower() not in ("", "true", "1", "yes", "on", name)
    if is_text or callable(value) or inspect.isawaitable(value):
        raise TypeError(f"{name} must be True or False, not {value!r}.")
    return bool(value)


def suggestion(name: object, known: Iterable[str]) -> str:
    """A sentence to append to the refusal of an unknown name. Empty if no known name is near."""
    nearest = difflib.get_close_matches(str(name).lower(), list(known), 1)
    return f" Did you mean {nearest[0]!r}?" if nearest else ""


@functools.cache
def warn_once(message: str) -> None:
    log.warning("%s", message)


def json_value(value: object, default: JSONDefault | None) -> Any:
    """Applies the caller's hook. Runs on the caller's thread, because the hook may block."""
    if type(value) not in _SCALARS:
        _check_keys(value)
    if not default:
        return value

    def convert(other: object) -> object:
        _check_keys(converted := default(other))
        return converted

    return json.loads(json.dumps(value, default=convert, allow_nan=False))


def json_body(body: object, default: JSONDefault | None) -> object:
    """Like `json_value`, but passes bytes through unchanged."""
    return body if isinstance(body, BYTES) else json_value(body, default)


def _check_keys(value: object) -> None:
    """`json` would convert the key 1 to "1", so a reader would not find it."""
    # The list grows during the loop.
    items: list[Any] = [value]
    seen = set()
    for item in items:
        if isinstance(item, dict):
            children: Iterable[object] = item.values()
            for key in item:
                if not isinstance(key, str):
                    raise TypeError(f"JSON has only strings as keys, not {key!r}. Use str(key).")
        elif isinstance(item, list | tuple):
            children = item
        else:
            continue
        for child in children:
            if type(child) not in _SCALARS and id(child) not in seen:
                seen.add(id(child))
                items.append(child)


async def resolved(result: object) -> Any:
    """The result of a caller's function, which may or may not be async."""
    return await result if inspect.isawaitable(result) else result


def check_has_run(result: object, what: str) -> None:
    """Raises if a function returned a coroutine or a generator, so its body has not run."""
    if result is None:
        return
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"An async {what} needs AsyncParley.")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(f"A {what} must not be a generator: its body would not run.")
