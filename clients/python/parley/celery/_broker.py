"""The kombu transport.

kombu's virtual transport supplies messages and the rules of exchanges. Its polling, its delivery
tables and its restoring of messages are replaced by the library's workers and leases.
"""
# mypy: allow-subclassing-any

import functools
import os
import time
from typing import Any
from urllib.parse import unquote, urlsplit

from celery import current_app, signals
from kombu.transport import virtual

from .._arguments import warn_once
from .._celery_urls import moved, parse_urls, without_secrets
from .._errors import Postpone
from .._routes import VERSION
from . import _names, _process, _testing
from ._channel import Channel
from ._consumers import Inbox
from ._declarations import EXCHANGE_TYPES, check_task_queue
from ._errors import OUTAGES, translated
from ._namespace import Namespace, Sender, open_namespace
from ._settings import USE_A_PATH, BrokerOptions, unsupported


class Transport(virtual.Transport):
    Channel = Channel
    default_port = 8000
    driver_type = driver_name = "parley"
    connection_errors = (*virtual.Transport.connection_errors, *OUTAGES)
    # Without these, kombu reconnects only once for a message, whatever the retry policy says.
    recoverable_connection_errors = (*connection_errors, *virtual.Transport.channel_errors)
    # kombu's own parsing drops the scheme if `broker_transport` is set, and with it TLS.
    can_parse_url = True
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=EXCHANGE_TYPES
    )
    _hub: Any = None
    _pid: int | None = None

    def __init__(self, client: Any, **options: Any) -> None:
        super().__init__(client, **options)
        #: By queue. kombu declares a queue only once for all channels of a connection.
        self.max_priorities: dict[str, int] = {}
        if _testing.is_node_url(client.hostname):
            # Celery has read this URL before it has loaded this package.
            own = moved(current_app.conf.broker_write_url, client.hostname)
            client.hostname = own or client.hostname
        if "://" in (client.hostname or ""):
            _take_urls(client)
        # The library fails over, so each of kombu's attempts covers all nodes and earns a pause.
        client.cycle = None
        client.completes_cycle = _always

    def as_uri(self, uri: str, include_password: bool = False, mask: str = "**") -> str:
        url, token = self._urls()[0], self.client.password
        return (
            url.replace("://", f"://:{token if include_password else mask}@", 1) if token else url
        )

    def driver_version(self) -> str:
        return VERSION

    def _urls(self) -> list[str]:
        """Settings such as `broker_port` and `broker_vhost` complete a single URL."""
        client = self.client
        if len(client.alt) > 1:
            return list(client.alt)
        scheme = urlsplit(client.alt[0]).scheme if client.alt else "parley"
        scheme = "parleys" if client.transport_cls == "parleys" else scheme
        host = client.hostname or "localhost"
        address = f"{f'[{host}]' if ':' in host else host}:{client.port or self.default_port}"
        return [f"{scheme}://{address}/{client.virtual_host}"]

    @functools.cached_property
    def options(self) -> BrokerOptions:
        return BrokerOptions(self.client.transport_options, self.client.connect_timeout)

    @functools.cached_property
    def namespace(self) -> Namespace:
        client = self.client
        location = parse_urls(self._urls())
        if not location.prefix and client.virtual_host.strip("/"):
            raise unsupported("broker_vhost with a list of URLs", USE_A_PATH)
        location = location._replace(token=client.password, options=client.transport_options)
        return open_namespace(location, self.options.limits, client.ssl, "broker_use_ssl")

    @functools.cached_property
    def inbox(self) -> Inbox:
        return Inbox()

    def verify_connection(self, connection: object) -> bool:
        """A web server may fork without kombu's noticing. The child then connects again."""
        return self._pid == os.getpid()

    def establish_connection(self) -> Any:
        if self._pid not in (None, os.getpid()):
            super().__init__(self.client)
            self.__dict__.pop("inbox", None)
            self._hub = None
        self._pid = os.getpid()
        if _process.is_unattended() and not self.namespace.is_down:
            namespace = self.namespace.within(self.options.task_connect_limits)
        else:
            namespace = self.namespace.within(self.options.connect_limits).briefly()
        # Not translated. kombu turns the last error into an `OperationalError` that it does not
        # retry, but would pass one of ours on to its next loop of retries.
        namespace.cluster.run(Sender(namespace).probe)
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

    @translated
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


def _take_urls(client: Any) -> None:
    """Fills in the fields of kombu's connection. Celery prints all of them except the password."""
    given = client.alt if len(client.alt) > 1 else [client.hostname]
    urls = [url.strip() for url in given if url.strip()]
    location, first = parse_urls(urls), urlsplit(urls[0])
    client.alt = [without_secrets(url) for url in urls]
    client.hostname, client.port = first.hostname, first.port or client.port
    client.virtual_host = unquote(first.path[1:]) or client.virtual_host
    options = {name: _typed(name, text) for name, text in location.options.items()}
    client.transport_options = {**client.transport_options, **options}
    if location.token:
        client.password = location.token
    elif client.password and os.environ.get("PARLEY_ACCESS"):
        warn_once("broker_password has no effect, because PARLEY_ACCESS is set.")
        client.password = None


def _typed(name: str, text: str) -> float | str:
    """kombu reads its retry options itself, and needs numbers."""
    is_number = name.startswith("interval_") or "_retries" in name
    return float(text) if is_number and name in _names.BROKER else text


def _always(_retries: int) -> bool:
    return True


def _check_at_startup(app: Any, is_worker: bool) -> None:
    """Otherwise a refusal would wait for the first task that is sent to the queue."""
    queues, reader = app.amqp.queues, app.connection_for_read().transport
    try:
        for transport in (reader, app.connection_for_write().transport):
            if isinstance(transport, Transport):
                for queue in queues.values():
                    check_task_queue(queue, transport.options.priorities)
        if is_worker and isinstance(reader, Transport):
            shared = [name for name, each in queues.consume_from.items() if _is_shared(each)]
            reader.options.priorities.check_consumer(shared)
    except ValueError as error:
        # Celery would log any other exception of a signal's receiver, and go on.
        raise SystemExit(str(error)) from None


def _is_shared(queue: Any) -> bool:
    """False for a broadcast, and for the queue of `worker_direct`."""
    return not queue.name.endswith(".dq2") and getattr(queue.exchange, "type", "") != "fanout"


def _on_worker_init(sender: Any, **_: Any) -> None:
    """A worker has loaded its transport, and so this module, before it sends the signal."""
    _check_at_startup(sender.app, is_worker=True)
    if sender.app.connection_for_read().transport.driver_type == Transport.driver_type:
        from ._worker import install

        install(sender)


def _on_beat_init(sender: Any, **_: Any) -> None:
    _check_at_startup(sender.app, is_worker=False)


signals.worker_init.connect(_on_worker_init)
signals.beat_init.connect(_on_beat_init)
