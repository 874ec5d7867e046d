"""Loads whose cost is not in the request: large inboxes, many watchers, and sources.

`make trial KIND=isolation` runs this at full size, and also measures a backend that is alone.
"""

import contextlib
import json
import resource
import selectors
import socket
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from test_isolation import FULL_SIZE, Caller, token
from test_work import operation, serve_others
from websockets.client import ClientProtocol
from websockets.uri import parse_uri

from cluster import Cluster, until

pytestmark = pytest.mark.long

ROOMS, WATCHERS = (19_000, 2_000) if FULL_SIZE else (50, 40)
SETTINGS = {"ACCESS": "closed", "ROOM_LIMIT": "0", "STATE_LIMIT": "256M" if FULL_SIZE else "8M"}


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, **SETTINGS) as cluster:
        yield cluster


def create_rooms(nodes: Cluster, count: int) -> list[str]:
    """Ann is in all of them, and Cat in three."""

    def create(first: int) -> list[str]:
        backend = Caller(nodes, 1, nodes.access)
        rooms = [
            {"room_name": f"r{n}", "private": True, "users": ["ann", "cat" if n < 3 else "dan"]}
            for n in range(first, count, 16)
        ]
        return [backend.request("POST", "/rooms", room)[1]["room_id"] for room in rooms]

    with ThreadPoolExecutor(16) as pool:
        return [room for part in pool.map(create, range(16)) for room in part]


def posts(room: str, length: int) -> object:
    message = operation("POST", f"/rooms/{room}/messages", {"content": "x" * length})
    return {"operations": [message] * 64}


def watch(nodes: Cluster, node: int, room: str, access: str) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", nodes.port(node)), 60)
    protocol = ClientProtocol(parse_uri(nodes.url(node).replace("http", "ws")))

    def exchange(expected: bytes) -> None:
        client.sendall(b"".join(protocol.data_to_send()))
        received = b""
        while expected not in received:
            part = client.recv(4096)
            assert part, received
            received += part
        protocol.receive_data(received)

    protocol.send_request(protocol.connect())
    exchange(b"\r\n\r\n")
    protocol.send_text(json.dumps({"type": "authenticate", "token": access}).encode())
    protocol.send_text(json.dumps({"type": "watch_room", "room_id": room}).encode())
    exchange(b"watch_room_success")
    return client


@contextlib.contextmanager
def reading(clients: list[socket.socket]) -> Iterator[list[int]]:
    """Counts the bytes that each client receives. None may be disconnected."""
    counts, stop, buffer = [0] * len(clients), threading.Event(), bytearray(1 << 20)

    def read() -> None:
        while not stop.is_set():
            for ready, _ in selector.select(0.1):
                count = clients[ready.data].recv_into(buffer, 0, socket.MSG_TRUNC)
                assert count, "a watcher was disconnected"
                counts[ready.data] += count

    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        for index, client in enumerate(clients):
            selector.register(stack.enter_context(client), selectors.EVENT_READ, index)
        reader = stack.enter_context(ThreadPoolExecutor(1)).submit(read)
        try:
            yield counts
        finally:
            stop.set()
            reader.result()


def test_others_are_served_during_many_large_inboxes(nodes: Cluster) -> None:
    create_rooms(nodes, ROOMS)
    serve_others(nodes, "inboxes", token(nodes, "ann", "lock:a"), "/users/ann/inbox")


def test_others_are_served_during_a_large_fan_out(nodes: Cluster) -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    [room], cat, leader = create_rooms(nodes, 1), token(nodes, "cat", "lock:a"), nodes.leader()
    with reading([watch(nodes, leader, room, cat) for _ in range(WATCHERS)]) as counts:
        serve_others(nodes, "fan-out", token(nodes, "ann", "lock:a"), "/batch", posts(room, 4_000))
        [last] = nodes.call("GET", f"/rooms/{room}/messages?limit=1")["messages"]
        until(lambda: min(counts) > 4_000 * last["sequence_number"], "all deliveries")


def test_a_burst_turns_into_gaps_before_it_fills_the_cluster(nodes: Cluster) -> None:
    [room] = create_rooms(nodes, 1)
    for number in range(16):
        nodes.call("PUT", f"/queue/q{number}/sources/s", {"rooms": ""})
    burst = {"operations": [operation("POST", "/batch", posts(room, 2))] * 16}

    def is_skipping() -> bool:
        serve_others(nodes, "sources", token(nodes, "ann", "lock:a"), "/bulk", burst)
        return bool(nodes.call("GET", "/queue/q0/sources/s")["skipped"])

    until(is_skipping, "a gap", 180)
    nodes.call("POST", "/cache/a", {"data": 1})
    state = nodes.call("GET", "/metrics")["pools"][0]
    assert state["used"] < state["limit"]
    assert state["caller"] in (None, "web/ann")


def read_rate(nodes: Cluster, path: str, count: int = 10_000) -> float:
    command = ["curl", "--silent", "--no-progress-meter", "--fail", "--fail-early", "--parallel"]
    command += ["--noproxy", "*", "--oauth2-bearer", nodes.access]
    start = time.monotonic()
    subprocess.run(
        [*command, f"{nodes.url(nodes.leader())}{path}#[1-{count}]"],
        stdout=subprocess.DEVNULL,
        check=True,
    )
    return count / (time.monotonic() - start)


@pytest.mark.skipif(not FULL_SIZE, reason="a measurement for make trial KIND=isolation")
def test_a_lone_backend_is_never_refused(nodes: Cluster, tmp_path: Path) -> None:
    def prepare(cluster: Cluster) -> dict[str, str]:
        room = create_rooms(cluster, ROOMS)[0]
        cluster.call("POST", "/batch", posts(room, 100))
        cluster.call("POST", "/batch", {"operations": [operation("POST", "/queue/q", {})] * 50})
        return {
            "inboxes": "/users/cat/inbox",
            "history pages": f"/rooms/{room}/messages",
            "pages of jobs": "/queue/q/messages?state=ready",
        }

    with Cluster(tmp_path / "unlimited", CALLER_WORK_LIMIT="0", **SETTINGS) as unlimited:
        paths, others = prepare(nodes), prepare(unlimited)
        for name, path in paths.items():
            rounds = [
                (read_rate(nodes, path), read_rate(unlimited, others[name])) for _ in range(3)
            ]
            rate, best = map(statistics.median, zip(*rounds, strict=True))
            print(f"\n{name}: {rate:.0f} per second, {rate / best:.2f} of the rate without a limit")
    assert nodes.call("GET", "/metrics", node=nodes.leader())["refusals"] == []
