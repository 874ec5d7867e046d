"""Stores which queues are bound to an exchange, and removes the queues of dead subscribers.

Each exchange has one list in the cache. A temporary queue also has a key of its own, which expires
unless its owner renews it. Jobs never expire, so whoever finds that key missing purges the queue.

A key also expires while the cluster is down, when its owner cannot renew it. A lease does not. So
the owner also takes a shared lock of the same name, which counts if the key is missing.
"""

import asyncio
import contextlib
import random
from typing import Any, NamedTuple

from .._arguments import log
from .._calls import batch, call
from .._errors import Conflict, ParleyError
from .._requests import Operation, build_request, operation
from .._values import entry, set_request
from ._namespace import Namespace, Sender

_RETRY_SECONDS = 1
#: The longest lease of a lock.
_MAX_LEASE = 86_400


class Binding(NamedTuple):
    queue: str
    routing_key: str
    is_temporary: bool
    #: A sender may not have declared the exchange. Celery does not for a `Broadcast` queue.
    exchange_type: str


class Bindings:
    """Those of one exchange. The coroutines run on the background loop."""

    def __init__(self, namespace: Namespace, exchange: str) -> None:
        self._namespace = namespace
        self._sender = Sender(namespace)
        self._key = f"{namespace.prefix}celery-bindings-{exchange}"
        #: Exists once a permanent binding has been removed. An emptied cluster has lost it, too.
        self._unbound_key = f"{namespace.prefix}celery-unbound-{exchange}"

    def read(self) -> list[Binding]:
        return [Binding(*each) for each in self._namespace.get(self._key) or []]

    def has_removals(self) -> bool:
        """True if a missing permanent binding may have been removed on purpose."""
        return bool(self._namespace.get(self._unbound_key))

    async def add(self, binding: Binding, lifetime: float | None) -> None:
        """A temporary queue is removed after `lifetime` seconds, unless `keep_alive` runs."""
        # First, so that the binding's own queue loses its old messages if it has expired.
        await self.remove_expired()
        mark = operation("cache.set", self._mark(binding), {"data": True}, ttl=lifetime)
        while True:
            bindings, version = await self._read()
            if binding in bindings and not lifetime:
                return
            # Written even if it is unchanged, so that a concurrent `remove_expired` fails.
            others = [each for each in bindings if each != binding]
            if await self._write([*others, binding], version, [mark] if lifetime else []):
                return await self._lock(binding, lifetime) if lifetime else None

    async def keep_alive(self, binding: Binding, lifetime: float | None, is_added: bool) -> None:
        """Adds the binding if necessary, and renews a temporary one until this is canceled."""
        while lifetime or not is_added:
            interval = min(lifetime, _MAX_LEASE) / 3 if lifetime and is_added else _RETRY_SECONDS
            await asyncio.sleep(interval)
            try:
                if lifetime:
                    renewal = set_request(self._mark(binding), True, lifetime)
                    (await self._sender.send(renewal)).check()
                    await self._lock(binding, lifetime)
                if binding not in (await self._read())[0]:
                    await self.add(binding, lifetime)
                is_added = True
            except ParleyError as error:
                if is_added:
                    log.warning("The queue %r may miss messages: %s", binding.queue, error)
                is_added = False

    async def remove(self, queue: str, routing_key: str | None = None) -> None:
        """Without a routing key, it removes all bindings of the queue, and its messages."""
        while True:
            bindings, version = await self._read()
            own = [each for each in bindings if each.queue == queue]
            removed = [each for each in own if routing_key in (None, each.routing_key)]
            kept = [each for each in bindings if each not in removed]
            also = [self._purge(queue)] if routing_key is None else []
            if any(not each.is_temporary for each in removed):
                also.append(operation("cache.set", self._unbound_key, {"data": True}))
            if not removed or await self._write(kept, version, also):
                return

    async def remove_expired(self, recipients: list[Binding] | None = None) -> None:
        """Checks all queues, or those that have just been sent a message.

        A sender checks afterwards, because a queue may have been removed since it read the list.
        """
        while True:
            bindings, version = await self._read()
            checked = [each for each in recipients or bindings if each.is_temporary]
            alive = await self._alive([self._mark(each) for each in checked])
            listed = {each.queue for each in bindings}
            gone = [q for q in checked if self._mark(q) not in alive or q.queue not in listed]
            # A batch has at most 64 operations.
            now, recipients = gone[:60], gone[60:]
            # A newer version of the application may have declared the queue without `expires`.
            permanent = {each.queue for each in bindings if not each.is_temporary}
            purges = [self._purge(each.queue) for each in now if each.queue not in permanent]
            kept = [each for each in bindings if each not in now]
            if now and not await self._write(kept, version, purges):
                recipients = gone
            if not recipients:
                return

    async def _lock(self, binding: Binding, lifetime: float) -> None:
        """The key is enough while the cluster runs, so a refusal is no error."""
        lease: dict[str, Any] = {"lock_type": "shared", "ttl": min(lifetime, _MAX_LEASE)}
        with contextlib.suppress(ParleyError):
            await call(self._sender, "lock.acquire", self._mark(binding), None, lease)

    async def _alive(self, marks: list[str]) -> set[str]:
        alive = set(await self._sender.entries(marks))
        missing = [mark for mark in marks if mark not in alive]
        locks = await self._sender.send_all([build_request("lock.get", mark) for mark in missing])
        for mark, lock in zip(missing, locks, strict=True):
            if not lock.is_error(403) and lock.json()["status"] == "held":
                alive.add(mark)
        return alive

    def _mark(self, binding: Binding) -> str:
        return f"{self._namespace.prefix}celery-subscriber-{binding.queue}"

    def _purge(self, queue: str) -> Operation:
        return operation("queue.purge", self._namespace.prefix + queue)

    async def _read(self) -> tuple[list[Binding], int]:
        found = await entry(self._sender, self._key)
        return ([Binding(*each) for each in found.data], found.version) if found else ([], 0)

    async def _write(self, bindings: list[Binding], version: int, also: list[Operation]) -> bool:
        """Returns False, after a random pause, if somebody else has changed the list."""
        write = operation("cache.set", self._key, {"data": bindings}, version=version)
        try:
            await batch(self._sender, [write, *also])
        except Conflict:
            await asyncio.sleep(random.uniform(0, 0.05))
            return False
        return True
