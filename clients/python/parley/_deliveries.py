"""A job that a worker holds, and the request that settles it."""

import asyncio
import math
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from ._arguments import log
from ._cluster import Cluster
from ._errors import Full, LeaseLost, OutcomeUnknown, ParleyError, Unavailable
from ._grants import Grants
from ._headroom import JobContext, current_job
from ._jobs import parse_time
from ._leases import UNSTORABLE_RESULT, Lease
from ._outcomes import DROPPED_RESULT
from ._requests import Answer, Operation, Request, build_request, operation
from ._retries import RetryState
from ._transport import Outcome

#: The fields that a node leaves out unless the job has them.
_OPTIONAL: dict[str, Any] = dict.fromkeys(
    ["group", "key", "schedule", "scheduled_at", "time_limit", "traceparent"]
) | {"ack_token": "", "provisional": False}


@dataclass(slots=True)
class _Claim:
    """What a lease needs to know. If it referred to its delivery, they would form a cycle."""

    queue: str
    id: str
    receipt: dict[str, str]
    seconds: float
    #: The job has waited for room, so only this worker knows how much of its time limit is left.
    is_blocked: bool = False

    def __str__(self) -> str:
        return f"job {self.id} of the queue {self.queue!r}"

    def extension(self, **fields: object) -> Request:
        body = {**self.receipt, **fields}
        return build_request(
            "queue.extend", self.queue, body, visibility=self.seconds, shorten=False
        )

    def renewal(self) -> Request:
        return self.extension(blocked=True) if self.is_blocked else self.extension()


class Delivery(JobContext):
    """A job that this worker holds.

    `outcome` has the further fields of an ack or a nack.
    """

    cluster: Cluster
    is_started = is_committed = is_reported_as_hung = False
    #: It waits for the renewal that begins its lease.
    is_confirming = False
    #: The request that ends this delivery has been created.
    is_settling = False
    #: When its handler should have ended: at the time limit, or when the lease was lost.
    overdue_at = math.inf

    def __init__(self, cluster: Cluster, queue: str, taken: dict[str, Any], lease: float) -> None:
        #: As the node has sent it, with None for the fields that the job lacks.
        self.fields = fields = _OPTIONAL | taken
        self.cluster = cluster
        self.queue = queue
        self.id: str = fields["id"]
        self.data: dict[str, Any] = fields["message"]
        self.count: int = fields["deliveries"]
        self.attempts: int = fields["attempts"]
        self.scheduled_at = fields["scheduled_at"] and parse_time(fields["scheduled_at"])
        self.receipt = {"receipt": fields["receipt"]}
        self.ack_token = fields["ack_token"]
        #: The cluster takes the job back, unless a renewal confirms that it has arrived.
        self.is_provisional: bool = fields["provisional"]
        #: In seconds. After a wait for room, it is what was left then.
        self.time_limit: float | None = fields["time_limit"]
        self._claim = claim = _Claim(queue, self.id, self.receipt, lease)
        self.lease = Lease(cluster, claim, claim.renewal, lease)

    @property
    def subject(self) -> str:  # type: ignore[override]
        return str(self._claim)

    @property
    def number(self) -> int:
        """Greater than that of every earlier delivery; 0 if the receipt does not show it."""
        number = str(self.receipt["receipt"]).rpartition("-")[2]
        return int(number) if number.isdecimal() else 0

    def renewal(self) -> Request:
        return self._claim.renewal()

    def start_time_limit(self) -> None:
        if self.time_limit:
            if not self.lease.is_ended:
                self.lease.limit(self.time_limit)
            self.overdue_at = min(self.overdue_at, time.monotonic() + self.time_limit)

    def check_wait(self, refusal: ParleyError) -> None:
        if self.lease.lost and not self.is_committed:
            raise self.lease.error()
        super().check_wait(refusal)

    def _pause_time_limit(self) -> None:
        if not self.time_limit:
            return
        self.time_limit, self.overdue_at = self.overdue_at - time.monotonic(), math.inf
        self.lease.remove_limit()
        self._claim.is_blocked = True
        self.cluster.spawn(self._renew_now())

    _resume_time_limit = start_time_limit

    async def _renew_now(self) -> bool:
        return await self.lease.start(-math.inf)

    async def report_progress(self, value: object) -> None:
        self.lease.check()
        # A report cuts the lease off at the time limit as the cluster counts it.
        if self._claim.is_blocked and (not await self._renew_now() or self._waits):
            return
        retry = RetryState(self.cluster, min(self.cluster.timeout, self.lease.remaining))
        try:
            request = self._claim.extension(progress=value)
            answer = await self.cluster.send(request, retry)
        except (Unavailable, OutcomeUnknown) as error:
            log.warning("The progress of %s may not be stored: %s", self.subject, error)
        else:
            if not answer.is_error(409):
                answer.check()
            elif not self.lease.is_ending:
                self.lease.lose(f"{answer.node} refused to renew it")
        self.lease.check()

    async def commit(
        self, operations: list[Operation], outcome: Mapping[str, object], grants: Grants
    ) -> list[Any]:
        acknowledgement = operation("queue.ack", self.queue, {**self.receipt, **outcome})
        # The handler may have passed the job to a thread of its own.
        current_job.set(self)
        self.lease.is_ending = True
        try:
            answers = await self.lease.commit(acknowledgement, operations, grants)
        except ParleyError as error:
            # The result may make the batch too deep or too large. A kept job then still fails.
            if "result" not in outcome or error.status not in (400, 413) or not error.answer:
                raise
            return await self.commit(operations, DROPPED_RESULT, grants)
        finally:
            self.lease.is_ending = False
        self.is_committed = True
        self.lease.end()
        return answers

    def acknowledgement(self, outcome: Mapping[str, object]) -> "Settlement":
        return Settlement(self, "queue.ack", outcome)

    def failure(self, outcome: Mapping[str, object]) -> "Settlement":
        return Settlement(self, "queue.nack", outcome)

    def refund(self, delay: float = 0) -> "Settlement":
        """Requeues the job without using up an attempt, because it has not failed."""
        return Settlement(self, "queue.nack", {}, delay=delay, refund=True)


def decode_deliveries(cluster: Cluster, queue: str, answer: Answer, lease: float) -> list[Delivery]:
    """A job that is left out is redelivered later, and eventually becomes a dead letter."""
    deliveries: list[Delivery] = []
    jobs: list[dict[str, Any]] = []
    try:
        jobs = answer.json().get("messages") or [answer.json()]
    except ParleyError as error:
        log.error("A job of the queue %r cannot be decoded: %r", queue, error)
    for job in jobs:
        try:
            deliveries.append(Delivery(cluster, queue, job, lease))
        except (KeyError, TypeError, ValueError) as error:
            log.error("A job of the queue %r cannot be decoded: %r", queue, error)
    return deliveries


class Settlement:
    """An ack or a nack."""

    #: While this returns true, the request is retried even beyond the client's timeout.
    retries_while: Callable[[], bool] | None = None
    #: The bytes that it adds to a bulk, apart from a few for the receipt and the path.
    size = 0
    _request: Request | None = None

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
        #: It is an ack with nothing but the receipt, so it can be part of a list of receipts.
        self.is_listable = operation_id == "queue.ack" and not outcome
        self._operation_id = operation_id
        self._outcome = outcome
        self._delay = delay
        self._refund = refund
        if not self.is_listable:
            self.size = len(self.request.body)

    @property
    def request(self) -> Request:
        """The request that settles this job alone. Most jobs never need it."""
        if not self._request:
            delivery, outcome = self.delivery, self._outcome
            body = {**delivery.receipt, **outcome}
            self._request = build_request(
                self._operation_id, delivery.queue, body, delay=self._delay, refund=self._refund
            )
            self._request.job = delivery if "result" in outcome else None
        return self._request

    async def complete(self, first_attempt: Outcome = None) -> None:
        """Ends the lease, whatever happens. A failure is logged."""
        delivery, operation_id = self.delivery, self._operation_id
        cluster, subject = delivery.cluster, delivery.subject
        has_result = "result" in self._outcome
        try:
            answer, retry = await self._send(first_attempt)
            # The result may be nested too deeply.
            if has_result and answer.is_error(400, 413):
                body = {**delivery.receipt, **DROPPED_RESULT}
                plain = build_request(operation_id, delivery.queue, body)
                answer = await cluster.send(plain, retry)
            if has_result and answer.is_error(UNSTORABLE_RESULT):
                log.error("The %s is a dead letter: %s", subject, answer.error())
            elif not answer.is_error(409):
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
