#!/usr/bin/env python3
"""Measures Django's cache API on Parley, and on a Redis that syncs every write.

One thread alternates between the two in short turns. `make bench-peers PART=django` runs this.

The other side is Django's `RedisCache`. A turn takes 0.1 seconds, and every result is checked
outside of the measured time. A ratio is Parley's time divided by that of Redis, over all three
nodes, so less is better. Parley's writes wait for the disks of two nodes. Its responses have about
2 MiB of values at most, so a `get_many` of 100 large ones takes five requests.
"""

import argparse
import importlib
import itertools
import os
import statistics
import time
from collections.abc import Callable
from typing import Any

TURN_SECONDS = 0.1
KEY_COUNT = 100
SIZES = {"small": 100, "100 kB": 100_000}
LIFETIME = 3_600
OPERATIONS = ["get", f"get_many of {KEY_COUNT}", "set", "touch"]


class Side:
    """One cache with its values. Every call is checked, outside of the measured time."""

    def __init__(self, cache: Any, size: int) -> None:
        self._cache = cache
        self._keys = [f"key-{size}-{number}" for number in range(KEY_COUNT)]
        self._values = {key: {"body": os.urandom(size), "revision": 0} for key in self._keys}
        self._next_key = itertools.cycle(self._keys).__next__
        if cache.set_many(self._values, LIFETIME):
            raise SystemExit(f"{cache} has not stored all values.")

    def _call(self, operation: str) -> tuple[Callable[[], object], object]:
        """The next call, and the result that it must have."""
        cache, key = self._cache, self._next_key()
        if operation == "get":
            return lambda: cache.get(key), self._values[key]
        if operation == "set":
            value = self._values[key] = self._values[key] | {"revision": time.monotonic_ns()}
            return lambda: cache.set(key, value, LIFETIME), None
        if operation == "touch":
            return lambda: cache.touch(key, LIFETIME), True
        return lambda: cache.get_many(self._keys), self._values

    def turn(self, operation: str) -> float:
        """The mean time of a call, in milliseconds."""
        times: list[float] = []
        while sum(times) < TURN_SECONDS:
            call, expected = self._call(operation)
            started_at = time.perf_counter()
            result = call()
            times.append(time.perf_counter() - started_at)
            if result != expected:
                raise SystemExit(f"{operation} has a wrong result on {self._cache}.")
        return 1_000 * statistics.mean(times)

    def check_values(self) -> None:
        if self._cache.get_many(self._keys) != self._values:
            raise SystemExit(f"{self._cache} has lost a write.")


def open_caches(nodes: list[str], redis_port: int) -> tuple[list[Any], Any]:
    """A cache for each node, because it matters whether that is the leader, and one on Redis."""
    redis = importlib.import_module("redis")
    if not redis.utils.HIREDIS_AVAILABLE:
        raise SystemExit("Install hiredis, without which redis-py is slower.")
    config = redis.Redis("127.0.0.1", redis_port, decode_responses=True).config_get("append*")
    if (config["appendonly"], config["appendfsync"]) != ("yes", "always"):
        raise SystemExit("Redis does not sync every write.")
    aliases = {node: {"BACKEND": "parley.django.ParleyCache", "LOCATION": node} for node in nodes}
    aliases["default"] = {
        "BACKEND": "django.core.cache.backends.redis.RedisCache",
        "LOCATION": f"redis://127.0.0.1:{redis_port}",
    }
    importlib.import_module("django.conf").settings.configure(CACHES=aliases)
    caches = importlib.import_module("django.core.cache").caches
    return [caches[node] for node in nodes], caches["default"]


def compare(operation: str, own: list[Side], redis: Side, turns: int) -> str:
    """The median times and their ratio, and the range of the ratios of the single nodes."""
    times: dict[Side, list[float]] = {side: [] for side in [*own, redis]}
    for side in times:
        side.turn(operation)
    for index in range(turns):
        pair = [own[index % len(own)], redis]
        for side in reversed(pair) if index % 2 else pair:
            times[side].append(side.turn(operation))
    peer = statistics.median(times[redis])
    median = statistics.median(each for side in own for each in times[side])
    ratios = [statistics.median(times[side]) / peer for side in own if times[side]]
    by_node = f"{min(ratios):.2f} to {max(ratios):.2f}"
    return f"{median:10.3f}{peer:10.3f}{median / peer:7.2f}   {by_node}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="the HTTP addresses of the nodes, separated by commas")
    parser.add_argument("redis", type=int, help="the local port of Redis")
    parser.add_argument("--turns", type=int, default=15)
    arguments = parser.parse_args()
    caches, redis_cache = open_caches(arguments.nodes.split(","), arguments.redis)
    print(f"{'Django cache, ms per call':32}{'Parley':>10}{'Redis':>10}{'ratio':>7}   by node")
    for label, size in SIZES.items():
        own, redis = [Side(cache, size) for cache in caches], Side(redis_cache, size)
        for operation in OPERATIONS:
            print(f"{f'{operation}, {label}':32}{compare(operation, own, redis, arguments.turns)}")
        for side in [*own, redis]:
            side.check_values()


if __name__ == "__main__":
    main()
