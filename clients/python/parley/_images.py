"""Uploads and downloads in pieces. The timeout counts for each piece."""

import asyncio
import base64
import contextlib
import io
import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from ._cluster import Cluster, Tries
from ._errors import Miss, ParleyError
from ._requests import request

Source = str | os.PathLike[str] | bytes | bytearray | memoryview
PIECE_SIZE = 1 << 20


class Upload:
    """The caller repeats `advance` until `is_done`, so progress is reported in its own thread."""

    def __init__(self, cluster: Cluster, file: BinaryIO, name: str, piece_size: int) -> None:
        self.id = ""
        self.done = 0
        self.total = file.seek(0, os.SEEK_END)
        self._cluster = cluster
        self._file = file
        self._name = name
        self._piece_size = piece_size

    @property
    def is_done(self) -> bool:
        return bool(self.id) and self.done == self.total

    async def advance(self) -> None:
        """Returns when more bytes are safe."""
        self.id = self.id or await self._begin()
        tries, before = Tries(self._cluster), self.done
        while self.done <= before and not self.is_done:
            piece = await asyncio.to_thread(self._read)
            made = request("image.append", self.id, piece, upload_offset=self.done)
            answer = await self._cluster.ask_once(made, tries)
            if answer and answer.status in (409, 423):
                tries.note(self._cluster.node, Miss(answer.error().detail))
                answer = None
            # Some of the piece may have arrived. Any node can say how much.
            while not answer:
                answer = await self._cluster.ask(request("image.progress", self.id), tries)
                if answer.status == 423:
                    tries.note(self._cluster.node, Miss("it cannot tell how far the upload is"))
                    self._cluster.leave(self._cluster.node)
                    answer = None
            self.done = int(answer.header("upload-offset"))

    async def _begin(self) -> str:
        name = base64.b64encode(self._name.encode(errors="replace")).decode()
        metadata = f"filename {name}" if name else None
        made = request("image.begin", upload_length=self.total, upload_metadata=metadata)
        # After a lost answer we begin another upload. The cluster removes the empty one.
        made.is_change = False
        return (await self._cluster.ask(made)).header("location").rpartition("/")[2]

    def _read(self) -> bytes:
        self._file.seek(self.done)
        if piece := self._file.read(min(self._piece_size, self.total - self.done)):
            return piece
        raise ParleyError(f"The file {self._name!r} has become shorter during its upload.")


@contextlib.contextmanager
def open_upload(
    cluster: Cluster, source: Source, name: str | None, piece_size: int
) -> Iterator[Upload]:
    if piece_size < 1:
        raise ValueError(f"piece_size must be a number of bytes, not {piece_size}.")
    if isinstance(source, bytes | bytearray | memoryview):
        yield Upload(cluster, io.BytesIO(source), name or "", piece_size)
        return
    path = Path(source)
    if not stat.S_ISREG(path.stat().st_mode):
        raise ValueError(f"{path} is not a regular file.")
    with path.open("rb", buffering=0) as file:
        yield Upload(cluster, file, name or path.name, piece_size)


async def download(cluster: Cluster, image: str) -> bytes:
    content = io.BytesIO()
    while True:
        made = request("image.get", image)
        made.headers["Range"] = f"bytes={content.tell()}-{content.tell() + PIECE_SIZE - 1}"
        answer = await cluster.ask(made)
        # An empty image has no range of bytes.
        if answer.status == 416 and not content.tell():
            return b""
        answer.check()
        # A proxy may ignore the range.
        if answer.status == 200:
            return answer.body
        content.write(answer.body)
        if content.tell() >= int(answer.header("content-range").rpartition("/")[2]):
            return content.getvalue()


async def delete(cluster: Cluster, image: str) -> None:
    answer = await cluster.ask(request("image.delete", image))
    if not answer.says(404):
        answer.check()
