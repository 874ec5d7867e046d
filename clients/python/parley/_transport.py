"""Sends single requests on the background loop: timeouts, retries, failover, keys and tokens."""

import asyncio
import functools
import math
import random
import ssl
import time
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, TypeVar

from ._addresses import Address
from ._credentials import TokenFile, clean_token
from ._errors import AttemptError, ParleyError, interrupted_error
from ._handoff import Reply
from ._headroom import JOB_HEADER, NoRoom
from ._http import Exchange, Node, attempt_error
from ._leader import HINT_HEADER, LEADER_SECONDS
from ._loop import Tick, background_loop
from ._nodes import Nodes
from ._probes import comparison_interval, find_leader, until_replaced, until_unhealthy
from ._requests import Answer, Request
from ._retries import RetryState, raise_if_retryable
from ._slots import Slots
from ._threads import run_detached

T = TypeVar("T")

#: Further requests are queued. Each needs a socket, and a burst must leave some for renewals.
_MAX_CONCURRENT_REQUESTS = 64
#: Seconds after which a token file is read again.
_TOKEN_FILE_AGE = 1.0
#: A long poll that stayed open for this many seconds was accepted, however it ended.
_ACCEPTED_AFTER = 1.0
#: Seconds between the attempts of a request that waits for room.
_FIRST_ROOM_PAUSE, _MAX_ROOM_PAUSE = 0.05, 1.0


@dataclass(frozen=True)
class Settings:
    addresses: list[Address]
    token: str | Callable[[], str]
    timeout: float
    tls: ssl.SSLContext | None
    batching: bool


class Failure(NamedTuple):
    node: Node
    error: AttemptError


#: The result of one attempt. None means that nothing was done, and the request must go alone.
Outcome = Answer | Failure | None


class Sender(Protocol):
    """All that a simple call needs. It may run on a caller's thread, without an event loop."""

    timeout: float
    nodes: Nodes

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer: ...

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None: ...


class Transport:
    """The nodes, the token and the tasks of one client."""

    def __init__(self, settings: Settings) -> None:
        self.timeout = settings.timeout
        self.nodes = Nodes(settings.addresses, settings.tls)
        self.loop = background_loop()
        self.slots = Slots()
        self.is_closed = False
        #: False until a node has responded; until then, the addresses may be wrong.
        self.has_answered = False
        self._is_batching = settings.batching
        self._permits = asyncio.Semaphore(_MAX_CONCURRENT_REQUESTS)
        self._permits_in_use = 0
        self._source = settings.token
        self._token: asyncio.Task[str] | None = None
        self._token_expiry = math.inf
        self._callers_hub = None
        self._tick = Tick(self.loop)
        self._tasks: set[asyncio.Task[Any]] = set()

    # Tasks

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Starts a task that is cancelled when the client closes."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        if self.is_closed:
            self.loop.call_soon(task.cancel)
        return task

    def relay(self, coroutine: Coroutine[Any, Any, T], reply: Reply) -> asyncio.Task[T]:
        """Starts a task whose outcome completes `reply`."""
        task = self.spawn(coroutine)
        task.add_done_callback(functools.partial(complete, reply))
        reply.on_cancel = task.cancel
        return task

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        # The caller may be gone. Retrieve the exception so that asyncio does not log it.
        if not task.cancelled():
            task.exception()

    # Tokens

    @property
    def can_refresh_token(self) -> bool:
        return callable(self._source)

    @property
    def known_token(self) -> str | None:
        """None if it has to be fetched. Any thread may read this."""
        if isinstance(self._source, str):
            return self._source
        task = self._token
        if not task or not task.done() or task.cancelled() or task.exception():
            return None
        return task.result() if time.monotonic() <= self._token_expiry else None

    async def token(self, stale: str | None = None) -> str:
        """Returns the token. The caller's function is only called again if its token is `stale`."""
        if isinstance(self._source, str):
            return self._source
        task = self._token
        if not task or (task.done() and self.known_token in (None, stale)):
            # Closing the client does not cancel it, because its cleanups need a token too.
            task = self._token = self.loop.create_task(self._fetch_token(self._source))
            task.add_done_callback(self._forget)
        return await asyncio.shield(task)

    async def _token_by(self, deadline: float, stale: str | None) -> str:
        if isinstance(self._source, str):
            return self._source
        try:
            async with asyncio.timeout_at(deadline):
                return await self.token(stale)
        except TimeoutError:
            raise AttemptError("the token function timed out") from None

    async def _fetch_token(self, source: Callable[[], str]) -> str:
        # Runs off the loop, because the source may block while leases need renewing.
        if isinstance(source, TokenFile):
            self._token_expiry = time.monotonic() + _TOKEN_FILE_AGE
            return await asyncio.to_thread(source)
        try:
            async with asyncio.timeout(self.timeout):
                # Under gevent, the function's sockets belong to the caller's thread.
                token = await asyncio.wrap_future(run_detached(source, self._callers_hub))
                return clean_token(token, "the function's result")
        except Exception as error:
            raise AttemptError(f"the token function failed: {error!r}") from error

    # Requests

    @property
    def node(self) -> Node:
        return self.nodes.current

    def take_hint(self, node: Node, answer: Answer) -> None:
        """Looks for the leader if the node has named it often enough. Any thread may call this."""
        name = answer.headers.get(HINT_HEADER)
        if name and len(self.nodes.all) > 1 and self.nodes.leader.on_hint(node, name):
            self.loop.call_soon_threadsafe(self._search_for_leader, name, node)

    def _search_for_leader(self, name: str, follower: Node) -> None:
        self.nodes.leader.is_searching = True
        self.spawn(find_leader(self.nodes, name, follower))

    @property
    def accepts_bulks(self) -> bool:
        return self._is_batching and self.nodes.current.refuses_bulks_until <= time.monotonic()

    def may_share(self, request: Request) -> bool:
        return request.is_shareable and not request.waits_until and self.accepts_bulks

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        """Makes a call, and retries as the route table allows until a node responds."""
        return await self._send_alone(request, retry or RetryState(self), is_refused=False)

    async def _send_alone(self, request: Request, retry: RetryState, is_refused: bool) -> Answer:
        try:
            if is_refused:
                _claim_headroom(request)
            while not (answer := await self._send_until_lost(request, retry)):
                if request.retry == "never":
                    raise retry.error()
            return answer
        finally:
            self.slots.end(request)

    async def resume(self, request: Request, retry: RetryState, outcome: Outcome) -> Answer:
        """Like `send`, for a request whose first attempt had this outcome."""
        if isinstance(outcome, Answer):
            self.slots.end(request)
            return outcome
        if outcome and isinstance(outcome.error, NoRoom):
            return await self._send_alone(request, retry, is_refused=True)
        if outcome:
            retry.record(outcome.node, outcome.error, request.is_mutation)
        return await self.send(request, retry)

    @property
    def is_ready(self) -> bool:
        """True if a caller's thread may write a request itself."""
        # Not `Semaphore.locked`, which iterates over the waiters of the background loop.
        has_permit = self._permits_in_use < _MAX_CONCURRENT_REQUESTS
        return has_permit and self.has_answered and not self.is_closed

    async def acquire_permit(self, deadline: float) -> bool:
        """Waits until another request may be in flight. False if that takes too long."""
        if self._permits.locked():
            try:
                async with asyncio.timeout(deadline - time.monotonic()):
                    await self._permits.acquire()
            except TimeoutError:
                return False
        elif time.monotonic() < deadline:
            await self._permits.acquire()
        else:
            return False
        self._permits_in_use += 1
        return True

    def release_permit(self) -> None:
        self._permits_in_use -= 1
        self._permits.release()

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        """Retries only while no node can have applied it. None means the response was lost."""
        try:
            return await self._send_until_lost(request, retry)
        finally:
            self.slots.end(request)

    async def _send_until_lost(self, request: Request, retry: RetryState) -> Answer | None:
        try:
            return await self._send_with_permit(request, retry)
        except NoRoom as failure:
            refusal = failure.refusal
        if _claim_headroom(request):
            return await self._send_until_lost(request, retry)
        return await self._wait_for_room(request, retry, refusal)

    async def _wait_for_room(
        self, request: Request, retry: RetryState, refusal: ParleyError
    ) -> Answer | None:
        """The wait holds no permit, and does not count toward the timeout."""
        job, pause = request.job, _FIRST_ROOM_PAUSE
        assert job

        def may_wait() -> bool:
            try:
                job.check_wait(refusal)
            except ParleyError as error:
                if refusal.status == 503:
                    return False
                raise retry.error(str(error)) if retry.in_doubt_since else error from None
            return True

        if may_wait():
            with job.waiting(refusal):
                while True:
                    await asyncio.sleep(pause * random.uniform(0.5, 1))
                    pause = min(2 * pause, _MAX_ROOM_PAUSE)
                    retry.restart()
                    if not may_wait():
                        break
                    try:
                        return await self._send_with_permit(request, retry)
                    except NoRoom as failure:
                        refusal = failure.refusal
        # The node is only busy, so the request gets the usual retries. It may release a lock.
        request.job = None
        return await self._send_with_permit(request, retry)

    async def _send_with_permit(self, request: Request, retry: RetryState) -> Answer | None:
        # A long poll would hold a permit for minutes, and might block the request it waits for.
        if request.wait:
            return await self._send_with_failover(request, retry)
        if not await self.acquire_permit(retry.deadline):
            is_queued = self._permits.locked() or not retry.causes
            raise retry.error("timed out behind earlier calls of this client" if is_queued else "")
        try:
            return await self._send_with_failover(request, retry)
        finally:
            self.release_permit()

    async def _send_with_failover(self, request: Request, retry: RetryState) -> Answer | None:
        while True:
            await retry.wait_for_attempt()
            node = self.nodes.choose(request, retry.timeout, retry.has_failed)
            started_at, wait = time.monotonic(), request.wait
            seconds = wait + retry.attempt_seconds
            alive_until = 0.0
            try:
                answer = await self.send_to(node, request, seconds, retry.probe_interval, retry)
            except AttemptError as failure:
                if failure.ends_doubt:
                    retry.in_doubt_since = None
                if isinstance(failure, NoRoom):
                    raise
                self.on_failure(node, failure, request)
                retry.record(node, failure, request.is_mutation)
                alive_until = time.monotonic() if failure.ends_wait else 0.0
                if failure.in_doubt:
                    return None
                continue
            finally:
                # Time spent waiting at a live node does not count toward the timeout.
                retry.deadline += min(
                    wait, max(0.0, node.last_response_at - started_at, alive_until - started_at)
                )
            retry.check_refusal(request, answer)
            return answer

    def on_failure(self, node: Node, error: AttemptError, request: Request) -> Failure:
        """Fails over, unless the node has only asked the client to slow down."""
        if isinstance(error, NoRoom):
            return Failure(node, error)
        if request.is_at_leader:
            # Even after a 429, because each node has rate limits of its own.
            error.is_at_leader = True
            self.nodes.leader.drop(node)
        elif error.status != 429:
            self.nodes.fail_over(node)
        return Failure(node, error)

    async def send_to(
        self,
        node: Node,
        request: Request,
        seconds: float,
        probe_interval: float,
        retry: RetryState | None = None,
        begun: Exchange | None = None,
    ) -> Answer:
        """Makes or continues one attempt at one node. Raises `AttemptError` if a retry may help.

        `retry` is needed if an earlier attempt may be in doubt.
        """
        if request.is_at_leader:
            seconds = min(seconds, LEADER_SECONDS)
        deadline = time.monotonic() + seconds
        if not node.ip:
            # An unresponsive name server must not use up the time for the other nodes.
            await self.ensure_resolved(node, min(seconds, max(1.0, probe_interval)))
        stale = None
        while True:
            token = begun.token if begun else self.known_token
            if token is None or token == stale:
                token = await self._token_by(deadline, stale)
            if not begun:
                self.slots.prepare(request.calls)
            answer, key = None, request.key
            if not begun and seconds > 2 * Tick.SECONDS and (begun := node.begin(request, token)):
                answer = await self._prompt_answer(begun)
            answer = answer or await self._exchange(
                node, request, token, deadline, probe_interval, begun
            )
            self.has_answered |= bool(node.last_response_at)
            self.take_hint(node, answer)
            if answer.status == 428 and self._take_position(request, key, answer, retry):
                if time.monotonic() >= deadline:
                    raise AttemptError("timed out")
                begun = None
                continue
            has_waited = (
                bool(request.waits_until) and time.monotonic() - answer.sent_at > _ACCEPTED_AFTER
            )
            # The refreshed token may itself have expired during a long poll.
            is_final = stale is not None and not has_waited
            if answer.status != 401 or is_final or not self.can_refresh_token:
                if answer.status == 401:
                    self.nodes.check_clock(node, answer.error())
                return raise_if_retryable(answer, request, has_waited)
            stale, begun = token, None

    def _take_position(
        self, request: Request, sent_key: str, answer: Answer, retry: RetryState | None
    ) -> bool:
        """Returns True if the request may be sent again, with the position that it was offered."""
        position, keyed = answer.problem.get("position"), [it for it in request.calls if it.key]
        if type(position) is not int or not keyed:
            return False
        self.slots.set_position(position)
        # A concurrent attempt of a renewal has been here first.
        if request.key != sent_key:
            return True
        if all(position <= call.position for call in keyed):
            raise AttemptError("503 it has no newer position", status=503)
        if retry and retry.in_doubt_since and request.retry != "attempt":
            if any(call.position for call in keyed):
                return False
            # No attempt had a position, so none is ever executed.
            retry.in_doubt_since = None
        self.slots.restart(keyed, position)
        return True

    async def _prompt_answer(self, exchange: Exchange) -> Answer | None:
        """Waits until the next tick. Most responses come by then, and so need no timers."""
        done = self._tick.future()
        try:
            return await exchange.wait(done)
        except BaseException as error:
            exchange.abandon()
            if isinstance(error, OSError):
                raise attempt_error(error, in_doubt=True) from error
            raise
        finally:
            self._tick.futures.discard(done)

    async def _exchange(
        self,
        node: Node,
        request: Request,
        token: str,
        deadline: float,
        probe_interval: float,
        begun: Exchange | None,
    ) -> Answer:
        """Waits until the deadline, or until the node fails its health probes."""
        limit = asyncio.timeout_at(deadline)
        if request.is_at_leader:
            return await node.exchange(request, token, limit, begun)
        tasks: list[asyncio.Task[None]] = []

        async def expire_after(check: Callable[..., Awaitable[None]], *arguments: object) -> None:
            await check(*arguments, self.spawn)
            if not limit.expired():
                limit.reschedule(0)

        def start(check: Callable[..., Awaitable[None]], *arguments: object) -> None:
            tasks.append(self.loop.create_task(expire_after(check, *arguments)))

        later = self.loop.call_later
        timers = [later(probe_interval, start, until_unhealthy, node, probe_interval)]
        if interval := comparison_interval(self.nodes, request):
            timers.append(later(interval, start, until_replaced, self.nodes, node, interval))
        try:
            return await node.exchange(request, token, limit, begun)
        finally:
            for timer in timers:
                timer.cancel()
            for task in tasks:
                task.cancel()

    async def ensure_resolved(self, node: Node, seconds: float) -> None:
        """Resolves the node's host name if necessary. Raises `AttemptError`."""
        try:
            async with asyncio.timeout(seconds):
                await self.nodes.ensure_resolved(node)
        except TimeoutError:
            raise AttemptError("name resolution timed out") from None
        except OSError as error:
            raise attempt_error(error) from error


def _claim_headroom(request: Request) -> bool:
    """Names the job in a request that was refused. False if that changes nothing."""
    if not request.job or not request.job.ack_token or JOB_HEADER in request.headers:
        return False
    request.headers[JOB_HEADER] = request.job.ack_token
    request.is_shareable = False
    return True


def complete(reply: Reply, task: asyncio.Task[Any]) -> None:
    if task.cancelled():
        # Unless the client was closed, nobody is waiting any more.
        reply.fail(interrupted_error())
    elif (error := task.exception()) is not None:
        reply.fail(error)
    else:
        reply.succeed(task.result())
