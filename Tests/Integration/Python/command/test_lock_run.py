"""The command of `parley lock run` runs only while its lock is held."""

import contextlib
import os
import pty
import secrets
import select
import signal
import socket
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from test_command import parley, running

from cluster import PROGRAMS, Cluster, until

pytestmark = pytest.mark.long

#: Starts a child, and a daemon that ignores SIGTERM. Prints the IDs of the four processes.
SCRIPT = """
sleep 80 >/dev/null 2>&1 &
child=$!
daemon=$(setsid sh -c 'trap "" TERM; sleep 80 >/dev/null 2>&1 & echo $!')
echo $PPID $$ $child $daemon
exec sleep 80
"""


@pytest.fixture
def name() -> str:
    return f"run-{secrets.token_hex(4)}"


@dataclass
class Run:
    parley: subprocess.Popen[str]
    guard_id: int
    #: Process file descriptors, which unlike IDs are never reused.
    guard: int
    command: int
    descendants: list[int]

    def wait_for(self, *processes: int) -> None:
        until(lambda: all(map(has_ended, processes)), "the end of the processes", 30)


def has_ended(process: int) -> bool:
    return bool(select.select([process], [], [], 0)[0])


@contextlib.contextmanager
def started(cluster: Cluster, name: str, ttl: str) -> Iterator[Run]:
    with running(cluster.nodes, "lock", "run", name, "--ttl", ttl, "sh", "-c", SCRIPT) as process:
        assert process.stdout
        ids = [int(word) for word in process.stdout.readline().split()]
        guard, command, *descendants = files = [os.pidfd_open(id) for id in ids]
        try:
            yield Run(process, ids[0], guard, command, descendants)
        finally:
            for file in files:
                with contextlib.suppress(ProcessLookupError):
                    signal.pidfd_send_signal(file, signal.SIGKILL)
                os.close(file)


def test_all_processes_end_if_parley_is_killed(cluster: Cluster, name: str) -> None:
    with started(cluster, name, "1h") as run:
        assert "parley" not in Path(f"/proc/{run.guard_id}/cmdline").read_text()
        run.parley.kill()
        run.wait_for(run.command, *run.descendants, run.guard)


def test_all_processes_end_if_the_guard_is_killed(cluster: Cluster, name: str) -> None:
    with started(cluster, name, "1h") as run:
        signal.pidfd_send_signal(run.guard, signal.SIGKILL)
        assert run.parley.wait() == 75
        assert all(map(has_ended, [run.command, *run.descendants]))


def test_the_command_ends_if_neither_parley_nor_the_guard_can_act(
    cluster: Cluster, name: str
) -> None:
    with started(cluster, name, "1h") as run:
        run.parley.send_signal(signal.SIGSTOP)
        signal.pidfd_send_signal(run.guard, signal.SIGKILL)
        run.wait_for(run.command)


def test_all_processes_end_with_the_lease_if_parley_is_suspended(
    cluster: Cluster, name: str
) -> None:
    with started(cluster, name, "6s") as run:
        run.parley.send_signal(signal.SIGSTOP)
        run.wait_for(run.command, *run.descendants)
        run.parley.send_signal(signal.SIGCONT)
        assert run.parley.wait() == 75


@pytest.mark.parametrize("options", [[], ["--owner", ""]], ids=["default", "empty owner"])
def test_the_lock_has_an_owner_and_is_only_released_on_purpose(
    cluster: Cluster, name: str, options: list[str]
) -> None:
    parley(cluster.nodes, "lock", "run", name, "--keep=1h", *options, "true")
    [owner] = cluster.call("GET", f"/lock/{name}")["owners"]
    assert owner.startswith(f"{socket.gethostname()}-")
    assert cluster.request("DELETE", f"/lock/{name}")[0] == 409
    parley(cluster.nodes, "lock", "release", name)
    assert f"Nobody holds {name}" in parley(cluster.nodes, "lock", "release", name, code=1)


def test_the_command_reads_the_terminal_and_gets_its_signals(cluster: Cluster, name: str) -> None:
    script = "trap 'exit 7' INT; read line; echo got $line; while sleep 0.1; do :; done"
    master, terminal = pty.openpty()
    with (
        open(master, "r+b", buffering=0) as screen,
        subprocess.Popen(
            ["setsid", "--ctty", PROGRAMS / "parley", "lock", "run", name, "sh", "-c", script],
            env={"PATH": os.environ["PATH"], "PARLEY_HTTP_NODES": cluster.nodes},
            stdin=terminal,
            stdout=terminal,
        ) as process,
    ):
        try:
            os.close(terminal)
            screen.write(b"it\n")
            shown = b""
            while b"got it" not in shown:
                shown += screen.read(4096)
            screen.write(b"\x03")
            assert process.wait(60) == 7
        finally:
            process.kill()
    assert cluster.call("GET", f"/lock/{name}")["status"] == "available"


def test_a_command_that_cannot_start_does_not_keep_the_lock(cluster: Cluster, name: str) -> None:
    error = parley(cluster.nodes, "lock", "run", name, "--keep=1h", "/nowhere", code=127)
    assert error == "parley: /nowhere: No such file or directory"
    assert cluster.call("GET", f"/lock/{name}")["status"] == "available"
