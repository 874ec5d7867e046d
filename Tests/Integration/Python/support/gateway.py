"""A mock reverse proxy that records requests, and answers some of them itself.

The first change of a client only fetches a position, with the status 428. Unless `shows_positions`
is set, that exchange is neither recorded nor intercepted, so a test sees one request for each call.
"""

import contextlib
import io
import json
import re
import socket
import threading
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from http.client import HTTPException, HTTPResponse, parse_headers
from typing import NamedTuple, Self
from urllib.parse import parse_qsl, urlsplit

import openapi

from cluster import served
from parley._responses import parse_response


class Key(NamedTuple):
    """A `parley-call` key, or the value of `Parley-Attempt`."""

    slot: str
    number: int
    position: int


def _key(text: str, prefix: str = "") -> Key | None:
    found = re.fullmatch(prefix + r"([0-9a-f]{16})/([1-9][0-9]*)/(0|[1-9][0-9]*)", text)
    return Key(found[1], int(found[2]), int(found[3])) if found else None


@dataclass(frozen=True)
class Request:
    method: str
    #: With the gateway's prefix.
    path: str
    query: dict[str, str]
    #: Keyed by lowercase name.
    headers: dict[str, str]
    body: bytes = b""
    #: As the node gets it. Empty for an operation of a bulk.
    message: bytes = field(default=b"", repr=False, compare=False)

    @property
    def key(self) -> Key | None:
        return _key(self.headers.get("idempotency-key", ""), "parley-call/")

    @property
    def attempt(self) -> Key | None:
        return _key(self.headers.get("parley-attempt", ""))

    @property
    def lacks_position(self) -> bool:
        keys = [each.key or each.attempt for each in self.operations]
        return any(key and not key.position for key in keys)

    @property
    def operations(self) -> list["Request"]:
        """The requests inside a bulk; for any other request, the request itself."""
        if not self.path.endswith("/bulk"):
            return [self]
        operations = []
        for each in json.loads(self.body)["operations"]:
            url = urlsplit(each["path"])
            headers = {name.lower(): value for name, value in each.get("headers", {}).items()}
            if "idempotency_key" in each:
                headers["idempotency-key"] = each["idempotency_key"]
            query, body = dict(parse_qsl(url.query, True)), json.dumps(each.get("body")).encode()
            operations.append(Request(each["method"], url.path, query, headers, body))
        return operations


def page(status: int, body: str = "", kind: str = "text/html", **headers: str) -> bytes:
    """A response from a proxy rather than from a node."""
    fields = {"Content-Type": kind, "Content-Length": len(body), "Connection": "close", **headers}
    lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    return f"HTTP/1.1 {status} Page\r\n{lines}\r\n{body}".encode()


def problem(status: int, title: str, **headers: str) -> bytes:
    """An error as a node would send it."""
    body = json.dumps({"title": title, "status": status, "detail": f"{title}."})
    return page(status, body, "application/problem+json", **headers)


def refusal(status: int, title: str, **members: object) -> bytes:
    """Like `problem`, with further members, such as `definite` or `position`."""
    body = json.dumps({"title": title, "status": status, "detail": f"{title}.", **members})
    return page(status, body, "application/problem+json")


def overtake_first_job(request: Request) -> bytes | None:
    """Answers a bulk of two jobs as a node does that has space for the second one only."""
    responses = [{"status": 503, "body": {"title": "Busy"}}, {"status": 200, "body": {"id": "0"}}]
    body = json.dumps({"responses": responses})
    return page(200, body, "application/json") if request.path == "/bulk" else None


class Gateway:
    """Listens at `url`, and forwards the requests below `prefix` to one node."""

    def __init__(
        self, node_url: str, prefix: str = "", address: tuple[str, int] = ("127.0.0.1", 0)
    ) -> None:
        self._node = ("127.0.0.1", int(node_url.rpartition(":")[2]))
        self._prefix = prefix
        self._listener = socket.create_server(address)
        self._sockets: set[socket.socket] = set()
        self.port: int = self._listener.getsockname()[1]
        self.url = f"http://{address[0]}:{self.port}{prefix}"
        self.requests: list[Request] = []
        self.accepted_connections = 0
        #: Returns the response to send in place of the node's, or None to forward the request.
        self.intercept: Callable[[Request], bytes | None] = lambda _: None
        #: Changes the bytes that the node sends.
        self.rewrite: Callable[[bytes], bytes] = lambda data: data
        #: While true, connections stay open and nothing passes, as with a paused node.
        self.is_frozen = False
        #: Also records and intercepts the requests that a node refuses for lack of a position.
        self.shows_positions = False
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        _shut_down(self._listener, *self._sockets)
        self._listener.close()

    def cut(self) -> None:
        """Closes all connections."""
        _shut_down(*self._sockets)

    @property
    def operations(self) -> list[Request]:
        """All requests, with each bulk replaced by the requests inside it."""
        return [each for request in self.requests for each in request.operations]

    def seen(self, suffix: str) -> list[Request]:
        """The requests whose path ends with `suffix`, whether they came alone or in a bulk."""
        return [request for request in self.operations if request.path.endswith(suffix)]

    def deliver(self, request: Request) -> int:
        """Sends a recorded request to the node now, and returns the status.

        After `intercept` has answered it, this is a request that was held up on its way.
        """
        return served("a late request", lambda: self._ask(request, 60))[0]

    def _ask(self, request: Request, seconds: float) -> tuple[int, bytes]:
        """The status and the body of the node's response, over a connection of its own."""
        with socket.create_connection(self._node, seconds) as node:
            # A node may refuse an upload before it has read the body.
            with contextlib.suppress(ConnectionError):
                node.sendall(request.message)
            with HTTPResponse(node, method=request.method) as response:
                response.begin()
                return response.status, response.read()

    def _position_for(self, request: Request) -> bytes | None:
        """The node's 428, if that is its response. A request without a position does nothing."""
        with contextlib.suppress(OSError, HTTPException, ValueError, KeyError, TypeError):
            if request.lacks_position and (response := self._ask(request, 5))[0] == 428:
                fields = f"Content-Type: {openapi.PROBLEM}\r\nContent-Length: {len(response[1])}"
                return f"HTTP/1.1 428 Page\r\n{fields}\r\n\r\n".encode() + response[1]
        return None

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self.accepted_connections += 1
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._sockets.add(client)
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        forwarded = deque[Request]()
        with client, client.makefile("rb") as reader, socket.socket() as node:
            with contextlib.suppress(OSError):
                node.connect(self._node)
                threading.Thread(
                    target=self._relay, args=[node, client, forwarded], daemon=True
                ).start()
                while self._forward(reader, client, node, forwarded):
                    pass
            _shut_down(client, node)
        self._sockets.discard(client)

    def _forward(
        self,
        reader: io.BufferedReader,
        client: socket.socket,
        node: socket.socket,
        forwarded: deque[Request],
    ) -> bool:
        """Handles one request. False if the connection is finished."""
        if not (line := reader.readline().decode()):
            return False
        method, target, _ = line.split()
        headers = {name.lower(): value for name, value in parse_headers(reader).items()}
        body = reader.read(int(headers.get("content-length", 0)))
        url = urlsplit(target)
        # An open node refuses host names that it does not know.
        fields = headers | {"host": "127.0.0.1"}
        lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        head = f"{method} {target.removeprefix(self._prefix)} HTTP/1.1\r\n{lines}\r\n"
        query = dict(parse_qsl(url.query, True))
        request = Request(method, url.path, query, headers, body, head.encode() + body)
        is_routed = target.startswith(f"{self._prefix}/")
        hides_position = is_routed and not self.is_frozen and not self.shows_positions
        if hides_position and (response := self._position_for(request)):
            client.sendall(response)
            return True
        self.requests.append(request)
        if self.is_frozen:
            return True
        if response := self.intercept(request) if is_routed else page(404):
            client.sendall(response)
            return False
        if "upgrade" not in headers:
            forwarded.append(request)
        node.sendall(request.message)
        while "upgrade" in headers and (data := reader.read1()):
            if not self.is_frozen:
                node.sendall(data)
        return True

    def _relay(self, node: socket.socket, client: socket.socket, forwarded: deque[Request]) -> None:
        buffer = bytearray()
        recorder = self._record(buffer, forwarded)
        with contextlib.suppress(OSError):
            while data := node.recv(65_536):
                if forwarded and self._node[1] in openapi.node_ports:
                    buffer += data
                    next(recorder)
                if not self.is_frozen:
                    client.sendall(self.rewrite(data))
        if not self.is_frozen:
            _shut_down(client)

    def _record(self, buffer: bytearray, forwarded: deque[Request]) -> Iterator[None]:
        """Records the responses as the node sent them. Yields when it needs more data."""
        while True:
            while forwarded:
                method = forwarded[0].method
                head, body = yield from parse_response(buffer, method == "HEAD")
                request, kind = forwarded.popleft(), head.headers.get("content-type", "")
                path = request.path.removeprefix(self._prefix)
                exchange = openapi.Exchange(method, path, request.body, head.status, kind, body)
                openapi.record(self._node[1], exchange)
            yield


def _shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
