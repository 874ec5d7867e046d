"""Checks the events of a trial's programs against the cluster's final state."""

import hashlib
import zlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

Event = dict[str, Any]


@dataclass
class FinalState:
    #: The jobs that are still in the queue.
    waiting: list[str]
    #: The jobs whose result was written, in one batch with their acknowledgement.
    done: list[str]
    #: The fence and the count of each write under the lock, in the order of the writes.
    grants: list[tuple[int, int]]
    #: The value that each process has incremented with conditional writes.
    values: dict[str, int]
    image: dict[str, bytes]
    #: The messages of the room; the first has the sequence number 1.
    chat: list[str]


def find_violations(events: dict[str, list[Event]], state: FinalState) -> list[str]:
    every = [each for lines in events.values() for each in lines]
    found = [
        *_jobs(every, state),
        *_locks(every, state),
        *_posts(every, state),
        *_images(every, state),
    ]
    for name, lines in events.items():
        found += [*_swaps(name, lines, state), *_deliveries(name, lines, state)]
    return found


def _refused(events: list[Event], loop: str) -> set[str]:
    """The IDs of operations that a library reported as definitely failed."""
    return {
        each["id"]
        for each in events
        if each.get("failed") == loop and each["error"] != "OutcomeUnknown"
    }


def _duplicates(texts: list[str]) -> list[str]:
    return [text for text, count in Counter(texts).items() if count > 1]


def _jobs(events: list[Event], state: FinalState) -> Iterator[str]:
    kept, done = {*state.waiting, *state.done}, set(state.done)
    for each in events:
        if "sent" in each and each["sent"] not in kept:
            yield f"job {each['sent']} is lost"
        if "done" in each and each["done"] not in done:
            yield f"the result of job {each['done']} is lost"
    for job in _duplicates(state.waiting + state.done):
        yield f"job {job} took effect twice"
    for job in _refused(events, "send") & kept:
        yield f"job {job} was sent, but reported as failed"


def _locks(events: list[Event], state: FinalState) -> Iterator[str]:
    for (fence, count), (later_fence, later_count) in pairwise([(0, 0), *state.grants]):
        if later_fence <= fence:
            yield f"fence {later_fence} wrote after fence {fence}"
        if later_count != count + 1:
            yield f"count {later_count} follows count {count}: the lock had two holders"
    grants = set(state.grants)
    for each in events:
        if "locked" in each and (each["locked"], each["count"]) not in grants:
            yield f"the write with fence {each['locked']} is lost"


def _swaps(name: str, events: list[Event], state: FinalState) -> Iterator[str]:
    # No other process writes this value, so a conflict can only be with its own repeated request,
    # or with an earlier one whose outcome is unknown.
    value = unknown = 0
    for each in events:
        if each.get("failed") == "swap":
            if each["error"] == "Conflict" and not unknown:
                yield f"{name} got a conflict with its own write"
            unknown += each["error"] == "OutcomeUnknown"
        elif "swapped" in each:
            if not value < each["swapped"] <= value + 1 + unknown:
                yield f"{name} counted from {value} to {each['swapped']}"
            value, unknown = each["swapped"], 0
    # One more write may have been in flight when the process was killed.
    if not value <= state.values[name] <= value + 1 + unknown:
        yield f"{name} counted to {value}, and the cache has {state.values[name]}"


def _posts(events: list[Event], state: FinalState) -> Iterator[str]:
    for each in events:
        if "posted" in each:
            sequence = each["sequence"]
            if state.chat[sequence - 1 : sequence] != [each["posted"]]:
                yield f"message {each['posted']} is lost"
    for text in _duplicates(state.chat):
        yield f"message {text} is in the room twice"
    for text in _refused(events, "post") & set(state.chat):
        yield f"message {text} was sent, but reported as failed"


def _deliveries(name: str, events: list[Event], state: FinalState) -> Iterator[str]:
    received = [
        (each["sequence"], each["received"], each["gap"]) for each in events if "received" in each
    ]
    posted = [(index + 1, text, False) for index, text in enumerate(state.chat)]
    if received != posted[: len(received)]:
        yield f"{name} did not receive each message once and in order"


def _images(events: list[Event], state: FinalState) -> Iterator[str]:
    for each in events:
        if "uploaded" in each:
            data = state.image[each["uploaded"]]
            sums = [hashlib.sha256(data).hexdigest(), zlib.adler32(data)]
            if each.get("sha256", each.get("adler32")) not in sums:
                yield f"image {each['uploaded']} has different contents"
