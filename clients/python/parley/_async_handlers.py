"""Runs the handlers of an asyncio worker, on the caller's event loop."""

import asyncio
import inspect
from collections.abc import Callable
from types import CoroutineType
from typing import Generic, TypeVar

from ._arguments import check_has_run, warn_once
from ._async_worker import AsyncWorker
from ._client import Core
from ._deliveries import Delivery
from ._guard import LeaseGuard
from ._headroom import current_job
from ._outcomes import error_fields
from ._tracing import handler_span
from ._workers import Finished

T = TypeVar("T")


class HandlerLoop(Generic[T]):
    """Handles one job at a time.

    A handler can leave its task marked as canceled, as a failing `TaskGroup` does before Python
    3.13. So handlers run in an inner task, which is then replaced, and only a cancellation of the
    outer task stops the loop. A task for each job would cost two more iterations of the event loop.
    """

    def __init__(
        self,
        core: Core,
        worker: AsyncWorker,
        job_type: Callable[[Delivery, Core, LeaseGuard], T],
        handler: Callable[[T], object],
    ) -> None:
        self._core = core
        self._worker = worker
        self._job_type = job_type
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
        task = asyncio.current_task()
        assert task
        while not task.cancelling():
            finished, self._finished = self._finished, None
            if not (delivery := await self._worker.next_job(finished)):
                return
            self._finished = await self._handle(delivery, task)

    async def _handle(self, delivery: Delivery, task: asyncio.Task[object]) -> Finished:
        # It stays set until the next job, because the task runs nothing else.
        current_job.set(delivery)
        try:
            with handler_span(delivery):
                with LeaseGuard(delivery.lease, task) as guard:
                    if delivery.lease.lost.is_set():
                        return Finished.unstarted(delivery)
                    result = self._handler(self._job_type(delivery, self._core, guard))
                    if type(result) is CoroutineType or inspect.isawaitable(result):
                        result = await result
                    else:
                        _warn_of_blocking(result, delivery.queue)
                has_result = result is not None and not delivery.is_committed
                outcome = self._core.result(result, delivery) if has_result else {}
            return Finished(delivery, None, outcome)
        except BaseException as error:
            if isinstance(error, SystemExit | KeyboardInterrupt):
                self.exit = error
                self._worker.stop()
            is_lost = isinstance(error, asyncio.CancelledError) and delivery.lease.lost
            cause = delivery.lease.error() if is_lost else error
            return Finished(delivery, cause, error_fields(cause))


def _warn_of_blocking(result: object, queue: str) -> None:
    check_has_run(result, "handler")
    # It cannot be moved to a thread, because it may use the loop's objects.
    warn_once(
        f"The handler of {queue!r} is not async, so it blocks the event"
        " loop. Use `async def`, or Parley.work, which runs handlers in threads."
    )
