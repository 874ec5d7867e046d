"""A worker's exchange: one bulk that settles finished jobs, and then receives new ones.

Jobs that are simply done share one operation, a list of their receipts. That costs the leader and
this process a fraction of what an ack for each would.
"""

import time
from collections.abc import Sequence

from ._bulks import MAX_BYTES, attempt_together
from ._cluster import Cluster
from ._deliveries import Settlement
from ._grants import Grants
from ._http import Exchange
from ._requests import Answer, Request, build_request
from ._retries import RetryState
from ._transport import Failure, Outcome

#: The most jobs that a node delivers at once, and the most receipts in a list.
MAX_JOBS = 100
#: From a proxy that blocks the route. Nothing was done.
_REFUSALS = (403, 404, 405)
#: How long each job then gets an ack of its own.
_UNSUPPORTED_SECONDS = 60

#: The jobs that an exchange has not settled, each with the outcome of its first attempt.
Unsettled = dict[Settlement, Outcome]


def take_settlements(waiting: list[Settlement]) -> list[Settlement]:
    """Removes as many from the front as fit into one exchange, and at least one."""
    taken, size = waiting[:MAX_JOBS], 0
    for index, settlement in enumerate(taken):
        size += settlement.size
        if index and size > MAX_BYTES:
            del taken[index:]
            break
    del waiting[: len(taken)]
    return taken


def receive_request(queue: str, lease: float, count: int) -> Request:
    limit = count if count > 1 else None
    request = build_request("queue.receive", queue, visibility=lease, max=limit)
    request.accepts_invalid_json = True
    # If the response is lost, the jobs return to the queue when their leases expire.
    request.is_mutation = False
    return request


class JobExchange:
    """The requests of one exchange. It must end with `attempt` or `end`."""

    def __init__(
        self, cluster: Cluster, settlements: list[Settlement], receive: Request | None
    ) -> None:
        self.settlements = settlements
        self._cluster = cluster
        self._node = cluster.node
        self._receive = receive
        listed = [each for each in settlements if each.is_listable]
        if len(listed) < 2 or time.monotonic() < self._node.refuses_receipt_lists_until:
            listed = []
        self._listed = listed
        self._singles = [it for it in settlements if not it.is_listable] if listed else settlements
        self.requests = [each.request for each in self._singles]
        self.requests += [_list_request(listed)] if listed else []
        self._grants = Grants(cluster)
        if receive:
            self.requests.append(receive)
            # A bulk can only carry it with a key.
            receive.retry = "key"
            self._grants.watch(receive)
            self._grants.may_repeat(receive)

    async def attempt(self, begun: Exchange | None) -> tuple[Unsettled, Outcome]:
        """Makes or continues one attempt, and another if the leader's response is lost.

        The second result is the outcome of the receive.
        """
        cluster = self._cluster
        with self._grants as grants:
            retry, sent_at = RetryState(cluster), begun.sent_at if begun else time.monotonic()
            outcomes = await attempt_together(cluster, self.requests, retry.deadline, begun=begun)
            if self._receive and all(map(_is_lost_at_leader, outcomes)):
                outcomes = await self._repeat(outcomes, retry, sent_at)
            received = outcomes[-1] if self._receive else None
            grants.is_unanswered = isinstance(received, Failure)
            if self._listed:
                cluster.slots.end(self.requests[len(self._singles)])
            return self.unsettled(outcomes), received

    async def _repeat(
        self, failures: list[Outcome], retry: RetryState, sent_at: float
    ) -> list[Outcome]:
        """The leader may only be slow. If its jobs were given back, later ones would overtake."""
        failure = failures[-1]
        assert isinstance(failure, Failure)
        retry.record(failure.node, failure.error, is_mutation=True)
        repeated = await attempt_together(self._cluster, self.requests, retry.deadline, retry=retry)
        outcomes = failures.copy()
        for index, outcome in enumerate(repeated):
            # Anything else leaves the doubt.
            if isinstance(outcome, Answer) and (outcome.status == 200 or outcome.is_definite):
                # It may be the stored answer, whose leases began with the first attempt.
                outcome.sent_at = sent_at
                outcomes[index] = outcome
        return outcomes

    def end(self) -> None:
        """For an exchange of a caller's loop, whose requests all have their answers."""
        self._cluster.slots.end(*self.requests)
        self._grants.close()

    def unsettled(self, outcomes: Sequence[Outcome]) -> Unsettled:
        unsettled: Unsettled = {}
        if self._listed:
            outcome = outcomes[len(self._singles)]
            if isinstance(outcome, Answer) and outcome.status in _REFUSALS:
                self._node.refuses_receipt_lists_until = time.monotonic() + _UNSUPPORTED_SECONDS
            unsettled = _unacknowledged(self._listed, outcome)
        for settlement, outcome in zip(self._singles, outcomes, strict=False):
            if not isinstance(outcome, Answer) or outcome.status != 200:
                settlement.request.is_shareable = False
                unsettled[settlement] = outcome
        return unsettled


def _is_lost_at_leader(outcome: Outcome) -> bool:
    return isinstance(outcome, Failure) and outcome.error.is_at_leader and outcome.error.in_doubt


def _list_request(listed: list[Settlement]) -> Request:
    receipts = [each.delivery.receipt["receipt"] for each in listed]
    request = build_request("queue.ackMany", listed[0].delivery.queue, {"receipts": receipts})
    request.signature, request.job = "outcomes", None
    # A refusal is no reason to fail over.
    request.is_expected = lambda answer: answer.status in _REFUSALS
    return request


def _unacknowledged(listed: list[Settlement], outcome: Outcome) -> Unsettled:
    """These continue with an ack of their own, which also reports a stale receipt."""
    if not isinstance(outcome, Answer):
        return dict.fromkeys(listed, outcome)
    words = outcome.json().get("outcomes") if outcome.status == 200 else None
    if not isinstance(words, list) or len(words) != len(listed):
        return dict.fromkeys(listed)
    if words.count("acknowledged") == len(words):
        return {}
    return {each: None for each, word in zip(listed, words, strict=True) if word != "acknowledged"}
