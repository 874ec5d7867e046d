"""The trial's checker detects each kind of violation."""

import zlib
from dataclasses import replace
from typing import Any

import pytest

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
