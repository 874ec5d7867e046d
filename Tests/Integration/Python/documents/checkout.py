"""A temporary checkout with the nodes of `make up`, and a shell in it for documented commands."""

import contextlib
import itertools
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Self

from cluster import NODES, PROGRAMS, ROOT, until
from ports import DEFAULT_PORTS, free_offset

#: A command finds no other programs, so a new `sudo`, `docker` or `ssh` fails instead of running.
TOOLS = """bash cat chmod cp cut date df env grep head hostname ls mkdir mv node npm openssl rm
    script sed seq sh sleep sort tail tee touch tr wc"""
#: The targets of `make` that need no compiler once the programs are there.
TARGETS = "up|down|status|logs|sim|replay|*=*"
TIMEOUT = 180


class Checkout:
    """Has the files that a reader has, and the tests' programs in .build/release."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._offset = free_offset(DEFAULT_PORTS)
        ignored = shutil.ignore_patterns("build", "__pycache__", "*.egg-info")
        for name in ["scripts", "examples", "clients/python", "clients/javascript"]:
            shutil.copytree(ROOT / name, directory / name, ignore=ignored)
        for name in ["Makefile", "VERSION", "package.json"]:
            shutil.copy(ROOT / name, directory)
        for name in [".build", "bin", "built", "home/.config", "root/tmp", "root/backups"]:
            (directory / name).mkdir(parents=True)
        (directory / ".build/release").symlink_to(PROGRAMS)
        for name in [".config/pip", ".pip", ".npmrc"]:
            (directory / "home" / name).symlink_to(Path.home() / name)
        self._install_programs()
        inherited = {name: value for name, value in os.environ.items() if "PARLEY" not in name}
        self.environment = inherited | {
            "PATH": str(directory / "bin"),
            "HOME": str(directory / "home"),
            "PROGRAMS": str(PROGRAMS),
            "PORT_OFFSET": str(self._offset),
            "PARLEY_HTTP_NODES": self.localize("localhost:8001,localhost:8002,localhost:8003"),
            "PARLEY_NODES": self.localize("localhost:8081,localhost:8082,localhost:8083"),
            "DRAIN_TIME": "0",
            "PYTHONUNBUFFERED": "1",
            "TERM": "xterm",
        }
        self._pids: list[str] = []

    def _install_programs(self) -> None:
        folder = self.directory / "bin"
        for name in TOOLS.split():
            (folder / name).symlink_to(shutil.which(name) or name)
        for program in PROGRAMS.glob("parley*"):
            (folder / program.name).symlink_to(program)
        path = shlex.quote(f"{self.directory}/built:{os.environ['PATH']}")
        # An error status fails the command. The retries simulate a reader's pauses. They come last,
        # so that a command's own --retry does not limit how long a server may take to start.
        curl = f"--fail-with-body --silent --show-error --retry {TIMEOUT} --retry-delay 1"
        wrappers = {
            "bin/curl": f'exec {shutil.which("curl")} "$@" {curl} --retry-connrefused',
            "bin/python3": f'exec {sys.executable} "$@"',
            "bin/make": f"for word; do case $word in {TARGETS}) ;; *) exit 127 ;; esac; done\n"
            f'PATH={path} exec make "$@"',
            # The scripts ask for a build, which the tests have already made.
            "built/swift": "exit 0",
        }
        for name, script in wrappers.items():
            (self.directory / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.directory / name).chmod(0o755)

    def localize(self, text: str) -> str:
        """Turns the documents' hosts, ports and paths into those of this checkout."""

        def move(found: re.Match[str]) -> str:
            # Server N has the ports that `make up` gives to node N.
            port = int(found[2]) + int(found[1] or 0)
            return f"127.0.0.1:{port + self._offset}" if port in DEFAULT_PORTS else found[0]

        text = re.sub(r"(?:localhost|127\.0\.0\.1|10\.0\.\d\.([123])):(\d{4})\b", move, text)
        text = re.sub(r"(?<= )809[12]\b", lambda port: f"{int(port[0]) + self._offset}", text)
        root = self.directory / "root"
        return re.sub(r"(?<![\w./~-])/(tmp|etc|var|backups)/", rf"{root}/\1/", text)

    def make(self, *words: str) -> None:
        done = subprocess.run(
            [self.directory / "bin/make", *words],
            cwd=self.directory,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
        )
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self) -> None:
        """Keeps the running nodes, unless a page has stopped or restarted one."""
        if self._pids and self._pids == self._running():
            return
        self.make("down")
        shutil.rmtree(self.directory / ".parley", ignore_errors=True)
        self.make("up")
        self._pids = self._running()
        # As on a server, where `parley` finds the key.
        self.environment["CLUSTER_KEY"] = (self.directory / ".parley/key").read_text().strip()

    def _running(self) -> list[str]:
        files = [self.directory / f".parley/node{node}/pid" for node in NODES]
        pids = [file.read_text().strip() for file in files if file.exists()]
        return [pid for pid in pids if Path(f"/proc/{pid}/exe").exists()]


class Shell:
    """One bash for a page, so that variables and background jobs persist."""

    def __init__(self, checkout: Checkout) -> None:
        self._checkout = checkout
        self._numbers = itertools.count()
        self._process = subprocess.Popen(
            ["bash", "-o", "pipefail"],
            cwd=checkout.directory,
            env=checkout.environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self._process:
            # A command in a terminal has a process group of its own.
            for group in {self._process.pid} | _groups_below(self._process.pid):
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(group, signal.SIGKILL)

    def run(self, command: str, ready: str = "") -> str:
        """Returns the output. With `ready`, the command stays running once its output matches."""
        command = self._checkout.localize(command)
        hosts = re.findall(r"(?:://|@)([\w.-]+)|\b(\d+\.\d+\.\d+\.\d+)\b", _code(command))
        others = {name or address for name, address in hosts} - {"127.0.0.1", "localhost"}
        assert not others, f"{command}\nwould leave this machine: {others}"

        script = self._checkout.directory / f"root/{self._process.pid}-{next(self._numbers)}.sh"
        output = script.with_suffix(".out")
        script.write_text(f"{command}\n")
        output.touch()
        assert self._process.stdin and self._process.stdout
        ending = "& echo $!" if ready else "; echo $?"
        print(f"source {script} &>{output} </dev/null {ending}", file=self._process.stdin)
        self._process.stdin.flush()

        def printed() -> str:
            return output.read_text(errors="replace")

        has_ended = select.select([self._process.stdout], [], [], TIMEOUT)[0]
        reply = self._process.stdout.readline().strip() if has_ended else "none (timed out)"
        if not ready:
            assert reply == "0", f"{command}\nexit code: {reply}\n{printed()[-3000:]}"
            return printed()
        with contextlib.suppress(TimeoutError):
            until(lambda: re.search(ready, printed()) or not Path(f"/proc/{reply}").exists(), ready)
        assert re.search(ready, printed()), f"{command}\ndid not print {ready}\n{printed()[-3000:]}"
        return printed()


def _groups_below(root: int) -> set[int]:
    """The process groups of all descendants of a process."""
    table = subprocess.check_output(["ps", "-e", "-o", "pid=,ppid=,pgid="], text=True)
    rows = [[int(number) for number in line.split()] for line in table.splitlines()]
    groups: set[int] = set()
    parents = {root}
    while children := [row for row in rows if row[1] in parents]:
        groups |= {group for _, _, group in children}
        parents = {pid for pid, _, _ in children}
    return groups


def _code(command: str) -> str:
    return re.sub(r"\s#.*", "", command)
