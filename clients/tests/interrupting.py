"""Holds up a client at each point where it waits, and looks at what the cluster then holds."""

import contextlib
import socket
import threading
from typing import Any, Self

from cluster import Cluster, until


class HoldingProxy:
    """A network that delays one message. Like a real one, it keeps the order of data and its end.

    Requests and responses are counted together from 0, beginning with `arm`.
    """

    def __init__(self, node_url: str, step: int) -> None:
        self._node = ("127.0.0.1", int(node_url.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._step = step
        self._count: int | None = None
        self._lock = threading.Lock()
        self._released = threading.Event()
        self._open: set[socket.socket] = set()
        self._ended: set[socket.socket] = set()
        self._held_client: socket.socket | None = None
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
        for each in [self._listener, *self._open]:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def arm(self) -> None:
        self._count = 0

    @property
    def has_held(self) -> bool:
        return self._held_client is not None

    @property
    def has_given_up(self) -> bool:
        """The client whose response is held has stopped sending."""
        return self._held_client in self._ended

    def release(self) -> None:
        """Passes the message on, and holds no other."""
        self._released.set()

    def drain(self) -> None:
        """Waits until the node has dealt with all that a client has sent before it ended."""
        self.release()
        until(lambda: not self._open, "the node to close its connections")

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._open.add(client)
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        last_sender: socket.socket | None = None

        def forward(source: socket.socket, target: socket.socket) -> None:
            nonlocal last_sender
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with contextlib.suppress(OSError):
                while data := source.recv(65_536):
                    is_new, last_sender = last_sender is not source, source
                    if is_new and self._is_next_held():
                        self._held_client = client
                        self._released.wait()
                    target.sendall(data)
            self._ended.add(source)
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_WR)

        with client, socket.create_connection(self._node) as node:
            (requests := threading.Thread(target=forward, args=[client, node], daemon=True)).start()
            forward(node, client)
            requests.join()
        self._open.discard(client)

    def _is_next_held(self) -> bool:
        with self._lock:
            if self._count is None or self._released.is_set():
                return False
            self._count += 1
            return self._count == self._step + 1


class Resources:
    """The lock, the queue and the uploads with one name. `call` says what a client will need."""

    def __init__(self, cluster: Cluster, name: str, call: str) -> None:
        self._cluster, self.name, self._call = cluster, name, call
        self._is_blocked = "waiting" in call
        self._is_for_lock = "lock" in call or "acquire" in call
        if self._is_blocked and self._is_for_lock:
            self._blocker = cluster.call("POST", f"/lock/{name}?ttl=600&owner=other")["token"]
        elif not self._is_blocked:
            self._send_jobs(2)

    def _send_jobs(self, count: int) -> None:
        # A job that loses its only attempt is a dead letter.
        for _ in range(count):
            self._cluster.call("POST", f"/queue/{self.name}?attempts=1", {})

    @property
    def lock(self) -> Any:
        return self._cluster.call("GET", f"/lock/{self.name}")

    @property
    def queue(self) -> Any:
        return self._cluster.call("GET", f"/queue/{self.name}/stats")

    def serve_waiter(self) -> None:
        """If the client waits, frees the lock or sends a job."""
        if self._is_blocked and self._is_for_lock and self.lock["waiter_count"]:
            self._cluster.call("DELETE", f"/lock/{self.name}?token={self._blocker}")
            self._is_blocked = False
        elif self._is_blocked and self.queue["waiting_consumers"]:
            self._send_jobs(1)
            self._is_blocked = False

    def add_reader(self) -> None:
        """A later holder of a shared lock hides the fences of the others."""
        self._cluster.request("POST", f"/lock/{self.name}?lock_type=shared&ttl=600&owner=other")

    def _uploads(self, is_unfinished: bool) -> list[str]:
        path, after, found = "/images?" + "unfinished=true&" * is_unfinished, "", []
        while True:
            page = self._cluster.call("GET", path + after)
            entries = page["uploads" if is_unfinished else "images"]
            found += [each["id"] for each in entries if each["name"] == self.name]
            if not page["next"]:
                return found
            after = f"after={page['next']}"

    @property
    def images(self) -> list[str]:
        return self._uploads(is_unfinished=False)

    def held(self) -> dict[str, int]:
        lock, queue = self.lock, self.queue
        counts = {
            "locks": sum(owner != "other" for owner in lock["owners"]),
            "waits": lock["waiter_count"] + queue["waiting_consumers"],
            "jobs": queue["in_flight"],
            "lost attempts": queue["dead_letters"],
            "uploads": len(self._uploads(is_unfinished=True)),
        }
        return {kind: count for kind, count in counts.items() if count}

    def expect(self, held: dict[str, int], where: str) -> None:
        """A node revokes a grant a little after the connection has closed. No lease is so short."""
        with contextlib.suppress(TimeoutError):
            until(lambda: self.held() == held, "the cleanup", seconds=20)
        assert self.held() == held, where

    def remove(self) -> None:
        while (lock := self.lock)["owners"]:
            self._cluster.request("DELETE", f"/lock/{self.name}?token={lock['fence']}")
        for path in [f"/queue/{self.name}", *(f"/images/{each}" for each in self.images)]:
            self._cluster.request("DELETE", path)
