"""Sources: the cluster sends one job for each event of some rooms."""

from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ._arguments import Duration, seconds
from ._calls import call
from ._client import Core
from ._cluster import Cluster
from ._jobs import record, unless_unknown
from ._messages import ChangeKind


@dataclass(frozen=True)
class Source:
    """A source, with the options of its jobs. Durations are in seconds."""

    id: str
    queue: str
    #: The prefix of the rooms' names.
    rooms: str
    events: list[ChangeKind]
    priority: int
    attempts: int
    keep: float | None
    time_limit: float | None
    backoff: float | None
    limit: int
    creator: str | None
    #: Why it skips events: its creator is revoked, or the cluster is full.
    suspended: bool
    cluster_full: bool
    #: How many jobs it has sent, how many events got none, and how many rooms are owed a gap.
    jobs: int
    skipped: int
    gaps: int


class Sources:
    """Subscriptions of queues to the events of rooms, by queue and ID."""

    def __init__(self, core: Core) -> None:
        self._core = core

    def set(
        self,
        queue: str,
        id: str,
        rooms: str,
        *,
        events: Sequence[ChangeKind] | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
        limit: int | None = None,
    ) -> Source:
        """Creates or replaces a source for the rooms whose names start with `rooms`.

        Replacing it loses no event, so every process may call this at startup. While the queue
        holds `limit` jobs, events are skipped, and each affected room gets a `gap` job later.
        Finished uploads are the events `attachment` and `image`; `image` needs `rooms=""`.
        """
        body = {"rooms": rooms, "events": events, "priority": priority, "attempts": attempts}
        times = {"keep": keep, "time_limit": time_limit, "backoff": backoff}
        cluster = self._core.cluster
        return cluster.run(_set, cluster, queue, id, {**body, **times, "limit": limit})

    def get(self, queue: str, id: str) -> Source | None:
        """Returns the source, or None if there is none."""
        cluster = self._core.cluster
        return cluster.run(_get, cluster, queue, id)

    def list(self, queue: str) -> Iterator[Source]:
        """Iterates over the sources of a queue."""
        cluster, after = self._core.cluster, None
        while True:
            sources, after = cluster.run(_page, cluster, queue, after)
            yield from sources
            if after is None:
                return

    def delete(self, queue: str, id: str) -> None:
        """Deletes the source if it exists. The jobs that it has sent stay."""
        cluster = self._core.cluster
        cluster.run(_delete, cluster, queue, id)


class AsyncSources:
    """Subscriptions of queues to the events of rooms, by queue and ID."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def set(
        self,
        queue: str,
        id: str,
        rooms: str,
        *,
        events: Sequence[ChangeKind] | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
        limit: int | None = None,
    ) -> Source:
        """Creates or replaces a source for the rooms whose names start with `rooms`.

        Replacing it loses no event, so every process may call this at startup. While the queue
        holds `limit` jobs, events are skipped, and each affected room gets a `gap` job later.
        Finished uploads are the events `attachment` and `image`; `image` needs `rooms=""`.
        """
        body = {"rooms": rooms, "events": events, "priority": priority, "attempts": attempts}
        times = {"keep": keep, "time_limit": time_limit, "backoff": backoff}
        cluster = self._core.cluster
        return await cluster.run_async(_set, cluster, queue, id, {**body, **times, "limit": limit})

    async def get(self, queue: str, id: str) -> Source | None:
        """Returns the source, or None if there is none."""
        cluster = self._core.cluster
        return await cluster.run_async(_get, cluster, queue, id)

    async def list(self, queue: str) -> AsyncIterator[Source]:
        """Iterates over the sources of a queue."""
        cluster, after = self._core.cluster, None
        while True:
            sources, after = await cluster.run_async(_page, cluster, queue, after)
            for source in sources:
                yield source
            if after is None:
                return

    async def delete(self, queue: str, id: str) -> None:
        """Deletes the source if it exists. The jobs that it has sent stay."""
        cluster = self._core.cluster
        await cluster.run_async(_delete, cluster, queue, id)


async def _set(cluster: Cluster, queue: str, id: str, fields: Mapping[str, object]) -> Source:
    body = {name: seconds(value) for name, value in fields.items() if value is not None}
    return record(Source, await call(cluster, "queue.source", queue, body, {"id": id}))


async def _get(cluster: Cluster, queue: str, id: str) -> Source | None:
    answer = await unless_unknown(call(cluster, "queue.getSource", queue, None, {"id": id}))
    return record(Source, answer) if answer else None


async def _page(cluster: Cluster, queue: str, after: str | None) -> tuple[list[Source], str | None]:
    answer = await call(cluster, "queue.sources", queue, None, {"after": after})
    return [record(Source, each) for each in answer["sources"]], answer["next"]


async def _delete(cluster: Cluster, queue: str, id: str) -> None:
    await unless_unknown(call(cluster, "queue.deleteSource", queue, None, {"id": id}))
