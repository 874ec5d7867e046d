"""The half of a channel that consumes messages."""

import contextlib
from collections.abc import Callable
from typing import Any

from .._arguments import log
from .._deliveries import Delivery
from .._errors import Full, ParleyError, Postpone
from .._grants import Grants
from .._requests import Answer, build_request
from ._consumers import Consumer, Received
from ._declarations import check_consumer
from ._errors import OUTAGES, translated
from ._held import Crash, Held, Rejection
from ._messages import parse_job
from ._prefetch import DEFAULT_COUNT, Prefetch
from ._routing import RoutingChannel
from ._waits import seconds_waited


class Channel(RoutingChannel):
    def __init__(self, connection: Any, **options: Any) -> None:
        super().__init__(connection, **options)
        self.prefetch = Prefetch(DEFAULT_COUNT, self._options.queue_order)
        #: By tag.
        self._active: dict[str, Consumer] = {}
        #: The active consumers, and the canceled ones that may still hold jobs.
        self._workers: list[Consumer] = []
        #: By delivery tag.
        self._unsettled: dict[str, Held] = {}

    def basic_qos(
        self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False
    ) -> None:
        """The count applies to all queues of the channel together."""
        self.is_consuming = True
        self._cluster.call_soon(lambda: self.prefetch.resize(prefetch_count or DEFAULT_COUNT))

    def basic_consume(
        self,
        queue: str,
        no_ack: bool,
        callback: Callable[[Any], None],
        consumer_tag: str,
        **options: Any,
    ) -> None:
        def deliver(received: Received) -> None:
            if received.is_revoked:
                from celery.worker.state import revoked

                revoked.add(received.message["headers"]["id"])
            callback(self._accept(received, no_ack))

        check_consumer(queue, options.get("arguments"))
        queue, inbox = self._aliases.get(queue, queue), self.connection.inbox
        prefetch = Prefetch(DEFAULT_COUNT) if no_ack else self.prefetch
        consumer = Consumer(self._prompt, queue, self._options.lease, prefetch, inbox, deliver)
        self._workers = [*(each for each in self._workers if not each.is_done), consumer]
        self._active[consumer_tag] = consumer
        consumer.mailbox.post(prefetch.join, consumer)

    def basic_cancel(self, consumer_tag: str) -> None:
        if consumer_tag not in self._active or self._cluster.is_inherited:
            return
        consumer = self._active.pop(consumer_tag)
        queue = consumer.name
        consumer.cancel()
        if any(other.name == queue for other in self._active.values()):
            return
        if self._is_bound(queue) and self._declarations.get(queue, {}).get("auto_delete"):
            if self._may_be_shared(queue):
                # It expires when its other consumers, too, have stopped renewing it.
                return self._stop_renewing(*[k for k in self._renewals if k[1].queue == queue])
            # Its acknowledgments come first, because a purge would make them fail.
            self._cluster.run(consumer.close)
            with contextlib.suppress(Full, *OUTAGES):
                self.queue_delete(queue)

    @translated
    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        name = self._prompt.prefix + self._aliases.get(queue, queue)
        request = build_request("queue.receive", name, visibility=self._options.lease)
        with Grants(self._cluster) as grants:
            grants.watch(request)
            if (answer := self._namespace.request(request)).is_error(404):
                return None
            try:
                held = self._hold(name, answer)
            except (KeyError, TypeError, ValueError):
                # It is not a message. If it were given back, it would block the queue.
                grants.close()
                raise
        return self._accept(held, no_ack)

    def _hold(self, queue: str, answer: Answer) -> Held:
        delivery = Delivery(self._cluster, queue, answer.json(), self._options.lease)
        message = parse_job(delivery, self._prompt.prefix)
        try:
            self._cluster.run(delivery.lease.start, answer.sent_at)
        except BaseException:
            self._cluster.call_soon(delivery.lease.end)
            raise
        return Held(delivery, message)

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        tags = list(self._unsettled) if multiple else [delivery_tag]
        for tag in tags[: tags.index(delivery_tag) + 1]:
            self.basic_reject(tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        if held := self._unsettled.pop(delivery_tag, None):
            held.settle(None if not requeue else Crash(held.crash) if held.crash else Rejection(0))

    def release(self, delivery_tag: str) -> None:
        """Requeues a message that the application has not settled."""
        if held := self._unsettled.pop(delivery_tag, None):
            if held.has_started and seconds_waited(held.delivery.ack_token):
                return held.settle(Postpone(0))
            held.settle(Crash("The worker has stopped.") if held.has_started else Postpone(0))

    def basic_recover(self, requeue: bool = False) -> None:
        for tag in list(self._unsettled):
            self.basic_reject(tag, requeue=True)

    def _accept(self, held: Held, no_ack: bool) -> Any:
        accepted = self.Message(held.message, channel=self)
        if no_ack:
            held.settle(None)
        else:
            self._unsettled[accepted.delivery_tag] = accepted.held = held
        return accepted

    def close(self) -> None:
        # A forked child must leave its parent's queues and jobs alone.
        if not self.closed and not self._cluster.is_inherited:
            try:
                for tag in list(self._active):
                    self.basic_cancel(tag)
            except ParleyError as error:
                log.warning("A temporary queue is left to expire: %s", error)
            self._stop_renewing(*self._renewals)
            for consumer in self._workers:
                consumer.cancel()
            for tag in list(self._unsettled):
                self.release(tag)
            for closing in [self._cluster.start(each.close) for each in self._workers]:
                closing.wait()
        super().close()
