"""Stores results in the cache, and waits for them without polling.

A value cannot be watched, but a lock can. So the batch that stores a result also takes a shared
lock of the same name, and lets it expire. That wakes any number of readers, and leaves nothing
behind if there are none.
"""

import asyncio
import base64
import itertools
import time
from typing import Any

from kombu.exceptions import EncodeError

from .._calls import call
from .._errors import ParleyError
from .._requests import Operation, Parameter, build_request
from .._values import Entry, entry
from ._namespace import Namespace, Sender

MAX_BYTES = 1 << 20
#: A reader that stalls for longer than this misses the lock, and looks again after `_MAX_WAIT`.
_LOCK_SECONDS = 5
_MAX_WAIT = 30
#: Each needs a connection. The later results of a large group are watched as the earlier arrive.
_MAX_WATCHES = 32


def to_json(payload: str | bytes) -> object:
    return payload if isinstance(payload, str) else {"base64": base64.b64encode(payload).decode()}


def from_json(value: Any) -> str | bytes:
    return value if isinstance(value, str) else base64.b64decode(value["base64"])


def step(operation_id: str, key: str, body: object = None, **parameters: Parameter) -> Operation:
    """Unlike `operation`, it does not copy the body through JSON, which is costly for a result."""
    request = build_request(operation_id, key, **parameters)
    return Operation(request.method, request.target, request.headers, body)


def write(namespace: Namespace, operations: list[Operation]) -> list[Any]:
    """A batch with a result. After `EncodeError`, Celery marks the task as failed."""
    try:
        return namespace.batch(operations)
    except ParleyError as error:
        if error.status == 413:
            raise EncodeError("The result is larger than Parley's limit of 1 MiB.") from error
        raise


def store(
    namespace: Namespace, key: str, payload: str | bytes, ttl: float | None, version: int
) -> None:
    """Raises `Conflict` if the version does not match."""
    value = step("cache.set", key, {"data": to_json(payload)}, ttl=ttl, version=version)
    # An expiry is a synced write. Locks that end on the same whole second share one.
    lease = round(_LOCK_SECONDS + -time.time() % 1, 3)
    write(namespace, [value, step("lock.acquire", key, lock_type="shared", ttl=lease)])


class Watch:
    """Follows some keys, until each is discarded. Its coroutines run on the background loop."""

    def __init__(self, namespace: Namespace, versions: dict[str, int]) -> None:
        self._cluster = namespace.cluster
        self._sender = Sender(namespace)
        #: The last version that the caller has seen of each key, or 0.
        self.versions = versions
        self._tasks: dict[str, asyncio.Task[Entry]] = {}

    async def changes(self, seconds: float) -> dict[str, Entry]:
        """Waits until some values have changed, but no longer than `seconds`."""
        for key, version in itertools.islice(self.versions.items(), _MAX_WATCHES):
            if key not in self._tasks:
                self._tasks[key] = self._cluster.spawn(self._next(key, version))
        await asyncio.wait(self._tasks.values(), timeout=seconds, return_when="FIRST_COMPLETED")
        done = [key for key, task in self._tasks.items() if task.done()]
        return {key: self._tasks.pop(key).result() for key in done}

    def close(self) -> None:
        for task in self._tasks.values():
            task.cancel()

    async def _next(self, key: str, version: int) -> Entry:
        wait: dict[str, Any] = {}
        while True:
            # The lock is read first, so that it differs if the value changes after its read.
            lock = await call(self._sender, "lock.get", key, None, wait)
            if (found := await entry(self._sender, key)) and found.version != version:
                return found
            wait = {"index": lock["index"], "wait": _MAX_WAIT}
