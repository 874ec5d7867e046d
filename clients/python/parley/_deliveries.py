"""A job that a worker holds, and the request that settles it."""

import asyncio
import math
import time
from collections.abc import Callable, Mapping
from typing import Any

from ._arguments import log
from ._cluster import Cluster
from ._errors import Full, LeaseLost, OutcomeUnknown, ParleyError, Unavailable
from ._headroom import JobContext, current_job
from ._jobs import parse_time
from ._leases import Lease
from ._outcomes import DROPPED_RESULT
from ._requests import Answer, Operation, Request, ack_request, build_request, operation
from ._retries import RetryState
from ._transport import Outcome


class Delivery(JobContext):
    """A job that this worker holds.

    `outcome` has the further fields of an ack or a nack. Older nodes ignore them.
    """

    def __init__(self, cluster: Cluster, queue: str, taken: dict[str, Any], lease: float) -> None:
        self.cluster = cluster
        self.queue = queue
        self.id: str = taken["id"]
        self.data: dict[str, Any] = taken["message"]
        self.count: int = taken["deliveries"]
        self.attempts: int | None = taken.get("attempts")
        self.group: str | None = taken.get("group")
        self.key: str | None = taken.get("key")
        self.schedule: str | None = taken.get("schedule")
        self.scheduled_at = parse_time(taken.get("scheduled_at"))
        self.subject = f"job {self.id} of the queue {queue!r}"
        self.is_committed = False
        #: The request that ends this delivery has been created.
        self.is_settling = False
        self.receipt = {"receipt": taken["receipt"]}
        self.ack_token = taken.get("ack_token", "")
        self._renewal_body = renewal_body = self.receipt.copy()
        number = str(taken["receipt"]).rpartition("-")[2]
        #: Greater than that of every earlier delivery; 0 if the receipt does not show it.
        self.number = int(number) if number.isdecimal() else 0
        self._has_backoff = taken.get("backoff") is not None

        # Not a method: the lease would then form a cycle with this object.
        def extension(body: object = renewal_body) -> Request:
            return build_request("queue.extend", queue, body, visibility=lease)

        self._extension = extension
        self.lease = Lease(cluster, self.subject, extension, lease)
        #: The cluster takes the job back, unless a renewal confirms that it has arrived.
        self.is_provisional = bool(taken.get("provisional"))
        self.is_confirming = False
        self.is_started = False
        #: When its handler should have ended: at the time limit, or when the lease was lost.
        self.overdue_at = math.inf
        self.is_reported_as_hung = False
        self._time_limit: float | None = taken.get("time_limit")

    def start_time_limit(self) -> None:
        if self._time_limit:
            if not self.lease.is_ended:
                self.lease.limit(self._time_limit)
            self.overdue_at = min(self.overdue_at, time.monotonic() + self._time_limit)

    def check_wait(self, refusal: ParleyError) -> None:
        if self.lease.lost and not self.is_committed:
            raise self.lease.error()
        super().check_wait(refusal)

    def _pause_time_limit(self) -> None:
        if not self._time_limit:
            return
        self._time_limit, self.overdue_at = self.overdue_at - time.monotonic(), math.inf
        self.lease.remove_limit()
        # From now on, only this worker knows how much of the time limit is left.
        self._renewal_body["blocked"] = True
        self.cluster.spawn(self._renew_now())

    _resume_time_limit = start_time_limit

    async def _renew_now(self) -> bool:
        return await self.lease.start(-math.inf)

    async def report_progress(self, value: object) -> None:
        self.lease.check()
        # A report cuts the lease off at the time limit as the cluster counts it.
        if "blocked" in self._renewal_body and (not await self._renew_now() or self._waits):
            return
        retry = RetryState(self.cluster, min(self.cluster.timeout, self.lease.remaining))
        try:
            request = self._extension({**self.receipt, "progress": value})
            answer = await self.cluster.send(request, retry)
        except (Unavailable, OutcomeUnknown) as error:
            log.warning("The progress of %s may not be stored: %s", self.subject, error)
        else:
            if not answer.is_error(409):
                answer.check()
            elif not self.lease.is_ending:
                self.lease.lose(f"{answer.node} refused to renew it")
        self.lease.check()

    async def commit(self, operations: list[Operation], outcome: Mapping[str, object]) -> list[Any]:
        acknowledgement = operation("queue.ack", self.queue, {**self.receipt, **outcome})
        # The handler may have passed the job to a thread of its own.
        current_job.set(self)
        self.lease.is_ending = True
        try:
            answers = await self.lease.commit(acknowledgement, operations)
        except ParleyError as error:
            # The result may make the batch too deep or too large.
            if "result" not in outcome or error.status not in (400, 413) or not error.answer:
                raise
            return await self.commit(operations, DROPPED_RESULT)
        finally:
            self.lease.is_ending = False
        self.is_committed = True
        self.lease.end()
        return answers

    def acknowledgement(self, outcome: Mapping[str, object]) -> "Settlement":
        return Settlement(self, "queue.ack", outcome)

    def failure(self, outcome: Mapping[str, object]) -> "Settlement":
        # An explicit delay would override the job's own backoff.
        delay = None if self._has_backoff else min(60, 2 ** (self.count - 1))
        return Settlement(self, "queue.nack", outcome, delay)

    def refund(self, delay: float = 0) -> "Settlement":
        """Requeues the job without using up an attempt, because it has not failed."""
        return Settlement(self, "queue.nack", {}, delay=delay, refund=True)


class Settlement:
    """An ack or a nack."""

    def __init__(
        self,
        delivery: Delivery,
        operation_id: str,
        outcome: Mapping[str, object],
        delay: float | None = None,
        refund: bool | None = None,
    ) -> None:
        delivery.is_settling = delivery.lease.is_ending = True
        self.delivery = delivery
        #: While this returns true, the request is retried even beyond the client's timeout.
        self.retries_while: Callable[[], bool] | None = None
        if operation_id == "queue.ack" and not outcome:
            self.request = ack_request(delivery.queue, delivery.receipt["receipt"])
        else:
            body, queue = {**delivery.receipt, **outcome}, delivery.queue
            self.request = build_request(operation_id, queue, body, delay=delay, refund=refund)
        self.request.job = delivery if "result" in outcome else None
        self._operation_id = operation_id
        self._delay = delay
        self._is_plain = not refund and not outcome
        self._plain_fields = DROPPED_RESULT if "result" in outcome else {}

    async def complete(self, first_attempt: Outcome = None) -> None:
        """Ends the lease, whatever happens. A failure is logged."""
        delivery, operation_id = self.delivery, self._operation_id
        cluster, subject = delivery.cluster, delivery.subject
        has_result = bool(self.request.job)
        try:
            answer, retry = await self._send(first_attempt)
            # Older nodes do not support `refund`, and a result may be nested too deeply.
            if not self._is_plain and answer.is_error(400, 413):
                body = {**delivery.receipt, **self._plain_fields}
                plain = build_request(operation_id, delivery.queue, body, delay=self._delay)
                answer = await cluster.send(plain, retry)
            if not answer.is_error(409):
                answer.check()
            elif operation_id == "queue.ack" and not retry.in_doubt_since:
                log.warning("The lease of %s expired too early; the job may run again.", subject)
        except ParleyError as error:
            log.warning("%s failed for %s, so it may run again: %s", operation_id, subject, error)
            if has_result and (delivery.is_released or isinstance(error, Full | LeaseLost)):
                await delivery.refund().complete()
        finally:
            delivery.lease.end()

    async def _send(self, outcome: Outcome) -> tuple[Answer, RetryState]:
        cluster = self.delivery.cluster
        while True:
            retry = RetryState(cluster)
            try:
                return await cluster.resume(self.request, retry, outcome), retry
            except (Unavailable, OutcomeUnknown):
                if not self.retries_while or not self.retries_while():
                    raise
            outcome = None
            await asyncio.sleep(0.1)
