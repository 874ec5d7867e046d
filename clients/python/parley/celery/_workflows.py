"""Keeps a full cluster from failing a task, losing its result or breaking its workflow."""

import time
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from celery._state import get_current_worker_task

from .._arguments import log
from .._errors import Full
from .._headroom import current_job
from ._waits import TaskContext

T = TypeVar("T")

_FIRST_PAUSE, _LONGEST_PAUSE = 0.05, 5.0

#: By the request of each running task that has written.
_contexts = weakref.WeakKeyDictionary[Any, TaskContext]()


def use_headroom(write: Callable[[], T], request: Any = None, may_wait: bool = False) -> T:
    """Writes on behalf of the calling task. The main process passes `request`, and never waits."""
    if task := get_current_worker_task():
        # The later ones are those of direct and eager calls.
        request = next(iter(task.request_stack.stack), task.request)
    if not request or getattr(request, "is_eager", False):
        return write()
    context = TaskContext(request, may_wait and bool(task))
    outer = current_job.set(
        _contexts.setdefault(request, context) if task and may_wait else context
    )
    try:
        return write()
    finally:
        current_job.reset(outer)


def wait_for_room(write: Callable[[], T], sent_id: str | None = None, request: Any = None) -> T:
    """Every task waits for memory and disk space.

    One that has successors, or sends its own retry, also waits for other limits, such as a queue's.
    Celery would acknowledge the task and drop the rest, for every workflow in the backlog.
    """
    pause = _FIRST_PAUSE
    while True:
        try:
            return use_headroom(write, request, may_wait=True)
        except Full as error:
            if not (task := get_current_worker_task()):
                raise
            request = task.request
            goes_on = request.chain or request.chord or request.callbacks or request.id == sent_id
            if not goes_on or request.is_eager:
                raise
            if pause == _LONGEST_PAUSE:
                log.warning(
                    "%s[%s] waits for room in the cluster: %s", task.name, request.id, error
                )
        time.sleep(pause)
        pause = min(2 * pause, _LONGEST_PAUSE)
