"""The blocking client. It is thread-safe."""

import contextlib
import functools
import inspect
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from types import EllipsisType, TracebackType
from typing import Any, ParamSpec, Self, TypeVar

from . import _calls, _chat_calls, _downloads, _images, _jobs, _queues, _rooms
from ._arguments import Duration, JSONDefault, check_has_run
from ._blocking_chat import Chat, Room
from ._blocking_values import Cache, Registers
from ._client import (
    BaseClient,
    BaseJob,
    BaseLock,
    CertificateAuthority,
    Core,
    Nodes,
    Progress,
)
from ._deliveries import Delivery
from ._downloads import FileInfo
from ._errors import ParleyError
from ._grants import Grants
from ._headroom import current_job
from ._images import File, ImageInfo
from ._jobs import JobInfo, JobState
from ._locks import Hold
from ._messages import Message, RoomInfo
from ._outcomes import error_fields
from ._queues import JobID
from ._requests import Operation, Parameter
from ._rooms import Membership, Start
from ._schedules import Schedules
from ._signals import on_stop_signals
from ._sources import Sources
from ._tracing import handler_span, traced_operations, traced_parameters
from ._workers import Finished, Worker

P = ParamSpec("P")
T = TypeVar("T")


class Lock(BaseLock):
    """A lock that you hold."""

    def commit(self, operations: Iterable[Operation]) -> list[Any]:
        """Applies a batch only if you still hold the lock; otherwise raises `LeaseLost`."""
        with Grants(cluster := self._hold.cluster) as grants:
            return cluster.run(self._hold.commit, traced_operations(operations), grants)


class Locking(contextlib.AbstractContextManager[Lock]):
    """The result of `Parley.lock`: a context manager, and a decorator for plain functions."""

    def __init__(self, hold: Callable[[], contextlib.AbstractContextManager[Lock]]) -> None:
        self._hold = hold
        self._held: contextlib.AbstractContextManager[Lock] | None = None

    def __enter__(self) -> Lock:
        if self._held:
            raise RuntimeError("Call `lock` again for each `with` block.")
        self._held = self._hold()
        return self._held.__enter__()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        assert self._held
        self._held.__exit__(kind, error, traceback)

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        # The body of a coroutine or generator would run after the lock has been released.
        if inspect.iscoroutinefunction(function):
            raise TypeError("An async function needs the lock of AsyncParley.")
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("A generator would run without the lock. Use `with` inside it.")

        @functools.wraps(function)
        def locked(*args: P.args, **kwargs: P.kwargs) -> T:
            with self._hold():
                result = function(*args, **kwargs)
            # Another decorator may hide that the function is async.
            if inspect.iscoroutine(result):
                check_has_run(result, "function")
            return result

        return locked


class Job(BaseJob):
    """A queue message that a handler is processing."""

    def messages(self) -> Iterator[Message]:
        """Fetches the message of a `change` as it is now, or for a gap, all from its first one on.

        It yields nothing for other jobs, or if the room or the message no longer exists.
        """
        if not (change := self.change):
            return
        cluster, rest = self._delivery.cluster, _chat_calls.affected_sequences(change)
        while rest:
            messages, rest = cluster.run(_chat_calls.read_some, cluster, change.room_id, rest)
            yield from messages

    def progress(self, value: object) -> None:
        """Stores up to 4 KiB of JSON for lookups, or raises `LeaseLost`.

        If the cluster is unreachable, this only logs that, so that an outage does not fail the job.
        """
        self._delivery.cluster.run(self._delivery.report_progress, self._core.value(value))

    def commit(self, operations: Iterable[Operation], *, result: object = None) -> list[Any]:
        """Applies the operations and acknowledges the job atomically, or raises `LeaseLost`."""
        delivery, outcome = self._delivery, self._core.result(result, self._delivery)
        with Grants(delivery.cluster) as grants:
            return delivery.cluster.run(
                delivery.commit, traced_operations(operations), outcome, grants
            )


class Parley(BaseClient):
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
        token: str | Callable[[], str] | None = None,
        timeout: Duration = 30,
        ca: CertificateAuthority = None,
        json_default: JSONDefault | None = None,
        batching: bool = True,
    ) -> None:
        super().__init__(Core(nodes, token, timeout, ca, json_default, batching))
        self.chat = Chat(self._core)
        self.cache = Cache(self._core)
        self.registers = Registers(self._core)
        self.schedules = Schedules(self._core)
        self.sources = Sources(self._core)

    def call(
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
            return self._core.run(_calls.call, operation_id, name, body, parameters, grants)

    def batch(self, operations: Iterable[Operation]) -> list[Any]:
        """Applies all operations or none, and returns their results."""
        with Grants(self._cluster) as grants:
            return self._core.run(_calls.batch, traced_operations(operations), grants)

    def lock(
        self,
        name: str,
        *,
        ttl: Duration = 30,
        wait: Duration | None = None,
        shared: bool = False,
        keep: Duration | None = None,
    ) -> Locking:
        """Holds a lock for a `with` block, which raises `LeaseLost` on exit if it was lost.

        With `keep`, the lock stays held for that long after the block, so that the work is done
        once. Raises `Locked` after `wait` seconds: by default at once with `keep`, and otherwise
        never. As a decorator, it holds the lock during each call.
        """
        return Locking(lambda: _hold(Hold(self._cluster, name, ttl, wait, shared, keep)))

    def send(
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
        return _queues.parse_id(self._core.cluster.request(request))

    def send_many(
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
        return self._cluster.run(_queues.send_many, self._cluster, requests)

    def job(self, queue: str, id: str, *, wait: Duration = 0) -> JobInfo | None:
        """Returns a job once it has ended or `wait` is over, or None if it is unknown.

        Without `keep`, a job that is done stays for up to a minute, and only if it has a result.
        """
        return self._core.run(_jobs.look_up, queue, id, wait)

    def job_by_key(self, queue: str, key: str) -> JobInfo | None:
        """Returns the unfinished job with this key, or its successor if it has one, or None."""
        return self._core.run(_jobs.look_up_by_key, queue, key)

    def jobs(self, queue: str, state: JobState = "ready") -> Iterator[JobInfo]:
        """Iterates over the jobs in one state, oldest first. It fetches them in pages."""
        after = None
        while True:
            jobs, after = self._core.run(_jobs.page, queue, state, after)
            yield from jobs
            if after is None:
                return

    def cancel(self, queue: str, id: str) -> JobState | None:
        """Removes a job. Returns the state that it had, or None if it is unknown."""
        return self._core.run(_jobs.cancel, queue, id)

    def cancel_by_key(self, queue: str, key: str) -> JobState | None:
        """Removes the unfinished job with this key, and its successor. Returns like `cancel`."""
        return self._core.run(_jobs.cancel_by_key, queue, key)

    def retry(self, queue: str, id: str) -> None:
        """Retries a dead letter with all its attempts. Raises `Conflict` if it is not dead."""
        self.call("queue.retry", queue, id=id)

    def pause(self, queue: str) -> None:
        """Stops deliveries to all workers. The queue still accepts jobs."""
        self.call("queue.configure", queue, {"paused": True})

    def resume(self, queue: str) -> None:
        """Ends a pause."""
        self.call("queue.configure", queue, {"paused": False})

    def set_rate_limit(self, queue: str, rate: int | None, *, per: Duration = 1) -> None:
        """Allows `rate` deliveries in `per` seconds, across all workers. None removes the limit."""
        self.call("queue.configure", queue, _jobs.rate_limit(rate, per))

    def work(
        self,
        queue: str,
        handler: Callable[[Job], object],
        *,
        concurrency: int = 1,
        lease: Duration = 30,
        grace: Duration = 25,
        hang_timeout: Duration | None = 30,
        stop: threading.Event | None = None,
    ) -> None:
        """Runs `handler` for each job, in `concurrency` threads, until SIGTERM, Ctrl-C or `stop`.

        Returning acknowledges the job, with the return value as its result. An exception requeues
        it, unless it is a `PermanentError`. On shutdown, running handlers have `grace` seconds to
        finish. A second Ctrl-C requeues their jobs immediately.

        If a handler outlasts its time limit or its lease by `hang_timeout`, the worker stops and
        raises `ParleyError`, so that a supervisor can restart the process. None only logs it.
        """
        cluster = self._cluster
        worker = Worker(cluster, queue, concurrency, lease, grace, hang_timeout)
        if stop is not None and stop.is_set():
            return
        with on_stop_signals(worker.on_signal), cluster.unless_closed():
            supervisor = cluster.start(worker.supervise)
            try:
                for _ in range(concurrency):
                    arguments = (self._core, worker, handler)
                    threading.Thread(
                        None, _run_handlers, f"parley-{queue}", arguments, daemon=True
                    ).start()
                while stop is not None and not supervisor.done() and not stop.wait(0.1):
                    pass
                if stop is None:
                    supervisor.wait()
            finally:
                worker.stop()
                try:
                    supervisor.wait()
                finally:
                    cluster.clean_up(worker.abort).wait()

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
    ) -> Room:
        """Joins a chat room. If the user may read no such room, the error has status 404.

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
        return Room(membership, self._core)

    def rooms(self) -> list[RoomInfo]:
        """Lists the chat rooms, including those of federated clusters."""
        return self._cluster.run(_rooms.list_rooms, self._cluster)

    def upload(
        self,
        source: _images.Source,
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
        with _images.open_upload(self._cluster, source, name, room, user, piece_size) as upload:
            while not upload.is_done:
                self._cluster.run(upload.advance)
                if progress:
                    progress(upload.done, upload.total)
            return upload.id

    def download(self, image_id: str) -> bytes:
        """Returns the bytes of an image."""
        return self.download_file(image_id).content

    def download_file(self, image_id: str) -> File:
        """Returns an image with its name and its media type."""
        return self._cluster.run(_downloads.download, self._cluster, image_id)

    def download_to(
        self, image_id: str, target: _downloads.Target, *, progress: Progress | None = None
    ) -> FileInfo:
        """Writes an image of any size to a path or a binary stream. `progress` gets (done, total).

        A path is only created or replaced once the download is complete. A stream stays open.

        A stream keeps what was written before a failure. A new file gets the permissions of the one
        that it replaces, and a symbolic link is followed.
        """
        cluster = self._cluster
        download = _downloads.Download(cluster, image_id)
        with _downloads.open_target(target) as stream:
            while not download.is_done:
                _downloads.write(stream, cluster.run(download.advance))
                if progress:
                    progress(download.done, download.info.length)
        return download.info

    def images(self, owner: str | None = None, *, room: str | None = None) -> Iterator[ImageInfo]:
        """Iterates over the images and unfinished uploads of an owner ("web/ann") or a room ID.

        One of the two is required, so that a missing value cannot select everybody's images.
        """
        after = None
        while True:
            images, after = self._cluster.run(_images.page, self._cluster, owner, room, after)
            yield from images
            if after is None:
                return

    def all_images(self) -> Iterator[ImageInfo]:
        """Iterates over the complete images of all owners and rooms that the token may read."""
        after = None
        while True:
            images, after = self._cluster.run(_images.page_of_all, self._cluster, after)
            yield from images
            if after is None:
                return

    def delete_image(self, image_id: str) -> None:
        """Deletes the image if it exists."""
        self._cluster.run(_images.delete, self._cluster, image_id)

    def close(self) -> None:
        """Stops the workers as SIGTERM does, and then all calls and rooms.

        Locks that are still held count as lost. In a handler, this returns at once.
        """
        cluster = self._cluster
        try:
            cluster.close().wait()
        except KeyboardInterrupt:
            cluster.abort_workers()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


@contextlib.contextmanager
def _hold(hold: Hold) -> Iterator[Lock]:
    with hold.acquiring():
        hold.cluster.run(hold.acquire)
    try:
        yield Lock(hold)
    except BaseException:
        with contextlib.suppress(ParleyError):
            hold.end().wait()
        raise
    hold.end().wait()


def _run_handlers(core: Core, worker: Worker, handler: Callable[[Job], object]) -> None:
    cluster, finished = core.cluster, None
    try:
        with cluster.unless_closed():
            while delivery := cluster.ask(worker.take, finished):
                finished = _handle(core, delivery, handler)
    except BaseException as error:
        worker.crash(error)


def _handle(core: Core, delivery: Delivery, handler: Callable[[Job], object]) -> Finished:
    if delivery.lease.lost:
        return Finished.unstarted(delivery)
    outer = current_job.set(delivery)
    try:
        with handler_span(delivery):
            # Otherwise the job would be acknowledged although nothing has run.
            check_has_run(result := handler(Job(delivery, core)), "handler")
            outcome = {} if delivery.is_committed else core.result(result, delivery)
        return Finished(delivery, None, outcome)
    except BaseException as error:
        return Finished(delivery, error, error_fields(error))
    finally:
        current_job.reset(outer)
