"""Work that must finish although its caller is gone, such as giving back a lock.

Nothing cancels it, except that a closed client and an ending program wait only a few seconds.
"""

import asyncio
import atexit
import functools
import os
import time
from collections.abc import Callable, Coroutine
from typing import Any

from ._errors import interrupted_error
from ._threads import Result

Cleanup = Callable[[], Coroutine[Any, Any, None]]

_LAST_SECONDS = 3.0

#: Those of all clients, each with its process ID.
_unfinished: dict[Result[None], int] = {}


class Cleanups:
    """Those of one client."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._tasks: set[asyncio.Task[None]] = set()
        self._is_closing = False

    def start(self, cleanup: Cleanup) -> Result[None]:
        """Thread-safe. It begins after the calls that this thread has canceled have unwound."""
        result = Result[None]()
        result.set_running_or_notify_cancel()
        _unfinished[result] = os.getpid()
        self._loop.call_soon_threadsafe(self._begin, cleanup, result)
        return result

    async def finish(self) -> None:
        """Waits for those that have begun. From now on, each has only a few seconds."""
        self._is_closing = True
        for task in self._tasks:
            self._loop.call_later(_LAST_SECONDS, task.cancel)
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _begin(self, cleanup: Cleanup, result: Result[None]) -> None:
        self._tasks.add(task := self._loop.create_task(cleanup()))
        task.add_done_callback(functools.partial(self._end, result))
        if self._is_closing:
            self._loop.call_later(_LAST_SECONDS, task.cancel)

    def _end(self, result: Result[None], task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        del _unfinished[result]
        if error := interrupted_error() if task.cancelled() else task.exception():
            result.set_exception(error)
        else:
            result.set_result(None)


@atexit.register
def _wait_at_exit() -> None:
    """After Ctrl-C, most programs end without closing their client."""
    deadline = time.monotonic() + _LAST_SECONDS
    while os.getpid() in _unfinished.copy().values() and time.monotonic() < deadline:
        time.sleep(0.005)
