"""Reads the settings of Celery and kombu.

A setting that decides which tasks run, when or in what order is applied, or else refused. Any other
setting without effect causes a warning.
"""

import math
from collections.abc import Iterable, Mapping
from typing import Any

from celery.app.defaults import DEFAULTS
from celery.backends.base import Backend

from .._arguments import seconds, warn_once
from . import _names
from ._namespace import Limits
from ._priorities import Priorities, is_on

#: Celery's default for `broker_connection_timeout`. It is enough to replace a hung leader.
_TIMEOUT = 4.0
#: A task waits this long for the cluster, because giving up would lose its result or its workflow.
_TASK_SECONDS = 30.0
_FOREVER = 1e9
_MAX_ATTEMPTS = 1_000
_STRATEGIES = ("round_robin", "priority", "sorted")

_UNUSED_BY_BROKER = (
    *("broker_heartbeat", "broker_heartbeat_checkrate", "broker_failover_strategy"),
    *("broker_login_method", "broker_user", "broker_native_delayed_delivery_queue_type"),
    *("control_queue_ttl", "event_queue_ttl", "task_default_delivery_mode"),
)
_UNUSED_BY_BACKEND = (
    *("redis_host", "redis_port", "redis_db", "redis_username", "redis_password"),
    *("redis_max_connections", "redis_socket_connect_timeout", "redis_socket_keepalive"),
    *("redis_retry_on_timeout", "redis_backend_health_check_interval", "redis_client_name"),
    *("redis_backend_credential_provider", "result_chord_retry_interval"),
)
_REMEDIES = {
    "visibility_timeout": "Leases are renewed while a task runs. See the option `lease`.",
    "redis_password": "Put a token in PARLEY_ACCESS.",
    "redis_socket_connect_timeout": "redis_socket_timeout includes the time to connect.",
}
#: These keep applications apart, except with the listed values. A path does that too, but applying
#: them as one would rename the queues of an application that has tasks waiting.
_SEPARATORS = {
    "global_keyprefix": ("",),
    "db": ("", "0"),
    "virtual_host": ("", "/", "0"),
    "fanout_prefix": ("", "true", "false", "1", "0", "/{db}."),
}
USE_A_PATH = (
    "Applications would get each other's tasks. Remove it, and give each application a path, as in"
    " parley://host:8000/staging. Tasks that are already queued do not move to a new path."
)


class BrokerOptions:
    def __init__(self, given: Mapping[str, Any], connect_timeout: float | None) -> None:
        _names.refuse_unknown(given, _names.OPTIONS, "in the broker's URL or transport options")
        options = _without_tls({name: each for name, each in given.items() if each is not None})
        #: Seconds after which the tasks of a dead worker are delivered again.
        self.lease = duration("lease", options.pop("lease", 30))
        if self.lease < 1:
            raise ValueError(f"lease must be at least 1 second, not {self.lease}.")
        #: Celery does its own retries, so only a process that dies uses up an attempt.
        self.attempts = str(options.pop("attempts", _MAX_ATTEMPTS))
        if not self.attempts.isdecimal() or not 1 <= int(self.attempts) <= _MAX_ATTEMPTS:
            raise ValueError(f"attempts must be from 1 to {_MAX_ATTEMPTS}, not {self.attempts}.")
        self.priorities = Priorities(options)
        self.queue_order = options.pop("queue_order_strategy", _STRATEGIES[0])
        if self.queue_order not in _STRATEGIES:
            subject = f"queue_order_strategy {self.queue_order!r}"
            raise unsupported(subject, f"Use one of {', '.join(_STRATEGIES)}.")
        #: It gets the messages for which a direct exchange has no binding.
        self.deadletter_queue: str | None = options.pop("deadletter_queue", None)
        _refuse_unsupported(options)

        usual = duration("broker_connection_timeout", connect_timeout or _TIMEOUT)
        own = _take_timeout(options, "timeout")
        socket = _take_timeout(options, "socket_timeout", "read_timeout", "write_timeout")
        timeout = own or socket
        self.limits = Limits(timeout or usual, own)
        in_task = timeout or max(usual, _TASK_SECONDS)
        self.task_limits = Limits(in_task, in_task)
        connect = _take_timeout(options, "socket_connect_timeout") or min(usual, timeout or usual)
        self.connect_limits = Limits(connect, min(own, connect))
        self.task_connect_limits = self.task_limits.at_most(
            in_task if connect == _TIMEOUT else connect
        )
        warn_of(options.keys() - _names.APPLIED_ANYWAY, "in broker_transport_options")


def _refuse_unsupported(options: dict[str, Any]) -> None:
    """Removes these options if they ask for what Parley does anyway."""
    for name, neutral in _SEPARATORS.items():
        if str(options.pop(name, "")).lower() not in neutral:
            raise unsupported(f"The transport option {name}", USE_A_PATH)
    if not is_on(options.pop("ack_emulation", True)):
        remedy = "The tasks of a dead worker run again. To prevent that, set `attempts` to 1."
        raise unsupported("Turning off ack_emulation", remedy)


def backend_limits(conf: Any, url_options: Mapping[str, Any]) -> tuple[Limits, Limits]:
    """Those of a lookup, and those of a worker or of a caller who waits for a result."""
    _warn_of_changed(conf, _UNUSED_BY_BACKEND)
    options = dict(conf.result_backend_transport_options or {})
    _names.refuse_unknown(options, _names.OPTIONS, "in result_backend_transport_options")
    _names.refuse_unknown(url_options, _names.OPTIONS, "in the URL of the result backend")
    # Celery applies the first, and the results of a chord are always ordered.
    for name in ("global_keyprefix", "result_chord_ordered"):
        options.pop(name, None)
    # The broker often has the same URL.
    warn_of(_without_tls(url_options).keys() - _names.BROKER, "in the URL of the result backend")
    options |= {n: url_options[n] for n in ("timeout", "socket_timeout") if n in url_options}
    if conf.redis_socket_timeout != DEFAULTS["redis_socket_timeout"]:
        options["redis_socket_timeout"] = conf.redis_socket_timeout
    own = _take_timeout(options, "timeout")
    socket = _take_timeout(options, "socket_timeout", "redis_socket_timeout")
    timeout = own or socket or max(_TIMEOUT, float(conf.broker_connection_timeout or 0))
    policy = options.pop("retry_policy", None)
    warn_of(options, "in result_backend_transport_options")
    if policy:
        _names.refuse_unknown(
            policy, _names.RETRY_POLICY, "in the retry_policy of the result backend"
        )
        limits = _policy_limits(timeout, {**Backend.retry_policy, **policy})
        return limits, limits
    patient = Limits(own or socket or max(timeout, _TASK_SECONDS), own or _TASK_SECONDS)
    # Nothing retries a lookup, so it gives a load balancer a moment to drop a dead node.
    return Limits(timeout, own or min(timeout, 0.5)), patient


def _without_tls(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: each for name, each in options.items() if not name.startswith("ssl_")}


def _policy_limits(timeout: float, policy: dict[str, Any]) -> Limits:
    """The library retries by itself, for as long as the pauses of the policy would take."""
    count, period = policy.pop("max_retries"), _FOREVER
    start, step, longest = (policy.pop(f"interval_{each}") for each in ("start", "step", "max"))
    if count is not None and count < 100_000:
        period = sum(min(start + step * index, longest) for index in range(int(count)))
    limits = Limits(timeout, period).at_most(_take_timeout(policy, "timeout") or _FOREVER)
    warn_of(policy, "in the retry_policy of the result backend")
    return limits


def duration(name: str, value: Any) -> float:
    """A value from a URL or a variable is a string."""
    try:
        if 0 < (number := float(seconds(value))) < math.inf:
            return number
    except (TypeError, ValueError):
        pass
    raise ValueError(f"{name} must be a positive number of seconds, not {value!r}.")


def _take_timeout(options: dict[str, Any], *names: str) -> float:
    """Removes these options, and returns the shortest one, or 0."""
    given = {name: options.pop(name, None) for name in names}
    return min((duration(name, each) for name, each in given.items() if each), default=0)


def check_worker(conf: Any) -> None:
    _warn_of_changed(conf, _UNUSED_BY_BROKER)


def _warn_of_changed(conf: Any, names: Iterable[str]) -> None:
    warn_of([n for n in names if conf.get(n) and conf.get(n) != DEFAULTS.get(n)], "in the settings")


def warn_of(names: Iterable[str] | None, place: str) -> None:
    for name in sorted(names or ()):
        warn_once(f"{name} {place} has no effect with Parley. {_REMEDIES.get(name, '')}".strip())


def unsupported(subject: str, remedy: str) -> ValueError:
    return ValueError(f"{subject} is not supported by Parley. {remedy}")
