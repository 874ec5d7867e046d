"""Passes calls and their results between the caller's threads and the background loop.

Waking another thread costs more than the rest of a call, so what gathers shares one wakeup.
"""

import asyncio
import concurrent.futures
import contextvars
import operator
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ._threads import Waiter

AnyFuture = asyncio.Future[Any] | concurrent.futures.Future[Any] | Waiter


class Mailbox:
    """Runs functions on the loop `target`, in the order in which other threads have posted them.

    With `source`, only that loop may post, and it wakes the target after its current iteration.
    """

    def __init__(
        self, target: asyncio.AbstractEventLoop, source: asyncio.AbstractEventLoop | None = None
    ) -> None:
        self._target = target
        self._source = source
        self._items: list[tuple[Callable[..., object], tuple[object, ...]]] = []
        # A wakeup is pending while these are equal. A flag would have to be set before the wakeup,
        # and a KeyboardInterrupt between the two would block the mailbox forever.
        self._drains = 0
        self._woken_for = -1
        # Otherwise all functions would run with the context variables of the first caller.
        self._context = contextvars.Context()

    @property
    def is_empty(self) -> bool:
        return not self._items

    def post(self, function: Callable[..., object], *arguments: object) -> None:
        self._items.append((function, arguments))
        if self._woken_for != (drains := self._drains):
            if self._source:
                self._source.call_soon(self._wake)
            else:
                self._wake()
            self._woken_for = drains

    def drain(self) -> None:
        """Runs what has been posted. Called on the target loop."""
        self._drains += 1
        # Other threads may append meanwhile.
        count = len(self._items)
        items = iter(self._items[:count])
        try:
            del self._items[:count]
            for function, arguments in items:
                function(*arguments)
        except BaseException:
            self._items[:0] = items
            self._wake()
            raise

    def _wake(self) -> None:
        try:
            self._target.call_soon_threadsafe(self.drain, context=self._context)
        except RuntimeError:
            # The caller's loop is closed.
            return


@dataclass(slots=True)
class Bridge:
    """The mailboxes between a caller's event loop and the background loop."""

    loop: asyncio.AbstractEventLoop
    background: asyncio.AbstractEventLoop
    calls: Mailbox
    results: Mailbox


_thread = threading.local()


def bridge_to(background: asyncio.AbstractEventLoop) -> Bridge:
    """Returns the bridge of the running loop."""
    loop = asyncio.get_running_loop()
    bridge: Bridge | None = getattr(_thread, "bridge", None)
    if bridge is None or bridge.loop is not loop or bridge.background is not background:
        calls, results = Mailbox(background, loop), Mailbox(loop, background)
        bridge = _thread.bridge = Bridge(loop, background, calls, results)
    return bridge


class Reply:
    """Completes a caller's future. Used on the background loop.

    `mailbox` leads to the future's event loop, if that is another one.
    """

    __slots__ = ("_pass", "future", "on_cancel")

    def __init__(self, future: AnyFuture, mailbox: Mailbox | None = None) -> None:
        self.future = future
        #: Stops the work if the caller stops waiting.
        self.on_cancel: Callable[[], object] | None = None
        self._pass: Callable[..., object] = mailbox.post if mailbox else operator.call

    def succeed(self, value: object) -> None:
        self.on_cancel = None
        self._pass(_set_unless_canceled, self.future.set_result, value)

    def fail(self, error: BaseException) -> None:
        self.on_cancel = None
        self._pass(_set_unless_canceled, self.future.set_exception, error)

    def cancel(self) -> None:
        on_cancel, self.on_cancel = self.on_cancel, None
        if on_cancel:
            on_cancel()


def _set_unless_canceled(setter: Callable[[Any], None], value: object) -> None:
    try:
        setter(value)
    except (asyncio.InvalidStateError, concurrent.futures.InvalidStateError):
        return
