"""`make up`, and the dependencies of the systemd unit."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import NODES, PROGRAMS, ROOT, until
from ports import DEFAULT_PORTS, free_offset


class Checkout:
    """A copy of the scripts, whose nodes have their own directory and ports."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        shutil.copytree(ROOT / "scripts", directory / "scripts")
        for name in ["Makefile", "VERSION"]:
            shutil.copy(ROOT / name, directory)
        self.offset = free_offset(DEFAULT_PORTS)
        self.variables = {
            "PATH": os.environ["PATH"],
            "HOME": str(directory),
            "PROGRAMS": str(PROGRAMS),
            "PORT_OFFSET": str(self.offset),
        }

    def shell(self, script: str, code: int = 0) -> str:
        done = subprocess.run(
            ["bash", "-euc", script],
            cwd=self.directory,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=180,
        )
        assert done.returncode == code, done.stdout
        return done.stdout

    def status_without_token(self, node: int) -> int:
        url = f"http://127.0.0.1:{8_000 + self.offset + node}/cache/item:123"
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30):
                return 200
        except urllib.error.HTTPError as error:
            return error.code

    def kill(self, node: int) -> None:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((self.directory / f".parley/node{node}/pid").read_text()), signal.SIGKILL)


@pytest.fixture
def checkout(tmp_path: Path) -> Iterator[Checkout]:
    copy = Checkout(tmp_path)
    yield copy
    copy.shell("make down DOWN_SECONDS=0")


def test_make_up_starts_a_closed_cluster_that_stays_closed(checkout: Checkout) -> None:
    assert "open, watch or closed" in checkout.shell("make up ACCESS=yes", code=2)
    hints = checkout.shell("make up ACCESS=closed")
    assert [checkout.status_without_token(node) for node in NODES] == [401] * 3
    assert checkout.shell("make status").count("true") == 3

    token, nodes, chat, _, curl = re.findall(r"^    (export .*|.* chat .*|curl .*)", hints, re.M)
    assert "Item 456" in checkout.shell(f"{nodes}\n$PROGRAMS/parley cache get item:456")
    assert "ann: hello" in checkout.shell(f"echo hello | {chat}")
    assert "Item 123" in checkout.shell(f"{token}\n{curl}")

    checkout.kill(2)
    until(lambda: "not running" in checkout.shell("make status"), "node 2 to end")
    assert "runs with ACCESS=closed" in checkout.shell("make up ACCESS=open", code=2)
    checkout.shell("make up")
    assert checkout.status_without_token(2) == 401

    checkout.shell("make down up ACCESS=open DOWN_SECONDS=0")
    assert checkout.status_without_token(2) == 200


@pytest.mark.long
def test_make_up_overrides_the_limits_of_an_older_cluster_only(checkout: Checkout) -> None:
    def limits(variables: str = "") -> list[str]:
        checkout.shell(f"make down up DOWN_SECONDS=0 {variables}")
        environment = checkout.shell(r"tr '\0' '\n' </proc/$(<.parley/node1/pid)/environ")
        return sorted(re.findall(r"^(?:HISTORY_\w+|ROOM_LIMIT)=.*", environment, re.M))

    assert limits() == []
    # The clusters of release 1.3.0 have this file.
    (checkout.directory / ".parley/unlimited").touch()
    assert limits("ROOM_LIMIT=7") == ["HISTORY_BYTES=0", "HISTORY_COUNT=0", "ROOM_LIMIT=7"]
    assert limits() == ["HISTORY_BYTES=0", "HISTORY_COUNT=0", "ROOM_LIMIT=0"]


@pytest.mark.long
def test_make_down_needs_no_build(checkout: Checkout) -> None:
    down = "env -u PROGRAMS make down DOWN_SECONDS=120"
    assert "No nodes" in checkout.shell(down)
    assert checkout.shell(f"make up; {down}").count("has stopped") == 3


def test_the_unit_needs_no_program_that_a_minimal_system_lacks() -> None:
    unit = (ROOT / "deployment/systemd/parley@.service").read_text()
    programs = set(re.findall(r"^Exec\w+=[-+!@:]*(\S+)", unit, re.M))
    assert programs == {"/usr/local/bin/parley-node", "/bin/sh"}
