"""Tells whether a call comes from a worker, from one of its tasks, or from another program."""

import os
import sys
from typing import Any

from billiard import current_process  # type: ignore[import-untyped]
from celery._state import get_current_worker_task

#: The applications of the running workers, by process ID, because pool processes inherit this.
workers: dict[int, Any] = {}


def task_app() -> Any:
    """The application of the task that is calling, if any."""
    return task.app if (task := get_current_worker_task()) else None


def worker_app() -> Any:
    """The application of the worker, if it is calling from outside a task."""
    return workers.get(os.getpid()) if workers and not task_app() else None


def is_unattended() -> bool:
    """True in tasks and in beat, where nobody waits for a send, or would repeat a failed one."""
    if get_current_worker_task():
        return True
    # The process that `worker --beat` starts does not load the module of `celery beat`.
    is_beat = "celery.apps.beat" in sys.modules or current_process().name == "Beat"
    return is_beat and not worker_app()
