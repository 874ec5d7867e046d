"""Reads the badges of many users, in as few bulks as the node allows."""

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

from ._bulks import MAX_OPERATIONS, attempt_together, take_bulk
from ._cluster import Cluster
from ._requests import Answer, Request, build_request
from ._retries import RetryState
from ._transport import Failure, Outcome


class BadgeRead(NamedTuple):
    user: str
    request: Request


def badge_reads(users: Iterable[str], prefix: str | None) -> list[BadgeRead]:
    """Runs on the caller's thread, because `users` may be a generator that calls the client."""
    if isinstance(users, str):
        raise TypeError("users must be a list of names, not one string.")
    reads = []
    for user in dict.fromkeys(users):
        request = build_request("user.badge", user, prefix=prefix)
        # A retry must not join the bulk of other calls, where an error would be less specific.
        request.is_shareable = False
        reads.append(BadgeRead(user, request))
    return reads


async def badge_counts(cluster: Cluster, reads: list[BadgeRead]) -> dict[str, int]:
    """Each bulk has its own timeout, so that it does not limit the number of users."""
    counts: dict[str, int] = {}
    waiting, limit = deque(reads), MAX_OPERATIONS
    while waiting:
        bulk, retry = take_bulk(waiting, limit), RetryState(cluster)
        outcomes = await attempt_together(cluster, [it.request for it in bulk], retry.deadline)
        refused: list[tuple[BadgeRead, Outcome]] = []
        for read, outcome in zip(bulk, outcomes, strict=True):
            if isinstance(outcome, Answer) and outcome.status == 200:
                counts[read.user] = outcome.json()["badge_count"]
            else:
                refused.append((read, outcome))
        # A node stops partway through an expensive bulk, so send little more than it serves.
        served = len(bulk) - len(refused)
        limit = min(2 * served, MAX_OPERATIONS) or limit
        # A single request waits out an outage or a rate limit, or gets the reason for the refusal.
        if refused and (not served or refused[0][1]):
            alone = refused[:1] if cluster.accepts_bulks else refused
            results = [_read_alone(cluster, retry.deadline, *each) for each in alone]
            for (read, _), result in zip(
                alone, await asyncio.gather(*results, return_exceptions=True), strict=True
            ):
                if isinstance(result, BaseException):
                    raise result
                counts[read.user] = result
        waiting.extendleft(read for read, _ in reversed(refused) if read.user not in counts)
    return {read.user: counts[read.user] for read in reads}


async def _read_alone(cluster: Cluster, deadline: float, read: BadgeRead, outcome: Outcome) -> int:
    retry = RetryState(cluster)
    retry.deadline = deadline
    failure = outcome if isinstance(outcome, Failure) else None
    return int((await cluster.resume(read.request, retry, failure)).json()["badge_count"])
