"""Renews the lease of a lock or job while the caller works."""

import asyncio
import math
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ._calls import batch
from ._cluster import Cluster
from ._errors import AttemptError, LeaseLost, ParleyError, PermanentError
from ._grants import Grants
from ._http import Node
from ._requests import Answer, Operation, Request
from ._threads import gevent_hub

#: The status of an ack whose job needs its result, which the cluster can never store.
UNSTORABLE_RESULT = 422


class Lost(threading.Event):
    """Set when a lease is lost.

    It checks the clock itself: after a process pause, the caller may run before any timer fires.
    """

    at: float = math.inf
    _is_set = False
    _waiters: Sequence[threading.Event] = ()
    # The base class is not initialized. That would add 21,000 instructions to the 95,000 of a job,
    # and few handlers ever wait.
    __init__ = object.__init__

    def __repr__(self) -> str:
        return f"<Lost: {'set' if self else 'unset'}>"

    def is_set(self) -> bool:
        if time.monotonic() >= self.at:
            self.set()
        return self._is_set

    __bool__ = is_set

    def set(self) -> None:
        self._is_set = True
        for waiter in list(self._waiters):
            waiter.set()

    def clear(self) -> None:
        self._is_set = False

    def wait(self, timeout: float | None = None) -> bool:
        if (hub := gevent_hub()) is None:
            waiters = vars(self).setdefault("_waiters", [])
            waiters.append(waiter := threading.Event())
            try:
                return self.is_set() or waiter.wait(timeout)
            finally:
                waiters.remove(waiter)
        # gevent's events cannot wait for a native thread when no other greenlet is active.
        end = time.monotonic() + (math.inf if timeout is None else timeout)
        while not self.is_set() and (remaining := end - time.monotonic()) > 0:
            with hub.loop.timer(min(0.05, remaining)) as timer:
                hub.wait(timer)
        return self.is_set()


def is_recent(sent_at: float, seconds: float) -> bool:
    """After a long wait, the time of the request says little about when its lease began."""
    return time.monotonic() - sent_at <= seconds / 3


class Lease:
    """Renews after a third of its duration, measured from when the last renewal began.

    The node starts counting later, so the lease always expires here first.
    """

    def __init__(
        self, cluster: Cluster, subject: object, renewal: Callable[[], Request], seconds: float
    ) -> None:
        self.cluster = cluster
        self.lost: Lost = Lost()
        #: Called on the background loop when the lease is lost.
        self.on_lost: Callable[[], object] | None = None
        #: The holder has ended it, so it can no longer be lost.
        self.is_ended = False
        #: A request that ends it is in flight, so a refused renewal does not prove a loss.
        self.is_ending = False
        self._subject = subject
        self._renewal = renewal
        self._seconds = seconds
        self._cause = "it expired before it was renewed"
        self._renewal_task: asyncio.Task[None] | None = None
        self._time_limit: asyncio.TimerHandle | None = None

    @property
    def remaining(self) -> float:
        return self.lost.at - time.monotonic()

    def error(self) -> LeaseLost:
        return LeaseLost(f"The lease of {self._subject} is lost: {self._cause}.")

    async def start(self, sent_at: float) -> bool:
        """Starts renewing. Returns False if the lease has already expired."""
        if self.is_ended:
            return False
        deadline = time.monotonic() + min(self._seconds, self.cluster.timeout)
        # Again if the renewal has taken so long that little of its lease may be left.
        while not is_recent(sent_at, self._seconds):
            sent_at = time.monotonic()
            answer = await self._renew(deadline - sent_at)
            if not answer or answer.status != 200 or self.is_ended:
                return False
        self.lost.at = sent_at + self._seconds
        self.keep_renewing()
        return True

    def keep_renewing(self) -> None:
        """Does nothing unless the lease has begun, and is neither ended nor being renewed."""
        if not self._renewal_task and not self.is_ended and self.lost.at < math.inf:
            self._renewal_task = self.cluster.spawn(self._keep_renewing())

    def limit(self, seconds: float) -> None:
        """Loses the lease after `seconds`, however often it is renewed."""
        self._time_limit = self.cluster.loop.call_later(seconds, self.lose, "time limit exceeded")

    def remove_limit(self) -> None:
        if self._time_limit:
            self._time_limit.cancel()

    def check(self) -> None:
        """Raises `LeaseLost` unless the lease is held."""
        if self.lost:
            raise self.error()
        if self.is_ended:
            raise LeaseLost(f"The lease of {self._subject} has already been released.")

    def end(self, now: float | None = None) -> None:
        """Pass `now` to end many leases with one look at the clock."""
        self._mark_ended(now or time.monotonic())
        if self._renewal_task:
            self._renewal_task.cancel()
        if self._time_limit:
            self._time_limit.cancel()

    def end_from_caller(self, now: float) -> None:
        """Like `end`, on a caller's thread. Most leases need nothing of the background loop."""
        self._mark_ended(now)
        if self._renewal_task or self._time_limit:
            self.cluster.call_soon(self.end)

    def _mark_ended(self, now: float) -> None:
        if now < self.lost.at:
            self.lost.at = math.inf
        else:
            self.lost.set()
        self.is_ended = True

    def lose(self, cause: str = "") -> None:
        if not self.is_ended:
            self._cause = cause or self._cause
            self.lost.set()
            self.end()
            if on_lost := self.on_lost:
                on_lost()

    async def commit(
        self, lease_check: Operation, operations: Iterable[Operation], grants: Grants
    ) -> list[Any]:
        """Applies a batch that starts with `lease_check`, which succeeds only for the holder."""
        self.check()
        try:
            return (await batch(self.cluster, [lease_check, *operations], grants))[1:]
        except ParleyError as error:
            if error.answer.get("operation") == 0:
                if (refusal := error.answer["answer"]).get("status") == UNSTORABLE_RESULT:
                    raise PermanentError(refusal.get("detail")) from None
                self.lose(f"{error.node} refused the commit")
                raise LeaseLost(self.error().detail, error.status, error.node) from None
            if "operation" in error.answer:
                error.answer["operation"] -= 1
            raise

    async def _keep_renewing(self) -> None:
        try:
            # A caller's thread may have ended it just as this task was created.
            while not self.is_ended:
                await asyncio.sleep(self.remaining - self._seconds * 2 / 3)
                # The answer may be the stored one of the first attempt.
                sent_at = time.monotonic()
                answer = await self._renew(self.remaining)
                if not answer or self.lost:
                    break
                if answer.status == 200:
                    self.lost.at = sent_at + self._seconds
                    self._cause = "it expired before it was renewed"
                elif self.is_ending:
                    await asyncio.sleep(min(self.remaining, self._seconds / 10))
                else:
                    self._cause = f"{answer.node} refused to renew it"
                    break
        except asyncio.CancelledError:
            self.lose("the client was closed")
            raise
        finally:
            self.lose()

    async def _renew(self, seconds: float) -> Answer | None:
        """Returns the first definite response from any node, or None after `seconds`.

        There is no time to find out whether a silent node is dead, so the request is hedged: it
        goes to the other nodes one by one while the first stays open. All have the same key.
        """
        nodes, deadline = self.cluster.nodes, time.monotonic() + seconds
        step = min(2.0, min(self._seconds / 3, seconds) / len(nodes.all))
        tasks: dict[Node, asyncio.Task[Answer]] = {}
        request = self._renewal()
        # Now, so that its number is below that of whatever ends the lease.
        self.cluster.slots.prepare([request])
        try:
            while (remaining := deadline - time.monotonic()) > 0:
                if node := next((n for n in [nodes.current, *nodes.all] if n not in tasks), None):
                    tasks[node] = self.cluster.spawn(self._renew_at(node, request))
                done, _ = await asyncio.wait(
                    tasks.values(), timeout=min(step, remaining), return_when="FIRST_COMPLETED"
                )
                if done:
                    return done.pop().result()
                # A silent node, too, may have moved.
                for node in tasks:
                    nodes.refresh(node)
            return None
        finally:
            for task in tasks.values():
                task.cancel()
            self.cluster.slots.end(request)

    async def _renew_at(self, node: Node, request: Request) -> Answer:
        while True:
            try:
                # Without the doubt, a renewal that the cluster has forgotten starts over.
                answer = await self.cluster.send_to(node, request, self._seconds / 3, 5)
                if answer.status == 200 or answer.is_error(404, 409):
                    self.cluster.nodes.current = node
                    return answer
                self._cause = f"it could not be renewed in time: {answer.error()}"
            except (AttemptError, ParleyError) as failure:
                self._cause = f"it could not be renewed in time: {node}: {failure}"
                self.cluster.nodes.refresh(node)
            await asyncio.sleep(min(1.0, self._seconds / 20))
