#!/usr/bin/env python3
"""Measures what live inboxes add to a message in a room of two. Run it with `make bench-node`.

USERS=10000 stay connected, and are in ROOMS=50000 private rooms. In each of ROUNDS=5, the same
messages go to random rooms while nobody listens, and while everybody does. The nodes' CPU time
counts until the last notice has arrived.

With SUBSCRIBERS=50000, it compares two public rooms instead. One has that many subscribers, of whom
USERS=1000 listen, and the other has only those. Each gets MESSAGES=15 in a round.

Spreading the messages over all rooms is the worst case, because no two changes share an entry of an
inbox. Counting until the last notice also includes the nodes' background work during that wait.
"""

import contextlib
import json
import os
import random
import resource
import select
import socket
import statistics
import time
from pathlib import Path

from bench_cluster import (
    BULK_SIZE,
    Connection,
    Node,
    cluster,
    row,
    send_operation,
    until,
    wait_until_applied,
)

SUBSCRIBERS = int(os.environ.get("SUBSCRIBERS", "0"))
USERS = int(os.environ.get("USERS", "1000" if SUBSCRIBERS else "10000"))
ROOMS, MESSAGES = int(os.environ.get("ROOMS", "50000")), int(os.environ.get("MESSAGES", "15"))
ROUNDS = int(os.environ.get("ROUNDS", "5"))
HANDSHAKE = (
    b"GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
    b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\r\n"
)


class Listeners:
    """A WebSocket for each user. Parsing the notices would take the nodes' cores."""

    def __init__(self, nodes: list[Node]) -> None:
        self.poll, self.sockets = select.epoll(), list[socket.socket]()
        self.received: dict[int, tuple[socket.socket, bytearray]] = {}
        for user in range(USERS):
            new = socket.create_connection(("127.0.0.1", nodes[user % 3].port + 2), timeout=60)
            new.sendall(HANDSHAKE)
            new.recv(1000)
            self.poll.register(new, select.EPOLLIN)
            self.sockets.append(new)
            self.received[new.fileno()] = new, bytearray()

    def read(self) -> None:
        for descriptor, _ in self.poll.poll(0):
            connection, received = self.received[descriptor]
            received += connection.recv(1 << 18)

    def wait_for(self, texts: dict[int, list[bytes]]) -> int:
        """Returns how many notices have arrived since the last call."""

        def has_arrived() -> bool:
            self.read()
            while texts:
                user, wanted = texts.popitem()
                received = self.received[self.sockets[user].fileno()][1]
                if not all(text in received for text in wanted):
                    texts[user] = wanted
                    return False
            return True

        until(has_arrived, "the notices", 60)
        count = 0
        for _, received in self.received.values():
            count += received.count(b'"inbox_changed"')
            received.clear()
        return count

    def listen(self, is_on: bool) -> None:
        for user, connection in enumerate(self.sockets):
            data = {"username": f"u{user}", "inbox": is_on}
            text = json.dumps({"type": "listen", "data": data}).encode()
            connection.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text)
        self.wait_for({user: [b"reload" if is_on else b"listen_success"] for user in range(USERS)})


def users_of(room: int) -> list[int]:
    return [room % USERS, (room + 1 + room // USERS) % USERS]


def create_rooms(connections: list[Connection]) -> list[str]:
    paths = []
    for first in range(0, ROOMS, len(connections)):
        numbers = range(first, min(first + len(connections), ROOMS))
        for connection, number in zip(connections, numbers, strict=False):
            users = [f"u{user}" for user in users_of(number)]
            room = {
                "room_name": f"deal/{number}",
                "creator_id": "shop",
                "private": True,
                "users": users,
            }
            connection.send("POST", "/rooms", json.dumps(room).encode())
        for connection in connections[: len(numbers)]:
            paths.append(f"/rooms/{json.loads(connection.receive()[1])['room_id']}/messages")
    return paths


def cpu_seconds(nodes: list[Node]) -> float:
    files = (
        f for node in nodes for f in Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    )
    return sum(int(file.read_text().split()[0]) for file in files) / 1e9


def publish(
    connections: list[Connection],
    paths: list[str],
    rooms: list[int],
    per_request: int,
    listeners: Listeners,
) -> dict[int, list[bytes]]:
    """Returns the last message of each room, by user."""
    last, messages = {}, iter(enumerate(rooms))
    with contextlib.suppress(StopIteration):
        while True:
            requests = [[next(messages) for _ in range(per_request)] for _ in connections]
            for connection, request in zip(connections, requests, strict=True):
                sent = [
                    (room, f"Is it still for sale? #{n}.", f"u{users_of(room)[0]}")
                    for n, room in request
                ]
                last.update({room: text.encode() for room, text, _ in sent})
                if per_request > 1:
                    operations = b",".join(
                        send_operation(paths[r], text, user) for r, text, user in sent
                    )
                    connection.send("POST", "/bulk", b'{"operations":[%b]}' % operations)
                else:
                    room, text, user = sent[0]
                    connection.send(
                        "POST",
                        paths[room],
                        json.dumps({"username": user, "content": text}).encode(),
                    )
            for connection in connections:
                status, reply = connection.receive()
                assert status == 201 or reply.count(b'"status":201') == per_request, reply[:300]
            listeners.read()
    expected: dict[int, list[bytes]] = {}
    for room, content in last.items():
        for number in users_of(room):
            expected.setdefault(number, []).append(content)
    return expected


def compare_listening(nodes: list[Node]) -> None:
    connections = [Connection(nodes[number % 3]) for number in range(33)]
    paths, listeners = create_rooms(connections), Listeners(nodes)
    print(f"{USERS} users in {ROOMS} rooms; medians of {ROUNDS} rounds")
    loads = [
        ("one request at a time", 1, 1, 3_000),
        ("33 requests at a time", 33, 1, 33_000),
        ("3 bulks of 100 at a time", 3, 100, 45_000),
    ]
    for name, width, per_request, count in loads:
        # The nodes close connections that were idle during the previous load.
        connections = [Connection(nodes[number % 3]) for number in range(width)]
        costs: dict[bool, list[float]] = {False: [], True: []}
        rates, delays = [], []
        for number in range(2 * ROUNDS):
            is_on = number % 4 in (1, 2)
            listeners.listen(is_on)
            # No room gets two messages at once, so its last one is known.
            rooms = random.Random(number // 2).sample(range(ROOMS), min(count, ROOMS))
            before, start = cpu_seconds(nodes), time.monotonic()
            expected = publish(connections, paths, rooms, per_request, listeners)
            end = time.monotonic()
            if is_on:
                listeners.wait_for(expected)
                rates.append(len(rooms) / (end - start))
                delays.append(time.monotonic() - end)
            costs[is_on].append((cpu_seconds(nodes) - before) / len(rooms) * 1e6)
        without, listening = statistics.median(costs[False]), statistics.median(costs[True])
        row(f"{name}, messages/s", f"{statistics.median(rates):.0f}")
        row(
            "  CPU per message without and with listeners, µs",
            f"{without:.0f}, {listening:.0f}",
        )
        row("  ratio", f"{listening / without:.2f}")
        row("  from the last message to the last notice, s", f"{statistics.median(delays):.2f}")


def create_public_room(connection: Connection, name: str, subscribers: int) -> str:
    body = json.dumps({"room_name": name, "creator_id": "shop"}).encode()
    path = f"/rooms/{json.loads(connection.call('POST', '/rooms', body))['room_id']}"
    # In the order of names, the offline users are spread between those who listen.
    users = [f"u{n}" if n < USERS else f"u{n % USERS}-{n}" for n in range(subscribers)]
    puts = [
        json.dumps({"method": "PUT", "path": f"{path}/subscribers/{u}"}).encode() for u in users
    ]
    for first in range(0, subscribers, BULK_SIZE):
        connection.bulk(puts[first : first + BULK_SIZE])
    page = json.loads(connection.call("GET", f"{path}/subscribers?limit=1"))
    assert page["subscriber_count"] == subscribers, page
    return f"{path}/messages"


def compare_subscribers(nodes: list[Node]) -> None:
    connection = Connection(nodes[0])
    small = create_public_room(connection, "small", USERS)
    large = create_public_room(connection, "large", SUBSCRIBERS)
    wait_until_applied(nodes)
    listeners = Listeners(nodes)
    listeners.listen(True)
    costs: dict[str, list[float]] = {small: [], large: []}
    notices = {small: 0, large: 0}
    for number in range(2 * ROUNDS):
        path, before = large if number % 4 in (1, 2) else small, cpu_seconds(nodes)
        for message in range(MESSAGES):
            text = b"News #%d.%d." % (number, message)
            connection.call("POST", path, b'{"username":"shop","content":"%b"}' % text)
            # Without this wait, the slower room would put more messages into one notice.
            notices[path] += listeners.wait_for({user: [text] for user in range(USERS)})
        costs[path].append((cpu_seconds(nodes) - before) / MESSAGES * 1e3)
    print(f"{USERS} users with live inboxes; medians of {ROUNDS} rounds")
    for path, count in (small, USERS), (large, SUBSCRIBERS):
        row(f"{count} subscribers, CPU per message, ms", f"{statistics.median(costs[path]):.1f}")
        row("  lowest and highest round", f"{min(costs[path]):.1f}, {max(costs[path]):.1f}")
        row("  notices", str(notices[path]))
    row("ratio", f"{statistics.median(costs[large]) / statistics.median(costs[small]):.2f}")


def main() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with cluster(ROOM_LIMIT="0", PING_INTERVAL="3600") as nodes:
        (compare_subscribers if SUBSCRIBERS else compare_listening)(nodes)


if __name__ == "__main__":
    main()
