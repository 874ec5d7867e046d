"""Sends the requests of one application, within the time that its settings allow."""

import asyncio
import functools
import math
import os
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple, ParamSpec, TypeVar

from .._adapters import complete
from .._blocking import Parley
from .._bulks import MAX_OPERATIONS
from .._calls import batch, call
from .._celery_urls import Location
from .._client import Redirection
from .._cluster import Cluster
from .._errors import AttemptError, ParleyError
from .._headroom import current_job
from .._http import Node
from .._requests import Answer, Operation, Parameter, Request, build_request
from .._retries import RetryState
from .._values import Entry, parse_entry
from ._errors import translated
from ._tls import Options, make_context, tls_options

P = ParamSpec("P")
T = TypeVar("T")

#: How long the cluster counts as down after a request has failed, unless a probe succeeds.
_DOWN_SECONDS = 5
#: The timeout of a request that is expected to fail.
_BRIEF_SECONDS = 1
#: One address may be that of a load balancer, which leads to a live node at the next attempt.
_MIN_ATTEMPTS = 3


class Limits(NamedTuple):
    """In seconds, for one request."""

    #: How long to wait for nodes that are silent, or have no leader.
    timeout: float
    #: How long to keep trying in any case, even if all nodes refuse connections.
    retry_period: float = 0

    def at_most(self, seconds: float) -> "Limits":
        return Limits(min(self.timeout, seconds), min(self.retry_period, seconds))


@dataclass(eq=False)
class _Shared:
    client: Parley
    down_until: float = -math.inf


class _Retry(RetryState):
    """Gives up early if no node accepts connections, because that is not a failover."""

    def __init__(self, cluster: Cluster, limits: Limits, shared: _Shared) -> None:
        super().__init__(cluster, limits.timeout)
        self.deadline += max(0, limits.retry_period - limits.timeout)
        self._retry_period = limits.retry_period
        self._shared = shared
        self._failed_at = math.inf
        self._unreachable: list[Node] = []

    def record(self, node: Node, failure: AttemptError, is_mutation: bool = False) -> None:
        super().record(node, failure, is_mutation)
        self._failed_at = min(self._failed_at, time.monotonic())
        if failure.in_doubt or failure.status or "timed out" in str(failure):
            self._unreachable.clear()
        else:
            self._unreachable.append(node)

    async def wait_for_attempt(self) -> None:
        is_stopped = len(self._unreachable) >= _MIN_ATTEMPTS and all(
            node in self._unreachable for node in self._nodes.all
        )
        if is_stopped and time.monotonic() >= self._failed_at + self._retry_period:
            raise self.error()
        await super().wait_for_attempt()

    def error(self, cause: str = "") -> ParleyError:
        self._shared.down_until = time.monotonic() + _DOWN_SECONDS
        return super().error(cause)


class Namespace(NamedTuple):
    """The queues, keys and locks of one application, whose names all begin with `prefix`.

    Its methods block. Coroutines on the background loop use a `Sender`.
    """

    shared: _Shared
    prefix: str
    limits: Limits

    @property
    def cluster(self) -> Cluster:
        return self.shared.client._cluster

    @property
    def is_down(self) -> bool:
        return time.monotonic() < self.shared.down_until

    def within(self, limits: Limits) -> "Namespace":
        return Namespace(self.shared, self.prefix, limits)

    def briefly(self) -> "Namespace":
        """For reconnecting and cleaning up, which must not each wait again for a dead cluster."""
        if not self.is_down:
            return self
        return self.within(Limits(min(self.limits.timeout, _BRIEF_SECONDS)))

    @translated
    def request(self, request: Request) -> Answer:
        cluster = self.cluster
        return cluster.request(request, _Retry(cluster, self.limits, self.shared))

    @translated
    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self.cluster.run(function, *args, **kwargs)

    def send_all(self, requests: list[Request]) -> list[Answer]:
        if len(requests) < 2:
            return [self.request(request) for request in requests]
        return self.run(Sender(self).send_all, requests)

    @translated
    def entries(self, keys: Iterable[str]) -> dict[str, Entry]:
        keys = list(keys)
        return _entries(keys, self.send_all([build_request("cache.get", key) for key in keys]))

    def get(self, key: str) -> Any:
        return found.data if (found := self.entries([key]).get(key)) else None

    @translated
    def delete(self, keys: Iterable[str]) -> None:
        for answer in self.send_all([build_request("cache.delete", key) for key in keys]):
            if not answer.is_error(404):
                answer.check()

    def call(self, operation_id: str, name: str, **parameters: Parameter) -> Any:
        return _complete(call(_BlockingSender(self), operation_id, name, None, parameters))

    def batch(self, operations: list[Operation]) -> list[Any]:
        return _complete(batch(_BlockingSender(self), operations))


class Sender:
    """The library's `Sender`, with the limits of a namespace."""

    def __init__(self, namespace: Namespace) -> None:
        self._namespace = namespace
        self._cluster = namespace.cluster
        self.timeout = namespace.limits.timeout
        self.nodes = self._cluster.nodes

    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        return await self._send_soon(request)

    async def send_once(self, request: Request, retry: RetryState) -> Answer | None:
        return await self.send(request)

    async def send_all(self, requests: list[Request]) -> list[Answer]:
        answers: list[Answer] = []
        # One bulk at a time, so that the timeout does not limit the number of requests.
        for start in range(0, len(requests), MAX_OPERATIONS):
            bulk = requests[start : start + MAX_OPERATIONS]
            answers += await asyncio.gather(*map(self._send_soon, bulk))
        return answers

    async def entries(self, keys: list[str]) -> dict[str, Entry]:
        return _entries(keys, await self.send_all([build_request("cache.get", k) for k in keys]))

    async def probe(self) -> None:
        """Not `/ready`, which fails on a node with a full disk, where workers must still start."""
        await self.send(build_request("cache.get", f"{self._namespace.prefix}celery-probe"))
        self._namespace.shared.down_until = -math.inf

    def _send_soon(self, request: Request) -> asyncio.Future[Answer]:
        retry = _Retry(self._cluster, self._namespace.limits, self._namespace.shared)
        return self._cluster.send_soon(request, retry)


class Background:
    """A task on the background loop. Its owner can keep it before it starts, so that an interrupt
    cannot leave it running without one.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._task: asyncio.Task[None] | None = None

    def start(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def spawn() -> None:
            # The task outlives the job of the caller.
            current_job.set(None)
            self._task = self._cluster.spawn(function())

        self._cluster.call_soon(spawn)

    def cancel(self) -> None:
        self._cluster.call_soon(lambda: self._task and self._task.cancel())


class _BlockingSender(Sender):
    async def send(self, request: Request, retry: RetryState | None = None) -> Answer:
        return self._namespace.request(request)


_complete = translated(complete)


def _entries(keys: list[str], answers: list[Answer]) -> dict[str, Entry]:
    return {key: each for key, each in zip(keys, map(parse_entry, answers), strict=True) if each}


def open_namespace(location: Location, limits: Limits, tls: object, tls_setting: str) -> Namespace:
    """`tls` is the value of the setting that `tls_setting` names."""
    options = tls_options(tls, location.options)
    if (test := Redirection.current) and location.nodes == (str(test.addresses[0]),):
        # The node of the pytest fixture has no TLS.
        tls, options = None, ()
    if (tls or options) and not all(node.startswith("https:") for node in location.nodes):
        source = tls_setting if tls else "An ssl_ option"
        raise ValueError(f"{source} is set, but parley:// is not encrypted. Use parleys://.")
    variables = os.environ.get("PARLEY_ACCESS"), os.environ.get("PARLEY_CA")
    shared = _share(location.nodes, location.token, options, variables)
    return Namespace(shared, location.prefix, limits)


@functools.lru_cache(maxsize=16)
def _share(nodes: tuple[str, ...], token: str | None, tls: Options, _variables: object) -> _Shared:
    """Celery opens many connections, and a backend for each thread. One client serves them all."""
    return _Shared(Parley(nodes, token=token, ca=make_context(dict(tls)) if tls else None))
