"""The trial's checker detects each kind of violation."""

import zlib
from dataclasses import replace
from typing import Any

import pytest

from job_verdict import JobState, find_job_violations
from verdict import Event, FinalState, find_violations

EVENTS: list[Event] = [
    {"sent": "a-1"},
    {"done": "a-1"},
    {"locked": 7, "count": 1},
    {"swapped": 1},
    {"posted": "hello", "sequence": 1},
    {"received": "hello", "sequence": 1, "gap": False},
    {"uploaded": "cat", "adler32": zlib.adler32(b"cat")},
]
STATE = FinalState(["a-2"], ["a-1"], [(7, 1), (9, 2)], {"a": 1}, {"cat": b"cat"}, ["hello", "a-2"])


def test_a_valid_run_passes() -> None:
    assert find_violations({"a": EVENTS}, STATE) == []


@pytest.mark.parametrize(
    ("state", "event", "message"),
    [
        ({}, {"sent": "a-3"}, "job a-3 is lost"),
        ({}, {"done": "a-2"}, "result of job a-2 is lost"),
        ({"waiting": ["a-1"]}, {}, "twice"),
        ({}, {"failed": "send", "id": "a-2", "error": "Unavailable"}, "reported as failed"),
        ({"grants": [(7, 1), (7, 2)]}, {}, "wrote after fence"),
        ({"grants": [(7, 1), (9, 1)]}, {}, "two holders"),
        ({}, {"locked": 8, "count": 2}, "fence 8 is lost"),
        ({}, {"failed": "swap", "id": "a-2", "error": "Conflict"}, "own write"),
        ({}, {"swapped": 1}, "from 1 to 1"),
        ({"values": {"a": 0}}, {}, "the cache has 0"),
        ({}, {"posted": "more", "sequence": 3}, "message more is lost"),
        ({"chat": ["hello", "hello"]}, {}, "in the room twice"),
        ({}, {"failed": "post", "id": "a-2", "error": "Unavailable"}, "reported as failed"),
        ({}, {"received": "hello", "sequence": 1, "gap": False}, "once and in order"),
        ({"image": {"cat": b"dog"}}, {}, "different contents"),
    ],
)
def test_a_violation_is_found(state: dict[str, Any], event: Event, message: str) -> None:
    [found] = find_violations({"a": [*EVENTS, event]}, replace(STATE, **state))
    assert message in found


def job(id: int, state: str = "done", group: str | None = "a", due: int | None = None) -> Event:
    time = None if due is None else f"1970-01-01T00:00:{due:02}Z"
    result = str(id) if state == "done" else None
    return {"id": str(id), "state": state, "group": group, "scheduled_at": time, "result": result}


def tick(id: int, due: int) -> Event:
    return job(id, "ready", None, due)


def writes(*seconds: int) -> list[tuple[float, float]]:
    return [(second + 0.4, second + 0.5) for second in seconds]


JOB_EVENTS: list[Event] = [
    *({"ordered": id} for id in "1234"),
    {"canceling": "3"},
    {"canceled": "3", "state": "active"},
    {"held": "1", "group": "a", "start": 1, "end": 2},
    {"held": "2", "group": "a", "start": 3, "end": 4},
    {"held": "3", "group": "a", "start": 3, "end": 4},
    {"held": "9", "group": "b", "start": 3, "end": 4},
]
GROUPED = [job(1), job(2), job(4, "ready")]
TICKS = [tick(11, 1), tick(12, 2), tick(13, 5)]
SCHEDULE = {"runs": 3, "skipped": 2, "last_job": "13"}
JOBS = JobState(GROUPED + TICKS, ["1", "2"], SCHEDULE, writes(1, 2, 5))


def test_a_valid_run_of_jobs_passes() -> None:
    assert find_job_violations(JOB_EVENTS, JOBS) == []


@pytest.mark.parametrize(
    ("state", "event", "message"),
    [
        ({}, {"ordered": "5"}, "job 5 is lost"),
        ({}, {"held": "4", "group": "a", "start": 3.5, "end": 5}, "at the same time"),
        ({"commits": ["2", "1"]}, {}, "job 1 committed after job 2"),
        ({"jobs": [job(0, "ready"), *JOBS.jobs]}, {}, "overtook job 0"),
        ({"commits": ["1"]}, {}, "job 2 is done and has 0 commits"),
        ({"commits": ["1", "2", "2"]}, {}, "job 2 is done and has 2 commits"),
        ({"commits": ["1", "2", "4"]}, {}, "job 4 is ready and has 1 commits"),
        ({"jobs": [job(1) | {"result": None}, *JOBS.jobs[1:]]}, {}, "result of job 1"),
        ({"commits": ["1", "2", "3"]}, {}, "job 3 was canceled as active and has 1 commits"),
        ({}, {"canceled": "4", "state": "ready"}, "job 4 still exists"),
        ({}, {"canceled": "5", "state": None}, "job 5 was unknown"),
        ({"jobs": [*JOBS.jobs, tick(14, 5)]}, {}, "two jobs"),
        ({"jobs": GROUPED}, {}, "no job"),
        ({"schedule": SCHEDULE | {"runs": 4}}, {}, "counts 4 runs"),
        ({"schedule": SCHEDULE | {"skipped": 1}}, {}, "counts 1 as skipped"),
        ({"writes": writes(1, 2, 3, 4)}, {}, "second 2"),
        ({"writes": writes(5, 6, 7)}, {}, "second 5"),
    ],
)
def test_a_violation_by_jobs_is_found(state: dict[str, Any], event: Event, message: str) -> None:
    [found] = find_job_violations([*JOB_EVENTS, event], replace(JOBS, **state))
    assert message in found
