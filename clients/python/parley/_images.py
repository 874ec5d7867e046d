"""Uploads and downloads in pieces. The timeout applies to each piece."""

import asyncio
import base64
import contextlib
import inspect
import io
import os
import re
import stat
import tempfile
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import IO, Any, Protocol
from urllib.parse import unquote

from ._arguments import check_has_run, log
from ._calls import call
from ._cluster import Cluster
from ._errors import AttemptError, ParleyError, outdated_error
from ._jobs import parse_time, record
from ._requests import Answer, Parameter, build_request
from ._retries import RetryState


class Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


class AsyncReadable(Protocol):
    def read(self, size: int, /) -> Awaitable[bytes]: ...


Source = str | os.PathLike[str] | bytes | bytearray | memoryview | Readable | Iterable[bytes]
AsyncSource = Source | AsyncReadable | AsyncIterable[bytes]
PIECE_SIZE = 1 << 20
_PATH_OR_BYTES = (str, os.PathLike, bytes, bytearray, memoryview)


@dataclass(frozen=True)
class ImageInfo:
    """An entry in the list of images."""

    id: str
    name: str
    length: int
    #: False for an unfinished upload.
    complete: bool
    #: The issuer and the user of the token that uploaded it, such as "web/ann".
    owner: str | None
    room_id: str | None
    #: When the upload began. None if an older node has stored it.
    uploaded_at: datetime | None = field(default=None, compare=False)


@dataclass(frozen=True)
class File:
    """A downloaded image. Its uploader chose the name, but a node has removed any directories."""

    name: str | None
    #: The media type. A node never reports one that can run a script.
    type: str
    content: bytes


class Upload:
    """The caller calls `advance` until `is_done`, so progress is reported on its own thread."""

    def __init__(
        self,
        cluster: Cluster,
        file: IO[bytes],
        name: str,
        room: str | None,
        user: str | None,
        piece_size: int,
    ) -> None:
        self.id = ""
        self.done = 0
        self._start = file.tell()
        file.seek(0, os.SEEK_END)
        self.total = max(0, file.tell() - self._start)
        self._cluster = cluster
        self._file = file
        self._name = name
        self._room = room
        self._user = user
        self._piece_size = piece_size

    @property
    def is_done(self) -> bool:
        return bool(self.id) and self.done == self.total

    async def advance(self) -> None:
        """Returns when more bytes are durable."""
        self.id = self.id or await self._create()
        retry, before = RetryState(self._cluster), self.done
        while self.done <= before and not self.is_done:
            piece = await asyncio.to_thread(self._read)
            request = build_request("image.append", self.id, piece, upload_offset=self.done)
            answer = await self._cluster.send_once(request, retry)
            if answer and answer.status in (409, 423):
                retry.record(self._cluster.node, AttemptError(answer.error().detail))
                answer = None
            # Part of the piece may have arrived. Any node can report the offset.
            while not answer:
                answer = await self._cluster.send(build_request("image.progress", self.id), retry)
                if answer.status == 423:
                    retry.record(
                        self._cluster.node, AttemptError("it cannot report the upload offset")
                    )
                    self._cluster.nodes.fail_over(self._cluster.node)
                    answer = None
            self.done = int(answer.header("upload-offset"))

    async def _create(self) -> str:
        encoded = self._name.encode(errors="replace")
        if encoded.decode() != self._name:
            log.warning("The name %r is not valid Unicode, and is sent as %r.", self._name, encoded)
        pairs = [f"filename {base64.b64encode(encoded).decode()}"] if encoded else []
        # A node refuses an empty ID. Leaving it out would make the attachment an ordinary image.
        for key, value in [("parley-room", self._room), ("parley-user", self._user)]:
            if value is not None:
                pairs.append(f"{key} {base64.b64encode(value.encode()).decode()}")
        metadata = ",".join(pairs) or None
        request = build_request("image.begin", upload_length=self.total, upload_metadata=metadata)
        # After a lost response, start another upload. The cluster removes the empty one.
        request.is_mutation = False
        answer = await self._cluster.send(request)
        image = answer.header("location").rpartition("/")[2]
        # An older node makes the caller the owner, so erasing the user would miss the image.
        if self._user is not None and "parley-owner" not in answer.headers:
            with contextlib.suppress(ParleyError):
                await delete(self._cluster, image)
            raise outdated_error("uploads for a user", answer.node)
        return image

    def _read(self) -> bytes:
        self._file.seek(self._start + self.done)
        if piece := self._file.read(min(self._piece_size, self.total - self.done)):
            return piece
        raise ParleyError(f"The file {self._name!r} was truncated during the upload.")


@contextlib.contextmanager
def open_upload(
    cluster: Cluster,
    source: Source,
    name: str | None,
    room: str | None,
    user: str | None,
    piece_size: int,
) -> Iterator[Upload]:
    if piece_size < 1:
        raise ValueError(f"piece_size must be a number of bytes, not {piece_size}.")
    with _open(source) as file:
        yield Upload(cluster, file, name or _name(source), room, user, piece_size)


@contextlib.asynccontextmanager
async def open_async_upload(
    cluster: Cluster,
    source: Any,
    name: str | None,
    room: str | None,
    user: str | None,
    piece_size: int,
) -> AsyncIterator[Upload]:
    """Also accepts async streams, and keeps blocking ones off the caller's loop."""
    name = name or _name(source)
    with contextlib.ExitStack() as stack:
        if not isinstance(source, _PATH_OR_BYTES) and not _is_seekable(source):
            copy = stack.enter_context(tempfile.SpooledTemporaryFile(PIECE_SIZE))
            async for chunk in _async_chunks(source):
                copy.write(_as_bytes(chunk))
            copy.seek(0)
            source = copy
        yield stack.enter_context(open_upload(cluster, source, name, room, user, piece_size))


@contextlib.contextmanager
def _open(source: Any) -> Iterator[IO[bytes]]:
    if isinstance(source, bytes | bytearray | memoryview):
        yield io.BytesIO(source)
    elif isinstance(source, str | os.PathLike):
        path = Path(source)
        if not stat.S_ISREG(path.stat().st_mode):
            raise ValueError(f"{path} is not a regular file. Open it, and upload the stream.")
        with path.open("rb", buffering=0) as file:
            yield file
    elif _is_seekable(source):
        _as_bytes(source.read(0))
        yield source
    else:
        # A node wants the length first, and a retry needs the bytes again.
        with tempfile.SpooledTemporaryFile(PIECE_SIZE) as copy:
            for chunk in _chunks(source):
                copy.write(chunk)
            copy.seek(0)
            yield copy


def _is_seekable(source: Any) -> bool:
    is_async = inspect.iscoroutinefunction(getattr(source, "read", None))
    return not is_async and hasattr(source, "seekable") and bool(source.seekable())


def _chunks(source: Any) -> Iterator[bytes]:
    if hasattr(source, "read"):
        while chunk := _as_bytes(source.read(PIECE_SIZE)):
            yield chunk
    elif isinstance(source, Iterable):
        yield from map(_as_bytes, source)
    else:
        raise TypeError(f"Upload a path, bytes or a stream, not {type(source).__name__}.")


async def _async_chunks(source: Any) -> AsyncIterator[object]:
    # `read` comes first: iterating a stream yields lines, which may be too long.
    if inspect.iscoroutinefunction(getattr(source, "read", None)):
        while chunk := _as_bytes(await source.read(PIECE_SIZE)):
            yield chunk
    elif isinstance(source, AsyncIterable):
        async for item in source:
            yield item
    else:
        chunks = _chunks(source)
        while (found := await asyncio.to_thread(next, chunks, None)) is not None:
            yield found


def _as_bytes(chunk: object) -> bytes:
    if not isinstance(chunk, bytes | bytearray | memoryview):
        check_has_run(chunk, "stream")
        raise TypeError(f"A stream must yield bytes, not {type(chunk).__name__}.")
    return bytes(chunk)


def _name(source: object) -> str:
    path = source if isinstance(source, str | os.PathLike) else getattr(source, "name", None)
    return Path(path).name if isinstance(path, str | os.PathLike) else ""


async def download(cluster: Cluster, image: str) -> File:
    content = io.BytesIO()
    while True:
        request = build_request("image.get", image)
        request.headers["Range"] = f"bytes={content.tell()}-{content.tell() + PIECE_SIZE - 1}"
        answer = await cluster.send(request)
        # An empty image satisfies no range.
        if answer.status == 416 and not content.tell():
            answer = await cluster.send(build_request("image.get", image))
        answer.check()
        # A proxy may ignore the range.
        if answer.status == 200:
            return _file(answer, answer.body)
        content.write(answer.body)
        if content.tell() >= int(answer.header("content-range").rpartition("/")[2]):
            return _file(answer, content.getvalue())


def _file(answer: Answer, content: bytes) -> File:
    """`filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`."""
    disposition = answer.headers.get("content-disposition", "")
    found = re.search(r"""filename(?:="([^"]*)"|\*=UTF-8''([\w%.~-]*))$""", disposition)
    name = unquote(found[1] or found[2] or "") if found else ""
    return File(name or None, answer.headers.get("content-type", ""), content)


async def page(
    cluster: Cluster, owner: str | None, room: str | None, after: str | None
) -> tuple[list[ImageInfo], str | None]:
    # A loop that deletes the images of one user or room must not get those of everybody.
    if room is None and not isinstance(owner, str):
        raise TypeError(f'owner must be a string such as "web/ann", not {owner!r}. Or pass room.')
    if room == "":
        raise ValueError("room is empty. A room has an ID only once it has been joined.")
    query: dict[str, Parameter] = {"owner": owner, "room": room, "after": after}
    answer = await call(cluster, "image.list", None, None, query)
    images = [
        record(ImageInfo, it, uploaded_at=parse_time(it.get("uploaded_at")))
        for it in answer["images"]
    ]
    return images, answer["next"]


async def delete(cluster: Cluster, image: str) -> None:
    answer = await cluster.send(build_request("image.delete", image))
    if not answer.is_error(404):
        answer.check()
