"""Takes calls from the caller's threads, and lets concurrent ones share requests.

The first group of `Cluster` methods is called from those threads. Everything else runs on the
background loop.
"""

import asyncio
import contextlib
import functools
import os
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, ParamSpec, Protocol, TypeVar, cast

from . import _direct
from ._cleanups import Cleanup, Cleanups
from ._direct_lanes import DirectLane
from ._errors import ParleyError, closed_error
from ._handoff import Bridge, Mailbox, Reply, bridge_to
from ._headroom import current_job
from ._http import IdleConnections
from ._lanes import Call, Lane
from ._requests import Answer, Request
from ._retries import RetryState
from ._threads import Result, Waiter, gevent_hub
from ._transport import Settings, Transport, complete

P = ParamSpec("P")
T = TypeVar("T")


class RunningWorker(Protocol):
    """What a closing client needs of a worker."""

    async def close(self) -> None: ...

    async def abort(self) -> None: ...


class Cluster(Transport):
    """The state of one client in one process."""

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        #: Called when the client closes.
        self.closers: set[Callable[[], object]] = set()
        #: They end before the client closes, because their handlers may still need it.
        self.workers: set[RunningWorker] = set()
        #: `close` has been called, so no further worker may take jobs.
        self.is_closing = False
        #: The calls of `cache.load` that run their loaders.
        self.loads: dict[object, Any] = {}
        #: A caller's thread is waiting for its own response, at most until this time.
        self._busy_until = 0.0
        self._reads, self._changes = Lane(), Lane()
        #: Its `lanes` are those of the latest event loop on a caller's thread.
        self._thread = threading.local()
        self.mailbox = Mailbox(self.loop)
        self._cleanups = Cleanups(self.loop)
        self._process = os.getpid()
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
        self.mailbox.post(self._begin, Reply(result), _bind(function, *args, **kwargs))
        return result

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Blocks until `function` is done. Ctrl-C cancels it."""
        return cast(T, self.ask(self._begin, _bind(function, *args, **kwargs)))

    def run_async(
        self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Awaitable[T]:
        return self.ask_async(self._begin, _bind(function, *args, **kwargs))

    def request(self, request: Request, retry: RetryState | None = None) -> Answer:
        """Like `run(send, request)`, but cheaper. `retry` must be new.

        Call it on the result of `Core.cluster`, which has just checked for a fork.
        """
        timeout = (retry or self).timeout
        if not self._is_lone(request) or not (exchange := _direct.begin(self, request, timeout)):
            return cast(Answer, self.ask(functools.partial(self._submit, retry=retry), request))
        # Without a lock: at worst, two calls miss the chance to share a request.
        self._busy_until = deadline = _direct.deadline(timeout, exchange)
        answer = _direct.final_answer(exchange, deadline)
        self._busy_until = 0.0
        if answer:
            self.slots.end(request)
            self.take_hint(exchange.node, answer)
        return answer or self.ask(functools.partial(_direct.take_over, self, retry), exchange)

    def _is_lone(self, request: Request) -> bool:
        """True if the client is in working order, and no other call could share the request."""
        lane = self._changes if request.is_mutation else self._reads
        if lane.is_busy and self.may_share(request):
            return False
        return self.is_ready and self._busy_until < time.monotonic()

    async def request_async(self, request: Request, retry: RetryState | None = None) -> Answer:
        """Like `request`, for a caller's event loop. The response must not grant anything."""
        loop = asyncio.get_running_loop()
        lanes: tuple[DirectLane, DirectLane] | None = getattr(self._thread, "lanes", None)
        if not lanes or lanes[0].bridge.loop is not loop:
            lanes = self._thread.lanes = self._direct_lanes(bridge_to(self.loop))
        lane = lanes[request.is_mutation]
        future: asyncio.Future[Answer] = loop.create_future()
        reply = Reply(future, lane.bridge.results)
        lane.add(self, Call(request, reply, 0, retry))
        try:
            return await future
        except asyncio.CancelledError:
            self.call_soon(reply.cancel)
            raise

    def _direct_lanes(self, bridge: Bridge) -> tuple[DirectLane, DirectLane]:
        self._check_caller()
        reads = DirectLane(bridge, self.mailbox, self._reads, self.closers)
        return reads, DirectLane(bridge, self.mailbox, self._changes, self.closers)

    def ask(self, function: Callable[[Reply, T], None], argument: T) -> Any:
        """Calls `function` on the background loop, and blocks until the reply is completed."""
        self._check_caller()
        result: Waiter | Result[Any] = Waiter() if self._callers_hub is None else Result()
        reply = Reply(result)
        try:
            self.mailbox.post(function, reply, argument)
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

    def clean_up(self, cleanup: Cleanup) -> Result[None]:
        """Like `start`, but it cannot be canceled, and `close` waits for it. Thread-safe."""
        if not self.is_inherited:
            return self._cleanups.start(cleanup)
        # Locks and jobs stay with the parent.
        (result := Result[None]()).set_result(None)
        return result

    def close(self) -> Result[None]:
        """The result is complete at once for a handler, which would otherwise wait for itself."""
        self.mailbox.post(self._close, Reply(result := Result[None]()))
        if (job := current_job.get()) and job.cluster is self and not job.is_released:
            (result := Result[None]()).set_result(None)
        return result

    def abort_workers(self) -> Result[None]:
        """Requeues their jobs without a grace period."""

        async def abort() -> None:
            await asyncio.gather(*[worker.abort() for worker in self.workers])

        return self.clean_up(abort)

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

    # Tasks

    def _begin(self, reply: Reply, function: Callable[[], Coroutine[Any, Any, object]]) -> None:
        if self.is_closed:
            reply.fail(closed_error())
        elif not reply.future.cancelled():
            self.relay(function(), reply)

    def _close(self, reply: Reply) -> None:
        self.loop.create_task(self._shut_down()).add_done_callback(
            functools.partial(complete, reply)
        )

    async def _shut_down(self) -> None:
        self.is_closing = True
        if self.workers:
            await asyncio.gather(*[worker.close() for worker in self.workers])
        await self._cleanups.finish()
        self.is_closed = True
        for closer in [self._reads.close, self._changes.close, *self.closers]:
            closer()
        for task in self._tasks:
            # After its first step, so that it runs its `finally` blocks.
            self.loop.call_soon(task.cancel)
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=2)
        # Those tasks may have left something to give back.
        await self._cleanups.finish()
        self.nodes.idle.close_all()

    # Requests

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        # A bulk has one timeout for all its calls.
        is_usual = not retry or (retry.timeout == self.timeout and not retry.causes)
        # The lanes close with the client, but its cleanups go on.
        if is_usual and self.may_share(request) and not self.is_closed:
            return await self.send_soon(request, retry)
        return await super().send(request, retry)

    def send_soon(
        self, request: Request, retry: RetryState | None = None
    ) -> asyncio.Future[Answer]:
        """Like `send` in a task, but usually without one."""
        future: asyncio.Future[Answer] = self.loop.create_future()
        reply = Reply(future)
        future.add_done_callback(lambda _: reply.cancel())
        self._submit(reply, request, retry)
        return future

    def _submit(self, reply: Reply, request: Request, retry: RetryState | None = None) -> None:
        deadline = retry.deadline if retry else time.monotonic() + self.timeout
        lane = self._changes if request.is_mutation else self._reads
        lane.submit(self, Call(request, reply, deadline, retry))


class BlockingSender:
    """A `Sender` whose methods block instead of suspending."""

    def __init__(self, cluster: Cluster) -> None:
        self.timeout = cluster.timeout
        self.nodes = cluster.nodes
        self._cluster = cluster

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        return self._cluster.request(request, retry)

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        return self._cluster.run(self._cluster.send_once, request, retry)


class AsyncSender:
    """A `Sender` for a caller's event loop."""

    def __init__(self, cluster: Cluster) -> None:
        self.timeout = cluster.timeout
        self.nodes = cluster.nodes
        self._cluster = cluster

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        # Only the background loop can give back what a canceled call was granted.
        if request.exchanges is None and not request.waits_until:
            return await self._cluster.request_async(request, retry)
        return await self._in_background(self._cluster.send, request, retry or RetryState(self))

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        return await self._in_background(self._cluster.send_once, request, retry)

    def _in_background(
        self,
        send: Callable[[Request, RetryState], Awaitable[T]],
        request: Request,
        retry: RetryState,
    ) -> Awaitable[T]:
        async def begin() -> T:
            # The rest of the caller's iteration may have blocked its loop.
            retry.restart()
            return await send(request, retry)

        return self._cluster.run_async(begin)


def _bind(
    function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
) -> Callable[[], Coroutine[Any, Any, T]]:
    """Carries a call to a task of the background loop, together with the caller's job."""
    job = current_job.get()

    async def run() -> T:
        current_job.set(job)
        return await function(*args, **kwargs)

    return run


def _close_idle(idle: IdleConnections, loop: asyncio.AbstractEventLoop, process: int) -> None:
    if process == os.getpid():
        loop.call_soon_threadsafe(idle.close_all)
