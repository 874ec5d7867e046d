"""Calls to any route by operation ID, and batches."""

import os
import re
import time
from collections.abc import Iterable
from typing import Any

from ._grants import Grants
from ._requests import JSON, MAX_SHARED_BYTES, Operation, Parameter, Request, build_request
from ._retries import RetryState
from ._routes import ROUTES
from ._transport import Sender

#: The operations that take a lock or jobs. They go alone, so that `Grants` can follow them.
_GRANT = re.compile(r"POST /lock/|POST /queue/[^?]*/receive|GET ", re.IGNORECASE)
_NAMED_OWNER = re.compile(rb"/lock/[^\"\s]*[?&]owner=[^&\"]")
_GRANT_IDS = ("lock.acquire", "queue.receive", "queue.take")
_KEY = "Idempotency-Key"


def new_key() -> str:
    """A unique key for one message, with which its room or queue deduplicates it."""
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
    if operation_id == "cache.get":
        # A value of bytes must come in JSON, as it would in a bulk.
        request.accept = JSON
    wait = _take_wait(request)
    # Only a request that does not wait can have its answer stored, and so be repeated.
    if request.retry == "attempt" and not wait and _KEY in ROUTES[operation_id].headers:
        request.retry = "key"
    if grants and _may_grant(operation_id, request):
        _watch(grants, request)
        if request.retry == "key" and operation_id in _GRANT_IDS:
            grants.may_repeat(request)
    retry = RetryState(cluster)
    retry.has_expiring_key = _KEY in request.headers
    # After a lost response, nothing here could find out what an attempt was granted.
    send = cluster.send_once if request.retry in ("attempt", "never") else cluster.send
    answer = await send(request, retry)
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
    if _KEY in request.headers:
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
    if grants and granting:
        _watch(grants, request)
        if granting == steps and not any("ack=" in step["path"] for step in steps):
            grants.may_repeat(request)
    return list((await cluster.send(request)).json()["answers"])
