"""Lets the overlapping calls of `cache.load` for one key share one run of the loader.

With `AsyncParley`, that applies to the calls on one event loop. All callers get the same exception
object, even one that a signal handler has raised inside the loader. A loader may call `load`
itself.
"""

import asyncio
import copy
import itertools
from contextvars import ContextVar
from types import TracebackType
from typing import Any, Self

from ._cluster import Cluster
from ._errors import LeaseLost
from ._threads import Result

#: Returns a higher number each time, to order the calls and the steps of loads.
moment = itertools.count().__next__
#: The loads that the current code is part of. It must not wait for those.
_enclosing = ContextVar[tuple["_Load", ...]]("parley_loads", default=())


class _Load:
    def __init__(self) -> None:
        self.ended = Result[None]()
        # A waiter that is canceled must not cancel it for the others.
        self.ended.set_running_or_notify_cancel()
        #: A call that began later may follow a deletion that has made the value stale.
        self.current_at = 0
        self.has_waiters = False
        #: Empty if the load has not computed one.
        self.values: list[Any] = []
        self.error: Exception | None = None
        self.traceback: TracebackType | None = None


class Turn:
    """One caller's part in a load. Inside `with`, it either runs the loader or waits.

    If the caller that runs the loader is canceled, the waiters get nothing, and start over. So do
    those for which the value may be stale.
    """

    def __init__(self, cluster: Cluster, key: object, began: int) -> None:
        self._loads, self._key = cluster.loads, key
        self._own = self._load = _Load()
        self._began = began
        self._loading_at = 0

    def __enter__(self) -> Self:
        self._outer = _enclosing.get()
        _enclosing.set((*self._outer, self._own))
        if (load := self._loads.setdefault(self._key, self._own)) not in (self._own, *self._outer):
            load.has_waiters = True
            self._load = load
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

    def begin_loading(self) -> None:
        self._loading_at = moment()

    def begin_storing(self) -> None:
        self._own.current_at = moment()

    def share(self, value: Any, is_cached: bool) -> Any:
        """Returns the value. The waiters get copies, because each caller may change its own."""
        if not is_cached:
            self._own.current_at = self._loading_at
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
        return copy.deepcopy(self._load.values) if self._began < self._load.current_at else []
