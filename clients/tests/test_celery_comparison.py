"""One Celery application runs on Parley and on Redis. The table says what it observes on each.

`make test-all` runs the quick rows. `make trial KIND=celery` runs all, and times the failures.
"""

import os
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGSTOP, SIGTERM
from typing import Any, NamedTuple

import pytest

from celery_brokers import Process, Shop
from celery_tasks import kill
from cluster import ROOT

pytestmark = pytest.mark.long

LEASE = 6
#: The outcome of a scenario that does not end. Where it is expected, the wait is shorter.
BLOCKED = "blocked"
#: After a restart of Redis, its worker sometimes crashes, repeats a task or loses a result.
VARIES = "varies"
#: The reason for a difference in Parley's favor.
BETTER = "better"

# Scenarios


def bursts(shop: Shop) -> str:
    shop.worker()
    for turn in range(1, 6):
        # The worker becomes idle, and waits for tasks in another way.
        time.sleep(1.5)
        shop.send("1 2 3", ignore_result=True)
        shop.wait_for("starts", "\n", 3 * turn)
    return "".join(shop.drain())


def priorities(shop: Shop) -> str:
    for priority in (3, 0, 9):
        shop.send(str(priority), priority=priority)
    shop.worker()
    shop.wait_for("starts", "\n", 3)
    return " ".join(shop.drain())


def results(shop: Shop, *calls: str) -> str:
    shop.worker()
    return " ".join(map(shop.call, calls))


def busy_worker(shop: Shop) -> Process:
    """It runs the task "long", and holds "a" and "b" in reserve."""
    worker = shop.worker()
    shop.send("long")
    shop.wait_for("starts", "long")
    shop.send("a b")
    shop.wait_for("log", "] received", 3)
    return worker


def tally(shop: Shop) -> str:
    """Sorted, because Redis restores tasks in no fixed order."""
    return " ".join(sorted(shop.drain()))


def revoke_beside_namesake(shop: Shop) -> str:
    busy_worker(shop)
    shop.worker("--queues", "other")
    shop.call("app.control.revoke('a'), app.control.revoke('b')")
    shop.wait_for("log", "flagged as revoked", 4)
    return tally(shop)


def revoke_without_worker(shop: Shop) -> str:
    shop.send("a b")
    shop.call("app.control.revoke('a')")
    shop.worker()
    return tally(shop)


def outlast_lease(shop: Shop) -> str:
    busy_worker(shop)
    time.sleep(2 * LEASE)
    shop.worker("--hostname", "second")
    # Kombu looks for overdue tasks on Redis every 10 seconds.
    time.sleep(12)
    return tally(shop)


def fault(shop: Shop, kind: str, call: str, before: str = "(sent := note.delay('a'))") -> str:
    shop.call(before)
    getattr(shop.broker, kind)()
    shop.timed_from = time.monotonic()
    return shop.call(call)


def send_through(shop: Shop, kind: str, recovery: str, seconds: float, call: str) -> str:
    shop.send("a")
    getattr(shop.broker, kind)()
    (timer := threading.Timer(seconds, getattr(shop.broker, recovery))).start()
    outcome = shop.call(call)
    timer.join()
    shop.worker()
    return f"{outcome}: {tally(shop)}"


def outage(shop: Shop, kind: str, recovery: str, ends_task: bool = False) -> str:
    worker = busy_worker(shop)
    getattr(shop.broker, kind)()
    if ends_task:
        shop.open_gate()
    time.sleep(2 * LEASE)
    getattr(shop.broker, recovery)()
    time.sleep(2 * LEASE)
    if has_crashed := "Unrecoverable error" in shop.read("log"):
        shop.open_gate()
        shop.wait_for_exit(worker)
        shop.worker()
    outcome = f"{tally(shop)}: " + shop.call("app.AsyncResult('long').state")
    return f"crash, {outcome}" if has_crashed else outcome


def start_when_full(shop: Shop) -> str:
    shop.send("a b")
    shop.broker.fill()
    shop.worker()
    shop.wait_for("starts", "\n", 2)
    return " ".join(shop.read("starts").split()) + ": " + shop.call("app.AsyncResult('a').state")


def stop_worker(shop: Shop, *steps: int | str) -> str:
    """Each step is a signal, or a call of the sender. A second worker runs what is left."""
    worker = busy_worker(shop)
    for step in steps:
        shop.call(step) if isinstance(step, str) else worker.send_signal(step)
        if step != SIGKILL:
            shop.wait_for("log", "shutdown")
    if steps[-1] not in (SIGQUIT, SIGKILL):
        shop.wait_for("log", "Stopping Pool")
        shop.open_gate()
    shop.wait_for_exit(worker)
    kill(worker)
    if SIGKILL in steps:
        # Redis's successor would not look for overdue tasks again for 100 seconds.
        time.sleep(LEASE)
    shop.worker()
    return tally(shop)


def restart_worker(shop: Shop) -> str:
    busy_worker(shop).send_signal(SIGHUP)
    shop.wait_for("log", "Stopping Pool")
    shop.open_gate()
    shop.wait_for("log", " ready.", 2)
    return tally(shop)


def pause_worker(shop: Shop) -> str:
    (worker := busy_worker(shop)).send_signal(SIGSTOP)
    shop.worker("--hostname", "second")
    time.sleep(2 * LEASE)
    worker.send_signal(SIGCONT)
    return tally(shop)


def end_task(shop: Shop, call: str = "") -> str:
    busy_worker(shop)
    shop.call(call) if call else shop.kill_task()
    shop.wait_for("starts", "a")
    return f"{tally(shop)}: " + shop.call("app.AsyncResult('long').get(60)")


def stop_idle_worker(shop: Shop, kind: str, number: int) -> str:
    worker = shop.worker()
    shop.drain()
    getattr(shop.broker, kind)()
    # It has noticed, if it can.
    time.sleep(2)
    shop.timed_from = time.monotonic()
    worker.send_signal(number)
    shop.wait_for_exit(worker)
    return "exits"


# The table


class Row(NamedTuple):
    title: str
    scenario: tuple[Callable[..., str], *tuple[object, ...]]
    settings: dict[str, Any]
    redis: str
    #: Only if it differs.
    parley: str = ""
    #: `BETTER`, or words from the passage of docs/building/Celery.md that explains the difference.
    reason: str = ""


#: `make test-all` can overload the machine for longer than the default.
LOADED = {"broker_connection_timeout": 60}
STARTED = {"task_track_started": True}
LATE = {"task_acks_late": True}
REJECT = LATE | {"task_reject_on_worker_lost": True}
SOFT = LATE | {"worker_soft_shutdown_timeout": 1}
NO_RESULT = {"task_ignore_result": True}
SHORT = {"broker_transport_options": {"lease": LEASE, "visibility_timeout": LEASE}}
#: Redis keeps its default of an hour.
SHORT_LEASE = LATE | {"broker_transport_options": {"lease": LEASE}}
TIMEOUT = NO_RESULT | {"broker_transport_options": {"socket_timeout": 2, "max_retries": 0}}
STEPS = {"broker_transport_options": {"priority_steps": [*range(10)]}}
READ_TIMEOUT = {"redis_socket_timeout": 2}

DELAY = "note.delay('b')"
ONCE = "note.apply_async(['b'], retry=False)"
RETRY = "note.apply_async(['b'], retry_policy={'max_retries': 100, 'interval_max': 1})"
LARGE = "note.delay('b', 'x' * 2**21)"
GET = "sent.get(timeout=1)"
PING = "app.control.ping()"
TERMINATE = "app.control.revoke('long', terminate=True)"
ERRORS = (
    "note.delay('bad').get(60)",
    "celery.chord([note.s('a'), note.s('bad')])(note.si('b')).get(60, follow_parents=False)",
    "note.apply_async(['a'], expires=-1).get(60)",
    "note.delay(object())",
    "app.AsyncResult('unknown').get(0.1)",
)
RAISED = "KeyError ChordError TaskRevokedError EncodeError TimeoutError"
FAILS = "OperationalError"
#: Redis raises the classes of its own library.
OWN = "`redis.ConnectionError`"
EACH = "a b long"
AGAIN = "a b long long"

# fmt: off
QUICK = [
    Row("healthy: priorities", (priorities,), LOADED, "0 3 9", "9 3 0", "`redis_priorities`"),
    Row("healthy: exceptions", (results, *ERRORS), LOADED, RAISED),
    Row("stopped: delay", (fault, "stop", DELAY), NO_RESULT, FAILS),
    Row("hung: delay with a timeout", (fault, "hang", ONCE, "None"), TIMEOUT, FAILS),
    Row("full: delay", (fault, "fill", DELAY), LOADED, FAILS),
    Row("worker: TERM", (stop_worker, SIGTERM), LOADED, EACH),
]
SLOW = [
    Row("healthy: priority_steps", (priorities,), STEPS, "0 3 9"),
    Row("healthy: order", (bursts,), {}, "123" * 5),
    Row("healthy: a task of 2 MiB", (results, LARGE), {}, "sent", FAILS, "1 MiB"),
    Row("healthy: revoke, workers share a name", (revoke_beside_namesake,), {}, "long"),
    Row("healthy: revoke, no worker runs", (revoke_without_worker,), {}, "a b", "b", BETTER),
    Row("healthy: a task outlasts its lease", (outlast_lease,), SHORT, "a a b b long",
        EACH, BETTER),

    Row("stopped: first delay", (fault, "stop", DELAY, "None"), NO_RESULT, FAILS),
    Row("stopped: delay with a result", (fault, "stop", DELAY), {}, FAILS),
    Row("stopped: delay without retries", (fault, "stop", ONCE), NO_RESULT, FAILS),
    Row("stopped: delay with many retries", (send_through, "stop", "start", 20, RETRY), NO_RESULT,
        "sent: a b"),
    Row("stopped: get with a timeout", (fault, "stop", GET), {}, "ConnectionError",
        "TimeoutError", OWN),
    Row("stopped: state", (fault, "stop", "sent.state"), {}, "ConnectionError", FAILS, OWN),
    Row("stopped: ping", (fault, "stop", PING), {}, "ConnectionError", FAILS, OWN),
    Row("stopped: busy worker", (outage, "stop", "start"), SHORT, VARIES,
        f"{EACH}: SUCCESS", BETTER),
    Row("stopped: busy worker, acks_late", (outage, "stop", "start"), SHORT | LATE,
        VARIES, f"{EACH}: SUCCESS", BETTER),
    Row("stopped: a task ends", (outage, "stop", "start", True), SHORT, VARIES,
        f"{EACH}: SUCCESS", BETTER),
    Row("stopped: TERM", (stop_idle_worker, "stop", SIGTERM), {}, "exits"),
    Row("stopped: QUIT", (stop_idle_worker, "stop", SIGQUIT), {}, "exits"),

    Row("hung: delay", (fault, "hang", DELAY), NO_RESULT, BLOCKED, FAILS, BETTER),
    Row("hung: second delay with a timeout", (fault, "hang", ONCE), TIMEOUT, FAILS),
    Row("hung: get with a timeout", (fault, "hang", GET), {}, BLOCKED, "TimeoutError", BETTER),
    Row("hung: delay with many retries", (send_through, "hang", "resume", 5, RETRY), TIMEOUT,
        "sent: a b b", "sent: a b", BETTER),
    Row("hung: state with a timeout", (fault, "hang", "sent.state"), READ_TIMEOUT, "TimeoutError",
        FAILS, OWN),
    Row("hung: busy worker", (outage, "hang", "resume"), SHORT, f"{EACH}: SUCCESS"),
    Row("hung: busy worker, acks_late", (outage, "hang", "resume"), SHORT | LATE,
        f"{EACH}: SUCCESS"),
    Row("hung: a task ends", (outage, "hang", "resume", True), SHORT, f"{EACH}: SUCCESS"),
    Row("hung: TERM", (stop_idle_worker, "hang", SIGTERM), {}, BLOCKED, "exits", BETTER),
    Row("hung: QUIT", (stop_idle_worker, "hang", SIGQUIT), {}, BLOCKED, "exits", BETTER),

    Row("full: a worker starts", (start_when_full,), STARTED, BLOCKED,
        "a b: SUCCESS", BETTER),
    Row("full: state", (fault, "fill", "sent.state"), {}, "PENDING"),

    Row("worker: TERM, acks_late", (stop_worker, SIGTERM), LATE, EACH),
    Row("worker: INT", (stop_worker, SIGINT), LATE, EACH),
    Row("worker: shutdown command", (stop_worker, "app.control.shutdown()"), LATE, EACH),
    Row("worker: HUP", (restart_worker,), LATE, EACH),
    Row("worker: QUIT", (stop_worker, SIGQUIT), {}, EACH),
    Row("worker: QUIT, acks_late", (stop_worker, SIGQUIT), LATE, AGAIN),
    Row("worker: soft shutdown", (stop_worker, SIGQUIT), SOFT, AGAIN),
    Row("worker: KILL", (stop_worker, SIGKILL), SHORT, EACH),
    Row("worker: TERM and KILL, acks_late", (stop_worker, SIGTERM, SIGKILL), SHORT | LATE, AGAIN),
    Row("worker: KILL, Redis's defaults", (stop_worker, SIGKILL), SHORT_LEASE, BLOCKED,
        AGAIN, BETTER),
    Row("worker: STOP, Redis's defaults", (pause_worker,), SHORT_LEASE, EACH,
        AGAIN, "cannot be told from a dead one"),
    Row("worker: a process dies", (end_task,), {}, f"{EACH}: WorkerLostError"),
    Row("worker: a process dies, rejected", (end_task,), REJECT, f"{AGAIN}: long"),
    Row("worker: a task is terminated", (end_task, TERMINATE), LATE, f"{EACH}: TaskRevokedError"),
]
# fmt: on


def observe(shop: Shop, row: Row) -> tuple[str, str]:
    """The outcome, and a line that reports it."""
    scenario, *arguments = row.scenario
    with shop:
        shop.open()
        try:
            outcome, detail = scenario(shop, *arguments), ""
            if shop.timed_from:
                detail = f" after {time.monotonic() - shop.timed_from:.1f} s"
        except TimeoutError as error:
            outcome, detail = BLOCKED, f" ({error})"
    return outcome, f"{shop.directory.name}: {outcome}{detail}"


@pytest.mark.parametrize(
    "row", QUICK + SLOW if "FULL_SIZE" in os.environ else QUICK, ids=lambda row: row.title
)
def test_the_application_observes(row: Row, tmp_path: Path) -> None:
    expected = {"Redis": row.redis, "Parley": row.parley or row.redis}
    shops = [
        Shop(name, tmp_path, row.settings, timeout=30 if outcome == BLOCKED else 120)
        for name, outcome in expected.items()
    ]
    with ThreadPoolExecutor() as threads:
        outcomes, lines = zip(*threads.map(observe, shops, [row, row]), strict=True)
    # Pytest's worker processes discard standard output.
    sys.stderr.write(f"\n{row.title:40} {lines[0]:40} {lines[1]} ")
    for name, outcome in zip(expected, outcomes, strict=True):
        assert expected[name] in (outcome, VARIES), f"the logs are in {tmp_path / name}"


def test_each_difference_is_in_parleys_favor_or_explained() -> None:
    guide = " ".join((ROOT / "docs/building/Celery.md").read_text().split())
    worse = [row for row in QUICK + SLOW if row.parley and row.reason != BETTER]
    assert [row.title for row in worse if not (row.reason and row.reason in guide)] == []
