#!/usr/bin/env python3
"""Measures the time from `kill -9` of the leader until a follower acknowledges the next write.

`make bench-node PART=failover` runs this, with the arguments of bench_cluster.py. Each of ROUNDS=15
has a new cluster. With OTHER_NODE=file, it alternates between the two builds.

One client sends jobs through a follower, before and after the kill. The run fails if one is lost.
"""

import os
import statistics
import sys
import time
from pathlib import Path

from bench_cluster import Connection, cluster

ROUNDS = int(os.environ.get("ROUNDS", 15))
#: Long enough that the first election no longer affects the next.
SECONDS_OF_LOAD = 1


def failover_milliseconds(other: Path | None) -> float:
    with cluster(other) as (leader, follower, _):
        client, sent = Connection(follower), 0
        end = time.monotonic() + SECONDS_OF_LOAD
        while time.monotonic() < end:
            time.sleep(0.005)
            client.call("POST", "/queue/failover", b"{}")
            sent += 1
        if leader.get("/cluster")["role"] != "leader":
            sys.exit("the leader has changed before it was killed: the machine is too busy")
        killed_at = time.monotonic()
        leader.kill()
        client.call("POST", "/queue/failover", b"{}")
        elapsed = time.monotonic() - killed_at
        if follower.get("/queue/failover/stats")["depth"] <= sent:
            sys.exit(f"{leader.program} has lost a job")
        return elapsed * 1000


def report(title: str, values: list[float], digits: int) -> None:
    figures = statistics.median(values), min(values), max(values)
    print(f"  {title:<50}" + "".join(f"{figure:10.{digits}f}" for figure in figures))


def main() -> None:
    builds: dict[str, Path | None] = {"own": None}
    if other := os.environ.get("OTHER_NODE"):
        builds["other"] = Path(other).resolve()
    times: dict[str, list[float]] = {name: [] for name in builds}
    for number in range(ROUNDS):
        for name in sorted(builds, reverse=number % 2 == 1):
            times[name].append(failover_milliseconds(builds[name]))
    title = "Until writes resume after kill -9 of the leader, ms"
    print(f"{title:<52}{'median':>10}{'min':>10}{'max':>10}")
    for name, values in times.items():
        report(name, values, 0)
    if other:
        report("ratio within a round", [a / b for a, b in zip(*times.values(), strict=True)], 2)


if __name__ == "__main__":
    main()
