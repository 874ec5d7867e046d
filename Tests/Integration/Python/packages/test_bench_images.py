"""The part `images` of `make bench-peers` sends what it claims to, and notices wrong bytes."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from cluster import PROGRAMS, ROOT
from ports import free_offset

pytestmark = pytest.mark.long

MIB = 1 << 20


class TusServer(ThreadingHTTPServer):
    """Keeps images in memory, and records the method and length of each image's requests."""

    request_queue_size = 32

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), TusHandler)
        self.refuses_keys, self.damages_downloads, self.max_post_bytes = False, False, MIB
        self.images: dict[str, bytes] = {}
        self.requests: dict[str, list[tuple[str, int]]] = {}
        self.keys: list[str] = []

    def last_upload(self) -> list[tuple[str, int]]:
        return [*self.requests.values()][-1]

    def measure(self, rows: str) -> subprocess.CompletedProcess[str]:
        """The long image has 10 MiB."""
        script, address = (
            ROOT / "scripts/benchmarks/bench_images.py",
            f"127.0.0.1:{self.server_port}",
        )
        return subprocess.run(
            [
                sys.executable,
                "-B",
                script,
                "measure",
                "Parley",
                address,
                "--pids",
                str(os.getpid()),
            ],
            env={"ROWS": rows, "SCALE": "0.04"},
            capture_output=True,
            text=True,
            timeout=120,
        )


class TusHandler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: TusServer

    def respond(self, status: int, fields: dict[str, object], body: bytes = b"") -> None:
        self.send_response_only(status)
        for name, value in {**fields, "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        body, path = self.rfile.read(int(self.headers["Content-Length"])), f"/{os.urandom(8).hex()}"
        if key := self.headers["Idempotency-Key"]:
            if self.server.refuses_keys:
                return self.respond(400, {})
            self.server.keys.append(key)
        self.server.requests[path] = [("POST", len(body))]
        self.server.images[path] = body[: self.server.max_post_bytes]
        self.respond(201, {"Location": path, "Upload-Offset": len(self.server.images[path])})

    def do_PATCH(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if int(self.headers["Upload-Offset"]) != len(self.server.images[self.path]):
            return self.respond(409, {})
        self.server.requests[self.path].append(("PATCH", len(body)))
        self.server.images[self.path] += body
        self.respond(204, {"Upload-Offset": len(self.server.images[self.path])})

    def do_GET(self) -> None:
        image = bytearray(self.server.images[self.path])
        image[-1] ^= self.server.damages_downloads
        self.respond(200, {}, bytes(image))


@pytest.fixture
def server() -> Iterator[TusServer]:
    with TusServer() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def titles(done: subprocess.CompletedProcess[str]) -> list[str]:
    assert done.returncode == 0, done.stderr
    return [line[0] for line in map(json.loads, done.stdout.splitlines()) if isinstance(line, list)]


def test_the_post_has_a_unique_key_and_the_first_bytes(server: TusServer) -> None:
    assert titles(server.measure("^upload.* MB")) == ["upload of 10 MB, counted in MiB"]
    assert server.last_upload() == [("POST", MIB), ("PATCH", 8 * MIB), ("PATCH", MIB)]
    assert len(set(server.keys)) == len(server.images)


def test_an_upload_continues_at_the_offset_of_the_response(server: TusServer) -> None:
    server.max_post_bytes = 1_000
    assert titles(server.measure("first.* 1 MiB")) == ["first download of 1 MiB"]
    assert server.last_upload() == [("POST", MIB), ("PATCH", MIB - 1_000)]


def test_a_node_that_refuses_the_key_gets_an_empty_post(server: TusServer) -> None:
    server.refuses_keys = True
    assert "its POSTs are empty" in server.measure("^upload.* MB").stdout
    assert server.last_upload() == [("POST", 0), ("PATCH", 8 * MIB), ("PATCH", 2 * MIB)]


def test_a_plain_client_sends_an_empty_post_and_one_patch(server: TusServer) -> None:
    assert titles(server.measure("plain")) == ["plain tus upload of 50 kB, 16 clients"]
    assert server.last_upload() == [("POST", 0), ("PATCH", 50_000)]


def test_no_two_blocks_are_equal(server: TusServer) -> None:
    assert len(titles(server.measure("."))) == 13
    images = server.images.values()
    blocks = [image[at : at + MIB] for image in images for at in range(0, len(image), MIB)]
    assert len(set(blocks)) == len(blocks)


def test_a_wrong_bit_in_a_download_fails_the_round(server: TusServer) -> None:
    server.damages_downloads = True
    done = server.measure("download")
    assert done.returncode == 1 and "wrong bytes" in done.stderr


def test_two_builds_are_compared_and_leave_no_data(tmp_path: Path) -> None:
    settings = {
        "PART": "images",
        "AGAINST": "none",
        "ROWS": "50 kB",
        "ROUNDS": "2",
        "SCALE": "0.04",
    }
    done = subprocess.run(
        [ROOT / "scripts/benchmarks/bench-peers"],
        env={
            "PATH": os.environ["PATH"],
            "PROGRAMS": str(PROGRAMS),
            "OTHER_NODE": str(PROGRAMS / "parley-node"),
            # The ports of nodes 1 to 3 and 61 to 63.
            "PORT_BASE": str(free_offset([*range(10, 34), *range(610, 634)])),
            "WORK_DIR": str(tmp_path),
            **settings,
        },
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("Parley / OTHER_NODE") == 5 and "failed" not in done.stdout
    assert not [*tmp_path.iterdir()]
