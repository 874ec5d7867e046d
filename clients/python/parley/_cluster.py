"""Sends requests to the cluster: timeouts, retries, failover and tokens.

The first group of `Cluster` methods is called from the caller's threads. Everything else runs on
the background loop.
"""

import asyncio
import contextlib
import functools
import math
import os
import ssl
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from dataclasses import dataclass
from typing import Any, ParamSpec, TypeVar, cast

from ._addresses import Address
from ._bulks import Outcome
from ._credentials import TokenFile, clean_token
from ._errors import AttemptError, ParleyError, closed_error, interrupted_error
from ._handoff import Mailbox, Reply, bridge_to
from ._http import IdleConnections, Node, attempt_error
from ._lanes import Call, Lane, continue_alone
from ._loop import background_loop
from ._nodes import Nodes
from ._requests import Answer, Request
from ._retries import RetryState, raise_if_retryable
from ._threads import Result, gevent_hub, run_detached

P = ParamSpec("P")
T = TypeVar("T")

#: Further requests are queued. Each needs a socket, and a burst must leave some for renewals.
_MAX_CONCURRENT_REQUESTS = 64
#: Seconds after which a token file is read again.
_TOKEN_FILE_AGE = 1.0
#: A long poll that stayed open for this many seconds was accepted, however it ended.
_ACCEPTED_AFTER = 1.0


@dataclass(frozen=True)
class Settings:
    addresses: list[Address]
    token: str | Callable[[], str]
    timeout: float
    tls: ssl.SSLContext | None
    batching: bool


class Cluster:
    """The state of one client in one process."""

    def __init__(self, settings: Settings) -> None:
        self.timeout = settings.timeout
        self.nodes = Nodes(settings.addresses, settings.tls)
        self.loop = background_loop()
        self.is_closed = False
        #: False until a node has responded; until then, the addresses may be wrong.
        self.has_answered = False
        #: Called when the client closes.
        self.closers: set[Callable[[], object]] = set()
        self._is_batching = settings.batching
        self._reads, self._changes = Lane(), Lane()
        self._mailbox = Mailbox(self.loop)
        self._loading = weakref.WeakValueDictionary[object, Any]()
        self._loading_lock = threading.Lock()
        self._permits = asyncio.Semaphore(_MAX_CONCURRENT_REQUESTS)
        self._process = os.getpid()
        self._source = settings.token
        self._token: asyncio.Task[str] | None = None
        self._token_expiry = math.inf
        self._callers_hub = None
        self._tasks: set[asyncio.Task[Any]] = set()
        # A client that is dropped without `close` must not leak its sockets.
        finalizer = weakref.finalize(self, _close_idle, self.nodes.idle, self.loop, self._process)
        finalizer.atexit = False

    # Called from the caller's threads

    @property
    def is_inherited(self) -> bool:
        return self._process != os.getpid()

    def start(
        self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Result[T]:
        """Starts `function` on the background loop."""
        self._check_caller()
        result = Result[T]()
        self._mailbox.post(self._begin, Reply(result), functools.partial(function, *args, **kwargs))
        return result

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Blocks until `function` is done. Ctrl-C cancels it."""
        return cast(T, self.ask(self._begin, functools.partial(function, *args, **kwargs)))

    def run_async(
        self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Awaitable[T]:
        return self.ask_async(self._begin, functools.partial(function, *args, **kwargs))

    def request(self, request: Request) -> Answer:
        """Like `run(send, request)`, but cheaper, because it usually needs no task."""
        return cast(Answer, self.ask(self._submit, request))

    def request_async(self, request: Request) -> Awaitable[Answer]:
        return self.ask_async(self._submit, request)

    def ask(self, function: Callable[[Reply, T], None], argument: T) -> Any:
        """Calls `function` on the background loop, and blocks until the reply is completed."""
        self._check_caller()
        result: Result[Any] = Result()
        reply = Reply(result)
        try:
            self._mailbox.post(function, reply, argument)
            return result.wait()
        except BaseException:
            if result.cancel():
                self.call_soon(reply.cancel)
            raise

    async def ask_async(self, function: Callable[[Reply, T], None], argument: T) -> Any:
        self._check_caller()
        bridge = bridge_to(self.loop)
        reply = Reply(future := bridge.loop.create_future(), bridge.results)
        bridge.calls.post(function, reply, argument)
        try:
            return await future
        except asyncio.CancelledError:
            # Not through the bridge, because the caller's loop may block or end now.
            self.call_soon(reply.cancel)
            raise

    def close(self) -> Result[None]:
        result = Result[None]()
        self._mailbox.post(self._close, Reply(result))
        return result

    def _check_caller(self) -> None:
        if self._process != os.getpid():
            raise ParleyError("Locks, jobs and rooms stay with the parent of a forked process.")
        self._callers_hub = gevent_hub()

    def call_soon(self, function: Callable[[], object]) -> None:
        """Calls `function` on the background loop. Safe in signal handlers and finalizers."""
        if not self.is_inherited:
            self.loop.call_soon_threadsafe(function)

    @contextlib.contextmanager
    def unless_closed(self) -> Iterator[None]:
        """Suppresses errors once the client is closed, for loops that should just end then."""
        try:
            yield
        except ParleyError:
            if not self.is_closed:
                raise

    def load_queue(self, key: object, new: T) -> T:
        """Returns the queue shared by the loaders of this key, or `new` if there is none."""
        with self._loading_lock:
            return cast(T, self._loading.setdefault(key, new))

    # Tasks

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Starts a task that is cancelled when the client closes."""
        task = self.loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        if self.is_closed:
            self.loop.call_soon(task.cancel)
        return task

    def relay(self, coroutine: Coroutine[Any, Any, object], reply: Reply) -> None:
        """Starts a task whose outcome completes `reply`."""
        task = self.spawn(coroutine)
        task.add_done_callback(functools.partial(_complete, reply))
        reply.on_cancel = task.cancel

    def _begin(self, reply: Reply, function: Callable[[], Awaitable[object]]) -> None:
        async def run() -> object:
            return await function()

        if self.is_closed:
            reply.fail(closed_error())
        elif not reply.future.cancelled():
            self.relay(run(), reply)

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        # The caller may be gone. Retrieve the exception so that asyncio does not log it.
        if not task.cancelled():
            task.exception()

    def _close(self, reply: Reply) -> None:
        async def finish() -> None:
            if self._tasks:
                await asyncio.wait(self._tasks, timeout=2)
            self.nodes.idle.close_all()

        self.is_closed = True
        for closer in [self._reads.close, self._changes.close, *self.closers]:
            closer()
        for task in self._tasks:
            # After its first step, so that it runs its `finally` blocks.
            self.loop.call_soon(task.cancel)
        self.loop.create_task(finish()).add_done_callback(functools.partial(_complete, reply))

    # Tokens

    @property
    def can_refresh_token(self) -> bool:
        return callable(self._source)

    async def token(self, stale: str | None = None) -> str:
        """Returns the token. The caller's function is only called again if its token is `stale`."""
        if isinstance(self._source, str):
            return self._source
        task = self._token
        is_old = time.monotonic() > self._token_expiry
        if not task or (task.done() and (is_old or task.exception() or task.result() == stale)):
            task = self._token = self.spawn(self._fetch_token(self._source))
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

    @property
    def accepts_bulks(self) -> bool:
        return self._is_batching and self.nodes.current.refuses_bulks_until <= time.monotonic()

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        """Sends an idempotent request, and retries until a node responds."""
        # A bulk has one timeout for all its calls.
        is_usual = not retry or (retry.timeout == self.timeout and not retry.causes)
        if is_usual and self._may_share(request):
            return await self.send_soon(request, retry)
        retry = retry or RetryState(self)
        while not (answer := await self.send_once(request, retry)):
            pass
        return answer

    def send_soon(
        self, request: Request, retry: RetryState | None = None
    ) -> asyncio.Future[Answer]:
        """Like `send` in a task, but usually without one."""
        future: asyncio.Future[Answer] = self.loop.create_future()
        reply = Reply(future)
        future.add_done_callback(lambda _: reply.cancel())
        self._submit(reply, request, retry)
        return future

    async def resume(self, request: Request, retry: RetryState, outcome: Outcome) -> Answer:
        """Like `send`, for a request whose first attempt had this outcome."""
        if isinstance(outcome, Answer):
            return outcome
        if outcome:
            retry.record(outcome.node, outcome.error, request.is_mutation)
        return await self.send(request, retry)

    def _may_share(self, request: Request) -> bool:
        return request.is_shareable and not request.waits_until and self.accepts_bulks

    def _submit(self, reply: Reply, request: Request, retry: RetryState | None = None) -> None:
        deadline = retry.deadline if retry else time.monotonic() + self.timeout
        call = Call(request, reply, deadline, retry)
        if self.is_closed:
            reply.fail(closed_error())
        elif self._may_share(request):
            (self._changes if request.is_mutation else self._reads).add(self, call)
        else:
            continue_alone(self, call, None)

    async def acquire_permit(self, deadline: float) -> bool:
        """Waits until another request may be in flight. False if that takes too long."""
        if not self._permits.locked():
            return time.monotonic() < deadline and await self._permits.acquire()
        try:
            async with asyncio.timeout(deadline - time.monotonic()):
                return await self._permits.acquire()
        except TimeoutError:
            return False

    def release_permit(self) -> None:
        self._permits.release()

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        """Retries only while no node can have applied it. None means the response was lost."""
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
            node, started_at, wait = self.node, time.monotonic(), request.wait
            # A connection to a healthy node can die silently. Leave time for another attempt.
            seconds = wait + min(retry.remaining, retry.timeout * 2 / 3)
            alive_until = 0.0
            try:
                answer = await self.send_to(node, request, seconds, retry.probe_interval)
            except AttemptError as failure:
                retry.record(node, failure, request.is_mutation)
                alive_until = time.monotonic() if failure.ends_wait else 0.0
                if failure.status != 429:
                    self.nodes.fail_over(node)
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

    async def send_to(
        self, node: Node, request: Request, seconds: float, probe_interval: float
    ) -> Answer:
        """Makes one attempt at one node. Raises `AttemptError` if a retry may help."""
        deadline = self.loop.time() + seconds
        if not node.ip:
            # An unresponsive name server must not use up the time for the other nodes.
            await self.ensure_resolved(node, min(seconds, max(1.0, probe_interval)))
        stale = None
        while True:
            token = await self._token_by(deadline, stale)
            limit = asyncio.timeout_at(deadline)
            watches: list[asyncio.Task[None]] = []
            timer = self.loop.call_later(
                probe_interval, self._start_watch, watches, node, limit, probe_interval
            )
            try:
                answer = await node.exchange(request, token, limit)
            finally:
                timer.cancel()
                for watch in watches:
                    watch.cancel()
            self.has_answered |= bool(node.last_response_at)
            has_waited = (
                bool(request.waits_until) and time.monotonic() - answer.sent_at > _ACCEPTED_AFTER
            )
            # The refreshed token may itself have expired during a long poll.
            is_final = stale is not None and not has_waited
            if answer.status != 401 or is_final or not self.can_refresh_token:
                return raise_if_retryable(answer, request, has_waited)
            stale = token

    async def ensure_resolved(self, node: Node, seconds: float) -> None:
        """Resolves the node's host name if necessary. Raises `AttemptError`."""
        try:
            async with asyncio.timeout(seconds):
                await self.nodes.ensure_resolved(node)
        except TimeoutError:
            raise AttemptError("name resolution timed out") from None
        except OSError as error:
            raise attempt_error(error) from error

    def _start_watch(
        self, tasks: list[asyncio.Task[None]], node: Node, limit: asyncio.Timeout, interval: float
    ) -> None:
        tasks.append(self.loop.create_task(self._watch(node, limit, interval)))

    async def _watch(self, node: Node, limit: asyncio.Timeout, probe_interval: float) -> None:
        """Expires `limit` when the node has failed two consecutive health probes."""
        failures = 0
        while failures < 2:
            if not node.probe or node.probe.done():
                node.probe = self.spawn(self.is_healthy(node, "/health", probe_interval))
            if await asyncio.shield(node.probe):
                failures = 0
                # Align the wakeups of all waiting requests, so that they share one probe.
                await asyncio.sleep(probe_interval - self.loop.time() % probe_interval)
            else:
                failures += 1
        if not limit.expired():
            limit.reschedule(0)

    async def is_healthy(self, node: Node, path: str, probe_interval: float) -> bool:
        """A proxy may hide the route, so only silence and server errors count against a node."""
        limit = asyncio.timeout(max(0.5, 0.3 * probe_interval))
        try:
            return (await node.exchange(Request("GET", path), "", limit)).status < 500
        except AttemptError:
            return False


def _complete(reply: Reply, task: asyncio.Task[Any]) -> None:
    if task.cancelled():
        # Unless the client was closed, nobody is waiting any more.
        reply.fail(interrupted_error())
    elif (error := task.exception()) is not None:
        reply.fail(error)
    else:
        reply.succeed(task.result())


def _close_idle(idle: IdleConnections, loop: asyncio.AbstractEventLoop, process: int) -> None:
    if process == os.getpid():
        loop.call_soon_threadsafe(idle.close_all)
