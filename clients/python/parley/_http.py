"""HTTP/1.1 to one node, over keep-alive connections."""

import asyncio
import os
import socket
import ssl
import time

import h11

from ._addresses import Address
from ._errors import AttemptError
from ._requests import Answer, Request
from ._routes import VERSION

#: Well below a node's idle timeout of 75 seconds, so that it never closes a connection as we reuse
#: it.
_IDLE_SECONDS = 20


class _Connection:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._parser = h11.Connection(h11.CLIENT)

    @property
    def is_usable(self) -> bool:
        is_closed = self._reader.at_eof() or self._writer.is_closing()
        return self._parser.our_state is h11.IDLE and not is_closed

    async def exchange(self, head: h11.Request, body: bytes) -> tuple[h11.Response, bytes]:
        # Do not wait for the body to be sent: the node may refuse the request before reading it.
        events = (head, h11.Data(body), h11.EndOfMessage())
        self._writer.write(b"".join(self._parser.send(event) or b"" for event in events))
        while not isinstance(response := await self._next_event(), h11.Response):
            pass
        parts = []
        while isinstance(event := await self._next_event(), h11.Data):
            parts.append(event.data)
        if self._parser.our_state is h11.DONE and self._parser.their_state is h11.DONE:
            self._parser.start_next_cycle()
        return response, b"".join(parts)

    async def _next_event(self) -> object:
        while (event := self._parser.next_event()) is h11.NEED_DATA:
            data = await self._reader.read(1 << 18)
            if not data and self._parser.their_state is h11.SEND_RESPONSE:
                raise ConnectionError("the connection closed before the response")
            self._parser.receive_data(data)
        return event

    def close(self) -> None:
        self._writer.transport.abort()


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
        while self._idle.get(node):
            connection, timer = self._idle[node].popitem()
            timer.cancel()
            if connection.is_usable:
                return connection
            connection.close()
        return None

    def close(self, node: "Node") -> None:
        while connection := self.take(node):
            connection.close()
        self._idle.pop(node, None)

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
        self._idle = idle

    def __str__(self) -> str:
        return str(self.address)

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
                sent_at = time.monotonic()
                response, body = await connection.exchange(self._head(request, token), request.body)
        except BaseException as error:
            if connection:
                connection.close()
            if isinstance(error, OSError | h11.RemoteProtocolError):
                raise attempt_error(error, in_doubt=connection is not None) from error
            raise
        self._idle.put(self, connection)
        headers = {name.decode(): value.decode("latin-1") for name, value in response.headers}
        answer = Answer(str(self), response.status_code, headers, body, sent_at)
        if answer.is_from_node(request):
            self.last_response_at = time.monotonic()
        return answer

    async def _connect(self) -> _Connection:
        name = self.address.host if self.tls else None
        streams = await asyncio.open_connection(
            self.ip, self.address.port, ssl=self.tls, server_hostname=name, limit=1 << 18
        )
        return _Connection(*streams)

    def _head(self, request: Request, token: str) -> h11.Request:
        headers = {"Host": self.address.authority, "User-Agent": f"parley-python/{VERSION}"}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        if request.body or request.method not in ("GET", "HEAD"):
            headers["Content-Length"] = str(len(request.body))
        headers |= request.headers
        fields = [(name.encode(), value.encode()) for name, value in headers.items()]
        target = self.address.prefix + request.target
        return h11.Request(method=request.method, target=target, headers=fields)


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
