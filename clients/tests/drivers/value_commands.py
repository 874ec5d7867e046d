"""The driver's commands for the cache and the registers, which are named after their methods.

`{"base64": TEXT}` stands for bytes. Swift needs a type to read them, which `bytes` asks for.
A watch prints each state, and ends after `count` states, or when the file `close_at` makes it close
the client. The file `cancel_at` cancels it, except in Python.
"""

import base64
import itertools
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from parley import Parley

OPTIONS = {"ttl", "evictable", "keep_ttl", "if_exists", "version"}


def stored(value: Any) -> Any:
    is_bytes = isinstance(value, dict) and "base64" in value
    return base64.b64decode(value["base64"]) if is_bytes else value


def shown(value: object) -> object:
    return {"base64": base64.b64encode(value).decode()} if isinstance(value, bytes) else value


def wait_for(path: str | None) -> None:
    while path and not os.path.exists(path):
        time.sleep(0.01)


def watch(parley: Parley, command: dict[str, Any], emit: Callable[..., None]) -> None:
    service, method = command["do"].split(".")

    def content(entry: Any) -> object:
        return entry and (shown(entry.data) if service == "cache" else entry.value)

    def close() -> None:
        wait_for(command["close_at"])
        parley.close()

    if "close_at" in command:
        threading.Thread(target=close).start()
    states = getattr(getattr(parley, service), method)(command.get("key", command.get("prefix")))
    for state in itertools.islice(states, command.get("count")):
        is_one = "key" in command
        emit(state=content(state) if is_one else {key: content(it) for key, it in state.items()})


def run_on_values(parley: Parley, command: dict[str, Any], emit: Callable[..., None]) -> object:
    cache, value = parley.cache, stored(command.get("value"))
    options = {name: command[name] for name in command.keys() & OPTIONS}
    match command:
        case {"do": "cache.set", "key": key}:
            return cache.set(key, value, **options)
        case {"do": "cache.set_at_once", "keys": keys}:
            with ThreadPoolExecutor(len(keys)) as pool:
                list(pool.map(lambda key: cache.set(key, value), keys))
        case {"do": "cache.entry", "key": key}:
            entry = cache.entry(key)
            return entry and [shown(entry.data), entry.version, entry.ttl]
        case {"do": "cache.get_many", "keys": keys}:
            return {key: shown(data) for key, data in cache.get_many(keys).items()}
        case {"do": "cache.set_many", "values": values}:
            cache.set_many({key: stored(data) for key, data in values.items()}, **options)
        case {"do": "cache.load", "key": key}:
            return shown(cache.load(key, lambda: value, **options))
        case {"do": "cache.batch", "key": key, "prefix": prefix}:
            write = parley.operation("cache.set_bytes", key, value, **options)
            deletion = parley.operation("cache.delete_prefix", prefix=prefix)
            parley.batch([write, deletion, parley.operation("register.delete", key)])
        case {"do": "cache.increment", "key": key}:
            return cache.increment(key, **options)
        case {"do": "cache.touch", "key": key}:
            return cache.touch(key, command.get("ttl"))
        case {"do": "cache.delete", "key": key}:
            return cache.delete(key)
        case {"do": "cache.delete_many", "keys": keys}:
            return cache.delete_many(keys)
        case {"do": "cache.delete_prefix", "prefix": prefix}:
            cache.delete_prefix(prefix)
        case {"do": "cache.keys", "prefix": prefix}:
            return [*cache.keys(prefix)]
        case {"do": "registers.delete", "key": key}:
            return parley.registers.delete(key, **options)
        case {"do": "registers.items", "prefix": prefix}:
            return [[key, register.value] for key, register in parley.registers.items(prefix)]
        case _:
            watch(parley, command, emit)
    return None
