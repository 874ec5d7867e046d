"""Follows a value, a register or a prefix with long polls.

A watch has a request open only while its caller waits for the next state, and moves on only when
the caller has received that. So a loop may end at any point, and a canceled wait loses nothing.
"""

import asyncio
import copy
import functools
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, Self, TypeVar

from . import _values
from ._arguments import log
from ._client import Core
from ._cluster import Cluster
from ._errors import Full, ParleyError, Unavailable, closed_error
from ._requests import Answer, Request, build_request
from ._values import Entry, Register

T = TypeVar("T")

#: Seconds per long poll. It bounds how long a connection that has died silently goes unnoticed.
_WAIT = 30.0
#: Seconds before the next poll, if polls fail or end early without news.
_FIRST_PAUSE, _MAX_PAUSE = 0.05, 1.0
#: How often a prefix is listed before a state counts although its keys keep changing.
_MAX_LISTINGS = 3


@dataclass(frozen=True)
class _Snapshot(Generic[T]):
    state: T
    #: A poll with this waits until the state changes.
    index: int


#: Returns the current snapshot, once it differs from the given one or the wait is over.
_Poll = Callable[[Cluster, _Snapshot[T] | None], Awaitable[_Snapshot[T]]]


class _BaseWatch(Generic[T]):
    def __init__(self, core: Core, poll: _Poll[T]) -> None:
        self._core = core
        self._poll = poll
        self._delivered: _Snapshot[T] | None = None
        self._is_closed = False
        self._interrupt: Callable[[], object] | None = None

    async def _next(self, cluster: Cluster) -> _Snapshot[T]:
        """Runs on the background loop."""
        task = asyncio.current_task()
        assert task
        self._interrupt = functools.partial(cluster.call_soon, task.cancel)
        if self._is_closed:
            raise closed_error()
        return await _next_change(cluster, self._poll, self._delivered)

    def _deliver(self, snapshot: _Snapshot[T]) -> T:
        state: T = _copy(snapshot.state)
        self._delivered, self._interrupt = snapshot, None
        return state

    def _close(self) -> None:
        self._is_closed = True
        if interrupt := self._interrupt:
            interrupt()


class Watch(_BaseWatch[T]):
    """Yields the current state, and then the latest one after each change."""

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        cluster = self._core.cluster
        try:
            return self._deliver(cluster.run(self._next, cluster))
        except ParleyError:
            if self._is_closed or cluster.is_closed:
                raise StopIteration from None
            raise

    def close(self) -> None:
        """Ends the iteration, also while another thread waits in it. `break` does not need this."""
        self._close()


class AsyncWatch(_BaseWatch[T]):
    """Yields the current state, and then the latest one after each change."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        cluster = self._core.cluster
        try:
            return self._deliver(await cluster.run_async(self._next, cluster))
        except ParleyError:
            if self._is_closed or cluster.is_closed:
                raise StopAsyncIteration from None
            raise

    async def close(self) -> None:
        """Ends the iteration, also while another task waits in it. `break` does not need this."""
        self._close()


def _copy(state: Any) -> Any:
    """The caller may change what it gets, but the watch compares and reuses its own state."""
    if isinstance(state, dict):
        return {key: _copy(item) for key, item in state.items()}
    if isinstance(state, Entry):
        return _values.new_entry(copy.deepcopy(state.data), state.version, state.ttl)
    return state


async def _next_change(
    cluster: Cluster, poll: _Poll[T], delivered: _Snapshot[T] | None
) -> _Snapshot[T]:
    known, pause, has_warned = delivered, _FIRST_PAUSE, False
    while True:
        began = time.monotonic()
        try:
            latest = await poll(cluster, known)
        except (Unavailable, Full) as error:
            if not has_warned:
                log.warning("A watch is interrupted, and keeps trying: %s", error)
            has_warned = True
            await asyncio.sleep(_MAX_PAUSE)
            continue
        if not known or latest.state != known.state:
            return latest
        # A new lifetime also ends a poll of its prefix, and a proxy may answer from its cache.
        if (rest := began + pause - time.monotonic()) > 0:
            await asyncio.sleep(rest)
        pause = min(2 * pause, _MAX_PAUSE) if rest > -_MAX_PAUSE else _FIRST_PAUSE
        known, has_warned = latest, False


async def _send(cluster: Cluster, template: Request, known: _Snapshot[T] | None) -> Answer:
    """The first request also has an index, so that a prefix with too many keys is refused."""
    query = {**template.query, "index": str(known.index if known else 0)}
    request = Request("GET", template.path, query, signature=template.signature, retry="repeat")
    request.waits_until = time.monotonic() + (_WAIT if known else 0)
    return await cluster.send(request)


def _of_key(request: Request, parse: Callable[[Answer], T]) -> _Poll[T]:
    async def poll(cluster: Cluster, known: _Snapshot[T] | None) -> _Snapshot[T]:
        state = parse(await _send(cluster, request, known))
        return _Snapshot(state, state.version if isinstance(state, Entry | Register) else 0)

    return poll


def of_value(key: str) -> _Poll[Entry | None]:
    return _of_key(_values.read_request(key), _values.parse_entry)


def of_register(key: str) -> _Poll[Register | None]:
    return _of_key(build_request("register.get", key), _values.parse_register)


def of_registers(prefix: str) -> _Poll[dict[str, Register]]:
    request = build_request("register.list", prefix=_values.check_prefix(prefix))

    async def poll(
        cluster: Cluster, known: _Snapshot[dict[str, Register]] | None
    ) -> _Snapshot[dict[str, Register]]:
        page = (await _send(cluster, request, known)).json()
        return _Snapshot(_values.registers_in(page), page["index"])

    return poll


def of_values(prefix: str) -> _Poll[dict[str, Entry]]:
    request = build_request("cache.list", prefix=_values.check_prefix(prefix))

    async def poll(
        cluster: Cluster, known: _Snapshot[dict[str, Entry]] | None
    ) -> _Snapshot[dict[str, Entry]]:
        entries = known.state if known else {}
        for _ in range(_MAX_LISTINGS):
            page = (await _send(cluster, request, known)).json()
            entries, is_as_listed = await _read_changed(cluster, page["values"], entries)
            if is_as_listed:
                break
            # Otherwise the caller could see half of a batch. The next listing must not wait.
            known = None
        return _Snapshot(entries, page["index"])

    return poll


async def _read_changed(
    cluster: Cluster, listed: list[dict[str, Any]], known: dict[str, Entry]
) -> tuple[dict[str, Entry], bool]:
    """Returns the entries of the listed keys, and whether all still have the listed versions."""
    versions = {item["key"]: item["version"] for item in listed}
    changed = [key for key in versions if key not in known or known[key].version != versions[key]]
    read = {it["key"]: _values.entry_from(it) for it in await _values.read_items(cluster, changed)}
    entries, gone = {}, set(changed).difference(read)
    for item in listed:
        if (key := item["key"]) in read:
            entries[key] = read[key]
        elif key not in gone:
            entries[key] = _values.new_entry(*known[key], item["expires_in"])
    return entries, not gone and all(it.version == versions[key] for key, it in read.items())
