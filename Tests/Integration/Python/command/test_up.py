"""`parley up` and `parley down`, in an empty directory and without any other program."""

import contextlib
import os
import re
import signal
import socket
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from test_disks import mounted

from cluster import NODES, PROGRAMS, until
from ports import DEFAULT_PORTS, free_offset

pytestmark = pytest.mark.long

#: Users rely on these reaching the nodes, even those that name a path or another server.
ALWAYS_PASSED = """
    ACCESS_ISSUERS CLEANUP_INTERVAL CLIENT_MEMORY DRAIN_TIME ENCRYPTION_KEY FEDERATION_CA
    FEDERATION_ID FEDERATION_PEERS HISTORY_AGE HISTORY_BYTES HISTORY_COUNT IMAGE_CACHE_LIFETIME
    IMAGE_QUOTA INACTIVITY_TIMEOUT LOG_FORMAT LOG_LEVEL MEMBER_LIMIT RAFT_ELECTION_MS
    RAFT_HEARTBEAT_MS RATE_BURST RATE_LIMIT RECORD RECORD_LIMIT REDIS_HOST REDIS_PASSWORD
    REDIS_PORT REDIS_USER ROOM_LIMIT STATE_LIMIT USER_NAMES
"""


class Project:
    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.directory = directory
        self.offset = free_offset(DEFAULT_PORTS)
        self.up = f"up --port-offset {self.offset}"

    def parley(self, arguments: str, code: int = 0, **variables: str) -> str:
        done = subprocess.run(
            ["parley", *arguments.split()],
            cwd=self.directory,
            env={"PATH": str(PROGRAMS), "PARLEY_HTTP_NODES": f"127.0.0.1:{8_001 + self.offset}"}
            | variables,
            capture_output=True,
            text=True,
            timeout=180,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def pids(self) -> list[int]:
        return [int((self.directory / f".parley/node{node}/pid").read_text()) for node in NODES]


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Project]:
    project = Project(tmp_path / "my café")
    yield project
    project.parley("down", DOWN_SECONDS="0")


def test_nodes_start_restart_and_keep_their_data(project: Project) -> None:
    assert "No nodes" in project.parley("down")
    project.parley(f"{project.up} --access closed", PORT="1", PEERS="x", CONFIG_FILE="app.json")
    project.parley("cache set kept yes --timeout 60")
    pids = project.pids()
    assert [os.getsid(pid) for pid in pids] == pids
    assert (project.directory / ".parley/key").stat().st_mode & 0o077 == 0

    os.kill(pids[1], signal.SIGKILL)
    until(lambda: not Path(f"/proc/{pids[1]}/exe").exists(), "node 2 to end")
    moved = f"up --port-offset {project.offset + 1}"
    assert f"--port-offset {project.offset} " in project.parley(moved, code=1)
    assert "Started: node2\n" in project.parley(project.up)
    project.directory = project.directory.rename(project.directory.with_name("renamed"))
    assert "has moved" in project.parley(project.up, code=1)
    assert project.parley("down --timeout 2m").count("has stopped") == 3

    trust = ssl.create_default_context(cafile=project.directory / ".parley/tls/ca.crt")
    trust.verify_flags |= ssl.VERIFY_X509_STRICT
    assert "require tokens" in project.parley(project.up)
    assert "yes" in project.parley("cache get kept --timeout 60")
    with socket.create_connection(("127.0.0.1", 8_001 + project.offset)) as connection:
        trust.wrap_socket(connection, server_hostname="localhost").close()

    os.kill(project.pids()[0], signal.SIGSTOP)
    assert "node1 did not stop in time" in project.parley("down --timeout 200ms")


def test_nodes_get_their_settings_but_none_of_other_programs(project: Project) -> None:
    passed = set(project.parley("up --help").partition("--help):")[2].split())
    assert passed >= set(ALWAYS_PASSED.split())
    usage = subprocess.check_output([PROGRAMS / "parley-node", "--help"], text=True)
    locations = re.findall(r"-\S+ \S*(?:address|port|path|directory|file|\.json).*\[(\w+)\]", usage)
    assert {"BIND", "PORT", "DATA_DIR", "PEERS"} <= set(locations)
    assert passed & {*locations, "CLUSTER_KEY"} <= set(ALWAYS_PASSED.split())

    foreign = {"PORT": "1", "CLUSTER_KEY": "5a" * 32, "THREADS": "many"}
    said = project.parley(project.up, 0, USER_RATE_LIMIT="7", ACCESS="open", **foreign)
    assert "Not passed on to the nodes: CLUSTER_KEY PORT THREADS\n" in said
    variables = Path(f"/proc/{project.pids()[0]}/environ").read_text().split("\0")
    assert "USER_RATE_LIMIT=7" in variables
    assert not {f"{name}={value}" for name, value in foreign.items()} & set(variables)


def test_nodes_start_on_a_full_disk(tmp_path: Path) -> None:
    with mounted(tmp_path / "disk", "tmpfs", 100), contextlib.ExitStack() as cleanup:
        project = Project(tmp_path / "disk/project")
        cleanup.callback(project.parley, "down", DOWN_SECONDS="0")
        project.parley(project.up)
        project.parley("cache set kept yes --timeout 60")
        project.parley("down")
        with pytest.raises(OSError, match="No space"):
            (project.directory / "filler").write_bytes(bytes(100 << 20))
        # A node with a full disk serves reads, but does not report that it is ready.
        assert "node1 is not ready" in project.parley(f"{project.up} --timeout 1ms", code=1)
        assert "yes" in project.parley("cache get kept --timeout 60")


def test_a_failed_start_names_its_cause(project: Project) -> None:
    with socket.create_server(("127.0.0.1", 8_083 + project.offset)):
        assert f"port {8_083 + project.offset} is in use" in project.parley(project.up, code=1)
    assert not list(project.directory.glob(".parley/node*"))
    assert "UP_SECONDS must be" in project.parley(project.up, code=2, UP_SECONDS="soon")
    assert "STATE_LIMIT" in project.parley(project.up, code=1, STATE_LIMIT="lots")


def test_down_spares_a_process_that_has_a_stale_pid(project: Project) -> None:
    with subprocess.Popen(["sleep", "600"]) as other, contextlib.ExitStack() as cleanup:
        cleanup.callback(other.kill)
        (project.directory / ".parley/node1").mkdir(parents=True)
        (project.directory / ".parley/node1/pid").write_text(f"{other.pid}\n")
        assert "node1 was not running" in project.parley("down")
        assert other.poll() is None
