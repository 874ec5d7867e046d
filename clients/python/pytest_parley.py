"""A pytest plugin with the fixture `parley_node`. Installing the library registers it.

Every run of pytest then imports this module. So only the fixture imports the library, whose `ssl`
would otherwise come before the monkey patches of a project that uses gevent.
"""

import os
import shutil
import socket
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import pytest

_HOST = "127.0.0.1"
_START_SECONDS = 60
#: The same for all tests, because an application keeps its tokens.
_CLUSTER_KEY = os.urandom(32).hex()


@dataclass(frozen=True)
class Node:
    """A running node."""

    #: For `Parley` and `AsyncParley`.
    url: str
    #: For Celery's `broker_url` and `result_backend`.
    celery_url: str
    _is_closed: bool = False

    def allow(self, nodes: str | Iterable[str]) -> None:
        """Lets clients reach these addresses during the test, such as that of its own proxy."""
        from parley._client import Redirection

        assert Redirection.current, "The test has ended."
        Redirection.current.allow(nodes)

    def token(self, user: str, *, read: Iterable[str] = (), write: Iterable[str] = ()) -> str:
        """A token with permissions such as `queue:mail`, for `parley_closed_node`."""
        options = ["--user", user, "--for", "30d"]
        for option, entries in [("--read", read), ("--write", write)]:
            for entry in [entries] if isinstance(entries, str) else entries:
                options += [option, entry]
        # Like a backend's token, it is not read-only: its user may write in their private rooms.
        if read and not write:
            options += ["--write", f"user:{user}"]
        return self._access("token", *options)

    def key(self, issuer: str) -> str:
        """The key with which a backend of this name signs its own tokens."""
        return self._access("key", issuer)

    def _access(self, *arguments: str) -> str:
        command = [_find("parley", os.path.dirname(_node_program())), "access", *arguments]
        variables = {"CLUSTER_KEY": _CLUSTER_KEY}
        result = subprocess.run(command, env=variables, capture_output=True, text=True)
        if result.returncode:
            raise ValueError(result.stderr.strip())
        return result.stdout.strip()


@pytest.fixture(scope="session")
def _parley_port() -> Iterator[int]:
    """The same for all tests, because a Celery application keeps the address that it first used."""
    with socket.socket() as reservation:
        # A node can bind this port too, but the system does not hand it to anybody else.
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((_HOST, 0))
        yield reservation.getsockname()[1]


@pytest.fixture
def parley_closed_node(parley_node: Node) -> Node:
    """Makes `parley_node` require tokens. A client without its own gets one that allows all."""
    if not parley_node._is_closed:
        pytest.fail("parley_node is already open. Make parley_closed_node an argument of the test.")
    return parley_node


@pytest.fixture
def parley_node(
    _parley_port: int, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Node]:
    """A real, empty node for one test, for Celery and for every client, whatever its address.

    The program is PARLEY_NODE_PROGRAM, or else `parley-node` in the Python environment or in PATH.

    The workers and rooms that a test starts end with it. A worker that was started before stays on
    its cluster, and sending to a room that was joined before raises `ParleyError`. A `parley://`
    URL of Celery keeps its path and options. If the test fails, pytest shows the node's log.
    """
    from parley._client import Redirection

    program, address = _node_program(), f"{_HOST}:{_parley_port}"
    is_closed = "parley_closed_node" in request.fixturenames
    node = Node(f"http://{address}", f"parley://{address}", is_closed)
    token = node.token("test", write="*") if is_closed else ""
    monkeypatch.setenv("PARLEY_ACCESS", token)
    if not token:
        monkeypatch.delenv("PARLEY_ACCESS")
    monkeypatch.setenv("PARLEY_HTTP_NODES", node.url)
    monkeypatch.setenv("PARLEY_NODES", address)
    monkeypatch.setenv(Redirection.VARIABLE, node.url)
    _move_celery(node, monkeypatch)
    _reconnect_celery(monkeypatch)
    with tempfile.TemporaryDirectory(prefix="parley-") as directory:
        settings = {"BIND": _HOST, "PORT": str(_parley_port), "DATA_DIR": directory}
        settings |= {"CLUSTER_KEY": _CLUSTER_KEY, "ACCESS": "closed" if token else "open"}
        settings |= {"THREADS": "1", "RATE_LIMIT": "0", "LOG_LEVEL": "warning"}
        # Even a lone node waits for one election timeout.
        settings |= {"RAFT_HEARTBEAT_MS": "25", "RAFT_ELECTION_MS": "50-100"}
        # Pytest captures its log, and shows it if the test fails.
        with subprocess.Popen([program], env=settings) as process:
            try:
                deadline = time.monotonic() + _START_SECONDS
                while not _is_ready(_parley_port, token):
                    if process.poll() is not None or time.monotonic() > deadline:
                        pytest.fail(f"{program} has not become ready.", pytrace=False)
                    time.sleep(0.01)
                with Redirection(node.url, token):
                    yield node
            finally:
                process.kill()


def _move_celery(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    from parley._celery_urls import moved

    for name in ["BROKER_URL", "BROKER_READ_URL", "BROKER_WRITE_URL", "RESULT_BACKEND"]:
        url = moved(os.environ.get(f"CELERY_{name}"), node.celery_url)
        monkeypatch.setenv(f"CELERY_{name}", url or node.celery_url)
    # Otherwise it does so when it is imported.
    if "celery" in sys.modules:
        from parley.celery._testing import keep_paths

        keep_paths()


def _reconnect_celery(monkeypatch: pytest.MonkeyPatch) -> None:
    """An application that was used earlier has cached its backend and its connections."""
    for app in list(getattr(sys.modules.get("celery._state"), "_apps", ())):
        cached = vars(app)
        for name in ["_pool", "_backend_cache"]:
            monkeypatch.setitem(cached, name, None)
        monkeypatch.setitem(cached, "_local", threading.local())
        if "amqp" in cached:
            monkeypatch.setitem(vars(app.amqp), "_producer_pool", None)
        monkeypatch.delitem(cached, "control", raising=False)


def _node_program() -> str:
    return _find(os.environ.get("PARLEY_NODE_PROGRAM") or "parley-node")


def _find(name: str, *preferred: str) -> str:
    """pip installs programs into the environment, which need not be activated."""
    of_user = sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user"))
    folders = [*preferred, sysconfig.get_path("scripts"), *os.get_exec_path(), of_user]
    if not (program := shutil.which(name, path=os.pathsep.join(folders))):
        pytest.fail(
            f"The program {name} was not found. Install the wheel parley-server, put Parley's"
            " programs in PATH, or set PARLEY_NODE_PROGRAM to the path of parley-node.",
            pytrace=False,
        )
    return program


def _is_ready(port: int, token: str) -> bool:
    """/ready may succeed before the newest routes do. `http.client` would import `ssl`."""
    fields = "Host: localhost\r\n" + (f"Authorization: Bearer {token}\r\n" if token else "")
    try:
        with socket.create_connection((_HOST, port), timeout=5) as connection:
            connection.sendall(f"GET /queues HTTP/1.1\r\n{fields}\r\n".encode())
            return connection.recv(4096).startswith(b"HTTP/1.1 200 ")
    except OSError:
        return False
