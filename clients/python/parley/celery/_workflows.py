"""Keeps a full cluster from breaking a workflow between two of its steps."""

import time
from collections.abc import Callable
from typing import TypeVar

from celery._state import get_current_worker_task

from .._arguments import log
from .._errors import Full

T = TypeVar("T")

_FIRST_PAUSE, _LONGEST_PAUSE = 0.05, 5.0


def wait_for_room(write: Callable[[], T], sent_id: str | None = None) -> T:
    """Repeats a refused write if the calling task has successors, or sends its own retry.

    Celery would acknowledge the task and drop the rest, for every workflow in the backlog.
    """
    pause = _FIRST_PAUSE
    while True:
        try:
            return write()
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
