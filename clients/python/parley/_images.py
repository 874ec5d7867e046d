"""Uploads in pieces, and the list of images. The timeout applies to each piece."""

import asyncio
import base64
import contextlib
import inspect
import os
import stat
import tempfile
import time
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from types import EllipsisType
from typing import IO, Any, Protocol

from ._arguments import check_has_run, log
from ._attempts import CLEANUP_SECONDS, Attempts
from ._calls import call
from ._cluster import Cluster
from ._errors import AttemptError, ParleyError
from ._jobs import parse_time, record
from ._pace import FIRST_SIZE, Pace
from ._requests import Answer, Parameter, Request, build_request
from ._retries import RetryState


class Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


class AsyncReadable(Protocol):
    def read(self, size: int, /) -> Awaitable[bytes]: ...


Source = str | os.PathLike[str] | bytes | bytearray | memoryview | Readable | Iterable[bytes]
AsyncSource = Source | AsyncReadable | AsyncIterable[bytes]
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


class _Pieces:
    """The bytes of an upload, from memory or from the rest of a seekable file."""

    def __init__(self, source: bytes | IO[bytes], name: str) -> None:
        self._source = source
        self._name = name
        #: The bytes that were read last, and their offset.
        self._kept, self._offset = memoryview(b""), 0
        if isinstance(source, bytes):
            self._kept, self.total = memoryview(source), len(source)
        else:
            self._start = source.tell()
            source.seek(0, os.SEEK_END)
            self.total = max(0, source.tell() - self._start)

    async def get(self, offset: int, count: int) -> memoryview:
        count = min(count, self.total - offset)
        if self._lacks(offset, count):
            await asyncio.to_thread(self._load, offset, count)
        return self._kept[offset - self._offset :][:count]

    @contextlib.asynccontextmanager
    async def reading_ahead(self, offset: int, count: int) -> AsyncIterator[None]:
        """Reads during the block, but not beyond it, when the caller's code may use the file."""
        count = min(count, self.total - offset)
        if not self._lacks(offset, count):
            yield
            return
        reading = asyncio.get_running_loop().run_in_executor(None, self._load, offset, count)
        try:
            yield
        finally:
            # `get` reads again, and reports the error.
            with contextlib.suppress(Exception):
                await reading

    def _lacks(self, offset: int, count: int) -> bool:
        return count > 0 and not 0 <= offset - self._offset <= len(self._kept) - count

    def _load(self, offset: int, count: int) -> None:
        assert not isinstance(self._source, bytes)
        known = self._kept[offset - self._offset :] if offset >= self._offset else b""
        self._source.seek(self._start + offset + len(known))
        if not (rest := self._source.read(count - len(known))):
            raise ParleyError(f"The file {self._name!r} was truncated during the upload.")
        self._kept, self._offset = memoryview(b"".join([known, rest]) if known else rest), offset


class Upload:
    """The caller calls `advance` until `is_done`, so progress is reported on its own thread."""

    def __init__(
        self,
        cluster: Cluster,
        source: bytes | IO[bytes],
        name: str,
        room: str | EllipsisType,
        user: str | None,
        piece_size: int | None,
    ) -> None:
        self.id = ""
        self.done = 0
        self._pieces = _Pieces(source, name)
        self.total = self._pieces.total
        self._cluster = cluster
        self._metadata = _metadata(name, room, user)
        self._pace = Pace(cluster.timeout, piece_size)
        #: The requests that may create the image, or complete it.
        self._attempts = Attempts(cluster.slots)
        self._creation: Request | None = None

    @property
    def is_done(self) -> bool:
        return bool(self.id) and self.done == self.total

    async def advance(self) -> None:
        """Returns when more bytes are durable."""
        before = self.done
        if not self.id:
            await self._create()
        retry = RetryState(self._cluster)
        while self.done <= before and not self.is_done:
            piece = await self._pieces.get(self.done, self._pace.size)
            request = build_request("image.append", self.id, upload_offset=self.done)
            request.is_expected = lambda it: it.is_error(409, 423)
            if self.done + len(piece) == self.total:
                self._attempts.watch(request)
            answer = await self._send(request, piece, retry)
            if answer and answer.status in (409, 423):
                retry.record(self._cluster.node, AttemptError(answer.error().detail))
                answer = None
            # Part of the piece may have arrived.
            answer = answer or await self._progress(retry)
            self.done = int(answer.header("upload-offset"))

    def end(self) -> None:
        """Called on the caller's thread. An unfinished image is deleted: nobody has its ID."""
        if self.is_done:
            self._attempts.close()
        else:
            self._cluster.clean_up(self._abandon)

    async def _abandon(self) -> None:
        def retry() -> RetryState:
            return RetryState(self._cluster, CLEANUP_SECONDS)

        async def on_answer(answer: Answer) -> None:
            if answer.status == 201:
                self.id = self.id or _image_id(answer)

        async def repeat_creation() -> None:
            # Without bytes, it completes no image unless that is empty.
            if (request := self._creation) and request.key and not self.id and self.total:
                request.exchanges = None
                await on_answer(await self._cluster.send(request, retry()))

        await self._attempts.follow(CLEANUP_SECONDS, on_answer, repeat_creation)
        if self.id:
            answer = await self._progress(retry())
            # A complete image stays: others may have seen it, and it may have a job.
            if int(answer.header("upload-offset")) < self.total:
                await self._cluster.send(build_request("image.delete", self.id), retry())

    async def _progress(self, retry: RetryState) -> Answer:
        """Any node can report the offset."""
        while True:
            answer = await self._cluster.send(build_request("image.progress", self.id), retry)
            if answer.status != 423:
                return answer
            self._fail_over(retry, "it cannot report the upload offset")

    async def _send(self, request: Request, piece: memoryview, retry: RetryState) -> Answer | None:
        """None if the response was lost, or the piece is too large for a proxy."""
        count, is_expected = len(piece), request.is_expected

        def is_too_large(answer: Answer) -> bool:
            # A node's own 413 is about the whole image.
            is_proxy = answer.status == 413 and not answer.is_from_node(request)
            return is_proxy and self._pace.can_shrink(count)

        if piece:
            request.body, request.content_type = piece, "application/offset+octet-stream"
        request.is_expected = lambda it: is_too_large(it) or bool(is_expected and is_expected(it))
        started_at = time.monotonic()
        async with self._pieces.reading_ahead(self.done + count, self._pace.size if piece else 0):
            try:
                answer = await self._cluster.send_once(request, retry)
            finally:
                # If it is sent again, it has no bytes: they may be stored, or be the cause.
                request.body, request.content_type, request.is_expected = b"", "", None
            seconds = time.monotonic() - started_at
        if not answer or is_too_large(answer):
            self._pace.on_failure(count, is_too_large=answer is not None)
            return None
        if piece and answer.status < 300:
            self._pace.on_success(count, seconds)
        return answer

    async def _create(self) -> None:
        piece = await self._pieces.get(0, self._pace.size)
        retry = RetryState(self._cluster)
        request = self._creation = build_request(
            "image.begin", upload_length=self.total, upload_metadata=self._metadata
        )
        self._attempts.watch(request)
        self._attempts.keep_key(request)
        # The response says where to continue.
        while not (answer := await self._send(request, piece, retry)):
            piece = piece[:0]
        self.id, self.done = _image_id(answer), int(answer.headers.get("upload-offset", 0))
        self._attempts.close()

    def _fail_over(self, retry: RetryState, cause: str) -> None:
        retry.record(self._cluster.node, AttemptError(cause))
        self._cluster.nodes.fail_over(self._cluster.node)


def _image_id(creation: Answer) -> str:
    return creation.header("location").rpartition("/")[2]


def _metadata(name: str, room: str | EllipsisType, user: str | None) -> str | None:
    if not isinstance(room, str | EllipsisType):
        raise TypeError(
            f"room must be the ID of a room, not {room!r}. Leave it out for an ordinary image."
        )
    encoded = name.encode(errors="replace")
    if encoded.decode() != name:
        log.warning("The name %r is not valid Unicode, and is sent as %r.", name, encoded)
    pairs = [f"filename {base64.b64encode(encoded).decode()}"] if encoded else []
    # A node refuses an empty ID. Leaving it out would make the attachment an ordinary image.
    for key, value in [("parley-room", room), ("parley-user", user)]:
        if value is not None and value is not ...:
            pairs.append(f"{key} {base64.b64encode(value.encode()).decode()}")
    return ",".join(pairs) or None


@contextlib.contextmanager
def open_upload(
    cluster: Cluster,
    source: Source,
    name: str | None,
    room: str | EllipsisType,
    user: str | None,
    piece_size: int | None,
) -> Iterator[Upload]:
    if piece_size is not None and piece_size < 1:
        raise ValueError(f"piece_size must be a number of bytes, not {piece_size}.")
    with _open(source) as file:
        upload = Upload(cluster, file, name or _name(source), room, user, piece_size)
        try:
            yield upload
        finally:
            upload.end()


@contextlib.asynccontextmanager
async def open_async_upload(
    cluster: Cluster,
    source: Any,
    name: str | None,
    room: str | EllipsisType,
    user: str | None,
    piece_size: int | None,
) -> AsyncIterator[Upload]:
    """Also accepts async streams, and keeps blocking ones off the caller's loop."""
    name = name or _name(source)
    with contextlib.ExitStack() as stack:
        if not isinstance(source, _PATH_OR_BYTES) and not _is_seekable(source):
            copy = stack.enter_context(tempfile.SpooledTemporaryFile(FIRST_SIZE))
            async for chunk in _async_chunks(source):
                copy.write(_as_bytes(chunk))
            copy.seek(0)
            source = copy
        yield stack.enter_context(open_upload(cluster, source, name, room, user, piece_size))


@contextlib.contextmanager
def _open(source: Any) -> Iterator[bytes | IO[bytes]]:
    if isinstance(source, bytes | bytearray | memoryview):
        yield bytes(source)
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
        with tempfile.SpooledTemporaryFile(FIRST_SIZE) as copy:
            for chunk in _chunks(source):
                copy.write(chunk)
            copy.seek(0)
            yield copy


def _is_seekable(source: Any) -> bool:
    is_async = inspect.iscoroutinefunction(getattr(source, "read", None))
    return not is_async and hasattr(source, "seekable") and bool(source.seekable())


def _chunks(source: Any) -> Iterator[bytes]:
    if hasattr(source, "read"):
        while chunk := _as_bytes(source.read(FIRST_SIZE)):
            yield chunk
    elif isinstance(source, Iterable):
        yield from map(_as_bytes, source)
    else:
        raise TypeError(f"Upload a path, bytes or a stream, not {type(source).__name__}.")


async def _async_chunks(source: Any) -> AsyncIterator[object]:
    # `read` comes first: iterating a stream yields lines, which may be too long.
    if inspect.iscoroutinefunction(getattr(source, "read", None)):
        while chunk := _as_bytes(await source.read(FIRST_SIZE)):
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


async def page(
    cluster: Cluster, owner: str | None, room: str | None, after: str | None
) -> tuple[list[ImageInfo], str | None]:
    # A loop that deletes the images of one user or room must not get those of everybody.
    if room is None and not isinstance(owner, str):
        raise TypeError(f'owner must be a string such as "web/ann", not {owner!r}. Or pass room.')
    if room == "":
        raise ValueError("room is empty. A room has an ID only once it has been joined.")
    return await _page(cluster, {"owner": owner, "room": room, "after": after})


async def page_of_all(cluster: Cluster, after: str | None) -> tuple[list[ImageInfo], str | None]:
    return await _page(cluster, {"after": after})


async def _page(
    cluster: Cluster, query: dict[str, Parameter]
) -> tuple[list[ImageInfo], str | None]:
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
