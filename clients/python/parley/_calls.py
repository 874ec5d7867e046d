"""Calls to any route by operation ID, and batches."""

import contextlib
import os
import re
import time
from collections.abc import Iterable
from typing import Any

from ._requests import MAX_SHARED_BYTES, Answer, Operation, Parameter, Request, build_request
from ._retries import RetryState
from ._routes import ROUTES
from ._slots import idempotency_key
from ._transport import Sender

#: The operations that take a lock or jobs. They go alone, so that canceling them closes their
#: connection, upon which the node revokes the grant.
_GRANT = re.compile(r"POST /lock/|POST /queue/[^?]*/receive|GET ", re.IGNORECASE)


def new_key() -> str:
    """A unique key for one message, with which its queue or room deduplicates retries."""
    return os.urandom(16).hex()


async def call(
    cluster: Sender,
    operation_id: str,
    name: str | None,
    body: object,
    parameters: dict[str, Parameter],
) -> Any:
    request = build_request(operation_id, name, body, **parameters)
    wait = _take_wait(request)
    # A node ignores the key of a signal, so a retry could deliver it twice.
    takes_key = ROUTES[operation_id].takes_key and not operation_id.endswith(".signal")
    needs_key = takes_key and "Idempotency-Key" not in request.headers
    retry = RetryState(cluster)
    with contextlib.ExitStack() as stack:
        if needs_key and not wait:
            request.headers["Idempotency-Key"] = stack.enter_context(idempotency_key())
        if not request.is_mutation or "Idempotency-Key" in request.headers:
            answer: Answer | None = await cluster.send(request, retry)
        else:
            answer = await cluster.send_once(request, retry)
    if not answer:
        raise retry.error()
    answer.check()
    return answer.json() if answer.is_json else answer.body


def _take_wait(request: Request) -> float:
    """Converts the `wait` parameter to a deadline, so that it is added to the timeout."""
    text = request.query.pop("wait", None) or request.query.pop("timeout", None)
    # With `index` and without `wait`, a node waits for a minute.
    wait = float(text or (60 if "index" in request.query else 0))
    if not wait >= 0:
        raise ValueError(f"wait must be a number of seconds, not {text}.")
    if wait or "index" in request.query:
        request.waits_until = time.monotonic() + wait
    return wait


async def batch(cluster: Sender, operations: Iterable[Operation]) -> list[Any]:
    steps = [vars(operation) for operation in operations]
    if not steps:
        return []
    with idempotency_key() as key:
        request = build_request("batch", None, {"operations": steps}, idempotency_key=key)
        has_grant = any(_GRANT.match(f"{step['method']} {step['path']}") for step in steps)
        is_small = len(request.body) <= MAX_SHARED_BYTES
        request.is_shareable = ROUTES["batch"].is_shareable and is_small and not has_grant
        return list((await cluster.send(request)).json()["answers"])
