"""Converts between kombu's messages and jobs."""

import base64
import time
import uuid
from datetime import UTC, datetime
from typing import Any

from kombu.utils import json

from .._deliveries import Delivery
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


def _scheduled_task(delivery: Delivery, queue: str, due: float) -> Message:
    """The message for a schedule's data, such as {"task": "add", "args": [1], "kwargs": {}}."""
    data: dict[str, Any] = {"args": [], "kwargs": {}, **delivery.data}
    task, args, kwargs = data.pop("task"), data.pop("args"), data.pop("kwargs")
    if data or (type(task), type(args), type(kwargs)) != (str, list, dict):
        raise ValueError("A schedule's data must have a task, and may have args and kwargs.")
    # Each run has an ID of its own, which a redelivery keeps.
    id = str(uuid.uuid5(uuid.NAMESPACE_URL, f"parley:{delivery.queue}/{delivery.id}/{due}"))
    route = {"exchange": "", "routing_key": queue}
    return {
        "body": json.dumps([args, kwargs, {}]),
        "content-type": "application/json",
        "content-encoding": "utf-8",
        "headers": {"task": task, "id": id, "argsrepr": repr(args), "kwargsrepr": repr(kwargs)},
        "properties": {"correlation_id": id, "delivery_info": route},
        "sent_at": due,
    }


def parse_job(delivery: Delivery, prefix: str) -> Message:
    """Raises `KeyError`, `TypeError` or `ValueError` if the job is not a message."""
    job, receipt, is_redelivered = delivery.data, delivery.receipt["receipt"], delivery.count > 1
    if delivery.scheduled_at and "properties" not in job and "encoded" not in job:
        queue = delivery.queue.removeprefix(prefix)
        job = _scheduled_task(delivery, queue, delivery.scheduled_at.timestamp())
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
