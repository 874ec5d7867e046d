"""Sends requests to the cluster: timeouts, retries, failover and tokens.

The first group of `Cluster` methods is called from the caller's threads. Everything else runs on
the background loop.
"""

import asyncio
import contextlib
import math
import os
import random
import ssl
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from dataclasses import dataclass
from typing import Any, ParamSpec, TypeVar, cast

from ._addresses import Address
from ._credentials import TokenFile, clean_token
from ._errors import AttemptError, OutcomeUnknown, ParleyError, Unavailable
from ._http import IdleConnections, Node, attempt_error
from ._loop import background_loop, submit
from ._nodes import Nodes
from ._requests import Answer, Request
from ._threads import Result, gevent_hub, run_detached

P = ParamSpec("P")
T = TypeVar("T")

#: Retries must stay within the deduplication window: five minutes for `dedup`, ten for other keys.
_MAX_IN_DOUBT_SECONDS = 240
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


class RetryState:
    """The deadline of one call, and why its attempts have failed."""

    def __init__(self, cluster: "Cluster", timeout: float | None = None) -> None:
        self.timeout = timeout or cluster.timeout
        self.deadline = time.monotonic() + self.timeout
        #: A node is probed after this much silence, early enough to try the others.
        self.probe_interval = min(5.0, max(0.25, self.timeout / 4))
        #: When an attempt first failed that may have applied the mutation.
        self.in_doubt_since: float | None = None
        self._nodes = cluster.nodes
        self._failures: dict[Node, AttemptError] = {}
        self._count = 0
        self._pause = 0.0

    @property
    def remaining(self) -> float:
        return self.deadline - time.monotonic()

    def record(self, node: Node, failure: AttemptError, is_mutation: bool = False) -> None:
        self._failures.pop(node, None)
        self._failures[node] = failure
        if failure.in_doubt and is_mutation:
            self.in_doubt_since = self.in_doubt_since or time.monotonic()
        self._count += 1
        rounds, rest = divmod(self._count, len(self._nodes.all))
        # Fail over immediately, and back off only after every node has been tried.
        if not rest or failure.status == 429:
            backoff = min(2.0, 0.1 * 2 ** min(rounds, 5)) * random.uniform(0.5, 1)
            self._pause = max(backoff, failure.retry_after)

    async def wait_for_attempt(self) -> None:
        """Waits until the next attempt is due, or raises if there will be none."""
        if self._failures and all(map(self._is_unusable, self._nodes.all)):
            raise self.error()
        pause, self._pause = self._pause, 0.0
        if pause:
            await asyncio.sleep(min(pause, self.remaining))
        now = time.monotonic()
        # A last-moment attempt would only turn `Unavailable` into `OutcomeUnknown`.
        is_late = self.remaining <= min(0.2, self.timeout / 10)
        if is_late or now - (self.in_doubt_since or now) > _MAX_IN_DOUBT_SECONDS:
            raise self.error()

    def _is_unusable(self, node: Node) -> bool:
        """`localhost` may resolve to one address with a bad certificate and one that is down."""
        if node not in self._failures:
            return False
        permanent = [other for other, failure in self._failures.items() if failure.is_permanent]
        return node in permanent or (
            not node.last_response_at and node.address in [n.address for n in permanent]
        )

    def error(self, cause: str = "") -> ParleyError:
        causes = [f"{node.label}: {failure}" for node, failure in self._failures.items()] + [cause]
        detail = "; ".join(filter(None, causes)) or f"no response within {self.timeout:g} s"
        node, status = None, None
        for failed_node, failure in self._failures.items():
            node, status = str(failed_node), failure.status
        if self.in_doubt_since:
            return OutcomeUnknown(f"The change may have been applied. {detail}", status, node)
        return Unavailable(f"No node could serve the request. {detail}", status, node)


class Cluster:
    """The state of one client in one process."""

    def __init__(self, settings: Settings) -> None:
        self.timeout = settings.timeout
        self.nodes = Nodes(settings.addresses, settings.tls)
        self.loop = background_loop()
        self.is_closed = False
        #: False until a node has responded; until then, the addresses may be wrong.
        self.has_answered = False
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
        """Starts `function` on the background loop. Cancelling the result cancels it."""
        if self.is_inherited:
            raise ParleyError("Locks, jobs and rooms stay with the parent of a forked process.")

        async def tracked() -> T:
            if self.is_closed:
                raise ParleyError("The client is closed.")
            self._track(asyncio.current_task())
            try:
                return await function(*args, **kwargs)
            except asyncio.CancelledError:
                if self.is_closed:
                    raise OutcomeUnknown("The client was closed before a response came.") from None
                raise

        self._callers_hub = gevent_hub()
        return submit(tracked(), self.loop)

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Blocks until `function` is done. Ctrl-C cancels it."""
        future = self.start(function, *args, **kwargs)
        try:
            return future.wait()
        finally:
            future.cancel()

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
        self._track(task)
        return task

    def _track(self, task: asyncio.Task[Any] | None) -> None:
        assert task
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        if self.is_closed:
            self.loop.call_soon(task.cancel)

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        # The caller may be gone. Retrieve the exception so that asyncio does not log it.
        if not task.cancelled():
            task.exception()

    async def close(self) -> None:
        self.is_closed = True
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=2)
        self.nodes.idle.close_all()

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

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        """Sends an idempotent request, and retries until a node responds."""
        retry = retry or RetryState(self)
        while not (answer := await self.send_once(request, retry)):
            pass
        return answer

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        """Retries only while no node can have applied it. None means the response was lost."""
        # A long poll would hold a permit for minutes, and might block the request it waits for.
        if request.wait:
            return await self._send_with_failover(request, retry)
        try:
            async with asyncio.timeout(retry.remaining):
                await self._permits.acquire()
        except TimeoutError:
            raise retry.error("timed out behind earlier calls of this client") from None
        try:
            return await self._send_with_failover(request, retry)
        finally:
            self._permits.release()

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
            # The node sends these refusals before it checks whether an earlier attempt was applied.
            if (
                retry.in_doubt_since
                and request.is_mutation
                and answer.status in (401, 403, 429, 507)
            ):
                raise retry.error(str(answer.error()))
            return answer

    async def send_to(
        self, node: Node, request: Request, seconds: float, probe_interval: float
    ) -> Answer:
        """Makes one attempt at one node. Raises `AttemptError` if a retry may help."""
        deadline = self.loop.time() + seconds
        # An unresponsive name server must not use up the time for the other nodes.
        await self.ensure_resolved(node, min(seconds, max(1.0, probe_interval)))
        stale = None
        while True:
            try:
                async with asyncio.timeout_at(deadline):
                    token = await self.token(stale)
            except TimeoutError:
                raise AttemptError("the token function timed out") from None
            limit = asyncio.timeout_at(deadline)
            watch = self.loop.create_task(self._watch(node, limit, probe_interval))
            try:
                answer = await node.exchange(request, token, limit)
            finally:
                watch.cancel()
            self.has_answered |= bool(node.last_response_at)
            has_waited = (
                bool(request.waits_until) and time.monotonic() - answer.sent_at > _ACCEPTED_AFTER
            )
            # The refreshed token may itself have expired during a long poll.
            is_final = stale is not None and not has_waited
            if answer.status != 401 or is_final or not self.can_refresh_token:
                return _raise_if_retryable(answer, request, has_waited)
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

    async def _watch(self, node: Node, limit: asyncio.Timeout, probe_interval: float) -> None:
        """Expires `limit` when the node has failed two consecutive health probes."""
        await asyncio.sleep(probe_interval)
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


def _close_idle(idle: IdleConnections, loop: asyncio.AbstractEventLoop, process: int) -> None:
    if process == os.getpid():
        loop.call_soon_threadsafe(idle.close_all)


def _raise_if_retryable(answer: Answer, request: Request, has_waited: bool) -> Answer:
    status, header = answer.status, answer.headers.get("retry-after", "")
    retry_after = int(header) if header.isdecimal() else 0
    if not answer.is_from_node(request):
        is_text = answer.media_type == "text/plain"
        text = answer.body[:80].decode(errors="replace") if is_text else ""
        raise AttemptError(
            f"{status}, not from a Parley node: {' '.join(text.split())}".strip(": "),
            # A proxy sends 3xx and 4xx before forwarding. Other statuses may come afterwards.
            in_doubt=has_waited or not 300 <= status < 500,
            status=status,
            retry_after=retry_after,
            ends_wait=has_waited,
        )
    is_rate_limited = status == 429 and answer.problem.get("title") in ("RATE_LIMITED", None)
    if status not in (408, 500, 502, 503, 504) and not is_rate_limited:
        return answer
    raise AttemptError(
        f"{status} {answer.problem.get('detail', '')}".rstrip(". "),
        in_doubt=status in (500, 502, 504),
        status=status,
        retry_after=retry_after,
    )
