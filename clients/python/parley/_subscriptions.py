"""Shares one WebSocket among a client's rooms and signal streams, and reconnects it for them."""

import abc
import asyncio
import contextlib
import copy
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable
from typing import ClassVar, TypeVar

from ._arguments import flag, log
from ._cluster import Cluster
from ._errors import AttemptError, ParleyError, Unavailable
from ._http import Node
from ._messages import Event
from ._retries import RetryState
from ._websocket import ChatConnection, Data, open_connection

T = TypeVar("T")

#: How long a closed room waits for the node to confirm that the user has left.
_LEAVE_SECONDS = 5


class SharedSocket:
    """A connection that is opened on demand, and closed with its last user."""

    def __init__(self, cluster: Cluster) -> None:
        #: A connection has one position in a room, so it can serve only one user of each key.
        self.users: dict[Hashable, Subscription | None] = {}
        self._cluster = cluster
        self._opening: tuple[Node, asyncio.Task[ChatConnection]] | None = None

    async def attempt(
        self, retry: RetryState, action: Callable[[ChatConnection, RetryState], Awaitable[T]]
    ) -> T:
        """Runs `action` on the connection, and again after each `AttemptError`."""
        while True:
            await retry.wait_for_attempt()
            (node, opening), connection = self._open(retry), None
            try:
                await asyncio.wait([opening], timeout=retry.remaining)
                if not opening.done():
                    raise AttemptError("timed out")
                connection = opening.result()
                # A token that was fetched since may allow more.
                await connection.authenticate(retry.remaining)
                return await action(connection, retry)
            except AttemptError as failure:
                retry.record(node, failure)
                if connection:
                    await self.recover(connection, failure)

    async def recover(self, connection: ChatConnection, failure: AttemptError) -> None:
        """Fails over, unless the failure concerns only one of several rooms."""
        if failure.status == 429 or connection.end_cause:
            return
        if len(self.users) == 1 or not await connection.is_ready():
            connection.fail(str(failure))

    def close(self) -> None:
        if connection := self._connection:
            connection.close()
        elif self._opening:
            self._opening[1].cancel()

    @property
    def _connection(self) -> ChatConnection | None:
        task = self._opening[1] if self._opening else None
        if not task or not task.done() or task.cancelled() or task.exception():
            return None
        return None if task.result().end_cause else task.result()

    def _open(self, retry: RetryState) -> tuple[Node, asyncio.Task[ChatConnection]]:
        if not self._opening or (self._opening[1].done() and not self._connection):
            node = self._cluster.node
            self._opening = node, self._cluster.spawn(open_connection(self._cluster, node, retry))
        return self._opening


#: Only clusters with open sockets are listed, so that the others can be freed.
_sockets: dict[Cluster, list[SharedSocket]] = {}


@contextlib.asynccontextmanager
async def shared_socket(
    cluster: Cluster, key: Hashable, user: "Subscription | None" = None
) -> AsyncIterator[SharedSocket]:
    """Uses the first socket on which `key` is free, and that is not full."""

    def is_free(socket: SharedSocket) -> bool:
        if other := socket.users.get(key):
            return other.is_ending
        kinds = [each.key[0] for each in socket.users.values() if each]
        return not user or kinds.count(user.key[0]) < user.max_per_socket

    while True:
        socket = next(filter(is_free, _sockets.get(cluster, [])), None)
        if not socket:
            _sockets.setdefault(cluster, []).append(socket := SharedSocket(cluster))
        if not (previous := socket.users.get(key)):
            break
        await previous.wait_until_ended()
    socket.users[key] = user
    try:
        yield socket
    finally:
        del socket.users[key]
        if not socket.users:
            socket.close()
            _sockets[cluster].remove(socket)
            if not _sockets[cluster]:
                del _sockets[cluster]


class Subscription(abc.ABC):
    """Events that survive node failures. `pop` and `leave` are thread-safe."""

    #: A node's limit for one connection.
    max_per_socket: ClassVar[int]

    def __init__(
        self, cluster: Cluster, key: tuple[str, str], subject: str, interruptions: bool
    ) -> None:
        self.cluster = cluster
        #: On the shared socket: "room" or "user", and the name.
        self.key = key
        #: Names it in messages.
        self._subject = subject
        self._reports_interruptions = flag("interruptions", interruptions)
        #: False while events may be lost. None before the first subscription.
        self._is_live: bool | None = None
        self._unread: deque[Event] = deque()
        self._has_joined = False
        self._must_join = False
        self._is_closed = False
        self._is_leaving = False
        self._socket: SharedSocket | None = None
        #: The connection on which it is subscribed.
        self._chat: ChatConnection | None = None
        #: The connection on which it has last tried to subscribe, and its key in the listeners.
        self._attached: tuple[ChatConnection, Hashable] | None = None
        self._retry = RetryState(cluster)
        self._failure: Exception | None = None
        self._task: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()

    @abc.abstractmethod
    async def _subscribe(self, chat: ChatConnection, retry: RetryState) -> None:
        """Calls `_attach`, and sends the request."""

    @abc.abstractmethod
    def _farewell(self) -> tuple[str, Data]:
        """The request that ends the subscription."""

    @abc.abstractmethod
    def _on_event(self, kind: str, data: Data) -> None: ...

    @abc.abstractmethod
    def _on_drained(self) -> None:
        """The reader has caught up."""

    # The caller's side

    def pop(self) -> Event | None:
        if self._is_closed or self.cluster.is_inherited:
            return None
        try:
            return self._unread.popleft()
        except IndexError:
            return None

    def leave(self) -> None:
        self._is_closed = True
        self.cluster.call_soon(self._stop)

    async def join(self) -> None:
        """Returns once it has been subscribed."""
        while not self._has_joined:
            await self._wait_for_change()

    async def wait_for_event(self) -> bool:
        """False if it is closed. The caller pops the event, so cancelling loses none."""
        while not self._is_closed:
            if not self._unread:
                self._on_drained()
            if self._unread:
                return True
            await self._wait_for_change()
        return False

    async def _joined_chat(self, retry: RetryState) -> ChatConnection:
        try:
            async with asyncio.timeout(retry.remaining):
                while self._is_closed or self._failure or not self._chat or self._chat.end_cause:
                    await self._wait_for_change()
                return self._chat
        except TimeoutError:
            raise retry.error(self._retry.causes) from None
        except ParleyError as error:
            if retry.in_doubt_since:
                raise retry.error(str(error)) from None
            raise

    async def _wait_for_change(self) -> None:
        if self._is_closed:
            raise ParleyError(f"The {self._subject} is closed.")
        if self._failure:
            raise copy.copy(self._failure)
        self._task = self._task or self.cluster.spawn(self._run())
        await self._changed.wait()

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()

    def _stop(self) -> None:
        if self._task and not self._is_leaving:
            self._is_leaving = True
            self._task.cancel()
        self._notify()

    def _request_rejoin(self) -> None:
        if not self._must_join:
            self._must_join = True
            self._notify()

    def _set_live(self, is_live: bool) -> None:
        """Reports the beginning or the end of an interruption."""
        if self._is_live is None:
            self._is_live = is_live or None
        elif self._is_live != is_live:
            self._is_live = is_live
            if self._reports_interruptions and not self.cluster.is_closed:
                self._unread.append(Event("resumed" if is_live else "interrupted", ""))
                self._notify()

    # The connection

    @property
    def is_ending(self) -> bool:
        return self._is_closed or self._is_leaving

    async def wait_until_ended(self) -> None:
        assert self._task
        await asyncio.wait([self._task])

    async def _run(self) -> None:
        async with shared_socket(self.cluster, self.key, self) as socket:
            self._socket = socket
            try:
                while True:
                    await self._stay_subscribed(socket)
            except Exception as error:
                self._failure = error
                self._notify()
            finally:
                self._is_leaving = True
                await self._unsubscribe()

    async def _stay_subscribed(self, socket: SharedSocket) -> None:
        """Subscribes through any node, and returns when it must do so again."""
        self._retry = RetryState(self.cluster)
        try:
            chat = self._chat = await socket.attempt(self._retry, self._attempt)
        except Unavailable as error:
            if not self._has_joined:
                raise
            log.warning("The %s is reconnecting: %s", self._subject, error)
            return await asyncio.sleep(1)
        self._has_joined = True
        self._notify()
        while not chat.end_cause and not self._must_join and not self._failure:
            await self._changed.wait()
        if self._failure:
            raise self._failure
        if chat.end_cause:
            # Avoid a busy loop if a node disconnects us after each join.
            await asyncio.sleep(0.1)

    async def _attempt(self, chat: ChatConnection, retry: RetryState) -> ChatConnection:
        try:
            await self._subscribe(chat, retry)
        except ParleyError:
            if self._chat is not chat:
                self._detach()
            raise
        return chat

    def _attach(self, chat: ChatConnection, key: Hashable) -> None:
        self._attached = chat, key
        chat.listeners[key] = self._on_message

    def _on_message(self, kind: str, data: Data) -> None:
        if kind == "disconnected":
            self._on_disconnected()
            self._notify()
        elif not self._failure:
            self._on_event(kind, data)

    def _on_disconnected(self) -> None:
        self._set_live(False)

    def _detach(self) -> ChatConnection | None:
        if not self._attached:
            return None
        (chat, key), self._attached = self._attached, None
        chat.listeners.pop(key, None)
        return chat

    async def _unsubscribe(self) -> None:
        if not (chat := self._detach()) or self.cluster.is_closed:
            return
        try:
            await chat.request(*self._farewell(), _LEAVE_SECONDS)
        except AttemptError as failure:
            # The user must not stay in the room. The other rooms rejoin.
            chat.fail(str(failure))
        except ParleyError:
            # The room is gone, or the user may no longer use it.
            return
