"""Real nodes on the loopback interface, and fault injection for them."""

import contextlib
import functools
import itertools
import json
import os
import secrets
import signal
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Self, TypeVar

import openapi
from websockets.sync.client import ClientConnection, connect

from ports import free_ports

ROOT = Path(__file__).resolve().parents[4]


def _latest_build() -> Path:
    """The optimized or the quick build: of those that are complete, the one with the newer node."""
    builds = [ROOT / build / "debug" for build in [".build", ".build-quick"]]
    complete = [each for each in builds if (each / "parley-bench").exists()] or builds
    nodes = [each / "parley-node" for each in complete]
    return max(nodes, key=lambda node: node.stat().st_mtime if node.exists() else 0).parent


PROGRAMS = Path(os.environ.get("PROGRAMS") or _latest_build()).resolve()
NODES = (1, 2, 3)
T = TypeVar("T")
R = TypeVar("R", bound=tuple[Any, ...])

_direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def until(condition: Callable[[], T | None], what: str, seconds: float = 60) -> T:
    """Waits for a true result of `condition`, and returns it."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > end:
            raise TimeoutError(f"timed out after {seconds} s waiting for {what}")
        time.sleep(0.05)
    return result


def served(what: str, send: Callable[[], R], seconds: float = 60) -> R:
    """Repeats a request while it gets 503, which means that nothing was done.

    `send` returns the status first. Errors are printed, which pytest shows if the test fails.
    """
    end = time.monotonic() + seconds
    while (response := send())[0] == 503:
        assert time.monotonic() < end, f"{what} was refused for {seconds} s: {response}"
        time.sleep(0.1)
    # Pytest shows this if the test fails. A trial shows all output, and expects many refusals.
    if response[0] >= 400 and "FULL_SIZE" not in os.environ:
        print(f"{what}: {response}"[:2000])
    return response


def chat_request(chat: ClientConnection, kind: str, expected: str, **data: object) -> Any:
    """The reply to a WebSocket request, which is repeated while the node is unavailable."""

    def send() -> tuple[int, Any]:
        chat.send(json.dumps({"type": kind, "data": data}))
        while True:
            message = json.loads(chat.recv(60))
            if message["data"].get("error_code") == "UNAVAILABLE":
                return 503, message
            if message["type"] == expected:
                return 200, message["data"]
            assert "error" not in message["type"], message

    return served(kind, send)[1]


class Cluster:
    """Three nodes, numbered from 1. `settings` are their variables, such as ACCESS="closed"."""

    def __init__(self, directory: Path, **settings: str) -> None:
        self.directory = directory
        self.settings = {"CLUSTER_KEY": secrets.token_hex(32), "RATE_LIMIT": "0", **settings}
        ports = free_ports(12)
        self._ports = {node: ports[4 * node - 4 : 4 * node] for node in NODES}
        openapi.node_ports.update(map(self.port, NODES))
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self.urls = [self.url(node) for node in NODES]
        self.nodes = ",".join(self.urls)
        #: A command that executes the node in its own process, such as prlimit.
        self.launcher: Sequence[str] = ()
        #: A token that allows everything; empty if the nodes are open.
        self.access = self.token("--write", "*") if settings.get("ACCESS") == "closed" else ""

    def __enter__(self) -> Self:
        try:
            self.start(*NODES)
            until(lambda: all(map(self._is_settled, NODES)), "all links and the newest version")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in list(self._processes):
            self.kill(node)

    def port(self, node: int) -> int:
        return self._ports[node][0]

    def peer_port(self, node: int) -> int:
        return self._ports[node][1]

    def rpc_port(self, node: int) -> int:
        return self._ports[node][3]

    def pid(self, node: int) -> int:
        return self._processes[node].pid

    def url(self, node: int) -> str:
        return f"http://127.0.0.1:{self.port(node)}"

    @property
    def environment(self) -> dict[str, str]:
        """The variables of a program that uses this cluster."""
        return {**os.environ, "PARLEY_HTTP_NODES": self.nodes, "PARLEY_ACCESS": self.access}

    def settings_of(self, node: int) -> dict[str, str]:
        return self.settings

    def start(self, *nodes: int, wait: bool = True) -> None:
        peers = ",".join(f"{node}=127.0.0.1:{self.peer_port(node)}" for node in NODES)
        self.directory.mkdir(parents=True, exist_ok=True)
        for node in nodes:
            http, _, chat, calls = map(str, self._ports[node])
            variables = {
                "NODE_ID": str(node),
                "PEERS": peers,
                "DATA_DIR": str(self.directory / f"node{node}"),
                "PORT": http,
                "WEBSOCKET_PORT": chat,
                "XMLRPC_PORT": calls,
                **dict.fromkeys(["BIND", "WEBSOCKET_HOST", "XMLRPC_HOST"], "127.0.0.1"),
                **self.settings_of(node),
            }
            with (self.directory / f"node{node}.log").open("ab") as log:
                self._processes[node] = subprocess.Popen(
                    [*self.launcher, PROGRAMS / "parley-node"],
                    env=variables,
                    stdout=log,
                    stderr=log,
                )
        if wait:
            what = f"nodes {nodes} to become ready; their logs are in {self.directory}"
            until(lambda: all(self.is_ready(node) for node in nodes), what)

    def kill(self, node: int) -> None:
        process = self._processes.pop(node)
        process.kill()
        process.wait()

    def stop(self, node: int) -> None:
        process = self._processes.pop(node)
        process.terminate()
        assert process.wait(60) == 0

    def pause(self, node: int) -> None:
        process = self._processes[node]
        process.send_signal(signal.SIGSTOP)
        # Until one of its threads has taken the signal, the others go on serving.
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self, node: int) -> None:
        self._processes[node].send_signal(signal.SIGCONT)

    def is_running(self, node: int) -> bool:
        return self._processes[node].poll() is None

    def is_ready(self, node: int) -> bool:
        try:
            return self.request_once("GET", "/ready", node=node, timeout=1)[0] == 200
        except OSError:
            return False

    def _is_settled(self, node: int) -> bool:
        """A ready node may still refuse new routes, or lack the link that a signal needs."""
        status = self.call("GET", "/cluster", node=node)
        is_linked = len(status["connected"]) == len(NODES) - 1
        return is_linked and bool(status["cluster_version"] == status["newest_version"])

    def leader(self) -> int:
        def find() -> int | None:
            for node in self._processes:
                with contextlib.suppress(OSError):
                    _, status = self.request_once("GET", "/cluster", node=node, timeout=1)
                    if status.get("role") == "leader":
                        return node
            return None

        return until(find, "a leader")

    def token(self, *options: str) -> str:
        """The result of `parley access token` with these options."""
        command = [str(PROGRAMS / "parley"), "access", "token", *options]
        command += [] if "--user" in options else ["--user", "test"]
        command += [] if "--for" in options else ["--for", "12h"]
        key = {"CLUSTER_KEY": self.settings["CLUSTER_KEY"]}
        return subprocess.check_output(command, env=key, text=True).strip()

    def call(
        self, method: str, path: str, body: object = None, node: int = 0, timeout: float = 30
    ) -> Any:
        """The response to a request that must succeed."""
        status, response = self.request(method, path, body, node, timeout)
        assert status < 300, f"{method} {path}: {status} {response}"
        return response

    def request(
        self, method: str, path: str, body: object = None, node: int = 0, timeout: float = 30
    ) -> tuple[int, Any]:
        """Like `request_once`, but retries after a 503, except from a health check."""
        send = functools.partial(self.request_once, method, path, body, node, timeout)
        return send() if path in ("/ready", "/health") else served(f"{method} {path}", send)

    def request_once(
        self, method: str, path: str, body: object = None, node: int = 0, timeout: float = 30
    ) -> tuple[int, Any]:
        """Sends a request without a client library; returns the status and the JSON or bytes."""
        node = node or min(self._processes)
        sent = b"" if body is None else json.dumps(body).encode()
        request = urllib.request.Request(
            self.url(node) + path,
            sent or None,
            {"Authorization": f"Bearer {self.access}"} if self.access else {},
            method=method,
        )
        try:
            response = _direct.open(request, timeout=timeout)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            status, content = response.status, response.read()
        kind = response.headers.get("Content-Type", "")
        return status, json.loads(content) if content and "json" in kind else content

    def history(self, name: str) -> list[str]:
        """The messages of a room, read without a library."""
        with connect(self.url(min(self._processes)).replace("http", "ws"), proxy=None) as chat:

            def receive(kind: str) -> Any:
                while (message := json.loads(chat.recv(30)))["type"] != kind:
                    pass
                return message["data"]

            ask = functools.partial(chat_request, chat)
            ask("authenticate", "authenticated", token=self.access or "none")
            rooms = ask("discover_rooms", "global_rooms_list")["rooms"]
            [room] = [each["room_id"] for each in rooms if each["room_name"] == name]
            # A long history arrives in batches. This message marks its end.
            self.call("POST", f"/rooms/{room}/messages", {"username": "test", "content": "the end"})
            ask("join_room", "join_room_success", room_id=room, username="test")
            return list(iter(lambda: receive("new_message")["content"], "the end"))


class Proxy:
    """A TCP proxy at `url` that uses its nodes in turn, and drops responses on request."""

    def __init__(self, *node_urls: str) -> None:
        self._ports = itertools.cycle([int(url.rpartition(":")[2]) for url in node_urls])
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._clients: set[socket.socket] = set()
        self._losses: list[tuple[bytes, bool]] = []
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        #: The number of dropped responses.
        self.lost = 0
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        _shut_down(self._listener, *self._clients)
        self._listener.close()

    def lose(self, marker: bytes, hang: bool = False) -> None:
        """Drops the next data from the node that contains `marker`.

        The connection is closed, or with `hang` stays open and silent.
        """
        self._losses.append((marker, hang))

    def cut(self) -> None:
        """Closes all connections."""
        _shut_down(*self._clients)

    @property
    def connections(self) -> int:
        """The number of open client connections."""
        return len(self._clients)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._clients.add(client)
                threading.Thread(target=self._forward_requests, args=[client], daemon=True).start()

    def _forward_requests(self, client: socket.socket) -> None:
        with client, socket.socket() as node:
            with contextlib.suppress(OSError):
                node.connect(("127.0.0.1", next(self._ports)))
                threading.Thread(
                    target=self._forward_responses, args=[node, client], daemon=True
                ).start()
                while data := client.recv(65_536):
                    node.sendall(data)
            _shut_down(client, node)
        self._clients.discard(client)

    def _forward_responses(self, node: socket.socket, client: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := node.recv(65_536):
                if self._losses and self._losses[0][0] in data:
                    _, hang = self._losses.pop(0)
                    self.lost += 1
                    if hang:
                        return
                    break
                client.sendall(data)
        _shut_down(client)


def _shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
