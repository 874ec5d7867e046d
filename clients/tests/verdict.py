"""Compares what the programs of a trial were told with what the cluster has at the end."""

import hashlib
import zlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

Event = dict[str, Any]


@dataclass
class Left:
    #: The jobs that are still in the queue.
    waiting: list[str]
    #: The jobs whose result was written, in one batch with their acknowledgement.
    done: list[str]
    #: The fence and the count of each write under the lock, in the order of the writes.
    grants: list[tuple[int, int]]
    #: The value that each process has counted up by conditional writes.
    values: dict[str, int]
    image: dict[str, bytes]
    #: The messages of the room; the first has the sequence number 1.
    chat: list[str]


def broken_promises(events: dict[str, list[Event]], left: Left) -> list[str]:
    every = [each for lines in events.values() for each in lines]
    found = [*_jobs(every, left), *_locks(every, left), *_said(every, left), *_images(every, left)]
    for name, lines in events.items():
        found += [*_swaps(name, lines, left), *_heard(name, lines, left)]
    return found


def _refused(events: list[Event], loop: str) -> set[str]:
    """What a library has called not done."""
    return {
        each["id"]
        for each in events
        if each.get("failed") == loop and each["error"] != "OutcomeUnknown"
    }


def _twice(texts: list[str]) -> list[str]:
    return [text for text, count in Counter(texts).items() if count > 1]


def _jobs(events: list[Event], left: Left) -> Iterator[str]:
    kept, done = {*left.waiting, *left.done}, set(left.done)
    for each in events:
        if "sent" in each and each["sent"] not in kept:
            yield f"job {each['sent']} is lost"
        if "done" in each and each["done"] not in done:
            yield f"the result of job {each['done']} is lost"
    for job in _twice(left.waiting + left.done):
        yield f"job {job} took effect twice"
    for job in _refused(events, "send") & kept:
        yield f"job {job} was sent, but its sender was told otherwise"


def _locks(events: list[Event], left: Left) -> Iterator[str]:
    for (fence, count), (later_fence, later_count) in pairwise([(0, 0), *left.grants]):
        if later_fence <= fence:
            yield f"fence {later_fence} wrote after fence {fence}"
        if later_count != count + 1:
            yield f"count {later_count} follows count {count}: the lock had two holders"
    grants = set(left.grants)
    for each in events:
        if "locked" in each and (each["locked"], each["count"]) not in grants:
            yield f"the write with fence {each['locked']} is lost"


def _swaps(name: str, events: list[Event], left: Left) -> Iterator[str]:
    # No other process writes this value, so a conflict can only be with its own repeated request,
    # or with an earlier one whose outcome is unknown.
    value = unknown = 0
    for each in events:
        if each.get("failed") == "swap":
            if each["error"] == "Conflict" and not unknown:
                yield f"{name} was told of a conflict with its own write"
            unknown += each["error"] == "OutcomeUnknown"
        elif "swapped" in each:
            if not value < each["swapped"] <= value + 1 + unknown:
                yield f"{name} counted from {value} to {each['swapped']}"
            value, unknown = each["swapped"], 0
    # One more write may have been under way when the process was killed.
    if not value <= left.values[name] <= value + 1 + unknown:
        yield f"{name} counted to {value}, and the cache has {left.values[name]}"


def _said(events: list[Event], left: Left) -> Iterator[str]:
    for each in events:
        if "said" in each and left.chat[each["sequence"] - 1 : each["sequence"]] != [each["said"]]:
            yield f"message {each['said']} is lost"
    for text in _twice(left.chat):
        yield f"message {text} is in the room twice"
    for text in _refused(events, "say") & set(left.chat):
        yield f"message {text} was sent, but its sender was told otherwise"


def _heard(name: str, events: list[Event], left: Left) -> Iterator[str]:
    heard = [(each["sequence"], each["heard"], each["gap"]) for each in events if "heard" in each]
    said = [(place + 1, text, False) for place, text in enumerate(left.chat)]
    if heard != said[: len(heard)]:
        yield f"{name} did not hear each message once and in order"


def _images(events: list[Event], left: Left) -> Iterator[str]:
    for each in events:
        if "uploaded" in each:
            data = left.image[each["uploaded"]]
            sums = [hashlib.sha256(data).hexdigest(), zlib.adler32(data)]
            if each.get("sha256", each.get("adler32")) not in sums:
                yield f"image {each['uploaded']} has other bytes"
