"""Receives single jobs, for `basic_get`.

A caller that is interrupted, as by Ctrl-C or a time limit, cancels none of these requests. A job
would otherwise stay leased although nobody has it.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from .._deliveries import Delivery
from .._errors import Postpone
from .._requests import build_request
from .._threads import Result
from ._held import Held, settlement_of
from ._messages import parse_job
from ._namespace import Namespace, Sender

T = TypeVar("T")


@dataclass(slots=True, kw_only=True, eq=False)
class _Got(Held):
    getter: "Getter"

    def settle(self, requeue: Postpone | None) -> None:
        self.getter.start(settlement_of(self.delivery, requeue).complete).wait()


class Getter:
    """That of one channel."""

    def __init__(self, namespace: Namespace, lease: float) -> None:
        self._cluster = namespace.cluster
        self._lease = lease
        self._unfinished: set[Result[Any]] = set()

    def get(self, namespace: Namespace, queue: str, accept: Callable[[Held], T]) -> T | None:
        """Passes the next job to `accept`, unless the queue is empty."""
        receive = self.start(self._receive, namespace, namespace.prefix + queue)
        try:
            held = receive.wait()
            return accept(held) if held else None
        except BaseException:
            self.start(_give_back, receive)
            raise

    def start(self, function: Callable[..., Awaitable[T]], *arguments: object) -> Result[T]:
        """Starts `function` on the background loop."""
        self._unfinished.add(result := self._cluster.start(function, *arguments))
        result.add_done_callback(self._unfinished.discard)
        return result

    def close(self) -> None:
        """Waits for what interrupted callers have left behind. The program may be about to exit."""
        for result in self._unfinished.copy():
            with contextlib.suppress(Exception):
                result.wait()

    async def _receive(self, namespace: Namespace, queue: str) -> Held | None:
        request = build_request("queue.receive", queue, visibility=self._lease)
        if (answer := await Sender(namespace).send(request)).is_error(404):
            return None
        delivery = Delivery(self._cluster, queue, answer.json(), self._lease)
        message = parse_job(delivery.data, delivery.receipt["receipt"], delivery.count > 1)
        await delivery.lease.start(answer.sent_at)
        return _Got(delivery, message, getter=self)


async def _give_back(receive: Result[Held | None]) -> None:
    held = await asyncio.wrap_future(receive)
    if held and not held.delivery.is_settling:
        await held.delivery.refund().complete()
