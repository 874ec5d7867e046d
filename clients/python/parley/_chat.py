"""A WebSocket connection to one node: requests, errors and authentication."""

import asyncio
import contextlib
import json
import time
from collections.abc import AsyncIterator, Callable
from typing import Any

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidStatus, WebSocketException

from ._cluster import Cluster, RetryState
from ._errors import AttemptError, Full, ParleyError
from ._http import Node, attempt_error
from ._requests import encode

Data = dict[str, Any]
Listener = Callable[[str, Data], None]

#: The equivalent HTTP status of each error code.
_STATUSES = {
    "UNAUTHENTICATED": 401,
    "UNAUTHORIZED": 403,
    "ROOM_NOT_FOUND": 404,
    "INVALID_STATE": 409,
    "NOT_MEMBER": 409,
    **dict.fromkeys(["RATE_LIMITED", "ROOM_LIMIT", "ROOM_FULL"], 429),
    **dict.fromkeys(["UNAVAILABLE", "ADMIN_NODE_UNAVAILABLE", "OVERLOADED"], 503),
    **dict.fromkeys(["OUTCOME_UNKNOWN", "SESSION_EXPIRED"], 504),
    "STATE_FULL": 507,
}
#: Maps each response type to its request type.
_REQUESTS = {
    **dict.fromkeys(["authenticated", "authenticate_error"], "authenticate"),
    **dict.fromkeys(["join_room_success", "join_room_error"], "join_room"),
    **dict.fromkeys(["message_sent", "message_error"], "send_message"),
    "global_rooms_list": "discover_rooms",
    "room_created": "create_room",
}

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


class Chat:
    def __init__(self, cluster: Cluster, node: Node, socket: _Socket, listener: Listener) -> None:
        self.node = node
        #: Resolves to the reason when the connection ends.
        self.ended: asyncio.Future[str] = cluster.loop.create_future()
        self._cluster = cluster
        self._socket = socket
        self._listener = listener
        #: Keyed by the request's type and `client_message_id`.
        self._pending: dict[tuple[str, str | None], asyncio.Future[Data]] = {}

    def end(self, cause: str) -> None:
        self._socket.transport.abort()
        if not self.ended.done():
            self.ended.set_result(cause)

    async def request(self, kind: str, data: Data, seconds: float) -> Data:
        """Returns the response. Raises `AttemptError` if a retry may help."""
        if self.ended.done():
            raise AttemptError(self.ended.result())
        key = (kind, data.get("client_message_id"))
        answer = self._pending[key] = self._cluster.loop.create_future()
        try:
            async with asyncio.timeout(seconds):
                await self._socket.send(encode({"type": kind, "data": data}), text=True)
                await asyncio.wait([answer, self.ended], return_when="FIRST_COMPLETED")
        except (OSError, WebSocketException) as error:
            raise attempt_error(error, in_doubt=True) from error
        finally:
            del self._pending[key]
        if not answer.done():
            raise AttemptError(self.ended.result(), in_doubt=True)
        return self._raise_if_error(answer.result())

    def _raise_if_error(self, data: Data) -> Data:
        code = data.get("error_code")
        # NAME_TAKEN includes the room's ID, which is all that we need from `create_room`.
        if not code or code == "NAME_TAKEN":
            return data
        detail, status = data.get("error") or data.get("message") or code, _STATUSES.get(code, 400)
        if status in (503, 504) or code in ("RATE_LIMITED", "NOT_MEMBER"):
            pause = 1 if status == 429 else 0
            raise AttemptError(detail, in_doubt=status == 504, status=status, retry_after=pause)
        raise (Full if status in (429, 507) else ParleyError)(detail, status, str(self.node), data)

    async def read(self) -> None:
        try:
            while True:
                message = json.loads(await self._socket.recv())
                self.node.last_response_at = time.monotonic()
                self._cluster.has_answered = True
                self._on_event(message["type"], message["data"])
        except Exception as error:
            self.end(f"the connection ended: {error}")

    def _on_event(self, kind: str, data: Data) -> None:
        self._listener(kind, data)
        key = (_REQUESTS.get(kind), data.get("client_message_id"))
        for pending_key, answer in self._pending.items():
            # A plain `error` does not identify its request. Sends fail with `message_error`.
            matches = pending_key == key or (kind == "error" and pending_key[0] != "send_message")
            if matches and not answer.done():
                answer.set_result(data)

    async def authenticate(self, seconds: float, stale: str | None = None) -> tuple[str, Any]:
        """Returns the token that was used and its remaining lifetime in seconds."""
        if not (token := await self._cluster.token(stale)):
            return token, None
        try:
            return token, (await self.request("authenticate", {"token": token}, seconds))[
                "expires_in"
            ]
        except ParleyError:
            if stale is not None or not self._cluster.can_refresh_token:
                raise
        return await self.authenticate(seconds, token)

    async def stay_authenticated(self, token: str, expires_in: float | None) -> None:
        while expires_in is not None and self._cluster.can_refresh_token:
            await asyncio.sleep(max(1.0, 0.8 * expires_in))
            try:
                token, expires_in = await self.authenticate(self._cluster.timeout, token)
            except (AttemptError, ParleyError):
                # The old token is still valid. When it expires, the node closes the connection.
                expires_in *= 0.1

    async def ping(self) -> None:
        """Closes the connection if the node is frozen."""
        while self._socket.silent_ticks < _FROZEN_TICKS:
            await asyncio.sleep(_TICK_SECONDS)
            self._socket.silent_ticks += 1
            if self._socket.silent_ticks == _PING_TICKS:
                # In a separate task, because sending blocks while a frozen node does not read.
                self._cluster.spawn(self._socket.ping())
        self.end("no response to pings")

    async def watch_readiness(self, probe_interval: float) -> None:
        """A partitioned node still answers pings, but receives no new messages."""
        failures = 0
        while failures < 2:
            await asyncio.sleep(probe_interval)
            is_ready = await self._cluster.is_healthy(self.node, "/ready", probe_interval)
            failures = 0 if is_ready else failures + 1
        self.end("it is not ready")


@contextlib.asynccontextmanager
async def open_chat(
    cluster: Cluster, node: Node, retry: RetryState, listener: Listener = lambda *_: None
) -> AsyncIterator[Chat]:
    """Opens an authenticated connection, which closes itself if the node hangs."""
    seconds = min(retry.remaining, max(1.0, retry.probe_interval))
    await cluster.ensure_resolved(node, seconds)
    try:
        socket = await _Connect(
            f"{'wss' if node.tls else 'ws'}://{node.address.authority}{node.address.prefix}/",
            host=node.ip,
            ssl=node.tls,
            proxy=None,
            compression=None,
            max_size=16 << 20,
            open_timeout=seconds,
            ping_interval=None,
            close_timeout=0,
            create_connection=_Socket,
        )
    except InvalidStatus as error:
        raise AttemptError(str(error), status=error.response.status_code) from error
    except (OSError, WebSocketException) as error:
        raise attempt_error(error) from error
    assert isinstance(socket, _Socket)
    chat = Chat(cluster, node, socket, listener)
    tasks = [
        cluster.spawn(each)
        for each in (chat.read(), chat.ping(), chat.watch_readiness(retry.probe_interval))
    ]
    try:
        tasks.append(
            cluster.spawn(chat.stay_authenticated(*await chat.authenticate(retry.remaining)))
        )
        yield chat
    finally:
        chat.end("the connection was closed")
        for task in tasks:
            task.cancel()
