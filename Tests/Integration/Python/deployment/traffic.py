"""A client that keeps writing to the servers of machines.py, and a capture of their network."""

import contextlib
import http.client
import itertools
import json
import re
import socket
import ssl
import struct
import threading
from typing import Any

from machines import Network

from cluster import until

_ETH_P_ALL, _SOL_PACKET, _PACKET_STATISTICS, _SO_RCVBUFFORCE = 3, 263, 6, 33
#: The first two parts of a JWT are JSON objects in Base64.
_TOKEN = re.compile(rb"eyJ[\w-]+\.eyJ|Bearer ")
#: A restored cluster's versions are above this. Before that, a version is the index of its entry.
_RESTORED = 1 << 40


class Capture:
    """Searches every packet that crosses the switch for a token."""

    def __init__(self, network: Network) -> None:
        self._socket = network.call(
            lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETH_P_ALL))
        )
        network.cleanup.enter_context(self._socket)
        self._socket.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 256 << 20)
        self._socket.setblocking(False)
        self._lock = threading.Lock()
        self._leaks: list[bytes] = []
        network.repeat(self._drain)

    def take_leaks(self) -> list[bytes]:
        """The packets with a token since the previous call."""
        self._drain()
        _, dropped = struct.unpack(
            "II", self._socket.getsockopt(_SOL_PACKET, _PACKET_STATISTICS, 8)
        )
        assert dropped == 0, "the capture is incomplete"
        with self._lock:
            leaks, self._leaks = self._leaks, []
        return leaks

    def _drain(self) -> None:
        with self._lock, contextlib.suppress(BlockingIOError):
            while True:
                if _TOKEN.search(packet := self._socket.recv(70_000)):
                    self._leaks.append(packet)


class Load:
    """Writes new keys to every server in turn, including those that should no longer serve."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._numbers = itertools.count()
        #: The version of each acknowledged write.
        self._versions: dict[str, int] = {}
        self._discarded = range(0)

    def start(self) -> None:
        self._network.repeat(self._write)
        self.wait()

    def wait(self) -> int:
        """Waits until another write is acknowledged, and returns its version."""
        count = len(self._versions)
        until(lambda: len(self._versions) > count, "a write of the load", 120)
        return list(self._versions.values())[-1]

    def roll_back(self, output: str) -> int:
        """Expects the loss of all writes after the entry that `parley restore` has printed."""
        [entry] = map(int, set(re.findall(r"as of entry (\d+)", output)))
        self._discarded = range(entry + 1, _RESTORED)
        return entry

    def compare(self) -> None:
        """Every server that serves must have all acknowledged writes, and no discarded one."""
        if not self._versions:
            return
        self.wait()
        versions = self._versions.copy()
        kept = {key: version for key, version in versions.items() if version not in self._discarded}

        def is_compared(host: str) -> bool:
            found: dict[str, int] = {}
            query = ""
            while page := self._request(host, "GET", f"/cache{query}", seconds=10):
                found |= {each["key"]: each["version"] for each in page["values"]}
                if not page["next"]:
                    wrong = [key for key in versions if found.get(key) != kept.get(key)]
                    assert not wrong, f"{host} differs in {[(key, versions[key]) for key in wrong]}"
                    print(f"{host} has {len(kept)} of {len(versions)} acknowledged writes")
                    return True
                query = f"?after={page['next']}"
            return False

        def are_compared() -> bool:
            ready = [host for host in self._network.hosts if self._request(host, "GET", "/ready")]
            return bool(ready) and all(map(is_compared, ready))

        until(are_compared, "the lists of keys", 120)

    def _write(self) -> None:
        number, hosts = next(self._numbers), self._network.hosts
        key = f"load-{number}"
        if reply := self._request(
            hosts[number % len(hosts)], "POST", f"/cache/{key}", '{"data":1}'
        ):
            self._versions[key] = reply["version"]

    def _request(self, host: str, method: str, path: str, body: str = "", seconds: int = 1) -> Any:
        """None unless it succeeds. The token and the CA are read each time, as they may change."""
        directory = self._network.directory
        connection = http.client.HTTPConnection(host, 8000)
        with (
            contextlib.suppress(OSError, http.client.HTTPException),
            contextlib.closing(connection),
        ):
            token = (directory / "shop.token").read_text().strip()
            context = ssl.create_default_context(cafile=directory / "parley-cluster/ca.crt")
            context.load_verify_locations(directory / "shop.crt")
            plain = self._network.call(socket.socket)
            connection.sock = context.wrap_socket(plain, server_hostname=host)
            connection.sock.settimeout(seconds)
            connection.sock.connect((host, 8000))
            connection.request(method, path, body, {"Authorization": f"Bearer {token}"})
            with connection.getresponse() as response:
                return json.load(response) if response.status == 200 else None
        return None
