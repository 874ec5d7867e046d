"""Restores the order in which the cluster has delivered jobs to one worker.

Confirmations take time, and a worker's concurrent receives use different connections, so either
the requests or their responses can overtake each other.
"""

import heapq
import itertools
import time
from collections.abc import Iterator

from ._deliveries import Delivery

#: A receive that takes longer may have been lost, and no longer holds anything back.
_SLOW_SECONDS = 1.0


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
        #: The number of the delivery, a tiebreaker, and the `sent_by` of the receives to wait for.
        self._heap: list[tuple[int, int, float, Delivery]] = []
        self._arrivals = itertools.count()
        self._last_number = 0

    def awaits_receive(self, sent_by: float) -> bool:
        """True if a receive that was sent by that time is still expected to return."""
        oldest = time.monotonic() - _SLOW_SECONDS
        return any(oldest < sent_at <= sent_by for sent_at in self.receives)

    def add(self, delivery: Delivery, sent_at: float) -> None:
        sent_by = time.monotonic() if self._is_serial else sent_at
        entry = (delivery.number, next(self._arrivals), sent_by, delivery)
        heapq.heappush(self._heap, entry)

    def take_due(self) -> Iterator[Delivery]:
        """Removes the jobs that no other one can precede any more."""
        while self._heap:
            number, _, sent_by, delivery = self._heap[0]
            has_gap = number != self._last_number + 1
            if delivery.is_confirming or (has_gap and self.awaits_receive(sent_by)):
                return
            self._last_number = number
            yield heapq.heappop(self._heap)[-1]

    def take_all(self) -> Iterator[Delivery]:
        while self._heap:
            yield heapq.heappop(self._heap)[-1]
