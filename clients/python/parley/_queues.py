"""Sends queue messages."""

import asyncio
import copy
from collections import deque
from collections.abc import Callable, Iterable, Mapping

from ._arguments import log
from ._bulks import MAX_BATCH_OPERATIONS, MAX_OPERATIONS, send_as_batch, take_bulk
from ._cluster import Cluster
from ._errors import ParleyError, interrupted_error
from ._many import Item, are_json, send_bulk, send_singly
from ._requests import Answer, Parameter, Request, request_from
from ._tracing import trace_headers

#: The defaults of `send`, as `send_options` gets them.
_NO_OPTIONS = (None, None, None, None, False, None, None, None, None, None, None)


class JobID(str):
    """The result of `send`."""

    #: No job was added, because of an earlier one with the same `dedup` or `key`. This is the ID
    #: of that job, which may have ended or been canceled since.
    duplicate = False
    #: The ID of the waiting job that `replace` has removed.
    replaced: str | None = None

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        """Whoever reads a pickled ID need not have this library."""
        return str, (str(self),)


def is_given(key: object) -> bool:
    """`dedup=is_retry and key` gives False for no key."""
    return key is not None and key is not False


def send_options(*values: Parameter) -> dict[str, Parameter]:
    """Names the options of `send`, and adds the caller's trace."""
    # Most sends have no options, and so need not look at each.
    if values == _NO_OPTIONS:
        return {**trace_headers()}
    delay, at, priority, key, replace, attempts, group, keep, time_limit, backoff, limit = values
    return {
        "delay": delay, "priority": priority, "attempts": attempts, "group": group,
        "keep": keep, "time_limit": time_limit, "backoff": backoff, "limit": limit, "at": at,
        "key": key if is_given(key) else None, "replace": replace or None, **trace_headers(),
    }  # fmt: skip


def send_request(
    queue: str, data: object, dedup: str | None, options: Mapping[str, Parameter]
) -> Request:
    if is_given(dedup):
        options = {**options, "dedup": dedup}
    return request_from("queue.send", queue, data, options)


def parse_id(answer: Answer) -> JobID:
    sent = answer.json()
    id = JobID(sent["id"])
    if sent.get("duplicate"):
        id.duplicate = True
    if replaced := sent.get("replaced"):
        id.replaced = replaced
    return id


def send_requests(
    queue: str,
    items: Iterable[object],
    convert: Callable[[object], object],
    options: Mapping[str, Parameter],
) -> list[Request]:
    """Encodes all items, so that none is sent if one is invalid."""
    if isinstance(items, Mapping | str | bytes):
        raise TypeError(f"items must be a list of jobs, not a {type(items).__name__}.")
    options = {**options, **trace_headers()}
    return [send_request(queue, convert(item), None, options) for item in items]


def _id_of(answer: Answer) -> str:
    return str(answer.json()["id"])


async def send_many(cluster: Cluster, requests: list[Request]) -> list[str]:
    """Sends one bulk at a time, which keeps the order. It stops after a bulk with a failure."""
    items = [Item(request, _id_of) for request in requests]
    waiting = deque(items)
    while waiting:
        bulk = take_bulk(
            waiting, MAX_BATCH_OPERATIONS if _needs_batch(requests) else MAX_OPERATIONS
        )
        try:
            await (_send_batch if _needs_batch(requests) else send_bulk)(cluster, bulk)
        except asyncio.CancelledError:
            if not cluster.is_closed:
                raise
            for item in bulk:
                item.result = item.result or interrupted_error()
        finally:
            cluster.slots.end(*[item.request for item in bulk])
        for item in bulk:
            if isinstance(item.result, ParleyError):
                error = copy.copy(item.result)
                error.results = [each.result for each in items]
                raise error
    ids = [str(item.result) for item in items]
    _check_order(ids, is_required=any("group" in request.query for request in requests))
    return ids


def _needs_batch(requests: list[Request]) -> bool:
    """In a bulk, a small job could overtake one that lacks room, and so fail the handler."""
    return bool(requests[0].job) and "group" in requests[0].query


def _check_order(ids: list[str], is_required: bool) -> None:
    """IDs are decimal numbers that count up, so they show if a retried job was overtaken."""
    if ids == sorted(ids, key=lambda id: (len(id), id)):
        return
    detail = "All jobs were sent, but not in order, because a size limit is almost reached."
    if is_required:
        error = ParleyError(detail)
        error.results = [*ids]
        raise error
    log.warning("%s", detail)


async def _send_batch(cluster: Cluster, items: list[Item[str]]) -> None:
    requests = [item.request for item in items]
    try:
        answers = await send_as_batch(cluster, requests) if are_json(items) else []
    except ParleyError as error:
        for item in items:
            item.result = error
        return
    if not answers:
        return await send_singly(cluster, items)
    for item, answer in zip(items, answers, strict=True):
        item.finish(answer)
