"""Lets the overlapping calls of `cache.load` for one key share one run of the loader."""

import asyncio
import copy
from contextvars import ContextVar
from types import TracebackType
from typing import Any, Self

from ._cluster import Cluster
from ._errors import LeaseLost
from ._threads import Result

#: The loads that the current code is part of. It must not wait for those.
_enclosing = ContextVar[tuple["_Load", ...]]("parley_loads", default=())


class _Load:
    def __init__(self) -> None:
        self.ended = Result[None]()
        # A waiter that is canceled must not cancel it for the others.
        self.ended.set_running_or_notify_cancel()
        #: A caller that comes now may have seen the stored value deleted, so it must not get that.
        self.is_storing = False
        self.has_waiters = False
        #: Empty if the load has not computed one.
        self.values: list[Any] = []
        self.error: Exception | None = None
        self.traceback: TracebackType | None = None


class Turn:
    """One caller's part in a load. Inside `with`, it either runs the loader or waits.

    If the caller that runs the loader is canceled, the waiters get nothing, and start over.
    """

    def __init__(self, cluster: Cluster, key: object) -> None:
        self._loads, self._key = cluster.loads, key
        self._own = self._load = _Load()
        self._is_late = False

    def __enter__(self) -> Self:
        self._outer = _enclosing.get()
        _enclosing.set((*self._outer, self._own))
        if (load := self._loads.setdefault(self._key, self._own)) not in (self._own, *self._outer):
            # In this order, because the other thread writes and reads them the other way around.
            load.has_waiters = True
            self._load, self._is_late = load, load.is_storing
        return self

    def __exit__(self, _: object, error: BaseException | None, trace: TracebackType | None) -> None:
        own = self._own
        # The loss of a lease concerns only its holder.
        if self.is_loader and isinstance(error, Exception) and not isinstance(error, LeaseLost):
            own.error, own.traceback = error, trace
        if self._loads.get(self._key) is own:
            del self._loads[self._key]
        own.ended.set_result(None)
        _enclosing.set(self._outer)

    @property
    def is_loader(self) -> bool:
        return self._load is self._own

    def begin_storing(self) -> None:
        self._own.is_storing = True

    def share(self, value: Any) -> Any:
        """Returns the value. The waiters get copies, because each caller may change its own."""
        if self._own.has_waiters:
            self._own.values.append(copy.deepcopy(value))
        return value

    def wait(self) -> list[Any]:
        """Returns the value as the only item, or none if the caller has to start over."""
        self._load.ended.wait()
        return self._outcome()

    async def wait_async(self) -> list[Any]:
        await asyncio.wrap_future(self._load.ended)
        return self._outcome()

    def _outcome(self) -> list[Any]:
        if self._load.error is not None:
            # Otherwise its traceback would grow with each waiter.
            raise self._load.error.with_traceback(self._load.traceback)
        return [] if self._is_late else copy.deepcopy(self._load.values)
