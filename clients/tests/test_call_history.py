"""The judge of the history trial accepts what the libraries promise, and rejects the rest."""

import subprocess
from pathlib import Path
from typing import Any

import pytest

from call_history import BENCH, Call, judge


def call(do: str, start: float, outcome: Any = None, end: float = 0, **arguments: Any) -> Call:
    """Times are in seconds. `outcome` is a result, or the name of an error."""
    result, error = (None, outcome) if isinstance(outcome, str) else (outcome, None)
    invoked, returned = int(start * 1e6), int((end or start + 0.5) * 1e6)
    return Call("ann", do, "k", arguments, invoked, returned, result, error)


def write(kind: str, start: float, value: int, version: int | str, **more: Any) -> Call:
    outcome = version if isinstance(version, str) else {"version": version}
    return call(f"{kind}.set", start, outcome, value=value, **more)


def read(kind: str, start: float, value: int, version: int) -> Call:
    return call(f"{kind}.get", start, {"value": value, "version": version})


def acquire(start: float, fence: int | str, end: float = 0) -> Call:
    outcome = fence if isinstance(fence, str) else {"fence": fence}
    return call("lock.acquire", start, outcome, end)


def commit(start: float, fence: int, version: int | str) -> Call:
    outcome = version if isinstance(version, str) else {"version": version}
    return call("lock.commit", start, outcome, fence=fence, register="k", value=70)


def release(start: float, fence: int, error: str | None = None) -> Call:
    return call("lock.release", start, error, fence=fence)


LEGAL = {
    "a read during a write": [write("value", 1, 10, 5, end=9), read("value", 2, 10, 5)],
    "an unknown write lands late": [
        write("value", 1, 10, "OutcomeUnknown"),
        write("value", 2, 20, 5),
        read("value", 3, 10, 8),
    ],
    "an unknown write never lands": [
        write("register", 1, 10, "OutcomeUnknown"),
        write("register", 2, 20, 1),
    ],
    "a read shows the version of an increment": [
        call("value.increment", 1, {"value": 1}),
        read("value", 2, 1, 7),
        write("value", 3, 10, "Conflict", if_version=0),
        write("value", 4, 20, 9, if_version=7),
        call("value.delete", 5),
        write("value", 6, 30, 12, if_version=0),
    ],
    "holders take turns": [
        acquire(1, 5),
        acquire(2, "Locked"),
        commit(3, 5, 1),
        release(4, 5),
        acquire(5, 9),
        read("register", 6, 70, 1),
    ],
    "a lease expires": [acquire(1, 5), acquire(40, 9), commit(41, 5, "LeaseLost"), release(42, 5)],
    "a grant is on its way": [acquire(1, "Locked", end=3), acquire(2, "Locked")],
    "an unknown grant holds the lock": [acquire(1, "OutcomeUnknown"), acquire(9, "Locked")],
}

ILLEGAL = {
    "a write lands again": [
        write("value", 1, 10, 5),
        write("value", 2, 20, 6),
        read("value", 3, 10, 7),
    ],
    "a stale read": [write("value", 1, 10, 5), write("value", 2, 20, 6), read("value", 3, 10, 5)],
    "a version goes back": [write("value", 1, 10, 5), write("value", 2, 20, 4)],
    "a write lands after Unavailable": [
        write("value", 1, 10, "Unavailable"),
        read("value", 2, 10, 5),
    ],
    "a deletion lands again": [
        call("value.delete", 1),
        write("value", 2, 10, 5),
        call("value.get", 3),
    ],
    "an increment counts twice": [call("value.increment", 1, {"value": 2})],
    "a write conflicts with itself": [write("value", 1, 10, "Conflict", if_version=0)],
    "a condition is ignored": [write("value", 1, 10, 5), write("value", 2, 20, 6, if_version=0)],
    "a register is written twice": [write("register", 1, 10, 2)],
    "a register ignores a condition": [write("register", 1, 10, 1, if_version=3)],
    "two holders": [acquire(1, 5), acquire(2, 6), release(3, 6), release(4, 5)],
    "a fence goes back": [acquire(1, 5), release(2, 5), acquire(3, 4)],
    "a lock is taken after Locked": [
        acquire(1, 5),
        acquire(2, "Locked"),
        release(3, 5),
        acquire(4, "Locked"),
    ],
    "a lock is taken after Unavailable": [acquire(1, "Unavailable"), acquire(2, "Locked")],
    "a lease is lost early": [acquire(1, 5), release(2, 5, "LeaseLost")],
    "a former holder commits": [acquire(1, 5), acquire(40, 9), commit(41, 5, 1), release(42, 5)],
    "a refused commit writes": [
        acquire(1, 5),
        commit(41, 5, "LeaseLost"),
        release(42, 5),
        read("register", 43, 70, 1),
    ],
}


@pytest.mark.parametrize("name", [*LEGAL, *ILLEGAL])
def test_verdict(name: str, tmp_path: Path) -> None:
    is_linearizable, report = judge((LEGAL | ILLEGAL)[name], tmp_path / "history")
    assert is_linearizable == (name in LEGAL), report
    assert ("not linearizable" in report) == (name in ILLEGAL), report


def test_a_rejection_shows_only_the_calls_that_conflict(tmp_path: Path) -> None:
    calls = [write("value", second, 10 * second, second) for second in range(1, 1000)]
    calls.append(read("value", 500.6, 70, 501))
    assert judge(calls, tmp_path / "history")[1].splitlines() == [
        "value k: not linearizable",
        "  No order explains",
        "    500.600000 to 501.100000 s  ann  get: ok value=70 version=501",
        "  after",
        "    500.000000 to 500.500000 s  ann  set value=5000: ok version=500",
        "  Legal responses",
        "    ok value=5000 version=500",
        "    ok value=5010 version=501",
        "  The value is from",
        "    7.000000 to 7.500000 s  ann  set value=70: ok version=7",
        "1000 calls on 1 keys: 1 rejected",
    ]


@pytest.mark.parametrize(
    ("text", "problem"),
    [("", "- has no calls"), ('\n{"call": "get"}', "line 2 of - is not a call")],
)
def test_an_empty_or_malformed_history_is_not_accepted(text: str, problem: str) -> None:
    done = subprocess.run([BENCH, "history", "-"], input=text, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (1, f"parley-bench history: {problem}\n")
