"""Receives jobs on the background loop, and passes them to the thread that runs kombu's loop."""

import asyncio
import contextlib
import os
import select
import sys
import time
import weakref
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, cast

from .._arguments import log
from .._deliveries import Delivery, Settlement
from .._errors import OutcomeUnknown, Postpone, Unavailable
from .._handoff import Mailbox, Reply
from .._requests import Answer
from .._values import get_many, read_requests
from .._workers import Finished, Worker
from . import _revocations
from ._messages import Message, parse_job, seconds_until_due
from ._namespace import Namespace

#: A task that is due this soon waits in the worker. Its clock may differ from the sender's.
_DUE_SOON_SECONDS = 10
#: After a job, the next receive waits this long without asking for provisional deliveries.
_BUSY_SECONDS = 1
#: How long an acknowledgment waits for others to share its request.
_GATHER_SECONDS = 0.01
#: How long a closing channel tries to send its last acknowledgments.
_CLOSE_SECONDS = 10


class Rejection(Postpone):
    """The application has seen the message, so its next delivery is marked as `redelivered`."""


def settlement_of(delivery: Delivery, requeue: Postpone | None) -> Settlement:
    """Without `requeue`, it acknowledges the job."""
    if not requeue:
        return delivery.acknowledgement({})
    # One used attempt is enough for that mark, however often the message is rejected.
    if isinstance(requeue, Rejection) and delivery.count == 1:
        return Settlement(delivery, "queue.nack", {}, delay=requeue.delay)
    return delivery.refund(requeue.delay)


def _waiting_tasks() -> int:
    """How many tasks wait for the pool, if this process is a Celery worker."""
    state = sys.modules.get("celery.worker.state")
    return len(getattr(state, "reserved_requests", ())) - len(getattr(state, "active_requests", ()))


@dataclass(slots=True)
class Received:
    consumer: "Consumer"
    delivery: Delivery
    message: Message
    is_revoked: bool = False

    def settle(self, requeue: Postpone | None) -> None:
        """Acknowledges or requeues the job. Thread-safe."""
        self.consumer.mailbox.post(self.consumer.finish, Finished(self.delivery, requeue, {}))


class Inbox:
    """Items for one other thread, with a descriptor that is readable while there are any."""

    def __init__(self) -> None:
        self._items: deque[Received | Exception] = deque()
        self.descriptor, self._writer = os.pipe()
        for each in (self.descriptor, self._writer):
            os.set_blocking(each, False)
            # Not earlier, because the background loop may still be writing.
            weakref.finalize(self, os.close, each).atexit = False

    def put(self, item: Received | Exception) -> None:
        self._items.append(item)
        if len(self._items) == 1:
            os.write(self._writer, b".")

    def take(self) -> Received | Exception | None:
        item = self._items.popleft() if self._items else None
        if not self._items:
            with contextlib.suppress(BlockingIOError):
                os.read(self.descriptor, 4096)
            # That may have removed the byte of a new item.
            if self._items:
                os.write(self._writer, b".")
        return item

    def wait(self, seconds: float | None) -> bool:
        """Under gevent, this blocks only the calling greenlet."""
        poll = select.poll()
        poll.register(self.descriptor, select.POLLIN)
        return bool(poll.poll(None if seconds is None else max(0, seconds * 1000)))


class Consumer(Worker):
    """A worker for one queue, whose handlers are the slots of kombu's prefetch count.

    A slot passes its job to the inbox, and takes the next when kombu has settled that one.
    """

    def __init__(
        self,
        namespace: Namespace,
        queue: str,
        lease: float,
        inbox: Inbox,
        deliver: Callable[[Received], None],
    ) -> None:
        cluster = namespace.cluster
        self.mailbox = Mailbox(cluster.loop)
        super().__init__(cluster, namespace.prefix + queue, 1, lease, 0, None, self.mailbox)
        #: Called on kombu's thread.
        self.deliver = deliver
        self.is_canceled = False
        self._prefix = namespace.prefix
        self._inbox = inbox
        self._started_at = time.time()
        self._slots = 0
        self._wanted_slots = 0
        self._busy_until = 0.0
        self._finished: list[Finished] = []
        self._flush_timer: asyncio.TimerHandle | None = None
        self._unchecked: list[tuple[Received, list[str]]] = []

    # Called on kombu's thread

    def resize(self, slots: int) -> None:
        self.mailbox.post(self._resize, slots)

    def cancel(self) -> None:
        """Stops receiving. The jobs that kombu has are renewed until it settles them."""
        self.is_canceled = True
        self.mailbox.post(self._stop)

    @property
    def is_done(self) -> bool:
        return self._stopping.is_set() and not self._held and not self._tasks

    # Called on the background loop

    async def close(self) -> None:
        """Requeues the jobs that kombu has not settled."""
        self._abort_deadline = time.monotonic() + _CLOSE_SECONDS
        await self.abort()

    def finish(self, finished: Finished) -> None:
        """Settlements gather while other slots wait for jobs, or the pool has work in reserve."""
        self._finished.append(finished)
        count = len(self._finished)
        may_wait = self._poll or self._free or _waiting_tasks() > count
        if not may_wait or self._stopping.is_set() or 2 * count >= self._slots:
            self._flush()
        elif not self._flush_timer:
            self._flush_timer = self._cluster.loop.call_later(_GATHER_SECONDS, self._flush)

    def _flush(self) -> None:
        if self._flush_timer:
            self._flush_timer.cancel()
        jobs, self._finished, self._flush_timer = self._finished, [], None
        for finished in jobs:
            if self._slots <= self._wanted_slots:
                self.take(self._slot(), finished)
                continue
            self._slots -= 1
            if settlement := self._settlement(finished):
                self._spawn(self._settle(settlement, None, 0))

    def _resize(self, slots: int) -> None:
        self._wanted_slots = slots
        while self._slots < slots:
            self._slots += 1
            self.take(self._slot(), None)

    def _slot(self) -> Reply:
        return Reply(cast(Any, self))

    def set_result(self, delivery: Delivery | None) -> None:
        """A slot has got a job. To its `Reply`, this object is the future."""
        if not delivery:
            return
        self._busy_until = time.monotonic() + _BUSY_SECONDS
        try:
            message = parse_job(delivery.data, delivery.receipt["receipt"], delivery.count > 1)
        except (KeyError, TypeError, ValueError) as error:
            log.error("The %s is not a Celery message: %r", delivery.subject, error)
            outcome = {"error": "This is not a Celery message.", "final": True}
            return self.mailbox.post(self.finish, Finished(delivery, error, outcome))
        received = Received(self, delivery, message)
        if not (keys := _revocations.keys_to_check(self._prefix, message, self._started_at)):
            return self._inbox.put(received)
        if not self._unchecked:
            self._spawn(self._check_revocations())
        self._unchecked.append((received, keys))

    async def _check_revocations(self) -> None:
        jobs, self._unchecked = self._unchecked, []
        requests = read_requests(key for _, keys in jobs for key in keys)
        try:
            stored = await get_many(self._cluster, requests)
        except (Unavailable, OutcomeUnknown):
            for received, _ in jobs:
                received.settle(Postpone(0))
            return
        for received, keys in jobs:
            received.is_revoked = _revocations.is_revoked(received.message, keys, stored)
            delay = 0 if received.is_revoked else seconds_until_due(received.message)
            if delay > _DUE_SOON_SECONDS:
                received.settle(Postpone(delay))
            else:
                self._inbox.put(received)

    def _settlement(self, finished: Finished) -> Settlement | None:
        """Celery does not stop a task that has lost its lease, so its acknowledgment stands."""
        delivery, error = finished.delivery, finished.error
        if delivery not in self._held or delivery.is_settling:
            return None
        if error is None or isinstance(error, Postpone):
            return settlement_of(delivery, error)
        return delivery.failure(finished.outcome)

    async def _receive(self, count: int) -> Answer:
        # Confirming a provisional delivery costs a request, and guards against a node that has
        # died during a long wait. That is unlikely so soon after a job.
        if time.monotonic() < self._busy_until:
            request = self._receive_request(count)
            request.waits_until = self._busy_until
            return await self._cluster.send(request)
        return await super()._receive(count)

    def _stop(self) -> None:
        self._flush()
        super()._stop()
        # The client is shared, and outlives any number of consumers.
        self._cluster.closers.discard(self._on_close)

    def _fail(self, error: Exception) -> None:
        if not self._failure:
            self._inbox.put(error)
        super()._fail(error)
