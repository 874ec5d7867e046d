"""A WebSocket connection to one node: requests, errors and authentication."""

import asyncio
import contextlib
import time
from collections import defaultdict
from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidStatus, WebSocketException

from ._arguments import log
from ._cluster import Cluster
from ._errors import BY_STATUS, AttemptError, ParleyError
from ._http import Node, attempt_error
from ._json import decode, encode
from ._probes import is_healthy, probe_seconds
from ._retries import RetryState
from ._routes import STATUSES

Data = dict[str, Any]
Listener = Callable[[str, Data], None]


class _Kind(NamedTuple):
    #: The field that identifies a request and its response, if there is one.
    field: str
    success: str
    #: A plain `error` does not say which request has failed.
    failure: str = "error"


_KINDS = {
    "authenticate": _Kind("", "authenticated", "authenticate_error"),
    "discover_rooms": _Kind("", "global_rooms_list"),
    "send_message": _Kind("client_message_id", "message_sent", "message_error"),
    "join_room": _Kind("room_id", "join_room_success", "join_room_error"),
    "leave_room": _Kind("room_id", "leave_room_success"),
    "watch_room": _Kind("room_id", "watch_room_success", "watch_room_error"),
    "unwatch_room": _Kind("room_id", "unwatch_room_success"),
    "listen": _Kind("username", "listen_success", "listen_error"),
    "unlisten": _Kind("username", "unlisten_success"),
}
#: Maps each response type to its request type.
_REQUESTS = {response: name for name, kind in _KINDS.items() for response in kind[1:]}

#: A silent node is pinged after 1.5 seconds, and disconnected after 3.5.
_TICK_SECONDS, _PING_TICKS, _FROZEN_TICKS = 0.5, 3, 7


class _Socket(ClientConnection):
    #: Counted in ticks, so that a pause of this process does not count as silence of the node.
    silent_ticks = 0

    def data_received(self, data: bytes) -> None:
        self.silent_ticks = 0
        super().data_received(data)


class _Connect(connect):
    def process_redirect(self, exc: Exception) -> Exception:
        """A node never redirects, and the token must not reach other servers."""
        return exc


class _Pending(NamedTuple):
    kind: str
    #: None if the connection has ended.
    answer: asyncio.Future[Data | None]


class NotMember(AttemptError):
    """The node has removed the user from the room, for example for inactivity."""


class ChatConnection:
    """Carries the requests and events of any number of rooms."""

    def __init__(
        self, cluster: Cluster, node: Node, socket: _Socket, probe_interval: float
    ) -> None:
        self.node = node
        #: Why the connection has ended; empty while it is open.
        self.end_cause = ""
        #: By room ID, or by `("user", name)` for what a user listens to. When the connection ends,
        #: each listener gets the event `disconnected`.
        self.listeners: dict[Hashable, Listener] = {}
        self._cluster = cluster
        self._socket = socket
        self._probe_interval = probe_interval
        self._token = ""
        #: A request stays here until it is answered, even if its caller has gone. Otherwise the
        #: next one with the same key would get its response.
        self._pending: dict[Hashable, _Pending] = {}
        self._turns = defaultdict[str, asyncio.Lock](asyncio.Lock)
        self._probe: asyncio.Task[bool] | None = None
        self._reauthentication: asyncio.Task[None] | None = None
        self._tasks = [
            cluster.spawn(each) for each in (self._read(), self._ping(), self._watch_readiness())
        ]

    def close(self, cause: str = "the connection was closed") -> None:
        if self.end_cause:
            return
        self.end_cause = cause
        self._socket.transport.abort()
        for task in filter(None, [*self._tasks, self._reauthentication]):
            task.cancel()
        while self._pending:
            self._pending.popitem()[1].answer.set_result(None)
        for listener in list(self.listeners.values()):
            listener("disconnected", {})

    def fail(self, cause: str) -> None:
        """Closes the connection, so that its rooms rejoin at the next node."""
        if not self.end_cause:
            self._cluster.nodes.fail_over(self.node)
            self.close(cause)

    async def is_ready(self) -> bool:
        if not self._probe or self._probe.done():
            probe = is_healthy(self.node, "/ready", probe_seconds(self._probe_interval))
            self._probe = self._cluster.spawn(probe)
        return await asyncio.shield(self._probe)

    # Requests

    async def request(self, kind: str, data: Data, seconds: float) -> Data:
        """Returns the response. Raises `AttemptError` if a retry may help."""
        text, key = encode({"type": kind, "data": data}), _key(kind, data)
        turn = contextlib.nullcontext() if _KINDS[kind].field else self._turns[kind]
        answer: asyncio.Future[Data | None] | None = None
        try:
            async with asyncio.timeout(seconds), turn:
                while earlier := self._pending.get(key):
                    await asyncio.wait([earlier.answer])
                if self.end_cause:
                    raise AttemptError(self.end_cause)
                answer = self._cluster.loop.create_future()
                self._pending[key] = _Pending(kind, answer)
                await self._socket.send(text, text=True)
                response = await asyncio.shield(answer)
        except (OSError, WebSocketException) as error:
            failure = attempt_error(error, in_doubt=answer is not None)
            self.fail(str(failure))
            raise failure from error
        if response is None:
            raise AttemptError(self.end_cause, in_doubt=True)
        return self._raise_if_error(kind, response)

    async def notify(self, kind: str, data: Data, seconds: float) -> None:
        """Sends a request that has no response. It is lost if the connection fails."""
        text = encode({"type": kind, "data": data})
        with contextlib.suppress(OSError, WebSocketException):
            async with asyncio.timeout(seconds):
                await self._socket.send(text, text=True)

    def _raise_if_error(self, kind: str, data: Data) -> Data:
        code = data.get("error_code")
        if not code and data.get("success") is not False:
            return data
        detail = str(data.get("error") or data.get("message") or code)
        status = STATUSES.get(code or "", 400)
        if status == 401 and kind != "authenticate" and self._token:
            # The next connection gets a new token, or reports why this one is refused.
            self.close(detail)
            raise AttemptError(detail, status=status)
        if code == "NOT_MEMBER":
            raise NotMember(detail, status=status)
        if status in (503, 504) or (code == "RATE_LIMITED" and data.get("limit") != "user_rate"):
            pause = 1 if status == 429 else 0
            raise AttemptError(detail, in_doubt=status == 504, status=status, retry_after=pause)
        raise BY_STATUS.get(status, ParleyError)(detail, status, str(self.node), data)

    # Responses and events

    async def _read(self) -> None:
        try:
            while True:
                message = decode(await self._socket.recv())
                self.node.last_response_at = time.monotonic()
                self._cluster.has_answered = True
                self._on_message(message["type"], message["data"])
        except Exception as error:
            self.fail(f"the connection ended: {error}")
        finally:
            self.close()

    def _on_message(self, kind: str, data: Data) -> None:
        if kind == "error":
            return self._on_error(data)
        if kind == "signal_error":
            return log.warning("A signal was not sent: %s", data.get("error"))
        topic = data.get("room_id") or ("user", data.get("to_user"))
        if kind in ("listen_success", "marked_read", "inbox_changed"):
            topic = "user", data["username"]
        if listener := self.listeners.get(topic):
            listener(kind, data)
        if request := _REQUESTS.get(kind):
            pending = self._pending.get(key := _key(request, data))
            if pending and pending.kind == request:
                self._pending.pop(key).answer.set_result(data)

    def _on_error(self, data: Data) -> None:
        """Finds the request that a plain `error` belongs to."""
        message = str(data.get("message"))
        kinds = {key: pending.kind for key, pending in self._pending.items()}
        if data.get("error_code") == "UNAUTHENTICATED":
            keys = [key for key in kinds if kinds[key] != "send_message"]
        else:
            keys = [key for key in kinds if _KINDS[kinds[key]].failure == "error"]
            keys = keys or [key for key in kinds if kinds[key] != "send_message"]
            if len(keys) > 1:
                return self.fail(f"one of several requests failed: {message}")
        if not keys:
            log.warning("%s refused a chat request: %s", self.node, message)
        for key in keys:
            self._pending.pop(key).answer.set_result(data)

    # Staying connected

    async def authenticate(self, seconds: float) -> None:
        """Sends the client's token, unless the node already has it."""
        if await self._cluster.token() != self._token:
            expires_in = await self._send_token(seconds, None)
            if self._reauthentication:
                self._reauthentication.cancel()
            if not self.end_cause:
                self._reauthentication = self._cluster.spawn(self._stay_authenticated(expires_in))

    async def _send_token(self, seconds: float, stale: str | None) -> Any:
        """Returns the token's remaining lifetime in seconds, or None if it has no limit."""
        if not (token := await self._cluster.token(stale)):
            return None
        try:
            answer = await self.request("authenticate", {"token": token}, seconds)
        except ParleyError as error:
            if stale is not None or not self._cluster.can_refresh_token:
                self._cluster.nodes.check_clock(self.node, error)
                raise
            return await self._send_token(seconds, token)
        self._token = token
        return answer["expires_in"]

    async def _stay_authenticated(self, expires_in: float | None) -> None:
        while expires_in is not None and self._cluster.can_refresh_token:
            await asyncio.sleep(max(1.0, 0.8 * expires_in))
            try:
                expires_in = await self._send_token(self._cluster.timeout, self._token)
            except (AttemptError, ParleyError):
                # The old token is still valid. When it expires, the node closes the connection.
                expires_in *= 0.1

    async def _ping(self) -> None:
        """Closes the connection if the node is frozen."""
        while self._socket.silent_ticks < _FROZEN_TICKS:
            await asyncio.sleep(_TICK_SECONDS)
            self._socket.silent_ticks += 1
            if self._socket.silent_ticks == _PING_TICKS:
                # In a separate task, because sending blocks while a frozen node does not read.
                self._cluster.spawn(self._socket.ping())
        self.fail("no response to pings")

    async def _watch_readiness(self) -> None:
        """A partitioned node still answers pings, but receives no new messages."""
        failures = 0
        while failures < 2:
            await asyncio.sleep(self._probe_interval)
            failures = 0 if await self.is_ready() else failures + 1
        self.fail("it is not ready")


def _key(kind: str, data: Data) -> Hashable:
    """Requests with the same key are sent one at a time, such as a join and the leave after it."""
    field = _KINDS[kind].field
    return (field, data.get(field)) if field else kind


async def open_connection(cluster: Cluster, node: Node, retry: RetryState) -> ChatConnection:
    """Opens an authenticated connection, which closes itself if the node hangs."""
    try:
        socket = await _open_socket(cluster, node, retry)
        connection = ChatConnection(cluster, node, socket, retry.probe_interval)
        try:
            await connection.authenticate(retry.remaining)
        except BaseException:
            connection.close()
            raise
    except AttemptError:
        cluster.nodes.fail_over(node)
        raise
    return connection


async def _open_socket(cluster: Cluster, node: Node, retry: RetryState) -> _Socket:
    seconds = min(retry.remaining, max(1.0, retry.probe_interval))
    await cluster.ensure_resolved(node, seconds)
    try:
        async with asyncio.timeout(min(seconds, retry.remaining)):
            socket = await _Connect(
                f"{'wss' if node.tls else 'ws'}://{node.address.authority}{node.address.prefix}/",
                sock=await node.open_socket(),
                ssl=node.tls,
                proxy=None,
                compression=None,
                max_size=16 << 20,
                ping_interval=None,
                close_timeout=0,
                create_connection=_Socket,
            )
    except InvalidStatus as error:
        raise AttemptError(str(error), status=error.response.status_code) from error
    except (OSError, WebSocketException) as error:
        raise attempt_error(error) from error
    assert isinstance(socket, _Socket)
    return socket
