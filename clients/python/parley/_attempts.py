"""Finds out what the requests of a call have done, after its caller has stopped waiting.

A node takes back a grant if the connection closes before its response, but not once it has written
that, and not if the request has an idempotency key. So these requests keep their connections.
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import Awaitable, Callable

from ._errors import ParleyError
from ._http import Exchange
from ._requests import Answer, Request, Slot
from ._slots import Slots

#: A call that waits for days must not pile up connections to frozen nodes.
_MAX_EXCHANGES = 8
#: A response that takes longer than this may be lost.
LATE_SECONDS = 1.0
#: How long each step of giving back may take. The client's timeout may just have been too short.
CLEANUP_SECONDS = 30.0
_IN_DOUBT = (500, 502, 504)


class Attempts:
    """Those of one call. It must end with `close` or `follow`."""

    def __init__(self, slots: Slots) -> None:
        self._exchanges = deque[Exchange](maxlen=_MAX_EXCHANGES)
        self._slots = slots
        self._reserved: list[Slot] = []

    def watch(self, request: Request) -> None:
        request.exchanges = self._exchanges

    def keep_key(self, request: Request) -> None:
        """Its key outlasts its call, so that `follow` can repeat it."""
        self._reserved.append(slot := self._slots.take())
        request.slot = slot

    @property
    def answers(self) -> list[Answer]:
        return [each.answer for each in self._exchanges.copy() if each.answer]

    @property
    def is_in_doubt(self) -> bool:
        return any(map(_is_in_doubt, self._exchanges.copy()))

    def close(self) -> None:
        while self._exchanges:
            self._exchanges.pop().close()
        self._put_back_slots()

    async def follow(
        self,
        seconds: float,
        on_answer: Callable[[Answer], Awaitable[None]],
        recover: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Passes on each response that has come, or that comes within `seconds`.

        If one is late or lost, `recover` has to find out the outcome in another way.
        """

        async def listen(exchange: Exchange) -> None:
            if answer := await exchange.late_answer():
                handlers.append(asyncio.ensure_future(on_answer(answer)))

        exchanges, handlers = list(self._exchanges), list[asyncio.Future[None]]()
        self._exchanges.clear()
        listeners = pending = {asyncio.create_task(listen(each)) for each in exchanges}
        try:
            for timeout in (LATE_SECONDS, max(0, seconds - LATE_SECONDS)):
                if not pending:
                    break
                _, pending = await asyncio.wait(pending, timeout=timeout)
                if recover and any(map(_is_in_doubt, exchanges)):
                    with contextlib.suppress(ParleyError):
                        await recover()
            await asyncio.gather(*handlers, return_exceptions=True)
        finally:
            for task in [*listeners, *handlers]:
                task.cancel()
            self._put_back_slots()

    def _put_back_slots(self) -> None:
        while self._reserved:
            self._slots.put_back(self._reserved.pop())


def _is_in_doubt(exchange: Exchange) -> bool:
    if not (answer := exchange.answer):
        return True
    if exchange.request.operation_count > 1 and answer.status == 200:
        try:
            return any(each["status"] in _IN_DOUBT for each in answer.json()["responses"])
        except (ParleyError, KeyError, TypeError):
            return True
    return answer.status in _IN_DOUBT
