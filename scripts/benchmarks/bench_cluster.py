"""Starts nodes for a benchmark, sends them requests, and reports on them.

The arguments of the script are the directory of the programs, a directory for the data, and the
first of 50 ports.
"""

import base64
import contextlib
import hmac
import json
import os
import re
import secrets
import shutil
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

PROGRAMS, WORK, BASE_PORT = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
BULK_SIZE = 250
#: The statuses of the operations that had to be sent again.
retries: list[int] = []


class FullError(Exception):
    """The nodes have refused a write for 20 seconds."""


def row(name: str, value: str) -> None:
    print(f"  {name:<52}{value}", flush=True)


def until(condition: Callable[[], bool], what: str, seconds: float = 600) -> None:
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(ConnectionError):
            if condition():
                return
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.02)


def proc(path: str, name: str) -> int:
    """A field of a file in /proc; 0 if it is missing, as the memory of a zombie is."""
    match = re.search(rf"^{name}:\s*(\d+)", Path("/proc", path).read_text(), re.MULTILINE)
    return int(match[1]) if match else 0


class Connection:
    """HTTP without http.client, which would need more CPU time than the nodes."""

    def __init__(self, node: "Node") -> None:
        self.socket = socket.create_connection(("127.0.0.1", node.port + 2), timeout=120)
        self.file = self.socket.makefile("rb")
        self.fields = "Host: 127.0.0.1\r\n"
        if node.token:
            self.fields += f"Authorization: Bearer {node.token}\r\n"

    def send(self, method: str, path: str, body: bytes = b"", fields: str = "") -> None:
        if method != "GET":
            fields += f"Content-Length: {len(body)}\r\n"
        self.socket.sendall(
            f"{method} {path} HTTP/1.1\r\n{self.fields}{fields}\r\n".encode() + body
        )

    def receive(self) -> tuple[int, bytes]:
        if not (first := self.file.readline()):
            raise ConnectionError("the node has closed the connection")
        length = 0
        while line := self.file.readline().strip():
            if line.lower().startswith(b"content-length:"):
                length = int(line[15:])
        return int(first[9:12]), self.file.read(length)

    def call(self, method: str, path: str, body: bytes = b"") -> bytes:
        deadline = time.monotonic() + 20
        while True:
            self.send(method, path, body)
            status, reply = self.receive()
            if status < 300 or status == 409 or b"Queue is empty" in reply:
                return reply
            back_off([status], reply, deadline)

    def bulk(self, operations: list[bytes]) -> list[bytes]:
        """Repeats the operations that fail temporarily. Returns the reply to each attempt."""
        deadline, replies = time.monotonic() + 20, []
        while True:
            reply = self.call("POST", "/bulk", b'{"operations":[%b]}' % b",".join(operations))
            replies.append(reply)
            if reply.count(b'"status":20') == len(operations):
                return replies
            responses = zip(operations, json.loads(reply)["responses"], strict=True)
            failed = [pair for pair in responses if pair[1]["status"] >= 300]
            if len(failed) < len(operations):
                deadline = time.monotonic() + 20
            operations = [operation for operation, _ in failed]
            back_off([response["status"] for _, response in failed], failed[0][1], deadline)


def back_off(statuses: list[int], reply: object, deadline: float) -> None:
    is_late = time.monotonic() > deadline
    if is_late and 507 in statuses:
        raise FullError(reply)
    if is_late or not {503, 504, 507}.issuperset(statuses):
        raise RuntimeError(f"{set(statuses)}: {reply}")
    retries.extend(statuses)
    time.sleep(0.02)


class Server:
    """A process with a log, which can be restarted."""

    def __init__(self, name: str, arguments: list[str], environment: dict[str, str]) -> None:
        self.name, self.arguments, self.environment = name, arguments, environment
        self.log = WORK / f"{name}.log"
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self.arguments, env=self.environment, stdout=log, stderr=log
            )

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def check_running(self) -> None:
        if self.process.poll() is not None:
            sys.exit(f"{self.name} has exited: {self.log.read_text()[-1000:]}")

    def memory(self, field: str) -> int:
        """In bytes: `VmRSS` is the current size, and `VmHWM` the peak."""
        self.check_running()
        return proc(f"{self.process.pid}/status", field) * 1024


def sign(cluster_key: str) -> str:
    """Like `parley access token --user ann --write '*'`, without having to build that program."""

    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    # HKDF, as in `AccessKeys.key`.
    secret = hmac.digest(b"", bytes.fromhex(cluster_key), "sha256")
    key = hmac.digest(secret, b"access parley\1", "sha256").hex().encode()
    now = int(time.time())
    claims = b'{"iss":"parley","sub":"ann","iat":%d,"exp":%d,"write":["*"]}' % (now, now + 86_400)
    text = encode(b'{"alg":"HS256","typ":"JWT"}') + b"." + encode(claims)
    return (text + b"." + encode(hmac.digest(key, text, "sha256"))).decode()


class Node(Server):
    def __init__(
        self,
        number: int,
        settings: dict[str, str],
        wrapper: Sequence[str] = (),
        other: Path | None = None,
    ) -> None:
        """`other` is the node of another build, whose cluster runs beside this build's."""
        self.program = other or PROGRAMS / "parley-node"
        base, prefix = (BASE_PORT + 5, "other-") if other else (BASE_PORT, "")
        self.port, self.directory = base + 10 * number, WORK / f"{prefix}disk{number}/data"
        environment = {
            "NODE_ID": str(number),
            "PEERS": ",".join(f"{n}=127.0.0.1:{base + 10 * n}" for n in (1, 2, 3)),
            "DATA_DIR": str(self.directory),
            "WEBSOCKET_PORT": str(self.port + 1),
            "PORT": str(self.port + 2),
            "XMLRPC_PORT": str(self.port + 3),
            "THREADS": os.environ.get("THREADS", ""),
            "RATE_LIMIT": "0",
            **dict.fromkeys(["BIND", "WEBSOCKET_HOST", "XMLRPC_HOST"], "127.0.0.1"),
            **settings,
        }
        self.token = sign(settings["CLUSTER_KEY"]) if settings.get("ACCESS") == "closed" else ""
        super().__init__(f"{prefix}node{number}", [*wrapper, str(self.program)], environment)

    def get(self, path: str) -> Any:
        self.check_running()
        return json.loads(Connection(self).call("GET", path))

    def is_ready(self) -> bool:
        status = self.get("/cluster")
        is_current = status["cluster_version"] == status["newest_version"]
        return bool(is_current and self.get("/metrics")["ready"])

    def written(self, field: str = "write_bytes") -> int:
        return proc(f"{self.process.pid}/io", field)

    def block_reads(self) -> int:
        tasks = Path(f"/proc/{self.process.pid}/task").iterdir()
        readers = [task for task in tasks if (task / "comm").read_text() == "blocks\n"]
        return sum(proc(f"{task}/io", "syscr") for task in readers)

    def command(self, *words: str) -> list[str]:
        address = f"127.0.0.1:{self.port + 2}"
        return [
            str(self.program.with_name("parley")),
            *words,
            "--node",
            address,
            "--timeout",
            "600s",
        ]


@contextlib.contextmanager
def cluster(other: Path | None = None, /, **settings: str) -> Iterator[list[Node]]:
    """Three new nodes, the leader first."""
    settings["CLUSTER_KEY"] = secrets.token_hex(32)
    nodes = [Node(number, settings, other=other) for number in (1, 2, 3)]
    retries.clear()
    try:
        until(lambda: all(node.is_ready() for node in nodes), "the nodes to start", 60)
        yield sorted(nodes, key=lambda node: node.get("/cluster")["role"] != "leader")
    finally:
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.directory, ignore_errors=True)


def wait_until_applied(nodes: list[Node]) -> None:
    goal = max(node.get("/cluster")["applied_index"] for node in nodes)
    until(lambda: all(n.get("/cluster")["applied_index"] >= goal for n in nodes), "the followers")


def memory(nodes: list[Node], field: str = "VmHWM") -> str:
    return ", ".join(f"{node.memory(field) / 1e6:.0f}" for node in nodes)


@contextlib.contextmanager
def phase(name: str, nodes: list[Node]) -> Iterator[None]:
    for node in nodes:
        # This resets VmHWM.
        Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    start = time.monotonic()
    yield
    wait_until_applied(nodes)
    row(f"{name}, s", f"{time.monotonic() - start:.1f}")
    row("  peak resident memory of each node, MB", memory(nodes))


def report_size(node: Node) -> None:
    metrics = node.get("/metrics")
    sizes = f"{metrics['state_bytes'] / 1e6:.0f}, {metrics['state_disk_bytes'] / 1e6:.0f}"
    row("  state in memory and in packs, MB", sizes)
    row("  retries by status", str(dict(Counter(retries)) or "none"))
    retries.clear()


def create_rooms(connections: list[Connection], numbers: range) -> list[str]:
    """A bulk cannot create rooms, so each connection creates one. Returns their paths."""
    bodies = [b'{"room_name":"room%d","creator_id":"ann"}' % number for number in numbers]
    for connection, body in zip(connections, bodies, strict=False):
        connection.send("POST", "/rooms", body)
    paths = []
    for connection, body in zip(connections, bodies, strict=False):
        status, reply = connection.receive()
        reply = reply if status == 201 else connection.call("POST", "/rooms", body)
        paths.append(f"/rooms/{json.loads(reply)['room_id']}/messages")
    return paths


def send_operation(path: str, content: str, user: str = "ann", method: str = "POST") -> bytes:
    body = f'{{"username":"{user}","content":"{content}"}}'
    return f'{{"method":"{method}","path":"{path}","body":{body}}}'.encode()


def replace(nodes: list[Node]) -> float:
    """Empties the last node, and returns the seconds that it needs to catch up."""
    follower = nodes[2]
    follower.kill()
    shutil.rmtree(follower.directory)
    follower.start()
    start = time.monotonic()
    with phase("catch-up of the last node, emptied", nodes):
        command = nodes[0].command("cluster", "replace", follower.name)
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        until(follower.is_ready, "the new member")
    return time.monotonic() - start
