"""Converts between kombu's messages and jobs."""

import base64
import time
from datetime import UTC, datetime
from typing import Any

from kombu.utils import json

from .._queues import send_request
from .._requests import Parameter, Request

#: The longest wait of a job. A task that is due later is checked for a revocation, and sent again.
MAX_DELAY = 7 * 86_400
#: These headers come first in a job, because the console's lists show only its beginning.
_SUMMARY = {"task": "task", "args": "argsrepr", "kwargs": "kwargsrepr"}

#: In a job that the cluster delivers at its task's `eta`, and not before.
AT_ETA = "at_eta"

Message = dict[str, Any]


def seconds_until_due(message: Message) -> float:
    """From 0 to `MAX_DELAY`."""
    return round(min(max(_eta(message) - time.time(), 0), MAX_DELAY), 3)


def next_delivery(message: Message) -> tuple[datetime | None, dict[str, bool]]:
    """The `at` of the message's job, and fields for that job. A `delay` would slip by downtime."""
    eta, now = _eta(message), time.time()
    if eta <= now:
        return None, {}
    at = min(eta, now + MAX_DELAY)
    return datetime.fromtimestamp(at, UTC), {AT_ETA: True} if at == eta else {}


def _eta(message: Message) -> float:
    """0 if there is none. An invalid time is left for the worker to report."""
    if not (eta := message["headers"].get("eta")):
        return 0
    try:
        due = datetime.fromisoformat(eta)
    except (TypeError, ValueError):
        return 0
    # Celery, too, takes a time without a zone to be UTC.
    return due.replace(tzinfo=due.tzinfo or UTC).timestamp()


def job_request(queue: str, message: Message, key: str, **options: Parameter) -> Request:
    """Sends the message, once for each `key`."""
    headers = dict(message["headers"])
    summary = {name: headers.pop(header) for name, header in _SUMMARY.items() if header in headers}
    rest = {**message, "headers": headers, "sent_at": round(time.time(), 3)}
    if not isinstance(message["body"], str):
        rest["base64"] = base64.b64encode(rest.pop("body")).decode()
    options["at"], fields = next_delivery(message)
    try:
        return send_request(queue, summary | rest | fields, key, options)
    except (TypeError, ValueError):
        # A header may hold a value that only kombu's JSON can represent, such as a UUID, or the
        # surrogates of a file name that is not UTF-8.
        shown = {name: str(summary[name]).encode(errors="replace").decode() for name in summary}
        encoded = json.dumps({**rest, "headers": message["headers"]})
        return send_request(queue, shown | {"encoded": encoded} | fields, key, options)


def parse_job(job: dict[str, Any], receipt: str, is_redelivered: bool) -> Message:
    """Raises `KeyError`, `TypeError` or `ValueError` if the job is not a message."""
    message: Message = json.loads(job["encoded"]) if "encoded" in job else dict(job)
    summary = {header: job[name] for name, header in _SUMMARY.items() if name in job}
    properties = message["properties"]
    delivery_info = {**properties["delivery_info"], "redelivered": is_redelivered}
    message["headers"] = {**summary, **message["headers"]}
    message["properties"] = {**properties, "delivery_info": delivery_info, "delivery_tag": receipt}
    message["properties"].pop("body_encoding", None)
    message["body"] = (
        base64.b64decode(message["base64"]) if "base64" in message else message["body"]
    )
    message["sent_at"] = float(message["sent_at"])
    return message
