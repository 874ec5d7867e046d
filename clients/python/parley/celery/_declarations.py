"""Decides whether each argument of a queue, an exchange or a consumer is applied, harmless or
refused.

Plugins of RabbitMQ add arguments that begin with `x-`. So an unknown one is refused: it may decide
which tasks run.
"""

from collections.abc import Mapping
from typing import Any

from celery._state import _get_active_apps
from kombu.transport import base

from ._priorities import HIGHEST, Priorities
from ._settings import unsupported, warn_of

Arguments = Mapping[str, Any]

EXCHANGE_TYPES = frozenset(["direct", "topic", "fanout"])
_TTL, _MAX_PRIORITY = "x-message-ttl", "x-max-priority"
#: They say how RabbitMQ stores a queue, or where a task runs, or only qualify a refused argument.
_HARMLESS = (
    *("x-queue-mode", "x-queue-version", "x-queue-master-locator", "x-queue-leader-locator"),
    *("x-quorum-", "x-ha-", "x-max-in-memory-", "x-consumer-timeout", "x-overflow"),
    *("x-dead-letter-routing-key", "x-dead-letter-strategy", "x-priority", "x-cancel-on-ha-"),
)
#: With these values, an argument asks for what Parley does anyway.
_NEUTRAL = {
    "x-queue-type": ("classic", "quorum"),
    "x-single-active-consumer": (False,),
    "x-message-deduplication": (False,),
    "x-delivery-limit": (-1,),
}
_WATCH_DEPTH = "Parley drops no task. Alert on the queue's depth, or give the tasks `expires`."
_REMEDIES = {
    _TTL: "Tasks stay until they run. Give them `expires` instead.",
    "x-max-length": _WATCH_DEPTH,
    "x-max-length-bytes": _WATCH_DEPTH,
    _MAX_PRIORITY: f"Priorities are 0 to {HIGHEST}. Lower it, or task_queue_max_priority, to that.",
    "x-dead-letter-exchange": "A rejected task is dropped. Send it on from the task instead.",
    "x-delivery-limit": "Set the transport option `attempts` instead.",
    "x-single-active-consumer": "All workers of a queue get tasks. Run one, or use a lock.",
    "x-queue-type": "Only classic and quorum queues work.",
    "x-delayed-type": "Use `countdown` or `eta`, which wait in the cluster.",
    "alternate-exchange": "Set the transport option `deadletter_queue` instead.",
}


def check_task_queue(queue: Any, priorities: Priorities) -> None:
    """Checks a queue of the application before it is declared, which it may never be."""
    keywords = {name: getattr(queue, name) for name in base.RABBITMQ_QUEUE_ARGUMENTS}
    arguments = base.to_rabbitmq_queue_arguments(queue.queue_arguments or {}, **keywords)
    _check_queue(queue.name, dict(arguments), priorities)
    check_consumer(queue.name, queue.consumer_arguments)
    for exchange in filter(None, [queue.exchange, *(each.exchange for each in queue.bindings)]):
        check_exchange(exchange.name, exchange.type, exchange.arguments)


def check_declaration(queue: str, declaration: Arguments, priorities: Priorities) -> int:
    """Returns the queue's highest priority."""
    arguments = dict(declaration.get("arguments") or {})
    # These have a TTL by default. `check_worker` names the setting if it has been changed.
    if _is_celerys_own(queue, declaration):
        arguments.pop(_TTL, None)
    return _check_queue(queue, arguments, priorities)


def check_exchange(exchange: str | None, kind: str | None, arguments: Arguments | None) -> None:
    place = f"of the exchange {exchange!r}"
    _check(arguments or {}, place)
    if kind and kind not in EXCHANGE_TYPES:
        raise unsupported(f"The type {kind!r} {place}", "Use direct, topic or fanout.")


def check_consumer(queue: str, arguments: Arguments | None) -> None:
    _check(arguments or {}, f"in the consumer_arguments of the queue {queue!r}")


def _check_queue(queue: str, arguments: dict[str, Any], priorities: Priorities) -> int:
    place, highest = f"of the queue {queue!r}", HIGHEST
    arguments.pop("x-expires", None)
    if _MAX_PRIORITY in arguments and priorities.is_reversed:
        del arguments[_MAX_PRIORITY]
        warn_of([_MAX_PRIORITY], f"{place}, whose priorities are those of Redis,")
    elif arguments.get(_MAX_PRIORITY) in range(HIGHEST + 1):
        highest = int(arguments.pop(_MAX_PRIORITY))
    _check(arguments, place)
    return highest


def _check(arguments: Arguments, place: str) -> None:
    for name, value in arguments.items():
        if value is None or value in _NEUTRAL.get(name, ()):
            continue
        if name in _REMEDIES or (name.startswith("x-") and not name.startswith(_HARMLESS)):
            raise unsupported(f"{_shown(name)} {place}", _REMEDIES.get(name, "Remove it."))
        warn_of([name], place)


def _shown(name: str) -> str:
    """`Queue(message_ttl=)` arrives as `x-message-ttl`."""
    keyword = name.removeprefix("x-").replace("-", "_")
    return f"{keyword} ({name})" if keyword in base.RABBITMQ_QUEUE_ARGUMENTS else name


def _is_celerys_own(queue: str, declaration: Arguments) -> bool:
    """A queue of commands, their replies, or events. A monitor may choose its own prefix."""
    if queue.endswith(".pidbox"):
        return True
    if declaration.get("auto_delete") and "x-expires" in (declaration.get("arguments") or {}):
        return True
    apps = [each for each in list(_get_active_apps()) if each.configured]
    return any(queue.startswith(f"{each.conf.event_queue_prefix}.") for each in apps)
