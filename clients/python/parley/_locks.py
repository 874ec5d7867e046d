"""Acquires and releases locks."""

import asyncio
import contextlib
import functools
import math
import os
import secrets
import socket
import time
from collections.abc import Iterable, Iterator
from typing import Any

from ._arguments import Duration, flag, log, seconds
from ._attempts import CLEANUP_SECONDS
from ._cluster import Cluster
from ._errors import AttemptError, LeaseLost, Locked, ParleyError
from ._grants import Grant, Grants
from ._leases import Lease
from ._requests import MAX_WAIT, Operation, Parameter, Request, Slot, build_request, operation
from ._retries import RetryState
from ._threads import Result

#: A grant may never reach its client. So it has this lease, until a renewal confirms it.
_PROVISIONAL_TTL = 5.0
#: Up to this lease, a first attempt that does not wait asks for all of it, and saves that renewal.
_MAX_DIRECT_TTL = 30.0


class Hold:
    """One use of a lock, from the first request to the release.

    Its requests share a slot, so that one that arrives late cannot follow a later one.
    """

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
        # A caller that waited for a kept lock would repeat the work.
        self._wait = (0.0 if keep else math.inf) if wait is None else wait
        self._is_shared = flag("shared", shared)
        self._keep = keep
        self._owner = _new_owner()
        self._grants = Grants(cluster)
        self._slot = cluster.slots.take()
        # Not a method, because the lease would then form a cycle with this.
        self._request = functools.partial(_request, self._slot, name)
        self._acquire_task: asyncio.Task[Any] | None = None

    @contextlib.contextmanager
    def acquiring(self) -> Iterator[None]:
        """Surrounds the caller's wait for `acquire`, and gives back what that has left behind."""
        try:
            yield
        except BaseException as error:
            if isinstance(error, Locked) and not self._grants.is_in_doubt:
                self._grants.close()
                self.cluster.slots.put_back(self._slot)
            else:
                self.cluster.clean_up(self._abandon)
            raise

    async def acquire(self) -> None:
        self._acquire_task = asyncio.current_task()
        await self._acquire()
        self._grants.keep_only(self._grant(self.fence))

    async def _acquire(self) -> None:
        end = time.monotonic() + self._wait
        retry = RetryState(self.cluster)
        provisional_ttl = _PROVISIONAL_TTL
        # The node refuses more than a day, and should do so before a wait.
        is_direct = _PROVISIONAL_TTL < self._ttl <= _MAX_DIRECT_TTL or self._ttl > 86_400
        while True:
            ttl = self._ttl if is_direct else min(self._ttl, provisional_ttl)
            request = self._request(
                "lock.acquire",
                ttl=ttl,
                owner=self._owner,
                lock_type="shared" if self._is_shared else None,
            )
            request.waits_until = min(end, time.monotonic() + (0 if is_direct else MAX_WAIT))
            request.is_expected = lambda it: it.is_error(409, 423)
            is_direct = False
            self._grants.watch(request)
            answer = await self.cluster.send_once(request, retry)
            if answer and answer.status not in (409, 423):
                sent_at = answer.sent_at if ttl == self._ttl else -math.inf
                if await self._start_lease(answer.json()["fence"], sent_at):
                    return
            # An earlier attempt may have acquired the lock and caused this refusal.
            elif not answer or self._owner in _named_owners(answer.problem):
                fence = await self._fence_if_held(retry)
                if fence and await self._start_lease(fence, -math.inf):
                    return
            if answer and answer.status == 423:
                if answer.is_definite:
                    retry.in_doubt_since = None
                if request.waits_until >= end:
                    if retry.in_doubt_since:
                        raise retry.error(str(answer.error()))
                    others = ", ".join(answer.problem.get("owners", ["others"]))
                    error = answer.error()
                    error.detail = f"The lock {self.name!r} is held by {others}."
                    raise error
            elif answer:
                # The grant expired before we could use it. A new owner keeps it apart from the next
                # one, and a longer lease lets a slow cluster confirm that.
                provisional_ttl *= 2
                self._owner = _new_owner()
                retry.record(
                    self.cluster.node, AttemptError("the lease expired before it could be used")
                )
            if time.monotonic() < end and (not answer or answer.status == 423):
                earlier, retry = retry, RetryState(self.cluster)
                retry.in_doubt_since = earlier.in_doubt_since

    async def _fence_if_held(self, retry: RetryState) -> int | None:
        """Returns the fence if we hold the lock. A shared lock only shows its newest fence."""
        state = (await self.cluster.send(build_request("lock.get", self.name), retry)).json()
        is_ours = state["owners"][-1:] == [self._owner]
        return int(state["fence"]) if is_ours else None

    async def _start_lease(self, fence: int, sent_at: float) -> bool:
        """Confirms the grant, unless its whole lease was requested recently, at `sent_at`."""
        self.fence = fence
        renewal = functools.partial(
            self._request, "lock.renew", token=fence, ttl=self._ttl, shorten=False
        )
        self.lease = Lease(self.cluster, f"the lock {self.name!r}", renewal, self._ttl)
        if await self.lease.start(sent_at):
            return True
        # An unanswered confirmation may have been applied. The release may in turn arrive late, so
        # this grant must never be taken for ours again.
        self._owner = _new_owner()
        release = functools.partial(self._grants.release, self._grant(fence))
        await asyncio.wait([asyncio.wrap_future(self.cluster.clean_up(release))], timeout=2)
        return False

    def _grant(self, fence: int) -> Grant:
        return Grant(True, self.name, str(fence))

    async def _abandon(self) -> None:
        """For a caller that has stopped waiting, perhaps just as the lock was granted."""
        if self._acquire_task:
            self._acquire_task.cancel()
            await asyncio.wait([self._acquire_task])
        if hasattr(self, "lease"):
            self.lease.end()
            self._grants.take_back(grant := self._grant(self.fence))
            await self._grants.release(grant)
        await self._grants.give_back(self._release_by_owner)
        self.cluster.slots.put_back(self._slot)

    async def _release_by_owner(self) -> None:
        if fence := await self._fence_if_held(RetryState(self.cluster, CLEANUP_SECONDS)):
            await self._grants.release(self._grant(fence))

    async def commit(self, operations: Iterable[Operation], grants: Grants) -> list[Any]:
        lease_check = operation(
            "lock.renew", self.name, token=self.fence, ttl=self._ttl, shorten=False
        )
        return await self.lease.commit(lease_check, operations, grants)

    def end(self) -> Result[None]:
        """Called on the caller's thread. Fails with `LeaseLost` if the lock was lost meanwhile."""
        return self.cluster.clean_up(self._release)

    async def _release(self) -> None:
        timeout = min(self.cluster.timeout, max(1.0, self.lease.remaining))
        self.lease.end()
        if self._keep:
            request = self._request("lock.renew", token=self.fence, ttl=self._keep)
        else:
            request = self._request("lock.release", token=self.fence)
        # This is the slot's last call.
        request.owns_slot = True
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
        if answer.status != 200:
            detail = f"The lease of the lock {self.name!r} was lost before its release."
            raise LeaseLost(detail, answer.status, answer.node)


def _request(slot: Slot, name: str, operation_id: str, **parameters: Parameter) -> Request:
    request = build_request(operation_id, name, **parameters)
    request.slot = slot
    return request


def _named_owners(problem: dict[str, Any]) -> list[str]:
    return [*problem.get("owners", []), *problem.get("cycle", [])]


def _new_owner() -> str:
    """Identifies the holder to operators, and to us after a lost response."""
    return f"{socket.gethostname()[:64]}-{os.getpid()}-{secrets.token_hex(6)}"
