"""What the blocking and the awaited client have in common."""

import asyncio
import math
import os
import ssl
import threading
import weakref
from collections.abc import Callable, Iterable
from concurrent.futures import Future

from ._addresses import parse_addresses
from ._cluster import Cluster, Settings, checked_token
from ._locks import Hold
from ._queues import Delivery
from ._requests import operation
from ._rooms import Membership

Nodes = str | Iterable[str] | None
Authority = str | os.PathLike[str] | ssl.SSLContext | None
Progress = Callable[[int, int], object]


class BaseClient:
    operation = staticmethod(operation)

    def __init__(
        self, nodes: Nodes, token: str | Callable[[], str] | None, timeout: float, ca: Authority
    ) -> None:
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a number of seconds above 0, not {timeout}.")
        if not callable(token):
            token = checked_token(os.environ.get("PARLEY_ACCESS", "") if token is None else token)
        addresses = parse_addresses(nodes)
        tls = ca if isinstance(ca, ssl.SSLContext) else None
        if not isinstance(ca, ssl.SSLContext) and any(each.is_encrypted for each in addresses):
            tls = ssl.create_default_context(cafile=ca or os.environ.get("PARLEY_CA") or None)
        self._settings = Settings(addresses, token, timeout, tls)
        self._clusters: dict[int, Cluster] = {}

    @property
    def _cluster(self) -> Cluster:
        """The state of this process. A forked child begins with a new one."""
        process = os.getpid()
        if process not in self._clusters:
            self._clusters.setdefault(process, Cluster(self._settings))
        return self._clusters[process]

    def _close(self) -> Future[None]:
        cluster = self._cluster
        return asyncio.run_coroutine_threadsafe(cluster.close(), cluster.loop)


class BaseLock:
    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self.name: str = hold.name
        #: Greater than that of every earlier holder. Send it to the resource that you protect.
        self.fence: int = hold.fence
        #: Set when somebody else may have the lock.
        self.lost: threading.Event = hold.lease.lost


class BaseJob:
    def __init__(self, delivery: Delivery) -> None:
        self._delivery = delivery
        self.id: str = delivery.id
        #: The JSON object that was sent.
        self.data = delivery.data
        #: How often the job was handed to a worker, including this time.
        self.deliveries: int = delivery.count
        #: Set when another worker may have the job.
        self.lost: threading.Event = delivery.lease.lost


class BaseRoom:
    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        # A loop over `parley.room(...)` that ends with `break` has no other way to leave.
        weakref.finalize(self, membership.leave).atexit = False

    @property
    def members(self) -> list[str]:
        """The users in the room, in order of name."""
        return list(self._membership.members)
