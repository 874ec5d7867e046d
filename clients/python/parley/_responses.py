"""Parses HTTP/1.1 responses (RFC 9112), from nodes and from proxies.

The parsers are generators that consume a buffer, and yield when they need more data. When the
connection ends, `EOFError` is thrown into them.

A whole send takes about 100,000 instructions, of which parsing takes 5,000, or 41,000 if the head
is not in the cache. `http.client` needs 214,000 for the same response, and `h11` 397,000 for the
request and the response (counted with callgrind on Python 3.11).
"""

import functools
import re
from collections.abc import Generator
from dataclasses import dataclass, replace

_MAX_HEAD_BYTES = 64 << 10
_HEAD_END = re.compile(rb"\n\r?\n")
_LINE_END = re.compile(rb"\r?\n")
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: |\r?$)")
_LENGTH = re.compile(r"[0-9]{1,18}")
_CHUNK_SIZE = re.compile(rb"([0-9A-Fa-f]{1,15})[ \t]*(?:;|$)")


class InvalidResponse(ConnectionError):
    """The server does not speak HTTP/1.1."""


@dataclass(frozen=True, slots=True)
class Head:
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
    text, end, body = data.partition(b"\r\n\r\n")
    if not end or len(text) > _MAX_HEAD_BYTES:
        return None
    head = _head(text)
    return (head, body) if head.is_plain and head.length == len(body) else None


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
        head, body = replace(head, keeps_alive=False), (yield from _rest(buffer))
    return head, body


@functools.lru_cache(maxsize=64)
def _head(text: bytes) -> Head:
    """Within one second, the heads of a node's responses differ in little but the length."""
    first, *lines = text.decode("latin-1").split("\n")
    if not (found := _STATUS_LINE.match(first)):
        raise InvalidResponse(f"the response is not HTTP: {first[:40]!r}")
    status, headers = int(found[2]), _headers(lines)
    media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
    keeps_alive = found[1] == "1" and "close" not in headers.get("connection", "").lower()
    length = _LENGTH.fullmatch(headers.get("content-length", ""))
    # An empty name comes from an empty line, with which the head has ended earlier.
    is_plain = status in (200, 404) and "transfer-encoding" not in headers and "" not in headers
    return Head(status, headers, media_type, keeps_alive, length and int(length[0]), is_plain)


def _headers(lines: list[str]) -> dict[str, str]:
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.partition(":")
        name, value = name.lower().rstrip("\r"), value.strip(" \t\r")
        if headers.setdefault(name, value) != value:
            headers[name] += f", {value}"
    return headers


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
