"""Looks up, lists and cancels jobs, and changes the settings of a queue."""

import functools
import time
from collections.abc import Awaitable
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, Literal, TypeVar

from ._arguments import Duration, seconds
from ._calls import call
from ._errors import ParleyError
from ._requests import MAX_WAIT
from ._transport import Sender

T = TypeVar("T")
JobState = Literal["ready", "delayed", "active", "dead", "done", "canceled"]


@dataclass(frozen=True)
class FailedDelivery:
    """An entry in the history of a job."""

    #: 1 for the first delivery.
    delivery: int
    #: Seconds since it failed.
    ago: float
    outcome: Literal["failed", "expired", "timed_out"]
    error: str | None
    #: The host and process ID of the worker that reported it.
    worker: str | None = None
    #: Only the newest stack trace of a job is kept.
    trace: str | None = None


@dataclass(frozen=True)
class JobInfo:
    """A job as the cluster saw it at the time of the lookup. Times are in seconds."""

    id: str
    queue: str
    #: Only a lookup that waits can see "canceled".
    state: JobState
    #: None if the job has ended and was not kept.
    data: Any
    deliveries: int
    attempts: int
    priority: int
    group: str | None
    key: str | None = None
    #: The `at` with which it was sent, until that time has come.
    at: datetime | None = None
    #: The ID of the schedule that sent the job, and the time for which it did.
    schedule: str | None = None
    scheduled_at: datetime | None = None
    age: float = 0
    started_ago: float | None = None
    finished_ago: float | None = None
    #: Until its delay, its lease or `keep` ends.
    due_in: float | None = None
    error: str | None = None
    progress: Any = None
    result: Any = None
    #: The job was sent without `keep`, and its result could not be stored.
    result_dropped: bool = False
    #: The last five failures, oldest first.
    history: list[FailedDelivery] = field(default_factory=list)

    @property
    def has_ended(self) -> bool:
        return self.state in ("done", "dead", "canceled")


def parse_time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None


@functools.cache
def _field_names(kind: Any) -> tuple[str, ...]:
    return tuple(each.name for each in fields(kind))


def record(kind: type[T], answer: dict[str, Any], **converted: object) -> T:
    """Fills a dataclass from a response. Newer nodes may send more fields.

    It skips `__init__`, which is slow in a frozen class. So `kind` must have neither slots nor
    `__post_init__`.
    """
    instance = object.__new__(kind)
    values = instance.__dict__
    for name in _field_names(kind):  # type: ignore[arg-type]
        values[name] = answer.get(name)
    values.update(converted)
    return instance


async def unless_unknown(request: Awaitable[T]) -> T | None:
    """Returns None if what the request names does not exist."""
    try:
        return await request
    except ParleyError as error:
        # A proxy's 404 has no problem details.
        if error.status != 404 or not error.answer:
            raise
        return None


def _job_info(answer: dict[str, Any]) -> JobInfo:
    return record(
        JobInfo,
        answer,
        data=answer.get("message"),
        at=parse_time(answer.get("at")),
        scheduled_at=parse_time(answer.get("scheduled_at")),
        result_dropped=bool(answer.get("result_dropped")),
        history=[record(FailedDelivery, each) for each in answer.get("history") or []],
    )


async def look_up(cluster: Sender, queue: str, id: str, wait: Duration) -> JobInfo | None:
    remaining = seconds(wait)
    end = time.monotonic() + remaining
    while True:
        request = call(
            cluster, "queue.job", queue, None, {"id": id, "wait": min(remaining, MAX_WAIT)}
        )
        if not (answer := await unless_unknown(request)):
            return None
        job, remaining = _job_info(answer), end - time.monotonic()
        if job.has_ended or remaining <= 0:
            return job


async def look_up_by_key(cluster: Sender, queue: str, key: str) -> JobInfo | None:
    answer = await unless_unknown(call(cluster, "queue.jobByKey", queue, None, {"key": key}))
    return _job_info(answer) if answer else None


async def page(
    cluster: Sender, queue: str, state: JobState, after: str | None
) -> tuple[list[JobInfo], str | None]:
    """Returns some jobs, and the value of `after` for the next page if there is one."""
    answer = await call(
        cluster, "queue.jobs", queue, None, {"state": state, "after": after, "limit": 100}
    )
    return [_job_info(each) for each in answer["messages"]], answer["next"]


async def cancel(cluster: Sender, queue: str, id: str) -> JobState | None:
    answer = await unless_unknown(call(cluster, "queue.cancel", queue, None, {"id": id}))
    return answer["state"] if answer else None


async def cancel_by_key(cluster: Sender, queue: str, key: str) -> JobState | None:
    answer = await unless_unknown(call(cluster, "queue.cancelByKey", queue, None, {"key": key}))
    return answer["state"] if answer else None


def rate_limit(rate: int | None, per: Duration) -> dict[str, object]:
    return {"rate": None} if rate is None else {"rate": rate, "per": seconds(per)}
