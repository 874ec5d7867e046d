"""The kombu transport.

kombu's virtual transport supplies messages and the rules of exchanges. Its polling, its delivery
tables and its restoring of messages are replaced by the library's workers and leases.
"""
# mypy: allow-subclassing-any

import asyncio
import contextlib
import functools
import math
import os
import time
from collections.abc import Callable
from typing import Any

from amqp.protocol import queue_declare_ok_t
from kombu.transport import base, virtual

from .._arguments import log, seconds, warn_once
from .._calls import new_key
from .._deliveries import Delivery
from .._errors import OutcomeUnknown, ParleyError, Postpone, Unavailable
from .._requests import Parameter, build_request
from .._retries import RetryState
from .._routes import VERSION
from . import _revocations
from ._bindings import Binding, Bindings
from ._consumers import Consumer, Inbox, Received, Rejection, settlement_of
from ._messages import Message, job_request, parse_job
from ._namespace import Namespace, open_namespace

#: A temporary queue outlives its owner by at least this many leases.
_LEASES_PER_LIFETIME = 2
#: A subscriber that has this many unread messages misses further ones.
_MAX_UNREAD = 10_000
#: The prefetch count of a consumer that has none, or that does not acknowledge.
_DEFAULT_PREFETCH = 100
#: In the properties, which kombu keeps when it publishes a message again after an error.
_KEY = "parley_deduplication_key"

#: Acknowledges a job if it gets None, and otherwise requeues it.
Settle = Callable[[Postpone | None], None]


class Channel(virtual.Channel):
    supports_fanout = True
    from_transport_options = ("lease", "redis_priorities")
    #: Seconds after which the tasks of a dead worker are delivered again.
    lease = 30.0
    #: 0 is the highest priority, not 9.
    redis_priorities = False

    def __init__(self, connection: "Transport", **options: Any) -> None:
        super().__init__(connection, **options)
        self.lease = seconds(self.lease)
        if not 1 <= self.lease < math.inf:
            raise ValueError(f"lease must be at least 1 second, not {self.lease}.")
        self._namespace: Namespace = connection.namespace
        self._cluster = self._namespace.cluster
        self._prefetch = 0
        #: By tag, with the queue and `no_ack`.
        self._active: dict[str, tuple[Consumer, str, bool]] = {}
        #: The active consumers, and the canceled ones that may still hold jobs.
        self._workers: list[Consumer] = []
        #: By delivery tag.
        self._unsettled: dict[str, Settle] = {}
        self._declarations: dict[str, dict[str, Any]] = {}
        self._renewals: dict[tuple[str, Binding], asyncio.Task[None]] = {}
        #: The bindings of permanent queues that this channel has declared, with their exchanges.
        self._permanent: set[tuple[str, Binding]] = set()

    # Queues and bindings

    def prepare_queue_arguments(self, arguments: dict[str, Any], **options: Any) -> Any:
        return base.to_rabbitmq_queue_arguments(arguments, **options)

    def queue_declare(self, queue: str = "", passive: bool = False, **options: Any) -> Any:
        """Every queue exists. Only a passive declaration asks the cluster for its size."""
        queue = queue or f"amq.gen-{new_key()}"
        if passive:
            return queue_declare_ok_t(queue, self._size(queue), 0)
        self._declarations[queue] = options
        return queue_declare_ok_t(queue, 0, 0)

    def queue_bind(
        self, queue: str, exchange: str | None = None, routing_key: str = "", **_: Any
    ) -> None:
        exchange = exchange or "amq.direct"
        lifetime = self._lifetime(queue, exchange)
        binding = Binding(queue, routing_key or "", bool(lifetime), self.typeof(exchange).type)
        if (exchange, binding) in self._renewals:
            return
        # A restarted worker must not obey the commands that were meant for its predecessor.
        if lifetime and self._declarations[queue].get("exclusive") and not self._is_bound(queue):
            self._purge(queue)
        bindings = Bindings(self._namespace, exchange)
        self._cluster.run(bindings.add, binding, lifetime)
        self.state.binding_declare(queue, exchange, routing_key, None)
        if lifetime:
            renewal = self._cluster.run(bindings.keep_alive, binding, lifetime)
            self._renewals[exchange, binding] = renewal
        else:
            self._permanent.add((exchange, binding))

    def queue_unbind(
        self, queue: str, exchange: str | None = None, routing_key: str = "", **_: Any
    ) -> None:
        exchange = exchange or "amq.direct"
        binding = Binding(queue, routing_key or "", True, self.typeof(exchange).type)
        self._stop_renewing((exchange, binding))
        self._permanent.discard((exchange, binding._replace(is_temporary=False)))
        self._cluster.run(Bindings(self._namespace, exchange).remove, queue, routing_key or "")
        self.state.binding_delete(queue, exchange, routing_key)

    def queue_delete(self, queue: str, if_empty: bool = False, **_: Any) -> None:
        if if_empty and self._size(queue):
            return
        self._stop_renewing(*[key for key in self._renewals if key[1].queue == queue])
        self._permanent = {key for key in self._permanent if key[1].queue != queue}
        exchanges = {each.exchange for each in self.state.queue_bindings(queue)}
        self.state.queue_bindings_delete(queue)
        self._declarations.pop(queue, None)
        for exchange in exchanges:
            self._cluster.run(Bindings(self._namespace, exchange).remove, queue)
        self._purge(queue)

    def get_table(self, exchange: str) -> list[tuple[str, str | None, str]]:
        return [self._row(exchange, each) for each in Bindings(self._namespace, exchange).read()]

    def _row(self, exchange: str, binding: Binding) -> Any:
        rules = self.exchange_types[binding.exchange_type]
        return rules.prepare_bind(binding.queue, exchange, binding.routing_key, None)

    def _matches(self, exchange: str, binding: Binding, routing_key: str) -> bool:
        rules = self.exchange_types[binding.exchange_type]
        return bool(rules.lookup([self._row(exchange, binding)], exchange, routing_key, None))

    def _lifetime(self, queue: str, exchange: str) -> float | None:
        """None for a queue that stays. A durable task queue does, even with `auto_delete`."""
        options = self._declarations.get(queue, {})
        expires = (options.get("arguments") or {}).get("x-expires", 0) / 1000
        is_transient = not options.get("durable") or self.typeof(exchange).type == "fanout"
        if expires or (options.get("auto_delete") and is_transient):
            return float(max(expires, _LEASES_PER_LIFETIME * self.lease))
        return None

    def _is_bound(self, queue: str) -> bool:
        return any(binding.queue == queue for _, binding in self._renewals)

    def _may_be_shared(self, queue: str) -> bool:
        """A control or reply queue has one owner, even if Celery does not make it exclusive."""
        return not (self._declarations[queue].get("exclusive") or queue.endswith(".pidbox"))

    def _stop_renewing(self, *keys: tuple[str, Binding]) -> None:
        for key in keys:
            if renewal := self._renewals.pop(key, None):
                self._cluster.call_soon(renewal.cancel)

    def _size(self, queue: str) -> int:
        stats = self._namespace.client.call("queue.stats", self._namespace.prefix + queue)
        return int(stats["depth"] + stats["delayed"])

    def _purge(self, queue: str) -> int:
        purged = self._namespace.client.call("queue.purge", self._namespace.prefix + queue)
        return int(purged["count"])

    # Publishing

    def basic_publish(self, message: Message, exchange: str, routing_key: str, **_: Any) -> None:
        key = message["properties"].setdefault(_KEY, new_key())
        properties = {name: each for name, each in message["properties"].items() if name != _KEY}
        properties["delivery_info"] = {"exchange": exchange, "routing_key": routing_key}
        message = {**message, "properties": properties}
        priority = self._get_message_priority(message, reverse=self.redis_priorities) or None
        prefix = self._namespace.prefix
        if not exchange:
            request = job_request(prefix + routing_key, message, key, priority=priority)
            return self._cluster.request(request).check()
        if exchange.endswith(".pidbox") and self.typeof(exchange).type == "fanout":
            for answer in self._namespace.send_all(_revocations.store_requests(prefix, message)):
                answer.check()
        self._route(message, exchange, routing_key, key, priority)

    def _route(
        self, message: Message, exchange: str, routing_key: str, key: str, priority: Parameter
    ) -> None:
        bindings = Bindings(self._namespace, exchange)
        matching = [each for each in bindings.read() if self._matches(exchange, each, routing_key)]
        if not matching:
            # The cluster may have been replaced, and kombu declares a queue once per connection.
            own = [each for name, each in self._permanent if name == exchange]
            matching = [each for each in own if self._matches(exchange, each, routing_key)]
            if matching and bindings.has_removals():
                return
            for binding in matching:
                self._cluster.run(bindings.add, binding, None)
        recipients = list({each.queue: each for each in matching}.values())
        # A task queue with `expires` is temporary too, but must not miss tasks.
        is_task = "task" in message["headers"]
        subscribers = {
            each.queue
            for each in recipients
            if each.is_temporary and (each.exchange_type == "fanout" or not is_task)
        }
        requests = []
        for queue, *_ in recipients:
            name = self._namespace.prefix + queue
            limit = _MAX_UNREAD if queue in subscribers else None
            requests.append(job_request(name, message, key, priority=priority, limit=limit))
        answers = self._namespace.send_all(requests)
        if any(each.is_temporary for each in recipients):
            self._cluster.run(bindings.remove_expired, recipients)
        for recipient, answer in zip(recipients, answers, strict=True):
            if recipient.queue in subscribers and answer.is_error(429):
                warn_once("A subscriber misses messages, because it has too many unread ones.")
            else:
                answer.check()

    # Consuming

    def basic_qos(
        self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False
    ) -> None:
        """The count applies to each queue."""
        self._prefetch = prefetch_count
        for consumer, _, no_ack in self._active.values():
            consumer.resize(self._slots(no_ack))

    def basic_consume(
        self, queue: str, no_ack: bool, callback: Callable[[Any], None], consumer_tag: str, **_: Any
    ) -> None:
        def deliver(received: Received) -> None:
            if received.is_revoked:
                from celery.worker.state import revoked

                revoked.add(received.message["headers"]["id"])
            callback(self._accept(received.message, received.settle, no_ack))

        consumer = Consumer(self._namespace, queue, self.lease, self.connection.inbox, deliver)
        self._workers = [*(each for each in self._workers if not each.is_done), consumer]
        self._active[consumer_tag] = consumer, queue, no_ack
        consumer.resize(self._slots(no_ack))

    def basic_cancel(self, consumer_tag: str) -> None:
        if consumer_tag not in self._active or self._cluster.is_inherited:
            return
        consumer, queue, _ = self._active.pop(consumer_tag)
        consumer.cancel()
        if any(other == queue for _, other, _ in self._active.values()):
            return
        if self._is_bound(queue) and self._declarations.get(queue, {}).get("auto_delete"):
            if self._may_be_shared(queue):
                # It expires when its other consumers, too, have stopped renewing it.
                return self._stop_renewing(*[k for k in self._renewals if k[1].queue == queue])
            # Its acknowledgments come first, because a purge would make them fail.
            self._cluster.run(consumer.close)
            with contextlib.suppress(Unavailable, OutcomeUnknown):
                self.queue_delete(queue)

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        cluster, name = self._cluster, self._namespace.prefix + queue
        request = build_request("queue.receive", name, visibility=self.lease)
        if (answer := cluster.request(request)).is_error(404):
            return None
        delivery = Delivery(cluster, name, answer.json(), self.lease)
        message = parse_job(delivery.data, delivery.receipt["receipt"], delivery.count > 1)
        cluster.run(delivery.lease.start, answer.sent_at)

        def settle(requeue: Postpone | None) -> None:
            cluster.run(settlement_of(delivery, requeue).complete)

        return self._accept(message, settle, no_ack)

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        tags = list(self._unsettled) if multiple else [delivery_tag]
        for tag in tags[: tags.index(delivery_tag) + 1]:
            self.basic_reject(tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        if settle := self._unsettled.pop(delivery_tag, None):
            settle(Rejection(0) if requeue else None)

    def basic_recover(self, requeue: bool = False) -> None:
        for tag in list(self._unsettled):
            self.basic_reject(tag, requeue=True)

    def _slots(self, no_ack: bool) -> int:
        return _DEFAULT_PREFETCH if no_ack else self._prefetch or _DEFAULT_PREFETCH

    def _accept(self, message: Message, settle: Settle, no_ack: bool) -> Any:
        accepted = self.Message(message, channel=self)
        if no_ack:
            settle(None)
        else:
            self._unsettled[accepted.delivery_tag] = settle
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
            while self._unsettled:
                self._unsettled.popitem()[1](Postpone(0))
            for closing in [self._cluster.start(each.close) for each in self._workers]:
                closing.wait()
        super().close()


class Transport(virtual.Transport):
    Channel = Channel
    default_port = 8000
    driver_type = driver_name = "parley"
    connection_errors = (*virtual.Transport.connection_errors, Unavailable, OutcomeUnknown)
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"])
    )
    _hub: Any = None
    _process: int | None = None

    def driver_version(self) -> str:
        return VERSION

    @functools.cached_property
    def namespace(self) -> Namespace:
        """The library gets all nodes, so it fails over without kombu's noticing."""
        client = self.client
        if client.ssl and client.transport_cls != "parleys":
            raise ValueError("broker_use_ssl is set. For TLS, use parleys:// and PARLEY_CA.")
        if client.alt:
            return open_namespace(client.alt)
        user = "@" if client.userid or client.password else ""
        host = client.hostname or "localhost"
        address = f"{f'[{host}]' if ':' in host else host}:{client.port or self.default_port}"
        return open_namespace([f"{client.transport_cls}://{user}{address}/{client.virtual_host}"])

    @functools.cached_property
    def inbox(self) -> Inbox:
        return Inbox()

    def verify_connection(self, connection: object) -> bool:
        """A web server may fork without kombu's noticing. The child then connects again."""
        return self._process == os.getpid()

    def establish_connection(self) -> Any:
        if self._process not in (None, os.getpid()):
            super().__init__(self.client)
            self.__dict__.pop("inbox", None)
            self._hub = None
        self._process = os.getpid()
        cluster = self.namespace.cluster
        retry = RetryState(cluster, self.client.connect_timeout)
        cluster.run(cluster.send, build_request("node.ready"), retry).check()
        return super().establish_connection()

    def register_with_event_loop(self, connection: object, loop: Any) -> None:
        self._hub = loop
        loop.add_reader(self.inbox.descriptor, self._deliver_next)

    def close_connection(self, connection: object) -> None:
        super().close_connection(connection)
        if self._hub and self.verify_connection(connection):
            self._hub.remove(self.inbox.descriptor)

    def drain_events(self, connection: object, timeout: float | None = None) -> None:
        end = None if timeout is None else time.monotonic() + timeout
        while not self._deliver_next():
            if not self.inbox.wait(None if end is None else end - time.monotonic()):
                raise TimeoutError

    def _deliver_next(self) -> bool:
        """One message at a time, because the solo pool runs its task before this returns."""
        while received := self.inbox.take():
            if isinstance(received, Exception):
                raise received
            if not received.consumer.is_canceled and not received.delivery.lease.lost:
                received.consumer.deliver(received)
                return True
            received.settle(Postpone(0))
        return False
