"""examples/go elects a leader and watches, with a client that is generated from the description."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from openapi import DESCRIPTION

from cluster import NODES, ROOT, Cluster, until
from gateway import Gateway

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def executable(tmp_path_factory: pytest.TempPathFactory) -> Path:
    module = tmp_path_factory.mktemp("go")
    for name in ["go.mod", "main.go"]:
        shutil.copy(ROOT / "examples/go" / name, module)
    environment = os.environ | {
        # Java starts faster without its optimizing compiler.
        "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1",
        "GOCACHE": str(module / ".cache"),
        "GOPATH": str(module / ".path"),
        "GOPROXY": "off",
        "CGO_ENABLED": "0",
    }
    generate = [str(Path(sys.executable).with_name("openapi-generator-cli")), "generate"]
    generate += ["-g", "go", "-i", str(DESCRIPTION), "-o", "openapi", "-p", "withGoMod=false"]
    for command in [generate, ["go", "build", "-buildvcs=false", "-o", "example"]]:
        subprocess.run(command, cwd=module, env=environment, check=True, timeout=600)
    return module / "example"


class Program:
    def __init__(self, process: subprocess.Popen[bytes], output: Path) -> None:
        self.process, self._output = process, output

    def shows(self, start: str) -> str:
        """Waits until the latest line has this start, and returns the rest."""

        def latest() -> str | None:
            assert self.process.poll() is None, "the program has ended"
            lines = self._output.read_text().splitlines()
            return lines[-1] if lines and lines[-1].startswith(start) else None

        return until(latest, f"{start} in {self._output}").removeprefix(start)


class Programs(contextlib.ExitStack[None]):
    """Starts the example. Each process begins at the cluster's leader."""

    def __init__(self, executable: Path, cluster: Cluster) -> None:
        super().__init__()
        self._executable, self._cluster = executable, cluster
        self.first_node = cluster.leader()
        nodes = sorted(NODES, key=lambda node: node != self.first_node)
        # A gateway has the responses validated.
        self._urls = [self.enter_context(Gateway(cluster.url(node))).url for node in nodes]

    def start(self, *arguments: str) -> Program:
        output = self._cluster.directory / f"{arguments[0]}-{arguments[-1]}.log"
        # As in the tutorial, the addresses have no scheme.
        nodes = ",".join(url.removeprefix("http://") for url in self._urls)
        environment = self._cluster.environment | {"PARLEY_HTTP_NODES": nodes}
        with output.open("wb") as file:
            process = subprocess.Popen([self._executable, *arguments], stdout=file, env=environment)
        self.enter_context(process)
        self.callback(process.kill)
        return Program(process, output)


@pytest.fixture
def programs(executable: Path, closed_cluster: Cluster) -> Iterator[Programs]:
    with Programs(executable, closed_cluster) as programs:
        yield programs


def test_an_election_continues_after_a_failover(
    programs: Programs, closed_cluster: Cluster
) -> None:
    ann = programs.start("elect", "boss", "ann")
    first = int(ann.shows("leading "))
    ben = programs.start("elect", "boss", "ben")
    until(lambda: closed_cluster.call("GET", "/lock/boss")["waiters"], "a candidate to wait")

    closed_cluster.kill(programs.first_node)
    ann.process.send_signal(signal.SIGSTOP)
    second = int(ben.shows("leading "))
    ann.process.send_signal(signal.SIGCONT)
    ann.shows("following")

    ben.process.kill()
    assert first < second < int(ann.shows("leading "))


def test_watches_follow_changes_across_a_failover(
    programs: Programs, closed_cluster: Cluster
) -> None:
    call = closed_cluster.call
    watches = [("register", "app.mode"), ("value", "price"), ("prefix", "app.")]
    watchers = [programs.start(*each) for each in watches]

    def expect(*states: str) -> None:
        assert [each.shows(state) for each, state in zip(watchers, states, strict=True)] == [""] * 3

    expect("absent", "absent", "map[]")
    call("PUT", "/registers/app.mode", {"value": "on"})
    call("POST", "/cache/price", {"data": {"tea": 350}})
    expect("on", "map[tea:350]", "map[app.mode:on]")

    closed_cluster.kill(programs.first_node)
    closed_cluster.leader()
    call("PUT", "/registers/app.mode", {"value": "off"})
    call("PUT", "/registers/app.size", {"value": "7"})
    call("POST", "/cache/price", {"data": "AP8=", "encoding": "base64"})
    expect("off", "AP8=", "map[app.mode:off app.size:7]")

    call("DELETE", "/registers/app.mode")
    call("DELETE", "/cache/price")
    expect("absent", "absent", "map[app.size:7]")
