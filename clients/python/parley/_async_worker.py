"""Passes jobs between a worker and its handlers on a caller's event loop.

While every handler is busy and the queue has a backlog, an exchange only replaces finished jobs
with as many new ones. The caller's loop then makes the exchanges itself. It changes nothing of the
worker but the set of held jobs, which the background loop goes on renewing. That loop recalls the
exchanges before it learns of a free handler, when the worker stops, and when one is overdue.
"""

import asyncio
import contextvars
import itertools
import time
from collections.abc import Iterable
from dataclasses import dataclass

from . import _direct
from ._arguments import Duration
from ._bulks import begin_together, final_answers
from ._cluster import Cluster
from ._deliveries import Delivery
from ._direct_io import MAX_IN_FLIGHT, DirectIO, poller_of
from ._exchanges import MAX_JOBS, JobExchange, receive_request
from ._handoff import bridge_to
from ._http import Exchange
from ._leases import is_recent
from ._requests import MAX_SHARED_BYTES, Answer
from ._workers import Finished, Worker

#: A step of the caller's loop takes longer than this only if a signal handler holds it up.
_MAX_STEP_SECONDS = 1.0


@dataclass(eq=False, slots=True)
class _Attempt:
    worker: "AsyncWorker"
    jobs: JobExchange
    exchange: Exchange | None = None
    is_finished: bool = False

    def finish(self) -> bool:
        return self.worker.finish(self)

    def take_over(self) -> None:
        if not self.is_finished:
            self.worker.take_over(self)


class AsyncWorker(Worker):
    """Jobs travel between the two loops as lists, so an exchange costs at most one hand-over."""

    def __init__(
        self,
        cluster: Cluster,
        queue: str,
        concurrency: int,
        lease: Duration,
        grace: Duration,
        hang_timeout: Duration | None,
    ) -> None:
        super().__init__(cluster, queue, concurrency, lease, grace, hang_timeout)
        self._bridge = bridge_to(cluster.loop)
        self._io = DirectIO(
            poller_of(self._bridge.loop), cluster.mailbox, self._collect, is_ordered=True
        )
        #: The caller's loop appends. It only removes in a step, and the background loop otherwise.
        self._finished: list[Finished | None] = []
        self._is_stop_requested = False
        # Used on the caller's loop only.
        self._waiting: list[asyncio.Future[Delivery | None]] = []
        self._is_report_due = False
        self._context = contextvars.Context()
        #: Used on the background loop only: the handlers that it knows to be without a job.
        self._without_job = 0

    def stop(self) -> None:
        self._is_stop_requested = True
        super().stop()

    # Called on the caller's loop

    def next_job(self, finished: Finished | None) -> asyncio.Future[Delivery | None]:
        """None when the worker stops."""
        self._waiting.append(future := self._bridge.loop.create_future())
        self._finished.append(finished)
        if not self._is_report_due:
            self._report_soon()
        return future

    def _report_soon(self) -> None:
        self._bridge.loop.call_soon(self._report, context=self._context)
        self._is_report_due = True

    def _report(self) -> None:
        """While direct I/O is closed, the step just asks the background loop to collect."""
        self._is_report_due = False
        self._io.step(self._begin)

    def _begin(self) -> bool:
        cluster, finished, io = self._cluster, self._finished, self._io
        if not finished or len(io.attempts) >= MAX_IN_FLIGHT:
            return True
        if self._is_stop_requested or not cluster.is_ready or not cluster.accepts_bulks:
            return False
        if len(finished) > MAX_JOBS:
            return False
        done = [each for each in finished if each and each.is_success]
        if len(done) < len(finished):
            return False
        settlements = [each.delivery.acknowledgement(each.outcome) for each in done]
        if sum([each.size for each in settlements]) > MAX_SHARED_BYTES:
            return False
        receive = receive_request(self._queue, self._lease, len(settlements))
        attempt = _Attempt(self, JobExchange(cluster, settlements, receive))
        # In one statement, so that a signal handler cannot run between the two.
        self._finished, io.attempts = [], [*io.attempts, attempt]
        attempt.exchange = begin_together(cluster, attempt.jobs.requests)
        return io.watch(attempt.exchange)

    def finish(self, attempt: _Attempt) -> bool:
        """Starts the new jobs, if the exchange has replaced all the finished ones."""
        assert attempt.exchange
        jobs = attempt.jobs
        if self._is_stop_requested:
            return False
        if not (answers := final_answers(self._cluster, attempt.exchange)):
            return False
        if jobs.unsettled(answers) or not (new := self._replacements(jobs, answers[-1])):
            return False
        try:
            attempt.is_finished = True
            jobs.end()
            self._replace([each.delivery for each in jobs.settlements], new, answers[-1].sent_at)
        except BaseException as error:
            # A signal handler has raised, so the handlers are no longer accounted for.
            self.crash(error)
            raise
        return True

    def _replacements(self, jobs: JobExchange, received: Answer) -> list[Delivery]:
        """Empty if there are too few, or if one needs a confirmation, a timer or a log entry."""
        if received.status != 200 or not is_recent(received.sent_at, self._lease):
            return []
        cluster, queue, lease = self._cluster, self._queue, self._lease
        try:
            taken = received.json().get("messages") or [received.json()]
            if len(taken) != len(jobs.settlements):
                return []
            new = [Delivery(cluster, queue, each, lease) for each in taken]
        except (AttributeError, KeyError, TypeError, ValueError):
            return []
        return [] if [each for each in new if each.is_provisional or each.time_limit] else new

    def _replace(self, settled: list[Delivery], new: list[Delivery], sent_at: float) -> None:
        expiry, now = sent_at + self._lease, time.monotonic()
        for delivery in new:
            delivery.lease.lost.at = expiry
            delivery.is_started = True
        # In this order, because the background loop stops its ticks when no job is held.
        self._held.update(new)
        self._held.difference_update(settled)
        for delivery in settled:
            delivery.is_released = True
            delivery.lease.end_from_caller(now)
        # Earlier jobs may still be on their way from the background loop.
        if not self._bridge.results.is_empty:
            self._bridge.results.drain()
        self._wake(new)
        if self._finished and not self._is_report_due:
            self._report_soon()

    def _wake(self, deliveries: Iterable[Delivery | None]) -> None:
        count = 0
        for future, delivery in zip(self._waiting, deliveries, strict=False):
            count += 1
            try:
                future.set_result(delivery)
            except asyncio.InvalidStateError:
                # Its task was canceled, which stops the worker.
                continue
        del self._waiting[:count]

    # Called on the background loop

    async def abort(self) -> None:
        self._stop()
        deadline = time.monotonic() + _MAX_STEP_SECONDS
        while not self._io.recall() and time.monotonic() < deadline:
            await asyncio.sleep(0.001)
        await super().abort()

    def take_over(self, attempt: _Attempt) -> None:
        count, exchange = len(attempt.jobs.settlements), attempt.exchange
        self._without_job += count
        sent_at = exchange.sent_at if exchange else time.monotonic()
        self._spawn_exchange(attempt.jobs, count, sent_at, exchange)

    def _stop(self) -> None:
        self._io.recall()
        super()._stop()

    def _collect(self) -> None:
        io, sent_by = self._io, time.monotonic() - _direct.wait_seconds(self._cluster.timeout)
        # Finished jobs may wait for a response, but not for a handler that blocks their loop.
        is_held_up = self._finished and len(io.attempts) < MAX_IN_FLIGHT
        if io.is_open and not is_held_up and not io.is_overdue(sent_by):
            return
        if io.recall():
            handlers = self._finished.copy()
            del self._finished[: len(handlers)]
            self._without_job += len(handlers)
            try:
                self._on_free(handlers)
            except Exception as error:
                self.crash(error)
            if handlers or self._stopping.is_set():
                self._dispatch()

    def _start(self, deliveries: list[Delivery]) -> None:
        self._without_job -= len(deliveries)
        if not self._without_job and not deliveries[-1].time_limit:
            # Once the receive is accounted for, and before the handlers are woken.
            self._cluster.loop.call_soon(self._open_if_steady)
        self._bridge.results.post(self._wake, deliveries)

    def _open_if_steady(self) -> None:
        is_steady = not self._without_job and not self._free and self._may_have_more
        if is_steady and not self._stopping.is_set():
            self._io.open()

    def _dismiss(self) -> None:
        # A step may be about to start jobs, which need their handlers. `_collect` follows it.
        if self._io.recall():
            self._bridge.results.post(self._wake, itertools.repeat(None))
