"""HTTP/1.1 to one node, over keep-alive connections."""

import asyncio
import os
import socket
import ssl
import time
from collections.abc import Generator
from typing import cast

from ._addresses import Address
from ._errors import AttemptError
from ._requests import Answer, Request
from ._responses import InvalidResponse, Response, parse_response
from ._routes import VERSION

#: Well below a node's idle timeout of 75 seconds, so that it never closes a connection as we reuse
#: it.
_IDLE_SECONDS = 20
#: A node's default RATE_LIMIT, in operations per second and connection. Calls that share bulks
#: are spread over connections, as they would be without bulks, so that they stay below it.
_OPERATIONS_PER_SECOND = 1_000
_MAX_SPREAD = 32
#: All connections read into this buffer, because one thread serves them.
_READ_BUFFER = memoryview(bytearray(1 << 18))


class _Connection(asyncio.BufferedProtocol):
    _transport: asyncio.Transport

    def __init__(self) -> None:
        #: When the node will have refilled this connection's rate limit.
        self.refilled_at = 0.0
        self._received = bytearray()
        self._pending: tuple[Generator[None, None, Response], asyncio.Future[Response]] | None = (
            None
        )
        self._is_closed = False

    @property
    def is_usable(self) -> bool:
        return not self._is_closed and not self._transport.is_closing()

    def exchange(self, message: bytes, is_head: bool) -> asyncio.Future[Response]:
        response: asyncio.Future[Response] = asyncio.get_running_loop().create_future()
        self._pending = (parse_response(self._received, is_head), response)
        # Do not wait for the body to be sent: the node may refuse the request before reading it.
        self._transport.write(message)
        return response

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        return _READ_BUFFER

    def buffer_updated(self, nbytes: int) -> None:
        self._received += _READ_BUFFER[:nbytes]
        self._parse(None)

    def eof_received(self) -> None:
        self._parse(EOFError())

    def connection_lost(self, error: Exception | None) -> None:
        self._is_closed = True
        self._parse(error or EOFError())

    def _parse(self, end: Exception | None) -> None:
        if not self._pending or self._pending[1].done():
            return self.close()
        parser, response = self._pending
        try:
            return parser.throw(end) if end else next(parser)
        except StopIteration as parsed:
            response.set_result(parsed.value)
            is_reusable = parsed.value.keeps_alive and not self._received and self.is_usable
            # After an early refusal, the node has not read the whole request.
            if not is_reusable or self._transport.get_write_buffer_size():
                self.close()
        except EOFError:
            response.set_exception(InvalidResponse("the connection closed before the response"))
        except Exception as error:
            response.set_exception(error)
        self._pending = None


class IdleConnections:
    """The connection pool of one client."""

    def __init__(self) -> None:
        self._idle: dict[Node, dict[_Connection, asyncio.TimerHandle]] = {}

    def put(self, node: "Node", connection: _Connection) -> None:
        if not connection.is_usable:
            return connection.close()
        timer = asyncio.get_running_loop().call_later(_IDLE_SECONDS, self._expire, node, connection)
        self._idle.setdefault(node, {})[connection] = timer

    def take(self, node: "Node") -> _Connection | None:
        """Prefers the most recently used connection, so that the others expire."""
        while idle := self._idle.get(node):
            soon = time.monotonic() + 1
            connection = next((each for each in reversed(idle) if each.refilled_at < soon), None)
            if not connection and len(idle) < _MAX_SPREAD:
                return None
            connection = connection or next(iter(idle))
            idle.pop(connection).cancel()
            if connection.is_usable:
                return connection
            connection.close()
        return None

    def close(self, node: "Node") -> None:
        for connection, timer in self._idle.pop(node, {}).items():
            timer.cancel()
            connection.close()

    def close_all(self) -> None:
        for node in list(self._idle):
            self.close(node)

    def _expire(self, node: "Node", connection: _Connection) -> None:
        del self._idle[node][connection]
        connection.close()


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
        self.refuses_bulks_until = 0.0
        self._idle = idle
        self._name = str(address)
        self._fields = f"Host: {address.authority}\r\nUser-Agent: parley-python/{VERSION}\r\n"

    def __str__(self) -> str:
        return self._name

    @property
    def label(self) -> str:
        """Distinguishes the nodes behind one host name."""
        return str(self) if self.ip in ("", self.address.host) else f"{self} at {self.ip}"

    async def exchange(self, request: Request, token: str, limit: asyncio.Timeout) -> Answer:
        """Sends one request, bounded by `limit`. Cancelling closes the connection."""
        connection = None
        try:
            async with limit:
                connection = self._idle.take(self) or await self._connect()
                message, sent_at = self._message(request, token), time.monotonic()
                cost = request.operation_count / _OPERATIONS_PER_SECOND
                connection.refilled_at = max(connection.refilled_at, sent_at) + cost
                response = await connection.exchange(message, request.method == "HEAD")
        except BaseException as error:
            if connection:
                connection.close()
            if isinstance(error, OSError):
                raise attempt_error(error, in_doubt=connection is not None) from error
            raise
        self._idle.put(self, connection)
        status, headers, body, _ = response
        media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
        answer = Answer(self._name, status, headers, media_type, body, sent_at)
        if answer.is_from_node(request):
            self.last_response_at = time.monotonic()
        return answer

    async def _connect(self) -> _Connection:
        name = self.address.host if self.tls else None
        _, connection = await asyncio.get_running_loop().create_connection(
            _Connection, self.ip, self.address.port, ssl=self.tls, server_hostname=name
        )
        if not connection.is_usable:
            connection.close()
            raise InvalidResponse("the connection closed before the request")
        return connection

    def _message(self, request: Request, token: str) -> bytes:
        """Nothing here can contain a line break: `build_request` and `clean_token` see to that."""
        body = request.content()
        head = f"{request.method} {self.address.prefix}{request.target} HTTP/1.1\r\n{self._fields}"
        if token:
            head += f"Authorization: Bearer {token}\r\n"
        if body or request.method not in ("GET", "HEAD"):
            head += f"Content-Length: {len(body)}\r\n"
        if request.content_type:
            head += f"Content-Type: {request.content_type}\r\n"
        for name, value in request.headers.items():
            head += f"{name}: {value}\r\n"
        return f"{head}\r\n".encode() + body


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
