"""Parses HTTP/1.1 responses (RFC 9112), from nodes and from proxies.

The parsers are generators that consume a buffer, and yield when they need more data. When the
connection ends, `EOFError` is thrown into them.
"""

import functools
import re
from collections.abc import Generator
from typing import NamedTuple

_MAX_HEAD_BYTES = 64 << 10
_HEAD_END = re.compile(rb"\n\r?\n")
_LINE_END = re.compile(rb"\r?\n")
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: |\r?$)")
_LENGTH = re.compile(r"[0-9]{1,18}")
_CHUNK_SIZE = re.compile(rb"([0-9A-Fa-f]{1,15})[ \t]*(?:;|$)")


class InvalidResponse(ConnectionError):
    """The server does not speak HTTP/1.1."""


class Response(NamedTuple):
    status: int
    #: Names are lowercase. Other responses may share the dictionary, so it must not be changed.
    headers: dict[str, str]
    body: bytes
    keeps_alive: bool


class _Head(NamedTuple):
    status: int
    headers: dict[str, str]
    keeps_alive: bool
    #: That of the body, if the head gives a valid one.
    length: int | None


def parse_whole(data: bytes) -> Response | None:
    """For the usual case that one read yields exactly one response. Otherwise it returns None."""
    text, end, body = data.partition(b"\r\n\r\n")
    if not end or len(text) > _MAX_HEAD_BYTES:
        return None
    status, headers, keeps_alive, length = _head(text)
    # An empty name comes from an empty line, with which the head has ended earlier.
    is_plain = status == 200 and "transfer-encoding" not in headers and "" not in headers
    is_whole = is_plain and length == len(body)
    return Response(status, headers, body, keeps_alive) if is_whole else None


def parse_response(buffer: bytearray, is_head: bool) -> Generator[None, None, Response]:
    status = 100
    while status < 200:
        status, headers, keeps_alive, length = _head((yield from _until(buffer, _HEAD_END)))
    if is_head or status in (204, 304):
        body = b""
    elif "transfer-encoding" in headers:
        if (encoding := headers["transfer-encoding"]).lower() != "chunked":
            raise InvalidResponse(f"the response has the transfer encoding {encoding!r}")
        body = yield from _chunks(buffer)
    elif length is not None:
        body = yield from _exactly(buffer, length)
    elif "content-length" in headers:
        raise InvalidResponse(f"the response has the length {headers['content-length']!r}")
    else:
        body, keeps_alive = (yield from _rest(buffer)), False
    return Response(status, headers, body, keeps_alive)


@functools.lru_cache(maxsize=64)
def _head(text: bytes) -> _Head:
    """Within one second, the heads of a node's responses differ in little but the length."""
    first, *lines = text.decode("latin-1").split("\n")
    if not (found := _STATUS_LINE.match(first)):
        raise InvalidResponse(f"the response is not HTTP: {first[:40]!r}")
    headers = _headers(lines)
    keeps_alive = found[1] == "1" and "close" not in headers.get("connection", "").lower()
    length = _LENGTH.fullmatch(headers.get("content-length", ""))
    return _Head(int(found[2]), headers, keeps_alive, int(length[0]) if length else None)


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
