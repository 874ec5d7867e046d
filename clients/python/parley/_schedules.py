"""Schedules: the cluster sends one job for each due time."""

from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from ._arguments import Duration, seconds
from ._calls import call
from ._client import Core
from ._cluster import Cluster
from ._jobs import parse_time, record, unless_unknown

Missed = Literal["once", "skip"]
Overlap = Literal["allow", "skip"]


@dataclass(frozen=True)
class Schedule:
    """A schedule, with the options of its jobs. Durations are in seconds."""

    id: str
    queue: str
    data: dict[str, Any]
    cron: str | None
    timezone: str | None
    every: float | None
    missed: Missed
    priority: int
    attempts: int
    group: str | None
    keep: float | None
    time_limit: float | None
    backoff: float | None
    next_run: datetime | None
    last_run: datetime | None
    #: The ID of the latest job.
    last_job: str | None
    runs: int
    #: How many due times got no job of their own.
    skipped: int
    start_at: datetime | None = None
    end_at: datetime | None = None
    paused: bool = False
    overlap: Overlap = "allow"
    #: Its creator is revoked.
    suspended: bool = False


class Schedules:
    """Recurring jobs, by queue and ID."""

    def __init__(self, core: Core) -> None:
        self._core = core

    def set(
        self,
        queue: str,
        id: str,
        data: Mapping[str, object],
        *,
        cron: str | None = None,
        timezone: str | None = None,
        every: Duration | None = None,
        missed: Missed | None = None,
        start_at: datetime | str | None = None,
        end_at: datetime | str | None = None,
        paused: bool | None = None,
        overlap: Overlap | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        group: str | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
    ) -> Schedule:
        """Creates or replaces a schedule, with `cron` (in `timezone`, else UTC) or `every`.

        Unchanged timing keeps the next run, so every process may call this at startup. Due times
        that pass during an outage get one job together, or none with `missed="skip"`.

        `start_at` and `end_at` need a time zone. Without `paused`, a paused schedule stays paused.
        With `overlap="skip"`, a due time gets no job while the previous one is unfinished.
        """
        timing = {"cron": cron, "timezone": timezone, "every": every, "missed": missed}
        options = {"priority": priority, "attempts": attempts, "group": group}
        times = {"keep": keep, "time_limit": time_limit, "backoff": backoff}
        runs = {"start_at": start_at, "end_at": end_at, "paused": paused, "overlap": overlap}
        body = {"data": self._core.value(data), **timing, **runs, **options, **times}
        cluster = self._core.cluster
        return cluster.run(_set, cluster, queue, id, body)

    def get(self, queue: str, id: str) -> Schedule | None:
        """Returns the schedule, or None if there is none."""
        cluster = self._core.cluster
        return cluster.run(_get, cluster, queue, id)

    def list(self, queue: str) -> Iterator[Schedule]:
        """Iterates over the schedules of a queue."""
        cluster, after = self._core.cluster, None
        while True:
            schedules, after = cluster.run(_page, cluster, queue, after)
            yield from schedules
            if after is None:
                return

    def delete(self, queue: str, id: str) -> None:
        """Deletes the schedule if it exists. The jobs that it has sent stay."""
        cluster = self._core.cluster
        cluster.run(_delete, cluster, queue, id)


class AsyncSchedules:
    """Recurring jobs, by queue and ID."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def set(
        self,
        queue: str,
        id: str,
        data: Mapping[str, object],
        *,
        cron: str | None = None,
        timezone: str | None = None,
        every: Duration | None = None,
        missed: Missed | None = None,
        start_at: datetime | str | None = None,
        end_at: datetime | str | None = None,
        paused: bool | None = None,
        overlap: Overlap | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        group: str | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
    ) -> Schedule:
        """Creates or replaces a schedule, with `cron` (in `timezone`, else UTC) or `every`.

        Unchanged timing keeps the next run, so every process may call this at startup. Due times
        that pass during an outage get one job together, or none with `missed="skip"`.

        `start_at` and `end_at` need a time zone. Without `paused`, a paused schedule stays paused.
        With `overlap="skip"`, a due time gets no job while the previous one is unfinished.
        """
        timing = {"cron": cron, "timezone": timezone, "every": every, "missed": missed}
        options = {"priority": priority, "attempts": attempts, "group": group}
        times = {"keep": keep, "time_limit": time_limit, "backoff": backoff}
        runs = {"start_at": start_at, "end_at": end_at, "paused": paused, "overlap": overlap}
        body = {"data": self._core.value(data), **timing, **runs, **options, **times}
        cluster = self._core.cluster
        return await cluster.run_async(_set, cluster, queue, id, body)

    async def get(self, queue: str, id: str) -> Schedule | None:
        """Returns the schedule, or None if there is none."""
        cluster = self._core.cluster
        return await cluster.run_async(_get, cluster, queue, id)

    async def list(self, queue: str) -> AsyncIterator[Schedule]:
        """Iterates over the schedules of a queue."""
        cluster, after = self._core.cluster, None
        while True:
            schedules, after = await cluster.run_async(_page, cluster, queue, after)
            for schedule in schedules:
                yield schedule
            if after is None:
                return

    async def delete(self, queue: str, id: str) -> None:
        """Deletes the schedule if it exists. The jobs that it has sent stay."""
        cluster = self._core.cluster
        await cluster.run_async(_delete, cluster, queue, id)


def _schedule(answer: dict[str, Any]) -> Schedule:
    names = ("next_run", "last_run", "start_at", "end_at")
    times = {name: parse_time(answer.get(name)) for name in names}
    return record(Schedule, answer, **times)


async def _set(cluster: Cluster, queue: str, id: str, fields: Mapping[str, object]) -> Schedule:
    body = {
        name: value.isoformat() if isinstance(value, datetime) else seconds(value)
        for name, value in fields.items()
        if value is not None
    }
    return _schedule(await call(cluster, "queue.schedule", queue, body, {"id": id}))


async def _get(cluster: Cluster, queue: str, id: str) -> Schedule | None:
    answer = await unless_unknown(call(cluster, "queue.getSchedule", queue, None, {"id": id}))
    return _schedule(answer) if answer else None


async def _page(
    cluster: Cluster, queue: str, after: str | None
) -> tuple[list[Schedule], str | None]:
    answer = await call(cluster, "queue.schedules", queue, None, {"after": after})
    return [_schedule(each) for each in answer["schedules"]], answer["next"]


async def _delete(cluster: Cluster, queue: str, id: str) -> None:
    await unless_unknown(call(cluster, "queue.unschedule", queue, None, {"id": id}))
