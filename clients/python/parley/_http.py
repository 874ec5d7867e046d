"""HTTP/1.1 to one node, over keep-alive connections."""

import asyncio
import math
import os
import socket
import ssl
import time
import weakref

from ._addresses import Address
from ._connection import Connection
from ._errors import AttemptError
from ._loop import new_socket
from ._requests import Answer, Request
from ._routes import VERSION

#: Well below a node's idle timeout of 75 seconds, so that it never closes a connection as we reuse
#: it.
_IDLE_SECONDS = 20
#: A node's default RATE_LIMIT, in operations per second and connection. Calls that share bulks
#: are spread over connections, as they would be without bulks, so that they stay below it.
_OPERATIONS_PER_SECOND = 1_000
_MAX_SPREAD = 32
#: The address of a removed machine or pod is silent, so a TCP handshake gets little time at first.
#: That time doubles with each timeout, for slow networks.
_MIN_CONNECT_SECONDS, _MAX_CONNECT_SECONDS = 0.5, 8.0


class IdleConnections:
    """The connection pool of one client. Any thread may call `take` and `put`.

    It has no lock, because a signal handler may make a call. The thread whose `pop` succeeds owns
    the connection.
    """

    def __init__(self) -> None:
        #: With the time at which each one expires.
        self._idle: dict[Node, dict[Connection, float]] = {}
        #: Including those in use. While there are any, the timer runs.
        self._all = weakref.WeakSet[Connection]()
        self._timer: asyncio.TimerHandle | None = None
        self._is_closed = False

    def register(self, connection: Connection) -> None:
        """Makes sure that a new connection expires, whichever thread uses it last."""
        self._all.add(connection)
        if not self._timer:
            self._expire()

    def put(self, node: "Node", connection: Connection) -> None:
        if not connection.is_reusable:
            return connection.close()
        self._idle.setdefault(node, {})[connection] = time.monotonic() + _IDLE_SECONDS
        if self._is_closed:
            self.close(node)

    def take(self, node: "Node") -> Connection | None:
        """Prefers the most recently used connection, so that the others expire."""
        idle, now = self._idle.get(node, {}), time.monotonic()
        while candidates := idle.copy():
            for connection in reversed(candidates):
                if connection.refilled_at < now + 1:
                    break
            else:
                if len(candidates) < _MAX_SPREAD:
                    return None
            if expiry := idle.pop(connection, 0.0):
                if now < expiry and connection.is_silent():
                    return connection
                connection.close()
        return None

    def close(self, node: "Node", expired_by: float = math.inf) -> None:
        idle = self._idle.get(node, {})
        for connection, expiry in idle.copy().items():
            if expiry <= expired_by and idle.pop(connection, 0.0):
                connection.close()

    def close_all(self) -> None:
        self._is_closed = True
        if self._timer:
            self._timer.cancel()
        for node in self._idle.copy():
            self.close(node)

    def _expire(self) -> None:
        for node, idle in self._idle.copy().items():
            self.close(node, time.monotonic())
            if not idle:
                del self._idle[node]
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(_IDLE_SECONDS / 4, self._expire) if self._all else None


class Exchange:
    """A request that is on its way. It owns its connection until the response has arrived."""

    __slots__ = ("_connection", "answer", "node", "request", "sent_at", "token")

    def __init__(self, node: "Node", connection: Connection, request: Request, token: str) -> None:
        self.node = node
        self.request = request
        self.token = token
        self.sent_at = time.monotonic()
        self._connection = connection
        self.answer: Answer | None = None
        try:
            if request.exchanges is not None:
                request.exchanges.append(self)
            connection.send(node.message(request, token), request.method == "HEAD")
        except BaseException:
            connection.close()
            raise
        cost = request.operation_count / _OPERATIONS_PER_SECOND
        connection.refilled_at = max(connection.refilled_at, self.sent_at) + cost

    def wait_until(self, deadline: float) -> Answer | None:
        """Blocks the thread. After None, either `wait` or `abandon` must follow."""
        return self._finish() if self._connection.wait_until(deadline) else None

    @property
    def descriptor(self) -> int | None:
        return self._connection.descriptor

    def read(self) -> bool:
        """Reads what has arrived. True once there is a response or a failure."""
        return self._connection.read()

    def take_answer(self) -> Answer | None:
        """After `read`. It leaves a failure for `wait` to raise."""
        return self._finish() if self._connection.has_response else None

    async def wait(self, done: asyncio.Future[None]) -> Answer | None:
        """None if `done` is completed first. Then another wait or `abandon` must follow."""
        if self.answer:
            return self.answer
        return self._finish() if await self._connection.wait(done) else None

    def abandon(self) -> None:
        """Closes the connection, unless the response may be needed to give back a grant."""
        request = self.request
        if request.exchanges is None or not self._connection.awaits_response:
            self.close()
        elif not self.answer and (request.waits_until or 0) > self.sent_at:
            # The node ends the wait. What it has already written can still be read.
            self._connection.stop_sending()

    async def late_answer(self) -> Answer | None:
        """After `abandon`. None if the connection fails."""
        try:
            if self.answer or self._connection.awaits_response:
                return await self.wait(asyncio.get_running_loop().create_future())
        except OSError:
            pass
        finally:
            self.close()
        return None

    def close(self) -> None:
        if not self.answer:
            self._connection.close()

    def _finish(self) -> Answer:
        node = self.node
        head, body = self._connection.take_response()
        answer = Answer(node.name, head.status, head.headers, head.media_type, body, self.sent_at)
        self.answer = answer
        node.idle.put(node, self._connection)
        if answer.is_from_node(self.request):
            answer.is_genuine = True
            node.last_response_at = time.monotonic()
        return answer


class Node:
    """One node, at one IP address."""

    def __init__(
        self, address: Address, tls: ssl.SSLContext | None, idle: IdleConnections, ip: str = ""
    ) -> None:
        self.address = address
        #: Empty until the host name is resolved.
        self.ip = address.host if address.is_numeric else ip
        self.tls = tls if address.is_encrypted else None
        #: 0 if it has never responded. A response from a proxy does not count.
        self.last_response_at = 0.0
        #: The /health request in flight, shared by all waiting requests.
        self.probe: asyncio.Task[bool] | None = None
        #: Likewise, the comparison with the other nodes. It is true if this one hangs.
        self.comparison: asyncio.Task[bool] | None = None
        self.refuses_bulks_until = self.refuses_receipt_lists_until = 0.0
        self._connect_seconds = _MIN_CONNECT_SECONDS
        self.idle = idle
        self.name = str(address)
        self._fields = f"Host: {address.authority}\r\nUser-Agent: parley-python/{VERSION}\r\n"

    def __str__(self) -> str:
        return self.name

    @property
    def label(self) -> str:
        """Distinguishes the nodes behind one host name."""
        return str(self) if self.ip in ("", self.address.host) else f"{self} at {self.ip}"

    def begin(self, request: Request, token: str) -> Exchange | None:
        """Writes the request if a connection is idle. Any thread may call this."""
        connection = self.idle.take(self)
        return Exchange(self, connection, request, token) if connection else None

    async def exchange(
        self, request: Request, token: str, limit: asyncio.Timeout, begun: Exchange | None = None
    ) -> Answer:
        """Sends one request, bounded by `limit`. Cancelling abandons it."""
        try:
            async with limit:
                begun = begun or self.begin(request, token)
                begun = begun or Exchange(self, await self._connect(), request, token)
                answer = await begun.wait(asyncio.get_running_loop().create_future())
                assert answer
                return answer
        except BaseException as error:
            if begun:
                begun.abandon()
            if isinstance(error, OSError):
                raise attempt_error(error, in_doubt=begun is not None) from error
            raise

    async def _connect(self) -> Connection:
        connection = await Connection.open(await self.open_socket(), self.tls, self.address.host)
        self.idle.register(connection)
        return connection

    async def open_socket(self) -> socket.socket:
        """Returns a connected, non-blocking socket."""
        loop, seconds = asyncio.get_running_loop(), self._connect_seconds
        started_at = loop.time()
        opened = new_socket(socket.AF_INET6 if ":" in self.ip else socket.AF_INET)
        try:
            opened.setblocking(False)
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            try:
                async with asyncio.timeout(min(seconds, _MAX_CONNECT_SECONDS)):
                    await loop.sock_connect(opened, (self.ip, self.address.port))
            except TimeoutError:
                # This process may have been too busy to notice the success.
                if not _is_connected(opened):
                    self._connect_seconds = 2 * seconds
                    raise
        except BaseException:
            opened.close()
            raise
        self._connect_seconds = max(_MIN_CONNECT_SECONDS, 4 * (loop.time() - started_at))
        return opened

    def message(self, request: Request, token: str) -> bytes:
        """Nothing here can contain a line break: `build_request` and `clean_token` see to that."""
        body = request.content()
        head = f"{request.method} {self.address.prefix}{request.target} HTTP/1.1\r\n{self._fields}"
        if token:
            head += f"Authorization: Bearer {token}\r\n"
        if body or request.method not in ("GET", "HEAD"):
            head += f"Content-Length: {len(body)}\r\n"
        if request.content_type:
            head += f"Content-Type: {request.content_type}\r\n"
        if request.accept:
            head += f"Accept: {request.accept}\r\n"
        if key := request.key:
            is_attempt = request.retry == "attempt"
            head += "Parley-Attempt: " if is_attempt else "Idempotency-Key: parley-call/"
            head += f"{key}\r\n"
        for name, value in request.headers.items():
            head += f"{name}: {value}\r\n"
        return f"{head}\r\n".encode() + body


def _is_connected(opened: socket.socket) -> bool:
    try:
        return bool(opened.getpeername())
    except OSError:
        return False


def attempt_error(error: Exception, in_doubt: bool = False) -> AttemptError:
    """Converts a connection error to an `AttemptError` with a short cause."""
    match error:
        case ssl.SSLCertVerificationError():
            return AttemptError(
                f"its certificate is refused: {error.verify_message}", is_permanent=True
            )
        case TimeoutError():
            cause = "timed out"
        case socket.gaierror():
            cause = f"name resolution failed: {error.strerror}"
        case OSError(errno=int(number)) if not isinstance(error, ssl.SSLError):
            cause = os.strerror(number)
        case _:
            cause = str(error) or type(error).__name__
    return AttemptError(cause, in_doubt=in_doubt)
