"""No Celery task is lost while leaders are killed, and none is repeated unless its worker dies.

`make trial KIND=celery` runs this. It depends on leases of a few seconds, so it runs alone.
"""

import contextlib
import os
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from celery_tasks import kill, make_app, run_worker
from cluster import Cluster, until

TASKS = int(os.environ.get("TASKS") or 10_000)
LEASE = 10
SENDS_PER_SECOND = 100
SECONDS_BETWEEN_KILLS = 5
TIMEOUT = 300


def countdown(number: int) -> float:
    """Every tenth task waits, for up to three leases."""
    return 0 if number % 10 else 1 + number // 10 % (3 * LEASE)


def duration(number: int) -> float:
    return 1.5 * LEASE if number % 500 == 1 else 0


def publish(app: Any, log: Path, due: dict[int, float]) -> list[Any]:
    results = []
    for number in range(TASKS):
        due[number] = time.time() + countdown(number)
        arguments = [str(log), number, duration(number)]
        results.append(app.send_task("record", arguments, countdown=countdown(number)))
        time.sleep(1 / SENDS_PER_SECOND)
    return results


def starts(log: Path) -> dict[int, list[tuple[int, float]]]:
    """By task, the worker and the time of each run."""
    found = defaultdict(list)
    for number, worker, at in map(str.split, log.read_text().splitlines()):
        found[int(number)].append((int(worker), float(at)))
    return found


def is_drained(cluster: Cluster) -> bool:
    stats = cluster.call("GET", "/queue/celery/stats")
    return not (stats["depth"] or stats["delayed"] or stats["in_flight"])


def test_tasks_run_once_while_leaders_are_killed(own_cluster: Cluster, tmp_path: Path) -> None:
    url = ";".join(own_cluster.urls).replace("http", "parley")
    (log := tmp_path / "starts").touch()
    due: dict[int, float] = {}
    with contextlib.ExitStack() as stack:
        victim, *_ = (
            stack.enter_context(run_worker(url, "-P", pool, "-c", size, "-n", name, lease=LEASE))
            for name, pool, size in [
                ("a", "threads", "8"),
                ("b", "prefork", "4"),
                ("c", "gevent", "8"),
            ]
        )
        app = stack.enter_context(make_app(url))
        sending = stack.enter_context(ThreadPoolExecutor(1)).submit(publish, app, log, due)
        kills, deadline = 0, time.monotonic() + TASKS / 10 + TIMEOUT
        while not (sending.done() and is_drained(own_cluster)):
            assert time.monotonic() < deadline, "the queue was not drained"
            time.sleep(SECONDS_BETWEEN_KILLS)
            own_cluster.kill(leader := own_cluster.leader())
            kills += 1
            own_cluster.leader()
            own_cluster.start(leader)
            # While it runs a long task, so that there is one to repeat.
            long = [runs[-1] for number, runs in starts(log).items() if duration(number)]
            is_busy = any(pid == victim.pid and at > time.time() - LEASE for pid, at in long)
            if is_busy and len(due) > TASKS / 4 and victim.poll() is None:
                kill(victim)
        values = app.ResultSet(sending.result()).join_native(timeout=TIMEOUT)
        until(lambda: is_drained(own_cluster), "the last acknowledgments")
        killed = [victim.pid] if victim.poll() is not None else []

    runs = starts(log)
    lost = [number for number in range(TASKS) if number not in runs]
    repeated = [number for number in runs if len(runs[number]) > 1]
    unexplained = [n for n in repeated if any(pid not in killed for pid, _ in runs[n][:-1])]
    early = [number for number in runs if runs[number][0][1] < due[number]]
    print(
        f"\n{TASKS} tasks ({sum(map(bool, map(countdown, due)))} delayed,"
        f" {sum(map(bool, map(duration, due)))} longer than a lease), {kills} killed leaders,"
        f" {len(killed)} killed worker: {len(lost)} lost, {len(early)} early,"
        f" {len(repeated)} repeated, of which {len(unexplained)} without a killed worker"
    )
    assert (lost, unexplained, early) == ([], [], [])
    assert values == list(range(TASKS))
