"""Removes the replies of the `rpc://` backend that nobody has fetched.

Jobs never expire. So before a worker sends a reply, it sets a timer: a delayed job that names the
reply queue. By the time any worker receives that job, all replies in the queue have expired.
"""

import asyncio
import functools
import re
import time
from typing import Any

from celery.backends.rpc import RPCBackend

from .._arguments import log
from .._attempts import LATE_SECONDS
from .._calls import batch
from .._errors import ParleyError
from .._grants import Grants
from .._queues import send_request
from .._requests import MAX_WAIT, build_request, operation
from ._messages import Message
from ._namespace import Namespace

_TIMERS = "celery-reply-timers"
_MAX_EXPIRES = 3_000 * 86_400
_RETRY_SECONDS = 5
#: kombu names a reply queue with a UUID of version 3 or 5.
is_reply_queue = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[35][0-9a-f-]{21}").fullmatch


def lifetime(app: Any) -> float:
    """0 unless the application has replies that expire."""
    return float(app.backend.expires or 0) if isinstance(app.backend, RPCBackend) else 0


def postpone_expiry(namespace: Namespace, queue: str, message: Message, app: Any) -> None:
    is_task = "reply_to" in message["properties"]
    if not is_task and 0 < (expires := lifetime(app)) < _MAX_EXPIRES:
        # A timer that lasts a tenth longer covers all replies of that tenth.
        _set_timer(namespace, queue, round(expires * 1.1, 3), time.time() // (expires / 10))


@functools.lru_cache(maxsize=1_024)
def _set_timer(namespace: Namespace, queue: str, delay: float, _period: float) -> None:
    timers = namespace.prefix + _TIMERS
    # Unlike `replace`, this also stops a worker that has just received the timer.
    namespace.request(build_request("queue.cancelByKey", timers, key=queue))
    timer = send_request(timers, {"queue": queue}, None, {"key": queue, "delay": delay})
    # A token for certain queues only may still send the reply.
    if not (answer := namespace.request(timer)).is_error(403):
        answer.check()


async def remove_expired(namespace: Namespace) -> None:
    """Runs until it is canceled."""
    cluster, timers = namespace.cluster, namespace.prefix + _TIMERS
    while True:
        request = build_request("queue.receive", timers)
        request.waits_until = time.monotonic() + MAX_WAIT
        try:
            with Grants(cluster, LATE_SECONDS) as grants:
                grants.watch(request)
                if not (answer := await cluster.send(request)).is_error(404):
                    timer = answer.json()
                    steps = [operation("queue.ack", timers, {"receipt": timer["receipt"]})]
                    if is_reply_queue(queue := str(timer["message"].get("queue"))):
                        steps.append(operation("queue.purge", namespace.prefix + queue))
                    await batch(cluster, steps)
        except ParleyError as error:
            if error.status == 403:
                return log.warning("Expired replies are not removed: %s", error)
            await asyncio.sleep(_RETRY_SECONDS)
