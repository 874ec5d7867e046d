"""Lets the requests of a job use the headroom of a full cluster, and wait if that is used up.

A request names its job only after a refusal, because it then cannot share a bulk.

A job that waits still counts toward `concurrency`. The request that carries a result also fetches
the next job, so a worker whose results wait can hold twice that many. While a job with a time limit
waits, its progress is not stored. The wait ends with `LeaseLost` if the job is lost or canceled. A
worker that stops returns its waiting jobs after `grace`, and their handlers run again.
"""

import contextlib
import os
from collections.abc import Iterator
from contextvars import ContextVar

from ._arguments import log
from ._errors import AttemptError, ParleyError

JOB_HEADER = "Parley-Job"


class NoRoom(AttemptError):
    """A node has refused a job's request because the cluster is full."""

    def __init__(self, refusal: ParleyError, ends_doubt: bool) -> None:
        super().__init__(refusal.detail, status=refusal.status, ends_doubt=ends_doubt)
        self.refusal = refusal


class JobContext:
    """The job on whose behalf requests are made. Its methods run on the background loop."""

    cluster: object
    subject: str
    ack_token: str
    #: Its worker has let go of it. What the handler has left running counts as a producer.
    is_released = False
    _waits = 0
    _has_waited = False

    def check_wait(self, refusal: ParleyError) -> None:
        """Raises if the request must not wait any longer."""
        if self.is_released:
            raise refusal

    @contextlib.contextmanager
    def waiting(self, refusal: ParleyError) -> Iterator[None]:
        """Several requests of one job may wait at once."""
        if not self._has_waited:
            log.warning("The %s waits for room in the cluster: %s", self.subject, refusal)
        if not self._waits:
            self._pause_time_limit()
        self._waits += 1
        self._has_waited = True
        try:
            yield
        finally:
            self._waits -= 1
            if not self._waits:
                self._resume_time_limit()

    def _pause_time_limit(self) -> None:
        raise NotImplementedError

    def _resume_time_limit(self) -> None:
        raise NotImplementedError


current_job = ContextVar[JobContext | None]("current_job", default=None)

if hasattr(os, "register_at_fork"):
    # The child's copy of the job would be neither renewed nor released.
    os.register_at_fork(after_in_child=lambda: current_job.set(None))
