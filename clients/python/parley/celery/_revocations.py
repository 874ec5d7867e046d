"""Stores revocations in the cluster, because a task may wait longer than workers remember them."""

import hashlib
import time
from collections.abc import Mapping
from typing import Any

from kombu.exceptions import DecodeError
from kombu.serialization import loads
from kombu.utils.functional import maybe_list

from .._arguments import warn_once
from .._requests import Request
from .._values import set_request
from ._messages import MAX_DELAY, Message

#: A delayed task is delivered, and so checked, at least once in `MAX_DELAY`.
_LIFETIME = MAX_DELAY + 86_400
#: How long workers remember a revocation. A task that is sent later may use the ID again.
_MEMORY_SECONDS = 3 * 3_600
#: A task that has waited no longer than this needs no lookup, if its worker was already running.
_RECENT_SECONDS = 60
#: Covers the difference between clocks, and the start of the worker's control queue.
_MARGIN_SECONDS = 5


def store_requests(prefix: str, command: Message) -> list[Request]:
    """What to store for a control command that this process is about to broadcast."""
    try:
        # `setup_security` disables serializers, but this process has just encoded the command.
        body = loads(
            command["body"], command["content-type"], command["content-encoding"], force=True
        )
    except DecodeError:
        warn_once("Revocations are not stored, because this process cannot decode its commands.")
        return []
    if not isinstance(body, dict) or body.get("destination") or body.get("pattern"):
        return []
    keys = []
    if body.get("method") in ("revoke", "terminate"):
        keys = _keys(prefix, {"": body["arguments"].get("task_id")})
    elif body.get("method") == "revoke_by_stamped_headers":
        stamps = body["arguments"].get("headers")
        # The command line sends a list.
        if isinstance(stamps, list):
            stamps = dict(each.split("=")[:2] for each in stamps)
        keys = _keys(prefix, stamps or {})
    return [set_request(key, time.time(), _LIFETIME) for key in keys]


def keys_to_check(prefix: str, message: Message, consuming_since: float) -> list[str]:
    """Empty if the worker has received any revocation of this task as a broadcast."""
    headers, sent_at = message["headers"], message["sent_at"]
    known_since = max(consuming_since + _MARGIN_SECONDS, time.time() - _RECENT_SECONDS)
    if "task" not in headers or (sent_at > known_since and not headers.get("eta")):
        return []
    stamps = headers.get("stamps")
    return _keys(prefix, {**(stamps if isinstance(stamps, dict) else {}), "": headers.get("id")})


def is_revoked(message: Message, keys: list[str], stored: Mapping[str, Any]) -> bool:
    return any(message["sent_at"] < stored[key] + _MEMORY_SECONDS for key in keys if key in stored)


def _keys(prefix: str, stamps: Mapping[str, object]) -> list[str]:
    """The empty name stands for the task's ID. The digest keeps any value within a key's limits."""
    pairs = [(name, str(each)) for name in stamps for each in maybe_list(stamps[name]) or []]
    digests = [hashlib.blake2b(ascii(pair).encode(), digest_size=16) for pair in pairs]
    return [f"{prefix}celery-revoked-{digest.hexdigest()}" for digest in digests]
