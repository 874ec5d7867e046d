"""Hooks into Celery's worker, for what kombu does not tell a transport: when a task starts, why it
is requeued, and how long the worker is willing to wait for its broker.
"""
# mypy: allow-subclassing-any

import asyncio
import functools
import logging
import math
import os
import sys
from typing import Any

from celery import bootsteps
from celery.app.defaults import DEFAULTS
from celery.exceptions import TimeLimitExceeded, WorkerLostError
from celery.worker import state
from kombu.utils.compat import detect_environment

from .._arguments import log
from . import _process, _replies, _settings, _waits
from ._consumers import Inbox
from ._errors import OUTAGES
from ._namespace import Limits, Namespace, Sender
from ._prefetch import DEFAULT_COUNT, Prefetch

_THREADS = "celery.concurrency.thread"
_PROBE_SECONDS = 2
#: A shorter outage may be a failover, after which the running tasks still have their leases.
_MIN_OUTAGE_SECONDS = 4
#: How soon a worker without prefetching notices that a task has ended.
_END_SECONDS = 0.02


def install(worker: Any) -> None:
    pool = getattr(worker.pool_cls, "__module__", worker.pool_cls)
    if detect_environment() == "eventlet" or str(pool).endswith("eventlet"):
        # Celery would log any other exception of a signal's receiver, and go on.
        raise SystemExit("Parley does not support the eventlet pool. Use --pool gevent or threads.")
    worker.app.steps["consumer"].add(ParleyStep)


class ParleyStep(bootsteps.StartStopStep):
    requires = ("celery.worker.consumer.connection:Connection",)

    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        self._tasks: list[asyncio.Task[None]] = []
        self._has_started = False
        #: Unless the worker may prefetch: the running tasks that were acknowledged as they started.
        self._running: set[Any] | None = None
        # An application in a test may have been given another broker since `install`.
        self.enabled = consumer.conninfo.transport.driver_type == "parley"
        if self.enabled:
            _process.workers[os.getpid()] = consumer.app
            if consumer.app.conf.get("worker_disable_prefetch"):
                self._running = set()
                logging.getLogger("celery.worker.consumer.tasks").addFilter(_is_true_of_parley)
            _set_prefetch_count(consumer, is_disabled=self._running is not None)
            _guard_requests(consumer, self._running)
            if consumer.pool.uses_semaphore:
                _waits.share_with(consumer.pool)

    def start(self, consumer: Any) -> None:
        transport, conf = consumer.connection.transport, consumer.app.conf
        namespace, inbox = transport.namespace, transport.inbox
        inbox.concurrency = _concurrency(consumer)
        prefetch = consumer.connection.default_channel.prefetch
        _settings.check_worker(conf)
        # The pool outlives a reconnection.
        if not self._has_started:
            self._has_started = True
            _waits.extend_time_limits(consumer.pool, consumer.hub)
        has_replies = _replies.lifetime(consumer.app)
        retries = "broker_connection_max_retries"
        reacts_to_outages = (
            not conf.broker_connection_retry
            or conf[retries] not in (None, DEFAULTS[retries])
            or conf.worker_cancel_long_running_tasks_on_connection_loss
        )

        async def spawn() -> None:
            if self._running is not None:
                prefetch.running = self._running
                self._tasks.append(namespace.cluster.spawn(_free_slots(prefetch, self._running)))
            if has_replies:
                self._tasks.append(namespace.cluster.spawn(_replies.remove_expired(namespace)))
            if reacts_to_outages:
                self._tasks.append(namespace.cluster.spawn(_report_outage(namespace, inbox)))

        namespace.run(spawn)

    def stop(self, consumer: Any) -> None:
        while self._tasks:
            task = self._tasks.pop()
            task.get_loop().call_soon_threadsafe(task.cancel)

    def shutdown(self, consumer: Any) -> None:
        self.stop(consumer)
        _process.workers.pop(os.getpid(), None)


def _concurrency(consumer: Any) -> int:
    return int(consumer.controller.max_concurrency or consumer.controller.concurrency)


def _set_prefetch_count(consumer: Any, is_disabled: bool) -> None:
    """A multiplier of 0 means no limit, so the default count must not leave the pool idle."""
    concurrency = _concurrency(consumer)
    if is_disabled or not consumer.prefetch_multiplier:
        consumer.prefetch_multiplier = 1 if is_disabled else math.ceil(DEFAULT_COUNT / concurrency)
        consumer.initial_prefetch_count = concurrency * consumer.prefetch_multiplier


def _is_true_of_parley(record: logging.LogRecord) -> bool:
    """Celery says that it ignores `worker_disable_prefetch` with any broker but Redis."""
    return "transport: parley. Ignoring disable_prefetch" not in str(record.msg)


async def _free_slots(prefetch: Prefetch, running: set[Any]) -> None:
    """A task can end in many ways. Celery's own state covers them all, but has no hook."""
    while True:
        await asyncio.sleep(_END_SECONDS)
        if ended := [each for each in list(running) if not _is_reserved(each)]:
            running.difference_update(ended)
            prefetch.distribute()


def _is_reserved(request: Any) -> bool:
    """While Celery reconnects, a running task is briefly only among the active ones."""
    return request in state.reserved_requests or request in state.active_requests


async def _report_outage(namespace: Namespace, inbox: Inbox) -> None:
    """Only on request, because Celery then reconnects, and so gives up its unacknowledged tasks."""
    seconds = max(namespace.limits.timeout, _MIN_OUTAGE_SECONDS)
    sender = Sender(namespace.within(Limits(seconds, seconds)))
    try:
        while True:
            await asyncio.sleep(_PROBE_SECONDS)
            await sender.probe()
    except OUTAGES as error:
        inbox.put(error)


def _guard_requests(consumer: Any, running: set[Any] | None) -> None:
    """A task may have a request class of its own, so each class is extended at its first use."""
    handle = consumer.on_task_request

    @functools.lru_cache(maxsize=4_096)
    def guarded(base: type) -> type:
        return _guarded_class(base, consumer, running)

    def on_task_request(request: Any) -> Any:
        if held := getattr(request.message, "held", None):
            request.message.properties[_waits.ACK_TOKEN] = held.delivery.ack_token
            request.__class__ = guarded(request.__class__)
        return handle(request)

    consumer.on_task_request = on_task_request


def _guarded_class(base: Any, consumer: Any, running: set[Any] | None) -> type:
    is_prefork = consumer.pool.uses_semaphore

    class Request(base):
        def execute_using_pool(self, pool: Any, **options: Any) -> Any:
            if not _discard_if_lost(self):
                return super().execute_using_pool(pool, **options)
            if is_prefork and consumer.controller.semaphore:
                # Later, because it starts the next task, which may be lost too, and so on.
                consumer.call_soon(consumer.controller.semaphore.release)
            return None

        def on_accepted(self, pid: int, time_accepted: float) -> None:
            # These pools have a queue of their own, and call this on the task's thread or greenlet.
            if consumer.pool.is_green:
                if _discard_if_lost(self):
                    raise sys.modules["greenlet"].GreenletExit
            elif type(consumer.pool).__module__ == _THREADS and _discard_if_lost(self):
                raise self.message.held.delivery.lease.error()
            self.message.held.has_started = True
            if running is not None and not self.task.acks_late:
                running.add(self)
            super().on_accepted(pid, time_accepted)

        def acknowledge(self) -> None:
            # Celery leaves this to its event loop, which a solo task or a shutdown holds up.
            if not self.acknowledged:
                self.message.channel.basic_ack(self.message.delivery_tag)
            super().acknowledge()

        def on_timeout(self, soft: bool, timeout: float) -> Any:
            if not soft:
                self.message.held.crash = repr(TimeLimitExceeded(timeout))
            return super().on_timeout(soft, timeout)

        def on_failure(self, exc_info: Any, *args: Any, **options: Any) -> Any:
            error = getattr(exc_info.exception, "exc", exc_info.exception)
            if isinstance(error, WorkerLostError | TimeLimitExceeded):
                self.message.held.crash = repr(error)
            return super().on_failure(exc_info, *args, **options)

    return Request


def _discard_if_lost(request: Any) -> bool:
    """The cluster delivers such a task again, or has already done so."""
    message = request.message
    if not message.held.delivery.lease.lost and not message.channel.closed:
        return False
    log.warning("%s has lost its lease, and is left to its next delivery.", request.humaninfo())
    message.channel.release(message.delivery_tag)
    state.reserved_requests.discard(request)
    if state.requests.get(request.id) is request:
        state.requests.pop(request.id, None)
    return True
