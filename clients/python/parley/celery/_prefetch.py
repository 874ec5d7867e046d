"""Shares a channel's prefetch count among its queues. Used on the background loop.

A receive names one queue, so free slots go to one queue at a time, until it is found empty. The
slots that then wait at that queue stop counting toward the limit. If one of them gets a job while
the limit is reached, the job is returned for other workers, and the queue awaits its turn.
"""

import time
from collections.abc import Sized
from typing import Protocol

#: The prefetch count of a consumer that has none, or that does not acknowledge.
DEFAULT_COUNT = 100
#: While a queue keeps its turn, one request both settles its jobs and receives the next ones.
_TURN_SECONDS = 0.05


class Member(Protocol):
    name: str
    is_empty: bool
    #: It takes no slots until the jobs that it has returned are back at the head of the queue.
    is_returning: bool
    #: The slots that wait for a job.
    open_slots: int

    @property
    def gathered(self) -> int:
        """The jobs that kombu has settled, whose slots are not free until the next flush."""

    def add_slots(self, count: int) -> None: ...


class Prefetch:
    def __init__(self, limit: int, order: str = "round_robin") -> None:
        self.limit = limit
        #: The jobs that kombu has, is about to get, or has settled since the last flush.
        self.in_use = 0
        #: The acknowledged tasks that still count toward the limit. Any thread may change it.
        self.running: Sized = ()
        #: In the order of their turns.
        self.members: list[Member] = []
        self._order = order
        self._turn: Member | None = None
        self._turn_end = 0.0

    @property
    def is_full(self) -> bool:
        """kombu must not get another job."""
        excess = self.in_use + len(self.running) - self.limit
        return excess >= 0 and excess >= sum(each.gathered for each in self.members)

    def join(self, member: Member) -> None:
        self.members.append(member)
        if self._order == "sorted":
            self.members.sort(key=lambda each: each.name)
        self.distribute()

    def leave(self, member: Member) -> None:
        if member in self.members:
            self.members.remove(member)

    def resize(self, limit: int) -> None:
        self.limit = limit
        self.distribute()

    def distribute(self, settling: Member | None = None) -> None:
        """If all queues are empty, `settling` keeps its slots, which costs it no request."""
        free = self.limit - self.in_use - len(self.running)
        ready = [each for each in self.members if not each.is_empty and not each.is_returning]
        if ready:
            if (free := free - sum(each.open_slots for each in ready)) > 0:
                self._choose(ready).add_slots(free)
        elif settling and settling in self.members and not settling.is_returning:
            settling.add_slots(max(0, free - settling.open_slots))

    def _choose(self, ready: list[Member]) -> Member:
        if self._order != "round_robin":
            return ready[0]
        if not self._turn or self._turn not in ready or time.monotonic() >= self._turn_end:
            self._turn, self._turn_end = ready[0], time.monotonic() + _TURN_SECONDS
            self.members.remove(self._turn)
            self.members.append(self._turn)
        return self._turn
