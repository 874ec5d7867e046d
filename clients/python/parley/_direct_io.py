"""Lets a caller's event loop write requests and read their responses, which saves two wakeups.

As in `_direct`, the caller only uses idle connections, and only handles final responses. In any
other case, and if its loop is blocked, the background loop recalls the attempts and continues them.

The two threads exclude each other without a lock, because the background loop must never wait for
the caller. Each sets its own flag, and then reads that of the other:

    the caller's loop                     the background loop
    _is_stepping = True                   is_open = False
    if is_open: do the step               if not _is_stepping: take over the attempts
    _is_stepping = False
    if not is_open: ask for a recall
"""

import asyncio
import contextlib
import contextvars
import functools
import os
import selectors
import weakref
from collections.abc import Callable
from typing import Protocol

from ._handoff import Mailbox
from ._http import Exchange
from ._threads import may_block

#: Further requests would be smaller, and so cost the cluster more per call.
MAX_IN_FLIGHT = 2


class Poller:
    """An epoll or kqueue that a caller's loop watches as a whole.

    If that loop watched the sockets itself, they could not be taken from it while it is blocked.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.selector = selectors.DefaultSelector()
        weakref.finalize(self, self.selector.close).atexit = False
        descriptor = self.selector.fileno()  # type: ignore[attr-defined,unused-ignore]
        # Otherwise requests would be made on behalf of the job of the first caller.
        contextvars.Context().run(loop.add_reader, descriptor, self._on_ready)

    def _on_ready(self) -> None:
        for key, _ in self.selector.select(0):
            key.data()


#: By the IDs of the process and the loop. A loop keeps its poller alive until it is closed.
_pollers = weakref.WeakValueDictionary[tuple[int, int], Poller]()


def poller_of(loop: asyncio.AbstractEventLoop) -> Poller | None:
    """None on Windows, under gevent, and if the process has run out of descriptors."""
    key = os.getpid(), id(loop)
    if not (poller := _pollers.get(key)) and may_block():
        with contextlib.suppress(AttributeError, NotImplementedError, OSError):
            poller = _pollers[key] = Poller(loop)
    return poller


class DirectAttempt(Protocol):
    #: None if the request has not been written.
    exchange: Exchange | None

    def finish(self) -> bool:
        """Called on the caller's loop with the response. False leaves it to the background loop."""

    def take_over(self) -> None:
        """Called on the background loop."""


class DirectIO:
    """The attempts that one lane or worker has in flight on a caller's loop.

    To ask for a recall, it posts its owner's method `on_recall` to `mailbox`. With `is_ordered`,
    an attempt finishes only after the earlier ones.
    """

    def __init__(
        self,
        poller: Poller | None,
        mailbox: Mailbox,
        on_recall: Callable[[], None],
        is_ordered: bool = False,
    ) -> None:
        self._poller = poller
        #: Either thread may clear it.
        self.is_open = False
        #: Oldest first.
        self.attempts: list[DirectAttempt] = []
        self._mailbox = mailbox
        # A cycle would keep the poller's descriptor open until a full garbage collection.
        self._on_recall = weakref.WeakMethod(on_recall)
        self._is_ordered = is_ordered
        self._is_stepping = False
        self._descriptors: dict[Exchange, int] = {}

    # Called on the caller's loop

    def step(self, function: Callable[[], bool]) -> None:
        """Runs the function while the background loop stays away. False asks for a recall."""
        may_continue = False
        try:
            self._is_stepping = True
            may_continue = self.is_open and function()
        finally:
            if not may_continue:
                self.is_open = False
            self._is_stepping = False
            if not (may_continue and self.is_open) and (on_recall := self._on_recall()):
                self._mailbox.post(on_recall)

    def watch(self, exchange: Exchange | None) -> bool:
        """In a step, for the exchange of one of the attempts. False if it cannot be watched."""
        if not self._poller or not exchange or (descriptor := exchange.descriptor) is None:
            return False
        self._descriptors[exchange] = descriptor
        on_ready = functools.partial(self.step, functools.partial(self._read, exchange))
        self._poller.selector.register(descriptor, selectors.EVENT_READ, on_ready)
        return True

    def _read(self, exchange: Exchange) -> bool:
        # The event may be from before a recall.
        if exchange not in self._descriptors or not exchange.read():
            return True
        self._unwatch(exchange)
        if not exchange.take_answer():
            return False
        for attempt in self.attempts.copy():
            if attempt.exchange and attempt.exchange.answer:
                if not attempt.finish():
                    return False
                self.attempts.remove(attempt)
            elif self._is_ordered:
                break
        return True

    def _unwatch(self, exchange: Exchange) -> None:
        assert self._poller
        # After a KeyboardInterrupt, it may be in the dictionary but not in the selector.
        with contextlib.suppress(KeyError):
            self._poller.selector.unregister(self._descriptors[exchange])
        del self._descriptors[exchange]

    # Called on the background loop

    def open(self) -> None:
        """Call it at first, or after a successful recall."""
        self.is_open = self._poller is not None

    def is_overdue(self, sent_by: float) -> bool:
        exchanges = [attempt.exchange for attempt in self.attempts.copy()]
        return any(not each or each.sent_at <= sent_by for each in exchanges)

    def recall(self) -> bool:
        """Takes over all attempts. False during a step, which then asks for another recall."""
        self.is_open = False
        if self._is_stepping:
            return False
        for exchange in list(self._descriptors):
            self._unwatch(exchange)
        attempts, self.attempts = self.attempts, []
        for attempt in attempts:
            attempt.take_over()
        return True
