"""Restores the order in which the cluster has delivered jobs to one worker.

Confirmations take time, and a worker's concurrent receives use different connections, so either
the requests or their responses can overtake each other.
"""

import heapq
import itertools
import time
from typing import NamedTuple

from ._deliveries import Delivery

#: A receive that takes longer may have been lost, and no longer holds anything back.
_SLOW_SECONDS = 1.0


class _Arrival(NamedTuple):
    """The jobs of one receive. The cluster has delivered them in one step, so none is between."""

    #: That of its first delivery.
    number: int
    tiebreaker: int
    #: It waits for the receives that were sent by this time.
    sent_by: float
    deliveries: list[Delivery]


class StartOrder:
    """The jobs that have arrived, but have not started.

    A job waits for the receives that were sent before its own. With `is_serial`, it also waits for
    later ones, which in rare cases reach the node first. That slows workers that share a queue, and
    is of no use to concurrent handlers, which overtake each other anyway.
    """

    def __init__(self, is_serial: bool) -> None:
        self._is_serial = is_serial
        #: When each receive in flight was sent. A long poll is left out, because it runs alone.
        self.receives: list[float] = []
        self._heap: list[_Arrival] = []
        self._arrivals = itertools.count()
        self._last_number = 0

    def awaits_receive(self, sent_by: float) -> bool:
        """True if a receive that was sent by that time is still expected to return."""
        oldest = time.monotonic() - _SLOW_SECONDS
        return any(oldest < sent_at <= sent_by for sent_at in self.receives)

    def add(self, deliveries: list[Delivery], sent_at: float) -> None:
        sent_by = time.monotonic() if self._is_serial else sent_at
        arrival = _Arrival(deliveries[0].number, next(self._arrivals), sent_by, deliveries.copy())
        heapq.heappush(self._heap, arrival)

    def take_due(self) -> list[Delivery]:
        """Removes the jobs that no other one can precede any more."""
        due: list[Delivery] = []
        while self._heap:
            _, _, sent_by, waiting = self._heap[0]
            has_gap = bool(self.receives) and waiting[0].number != self._last_number + 1
            if waiting[0].is_confirming or (has_gap and self.awaits_receive(sent_by)):
                break
            count = next((n for n, each in enumerate(waiting) if each.is_confirming), len(waiting))
            due += waiting[:count]
            del waiting[:count]
            self._last_number = due[-1].number
            if not waiting:
                heapq.heappop(self._heap)
        return due

    def take_all(self) -> list[Delivery]:
        arrivals, self._heap = sorted(self._heap), []
        return [delivery for arrival in arrivals for delivery in arrival.deliveries]
