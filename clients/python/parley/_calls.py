"""Calls to any route by operation ID, and batches."""

import contextlib
import os
import re
import time
from collections.abc import Iterable
from typing import Any

from ._grants import Grants
from ._requests import MAX_SHARED_BYTES, Answer, Operation, Parameter, Request, build_request
from ._retries import RetryState
from ._routes import ROUTES
from ._slots import idempotency_key
from ._transport import Sender

#: The operations that take a lock or jobs. They go alone, so that `Grants` can follow them.
_GRANT = re.compile(r"POST /lock/|POST /queue/[^?]*/receive|GET ", re.IGNORECASE)
_NAMED_OWNER = re.compile(rb"/lock/[^\"\s]*[?&]owner=[^&\"]")
_GRANT_IDS = ("lock.acquire", "queue.receive", "queue.take")


def new_key() -> str:
    """A unique key for one message, with which its queue or room deduplicates retries."""
    return os.urandom(16).hex()


async def call(
    cluster: Sender,
    operation_id: str,
    name: str | None,
    body: object,
    parameters: dict[str, Parameter],
    grants: Grants | None = None,
) -> Any:
    request = build_request(operation_id, name, body, **parameters)
    wait = _take_wait(request)
    # A node ignores the key of a signal, so a retry could deliver it twice.
    takes_key = ROUTES[operation_id].takes_key and not operation_id.endswith(".signal")
    needs_key = takes_key and "Idempotency-Key" not in request.headers
    retry = RetryState(cluster)
    with contextlib.ExitStack() as stack:
        if grants and _may_grant(operation_id, request):
            _watch(grants, request)
            if needs_key and not wait:
                request.headers["Idempotency-Key"] = grants.new_key()
                grants.repeatable = request if operation_id in _GRANT_IDS else None
        elif needs_key and not wait:
            request.headers["Idempotency-Key"] = stack.enter_context(idempotency_key())
        if not request.is_mutation or "Idempotency-Key" in request.headers:
            answer: Answer | None = await cluster.send(request, retry)
        else:
            answer = await cluster.send_once(request, retry)
    if not answer:
        raise retry.error()
    answer.check()
    return answer.json() if answer.is_json else answer.body


def _watch(grants: Grants, request: Request) -> None:
    grants.watch(request)
    targets = request.body if request.path in ("/batch", "/bulk") else request.target.encode()
    grants.has_named_owner = bool(_NAMED_OWNER.search(targets))


def _may_grant(operation_id: str, request: Request) -> bool:
    """With a key of their own, callers can still ask for what they were granted, so it stays."""
    if "Idempotency-Key" in request.headers:
        return False
    if operation_id in ("batch", "bulk"):
        return not re.search(rb'(?i)"idempotency[-_]key"', request.body)
    return operation_id in _GRANT_IDS and "ack" not in request.query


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


async def batch(
    cluster: Sender, operations: Iterable[Operation], grants: Grants | None = None
) -> list[Any]:
    steps = [vars(operation) for operation in operations]
    if not steps:
        return []
    request = build_request("batch", None, {"operations": steps})
    granting = [step for step in steps if _GRANT.match(f"{step['method']} {step['path']}")]
    is_small = len(request.body) <= MAX_SHARED_BYTES
    request.is_shareable = ROUTES["batch"].is_shareable and is_small and not granting
    with contextlib.ExitStack() as stack:
        if grants and granting:
            _watch(grants, request)
            key = grants.new_key()
            is_harmless = granting == steps and not any("ack=" in step["path"] for step in steps)
            grants.repeatable = request if is_harmless else None
        else:
            key = stack.enter_context(idempotency_key())
        request.headers["Idempotency-Key"] = key
        return list((await cluster.send(request)).json()["answers"])
