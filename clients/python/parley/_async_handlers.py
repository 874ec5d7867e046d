"""Runs the handlers of an asyncio worker, on the caller's event loop."""

import asyncio
import inspect
from collections.abc import Callable

from ._arguments import check_has_run, warn_once
from ._client import Core
from ._deliveries import Delivery
from ._guard import LeaseGuard
from ._headroom import current_job
from ._outcomes import error_fields
from ._workers import Finished, Worker


class HandlerLoop:
    """Handles one job at a time.

    A handler can leave its task marked as canceled, as a failing `TaskGroup` does before Python
    3.13. So handlers run in an inner task, which is then replaced, and only a cancellation of the
    outer task stops the loop. A task for each job would cost two more iterations of the event loop.
    """

    def __init__(
        self, core: Core, worker: Worker, handler: Callable[[Delivery, LeaseGuard], object]
    ) -> None:
        self._core = core
        self._worker = worker
        self._handler = handler
        self._finished: Finished | None = None
        #: A handler has asked to end the program. `work` raises this once the job has failed.
        self.exit: BaseException | None = None
        self.task = asyncio.create_task(self._run())
        self.task.add_done_callback(self._on_done)

    async def _run(self) -> None:
        while True:
            try:
                await asyncio.create_task(self._take_jobs())
            except asyncio.CancelledError:
                if not self._finished:
                    raise
            if self.task.cancelling():
                raise asyncio.CancelledError
            if not self._finished:
                return

    def _on_done(self, task: asyncio.Task[None]) -> None:
        try:
            task.result()
        except BaseException as error:
            self._worker.crash(error)

    async def _take_jobs(self) -> None:
        """Returns when the worker stops, or with `_finished` if a new task has to continue."""
        cluster, task = self._core.cluster, asyncio.current_task()
        assert task
        with cluster.unless_closed():
            while not task.cancelling() and not self.task.cancelling():
                finished, self._finished = self._finished, None
                if not (delivery := await cluster.ask_async(self._worker.take, finished)):
                    return
                self._finished = await self._handle(delivery, task)

    async def _handle(self, delivery: Delivery, task: asyncio.Task[object]) -> Finished:
        if delivery.lease.lost.is_set():
            return Finished.unstarted(delivery)
        current_job.set(delivery)
        try:
            with LeaseGuard(delivery.lease, task) as guard:
                result = self._handler(delivery, guard)
                if inspect.isawaitable(result):
                    result = await result
                else:
                    check_has_run(result, "handler")
                    # It cannot be moved to a thread, because it may use the loop's objects.
                    warn_once(
                        f"The handler of {delivery.queue!r} is not async, so it blocks the event"
                        " loop. Use `async def`, or Parley.work, which runs handlers in threads."
                    )
            outcome = {} if delivery.is_committed else self._core.result(result)
            return Finished(delivery, None, outcome)
        except BaseException as error:
            if isinstance(error, SystemExit | KeyboardInterrupt):
                self.exit = error
                self._worker.stop()
            is_lost = isinstance(error, asyncio.CancelledError) and delivery.lease.lost
            cause = delivery.lease.error() if is_lost else error
            return Finished(delivery, cause, error_fields(cause))
        finally:
            current_job.set(None)
