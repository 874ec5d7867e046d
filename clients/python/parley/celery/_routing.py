"""The half of a channel that declares queues and publishes messages."""
# mypy: allow-subclassing-any

import contextlib
from typing import Any

from amqp.exceptions import RecoverableConnectionError
from amqp.protocol import queue_declare_ok_t
from kombu.transport import base, virtual

from .._arguments import log, warn_once
from .._calls import new_key
from .._errors import Full
from .._requests import Request
from . import _process, _replies, _revocations
from ._bindings import Binding, Bindings
from ._declarations import check_declaration, check_exchange
from ._errors import OUTAGES, ParleyError, translated
from ._messages import Message, job_request
from ._namespace import Background, Limits, Namespace
from ._priorities import HIGHEST
from ._publications import Publication
from ._settings import BrokerOptions, duration, warn_of
from ._workflows import use_headroom, wait_for_room

#: A temporary queue outlives its owner by at least this many leases.
_LEASES_PER_LIFETIME = 2
#: A subscriber that has this many unread messages misses further ones.
_MAX_UNREAD = 10_000
#: In the properties, which kombu keeps when it publishes a message again after an error.
_PUBLICATION = "parley_publication"
_TIMEOUTS = ("timeout", "confirm_timeout")


class RoutingChannel(virtual.Channel):
    supports_fanout = True
    from_transport_options = ()
    #: It has a prefetch count, which a worker sets before it declares its task queues.
    is_consuming = False

    def __init__(self, connection: Any, **options: Any) -> None:
        super().__init__(connection, **options)
        self._options: BrokerOptions = connection.options
        self._prompt: Namespace = connection.namespace
        self._patient = self._prompt.within(self._options.task_limits)
        self._cluster = self._prompt.cluster
        #: The names in the cluster of the control queues, by the names that Celery gives them.
        self._aliases: dict[str, str] = {}
        self._declarations: dict[str, dict[str, Any]] = {}
        self._renewals: dict[tuple[str, Binding], Background] = {}
        #: The bindings of permanent queues that this channel has declared, with their exchanges.
        self._permanent: set[tuple[str, Binding]] = set()

    @property
    def _namespace(self) -> Namespace:
        return self._patient if _process.is_unattended() else self._prompt

    # Queues and bindings

    def exchange_declare(
        self, exchange: str | None = None, type: str = "direct", *args: Any, **options: Any
    ) -> None:
        check_exchange(exchange, type, options.get("arguments"))
        super().exchange_declare(exchange, type, *args, **options)

    def prepare_queue_arguments(self, arguments: dict[str, Any], **options: Any) -> Any:
        return base.to_rabbitmq_queue_arguments(arguments, **options)

    def queue_declare(self, queue: str = "", passive: bool = False, **options: Any) -> Any:
        """Every queue exists. Only a passive declaration asks the cluster for its size."""
        queue = queue or f"amq.gen-{new_key()}"
        if passive:
            return queue_declare_ok_t(queue, self._size(queue), 0)
        if (highest := check_declaration(queue, options, self._options.priorities)) < HIGHEST:
            self.connection.max_priorities[queue] = highest
        self._declarations[queue] = options
        return queue_declare_ok_t(queue, 0, 0)

    def queue_bind(
        self, queue: str, exchange: str | None = None, routing_key: str = "", **options: Any
    ) -> None:
        warn_of(options.get("arguments"), f"in a binding of the queue {queue!r}")
        exchange = exchange or "amq.direct"
        lifetime, kind = self._lifetime(queue, exchange), self.typeof(exchange).type
        declaration = self._declarations.get(queue, {})
        # Two workers with the same name must both get each command.
        if queue.endswith(".pidbox") and kind == "fanout" and declaration.get("auto_delete"):
            queue = self._aliases.setdefault(queue, f"{new_key()[:8]}.{queue}")
            self._declarations[queue] = declaration
        binding = Binding(queue, routing_key or "", bool(lifetime), kind)
        if (exchange, binding) in self._renewals:
            return
        namespace, is_added = self._namespace, True
        bindings = Bindings(namespace, exchange)
        try:
            # It must not get the messages that were meant for an earlier owner.
            if lifetime and declaration.get("exclusive") and not self._is_bound(queue):
                self._purge(queue)
            wait_for_room(lambda: namespace.run(bindings.add, binding, lifetime))
        except Full:
            # Only a worker can make room. A sender would lose the tasks that need this binding.
            if not (self.is_consuming or (lifetime and _process.worker_app())):
                raise
            log.warning("The cluster is full. The queue %r is bound once there is room.", queue)
            is_added = False
        self.state.binding_declare(queue, exchange, routing_key, None)
        if lifetime or not is_added:
            renewal = self._renewals[exchange, binding] = Background(self._cluster)
            renewal.start(lambda: bindings.keep_alive(binding, lifetime, is_added))
        if not lifetime:
            self._permanent.add((exchange, binding))

    def queue_unbind(
        self, queue: str, exchange: str | None = None, routing_key: str = "", **_: Any
    ) -> None:
        exchange = exchange or "amq.direct"
        queue = self._aliases.get(queue, queue)
        binding = Binding(queue, routing_key or "", True, self.typeof(exchange).type)
        permanent = exchange, binding._replace(is_temporary=False)
        self._stop_renewing((exchange, binding), permanent)
        self._permanent.discard(permanent)
        self._namespace.run(Bindings(self._namespace, exchange).remove, queue, routing_key or "")
        self.state.binding_delete(queue, exchange, routing_key)

    def queue_delete(self, queue: str, if_empty: bool = False, **_: Any) -> None:
        queue = self._aliases.get(queue, queue)
        if if_empty and self._size(queue):
            return
        self._stop_renewing(*[key for key in self._renewals if key[1].queue == queue])
        self._permanent = {key for key in self._permanent if key[1].queue != queue}
        exchanges = {each.exchange for each in self.state.queue_bindings(queue)}
        self.state.queue_bindings_delete(queue)
        self._declarations.pop(queue, None)
        namespace = self._namespace.briefly()
        for exchange in exchanges:
            namespace.run(Bindings(namespace, exchange).remove, queue)
        namespace.call("queue.purge", namespace.prefix + queue)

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
            return float(max(expires, _LEASES_PER_LIFETIME * self._options.lease))
        return None

    def _is_bound(self, queue: str) -> bool:
        return any(each.queue == queue and each.is_temporary for _, each in self._renewals)

    def _may_be_shared(self, queue: str) -> bool:
        """A control or reply queue has one owner, even if Celery does not make it exclusive."""
        return not (self._declarations[queue].get("exclusive") or queue.endswith(".pidbox"))

    def _stop_renewing(self, *keys: tuple[str, Binding]) -> None:
        for key in keys:
            if renewal := self._renewals.pop(key, None):
                renewal.cancel()

    def _size(self, queue: str) -> int:
        stats = self._namespace.call("queue.stats", self._namespace.prefix + queue)
        return int(stats["depth"] + stats["delayed"])

    def _purge(self, queue: str) -> int:
        purged = self._namespace.call("queue.purge", self._namespace.prefix + queue)
        return int(purged["count"])

    # Publishing

    @translated
    def basic_publish(self, message: Message, exchange: str, routing_key: str, **call: Any) -> None:
        properties = message["properties"]
        publication = properties.setdefault(_PUBLICATION, Publication(self._prompt.cluster.slots))
        what = message, exchange, routing_key, publication
        with publication.attempt():
            if call.get("timeout") or call.get("confirm_timeout"):
                timeout = min(duration(name, call[name]) for name in _TIMEOUTS if call.get(name))
                limits = Limits(timeout, min(timeout, self._namespace.limits.retry_period))
                use_headroom(lambda: self._publish(self._prompt.within(limits), *what))
            elif _process.is_unattended():
                id = message["headers"].get("id")
                wait_for_room(lambda: self._publish(self._patient, *what), id)
            else:
                self._publish(self._prompt, *what)
        # After a failure it stays, for kombu's retry.
        del properties[_PUBLICATION]

    def _publish(
        self,
        namespace: Namespace,
        message: Message,
        exchange: str,
        routing_key: str,
        publication: Publication,
    ) -> None:
        delivery_info = {"exchange": exchange, "routing_key": routing_key}
        properties = {**message["properties"], "delivery_info": delivery_info}
        del properties[_PUBLICATION]
        message = {**message, "properties": properties}
        if not exchange:
            if _replies.is_reply_queue(routing_key) and (
                app := _process.task_app() or _process.worker_app()
            ):
                _replies.postpone_expiry(namespace, routing_key, message, app)
            request = self._job_request(routing_key, message, publication)
            return namespace.request(request).check()
        if self.closed:
            # kombu has reconnected while it declared the queue.
            raise RecoverableConnectionError("The channel is closed.")
        if exchange.endswith(".pidbox"):
            self._send_control(namespace, message, exchange, routing_key, publication)
        elif (app := _process.worker_app()) and exchange == app.conf.event_exchange:
            self._send_event(message, exchange, routing_key, publication)
        else:
            self._route(namespace, message, exchange, routing_key, publication)

    def _job_request(
        self, queue: str, message: Message, publication: Publication, limit: int | None = None
    ) -> Request:
        options, name = self._options, self._prompt.prefix + queue
        highest = self.connection.max_priorities.get(queue, HIGHEST)
        priority = options.priorities.of_job(self._get_message_priority(message), highest) or None
        request = job_request(
            name,
            message,
            publication.dedup,
            priority=priority,
            attempts=options.attempts,
            limit=limit,
        )
        return publication.add(request)

    def _send_control(
        self,
        namespace: Namespace,
        message: Message,
        exchange: str,
        routing_key: str,
        publication: Publication,
    ) -> None:
        try:
            if self.typeof(exchange).type == "fanout":
                revocations = _revocations.store_requests(namespace.prefix, message)
                for answer in namespace.send_all(revocations):
                    answer.check()
            self._route(namespace, message, exchange, routing_key, publication)
        except OUTAGES as error:
            # After an error, a worker would replace its control queue, and miss commands.
            if _process.worker_app() and exchange.startswith("reply."):
                return log.warning("The reply to a command is lost: %s", error)
            # kombu would retry forever, because no retry policy applies to commands.
            raise ParleyError(error.detail, error.status, error.node) from error

    def _send_event(
        self, message: Message, exchange: str, routing_key: str, publication: Publication
    ) -> None:
        """A worker must not wait for the cluster in its event loop, where it ignores SIGTERM."""
        namespace, is_heartbeat = self._prompt.briefly(), routing_key.startswith("worker.")
        with contextlib.suppress(*OUTAGES):
            try:
                if is_heartbeat or not namespace.is_down:
                    return self._route(namespace, message, exchange, routing_key, publication)
            except Full:
                return warn_once("Monitors miss events while the cluster is full.")
        if not is_heartbeat:
            # Celery keeps the event for later.
            raise ParleyError("The cluster is unavailable.")

    def _route(
        self,
        namespace: Namespace,
        message: Message,
        exchange: str,
        routing_key: str,
        publication: Publication,
    ) -> None:
        bindings = Bindings(namespace, exchange)
        matching = [each for each in bindings.read() if self._matches(exchange, each, routing_key)]
        if not matching:
            # The cluster may have been replaced, and kombu declares a queue once per connection.
            own = [each for name, each in self._permanent if name == exchange]
            matching = [each for each in own if self._matches(exchange, each, routing_key)]
            if matching and bindings.has_removals():
                matching = []
            for binding in matching:
                namespace.run(bindings.add, binding, None)
        recipients = list({each.queue: each for each in matching}.values())
        recipients = recipients or self._fallback(exchange)
        # A task queue with `expires` is temporary too, but must not miss tasks.
        is_task = "task" in message["headers"]
        subscribers = {
            each.queue
            for each in recipients
            if each.is_temporary and (each.exchange_type == "fanout" or not is_task)
        }
        requests = []
        for queue, *_ in recipients:
            limit = _MAX_UNREAD if queue in subscribers else None
            requests.append(self._job_request(queue, message, publication, limit))
        answers = namespace.send_all(requests)
        if any(each.is_temporary for each in recipients):
            namespace.run(bindings.remove_expired, recipients)
        for recipient, answer in zip(recipients, answers, strict=True):
            if recipient.queue in subscribers and answer.is_error(429):
                warn_once("A subscriber misses messages, because it has too many unread ones.")
            else:
                answer.check()

    def _fallback(self, exchange: str) -> list[Binding]:
        """For a message that no binding matches. A late reply to a command is not worth keeping."""
        queue, kind = self._options.deadletter_queue, self.typeof(exchange).type
        if not queue or kind != "direct" or exchange.endswith(".pidbox"):
            return []
        return [Binding(queue, "", False, kind)]
