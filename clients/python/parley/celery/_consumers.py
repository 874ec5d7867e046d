"""Receives jobs on the background loop, and passes them to the thread that runs kombu's loop."""

import asyncio
import contextlib
import math
import os
import select
import sys
import time
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, cast

from .._arguments import log
from .._calls import batch, call
from .._deliveries import Delivery, Settlement
from .._errors import ParleyError, Postpone
from .._handoff import Mailbox, Reply
from .._requests import Answer, Request, operation
from .._values import get_many
from .._workers import Finished, Worker
from . import _revocations
from ._errors import OUTAGES
from ._held import Held, settlement_of
from ._messages import AT_ETA, Message, next_delivery, parse_job, seconds_until_due
from ._namespace import Namespace
from ._prefetch import Prefetch

#: A task that is due this soon waits in the worker. Its clock may differ from the sender's.
_DUE_SOON_SECONDS = 10
#: After a job, the next receive waits this long without asking for provisional deliveries.
_BUSY_SECONDS = 1
#: How long an acknowledgment, or the receive of a busy worker, waits to share its request.
_GATHER_SECONDS = 0.01
#: How long a closing channel tries to send its last acknowledgments.
_CLOSE_SECONDS = 10
_CLOSE_SECONDS_IF_DOWN = 3
_MAX_REMEMBERED = 10_000
_NOT_A_MESSAGE = {"error": "This is not a Celery message.", "final": True}

#: The latest jobs that this process has acknowledged. They return if an outage loses that request.
_acknowledged = OrderedDict[tuple[str, str, float], None]()


def _identity(delivery: Delivery, message: Message) -> tuple[str, str, float]:
    """With the time, because an emptied cluster uses IDs again."""
    return delivery.queue, delivery.id, message["sent_at"]


def _task_count(kind: Literal["reserved", "active"]) -> int:
    """0 unless this process is a Celery worker. The reserved tasks include the active ones."""
    return len(getattr(sys.modules.get("celery.worker.state"), f"{kind}_requests", ()))


@dataclass(slots=True, kw_only=True, eq=False)
class Received(Held):
    consumer: "Consumer"
    is_revoked: bool = False

    def settle(self, requeue: Postpone | None) -> None:
        if not requeue:
            _acknowledged[_identity(self.delivery, self.message)] = None
            if len(_acknowledged) > _MAX_REMEMBERED:
                _acknowledged.popitem(last=False)
        self.consumer.settle(self, requeue)


class Inbox:
    """Items for one other thread, with a descriptor that is readable while there are any."""

    def __init__(self) -> None:
        self._items: deque[Received | Exception] = deque()
        #: How many tasks that thread can run at once, if it belongs to a Celery worker.
        self.concurrency = math.inf
        self.descriptor, self._writer = os.pipe()
        for each in (self.descriptor, self._writer):
            os.set_blocking(each, False)
            # Not earlier, because the background loop may still be writing.
            weakref.finalize(self, os.close, each).atexit = False

    @property
    def has_backlog(self) -> bool:
        return len(self._items) + _task_count("reserved") > self.concurrency

    def put(self, item: Received | Exception) -> None:
        self._items.append(item)
        if len(self._items) == 1:
            os.write(self._writer, b".")

    def take(self) -> Received | Exception | None:
        try:
            item = self._items.popleft()
        except IndexError:
            item = None
        if not self._items:
            with contextlib.suppress(BlockingIOError):
                os.read(self.descriptor, 4096)
            # That may have removed the byte of a new item.
            if self._items:
                os.write(self._writer, b".")
        return item

    def withdraw(self, item: Received) -> bool:
        """False if the item is not here, because the other thread has taken it."""
        try:
            self._items.remove(item)
        except ValueError:
            return False
        return True

    def wait(self, seconds: float | None) -> bool:
        """Under gevent, this blocks only the calling greenlet."""
        poll = select.poll()
        poll.register(self.descriptor, select.POLLIN)
        return bool(poll.poll(None if seconds is None else max(0, seconds * 1000)))


class Consumer(Worker):
    """A worker for one queue, whose handlers are the slots of kombu's prefetch count.

    A slot passes its job to the inbox, and returns to `prefetch` when kombu has settled that job.
    """

    def __init__(
        self,
        namespace: Namespace,
        queue: str,
        lease: float,
        prefetch: Prefetch,
        inbox: Inbox,
        deliver: Callable[[Received], None],
    ) -> None:
        cluster = namespace.cluster
        self.mailbox = Mailbox(cluster.loop)
        super().__init__(cluster, namespace.prefix + queue, 1, lease, 0, None, self.mailbox)
        #: Called on kombu's thread.
        self.deliver = deliver
        self.is_canceled = False
        self.name = queue
        self.is_empty = self.is_returning = False
        self.open_slots = 0
        self._namespace = namespace
        self._prefetch = prefetch
        self._inbox = inbox
        self._started_at = time.time()
        self._returns_in_flight = 0
        self._is_taking_turn = False
        #: The latest delivery of each job that kombu has not settled, by ID.
        self._received: dict[str, Received] = {}
        #: When the latest job arrived.
        self._received_at = -math.inf
        #: The jobs that wait for the next flush, each with the reason not to acknowledge it.
        self._settled: deque[tuple[Received, Exception | None]] = deque()
        #: During a flush: the jobs that new slots settle in the request that gets their next job.
        self._flushed: list[Finished] = []
        self._flush_timer: asyncio.TimerHandle | None = None
        self._unchecked: list[tuple[Received, list[str]]] = []

    # Called on kombu's thread

    def cancel(self) -> None:
        """Stops receiving. The jobs that kombu has are renewed until it settles them."""
        self.is_canceled = True
        self.mailbox.post(self._stop)

    def settle(self, received: Received, error: Exception | None) -> None:
        """Thread-safe. It wakes the background loop only if that has something to do now."""
        # In this order, because a flush clears its timer before it takes the settlements.
        self._settled.append((received, error))
        if not (self._flush_timer and self._may_gather()):
            self.mailbox.post(self._on_settled)

    @property
    def gathered(self) -> int:
        return len(self._settled)

    @property
    def is_done(self) -> bool:
        return self._stopping.is_set() and not self._held and not self._tasks

    # Called on the background loop

    async def close(self) -> None:
        """Requeues the jobs that kombu has not settled."""
        seconds = _CLOSE_SECONDS_IF_DOWN if self._namespace.is_down else _CLOSE_SECONDS
        self._abort_deadline = time.monotonic() + seconds
        await self.abort()

    def _on_settled(self) -> None:
        if not self._settled:
            return
        if self._may_gather():
            self._flush_later()
        else:
            self._flush()

    def _may_gather(self) -> bool:
        """Settlements gather while other slots wait for jobs, or the pool has work in reserve.

        Any thread may call this.
        """
        if self._stopping.is_set():
            return False
        # They would need a request of their own now, but can share the next receive.
        if self._poll and len(self._prefetch.members) == 1:
            return True
        if self._has_enough():
            return False
        if self._poll or self._free:
            return True
        return _task_count("reserved") - _task_count("active") > len(self._settled)

    def _has_enough(self) -> bool:
        return 2 * len(self._settled) >= self._prefetch.limit

    def _flush_later(self) -> None:
        if not self._flush_timer:
            self._flush_timer = self._cluster.loop.call_later(_GATHER_SECONDS, self._flush)

    def _flush(self) -> None:
        if self._flush_timer:
            self._flush_timer.cancel()
        self._flush_timer = None
        while self._settled:
            received, error = self._settled.popleft()
            if self._received.get(received.delivery.id) is received:
                del self._received[received.delivery.id]
            self._flushed.append(Finished(received.delivery, error, {}))
        self._prefetch.in_use -= len(self._flushed)
        self._prefetch.distribute(self)
        while self._flushed:
            if settlement := self._settlement(self._flushed.pop()):
                self._spawn(self._settle(settlement, None, 0))
        self._dispatch_soon()

    def _begin_poll(self) -> None:
        # In a steady stream, each poll costs a synced write and gets one job. So while tasks wait
        # for the pool, the next flush receives instead, and gets all that have arrived by then.
        if self._inbox.has_backlog and time.monotonic() < self._received_at + _GATHER_SECONDS:
            self._flush_later()
        else:
            super()._begin_poll()

    def add_slots(self, count: int) -> None:
        self.open_slots += count
        for _ in range(count):
            self.take(Reply(cast(Any, self)), self._flushed.pop() if self._flushed else None)

    def set_result(self, delivery: Delivery | None) -> None:
        """A slot has got a job. To its `Reply`, this object is the future."""
        self.open_slots -= 1
        if not delivery:
            return
        self._received_at = time.monotonic()
        if self.is_returning or self._prefetch.is_full:
            self.is_returning, self.is_empty = True, False
            self._returns_in_flight += 1
            return self._spawn(self._return(delivery.refund()))
        self._prefetch.in_use += 1
        if self.is_empty and not self.open_slots:
            self.is_empty = False
            self._cluster.loop.call_soon(self._prefetch.distribute)
        self._pass_on(delivery)

    async def _return(self, refund: Settlement) -> None:
        await self._settle(refund, None, 0)
        self._returns_in_flight -= 1
        self._dispatch_soon()

    def _dispatch(self, is_overdue: bool = False) -> None:
        if self._has_enough() and not self._poll:
            self._flush()
        if self.is_returning and not self._stopping.is_set():
            while self._free:
                self._free -= 1
                self._idle.pop().succeed(None)
            if not self.open_slots and not self._returns_in_flight:
                self.is_returning = self.is_empty = False
                self._prefetch.distribute()
        super()._dispatch(is_overdue)

    def _pass_on(self, delivery: Delivery) -> None:
        try:
            message = parse_job(delivery, self._namespace.prefix)
        except (KeyError, TypeError, ValueError) as error:
            log.error("The %s is not a Celery message: %r", delivery.subject, error)
            return self.settle(Received(delivery, {}, consumer=self), error)
        received = Received(delivery, message, consumer=self)
        if _identity(delivery, message) in _acknowledged:
            return received.settle(None)
        running = self._received.get(delivery.id)
        if running and running.has_started and running.message["sent_at"] == message["sent_at"]:
            # The task goes on under the new lease, and the slot of the old one is freed.
            running.delivery, received.delivery = delivery, running.delivery
            return received.settle(Postpone(0))
        self._received[delivery.id] = received
        keys = _revocations.keys_to_check(self._namespace.prefix, message, self._started_at)
        if not self._unchecked:
            if not keys:
                return self._inbox.put(received)
            self._spawn(self._check_revocations())
        # Even a job without keys, which must not overtake those that are being checked.
        self._unchecked.append((received, keys))

    async def _check_revocations(self) -> None:
        while jobs := self._unchecked.copy():
            wanted = [key for _, keys in jobs for key in keys]
            try:
                self._on_checked(jobs, await get_many(self._cluster, wanted))
            except OUTAGES:
                jobs = self._unchecked
                for received, _ in jobs:
                    received.settle(Postpone(0))
            del self._unchecked[: len(jobs)]

    def _on_checked(self, jobs: list[tuple[Received, list[str]]], stored: dict[str, Any]) -> None:
        for received, keys in jobs:
            received.is_revoked = _revocations.is_revoked(received.message, keys, stored)
            delay = 0 if received.is_revoked else seconds_until_due(received.message)
            if delay <= _DUE_SOON_SECONDS and not self._stopping.is_set():
                self._inbox.put(received)
            elif delay <= _DUE_SOON_SECONDS or AT_ETA in received.delivery.data:
                # If the cluster's clock is ahead of ours, `at` would return the job at once.
                received.settle(Postpone(delay))
            else:
                self._spawn(self._send_again(received))

    async def _send_again(self, received: Received) -> None:
        """Replaces the job by one with a new `at`, which a nack cannot give."""
        delivery, (at, fields) = received.delivery, next_delivery(received.message)
        queue, data = delivery.queue, delivery.data | fields
        # If this fails, the nack postpones the job.
        with contextlib.suppress(ParleyError):
            job = await call(self._cluster, "queue.job", queue, None, {"id": delivery.id})
            options = {name: job[name] for name in ("priority", "attempts")}
            ack = operation("queue.ack", queue, delivery.receipt)
            await batch(
                self._cluster, [ack, operation("queue.send", queue, data, at=at, **options)]
            )
            delivery.lease.end()
            self._drop(delivery)
        received.settle(Postpone(seconds_until_due(received.message)))

    def _settlement(self, finished: Finished) -> Settlement | None:
        """Celery does not stop a task that has lost its lease, so its acknowledgment stands."""
        delivery, error = finished.delivery, finished.error
        if delivery not in self._held or delivery.is_settling:
            return None
        if error is None or isinstance(error, Postpone):
            settlement = settlement_of(delivery, error)
            settlement.retries_while = self._is_open
            return settlement
        return delivery.failure(_NOT_A_MESSAGE)

    def _is_open(self) -> bool:
        return self._abort_deadline is None

    def _check_for_hang(self, delivery: Delivery) -> None:
        """A task outlives its lease by design. A stopped cluster may not even have ended that."""
        received = self._received.get(delivery.id) if delivery.lease.lost else None
        if received and received.has_started and not delivery.is_reported_as_hung:
            delivery.is_reported_as_hung = True
            log.warning("The lease of %s is lost, so its task may run twice.", delivery.subject)
            self._cluster.spawn(self._regain(delivery))

    async def _regain(self, delivery: Delivery) -> None:
        while not delivery.is_settling:
            with contextlib.suppress(*OUTAGES):
                if (await self._cluster.send(delivery.renewal())).status != 200:
                    return
                await asyncio.sleep(self._lease / 4)
            await asyncio.sleep(0.1)

    async def _receive(self, request: Request) -> Answer:
        if not self.is_empty:
            # Its turn lasts until the queue is found empty. At first, other queues may yet join.
            if len(self._prefetch.members) > 1 or self._received_at == -math.inf:
                self._is_taking_turn = True
                try:
                    answer = await self._cluster.send(request)
                finally:
                    self._is_taking_turn = False
                if answer.is_error(404):
                    self.is_empty = True
                    self._prefetch.distribute()
                return answer
            self.is_empty = True
        # Confirming a provisional delivery costs a request, and guards against a node that has
        # died during a long wait. That is unlikely so soon after a job.
        if time.monotonic() < (busy_until := self._received_at + _BUSY_SECONDS):
            request.waits_until = busy_until
            return await self._cluster.send(request)
        return await super()._receive(request)

    def _stop(self) -> None:
        self._prefetch.leave(self)
        # kombu may never read its inbox again, as in a warm shutdown that waits for a long task.
        for received in self._received.values():
            if self._inbox.withdraw(received):
                received.settle(Postpone(0))
        self._flush()
        # If this receive were canceled, its jobs would wait for their leases to expire.
        if self._poll and self._is_taking_turn:
            self._tasks.add(self._poll)
            self._poll.add_done_callback(self._forget)
            self._poll = None
        super()._stop()
        # The client is shared, and outlives any number of consumers.
        self._cluster.closers.discard(self._on_close)

    def _fail(self, error: Exception) -> None:
        if not self._failure:
            self._inbox.put(error)
        super()._fail(error)
