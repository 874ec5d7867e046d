"""The last line of a node's log, and the way out of an entry that stops every node."""

import contextlib
import json
import platform
import re
import resource
import shutil
import signal
import subprocess
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from cluster import NODES, PROGRAMS, Cluster, until
from ports import free_ports

pytestmark = pytest.mark.long

#: What Swift emits for a failed precondition, and a jump to itself.
INSTRUCTIONS = {
    "x86_64": {"trap": "0f0b", "hang": "ebfe"},
    "aarch64": {"trap": "200020d4", "hang": "00000014"},
}


@pytest.fixture(autouse=True)
def no_core_dumps() -> None:
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def plant(bug: str, name: str, directory: Path) -> Path:
    """Copies a program, and overwrites the start of `Cache.apply` in the copy."""
    program = Path(shutil.copy(PROGRAMS / name, directory))
    symbols = subprocess.check_output(["nm", "--no-sort", program], text=True)
    if not symbols:
        pytest.skip("the shipped programs are stripped")
    addresses = re.findall(r"^(\w+) [Tt] \$s11ParleyCache0B0V5apply", symbols, re.MULTILINE)
    sections = subprocess.check_output(["objdump", "--section-headers", program], text=True)
    [(start, offset)] = re.findall(r" \.text +\w+ +(\w+) +\w+ +(\w+)", sections)
    assert addresses
    with program.open("r+b") as file:
        for address in addresses:
            file.seek(int(address, 16) - int(start, 16) + int(offset, 16))
            file.write(bytes.fromhex(INSTRUCTIONS[platform.machine()][bug]))
    return program


def last_line(log: Path) -> str:
    return log.read_text().rstrip().rpartition("\n")[2]


def served(
    nodes: Cluster, method: str, path: str, body: object = None
) -> tuple[int, dict[str, object]]:
    """Repeats an idempotent request while the cluster is unavailable."""
    return until(lambda: r if (r := nodes.request(method, path, body))[0] < 500 else None, path)


def run(*command: object) -> tuple[int, str]:
    done = subprocess.run(
        list(map(str, command)),
        env={"SWIFT_BACKTRACE": "enable=no"},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("bug", ["trap", "hang"])
def test_a_cluster_is_restored_to_just_before_a_fatal_entry(
    bug: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    plant(bug, "parley-node", tmp_path)
    parley = plant(bug, "parley", tmp_path)
    monkeypatch.setattr("cluster.PROGRAMS", tmp_path)
    old, new = tmp_path / "old", tmp_path / "new"

    def stopped_majority() -> dict[int, str] | None:
        lines = {node: last_line(old / f"node{node}.log") for node in NODES}
        pattern = r"ERROR .* while applying entry (\d+): .*--before-entry \1$"
        found = {n: m[1] for n, line in lines.items() if (m := re.search(pattern, line))}
        return found if len(found) >= 2 else None

    def send_fatal_request() -> bool:
        try:
            return nodes.request("POST", "/cache/fatal", {"data": 1}, timeout=5)[0] != 503
        except OSError:
            return True

    with Cluster(old, SWIFT_BACKTRACE="enable=no") as nodes:
        assert served(nodes, "PUT", "/registers/kept", {"value": "before"})[0] == 200
        until(send_fatal_request, "the request to be admitted")
        stopped = until(stopped_majority, "two nodes to name the entry")
    [index] = set(stopped.values())
    # A majority has written the entry, but a node may apply it before its own write.
    source = next(
        old / f"node{node}"
        for node in stopped
        if any(f.is_file() and b"fatal" in f.read_bytes() for f in (old / f"node{node}").iterdir())
    )
    restore = [parley, "restore", source, "--members", "1,2,3", "--data-dir"]
    if bug == "trap":
        code, text = run(*restore, new / "node1")
        assert code != 0
        assert text.endswith(f"--before-entry {index}\n")
    code, text = run(*restore, new / "node1", "--before-entry", 10**6)
    assert (code, "ends at entry" in text) == (1, True), text
    for node in NODES:
        code, text = run(*restore, new / f"node{node}", "--node", node, "--before-entry", index)
        assert code == 0, text
        assert f"as of entry {int(index) - 1}," in text
        assert f'entry {index}: cache "fatal"' in text
    code, text = run(parley, "restore", new / "node1", "--data-dir", new / "x", "--before-entry", 2)
    assert (code, "snapshot" in text) == (1, True), text

    with Cluster(new) as nodes:
        assert served(nodes, "GET", "/registers/kept")[1]["value"] == "before"
        assert served(nodes, "GET", "/cache/fatal")[0] == 404
        assert served(nodes, "PUT", "/registers/kept", {"value": "after"})[0] == 200


@contextlib.contextmanager
def lone_node(directory: Path, **settings: str) -> Iterator[subprocess.Popen[bytes]]:
    """A node that is the leader, and whose standard error goes to `directory / "log"`."""
    http, peers = free_ports(2)
    log = directory / "log"
    settings |= {
        "DATA_DIR": str(directory / "data"),
        "PORT": str(http),
        "BIND": f"127.0.0.1:{peers}",
    }
    with (
        log.open("w") as file,
        subprocess.Popen([PROGRAMS / "parley-node"], env=settings, stderr=file) as node,
    ):
        try:
            until(lambda: "leader" in log.read_text(), "the election")
            yield node
        finally:
            node.kill()


@pytest.mark.parametrize("name", ["SIGABRT", "SIGSEGV", "SIGUSR1"])
def test_the_last_line_names_a_fatal_signal_even_after_a_backtrace(
    name: str, tmp_path: Path
) -> None:
    start = datetime.now(UTC).replace(microsecond=0)
    backtrace = "enable=yes,interactive=no,symbolicate=off"
    with lone_node(tmp_path, LOG_FORMAT="json", SWIFT_BACKTRACE=backtrace) as node:
        node.send_signal(signal.Signals[name])
        assert node.wait(120) == -signal.Signals[name]
    line = json.loads(last_line(tmp_path / "log"))
    assert (line["level"], name in line["message"]) == ("ERROR", True)
    assert start <= datetime.fromisoformat(line["time"]) <= datetime.now(UTC)


def test_the_last_line_of_a_stopped_node_says_that_it_was_asked_to(tmp_path: Path) -> None:
    with lone_node(tmp_path) as node:
        node.terminate()
        assert node.wait(60) == 0
    assert last_line(tmp_path / "log").endswith("stopped on request")


def test_no_line_follows_the_reason_why_a_removed_node_exits(own_cluster: Cluster) -> None:
    process = own_cluster._processes[3]
    served(own_cluster, "DELETE", "/members/node3")
    assert process.wait(120) == 2
    assert "removed from the cluster" in last_line(own_cluster.directory / "node3.log")
