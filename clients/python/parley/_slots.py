"""Gives each change the key with which the cluster applies it at most once.

A slot carries one call at a time, and each call has a higher number than the one before. The
cluster remembers a slot's latest number with its answer, and never executes a lower one. It forgets
unused slots, so a key also has a position: a point in the log that precedes the call. If the
cluster may have executed and forgotten a call, it refuses that position with 428.
"""

import asyncio
import math
import os
import time
from collections.abc import Iterable

from ._loop import background_loop
from ._requests import Request, Slot

#: An older position may soon be refused, which would cost a call in doubt its answer.
_POSITION_SECONDS = 120

#: Clients share them, so that short-lived ones do not fill the cluster's table. A forked child has
#: a different loop, so it cannot use its parent's slots.
_free: dict[asyncio.AbstractEventLoop, list[Slot]] = {}


class Slots:
    """Those of one client, and its position. Any thread may use this."""

    def __init__(self) -> None:
        self._free = _free.setdefault(background_loop(), [])
        self._position, self._expiry = "0", -math.inf

    def set_position(self, position: int) -> None:
        self._position, self._expiry = str(position), time.monotonic() + _POSITION_SECONDS

    def take(self) -> Slot:
        """For several requests, of which each later one must rule out the earlier ones.

        Assign it to their `slot`, and pass it to `put_back` at the end.
        """
        try:
            return self._free.pop()
        except IndexError:
            return Slot(os.urandom(8).hex())

    def put_back(self, slot: Slot) -> None:
        self._free.append(slot)

    def prepare(self, requests: Iterable[Request]) -> None:
        """Precedes each attempt. It adds what the route table asks for."""
        free = self._free
        position = self._position if time.monotonic() < self._expiry else "0"
        for request in requests:
            if (request.retry == "key" and not request.key) or request.retry == "attempt":
                if not (slot := request.slot):
                    # This is `take`, without the cost of a call.
                    try:
                        slot = free.pop()
                    except IndexError:
                        slot = self.take()
                    request.slot, request.owns_slot = slot, True
                slot.number += 1
                request.key = f"{slot.name}/{slot.number}/{position}"

    def end(self, *requests: Request) -> None:
        """Their calls have ended, however that was. If one is sent again, that is a new call."""
        for request in requests:
            if request.owns_slot and (slot := request.slot):
                request.slot, request.owns_slot, request.key = None, False, ""
                self._free.append(slot)

    def restart(self, requests: Iterable[Request], position: int) -> None:
        """Replaces the position in their keys."""
        for request in requests:
            if request.key:
                request.key = f"{request.key.rpartition('/')[0]}/{position}"
