"""A worker's exchange: one bulk that settles finished jobs, and then receives new ones.

Jobs that are simply done share one operation, a list of their receipts. That costs the leader and
this process a fraction of what an ack for each would.
"""

import time

from ._bulks import MAX_BYTES, attempt_together
from ._cluster import Cluster
from ._deliveries import Settlement
from ._requests import Answer, Request, build_request
from ._transport import Outcome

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


async def attempt_exchange(
    cluster: Cluster, settlements: list[Settlement], receive: Request | None
) -> tuple[Unsettled, Outcome]:
    """Makes one attempt. The second result is the outcome of `receive`."""
    now, node = time.monotonic(), cluster.node
    listed = [each for each in settlements if each.is_listable]
    if len(listed) < 2 or now < node.refuses_receipt_lists_until:
        listed = []
    singles = [each for each in settlements if not each.is_listable] if listed else settlements
    requests = [each.request for each in singles]
    requests += [_list_request(listed)] if listed else []
    requests += [receive] if receive else []
    outcomes = await attempt_together(cluster, requests, now + cluster.timeout)
    received = outcomes.pop() if receive else None
    unsettled: Unsettled = {}
    if listed:
        outcome = outcomes.pop()
        cluster.slots.end(requests[len(singles)])
        if isinstance(outcome, Answer) and outcome.status in _REFUSALS:
            node.refuses_receipt_lists_until = time.monotonic() + _UNSUPPORTED_SECONDS
        unsettled = _unacknowledged(listed, outcome)
    for settlement, outcome in zip(singles, outcomes, strict=True):
        if not isinstance(outcome, Answer) or outcome.status != 200:
            settlement.request.is_shareable = False
            unsettled[settlement] = outcome
    return unsettled, received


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
    return {each: None for each, word in zip(listed, words, strict=True) if word != "acknowledged"}
