"""The clients of bench_images.py: tus for Parley, S3 for Garage, and WebDAV for nginx.

They share the cores with the servers, so they neither copy nor hash the bytes of an image.
"""

import base64
import hashlib
import hmac
import itertools
import os
import selectors
import socket
import struct
import time
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple, Protocol

MIB = 1 << 20
#: What the libraries send with the POST, and with each PATCH on a fast link.
POST_BYTES, PATCH_BYTES = MIB, 8 * MIB
TIMEOUT_SECONDS = 60

_POOL = os.urandom(2 * MIB)
_pool_offsets = itertools.count()


class LoadError(Exception):
    """A server has refused a request, or has served the wrong bytes."""


class Content:
    """The bytes of an image. Each MiB is a slice of one random pool, at an offset of its own.

    So no two blocks are equal, which Garage would store once, and a long image takes no memory.
    """

    def __init__(self, length: int) -> None:
        self.length = length
        self._offsets = [next(_pool_offsets) for _ in range(0, length, MIB)]
        assert self._offsets[-1] <= MIB, "the pool has no more offsets"

    def _ranges(self, start: int, end: int) -> Iterator[tuple[int, int]]:
        """The offset in the pool, and the length, of each part of a range of the image."""
        while start < end:
            block, skipped = divmod(start, MIB)
            length = min(end - start, MIB - skipped)
            yield self._offsets[block] + skipped, length
            start += length

    def slices(self, start: int, end: int) -> list[memoryview]:
        return [memoryview(_POOL)[at : at + length] for at, length in self._ranges(start, end)]

    def matches(self, start: int, data: memoryview) -> bool:
        if start + len(data) > self.length:
            return False
        for offset, length in self._ranges(start, start + len(data)):
            # This is memcmp. Comparing memoryviews with == would unpack each byte.
            if not _POOL.startswith(data[:length], offset):
                return False
            data = data[length:]
        return True


class Response(NamedTuple):
    status: int
    head: bytes

    def field(self, name: bytes) -> bytes:
        """The value for a name in lower case; empty if the response lacks it."""
        start = self.head.lower().find(b"\r\n%b:" % name)
        if start < 0:
            return b""
        return self.head[start + len(name) + 3 : self.head.index(b"\r\n", start + 2)].strip()


def request_head(method: str, path: str, address: str, fields: str = "") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nHost: {address}\r\n{fields}\r\n".encode()


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.address, self.socket = address, socket.create_connection((host, int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # With `settimeout`, Python would poll before each call.
        for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            self.socket.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", TIMEOUT_SECONDS, 0))
        self._buffer = bytearray(256 << 10)
        self._view = memoryview(self._buffer)

    def close(self) -> None:
        self.socket.close()

    def acknowledge_at_once(self) -> None:
        """A server without TCP_NODELAY would wait 40 ms for a delayed ACK. Sending resets this."""
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)

    def read(self, start: int = 0) -> memoryview:
        """The next bytes, which are valid until the next read."""
        if not (count := self.socket.recv_into(self._view[start:])):
            raise LoadError(f"{self.address} has closed the connection")
        return self._view[start : start + count]

    def read_head(self) -> tuple[Response, memoryview]:
        """Also returns the bytes of the body that arrived with the head."""
        count = len(self.read())
        while (end := self._buffer.find(b"\r\n\r\n", 0, count)) < 0:
            count += len(self.read(count))
        head = bytes(self._view[: end + 2])
        return Response(int(head[9:12]), head), self._view[end + 4 : count]

    def call(
        self, method: str, path: str, fields: str, body: Sequence[memoryview] = ()
    ) -> tuple[Response, bytes]:
        fields += f"Content-Length: {sum(map(len, body))}\r\n"
        head = request_head(method, path, self.address, fields)
        self.socket.sendall(head, socket.MSG_MORE if body else 0)
        for part in body:
            self.socket.sendall(part)
        self.acknowledge_at_once()
        response, first = self.read_head()
        reply, length = bytes(first), int(response.field(b"content-length") or 0)
        while len(reply) < length:
            reply += self.read()
        return response, reply

    def expect(
        self, status: int, method: str, path: str, fields: str, body: Sequence[memoryview] = ()
    ) -> Response:
        response, reply = self.call(method, path, fields, body)
        if response.status != status:
            raise LoadError(f"{method} {path} got {response.status}: {reply[:300]!r}")
        return response


class Store(Protocol):
    def upload(self, connection: Connection, content: Content) -> str:
        """Returns the path of the image, once it is durable."""

    def download_request(self, address: str, path: str) -> bytes: ...


class Tus:
    """Parley. The defaults are those of the libraries; see `plain` and `for_library`."""

    _VERSION = "Tus-Resumable: 1.0.0\r\n"
    _BYTES = "Content-Type: application/offset+octet-stream\r\n"
    _METADATA = f"Upload-Metadata: filename {base64.b64encode(b'photo.jpg').decode()}\r\n"

    def __init__(self, post_bytes: int = POST_BYTES, patch_bytes: int = PATCH_BYTES) -> None:
        self.post_bytes, self.patch_bytes = post_bytes, patch_bytes

    @classmethod
    def plain(cls) -> "Tus":
        """An empty POST and a single PATCH, as most tus clients send them."""
        return cls(post_bytes=0, patch_bytes=1 << 62)

    @classmethod
    def for_library(cls, address: str) -> "Tus":
        """Like the libraries, this sends an empty POST to nodes that refuse an idempotency key."""
        tus, connection, content = cls(), Connection(address), Content(1)
        response, _ = connection.call(
            "POST", "/images", tus._post_fields(content), content.slices(0, 1)
        )
        connection.close()
        return cls(post_bytes=0) if response.status == 400 else tus

    def _post_fields(self, content: Content) -> str:
        fields = f"{self._VERSION}{self._METADATA}Upload-Length: {content.length}\r\n"
        if self.post_bytes:
            fields += f"{self._BYTES}Idempotency-Key: {uuid.uuid4()}\r\n"
        return fields

    def upload(self, connection: Connection, content: Content) -> str:
        first = content.slices(0, min(self.post_bytes, content.length))
        response = connection.expect(201, "POST", "/images", self._post_fields(content), first)
        path = response.field(b"location").decode()
        offset = int(response.field(b"upload-offset") or 0)
        while offset < content.length:
            body = content.slices(offset, min(offset + self.patch_bytes, content.length))
            fields = f"{self._VERSION}{self._BYTES}Upload-Offset: {offset}\r\n"
            response = connection.expect(204, "PATCH", path, fields, body)
            previous, offset = offset, int(response.field(b"upload-offset"))
            if offset <= previous:
                raise LoadError(f"PATCH {path} has made no progress at {previous}")
        return path

    def download_request(self, address: str, path: str) -> bytes:
        return request_head("GET", path, address)


class S3:
    """Garage, with AWS Signature Version 4. Bodies are unsigned, which spares it a SHA-256."""

    def __init__(self, key_id: str, secret: str) -> None:
        # Garage accepts a date for 24 hours, so one signing key serves the whole run.
        self._key_id, self._date = key_id, time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self._scope, self._key = (
            f"{self._date[:8]}/garage/s3/aws4_request",
            f"AWS4{secret}".encode(),
        )
        for part in self._scope.split("/"):
            self._key = hmac.digest(self._key, part.encode(), "sha256")

    def _fields(self, method: str, path: str, address: str) -> str:
        names, payload = "host;x-amz-content-sha256;x-amz-date", "UNSIGNED-PAYLOAD"
        signed = f"host:{address}\nx-amz-content-sha256:{payload}\nx-amz-date:{self._date}\n"
        digest = hashlib.sha256(f"{method}\n{path}\n\n{signed}\n{names}\n{payload}".encode())
        text = f"AWS4-HMAC-SHA256\n{self._date}\n{self._scope}\n{digest.hexdigest()}"
        signature = hmac.digest(self._key, text.encode(), "sha256").hex()
        return (
            f"X-Amz-Content-Sha256: {payload}\r\nX-Amz-Date: {self._date}\r\n"
            f"Authorization: AWS4-HMAC-SHA256 Credential={self._key_id}/{self._scope}, "
            f"SignedHeaders={names}, Signature={signature}\r\n"
        )

    def upload(self, connection: Connection, content: Content) -> str:
        path = f"/images/{uuid.uuid4()}"
        fields = self._fields("PUT", path, connection.address)
        connection.expect(200, "PUT", path, fields, content.slices(0, content.length))
        return path

    def download_request(self, address: str, path: str) -> bytes:
        return request_head("GET", path, address, self._fields("GET", path, address))


class WebDAV:
    """nginx. It never syncs, so the client syncs the file, with CPU time of its own."""

    def __init__(self, root: str) -> None:
        self._root = Path(root)

    def upload(self, connection: Connection, content: Content) -> str:
        name = str(uuid.uuid4())
        connection.expect(201, "PUT", f"/{name}", "", content.slices(0, content.length))
        with (self._root / name).open("rb", buffering=0) as file:
            os.fsync(file)
        return f"/{name}"

    def download_request(self, address: str, path: str) -> bytes:
        return request_head("GET", path, address)


class Download(NamedTuple):
    request: bytes
    content: Content


def _download_each(connection: Connection, downloads: Sequence[Download]) -> Iterator[bool]:
    """Yields whenever it has to wait for the connection."""
    for request, content in downloads:
        connection.socket.sendall(request)
        connection.acknowledge_at_once()
        yield True
        response, data = connection.read_head()
        if response.status != 200 or int(response.field(b"content-length")) != content.length:
            raise LoadError(f"a download got {response.head!r}")
        offset = 0
        while True:
            if not content.matches(offset, data):
                raise LoadError(f"a download has wrong bytes after offset {offset}")
            offset += len(data)
            if offset == content.length:
                break
            yield True
            data = connection.read()


def download_all(work: dict[Connection, list[Download]]) -> None:
    """Keeps one request in flight on each connection, and compares every byte.

    It has one thread, because threads would spend more time on the interpreter's lock than nginx
    spends on a small download.
    """
    with selectors.DefaultSelector() as selector:
        for connection, downloads in work.items():
            steps = _download_each(connection, downloads)
            if next(steps, False):
                selector.register(connection.socket, selectors.EVENT_READ, steps)
        while selector.get_map():
            if not (events := selector.select(TIMEOUT_SECONDS)):
                raise LoadError("a download has timed out")
            for key, _ in events:
                if not next(key.data, False):
                    selector.unregister(key.fileobj)
