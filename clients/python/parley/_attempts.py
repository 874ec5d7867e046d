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
from ._requests import Answer, Request
from ._slots import idempotency_key

#: A call that waits for days must not pile up connections to frozen nodes.
_MAX_EXCHANGES = 8
#: A response that takes longer than this may be lost.
LATE_SECONDS = 1.0
#: How long each step of giving back may take. The client's timeout may just have been too short.
CLEANUP_SECONDS = 30.0


class Attempts:
    """Those of one call. It must end with `close` or `follow`."""

    def __init__(self) -> None:
        self._exchanges = deque[Exchange](maxlen=_MAX_EXCHANGES)
        self._keys = contextlib.ExitStack()

    def watch(self, request: Request) -> None:
        request.exchanges = self._exchanges

    def new_key(self) -> str:
        """An idempotency key that stays reserved, so that `follow` can repeat its request."""
        return self._keys.enter_context(idempotency_key())

    @property
    def answers(self) -> list[Answer]:
        return [each.answer for each in self._exchanges.copy() if each.answer]

    @property
    def is_in_doubt(self) -> bool:
        return any(map(_is_in_doubt, self._exchanges.copy()))

    def close(self) -> None:
        while self._exchanges:
            self._exchanges.pop().close()
        self._keys.close()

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
            self._keys.close()


def _is_in_doubt(exchange: Exchange) -> bool:
    return not exchange.answer or exchange.answer.status in (500, 502, 504)
