"""Cancels a block in the caller's task when its lease is lost."""

import asyncio
import contextlib
from collections.abc import Iterator
from typing import Self

from ._leases import Lease


class LeaseGuard:
    """Works like `asyncio.timeout`: the cancellation becomes `LeaseLost` when the block exits."""

    def __init__(self, lease: Lease, task: asyncio.Task[object], earlier_cancels: int = 0) -> None:
        self._task = task
        self._lease = lease
        self._earlier_cancels = earlier_cancels
        self._is_shielded = False
        self._has_cancelled = False

    def __enter__(self) -> Self:
        """The block must begin by checking that the lease is not lost already."""
        self._lease.on_lost = self._check_soon
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._lease.on_lost = None
        is_only_ours = self._has_cancelled and self._task.uncancel() <= self._earlier_cancels
        if is_only_ours and kind is asyncio.CancelledError:
            raise self._lease.error() from None

    def disarm(self) -> None:
        self._lease.on_lost = None

    @contextlib.contextmanager
    def shielded(self) -> Iterator[None]:
        """Lets a commit finish. If cancelled, it might be applied yet raise `LeaseLost`."""
        if asyncio.current_task() is not self._task:
            yield
            return
        self._is_shielded = True
        try:
            yield
        finally:
            self._is_shielded = False
            self._check_soon()

    def _check_soon(self) -> None:
        # The caller's loop may be closed by now.
        with contextlib.suppress(RuntimeError):
            self._task.get_loop().call_soon_threadsafe(self._check)

    def _check(self) -> None:
        is_due = self._lease.on_lost and not self._is_shielded and not self._has_cancelled
        if is_due and self._lease.lost:
            self._has_cancelled = True
            self._task.cancel()
