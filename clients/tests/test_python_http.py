"""The Python library's parser for HTTP responses."""

import pytest

from parley._json import decode
from parley._responses import InvalidResponse, Response, parse_response, parse_whole

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: Chunked\r\n\r\n"


def parse(data: bytes, step: int, is_head: bool = False) -> Response:
    """Feeds `step` bytes at a time, and then the end of the connection."""
    buffer = bytearray()
    parser = parse_response(buffer, is_head)
    try:
        for start in range(0, len(data), step):
            buffer += data[start : start + step]
            next(parser)
        parser.throw(EOFError())
    except StopIteration as parsed:
        response: Response = parsed.value
        return response
    raise AssertionError("the parser has not ended with the connection")


@pytest.mark.parametrize("step", [1, 1000])
@pytest.mark.parametrize(
    ("data", "status", "body", "keeps_alive"),
    [
        (OK + b"content-LENGTH:  2 \r\n\r\nhi", 200, b"hi", True),
        (OK + b"Content-Length: 2\r\nConnection: x, Close\r\n\r\nhi", 200, b"hi", False),
        (b"HTTP/1.0 502\nContent-Length: 0\n\n", 502, b"", False),
        (b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204\r\n\r\n", 204, b"", True),
        (b"HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n", 304, b"", True),
        (
            CHUNKED + b"1;a=b\r\nh\r\nA\r\ni\r\n\r\n56789\r\n0\r\nX: 1\r\n\r\n",
            200,
            b"hi\r\n\r\n56789",
            True,
        ),
        (OK + b"\r\nuntil the end", 200, b"until the end", False),
    ],
)
def test_a_response_is_framed(
    data: bytes, status: int, body: bytes, keeps_alive: bool, step: int
) -> None:
    head, content = parse(data, step)
    assert (head.status, content, head.keeps_alive) == (status, body, keeps_alive)


def test_a_response_to_head_has_no_body() -> None:
    head, body = parse(OK + b"Content-Length: 9\r\n\r\n", 1, is_head=True)
    assert (head.headers, body, head.keeps_alive) == ({"content-length": "9"}, b"", True)


@pytest.mark.parametrize(
    "data",
    [
        b"SSH-2.0-OpenSSH\r\n\r\n",
        OK + b"Content-Length: -1\r\n\r\n",
        OK + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nhi",
        OK + b"Transfer-Encoding: gzip\r\n\r\n",
        CHUNKED + b"x\r\n",
        CHUNKED + b"1\r\nhi\r\n0\r\n\r\n",
        pytest.param(OK + b"X: 1\r\n" * 20_000, id="endless head"),
    ],
)
def test_a_malformed_response_is_refused(data: bytes) -> None:
    with pytest.raises(InvalidResponse):
        parse(data, 10_000)


@pytest.mark.parametrize("data", [OK, OK + b"Content-Length: 3\r\n\r\nhi", CHUNKED + b"1\r\nh\r\n"])
def test_a_truncated_response_is_not_accepted(data: bytes) -> None:
    with pytest.raises(EOFError):
        parse(data, 1)


@pytest.mark.parametrize(
    ("data", "is_whole"),
    [
        (OK + b"Content-Length: 2\r\n\r\nhi", True),
        (OK + b"Content-Length: 2\r\nConnection: close\r\n\r\nhi", True),
        (b"HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nhi", True),
        (OK + b"Content-Length: 3\r\n\r\nhi", False),
        (OK + b"Content-Length: 1\r\n\r\nhi", False),
        (OK + b"Content-Length: 2\r\n", False),
        (OK + b"Content-Length: 2\n\nhi\r\n\r\nhi", False),
        (OK + b"Content-Length: 2\n\r\nhi\r\n\r\nhi", False),
        (OK + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", False),
        (b"HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\n", False),
    ],
)
def test_only_exactly_one_response_is_parsed_in_one_step(data: bytes, is_whole: bool) -> None:
    assert parse_whole(data) == (parse(data, 1) if is_whole else None)


@pytest.mark.parametrize("body", [b"", b" ", b"<html>", b'{"id":}', b"[1,", b"{}{}", b"\xff"])
def test_a_body_that_is_not_json_raises_a_value_error(body: bytes) -> None:
    with pytest.raises(ValueError):
        decode(body)
