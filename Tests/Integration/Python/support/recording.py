"""Makes the HTTP clients of a test process pass their responses to `openapi.record`."""

import weakref
from http.client import HTTPConnection, HTTPResponse
from typing import Any, NamedTuple

import openapi
import pytest

from parley._connection import Connection
from parley._http import Exchange
from parley._requests import Answer


class _Request(NamedTuple):
    port: int
    method: str
    target: str
    body: bytes = b""


def record_library(patch: pytest.MonkeyPatch) -> None:
    send, finish = Connection.send, Exchange._finish
    messages = weakref.WeakKeyDictionary[Connection, bytes]()

    def keep_and_send(self: Connection, message: bytes, is_head: bool) -> None:
        messages[self] = message
        send(self, message, is_head)

    def finish_and_record(self: Exchange) -> Answer:
        body = messages.pop(self._connection, b"").partition(b"\r\n\r\n")[2]
        sent, answer = (self.request.method, self.request.path, body), finish(self)
        exchange = openapi.Exchange(*sent, answer.status, answer.media_type, answer.body)
        openapi.record(self.node.address.port, exchange)
        return answer

    patch.setattr(Connection, "send", keep_and_send)
    patch.setattr(Exchange, "_finish", finish_and_record)


def record_http_client(patch: pytest.MonkeyPatch) -> None:
    """Records each response that is read at once. That includes those of `urllib`."""
    putrequest, endheaders = HTTPConnection.putrequest, HTTPConnection.endheaders
    getresponse, read = HTTPConnection.getresponse, HTTPResponse.read
    requests = weakref.WeakKeyDictionary[HTTPConnection | HTTPResponse, _Request]()

    def keep_target(self: HTTPConnection, method: str, url: str, *more: Any, **named: Any) -> None:
        requests[self] = _Request(self.port, method, url)
        putrequest(self, method, url, *more, **named)

    def keep_body(self: HTTPConnection, message_body: Any = None, **named: Any) -> None:
        if isinstance(message_body, bytes) and self in requests:
            requests[self] = requests[self]._replace(body=message_body)
        endheaders(self, message_body, **named)

    def pass_to_response(self: HTTPConnection) -> HTTPResponse:
        response = getresponse(self)
        if request := requests.pop(self, None):
            requests[response] = request
        return response

    def read_and_record(self: HTTPResponse, amt: int | None = None) -> bytes:
        request, body = requests.pop(self, None), read(self, amt)
        if request and amt is None:
            port, method, target, sent = request
            kind = self.headers.get("Content-Type", "")
            openapi.record(port, openapi.Exchange(method, target, sent, self.status, kind, body))
        return body

    patch.setattr(HTTPConnection, "putrequest", keep_target)
    patch.setattr(HTTPConnection, "endheaders", keep_body)
    patch.setattr(HTTPConnection, "getresponse", pass_to_response)
    patch.setattr(HTTPResponse, "read", read_and_record)
