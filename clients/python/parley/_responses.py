"""Parses HTTP/1.1 responses (RFC 9112), from nodes and from proxies.

The parsers are generators that consume a buffer, and yield when they need more data. When the
connection ends, `EOFError` is thrown into them.

A whole send takes about 100,000 instructions, of which parsing takes 5,000, or 33,000 if the head
is not in the cache. `http.client` needs 214,000 for the same response, and `h11` 397,000 for the
request and the response (counted with callgrind on Python 3.11).
"""

import functools
import re
from collections.abc import Generator
from typing import NamedTuple

_MAX_HEAD_BYTES = 64 << 10
_HEAD_END = re.compile(rb"\r?\n\r?\n")
_LINE_END = re.compile(rb"\r?\n")
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: |\r?$)")
_LENGTH = re.compile(r"[0-9]{1,18}")
_CHUNK_SIZE = re.compile(rb"([0-9A-Fa-f]{1,15})[ \t]*(?:;|$)")


class InvalidResponse(ConnectionError):
    """The server does not speak HTTP/1.1."""


class Head(NamedTuple):
    """Responses with the same head share this, so `headers` must not be changed."""

    status: int
    #: Names are lowercase.
    headers: dict[str, str]
    media_type: str
    keeps_alive: bool
    #: That of the body, if the head gives a valid one.
    length: int | None
    #: The status is 200 or 404, and `length` alone says where the response ends.
    is_plain: bool


#: With the body.
Response = tuple[Head, bytes]


def parse_whole(data: bytes) -> Response | None:
    """For the usual case that one read yields exactly one response. Otherwise it returns None."""
    if (end := data.find(b"\r\n\r\n", 0, _MAX_HEAD_BYTES)) < 0:
        return None
    head, start = _head(data[:end]), end + 4
    return (head, data[start:]) if head.is_plain and head.length == len(data) - start else None


def parse_response(buffer: bytearray, is_head: bool) -> Generator[None, None, Response]:
    while (head := _head((yield from _until(buffer, _HEAD_END)))).status < 200:
        pass
    headers = head.headers
    if is_head or head.status in (204, 304):
        body = b""
    elif "transfer-encoding" in headers:
        if (encoding := headers["transfer-encoding"]).lower() != "chunked":
            raise InvalidResponse(f"the response has the transfer encoding {encoding!r}")
        body = yield from _chunks(buffer)
    elif head.length is not None:
        body = yield from _exactly(buffer, head.length)
    elif "content-length" in headers:
        raise InvalidResponse(f"the response has the length {headers['content-length']!r}")
    else:
        head, body = head._replace(keeps_alive=False), (yield from _rest(buffer))
    return head, body


@functools.lru_cache(maxsize=64)
def _head(text: bytes) -> Head:
    """Within one second, many heads are the same. The others still share most of their lines."""
    lines = text.decode("latin-1").split("\n")
    status, is_persistent = _status_line(lines.pop(0))
    headers = _headers(lines)
    media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
    keeps_alive = is_persistent and "close" not in headers.get("connection", "").lower()
    length = _LENGTH.fullmatch(headers.get("content-length", ""))
    # An empty name comes from an empty line, with which the head has ended earlier.
    is_plain = status in (200, 404) and "transfer-encoding" not in headers and "" not in headers
    return Head(status, headers, media_type, keeps_alive, length and int(length[0]), is_plain)


@functools.lru_cache(maxsize=16)
def _status_line(line: str) -> tuple[int, bool]:
    """The status, and whether this version of HTTP keeps a connection open."""
    if not (found := _STATUS_LINE.match(line)):
        raise InvalidResponse(f"the response is not HTTP: {line[:40]!r}")
    return int(found[2]), found[1] == "1"


def _headers(lines: list[str]) -> dict[str, str]:
    headers: dict[str, str] = {}
    for name, value in map(_field, lines):
        if name in headers and headers[name] != value:
            value = f"{headers[name]}, {value}"
        headers[name] = value
    return headers


@functools.lru_cache(maxsize=64)
def _field(line: str) -> tuple[str, str]:
    name, _, value = line.partition(":")
    return name.lower().rstrip("\r"), value.strip(" \t\r")


def _until(buffer: bytearray, end: re.Pattern[bytes]) -> Generator[None, None, bytes]:
    while not (found := end.search(buffer)):
        if len(buffer) > _MAX_HEAD_BYTES:
            raise InvalidResponse("the response has a head of more than 64 KiB")
        yield
    text = bytes(buffer[: found.start()])
    del buffer[: found.end()]
    return text


def _exactly(buffer: bytearray, count: int) -> Generator[None, None, bytes]:
    while len(buffer) < count:
        yield
    data = bytes(buffer if len(buffer) == count else buffer[:count])
    del buffer[:count]
    return data


def _chunks(buffer: bytearray) -> Generator[None, None, bytes]:
    chunks: list[bytes] = []
    while True:
        if not (found := _CHUNK_SIZE.match((yield from _until(buffer, _LINE_END)))):
            raise InvalidResponse("the response has an invalid chunk size")
        if not (size := int(found[1], 16)):
            break
        chunks.append((yield from _exactly(buffer, size)))
        if (yield from _until(buffer, _LINE_END)):
            raise InvalidResponse("the response has a chunk that exceeds its size")
    # Trailer fields.
    while (yield from _until(buffer, _LINE_END)):
        pass
    return b"".join(chunks)


def _rest(buffer: bytearray) -> Generator[None, None, bytes]:
    try:
        while True:
            yield
    except EOFError:
        return bytes(buffer)
