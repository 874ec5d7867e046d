"""Downloads in ranges, each of which any node can serve. The timeout applies to each range.

Each range must have the ETag of the first. If a proxy ignores `Range`, the whole image is held in
memory.
"""

import asyncio
import contextlib
import inspect
import io
import os
import re
import secrets
import stat
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import unquote

from ._arguments import check_has_run
from ._cluster import Cluster
from ._errors import ParleyError
from ._images import File
from ._pace import Pace
from ._requests import Answer, build_request
from ._retries import RetryState


class Writable(Protocol):
    def write(self, data: bytes, /) -> object: ...


Target = str | os.PathLike[str] | Writable


@dataclass(frozen=True)
class FileInfo:
    """What `download_to` has written. A node has removed any directories from the name."""

    name: str | None
    #: The media type. A node never reports one that can run a script.
    type: str
    length: int


class Download:
    """The caller calls `advance` until `is_done`, and stores the bytes on its own thread."""

    def __init__(self, cluster: Cluster, image: str) -> None:
        self.done = 0
        self.info = FileInfo(None, "", 0)
        self.is_done = False
        self._cluster = cluster
        self._image = image
        self._pace = Pace(cluster.timeout)
        self._tag = ""

    async def advance(self) -> bytes:
        """Returns the next bytes."""
        answer = await self._fetch()
        # An empty image satisfies no range.
        if answer.status == 416 and not self.done:
            answer = await self._cluster.send(build_request("image.get", self._image))
        answer.check()
        start, length = _position(answer)
        # A proxy may weaken the tag, and `If-Match` accepts only a strong one.
        tag = answer.headers.get("etag", "").removeprefix("W/")
        if not self.done:
            self._tag, self.info = tag, _describe(answer, length)
        is_same = (tag, length) == (self._tag, self.info.length)
        end = start + len(answer.body)
        if not is_same or (length and not start <= self.done < end <= length):
            detail = f"The response does not continue the download of {self._image}."
            raise ParleyError(detail, answer.status, answer.node)
        piece = answer.body[self.done - start :]
        self.done, self.is_done = end, end == length
        return piece

    async def _fetch(self) -> Answer:
        retry = RetryState(self._cluster)
        while True:
            count, started_at = self._pace.size, time.monotonic()
            request = build_request("image.get", self._image, if_match=self._tag or None)
            request.headers["Range"] = f"bytes={self.done}-{self.done + count - 1}"
            if answer := await self._cluster.send_once(request, retry):
                self._pace.on_success(len(answer.body), time.monotonic() - started_at)
                return answer
            self._pace.on_failure(count)


def _position(answer: Answer) -> tuple[int, int]:
    """The offset of the body in the image, and the image's length."""
    # A proxy may ignore the range.
    if answer.status == 200:
        return 0, len(answer.body)
    if found := re.fullmatch(r"bytes (\d+)-\d+/(\d+)", answer.header("content-range")):
        return int(found[1]), int(found[2])
    raise ParleyError("The response has an invalid range.", answer.status, answer.node)


def _describe(answer: Answer, length: int) -> FileInfo:
    """`filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`.

    `email.message` would return `filename`, which has only ASCII.
    """
    disposition = answer.headers.get("content-disposition", "")
    found = re.search(r"""filename(?:="([^"]*)"|\*=UTF-8''([\w%.~-]*))$""", disposition)
    name = unquote(found[1] or found[2] or "") if found else ""
    return FileInfo(name or None, answer.headers.get("content-type", ""), length)


async def download(cluster: Cluster, image: str) -> File:
    transfer, content = Download(cluster, image), io.BytesIO()
    while not transfer.is_done:
        content.write(await transfer.advance())
    return File(transfer.info.name, transfer.info.type, content.getvalue())


class _Draft:
    """A hidden file beside the target, which gets the target's name only when it is complete."""

    def __init__(self, target: str | os.PathLike[str]) -> None:
        self._target = Path(os.path.realpath(target))
        self._mode = None
        with contextlib.suppress(FileNotFoundError):
            if not stat.S_ISREG(mode := Path(target).stat().st_mode):
                raise ValueError(f"{target} is not a regular file. Open it, and pass the stream.")
            self._mode = mode & 0o777
        self._path = self._target.with_name(f".parley-download-{secrets.token_hex(8)}")
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        descriptor = os.open(self._path, flags, 0o666 if self._mode is None else 0o600)
        self.file = os.fdopen(descriptor, "wb")

    def sync(self) -> None:
        """Otherwise a power cut could leave an empty file in place of the old one."""
        self.file.flush()
        os.fsync(self.file.fileno())

    def commit(self) -> None:
        self.file.close()
        if self._mode is not None:
            self._path.chmod(self._mode)
        self._path.replace(self._target)

    def close(self) -> None:
        self._path.unlink(missing_ok=True)
        with contextlib.suppress(OSError):
            self.file.close()


@contextlib.contextmanager
def open_target(target: Target) -> Iterator[Writable]:
    if not isinstance(target, str | os.PathLike):
        yield _checked(target)
        return
    with contextlib.closing(_Draft(target)) as draft:
        yield draft.file
        draft.sync()
        draft.commit()


@contextlib.asynccontextmanager
async def open_async_target(target: Target) -> AsyncIterator[Writable]:
    if not isinstance(target, str | os.PathLike):
        yield _checked(target)
        return
    with contextlib.closing(_Draft(target)) as draft:
        yield draft.file
        await asyncio.to_thread(draft.sync)
        # Not on that thread, which goes on after a cancellation.
        draft.commit()


def _checked(stream: Writable) -> Writable:
    if not hasattr(stream, "write") or isinstance(stream, io.TextIOBase):
        raise TypeError(f"Download to a path or a binary stream, not {type(stream).__name__}.")
    return stream


def write(stream: Writable, piece: bytes) -> None:
    if not isinstance(stream, io.RawIOBase):
        return check_has_run(stream.write(piece), "stream")
    # An unbuffered pipe or socket may take only a part.
    rest = memoryview(piece)
    while rest:
        if not (count := stream.write(rest)):
            raise BlockingIOError("The stream of a download must be blocking.")
        rest = rest[count:]


async def write_async(stream: Any, piece: bytes) -> None:
    """Keeps blocking files off the caller's loop, and waits for a slow reader."""
    if isinstance(stream, io.IOBase) and not inspect.iscoroutinefunction(stream.write):
        await asyncio.to_thread(write, stream, piece)
    elif inspect.isawaitable(result := stream.write(piece)):
        await result
    elif hasattr(stream, "drain"):
        await stream.drain()
