"""Sends the many changes of one call in bulks, and retries them together."""

from collections import deque
from collections.abc import Callable
from typing import Generic, TypeVar

from ._bulks import attempt_together, take_bulk
from ._cluster import Cluster
from ._errors import ParleyError
from ._headroom import NoRoom
from ._requests import Answer, Request
from ._retries import RetryState
from ._transport import Outcome

T = TypeVar("T")


class Item(Generic[T]):
    """One change. `parse` turns its response into a result other than None, or raises."""

    def __init__(self, request: Request, parse: Callable[[Answer], T]) -> None:
        self.request = request
        self.result: T | ParleyError | None = None
        #: None until an attempt has failed.
        self.retry: RetryState | None = None
        self._parse = parse

    def finish(self, answer: Answer) -> None:
        try:
            if self.retry:
                self.retry.check_refusal(self.request, answer)
            self.result = self._parse(answer)
        except ParleyError as error:
            self.result = error


async def send_all(
    cluster: Cluster, requests: list[Request], parse: Callable[[Answer], T]
) -> list[T]:
    """Sends one bulk at a time, each with the whole timeout. It raises the first failure."""
    waiting, results = deque(Item(request, parse) for request in requests), list[T]()
    while waiting:
        bulk = take_bulk(waiting)
        try:
            await send_bulk(cluster, bulk)
        finally:
            cluster.slots.end(*[item.request for item in bulk])
        for item in bulk:
            if isinstance(item.result, ParleyError):
                raise item.result
            if item.result is not None:
                results.append(item.result)
    return results


def are_json(items: list[Item[T]]) -> bool:
    """A body of unknown type need not be, and could break a bulk or batch."""
    return all(item.request.content_type or item.request.method == "DELETE" for item in items)


async def send_bulk(cluster: Cluster, items: list[Item[T]]) -> None:
    """Retries within one timeout. An item is left without a result only if another has failed."""
    # The items share their attempts, but each one has its own record of what is in doubt.
    shared = RetryState(cluster)
    try:
        while pending := [item for item in items if item.result is None]:
            await shared.wait_for_attempt()
            if not are_json(pending):
                return await send_singly(cluster, pending)
            requests = [item.request for item in pending]
            outcomes = await attempt_together(cluster, requests, shared.deadline, retry=shared)
            for item in pending:
                # The first attempts may turn out to have had no position.
                if item.retry and not shared.in_doubt_since:
                    item.retry.in_doubt_since = None
            if not _record(cluster, shared, pending, outcomes):
                return await send_singly(cluster, [it for it in pending if it.result is None])
    except ParleyError as error:
        for item in items:
            if item.result is None:
                item.result = item.retry.error() if item.retry else error


def _record(
    cluster: Cluster, shared: RetryState, items: list[Item[T]], outcomes: list[Outcome]
) -> bool:
    """Returns False if some items must be sent alone."""
    failures, has_room = [], True
    for item, outcome in zip(items, outcomes, strict=True):
        if isinstance(outcome, Answer):
            item.finish(outcome)
        elif outcome and isinstance(outcome.error, NoRoom):
            has_room = False
        elif outcome:
            item.retry = item.retry or RetryState(cluster)
            item.retry.record(outcome.node, outcome.error, is_mutation=True)
            failures.append(outcome)
    if failures:
        node, error = max(failures, key=lambda failure: failure.error.in_doubt)
        shared.record(node, error, is_mutation=True)
    return has_room and None not in outcomes


async def send_singly(cluster: Cluster, items: list[Item[T]]) -> None:
    for item in items:
        item.request.is_shareable = False
        if item.retry:
            item.retry.restart()
        try:
            item.finish(await cluster.send(item.request, item.retry))
        except ParleyError as error:
            item.result = error
        if isinstance(item.result, ParleyError):
            break
    # The others are not sent now, but an earlier attempt may have reached a node.
    for item in items:
        if item.result is None and item.retry and item.retry.in_doubt_since:
            item.result = item.retry.error()
