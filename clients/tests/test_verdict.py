"""The judge of the trial finds each broken promise."""

import zlib
from dataclasses import replace
from typing import Any

import pytest

from verdict import Event, Left, broken_promises

EVENTS: list[Event] = [
    {"sent": "a-1"},
    {"done": "a-1"},
    {"locked": 7, "count": 1},
    {"swapped": 1},
    {"said": "hello", "sequence": 1},
    {"heard": "hello", "sequence": 1, "gap": False},
    {"uploaded": "cat", "adler32": zlib.adler32(b"cat")},
]
LEFT = Left(["a-2"], ["a-1"], [(7, 1), (9, 2)], {"a": 1}, {"cat": b"cat"}, ["hello", "a-2"])


def test_a_sound_run_passes() -> None:
    assert broken_promises({"a": EVENTS}, LEFT) == []


@pytest.mark.parametrize(
    ("left", "event", "complaint"),
    [
        ({}, {"sent": "a-3"}, "job a-3 is lost"),
        ({}, {"done": "a-2"}, "result of job a-2 is lost"),
        ({"waiting": ["a-1"]}, {}, "twice"),
        ({}, {"failed": "send", "id": "a-2", "error": "Unavailable"}, "told otherwise"),
        ({"grants": [(7, 1), (7, 2)]}, {}, "wrote after fence"),
        ({"grants": [(7, 1), (9, 1)]}, {}, "two holders"),
        ({}, {"locked": 8, "count": 2}, "fence 8 is lost"),
        ({}, {"failed": "swap", "id": "a-2", "error": "Conflict"}, "own write"),
        ({}, {"swapped": 1}, "from 1 to 1"),
        ({"values": {"a": 0}}, {}, "the cache has 0"),
        ({}, {"said": "more", "sequence": 3}, "message more is lost"),
        ({"chat": ["hello", "hello"]}, {}, "in the room twice"),
        ({}, {"failed": "say", "id": "a-2", "error": "Unavailable"}, "told otherwise"),
        ({}, {"heard": "hello", "sequence": 1, "gap": False}, "once and in order"),
        ({"image": {"cat": b"dog"}}, {}, "other bytes"),
    ],
)
def test_a_broken_promise_is_found(left: dict[str, Any], event: Event, complaint: str) -> None:
    [found] = broken_promises({"a": [*EVENTS, event]}, replace(LEFT, **left))
    assert complaint in found
