#!/usr/bin/env python3
"""Runs the load from which `scripts/packaging/package` records the profile of the shipped programs.

The compiler optimizes for size whatever this load does not reach. So it uses every service, on an
open cluster and on one with tokens, TLS and client threads. It also covers snapshots, history on
disk, a node that catches up, a restart and a backup.
"""

import json
import os
import subprocess
from collections.abc import Callable, Generator
from typing import Any

from bench_cluster import WORK, Connection, Node, cluster, replace, until

#: Yields a method, a path and a body, and gets the body of the response.
Requests = Generator[tuple[str, str, object], Any, None]
TEXT = "Is the table still for sale? Können wir uns morgen treffen? "
ROUNDS = 40


def use_locks(name: str, room: str) -> Requests:
    token = (yield "POST", f"/lock/{name}?ttl=60", None)["token"]
    yield "PUT", f"/lock/{name}?token={token}", None
    yield "DELETE", f"/lock/{name}?token={token}", None


def use_cache(name: str, room: str) -> Requests:
    yield "POST", f"/cache/{name}?ttl=600", {"data": {"text": TEXT, "numbers": [1, 2.5]}}
    for query in ["", "", "?consistency=stale"]:
        yield "GET", f"/cache/{name}{query}", None
    yield "POST", f"/cache/{name}:hits/increment", None
    yield "PUT", f"/registers/{name}", {"value": TEXT}


def use_queue(name: str, room: str) -> Requests:
    for query in ["", "?wait=1"]:
        yield "POST", f"/queue/{name}", {"data": TEXT}
        receipt = (yield "GET", f"/queue/{name}{query}", None)["receipt"]
        yield "POST", f"/queue/{name}/ack", {"receipt": receipt}


def use_bulks(name: str, room: str) -> Requests:
    def post(path: str, body: object) -> dict[str, object]:
        return {"method": "POST", "path": path, "body": body}

    sends = [
        post(f"/queue/{name}", {"file": TEXT}) | {"idempotency_key": os.urandom(12).hex()}
        for _ in range(4)
    ]
    yield "POST", "/bulk", {"operations": sends}
    jobs = (yield "GET", f"/queue/{name}?max=4", None)["messages"]
    acks = [post(f"/queue/{name}/ack", {"receipt": job["receipt"]}) for job in jobs]
    yield "POST", "/batch", {"operations": [*acks, post(f"/cache/{name}", {"data": 1})]}


def use_rooms(name: str, room: str) -> Requests:
    for _ in range(3):
        sent = yield "POST", f"/rooms/{room}/messages", {"username": "ann", "content": TEXT * 8}
    last = sent["sequence_number"]
    yield "PATCH", f"/rooms/{room}/messages/{last}", {"username": "ann", "content": TEXT}
    yield "GET", f"/rooms/{room}/messages?limit=10&after={last // 2}", None
    yield "GET", "/users/ann/inbox", None


def run(connections: list[Connection], work: Callable[[str, str], Requests], room: str) -> None:
    """Each connection does the work once, and all advance together."""
    clients = [(each, work(f"n{number}", room)) for number, each in enumerate(connections)]
    replies: list[object] = [None] * len(clients)
    while True:
        try:
            requests = [client.send(r) for (_, client), r in zip(clients, replies, strict=True)]
        except StopIteration:
            return
        for connection, (method, path, body) in zip(connections, requests, strict=True):
            connection.send(method, path, b"" if body is None else json.dumps(body).encode())
        for index, connection in enumerate(connections):
            status, reply = connection.receive()
            assert status < 300, (requests[index], status, reply)
            replies[index] = json.loads(reply)


class Member(Connection):
    """A WebSocket that has joined a room."""

    def __init__(self, node: Node, room: str, user: str) -> None:
        super().__init__(node)
        self.identity = {"room_id": room, "username": user}
        upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
        self.send("GET", "/", fields=f"{upgrade}Sec-WebSocket-Key: {'A' * 22}==\r\n")
        assert self.receive()[0] == 101
        self.write("authenticate", token=node.token or "none")
        self.write("join_room", **self.identity)
        self.skip_to(b"join_room_success")

    def write(self, kind: str, count: int = 1, /, **data: object) -> None:
        text = json.dumps({"type": kind, "data": data}, ensure_ascii=False).encode()
        length = bytes([0x80 | len(text)]) if len(text) < 126 else b"\xfe" + len(text).to_bytes(2)
        self.socket.sendall((b"\x81" + length + bytes(4) + text) * count)

    def skip_to(self, marker: bytes) -> None:
        last = b""
        while marker not in last:
            received = self.file.read1()
            assert received, f"the node has closed the WebSocket after {last[-300:]!r}"
            last = last[-len(marker) :] + received


def chat(nodes: list[Node], room: str) -> None:
    members = [Member(nodes[number % 3], room, f"user{number}") for number in range(12)]
    for number in range(4 * ROUNDS):
        sender, marker = members[number % len(members)], f"#{number}."
        sender.write("send_message", 16 if number % 5 else 200, content=TEXT, **sender.identity)
        sender.write("send_message", content=marker, **sender.identity)
        for member in members:
            member.skip_to(marker.encode())
    # This one catches up on the history.
    Member(nodes[1], room, "late").skip_to(marker.encode())


def upload(nodes: list[Node]) -> None:
    sender, reader = Connection(nodes[1]), Connection(nodes[2])
    for size in [4 << 20] * 4 + [50 << 10] * 40:
        fields = f"Upload-Length: {size}\r\nContent-Type: application/offset+octet-stream\r\n"
        sender.send("POST", "/images", os.urandom(size), fields)
        status, reply = sender.receive()
        assert status == 201, reply
    for image in json.loads(reader.call("GET", "/images"))["images"]:
        reader.call("GET", f"/images/{image['id']}")


def stop(nodes: list[Node]) -> None:
    """A node writes its profile only if it exits in order."""
    for node in nodes:
        node.process.terminate()
        assert node.process.wait(60) == 0, node.log.read_text()[-1000:]


def train(**settings: str) -> None:
    profile = os.environ.get("LLVM_PROFILE_FILE", "")
    with cluster(LLVM_PROFILE_FILE=profile, RATE_LIMIT="100000", **settings) as nodes:
        connections = [Connection(nodes[number % 3]) for number in range(48)]
        rooms = [
            json.loads(connections[0].call("POST", "/rooms", body))["room_id"]
            for body in [b'{"room_name":"%d","creator_id":"ann"}' % number for number in (1, 2)]
        ]
        for number in range(ROUNDS):
            for work in [use_locks, use_cache, use_queue, use_bulks, use_rooms]:
                run(connections if number % 4 else connections[:1], work, rooms[0])
        chat(nodes, rooms[1])
        upload(nodes)
        if not nodes[0].token:
            subprocess.run(nodes[0].command("backup", f"{WORK}/backup"), check=True)
            stop(nodes[2:])
            replace(nodes)
        stop(nodes[1:2])
        nodes[1].start()
        until(nodes[1].is_ready, "the restarted node", 60)
        stop(nodes)


if __name__ == "__main__":
    train(THREADS="1", STATE_LIMIT="32M")
    key, certificate = f"{WORK}/key.pem", f"{WORK}/certificate.pem"
    options = "-x509 -newkey ed25519 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1"
    command = ["openssl", "req", *options.split(), "-keyout", key, "-out", certificate]
    subprocess.run(command, check=True, capture_output=True)
    train(THREADS="2", ACCESS="closed", TLS_KEY=key, TLS_CERT=certificate)
