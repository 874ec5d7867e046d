"""Gives back the locks and jobs that a call has taken, but that its caller has never received.

If the response is lost too, or is several seconds late, these stay taken until their leases expire:

- the jobs of a worker's first request, which does not wait;
- the jobs or locks of a `call` that waits, of `bulk` and `queue.take`, or of a batch that also
  makes other changes;
- a shared lock that another reader has acquired since, for at most 30 seconds.

A proxy may drop the response to a wait that is canceled just as it succeeds. `lock` and `work` wait
with a provisional lease, so that costs them at most five seconds.
"""

import asyncio
import functools
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, NamedTuple, Self

from ._attempts import CLEANUP_SECONDS, Attempts
from ._cluster import Cluster
from ._errors import OutcomeUnknown, ParleyError
from ._requests import Answer, Request, build_request
from ._retries import RetryState


class Grant(NamedTuple):
    is_lock: bool
    #: Of the lock or the queue.
    name: str
    #: The lock's token, or the job's receipt.
    token: str

    def release(self) -> Request:
        if self.is_lock:
            return build_request("lock.release", self.name, token=self.token)
        return build_request("queue.nack", self.name, {"receipt": self.token}, delay=0, refund=True)


class Grants(Attempts):
    """Enter it where the call's result ends up, because a cancellation can come at the last step.

    `seconds` limits the wait for late responses.
    """

    def __init__(self, cluster: Cluster, seconds: float = CLEANUP_SECONDS) -> None:
        super().__init__(cluster.slots)
        #: The call raises no error, but has not got the answer to its request.
        self.is_unanswered = False
        #: The call takes a lock for an owner that the caller has named.
        self.has_named_owner = False
        self._cluster = cluster
        self._seconds = seconds
        self._repeatable: Request | None = None
        #: Those that the caller has, or that have been given back.
        self._accounted: set[Grant] = set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if not self.is_in_doubt and (error is None or isinstance(error, ParleyError)):
            self.close()
        elif isinstance(error, OutcomeUnknown) and self.has_named_owner:
            # The caller may look the lock up to learn the outcome, and then use it.
            self.close()
        elif error is None and not self.is_unanswered:
            self.keep_only(*[grant for answer in self.answers for grant in _granted(answer)])
        else:
            self._cluster.clean_up(functools.partial(self.give_back, self._repeat))

    def may_repeat(self, request: Request) -> None:
        """For one with a key that changes nothing else, so it may be sent even after the call."""
        self.keep_key(request)
        self._repeatable = request

    def keep_only(self, *grants: Grant) -> None:
        """Ends a call that has succeeded. An attempt that has timed out may yet succeed too."""
        self._accounted.update(grants)
        if self.is_in_doubt:
            self._cluster.clean_up(self.give_back)
        else:
            self.close()

    def take_back(self, grant: Grant) -> None:
        """For one that was passed to `keep_only`, but has not reached the caller after all."""
        self._accounted.discard(grant)

    async def give_back(self, recover: Callable[[], Awaitable[None]] | None = None) -> None:
        await self.follow(self._seconds, self._on_answer, recover)

    async def release(self, *grants: Grant) -> None:
        """If no node can be reached, their leases expire."""
        requests = [grant.release() for grant in grants if grant not in self._accounted]
        self._accounted.update(grants)
        await asyncio.gather(*map(self._send, requests), return_exceptions=True)

    async def _on_answer(self, answer: Answer) -> None:
        await self.release(*_granted(answer))

    async def _repeat(self) -> None:
        request, self._repeatable = self._repeatable, None
        # Without a key, it was never sent, or has been refused for good.
        if request and request.key:
            request.exchanges = None
            await self._on_answer(await self._send(request))

    async def _send(self, request: Request) -> Answer:
        return await self._cluster.send(request, RetryState(self._cluster, CLEANUP_SECONDS))


def _granted(answer: Answer) -> list[Grant]:
    try:
        return list(_grants_in(answer.json())) if answer.status == 200 else []
    except ParleyError:
        return []


def _grants_in(body: dict[str, Any]) -> Iterator[Grant]:
    match body:
        case {"status": "lock acquired", "lock_name": name, "token": token}:
            yield Grant(True, name, token)
        case {"status": "message consumed" | "messages consumed", "queue": queue}:
            jobs = body.get("messages") or [body]
            yield from (Grant(False, queue, job["receipt"]) for job in jobs if "receipt" in job)
        case {"answers": answers}:
            for each in answers:
                yield from _grants_in(each)
        case {"responses": responses}:
            for each in responses:
                yield from _grants_in(each["body"])
