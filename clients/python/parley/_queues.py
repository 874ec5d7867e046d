"""Sends queue messages, and tracks the jobs of a worker.

A worker has `concurrency` threads or tasks of the caller. Each calls `take`, runs the handler, and
calls `finish`, so a job is only received when one of them is free.
"""

import asyncio
import contextlib
import signal
import time
from collections.abc import Mapping
from typing import Any

from ._arguments import Duration, log, seconds
from ._calls import new_key
from ._cluster import Cluster, RetryState
from ._errors import LeaseLost, OutcomeUnknown, ParleyError, Unavailable
from ._jobs import parse_time
from ._leases import Lease
from ._outcomes import error_fields
from ._requests import MAX_WAIT, Answer, Operation, Parameter, Request, build_request, operation

#: How long a stopping worker tries to requeue its unfinished jobs.
_FINAL_NACK_SECONDS = 3


async def send(
    cluster: Cluster, queue: str, data: object, dedup: str | None, options: Mapping[str, Parameter]
) -> str:
    # `dedup=is_retry and key` gives False for no key.
    dedup = new_key() if dedup is None or (isinstance(dedup, bool) and not dedup) else dedup
    request = build_request("queue.send", queue, data, dedup=dedup, **options)
    return str((await cluster.send(request)).json()["id"])


class Delivery:
    """A job that this worker holds.

    `outcome` is the `result` of an ack, or the `error` and `final` of a nack. Older nodes ignore
    these fields.
    """

    def __init__(self, cluster: Cluster, queue: str, taken: dict[str, Any], lease: float) -> None:
        self.cluster = cluster
        self.id: str = taken["id"]
        self.data: dict[str, Any] = taken["message"]
        self.count: int = taken["deliveries"]
        self.attempts: int | None = taken.get("attempts")
        self.group: str | None = taken.get("group")
        self.schedule: str | None = taken.get("schedule")
        self.scheduled_at = parse_time(taken.get("scheduled_at"))
        self.subject = f"job {self.id} of the queue {queue!r}"
        self.is_committed = False
        self._queue = queue
        self._receipt = {"receipt": taken["receipt"]}
        self._has_backoff = taken.get("backoff") is not None
        self._visibility = lease
        self.lease = Lease(cluster, self.subject, self._extension({}), lease)
        if time_limit := taken.get("time_limit"):
            self.lease.limit(time_limit)

    def _extension(self, fields: Mapping[str, object]) -> Request:
        body = {**self._receipt, **fields}
        return build_request("queue.extend", self._queue, body, visibility=self._visibility)

    async def report_progress(self, value: object) -> None:
        self.lease.check()
        retry = RetryState(self.cluster, min(self.cluster.timeout, self.lease.remaining))
        try:
            answer = await self.cluster.send(self._extension({"progress": value}), retry)
        except (Unavailable, OutcomeUnknown) as error:
            log.warning("The progress of %s may not be stored: %s", self.subject, error)
        else:
            if not answer.is_error(409):
                answer.check()
            elif not self.lease.is_ending:
                self.lease.lose(f"{answer.node} refused to renew it")
        self.lease.check()

    async def commit(self, operations: list[Operation], outcome: Mapping[str, object]) -> list[Any]:
        acknowledgement = operation("queue.ack", self._queue, {**self._receipt, **outcome})
        self.lease.is_ending = True
        try:
            answers = await self.lease.commit(acknowledgement, operations)
        except ParleyError as error:
            # The result may make the batch too deep or too large.
            if not outcome or error.status not in (400, 413) or not error.answer:
                raise
            return await self.commit(operations, {})
        finally:
            self.lease.is_ending = False
        self.is_committed = True
        self.lease.end()
        return answers

    async def acknowledge(self, outcome: Mapping[str, object]) -> None:
        if not await self._settle("queue.ack", outcome):
            log.warning("The lease of %s expired too early; the job may run again.", self.subject)

    async def fail(self, outcome: Mapping[str, object]) -> None:
        # An explicit delay would override the job's own backoff.
        delay = None if self._has_backoff else min(60, 2 ** (self.count - 1))
        await self._settle("queue.nack", outcome, delay)

    async def requeue(self) -> None:
        await self._settle("queue.nack", {}, delay=0)

    async def refund(self) -> None:
        """Requeues the job without using up an attempt, because it has not failed."""
        await self._settle("queue.nack", {}, delay=0, refund=True)

    async def _settle(
        self,
        operation_id: str,
        outcome: Mapping[str, object],
        delay: float | None = None,
        refund: bool | None = None,
    ) -> bool:
        """Returns False if the job is known to have been lost."""
        self.lease.is_ending = True
        retry = RetryState(self.cluster)
        try:
            body = {**self._receipt, **outcome}
            request = build_request(operation_id, self._queue, body, delay=delay, refund=refund)
            answer = await self.cluster.send(request, retry)
            # Older nodes do not support `refund`, and a result may be nested too deeply.
            if (refund or outcome) and answer.is_error(400, 413):
                request = build_request(operation_id, self._queue, self._receipt, delay=delay)
                answer = await self.cluster.send(request, retry)
            if answer.is_error(409):
                return retry.in_doubt_since is not None
            answer.check()
        except ParleyError as error:
            log.warning(
                "%s failed for %s, so it may run again: %s", operation_id, self.subject, error
            )
        finally:
            self.lease.end()
        return True


class Worker:
    def __init__(
        self, cluster: Cluster, queue: str, concurrency: int, lease: Duration, grace: Duration
    ) -> None:
        lease, grace = seconds(lease), seconds(grace)
        if concurrency < 1 or not grace >= 0:
            raise ValueError("concurrency must be at least 1, and grace must not be negative.")
        self._cluster = cluster
        self._queue = queue
        self._lease = lease
        self._grace = grace
        self._stopping = asyncio.Event()
        #: Set while no job is held, or once the grace period is cut short.
        self._may_end = asyncio.Event()
        self._may_end.set()
        self._held: set[Delivery] = set()
        self._waits: set[asyncio.Timeout] = set()
        self._failure: Exception | None = None
        self._interrupts = 0

    def stop(self) -> None:
        """Stops receiving jobs. Safe on any thread and in signal handlers."""
        self._cluster.call_soon(self._stop)

    def on_signal(self, number: int) -> None:
        """Stops the worker. A second SIGINT ends the grace period."""
        self._interrupts += number == signal.SIGINT
        self.stop()
        if self._interrupts > 1:
            self._cluster.call_soon(self._may_end.set)

    def _stop(self) -> None:
        if not self._stopping.is_set():
            self._stopping.set()
            for wait in self._waits:
                wait.reschedule(0)

    async def supervise(self) -> None:
        """Returns once the worker has stopped and its jobs are finished or requeued."""
        await self._stopping.wait()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._grace):
                await self._may_end.wait()
        await self.abort()
        if self._failure:
            raise self._failure

    async def abort(self) -> None:
        """Stops immediately and requeues the unfinished jobs."""
        self._stop()
        held, self._held = self._held, set()
        refunds = []
        for delivery in held:
            if not delivery.is_committed:
                delivery.lease.lose("the worker has stopped")
                refunds.append(self._cluster.spawn(delivery.refund()))
        if refunds:
            await asyncio.wait(refunds, timeout=_FINAL_NACK_SECONDS)

    async def take(self) -> Delivery | None:
        """Returns the next job, or None when the worker stops."""
        while not self._stopping.is_set():
            try:
                answer = await self._receive()
                if (
                    answer
                    and not answer.is_error(404)
                    and (delivery := await self._start_delivery(answer))
                ):
                    return delivery
            except Exception as error:
                if isinstance(error, Unavailable | OutcomeUnknown) and self._cluster.has_answered:
                    log.warning("The worker of %r is retrying: %s", self._queue, error)
                    await asyncio.sleep(1)
                else:
                    self._failure = self._failure or error
                    self._stop()
        return None

    async def _receive(self) -> Answer | None:
        request = build_request("queue.receive", self._queue, visibility=self._lease)
        # The first request does not wait: behind a proxy, a long poll may never show a node's
        # response.
        if self._cluster.has_answered:
            request.waits_until = time.monotonic() + MAX_WAIT
        request.accepts_invalid_json = True
        # If the response is lost, the job returns to the queue when its lease expires.
        request.is_mutation = False
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(None) as wait:
                self._waits.add(wait)
                try:
                    return await self._cluster.send(request)
                finally:
                    self._waits.discard(wait)
        return None

    async def _start_delivery(self, answer: Answer) -> Delivery | None:
        answer.check()
        try:
            delivery = Delivery(self._cluster, self._queue, answer.json(), self._lease)
        except (ParleyError, KeyError) as error:
            # It is redelivered when its lease expires, and eventually becomes a dead letter.
            log.error("A job of the queue %r cannot be decoded: %r", self._queue, error)
            await asyncio.sleep(0.1)
            return None
        self._held.add(delivery)
        self._may_end.clear()
        if await delivery.lease.start(answer.sent_at) and not self._stopping.is_set():
            return delivery
        await (delivery.refund() if self._stopping.is_set() else delivery.requeue())
        self._drop(delivery)
        return None

    async def finish(
        self, delivery: Delivery, error: BaseException | None, outcome: Mapping[str, object]
    ) -> None:
        """Settles a job whose handler has returned or raised `error`."""
        if delivery not in self._held:
            return
        # A handler that was told to stop may return with half of its work done.
        if error is None and delivery.lease.lost and not delivery.is_committed:
            error = delivery.lease.error()
            outcome = error_fields(error)
        if isinstance(error, LeaseLost):
            log.warning("The handler of %s stopped: %s", delivery.subject, error)
        elif error is not None:
            # An exception with `__len__` may be false, and `logging` would then ignore it.
            details = (type(error), error, error.__traceback__)
            log.error("The handler of %s failed.", delivery.subject, exc_info=details)
        if not delivery.is_committed:
            await (delivery.acknowledge(outcome) if error is None else delivery.fail(outcome))
        self._drop(delivery)

    def _drop(self, delivery: Delivery) -> None:
        self._held.discard(delivery)
        if not self._held:
            self._may_end.set()
