"""Code shared by the blocking and the asyncio client."""

import asyncio
import dataclasses
import functools
import math
import os
import ssl
import threading
import weakref
from collections.abc import Callable, Coroutine, Iterable
from datetime import datetime
from typing import Any, ClassVar, Concatenate, ParamSpec, TypeVar, cast

from ._addresses import Address, parse_addresses
from ._arguments import Duration, JSONDefault, json_body, json_value, seconds, warn_once
from ._cluster import AsyncSender, BlockingSender, Cluster
from ._credentials import tls_context, token_source
from ._deliveries import Delivery
from ._errors import ParleyError
from ._live_inbox import InboxCopy
from ._locks import Hold
from ._loop import background_loop
from ._messages import Restriction, RoomChange, RoomInfo, parse_change
from ._outcomes import result_fields
from ._requests import operation, operation_with
from ._rooms import Listening, Membership
from ._transport import Sender, Settings

P = ParamSpec("P")
T = TypeVar("T")
Nodes = str | Iterable[str] | None
CertificateAuthority = str | os.PathLike[str] | ssl.SSLContext | None
Progress = Callable[[int, int], object]
_Clusters = dict[asyncio.AbstractEventLoop, Cluster]


class Redirection:
    """For the pytest fixture: while it is entered, all clients use its node."""

    #: For child processes: the node's URL, and then the addresses that the test has allowed.
    VARIABLE = "PARLEY_TEST_NODES"
    current: ClassVar["Redirection | None"] = None

    def __init__(self, urls: str, token: str | None) -> None:
        """`urls` is as in the variable. Without `token`, each client finds its own."""
        node, *allowed = parse_addresses(urls)
        self.addresses = [node]
        self.allowed = set(allowed)
        self.token = token
        self.clusters = weakref.WeakKeyDictionary["Core", _Clusters]()
        self._outer = Redirection.current

    def __enter__(self) -> None:
        Redirection.current = self

    def __exit__(self, *_: object) -> None:
        Redirection.current = self._outer
        # A worker or room that is left running would reach the next test's node.
        for clusters in list(self.clusters.values()):
            if cluster := clusters.get(background_loop()):
                cluster.abort_workers().wait()
                cluster.close().wait()

    @classmethod
    def current_token(cls) -> str:
        return (cls.current and cls.current.token) or ""

    def allow(self, nodes: str | Iterable[str]) -> None:
        self.allowed.update(addresses := parse_addresses(nodes))
        os.environ[self.VARIABLE] += "".join(f" {each}" for each in addresses)

    def is_allowed(self, addresses: list[Address]) -> bool:
        return all(each in self.allowed or each in self.addresses for each in addresses)


if _inherited := os.environ.get(Redirection.VARIABLE, "").strip():
    Redirection.current = Redirection(_inherited, None)


class Core:
    """The state that a client shares with its cache and registers.

    They do not refer to the client itself: without a cycle, a dropped client is freed immediately.
    """

    def __init__(
        self,
        nodes: Nodes,
        token: str | Callable[[], str] | None,
        timeout: Duration,
        ca: CertificateAuthority,
        json_default: JSONDefault | None,
        batching: bool,
    ) -> None:
        timeout = seconds(timeout)
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout}.")
        if json_default is not None and not callable(json_default):
            raise TypeError("json_default must be a function, like `default` of json.dumps.")
        addresses = parse_addresses(nodes)
        tls = None
        if any(each.is_encrypted for each in addresses):
            authority = ca or os.environ.get("PARLEY_CA")
            tls = authority if isinstance(authority, ssl.SSLContext) else tls_context(authority)
        elif ca:
            warn_once("ca has no effect, because no address starts with https://.")
        self.json_default = json_default
        self._has_nodes, self._has_token = nodes is not None, token is not None
        test = Redirection.current
        if token is None and test and test.token is not None and addresses == test.addresses:
            # It may outlive this test, as Celery's does, and the next node may require a token.
            token = Redirection.current_token
        self._settings = Settings(addresses, token_source(token), timeout, tls, batching)
        self._clusters: _Clusters = {}
        if self._settings.token and (exposed := [each for each in addresses if each.is_exposed]):
            warn_once(f"The token is sent unencrypted to {exposed[0]}. Use TLS, and https://.")

    @property
    def cluster(self) -> Cluster:
        """The per-process state. A forked child starts with a new one."""
        loop, clusters, settings = background_loop(), self._clusters, self._settings
        if (redirection := Redirection.current) and self._is_redirected(redirection):
            clusters = redirection.clusters.setdefault(self, {})
            test_token = None if self._has_token else redirection.token
            token = settings.token if test_token is None else test_token
            settings = dataclasses.replace(settings, addresses=redirection.addresses, token=token)
        return clusters.get(loop) or clusters.setdefault(loop, Cluster(settings))

    def _is_redirected(self, redirection: Redirection) -> bool:
        """A client that was given the node's own address may outlive the test, as Celery's does."""
        if self._settings.addresses == redirection.addresses:
            return not self._has_nodes
        return not redirection.is_allowed(self._settings.addresses)

    @property
    def async_sender(self) -> Sender:
        """With it, a call that awaits nothing but its sender runs on the caller's event loop."""
        return AsyncSender(self.cluster)

    def run(
        self,
        call: Callable[Concatenate[Sender, P], Coroutine[Any, Any, T]],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Runs a call that awaits nothing but its sender, and blocks the caller's thread."""
        try:
            call(BlockingSender(self.cluster), *args, **kwargs).send(None)
        except StopIteration as returned:
            return cast(T, returned.value)
        raise AssertionError("A blocking call was suspended.")

    def value(self, value: object) -> Any:
        return json_value(value, self.json_default)

    def body(self, body: object) -> object:
        return json_body(body, self.json_default)

    def result(self, result: object, delivery: Delivery) -> dict[str, Any]:
        return result_fields(result, self.json_default, is_kept="keep" in delivery.fields)


class BaseClient:
    operation = staticmethod(operation)

    def __init__(self, core: Core) -> None:
        self._core = core
        if core.json_default:
            vars(self)["operation"] = functools.partial(operation_with, core.json_default)

    @property
    def _cluster(self) -> Cluster:
        return self._core.cluster


class BaseLock:
    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self.name: str = hold.name
        #: The fencing token, greater than that of every earlier holder. Send it to the resource
        #: that you protect.
        self.fence: int = hold.fence
        #: Set when someone else may hold the lock.
        self.lost: threading.Event = hold.lease.lost


class BaseJob:
    def __init__(self, delivery: Delivery, core: Core) -> None:
        self._delivery = delivery
        self._core = core
        self.id: str = delivery.id
        #: The JSON object that was sent.
        self.data = delivery.data
        #: How many times the job has been delivered, including this time.
        self.deliveries: int = delivery.count
        #: The maximum number of deliveries.
        self.attempts: int = delivery.attempts
        self.group: str | None = delivery.fields["group"]
        self.key: str | None = delivery.fields["key"]
        #: The ID of the schedule that sent the job, and the time for which it did.
        self.schedule: str | None = delivery.fields["schedule"]
        self.scheduled_at: datetime | None = delivery.scheduled_at
        #: The W3C trace context of the send.
        self.traceparent: str | None = delivery.fields["traceparent"]
        #: Set when the job is canceled or past its time limit, or another worker may have it.
        self.lost: threading.Event = delivery.lease.lost

    @property
    def change(self) -> RoomChange | None:
        """What has happened in a room, or which upload has finished, if a source sent the job."""
        return parse_change(self.data, self.group)


class BaseRoom:
    def __init__(self, membership: Membership, core: Core) -> None:
        self._core = core
        self._membership = membership
        # Otherwise a `for` loop over `parley.room(...)` that ends with `break` would never leave.
        weakref.finalize(self, membership.leave).atexit = False

    @property
    def _cluster(self) -> Cluster:
        cluster = self._membership.cluster
        if Redirection.current and not cluster.is_inherited and cluster is not self._core.cluster:
            raise ParleyError("This room was joined before the test, on another cluster.")
        return cluster

    @property
    def id(self) -> str:
        """The room's ID, for the methods of `chat`. It is empty until the room has been joined."""
        return self._membership.id

    @property
    def position(self) -> str | None:
        """Store this after handling an event, and pass it to `room` to resume after that event.

        It is None until a room without a position has been joined.
        """
        return self._membership.position

    @property
    def restriction(self) -> Restriction | None:
        """`muted` while the user is. A ban ends the room with an error instead."""
        return known.restriction if (known := self._membership.restriction) else None

    @property
    def restricted_at(self) -> datetime | None:
        """When it was imposed. After a change, the details are None until they have been read."""
        return known.restricted_at if (known := self._membership.restriction) else None

    @property
    def restricted_until(self) -> datetime | None:
        """When the restriction ends by itself."""
        return known.restricted_until if (known := self._membership.restriction) else None

    @property
    def restriction_reason(self) -> str | None:
        """The moderator's reason for the restriction."""
        return known.restriction_reason if (known := self._membership.restriction) else None

    @property
    def members(self) -> list[str]:
        """The users in the room, sorted by name."""
        return list(self._membership.members)


class BaseSignals:
    def __init__(self, listening: Listening) -> None:
        self._listening = listening
        weakref.finalize(self, listening.leave).atexit = False


class BaseLiveInbox:
    def __init__(self, copy: InboxCopy) -> None:
        self._copy = copy
        weakref.finalize(self, copy.leave).atexit = False

    @property
    def rooms(self) -> list[RoomInfo]:
        """The rooms, each with its `last_message`. The one with the newest message comes first."""
        return self._copy.rooms

    @property
    def unread_count(self) -> int:
        """The total of the rooms' unread messages."""
        return self._copy.unread_count

    @property
    def badge_count(self) -> int:
        """The total of the unread messages that can still be read."""
        return self._copy.badge_count

    @property
    def is_current(self) -> bool:
        """False until it is loaded, and from an interruption until it is loaded again."""
        return self._copy.is_current
