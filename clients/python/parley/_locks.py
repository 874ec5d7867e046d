"""Acquires and releases locks."""

import asyncio
import contextlib
import math
import os
import secrets
import socket
import time
from collections.abc import Iterable
from concurrent.futures import Future
from typing import Any

from ._arguments import Duration, flag, log, seconds
from ._cluster import Cluster
from ._errors import AttemptError, LeaseLost, ParleyError
from ._leases import Lease
from ._requests import MAX_WAIT, Operation, build_request, operation
from ._retries import RetryState
from ._threads import Result


class Hold:
    """One use of a lock, from the first request to the release."""

    fence: int
    lease: Lease

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        ttl: Duration,
        wait: Duration | None,
        shared: bool,
        keep: Duration | None,
    ) -> None:
        ttl, wait, keep = seconds(ttl), seconds(wait), seconds(keep)
        if wait is not None and not wait >= 0:
            raise ValueError(f"wait must be a number of seconds or None, not {wait}.")
        # The node would only refuse it after the work is done.
        if keep and not 0.1 <= keep <= 86_400:
            raise ValueError(f"keep must be between 0.1 seconds and a day, not {keep}.")
        self.cluster = cluster
        self.name = name
        self._ttl = ttl
        self._wait = math.inf if wait is None else wait
        self._is_shared = flag("shared", shared)
        self._keep = keep
        self._owner = _new_owner()
        self._acquire_task: asyncio.Task[Any] | None = None

    async def acquire(self) -> None:
        self._acquire_task = asyncio.current_task()
        end = time.monotonic() + self._wait
        retry = RetryState(self.cluster)
        while True:
            request = build_request(
                "lock.acquire",
                self.name,
                ttl=self._ttl,
                owner=self._owner,
                lock_type="shared" if self._is_shared else None,
            )
            request.waits_until = min(end, time.monotonic() + MAX_WAIT)
            answer = await self.cluster.send_once(request, retry)
            if answer and answer.status not in (409, 423):
                if await self._start_lease(answer.json()["fence"], answer.sent_at):
                    return
            # An earlier attempt may have acquired the lock and caused this refusal.
            elif not answer or self._owner in _named_owners(answer.problem):
                fence = await self._fence_if_held(retry)
                if fence and await self._start_lease(fence, -math.inf):
                    return
            if answer and answer.status == 423:
                if request.waits_until >= end:
                    others = ", ".join(answer.problem.get("owners", ["others"]))
                    error = answer.error()
                    error.detail = f"The lock {self.name!r} is held by {others}."
                    raise error
            elif answer:
                # The grant expired before we could use it. A new owner keeps it apart from the next
                # one.
                self._owner = _new_owner()
                retry.record(
                    self.cluster.node, AttemptError("the lease expired before it could be used")
                )
            if time.monotonic() < end and (not answer or answer.status == 423):
                retry = RetryState(self.cluster)

    async def _fence_if_held(self, retry: RetryState) -> int | None:
        """Returns the fence if we hold the lock. A shared lock only shows its newest fence."""
        state = (await self.cluster.send(build_request("lock.get", self.name), retry)).json()
        is_ours = state["owners"][-1:] == [self._owner]
        return int(state["fence"]) if is_ours else None

    async def _start_lease(self, fence: int, sent_at: float) -> bool:
        self.fence = fence
        renewal = build_request("lock.renew", self.name, token=fence, ttl=self._ttl)
        self.lease = Lease(self.cluster, f"the lock {self.name!r}", lambda: renewal, self._ttl)
        return await self.lease.start(sent_at)

    async def abandon(self) -> None:
        """Cleans up after a caller that stopped waiting, perhaps just as the lock was granted."""
        if not self._acquire_task:
            return
        self._acquire_task.cancel()
        await asyncio.wait([self._acquire_task])
        if hasattr(self, "lease"):
            self.lease.end()
        with contextlib.suppress(ParleyError):
            retry = RetryState(self.cluster)
            if fence := await self._fence_if_held(retry):
                await self.cluster.send(
                    build_request("lock.release", self.name, token=fence), retry
                )

    async def commit(self, operations: Iterable[Operation]) -> list[Any]:
        lease_check = operation("lock.renew", self.name, token=self.fence, ttl=self._ttl)
        return await self.lease.commit(lease_check, operations)

    def end(self) -> Result[None]:
        """Called on the caller's thread. Fails with `LeaseLost` if the lock was lost meanwhile."""
        ended = Result[None]()
        # Not cancellable: if the release never started, the lease would be renewed forever.
        ended.set_running_or_notify_cancel()

        def propagate(release: Future[None]) -> None:
            if error := release.exception():
                ended.set_exception(self.lease.error() if self.lease.lost else error)
            else:
                ended.set_result(None)

        if self.cluster.is_inherited:
            ended.set_result(None)
        else:
            self.cluster.start(self._release).add_done_callback(propagate)
        return ended

    async def _release(self) -> None:
        timeout = min(self.cluster.timeout, max(1.0, self.lease.remaining))
        self.lease.end()
        if self._keep:
            request = build_request("lock.renew", self.name, token=self.fence, ttl=self._keep)
        else:
            request = build_request("lock.release", self.name, token=self.fence)
        if self.lease.lost:
            # The cluster may still consider it held. Release it so that others need not wait.
            self.cluster.spawn(self.cluster.send(request))
            raise self.lease.error()
        retry = RetryState(self.cluster, None if self._keep else timeout)
        try:
            answer = await self.cluster.send(request, retry)
            if not answer.is_error(404, 409):
                answer.check()
        except ParleyError as error:
            if self._keep:
                raise
            log.warning("The lock %r stays held until its lease expires: %s", self.name, error)
            return
        if answer.status != 200 and (self._keep or not retry.in_doubt_since):
            detail = f"The lease of the lock {self.name!r} was lost before its release."
            raise LeaseLost(detail, answer.status, answer.node)


def _named_owners(problem: dict[str, Any]) -> list[str]:
    return [*problem.get("owners", []), *problem.get("cycle", [])]


def _new_owner() -> str:
    """Identifies the holder to operators, and to us after a lost response."""
    return f"{socket.gethostname()[:64]}-{os.getpid()}-{secrets.token_hex(6)}"
