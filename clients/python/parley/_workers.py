"""Fetches jobs for a worker's handlers, and settles the jobs that they have finished.

A worker has `concurrency` handlers, which are threads or tasks of the caller. Each one reports the
job that it has finished, and gets the next one. From then until it has a job, a handler is
accounted for in exactly one way:

    its last job waits to be settled  -->  an exchange: one bulk that settles jobs and receives more
    it is free                        -->  the next exchange, or the one receive that waits

So a job is only received for a handler that has nothing else to do. Handlers get the jobs in the
order of their delivery. For that, the receive that waits never overlaps with another one: its
silence would not show whether an earlier job is on its way.
"""

import asyncio
import contextlib
import math
import signal
import time
from collections import deque
from collections.abc import Coroutine, Mapping
from dataclasses import dataclass
from typing import Any

from ._arguments import Duration, log, seconds
from ._attempts import LATE_SECONDS
from ._cluster import Cluster
from ._deliveries import Delivery, Settlement, decode_deliveries
from ._errors import LeaseLost, OutcomeUnknown, ParleyError, Postpone, Unavailable
from ._exchanges import MAX_JOBS, JobExchange, receive_request, take_settlements
from ._grants import Grants
from ._handoff import Mailbox, Reply
from ._headroom import NoRoom
from ._http import Exchange
from ._leases import is_recent
from ._order import StartOrder
from ._outcomes import error_fields, postponement
from ._requests import MAX_SHARED_BYTES, MAX_WAIT, Answer, Request
from ._transport import Failure, Outcome

#: How long a stopping worker tries to requeue its unfinished jobs.
_FINAL_NACK_SECONDS = 3
#: While this many exchanges are in flight, finished jobs gather until the next tick.
_USUAL_EXCHANGES = 2
_MAX_TICK_SECONDS = 0.1
#: A handler that is still running this long after it has lost its job is logged.
_HUNG_SECONDS = 5


@dataclass(slots=True)
class Finished:
    """A job whose handler has returned, or has raised `error`."""

    delivery: Delivery
    error: BaseException | None
    outcome: Mapping[str, object]

    @property
    def is_success(self) -> bool:
        """True if the job just needs its ack."""
        delivery = self.delivery
        is_over = delivery.is_committed or delivery.is_released or delivery.lease.lost.is_set()
        return self.error is None and not is_over

    @classmethod
    def unstarted(cls, delivery: Delivery) -> "Finished":
        """For a job that lost its lease on the way to its handler."""
        return cls(delivery, Postpone(0), {})


class Worker:
    """Its handlers call `take`, perhaps through `mailbox`.

    A subclass can pass jobs in another way, with `_on_free`, `_collect`, `_start` and `_dismiss`.
    """

    def __init__(
        self,
        cluster: Cluster,
        queue: str,
        concurrency: int,
        lease: Duration,
        grace: Duration,
        hang_timeout: Duration | None,
        mailbox: Mailbox | None = None,
    ) -> None:
        lease, grace = seconds(lease), seconds(grace)
        if concurrency < 1 or not grace >= 0:
            raise ValueError("concurrency must be at least 1, and grace must not be negative.")
        self._hang_timeout = math.inf if hang_timeout is None else seconds(hang_timeout)
        if not self._hang_timeout > 0:
            raise ValueError("hang_timeout must be positive, or None.")
        self._cluster = cluster
        self._queue = queue
        self._lease = lease
        self._grace = grace
        self._mailbox = mailbox
        self._stopping = asyncio.Event()
        #: Set while no job is held, or once the grace period is cut short.
        self._may_end = asyncio.Event()
        self._may_end.set()
        self._held: set[Delivery] = set()
        #: The handlers that wait for a job.
        self._idle: deque[Reply] = deque()
        #: How many of them no settlement or receive accounts for. It is negative if an exchange
        #: has replaced jobs whose results turn out to wait for room.
        self._free = 0
        self._settlements: list[Settlement] = []
        self._exchanges = 0
        self._order = StartOrder(is_serial=concurrency == 1)
        #: The latest receive got all the jobs that it asked for.
        self._may_have_more = False
        self._poll: asyncio.Task[None] | None = None
        #: The tasks that settle jobs.
        self._tasks: set[asyncio.Task[None]] = set()
        self._is_dispatch_due = False
        self._tick: asyncio.TimerHandle | None = None
        self._abort_deadline: float | None = None
        self._failure: Exception | None = None
        self._interrupts = 0
        #: The next wait is plain, or workers on slow links would pass a job around forever.
        self._has_missed_confirmation = False

    # Stopping

    def stop(self) -> None:
        """Stops receiving jobs. Safe on any thread and in signal handlers."""
        self._cluster.call_soon(self._stop)

    def crash(self, cause: BaseException) -> None:
        """Stops the worker, because one of its own threads or tasks has died. Thread-safe."""
        error = ParleyError(f"The worker of {self._queue!r} has died of {type(cause).__name__}.")
        error.__cause__ = cause
        self._cluster.call_soon(lambda: self._fail(error))

    def on_signal(self, number: int) -> None:
        """Stops the worker. A second SIGINT ends the grace period."""
        self._interrupts += number == signal.SIGINT
        self.stop()
        if self._interrupts > 1:
            self._cluster.call_soon(self._may_end.set)

    async def supervise(self) -> None:
        """Returns once the worker has stopped and its jobs are finished or requeued."""
        self._cluster.workers.add(self)
        if not self._cluster.is_closing:
            await self._stopping.wait()
        await self.close()
        if self._failure:
            raise self._failure

    async def close(self) -> None:
        """Stops, and requeues the jobs that are unfinished after the grace period."""
        self._stop()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._grace):
                await self._may_end.wait()
        await self.abort()

    async def abort(self) -> None:
        """Stops immediately and requeues the unfinished jobs."""
        self._collect()
        self._stop()
        for delivery in [each for each in self._held if not each.is_settling]:
            self._drop(delivery)
            if not delivery.is_committed:
                delivery.lease.lose("the worker has stopped")
                self._spawn(delivery.refund().complete())
        for delivery in self._held:
            # If its result waits for room, it is refunded too.
            delivery.is_released = True
        self._may_end.set()
        self._cluster.closers.discard(self._on_close)
        self._abort_deadline = self._abort_deadline or time.monotonic() + _FINAL_NACK_SECONDS
        # An exchange that is in flight may still bring jobs, which are then refunded.
        while self._tasks and (remaining := self._abort_deadline - time.monotonic()) > 0:
            await asyncio.wait(self._tasks, timeout=remaining)
        self._cluster.workers.discard(self)

    def _stop(self) -> None:
        self._stopping.set()
        if self._poll:
            self._poll.cancel()
        self._start_due()
        self._dispatch()

    def _fail(self, error: Exception) -> None:
        self._failure = self._failure or error
        self._stop()

    def _on_close(self) -> None:
        self._cluster.closers.discard(self._on_close)
        while self._held:
            self._held.pop().lease.lose("the client was closed")
        self._dismiss()

    # Handlers

    def take(self, reply: Reply, finished: Finished | None) -> None:
        """Replies with the next job, or with None when the worker stops."""
        try:
            self._on_free([finished])
        except Exception as error:
            return reply.fail(error)
        self._idle.append(reply)
        self._dispatch_soon()

    def _on_free(self, handlers: list[Finished | None]) -> None:
        """Accounts for handlers that wait for a job. Each may have finished one."""
        for finished in handlers:
            if not finished or not (settlement := self._settlement(finished)):
                self._free += 1
            elif settlement.size <= MAX_SHARED_BYTES:
                self._settlements.append(settlement)
            else:
                self._spawn(self._settle(settlement, None, 1))

    def _start(self, deliveries: list[Delivery]) -> None:
        for delivery in deliveries:
            self._idle.popleft().succeed(delivery)

    def _dismiss(self) -> None:
        """Tells the waiting handlers that there will be no more jobs."""
        while self._idle:
            self._idle.popleft().succeed(None)

    def _settlement(self, finished: Finished) -> Settlement | None:
        delivery, error, outcome = finished.delivery, finished.error, finished.outcome
        if delivery not in self._held:
            return None
        # A handler that was told to stop may return with half of its work done.
        if error is None and delivery.lease.lost.is_set() and not delivery.is_committed:
            error = delivery.lease.error()
            outcome = error_fields(error)
        delay = None if error is None or delivery.is_committed else postponement(error)
        if delay is not None:
            return delivery.refund(delay)
        if isinstance(error, LeaseLost):
            log.warning("The handler of %s stopped: %s", delivery.subject, error)
        elif error is not None:
            # An exception with `__len__` may be false, and `logging` would then ignore it.
            details = (type(error), error, error.__traceback__)
            log.error("The handler of %s failed.", delivery.subject, exc_info=details)
        if delivery.is_committed:
            self._drop(delivery)
            return None
        return delivery.acknowledgement(outcome) if error is None else delivery.failure(outcome)

    def _collect(self) -> None:
        """A handler that blocks its event loop must not hold back the jobs of the others."""
        if self._mailbox:
            self._mailbox.drain()

    def _on_tick(self) -> None:
        """Runs while jobs are held. Most end early in their lease, and need no renewal task."""
        self._tick = None
        self._collect()
        self._start_due()
        self._dispatch(is_overdue=True)
        self._keep_ticking()
        for delivery in list(self._held):
            if delivery.lease.remaining < self._lease * 0.9:
                delivery.lease.keep_renewing()
            if delivery.is_started and not delivery.is_settling:
                self._check_for_hang(delivery)

    def _check_for_hang(self, delivery: Delivery) -> None:
        now = time.monotonic()
        if delivery.lease.lost:
            delivery.overdue_at = min(delivery.overdue_at, now)
        overdue = now - delivery.overdue_at
        if overdue < min(_HUNG_SECONDS, self._hang_timeout):
            return
        text = (
            f"The handler of {delivery.subject} is still running {overdue:.0f} s after its time"
            " limit or the loss of its lease, and keeps other jobs from running."
        )
        if not delivery.is_reported_as_hung:
            delivery.is_reported_as_hung = True
            limit = self._hang_timeout
            log.error("%s%s", text, f" At {limit:g} s, the worker stops." * (limit < math.inf))
        if overdue >= self._hang_timeout:
            self._fail(ParleyError(text))
            self._drop(delivery)

    def _keep_ticking(self) -> None:
        if (self._held or self._order.receives) and not self._tick:
            interval = min(_MAX_TICK_SECONDS, self._lease / 20)
            self._tick = self._cluster.loop.call_later(interval, self._on_tick)

    # Requests

    def _dispatch_soon(self) -> None:
        if not self._is_dispatch_due:
            self._is_dispatch_due = True
            self._cluster.loop.call_soon(self._dispatch)

    def _dispatch(self, is_overdue: bool = False) -> None:
        self._is_dispatch_due = False
        if self._cluster.is_closed:
            return self._on_close()
        if self._stopping.is_set() or not self._cluster.accepts_bulks:
            for settlement in self._settlements:
                self._spawn(self._settle(settlement, None, 1))
            self._settlements.clear()
        if self._stopping.is_set():
            return self._dismiss()
        self._cluster.closers.add(self._on_close)
        while self._settlements and (is_overdue or self._exchanges < _USUAL_EXCHANGES):
            self._begin_exchange(take_settlements(self._settlements))
        # While a receive waits, the queue is empty. When it returns, all free handlers get a turn.
        if self._free <= 0 or self._poll:
            return
        if self._may_have_more and self._held:
            if is_overdue or self._exchanges < _USUAL_EXCHANGES:
                self._begin_exchange([])
        elif not self._order.awaits_receive(math.inf):
            self._begin_poll()

    def _begin_poll(self) -> None:
        self._poll = self._cluster.spawn(self._wait_for_jobs(self._reserve(MAX_JOBS)))

    def _begin_exchange(self, settlements: list[Settlement]) -> None:
        count, receive, sent_at = len(settlements), None, None
        if not self._poll and count + self._free > 0:
            count += self._reserve(MAX_JOBS - count)
            receive, sent_at = receive_request(self._queue, self._lease, count), time.monotonic()
        self._spawn_exchange(JobExchange(self._cluster, settlements, receive), count, sent_at)

    def _spawn_exchange(
        self, jobs: JobExchange, count: int, sent_at: float | None, begun: Exchange | None = None
    ) -> None:
        """Settles jobs. With `sent_at`, the same request then receives up to `count`."""
        if sent_at:
            self._order.receives.append(sent_at)
        self._exchanges += 1
        self._spawn(self._exchange(jobs, count, sent_at, begun))

    def _reserve(self, limit: int) -> int:
        count = min(self._free, limit)
        self._free -= count
        return count

    def _release(self, count: int) -> None:
        self._free += count
        self._dispatch_soon()

    async def _exchange(
        self, jobs: JobExchange, count: int, sent_at: float | None, begun: Exchange | None
    ) -> None:
        try:
            unsettled, received = await jobs.attempt(begun)
        finally:
            self._exchanges -= 1
            if sent_at:
                self._order.receives.remove(sent_at)
        if sent_at:
            count -= self._accept(received, count)
        settled = [each.delivery for each in jobs.settlements if each not in unsettled]
        now = time.monotonic()
        for delivery in settled:
            delivery.lease.end(now)
        self._drop(*settled)
        for settlement, outcome in unsettled.items():
            waits = isinstance(outcome, Failure) and isinstance(outcome.error, NoRoom)
            handlers = int(waits or count > 0)
            self._spawn(self._settle(settlement, outcome, handlers))
            count -= handlers
        # Usually every handler has got its next job, and there is nothing to dispatch.
        if count or self._free or self._settlements:
            self._release(count)

    async def _settle(self, settlement: Settlement, outcome: Outcome, handlers: int) -> None:
        await settlement.complete(outcome)
        self._drop(settlement.delivery)
        self._release(handlers)

    async def _wait_for_jobs(self, count: int) -> None:
        try:
            # A stop cancels the poll, and must not wait long for a node that hangs.
            with Grants(self._cluster, LATE_SECONDS) as grants:
                grants.watch(request := receive_request(self._queue, self._lease, count))
                answer = await self._receive(request)
            count -= (accepted := self._accept(answer, count))
            # Avoid a busy loop while jobs cannot be decoded.
            if answer.status == 200 and not accepted:
                await asyncio.sleep(0.1)
        except Exception as error:
            if isinstance(error, Unavailable | OutcomeUnknown) and self._cluster.has_answered:
                log.warning("The worker of %r is retrying: %s", self._queue, error)
                await asyncio.sleep(1)
            else:
                self._fail(error)
        self._poll = None
        self._release(count)

    async def _receive(self, request: Request) -> Answer:
        """Sends the request of a poll, and decides how long it waits."""
        # The first request does not wait: behind a proxy, a long poll may never show a node's
        # response.
        if self._cluster.has_answered:
            request.waits_until = time.monotonic() + MAX_WAIT
            if not self._has_missed_confirmation:
                request.query["provisional"] = "true"
            self._has_missed_confirmation = False
        return await self._cluster.send(request)

    # Jobs

    def _accept(self, outcome: Outcome, requested: int) -> int:
        """Takes the jobs that a receive has brought, and returns their number."""
        deliveries = []
        if isinstance(outcome, Answer) and outcome.status == 200:
            deliveries = decode_deliveries(self._cluster, self._queue, outcome, self._lease)
            if deliveries:
                self._hold(deliveries, outcome.sent_at)
        elif isinstance(outcome, Answer) and not outcome.is_error(404):
            self._fail(outcome.error())
        self._may_have_more = len(deliveries) == requested
        self._start_due()
        self._keep_ticking()
        return len(deliveries)

    def _hold(self, deliveries: list[Delivery], sent_at: float) -> None:
        """Begins the leases of the jobs that one receive has brought."""
        is_timely, expiry = is_recent(sent_at, self._lease), sent_at + self._lease
        for delivery in deliveries:
            if is_timely and not delivery.is_provisional:
                delivery.lease.lost.at = expiry
            else:
                delivery.is_confirming = True
                self._spawn(self._confirm(delivery))
        self._order.add(deliveries, sent_at)
        self._held.update(deliveries)
        self._may_end.clear()

    async def _confirm(self, delivery: Delivery) -> None:
        """For a job that is provisional, or arrived after a long wait."""
        if not delivery.is_settling and not await delivery.lease.start(-math.inf):
            self._has_missed_confirmation = True
            delivery.lease.lose("it could not be confirmed")
        delivery.is_confirming = False
        self._start_due()

    def _start_due(self) -> None:
        if self._cluster.is_closed:
            return
        is_stopping, now = self._stopping.is_set(), time.monotonic()
        due = self._order.take_all() if is_stopping else self._order.take_due()
        for delivery in due:
            if is_stopping or delivery.lease.is_ended or delivery.lease.lost.at <= now:
                self._drop(delivery)
                self._spawn(self._settle(delivery.refund(), None, 1))
            else:
                delivery.is_started = True
                if delivery.time_limit:
                    delivery.start_time_limit()
        if started := [delivery for delivery in due if delivery.is_started]:
            self._start(started)

    def _drop(self, *deliveries: Delivery) -> None:
        for delivery in deliveries:
            delivery.is_released = True
        self._held.difference_update(deliveries)
        if not self._held:
            self._may_end.set()

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        task = self._cluster.spawn(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._forget)

    def _forget(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        # Its handlers are no longer accounted for, so the worker cannot continue.
        if not task.cancelled() and isinstance(error := task.exception(), Exception):
            self._fail(error)
