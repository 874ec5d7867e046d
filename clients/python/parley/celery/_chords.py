"""Counts the members of a chord that have finished, and keeps their results for its body.

size      the number of members, set before the last one is sent; deleted when the body is sent
count     how many have finished, less those that were added to the chord later
slots     how many slots were handed out; a member that runs twice leaves one empty
slot.N    the result of a member
done.HASH the marker of a member, written in one batch with its slot and the count
"""

import hashlib
from typing import Any

from .._errors import Conflict
from .._requests import Operation
from ._namespace import Namespace
from ._results import from_json, step, to_json, write


class Chord:
    def __init__(self, namespace: Namespace, key: str, ttl: float | None) -> None:
        self._namespace = namespace
        self._key = key
        self._ttl = ttl

    def set_size(self, size: int) -> None:
        self._namespace.batch([self._set("size", size)])

    def add_member(self) -> None:
        self._namespace.batch([self._add("count", -1)])

    def finish_member(self, task_id: str, index: int | None, payload: str | bytes) -> bool:
        """True if all members have finished, and the body has not been sent."""
        slot = self._namespace.batch([self._add("slots", 1)])[0]["data"]
        # One task may be in a header twice. The digest keeps a long ID within a key's limit.
        digest = hashlib.blake2b(ascii((task_id, index)).encode(), digest_size=16)
        marker = f"done.{digest.hexdigest()}"
        part = {"index": index, "marker": marker, "result": to_json(payload)}
        writes = [self._set(marker, True, version=0), self._set(f"slot.{slot}", part)]
        # A batch cannot read, but it can add 0.
        size = self._add("size", 0)
        try:
            answers = write(self._namespace, [*writes, self._add("count", 1), size])
        except Conflict:
            # Its first worker may have died between counting it and sending the body.
            answers = self._namespace.batch([self._add("count", 0), size])
        return bool(0 < answers[-1]["data"] == answers[-2]["data"])

    def results(self) -> list[str | bytes]:
        """In the order of the header. An added member has the index of the one that added it."""
        slots = self._namespace.get(f"{self._key}.slots") or 0
        self._parts = self._namespace.entries(f"{self._key}.slot.{n + 1}" for n in range(slots))
        parts = sorted(self._parts.values(), key=lambda part: _position(part.data["index"]))
        return [from_json(part.data["result"]) for part in parts]

    def delete(self) -> None:
        """Follows `results`."""
        self._namespace.delete([f"{self._key}.size"])
        names = ["count", "slots", *(part.data["marker"] for part in self._parts.values())]
        keys = [*self._parts, *(f"{self._key}.{name}" for name in names)]
        self._namespace.delete(keys)

    def _set(self, name: str, value: object, version: int | None = None) -> Operation:
        key = f"{self._key}.{name}"
        return step("cache.set", key, {"data": value}, ttl=self._ttl, version=version)

    def _add(self, name: str, amount: int) -> Operation:
        return step("cache.increment", f"{self._key}.{name}", by=amount, ttl=self._ttl)


def _position(index: Any) -> tuple[bool, int]:
    return index is None, index or 0
