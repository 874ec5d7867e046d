"""Sends the calls that an event loop has made in one iteration from that loop, in one request.

Their responses grant nothing, so no lease depends on when they are read.
"""

import asyncio
import contextvars
import time
from collections import deque
from collections.abc import Callable

from . import _direct
from ._bulks import begin_together, final_answers, take_bulk
from ._direct_io import MAX_IN_FLIGHT, DirectIO, poller_of
from ._errors import OutcomeUnknown
from ._handoff import Bridge, Mailbox
from ._http import Exchange
from ._lanes import Call, Lane
from ._transport import Transport


class _Attempt:
    def __init__(self, transport: Transport, lane: Lane, calls: list[Call]) -> None:
        self.exchange: Exchange | None = None
        self._transport = transport
        self._lane = lane
        self._calls = calls

    def begin(self) -> None:
        try:
            self.exchange = begin_together(self._transport, [it.request for it in self._calls])
        except BaseException:
            # A signal handler has raised, perhaps after the request was written.
            calls, self._calls = self._calls, []
            for call in calls:
                if not call.reply.future.cancelled():
                    call.reply.future.set_exception(OutcomeUnknown("The call was interrupted."))
            raise

    def finish(self) -> bool:
        assert self.exchange
        if not (answers := final_answers(self._transport, self.exchange)):
            return False
        self._transport.slots.end(*self.exchange.request.calls)
        for call, answer in zip(self._calls, answers, strict=True):
            try:
                call.reply.future.set_result(answer)
            except asyncio.InvalidStateError:
                continue
        return True

    def take_over(self) -> None:
        self._lane.take_over(self._transport, self._calls, self.exchange)


class DirectLane:
    """The reads or the changes of one client on one caller's loop.

    Like the `Lane` that takes whatever it cannot send, it does not keep a dropped client alive.
    """

    def __init__(
        self, bridge: Bridge, mailbox: Mailbox, lane: Lane, closers: set[Callable[[], object]]
    ) -> None:
        self.bridge = bridge
        self._lane = lane
        self._closers = closers
        self._waiting: deque[Call] = deque()
        self._mailbox = mailbox
        self._context = contextvars.Context()
        self._io = DirectIO(poller_of(bridge.loop), mailbox, self._recall)
        self._io.open()
        #: The background loop has a timer that looks for overdue attempts.
        self._is_supervised = False
        self._was_used = False

    # Called on the caller's loop

    def add(self, transport: Transport, call: Call) -> None:
        if not self._waiting:
            self.bridge.loop.call_soon(self._flush, transport, context=self._context)
        self._waiting.append(call)

    def _flush(self, transport: Transport) -> None:
        # From now on, because the rest of the iteration may have blocked the loop.
        deadline = time.monotonic() + transport.timeout
        try:
            for call in self._waiting:
                call.deadline = deadline
                if call.retry:
                    call.retry.restart()
            if self._may_begin(transport):
                self._io.step(lambda: self._begin(transport))
        finally:
            if self._waiting:
                calls = list(self._waiting)
                self._waiting.clear()
                self._mailbox.post(self._lane.take_over, transport, calls, None)

    def _may_begin(self, transport: Transport) -> bool:
        """False if the calls could share a request with others on the background loop."""
        if self._lane.has_calls or not self.bridge.calls.is_empty:
            return False
        if not self._io.is_open or len(self._io.attempts) >= MAX_IN_FLIGHT:
            return False
        if not transport.is_ready:
            return False
        return len(self._waiting) == 1 or (
            transport.accepts_bulks and all(call.request.is_shareable for call in self._waiting)
        )

    def _begin(self, transport: Transport) -> bool:
        calls = [call for call in take_bulk(self._waiting) if not call.reply.future.cancelled()]
        if not calls:
            return True
        self._io.attempts.append(attempt := _Attempt(transport, self._lane, calls))
        attempt.begin()
        self._was_used = True
        if not self._is_supervised:
            seconds = _direct.wait_seconds(transport.timeout)
            self._mailbox.post(self._begin_supervision, seconds)
        return self._io.watch(attempt.exchange)

    # Called on the background loop

    def _begin_supervision(self, seconds: float) -> None:
        if not self._is_supervised:
            self._is_supervised = True
            self._closers.add(self._recall)
            self.bridge.background.call_later(seconds, self._supervise, seconds)

    def _supervise(self, seconds: float) -> None:
        if self._io.is_overdue(time.monotonic() - seconds):
            self._recall()
        # In this order: the caller adds an attempt before it reads the flag.
        self._is_supervised = False
        self._closers.discard(self._recall)
        if self._io.attempts or self._was_used:
            self._was_used = False
            self._begin_supervision(seconds)

    def _recall(self) -> None:
        if self._io.recall():
            self._io.open()
