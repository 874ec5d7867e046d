"""Measures how long a task has waited for room, and extends its time limits by that much.

The prefork pool enforces them in the main process, so its children report through shared memory.
A forked child inherits that memory, and a spawned one gets a descriptor for it.
"""

import functools
import hashlib
import mmap
import os
import struct
import sys
import tempfile
import time
import weakref
from collections.abc import Callable
from typing import Any

from billiard import reduction  # type: ignore[import-untyped]
from celery.utils.log import current_process_index

from .._errors import Full, ParleyError
from .._headroom import JobContext

#: In the properties of a received message, which Celery passes on to its task.
ACK_TOKEN = "parley_ack_token"
#: The digest of an ack token, the seconds of past waits, and the start of the current one or 0.
_RECORD = struct.Struct("16sdd")
_MAX_PROCESSES = 4_096
_SHARED_BYTES = _RECORD.size * _MAX_PROCESSES
_MIN_EXTENSION = 0.1

#: A record for each pool process. None unless this process belongs to a prefork worker.
_shared: mmap.mmap | None = None
#: The tasks of this process that have waited, by ack token.
_local = weakref.WeakValueDictionary[str, "TaskContext"]()


class TaskContext(JobContext):
    """A task outlives its lease, so only room ends its wait."""

    def __init__(self, request: Any, may_wait: bool) -> None:
        self.subject = f"task {getattr(request, 'task', '')}[{getattr(request, 'id', '')}]"
        # It is empty with another broker.
        self.ack_token = (getattr(request, "properties", None) or {}).get(ACK_TOKEN, "")
        self.times = (0.0, 0.0)
        self._may_wait = may_wait

    def check_wait(self, refusal: ParleyError) -> None:
        if not self._may_wait:
            raise Full(refusal.detail, refusal.status, refusal.node, refusal.answer)

    def _pause_time_limit(self) -> None:
        self._report(self.times[0], time.monotonic())

    def _resume_time_limit(self) -> None:
        self._report(_total(*self.times), 0)

    def _report(self, past: float, since: float) -> None:
        self.times = past, since
        _local[self.ack_token] = self
        index = current_process_index(base=0)
        if _shared and index is not None and index < _MAX_PROCESSES:
            record = _RECORD.pack(_digest(self.ack_token), past, since)
            _shared[index * _RECORD.size : (index + 1) * _RECORD.size] = record


def seconds_waited(ack_token: str) -> float:
    if context := _local.get(ack_token):
        return _total(*context.times)
    if not _shared or (offset := _shared.find(_digest(ack_token))) < 0:
        return 0
    return _total(*_RECORD.unpack_from(_shared, offset)[1:])


def share_with(pool: Any) -> None:
    """Called before a prefork pool starts its processes."""
    global _shared
    _shared = mmap.mmap(_shared_file(os.getpid()), _SHARED_BYTES)
    pool.options["initargs"] = _InitializerArguments(pool.options["initargs"])


@functools.cache
def _shared_file(_process: int) -> int:
    """One for each main process, because every pool numbers its processes from 0."""
    try:
        # A container may have no writable directory.
        descriptor = os.memfd_create("parley-waits")
    except (AttributeError, OSError):
        with tempfile.TemporaryFile() as file:
            descriptor = os.dup(file.fileno())
    os.ftruncate(descriptor, _SHARED_BYTES)
    return descriptor


class _InitializerArguments(tuple[Any, ...]):
    """The pool pickles these for each process that it does not fork.

    Unpickling imports this package, and so also registers the URL schemes there.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        return _on_spawn, (reduction.DupFd(_shared_file(os.getpid())), tuple(self))


def _on_spawn(duplicate: Any, arguments: tuple[Any, ...]) -> tuple[Any, ...]:
    global _shared
    _shared = mmap.mmap(descriptor := duplicate.detach(), _SHARED_BYTES)
    os.close(descriptor)
    return arguments


def extend_time_limits(pool: Any, hub: Any) -> None:
    """Celery has no hook for this. The solo and threads pools have no time limits."""
    if pool.is_green:
        pool._quick_put = functools.partial(_spawn_greenlet, pool._quick_put)
    elif pool.uses_semaphore and hub:
        for name in ("on_soft_timeout", "on_hard_timeout"):
            if expire := getattr(pool._pool, name, None):
                setattr(pool._pool, name, functools.partial(_on_process_timeout, hub, expire))
        results = pool._pool._result_handler
        if check := results.check_timeouts:
            results.check_timeouts = functools.partial(_check_timeouts, pool._pool._cache, check)


def _check_timeouts(jobs: dict[int, Any], check: Callable[[], None]) -> None:
    """A pool that is shutting down does not rely on its timers, but looks at the start times."""
    for job in list(jobs.values()):
        if job._time_accepted:
            started_at = vars(job).setdefault("parley_started_at", job._time_accepted)
            job._time_accepted = started_at + _extension(job._timeout_callback, 0)
    check()


def _on_process_timeout(hub: Any, expire: Callable[[Any], None], job: Any, used: float = 0) -> None:
    if job.ready():
        return
    if seconds := _extension(job._timeout_callback, used):
        hub.call_later(seconds, _on_process_timeout, hub, expire, job, used + seconds)
    else:
        expire(job)


def _spawn_greenlet(spawn: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Replaces the pool's timer, which cannot be extended. The pool still catches the timeout."""
    if not (limit := options.get("timeout")):
        return spawn(*args, **options)
    gevent, on_timeout = sys.modules["gevent"], options["timeout_callback"]
    options |= {"timeout": None, "timeout_callback": lambda soft, _: on_timeout(soft, limit)}
    greenlet = spawn(*args, **options)

    def enforce() -> None:
        greenlet.join(limit)
        used = 0.0
        while not greenlet.dead and (seconds := _extension(on_timeout, used)):
            greenlet.join(seconds)
            used += seconds
        if not greenlet.dead:
            greenlet.kill(gevent.Timeout(limit), block=False)

    gevent.spawn(enforce)
    return greenlet


def _extension(on_timeout: Any, used: float) -> float:
    """`on_timeout` is a method of the task's request. `used` is the sum of earlier extensions."""
    request = getattr(on_timeout, "__self__", None)
    token = request and request.message.properties.get(ACK_TOKEN)
    owed = seconds_waited(token) - used if token else 0
    return max(owed, _MIN_EXTENSION) if owed > 0 else 0


def _total(past: float, since: float) -> float:
    return past + (time.monotonic() - since if since else 0)


def _digest(ack_token: str) -> bytes:
    return hashlib.blake2b(ack_token.encode(), digest_size=16).digest()
