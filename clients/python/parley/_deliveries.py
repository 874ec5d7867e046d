"""A job that a worker holds, and the request that settles it."""

import functools
from collections.abc import Mapping
from typing import Any

from ._arguments import log
from ._bulks import Outcome
from ._cluster import Cluster
from ._errors import OutcomeUnknown, ParleyError, Unavailable
from ._jobs import parse_time
from ._leases import Lease
from ._requests import Operation, build_request, operation
from ._retries import RetryState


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
        #: The request that ends this delivery has been created.
        self.is_settling = False
        self.queue = queue
        self.receipt = {"receipt": taken["receipt"]}
        self._has_backoff = taken.get("backoff") is not None
        self._extension = functools.partial(build_request, "queue.extend", queue, visibility=lease)
        renewal = functools.partial(self._extension, self.receipt)
        self.lease = Lease(cluster, self.subject, renewal, lease)
        if time_limit := taken.get("time_limit"):
            self.lease.limit(time_limit)

    async def report_progress(self, value: object) -> None:
        self.lease.check()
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

    def acknowledgement(self, outcome: Mapping[str, object]) -> "Settlement":
        return Settlement(self, "queue.ack", outcome)

    def failure(self, outcome: Mapping[str, object]) -> "Settlement":
        # An explicit delay would override the job's own backoff.
        delay = None if self._has_backoff else min(60, 2 ** (self.count - 1))
        return Settlement(self, "queue.nack", outcome, delay)

    def requeue(self) -> "Settlement":
        return Settlement(self, "queue.nack", {}, delay=0)

    def refund(self) -> "Settlement":
        """Requeues the job without using up an attempt, because it has not failed."""
        return Settlement(self, "queue.nack", {}, delay=0, refund=True)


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
        body = {**delivery.receipt, **outcome}
        self.delivery = delivery
        self.request = build_request(operation_id, delivery.queue, body, delay=delay, refund=refund)
        self._operation_id = operation_id
        self._delay = delay
        self._is_plain = not refund and not outcome

    async def complete(self, first_attempt: Outcome = None) -> None:
        """Ends the lease, whatever happens. A failure is logged."""
        delivery, operation_id = self.delivery, self._operation_id
        cluster, subject = delivery.cluster, delivery.subject
        retry = RetryState(cluster)
        try:
            answer = await cluster.resume(self.request, retry, first_attempt)
            # Older nodes do not support `refund`, and a result may be nested too deeply.
            if not self._is_plain and answer.is_error(400, 413):
                plain = build_request(
                    operation_id, delivery.queue, delivery.receipt, delay=self._delay
                )
                answer = await cluster.send(plain, retry)
            if not answer.is_error(409):
                answer.check()
            elif operation_id == "queue.ack" and not retry.in_doubt_since:
                log.warning("The lease of %s expired too early; the job may run again.", subject)
        except ParleyError as error:
            log.warning("%s failed for %s, so it may run again: %s", operation_id, subject, error)
        finally:
            delivery.lease.end()
