"""A TCP proxy that holds up one chosen step of a client's traffic."""

import contextlib
import itertools
import socket
import threading
from collections.abc import Callable
from typing import Self


class SteppingProxy:
    """Each piece of data is a step, in either direction. The end of a stream is passed on as such.

    The steps for which `holds` is true wait until `release`.
    """

    def __init__(self, node_url: str) -> None:
        self._node = ("127.0.0.1", int(node_url.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._steps = itertools.count()
        self._released = threading.Event()
        self._sockets: set[socket.socket] = set()
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self.holds: Callable[[int, bytes], bool] = lambda _step, _data: False
        self.is_holding = threading.Event()
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
        self.cut()
        _shut_down(self._listener, socket.SHUT_RDWR)
        self._listener.close()

    @property
    def is_idle(self) -> bool:
        """The client and the node have ended all connections."""
        return not self._sockets

    def release(self) -> None:
        self._released.set()

    def cut(self) -> None:
        for each in self._sockets.copy():
            _shut_down(each, socket.SHUT_RDWR)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._sockets.add(client)
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client, socket.create_connection(self._node) as node:
            responses = threading.Thread(target=self._pass, args=[node, client], daemon=True)
            responses.start()
            self._pass(client, node)
            responses.join()
        self._sockets.discard(client)

    def _pass(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65_536):
                if not self._released.is_set() and self.holds(next(self._steps), data):
                    self.is_holding.set()
                    self._released.wait()
                target.sendall(data)
        _shut_down(target, socket.SHUT_WR)


def _shut_down(opened: socket.socket, how: int) -> None:
    with contextlib.suppress(OSError):
        opened.shutdown(how)
