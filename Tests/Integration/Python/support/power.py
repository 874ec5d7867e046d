"""Nodes on file systems whose power can be cut. It needs root, loop devices and FUSE.

Nothing outlives this process, even if it is killed: the mounts are in a namespace of its own, the
loop devices detach themselves, the images have no names, and the nodes and disks end with it.
"""

import contextlib
import ctypes
import functools
import os
import random
import signal
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO

from cluster import NODES, Cluster

_EXT4 = ["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0"]
#: The command that creates each kind of file system.
FILE_SYSTEMS = {
    "ext4": [*_EXT4, "-O", "has_journal"],
    "ext4-no-journal": [*_EXT4, "-O", "^has_journal"],
    "xfs": ["mkfs.xfs", "-q"],
}
IMAGE_BYTES = 1 << 30
CLONE_NEWNS = 0x20000
BOOT_ID = "/proc/sys/kernel/random/boot_id"


def _run(*command: str | Path, files: Sequence[int] = (), max_code: int = 0) -> str:
    done = subprocess.run(command, pass_fds=files, capture_output=True, text=True)
    assert 0 <= done.returncode <= max_code, done
    return done.stdout


def _start_server(files: list[int]) -> subprocess.Popen[bytes]:
    """The server runs outside this namespace. The last process to leave that unmounts the file
    systems, so the server would wait for itself in the kernel, where no signal can end it.
    """
    namespace = _leave_mount_namespace()
    server = [sys.executable, str(Path(__file__).with_name("volatile_disk.py")), *map(str, files)]
    return subprocess.Popen(
        ["nsenter", f"--mount=/dev/fd/{namespace}", *server],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        pass_fds=[namespace, *files],
        # Ctrl-C and Ctrl-Z must not reach it.
        start_new_session=True,
    )


class Disk:
    """A file system at `path`, on a loop device whose image is served by volatile_disk.py."""

    def __init__(self, path: Path, kind: str, image: IO[bytes]) -> None:
        self.path, self._kind, self._image = path, kind, image.fileno()
        self._mounts = contextlib.ExitStack()
        path.mkdir()
        image.truncate(IMAGE_BYTES)
        _run(*FILE_SYSTEMS[kind], f"/dev/fd/{self._image}", files=[self._image])

    def power_on(self) -> None:
        if self._kind == "ext4-no-journal":
            # As at a boot. The code 1 means that errors were corrected.
            report = _run(
                "e2fsck", "-fy", f"/dev/fd/{self._image}", files=[self._image], max_code=1
            )
            with self.path.with_suffix(".fsck.log").open("a") as log:
                log.write(report)
        served = self.path.with_suffix(".img")
        served.touch()
        with open("/dev/fuse", "r+b", buffering=0) as fuse:
            options = f"fd={fuse.fileno()},rootmode=100000,user_id=0,group_id=0"
            files = [fuse.fileno(), self._image]
            _run("mount", "-ic", "-t", "fuse", "-o", options, "disk", served, files=files)
            self._mounts.callback(_run, "umount", "--lazy", "-c", served)
            self._server = _start_server(files)
        self._mounts.callback(self.disconnect)
        _run("mount", "-o", "loop", served, self.path)
        self._mounts.callback(_run, "umount", "--lazy", "-c", self.path)

    def send(self, command: str) -> None:
        assert self._server.stdin
        self._server.stdin.write(f"{command}\n".encode())
        self._server.stdin.flush()

    def await_confirmation(self) -> None:
        assert self._server.stdout and self._server.stdout.readline(), "the disk has exited"

    def disconnect(self) -> None:
        """Makes all I/O fail, including that which waits since a cut."""
        if self._server.returncode is None:
            self._server.communicate()

    def unmount(self) -> None:
        self._mounts.close()


class PoweredCluster(Cluster):
    """Each node's data directory is `data` on its disk."""

    def __init__(self, directory: Path, disks: dict[int, Disk], **settings: str) -> None:
        super().__init__(directory, **settings)
        self.disks = disks
        self.launcher = ["setpriv", "--pdeathsig", "KILL"]

    def data(self, node: int) -> Path:
        return self.disks[node].path / "data"

    def settings_of(self, node: int) -> dict[str, str]:
        return {**self.settings, "DATA_DIR": str(self.data(node))}

    def cut_power(self, nodes: Sequence[int], loss: float, chance: random.Random) -> None:
        """`loss` is the probability that an unflushed sector is lost.

        The disks hang until the nodes are killed, so that no node can react to an error.
        """
        disks = [self.disks[node] for node in nodes]
        try:
            for disk in disks:
                disk.send(f"cut {loss} {chance.random()}")
            for disk in disks:
                disk.await_confirmation()
            for node in nodes:
                os.kill(self.pid(node), signal.SIGKILL)
        finally:
            # A process cannot exit while it waits for its disk.
            for disk in disks:
                disk.disconnect()
        for node in nodes:
            self.kill(node)
            self.disks[node].unmount()

    def restore_power(self, nodes: Sequence[int]) -> None:
        """Starts the nodes, but does not wait for them."""
        for node in nodes:
            self.disks[node].power_on()
        _change_boot_id(self.directory)
        self.start(*nodes, wait=False)


def _change_boot_id(directory: Path) -> None:
    """With the same ID, a node would conclude at its start that only its process had crashed."""
    (directory / "boot_id").write_text(f"{uuid.uuid4()}\n")


@functools.cache
def _leave_mount_namespace() -> int:
    """Moves this process to a new namespace, once. Returns a descriptor of the original one."""
    original = os.open("/proc/self/ns/mnt", os.O_RDONLY)
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
        raise OSError(ctypes.get_errno(), "cannot create a mount namespace")
    _run("mount", "--make-rprivate", "/")
    return original


@contextlib.contextmanager
def powered_cluster(directory: Path, kind: str, **settings: str) -> Iterator[PoweredCluster]:
    _leave_mount_namespace()
    with contextlib.ExitStack() as stack:
        _change_boot_id(directory)
        _run("mount", "--bind", directory / "boot_id", BOOT_ID)
        stack.callback(_run, "umount", BOOT_ID)
        disks = {}
        for node in NODES:
            image = stack.enter_context(tempfile.TemporaryFile(dir=directory))
            disks[node] = Disk(directory / f"disk{node}", kind, image)
            stack.callback(disks[node].unmount)
            disks[node].power_on()
        yield stack.enter_context(PoweredCluster(directory, disks, **settings))
