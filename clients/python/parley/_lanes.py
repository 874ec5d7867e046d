"""Lets concurrent calls share a request.

Only a call's first attempt is shared, and it needs no task or timer of its own. After a failure,
the call continues alone, with the usual retries.
"""

import asyncio
import math
from collections import deque
from dataclasses import dataclass

from ._bulks import attempt_together, take_bulk
from ._errors import closed_error, interrupted_error
from ._handoff import Reply
from ._http import Exchange
from ._requests import Answer, Request
from ._retries import RetryState
from ._transport import Outcome, Transport

#: While this many requests are in flight, further calls gather.
_USUAL_IN_FLIGHT = 2
#: They wait at most this many seconds for a slow request, unless `_MAX_IN_FLIGHT` are slow.
_MAX_DELAY = 0.02
_MAX_IN_FLIGHT = 16


@dataclass(slots=True)
class Call:
    request: Request
    reply: Reply
    deadline: float
    #: None if the caller does not need to see the failures.
    retry: RetryState | None


class Lane:
    """The reads or the changes of one client. Used on the background loop.

    It refers to its transport only while it has calls, so that a dropped client is freed at once.
    """

    def __init__(self) -> None:
        self._waiting: deque[Call] = deque()
        self._in_flight = 0
        #: The latest request had several calls, whose callers may be about to call again.
        self._was_shared = False
        #: A task is about to take the waiting calls.
        self._is_starting = False
        self._timer: asyncio.TimerHandle | None = None

    @property
    def is_busy(self) -> bool:
        """A new call is likely to find others to share a request with. Any thread may read this."""
        return self._in_flight > 0 or self._was_shared

    @property
    def has_calls(self) -> bool:
        """Any thread may read this."""
        return self._in_flight > 0

    def submit(self, transport: Transport, call: Call) -> None:
        if transport.is_closed:
            call.reply.fail(closed_error())
        elif transport.may_share(call.request):
            self._add(transport, call)
        else:
            continue_alone(transport, call, None)

    def take_over(self, transport: Transport, calls: list[Call], begun: Exchange | None) -> None:
        """For calls from a caller's loop, which may have written their request."""
        if begun:
            self._in_flight += 1
            transport.spawn(self._complete(transport, calls, begun))
        else:
            for call in calls:
                self.submit(transport, call)

    def _add(self, transport: Transport, call: Call) -> None:
        # The slow requests may outlast a timeout that is shorter than theirs.
        if (
            self._in_flight >= _MAX_IN_FLIGHT
            and (call.retry or transport).timeout < transport.timeout
        ):
            return continue_alone(transport, call, None)
        self._waiting.append(call)
        if not self._is_starting:
            self._advance(transport, _USUAL_IN_FLIGHT)

    def close(self) -> None:
        while self._waiting:
            self._waiting.popleft().reply.fail(closed_error())

    def _advance(self, transport: Transport, limit: int) -> None:
        if self._is_starting or not self._waiting:
            return
        if self._in_flight < limit:
            if self._timer:
                self._timer.cancel()
                self._timer = None
            self._is_starting = True
            self._in_flight += 1
            transport.spawn(self._send_next(transport))
        elif not self._timer:
            self._timer = transport.loop.call_later(_MAX_DELAY, self._on_overdue, transport)

    def _on_overdue(self, transport: Transport) -> None:
        self._timer = None
        self._advance(transport, _MAX_IN_FLIGHT)

    async def _send_next(self, transport: Transport) -> None:
        # Calls that have a task of their own arrive one iteration after those that do not.
        await asyncio.sleep(0)
        self._is_starting = False
        calls = [call for call in take_bulk(self._waiting) if not call.reply.future.cancelled()]
        self._was_shared = len(calls) > 1
        self._advance(transport, _USUAL_IN_FLIGHT)
        await self._complete(transport, calls)

    async def _complete(
        self, transport: Transport, calls: list[Call], begun: Exchange | None = None
    ) -> None:
        try:
            if calls:
                await _send(transport, calls, begun)
        except BaseException as error:
            transport.slots.end(*[call.request for call in calls])
            for call in calls:
                call.reply.fail(error if isinstance(error, Exception) else interrupted_error())
            raise
        finally:
            self._in_flight -= 1
            self._advance(transport, _USUAL_IN_FLIGHT)


async def _send(transport: Transport, calls: list[Call], begun: Exchange | None) -> None:
    task = asyncio.current_task()
    requests = [call.request for call in calls]

    def on_cancel() -> None:
        for call in calls:
            call.request.is_canceled = call.reply.future.cancelled()
        if task and all(request.is_canceled for request in requests):
            task.cancel()

    deadline = timeout = math.inf
    for call in calls:
        call.reply.on_cancel = on_cancel
        if call.deadline < deadline:
            deadline = call.deadline
        if (own := (call.retry or transport).timeout) < timeout:
            timeout = own
    if begun:
        on_cancel()
    outcomes = await attempt_together(transport, requests, deadline, timeout, begun=begun)
    for call, outcome in zip(calls, outcomes, strict=True):
        if isinstance(outcome, Answer):
            call.reply.succeed(outcome)
        else:
            continue_alone(transport, call, outcome)


def continue_alone(transport: Transport, call: Call, outcome: Outcome) -> None:
    call.reply.on_cancel = None
    if call.reply.future.cancelled():
        transport.slots.end(call.request)
    else:
        call.request.is_shareable = False
        retry = call.retry or RetryState(transport)
        retry.deadline = call.deadline
        transport.relay(transport.resume(call.request, retry, outcome), call.reply)
