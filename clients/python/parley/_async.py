"""The asyncio client. It has the same methods as the blocking client."""

import asyncio
import contextlib
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from datetime import datetime
from types import EllipsisType
from typing import Any, Self, cast

from . import _calls, _chat_calls, _downloads, _images, _jobs, _queues, _rooms
from ._arguments import Duration, JSONDefault, resolved, seconds
from ._async_chat import AsyncChat, AsyncRoom
from ._async_handlers import HandlerLoop
from ._async_values import AsyncCache, AsyncRegisters
from ._async_worker import AsyncWorker
from ._client import (
    BaseClient,
    BaseJob,
    BaseLock,
    CertificateAuthority,
    Core,
    Nodes,
    Progress,
)
from ._cluster import Cluster
from ._deliveries import Delivery
from ._downloads import FileInfo
from ._errors import ParleyError
from ._grants import Grants
from ._guard import LeaseGuard
from ._images import File, ImageInfo
from ._jobs import JobInfo, JobState
from ._locks import Hold
from ._messages import Message, RoomInfo
from ._queues import JobID
from ._requests import Operation, Parameter
from ._rooms import Membership, Start
from ._schedules import AsyncSchedules
from ._signals import on_stop_signals
from ._sources import AsyncSources
from ._tracing import traced_operations, traced_parameters
from ._workers import Worker


class _TokenFunction:
    """Called on a helper thread. Runs an async function on the caller's loop, with its sockets."""

    def __init__(self, function: Callable[[], str | Awaitable[str]], timeout: float) -> None:
        self.callers_loop: asyncio.AbstractEventLoop | None = None
        self._function = function
        self._timeout = timeout

    def __call__(self) -> str:
        token = self._function()
        if isinstance(token, str) or not self.callers_loop:
            return cast(str, token)
        future = asyncio.run_coroutine_threadsafe(resolved(token), self.callers_loop)
        try:
            return cast(str, future.result(self._timeout))
        finally:
            future.cancel()


class _AsyncCore(Core):
    """Tells a token function which loop is calling."""

    @property
    def cluster(self) -> Cluster:
        if isinstance(self._settings.token, _TokenFunction):
            with contextlib.suppress(RuntimeError):
                self._settings.token.callers_loop = asyncio.get_running_loop()
        return super().cluster


class AsyncLock(BaseLock):
    """A lock that you hold."""

    def __init__(self, hold: Hold, guard: LeaseGuard) -> None:
        super().__init__(hold)
        self._guard = guard

    async def commit(self, operations: Iterable[Operation]) -> list[Any]:
        """Applies a batch only if you still hold the lock; otherwise raises `LeaseLost`."""
        with self._guard.shielded(), Grants(cluster := self._hold.cluster) as grants:
            return await cluster.run_async(self._hold.commit, traced_operations(operations), grants)


class AsyncJob(BaseJob):
    """A queue message that a handler is processing."""

    def __init__(self, delivery: Delivery, core: Core, guard: LeaseGuard) -> None:
        super().__init__(delivery, core)
        self._guard = guard

    async def messages(self) -> AsyncIterator[Message]:
        """Fetches the message of a `change` as it is now, or for a gap, all from its first one on.

        It yields nothing for other jobs, or if the room or the message no longer exists.
        """
        if not (change := self.change):
            return
        cluster, rest = self._delivery.cluster, _chat_calls.affected_sequences(change)
        while rest:
            messages, rest = await cluster.run_async(
                _chat_calls.read_some, cluster, change.room_id, rest
            )
            for message in messages:
                yield message

    async def progress(self, value: object) -> None:
        """Stores up to 4 KiB of JSON for lookups, or raises `LeaseLost`.

        If the cluster is unreachable, this only logs that, so that an outage does not fail the job.
        """
        await self._delivery.cluster.run_async(
            self._delivery.report_progress, self._core.value(value)
        )

    async def commit(self, operations: Iterable[Operation], *, result: object = None) -> list[Any]:
        """Applies the operations and acknowledges the job atomically, or raises `LeaseLost`."""
        delivery, outcome = self._delivery, self._core.result(result, self._delivery)
        with self._guard.shielded(), Grants(cluster := delivery.cluster) as grants:
            answers = await cluster.run_async(
                delivery.commit, traced_operations(operations), outcome, grants
            )
            self._guard.disarm()
            return answers


class AsyncParley(BaseClient):
    """A client for one cluster. It connects on first use.

    `nodes` defaults to PARLEY_HTTP_NODES and `token` to PARLEY_ACCESS. `timeout` covers all
    attempts of one call. `ca` is the certificate authority for https, by default PARLEY_CA.
    `json_default` is like `default` of `json.dumps`. With `batching`, concurrent calls share
    requests. Durations are seconds or `timedelta`.
    """

    def __init__(
        self,
        nodes: Nodes = None,
        *,
        token: str | Callable[[], str | Awaitable[str]] | None = None,
        timeout: Duration = 30,
        ca: CertificateAuthority = None,
        json_default: JSONDefault | None = None,
        batching: bool = True,
    ) -> None:
        source = _TokenFunction(token, seconds(timeout)) if callable(token) else token
        core = _AsyncCore if callable(token) else Core
        super().__init__(core(nodes, source, timeout, ca, json_default, batching))
        self.chat = AsyncChat(self._core)
        self.cache = AsyncCache(self._core)
        self.registers = AsyncRegisters(self._core)
        self.schedules = AsyncSchedules(self._core)
        self.sources = AsyncSources(self._core)

    async def call(
        self,
        operation_id: str,
        /,
        name: str | None = None,
        body: object = None,
        **parameters: Parameter,
    ) -> Any:
        """Calls any route of /openapi.yaml. Returns the decoded JSON, or bytes for other types.

        `name` is the lock, queue or key in the path. Further parts of the path are `id`, `key`,
        `sequence_number` and `user`. Write the header `If-Match` as `if_match`, or pass `version`.
        An upload that you begin with `call` is not deleted if you cancel.
        """
        body, parameters = self._core.body(body), traced_parameters(operation_id, parameters)
        with Grants(self._cluster) as grants:
            return await _calls.call(
                self._core.async_sender, operation_id, name, body, parameters, grants
            )

    async def batch(self, operations: Iterable[Operation]) -> list[Any]:
        """Applies all operations or none, and returns their results."""
        with Grants(self._cluster) as grants:
            return await _calls.batch(
                self._core.async_sender, traced_operations(operations), grants
            )

    @contextlib.asynccontextmanager
    async def lock(
        self,
        name: str,
        *,
        ttl: Duration = 30,
        wait: Duration | None = None,
        shared: bool = False,
        keep: Duration | None = None,
    ) -> AsyncIterator[AsyncLock]:
        """Holds a lock for an `async with` block.

        If the lock is lost, the block is cancelled and raises `LeaseLost`. With `keep`, the lock
        stays held for that long after the block, so that the work is done once. Raises `Locked`
        after `wait` seconds: by default at once with `keep`, and otherwise never.
        """
        cluster = self._cluster
        hold = Hold(cluster, name, ttl, wait, shared, keep)
        with hold.acquiring():
            await cluster.run_async(hold.acquire)
        try:
            task = asyncio.current_task()
            assert task
            with LeaseGuard(hold.lease, task, task.cancelling()) as guard:
                hold.lease.check()
                yield AsyncLock(hold, guard)
        except BaseException:
            with contextlib.suppress(ParleyError):
                await asyncio.wrap_future(hold.end())
            raise
        await asyncio.wrap_future(hold.end())

    async def send(
        self,
        queue: str,
        data: Mapping[str, object],
        *,
        delay: Duration | None = None,
        at: datetime | str | None = None,
        priority: int | None = None,
        dedup: str | None = None,
        key: str | None = None,
        replace: bool = False,
        attempts: int | None = None,
        group: str | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
        limit: int | None = None,
    ) -> JobID:
        """Enqueues a JSON object and returns the job's ID.

        The jobs of a `group` run one at a time, in order. `keep` retains the finished job with its
        result. `time_limit` bounds each delivery. `backoff` is the delay after the first failure,
        and doubles with each further one. The ID's `duplicate` is true if `dedup` has matched.
        The job is refused if the queue holds `limit` jobs, by default a million.

        `key` names the job until it has ended. Another send with that key is a `duplicate`, or with
        `replace`, takes the place of the waiting job or follows the running one. `at` is an
        absolute time with a time zone, instead of `delay`.
        """
        options = _queues.send_options(
            delay, at, priority, key, replace, attempts, group, keep, time_limit, backoff, limit
        )
        request = _queues.send_request(queue, self._core.body(data), dedup, options)
        return _queues.parse_id(await self._core.cluster.request_async(request))

    async def send_many(
        self,
        queue: str,
        items: Iterable[Mapping[str, object]],
        *,
        delay: Duration | None = None,
        at: datetime | str | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        group: str | None = None,
        keep: Duration | None = None,
        time_limit: Duration | None = None,
        backoff: Duration | None = None,
        limit: int | None = None,
    ) -> list[str]:
        """Enqueues any number of jobs in order, with the options of `send`. Returns their IDs.

        It is not atomic. After a failure, `error.results` shows which jobs were sent.
        """
        options: dict[str, Parameter] = {"delay": delay, "priority": priority, "attempts": attempts}
        options |= {"group": group, "keep": keep, "time_limit": time_limit, "backoff": backoff}
        options |= {"limit": limit, "at": at}
        requests = _queues.send_requests(queue, items, self._core.body, options)
        return await self._cluster.run_async(_queues.send_many, self._cluster, requests)

    async def job(self, queue: str, id: str, *, wait: Duration = 0) -> JobInfo | None:
        """Returns a job once it has ended or `wait` is over, or None if it is unknown.

        Without `keep`, a job that is done stays for up to a minute, and only if it has a result.
        """
        return await _jobs.look_up(self._core.async_sender, queue, id, wait)

    async def job_by_key(self, queue: str, key: str) -> JobInfo | None:
        """Returns the unfinished job with this key, or its successor if it has one, or None."""
        return await _jobs.look_up_by_key(self._core.async_sender, queue, key)

    async def jobs(self, queue: str, state: JobState = "ready") -> AsyncIterator[JobInfo]:
        """Iterates over the jobs in one state, oldest first. It fetches them in pages."""
        after = None
        while True:
            jobs, after = await _jobs.page(self._core.async_sender, queue, state, after)
            for job in jobs:
                yield job
            if after is None:
                return

    async def cancel(self, queue: str, id: str) -> JobState | None:
        """Removes a job. Returns the state that it had, or None if it is unknown."""
        return await _jobs.cancel(self._core.async_sender, queue, id)

    async def cancel_by_key(self, queue: str, key: str) -> JobState | None:
        """Removes the unfinished job with this key, and its successor. Returns like `cancel`."""
        return await _jobs.cancel_by_key(self._core.async_sender, queue, key)

    async def retry(self, queue: str, id: str) -> None:
        """Retries a dead letter with all its attempts. Raises `Conflict` if it is not dead."""
        await self.call("queue.retry", queue, id=id)

    async def pause(self, queue: str) -> None:
        """Stops deliveries to all workers. The queue still accepts jobs."""
        await self.call("queue.configure", queue, {"paused": True})

    async def resume(self, queue: str) -> None:
        """Ends a pause."""
        await self.call("queue.configure", queue, {"paused": False})

    async def set_rate_limit(self, queue: str, rate: int | None, *, per: Duration = 1) -> None:
        """Allows `rate` deliveries in `per` seconds, across all workers. None removes the limit."""
        await self.call("queue.configure", queue, _jobs.rate_limit(rate, per))

    async def work(
        self,
        queue: str,
        handler: Callable[[AsyncJob], Awaitable[object]],
        *,
        concurrency: int = 1,
        lease: Duration = 30,
        grace: Duration = 25,
        hang_timeout: Duration | None = 30,
        stop: asyncio.Event | None = None,
    ) -> None:
        """Runs `handler` for each job, in `concurrency` tasks, until SIGTERM, Ctrl-C or `stop`.

        Returning acknowledges the job, with the return value as its result. An exception requeues
        it, unless it is a `PermanentError`. On shutdown, running handlers have `grace` seconds to
        finish. Cancellation or a second Ctrl-C requeues their jobs.

        If a handler outlasts its time limit or its lease by `hang_timeout`, the worker stops and
        raises `ParleyError`, so that a supervisor can restart the process. None only logs it.
        """
        if isinstance(stop, threading.Event):
            raise TypeError("stop must be an asyncio.Event. A threading.Event blocks the loop.")
        cluster = self._cluster
        worker = AsyncWorker(cluster, queue, concurrency, lease, grace, hang_timeout)
        if stop and stop.is_set():
            return

        loops = [HandlerLoop(self._core, worker, AsyncJob, handler) for _ in range(concurrency)]
        tasks = [each.task for each in loops]
        if stop:
            tasks.append(asyncio.create_task(_stop_on(stop, worker)))
        with on_stop_signals(worker.on_signal), cluster.unless_closed():
            try:
                await cluster.run_async(worker.supervise)
            finally:
                worker.stop()
                for task in tasks:
                    task.cancel()
                await asyncio.wrap_future(cluster.clean_up(worker.abort))
                # Let the handlers run their `finally` blocks, but do not wait for one that hangs.
                await asyncio.wait(tasks, timeout=1)
        for each in loops:
            if each.exit is not None:
                raise each.exit

    def room(
        self,
        name: str,
        user: str,
        *,
        position: str | None = None,
        since: int | None = None,
        epoch: int | None = None,
        revision: int | None = None,
        history: int | None = None,
        watch: bool = False,
        create: bool = False,
        room_changes: bool = False,
        interruptions: bool = False,
    ) -> AsyncRoom:
        """Returns a chat room. If the user may read no such room, joining fails with status 404.

        Earlier messages come first: all, the last `history`, or those after sequence number
        `since`, followed by the changes after `revision`. With `since`, `history` is ignored. A
        stored `room.position` overrides all of these. With `watch`, the user receives everything
        but is not a member.

        With `create`, a member creates a public room if the name is free. A room that is deleted
        while it is open is never created again.

        `room_changes` adds the events `room_changed` and `users_changed`. `interruptions` adds
        `interrupted` and `resumed`, between which signals may be lost.
        """
        start = Start(since, epoch, revision, history).unless(position)
        membership = Membership(
            self._cluster, name, user, start, watch, create, room_changes, interruptions
        )
        return AsyncRoom(membership, self._core)

    async def rooms(self) -> list[RoomInfo]:
        """Lists the chat rooms, including those of federated clusters."""
        return await self._cluster.run_async(_rooms.list_rooms, self._cluster)

    async def upload(
        self,
        source: _images.AsyncSource,
        name: str | None = None,
        *,
        room: str | EllipsisType = ...,
        user: str | None = None,
        progress: Progress | None = None,
        piece_size: int | None = None,
    ) -> str:
        """Uploads a file, bytes or a stream. Returns the ID. `progress` gets (done, total).

        With the ID of a `room`, its readers may download the image, which is deleted with it.
        `room=None` is an error, so that a failed lookup cannot publish an attachment. A backend
        passes the `user` who will own it. Without `piece_size`, the size of a request follows the
        speed of the link, up to 8 MiB.
        """
        async with _images.open_async_upload(
            self._cluster, source, name, room, user, piece_size
        ) as upload:
            while not upload.is_done:
                await self._cluster.run_async(upload.advance)
                if progress:
                    await resolved(progress(upload.done, upload.total))
            return upload.id

    async def download(self, image_id: str) -> bytes:
        """Returns the bytes of an image."""
        return (await self.download_file(image_id)).content

    async def download_file(self, image_id: str) -> File:
        """Returns an image with its name and its media type."""
        return await self._cluster.run_async(_downloads.download, self._cluster, image_id)

    async def download_to(
        self, image_id: str, target: _downloads.Target, *, progress: Progress | None = None
    ) -> FileInfo:
        """Writes an image of any size to a path or a binary stream. `progress` gets (done, total).

        A path is only created or replaced once the download is complete. A stream stays open.

        A stream keeps what was written before a failure. A new file gets the permissions of the one
        that it replaces, and a symbolic link is followed.
        """
        cluster = self._cluster
        download = _downloads.Download(cluster, image_id)
        async with _downloads.open_async_target(target) as stream:
            while not download.is_done:
                await _downloads.write_async(stream, await cluster.run_async(download.advance))
                if progress:
                    await resolved(progress(download.done, download.info.length))
        return download.info

    async def images(
        self, owner: str | None = None, *, room: str | None = None
    ) -> AsyncIterator[ImageInfo]:
        """Iterates over the images and unfinished uploads of an owner ("web/ann") or a room ID.

        One of the two is required, so that a missing value cannot select everybody's images.
        """
        after = None
        while True:
            images, after = await self._cluster.run_async(
                _images.page, self._cluster, owner, room, after
            )
            for image in images:
                yield image
            if after is None:
                return

    async def all_images(self) -> AsyncIterator[ImageInfo]:
        """Iterates over the complete images of all owners and rooms that the token may read."""
        after = None
        while True:
            images, after = await self._cluster.run_async(_images.page_of_all, self._cluster, after)
            for image in images:
                yield image
            if after is None:
                return

    async def delete_image(self, image_id: str) -> None:
        """Deletes the image if it exists."""
        await self._cluster.run_async(_images.delete, self._cluster, image_id)

    async def close(self) -> None:
        """Stops the workers as SIGTERM does, and then all calls and rooms.

        Locks that are still held count as lost. In a handler, this returns at once.
        """
        await asyncio.wrap_future(self._cluster.close())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


async def _stop_on(event: asyncio.Event, worker: Worker) -> None:
    try:
        await event.wait()
    except Exception as error:
        worker.crash(error)
    worker.stop()
