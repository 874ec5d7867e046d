"""A disk with a volatile write cache: a FUSE file that serves as the image of a loop device.

A loop device turns each flush into an fsync of its image, so this process knows which writes are
durable. The shutdown ioctl of ext4 and XFS would not do: it keeps all that has reached the device,
such as a direct write that was never synced.

The arguments are the descriptors of /dev/fuse and of the real image. These lines are commands:

    cut LOSS SEED   stops responding, and reverts each sector of the unflushed writes with the
                    probability LOSS
    ignore-flushes  from now on, no write becomes durable

Each is confirmed by an empty line. At the end of the input the process exits, and all I/O fails.
"""

import errno
import os
import random
import select
import stat
import struct
import sys
import time

SECTOR = 512
MAX_WRITE = 1 << 20
#: The most is at stake just before a flush, so a cut waits this many seconds for the next one.
FLUSH_TIMEOUT = 0.05
#: If the trial is killed during a cut, its exit may wait for this disk before the input ends.
MAX_HANG = 20

# From <linux/fuse.h>.
GETATTR, OPEN, READ, WRITE, RELEASE, FSYNC, INIT, INTERRUPT = 3, 14, 15, 16, 18, 20, 26, 36
BIG_WRITES, MAX_PAGES, FOPEN_DIRECT_IO = 1 << 5, 1 << 22, 1
REQUEST_HEADER = struct.Struct("=IIQ24x")
RESPONSE_HEADER = struct.Struct("=IiQ")
TRANSFER = struct.Struct("=8xQI20x")
INIT_RESPONSE = struct.Struct("=II4xI4xI4xH34x")
ATTRIBUTES = struct.Struct("=16xQQ44xII20x")


class VolatileDisk:
    def __init__(self, fuse: int, image: int) -> None:
        self.fuse, self.image = fuse, image
        self.ignores_flushes = False
        #: The offset of each write since the last flush, and the bytes that it has replaced.
        self.unflushed: list[tuple[int, bytes]] = []
        self.buffer = memoryview(bytearray(MAX_WRITE + 4096))

    def run(self) -> None:
        while True:
            if sys.stdin not in select.select([sys.stdin, self.fuse], [], [])[0]:
                self.respond(*self.receive())
                continue
            match sys.stdin.readline().split():
                case ["ignore-flushes"]:
                    self.ignores_flushes = True
                    print(flush=True)
                case ["cut", loss, seed]:
                    self.serve_until_flush()
                    self.revert(float(loss), random.Random(seed))
                    print(flush=True)
                    select.select([sys.stdin], [], [], MAX_HANG)
                    return
                case _:
                    return

    def serve_until_flush(self) -> None:
        end = time.monotonic() + FLUSH_TIMEOUT
        while (left := end - time.monotonic()) > 0 and select.select([self.fuse], [], [], left)[0]:
            opcode, number, body = self.receive()
            if opcode == FSYNC:
                return
            self.respond(opcode, number, body)

    def revert(self, loss: float, chance: random.Random) -> None:
        for offset, old in reversed(self.unflushed):
            for start in range(0, len(old), SECTOR):
                if chance.random() < loss:
                    os.pwrite(self.image, old[start : start + SECTOR], offset + start)

    def receive(self) -> tuple[int, int, memoryview]:
        os.readv(self.fuse, [self.buffer])
        length, opcode, number = REQUEST_HEADER.unpack_from(self.buffer)
        return opcode, number, self.buffer[REQUEST_HEADER.size : length]

    def respond(self, opcode: int, number: int, body: memoryview) -> None:
        if opcode == INTERRUPT:
            return
        result = self.perform(opcode, body)
        error, result = (-errno.ENOSYS, b"") if result is None else (0, result)
        header = RESPONSE_HEADER.pack(RESPONSE_HEADER.size + len(result), error, number)
        os.writev(self.fuse, [header, result])

    def perform(self, opcode: int, body: memoryview) -> bytes | None:
        """The body of the response, or None if the operation is not supported."""
        if opcode == WRITE:
            offset, size = TRANSFER.unpack_from(body)
            self.unflushed.append((offset, os.pread(self.image, size, offset)))
            return struct.pack("=I4x", os.pwrite(self.image, body[TRANSFER.size :], offset))
        if opcode == FSYNC:
            if not self.ignores_flushes:
                self.unflushed.clear()
            return b""
        if opcode == READ:
            offset, size = TRANSFER.unpack_from(body)
            return os.pread(self.image, size, offset)
        if opcode == INIT:
            return INIT_RESPONSE.pack(7, 28, BIG_WRITES | MAX_PAGES, MAX_WRITE, MAX_WRITE // 4096)
        if opcode == GETATTR:
            return ATTRIBUTES.pack(1, os.fstat(self.image).st_size, stat.S_IFREG | 0o600, 1)
        if opcode == OPEN:
            return struct.pack("=8xI4x", FOPEN_DIRECT_IO)
        return b"" if opcode == RELEASE else None


if __name__ == "__main__":
    try:
        VolatileDisk(int(sys.argv[1]), int(sys.argv[2])).run()
    except OSError as error:
        # The trial was killed, and its mounts are gone.
        if error.errno not in (errno.ENODEV, errno.EPIPE):
            raise
