"""Parley and Redis behind one interface, and the processes of celery_shop.py on either."""

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import redis

from celery_tasks import kill
from cluster import NODES, ROOT, Cluster, until
from ports import free_ports

Process = subprocess.Popen[bytes]
#: After SIGHUP, a worker cannot restart as `python -m celery`.
CELERY = str(Path(sys.executable).with_name("celery"))


class ParleyBroker:
    def __init__(self, directory: Path) -> None:
        self._cluster = Cluster(directory, STATE_LIMIT="8M")
        self.url = ";".join(self._cluster.urls).replace("http", "parley")

    def start(self) -> None:
        self._cluster.__enter__()

    def stop(self) -> None:
        self._cluster.__exit__()

    def hang(self) -> None:
        for node in NODES:
            self._cluster.pause(node)

    def resume(self) -> None:
        for node in NODES:
            self._cluster.resume(node)

    def fill(self) -> None:
        for size in (500_000, 20_000, 1_000, 1):
            status, body = 0, {"data": "x" * size}
            while status != 507:
                status, answer = self._cluster.request("POST", f"/cache/{time.time_ns()}", body)
                assert not 400 <= status < 500, answer

    def is_drained(self) -> bool:
        stats = self._cluster.call("GET", "/queue/celery/stats")
        return not (stats["depth"] or stats["delayed"] or stats["in_flight"])


class RedisBroker:
    """It syncs every write and evicts nothing, as Parley does."""

    def __init__(self, directory: Path) -> None:
        [self._port] = free_ports(1)
        self._directory = directory
        self.url = f"redis://127.0.0.1:{self._port}"
        self._client = redis.Redis.from_url(self.url, socket_timeout=60)

    def start(self) -> None:
        options = f"--bind 127.0.0.1 --port {self._port} --appendonly yes --appendfsync always"
        command = ["redis-server", *options.split(), "--logfile", "redis.log"]
        self._process = subprocess.Popen(command, cwd=self._directory)
        until(self._is_ready, "Redis")

    def _is_ready(self) -> bool:
        with contextlib.suppress(redis.ConnectionError):
            return bool(self._client.ping())
        return False

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def hang(self) -> None:
        self._process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)

    def fill(self) -> None:
        self._client.config_set("maxmemory", 1)

    def is_drained(self) -> bool:
        return not self._client.exists("celery", "unacked")


class Shop(contextlib.ExitStack[None]):
    """A broker, a sender and workers. Each wait raises `TimeoutError` after `timeout` seconds."""

    def __init__(self, name: str, directory: Path, settings: dict[str, Any], timeout: int) -> None:
        super().__init__()
        self.directory = directory / name
        self.directory.mkdir()
        self.broker = (RedisBroker if name == "Redis" else ParleyBroker)(self.directory)
        self.timeout = timeout
        self._settings = {"broker": self.broker.url, "backend": self.broker.url, **settings}
        #: When the step began whose duration is reported, if there is one.
        self.timed_from: float | None = None

    def open(self) -> None:
        (self.directory / "starts").touch()
        self._sender = self._spawn("-mcelery_shop", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.callback(self.broker.stop)
        self.broker.start()

    def _spawn(self, *arguments: str, **streams: Any) -> Process:
        variables = {
            "PYTHONPATH": f"{ROOT}/clients/python:{ROOT}/clients/tests",
            "SETTINGS": json.dumps(self._settings),
        }
        command = [sys.executable, *arguments]
        with (self.directory / "log").open("ab") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **streams}
            process: Process = subprocess.Popen(
                command, 0, cwd=self.directory, env=variables, process_group=0, **streams
            )
        self.callback(kill, self.enter_context(process))
        return process

    def read(self, name: str) -> str:
        return (self.directory / name).read_text(errors="replace")

    def wait_for(self, file: str, text: str, count: int = 1) -> None:
        until(lambda: self.read(file).count(text) >= count, f"{text} in {file}", self.timeout)

    def worker(self, *options: str) -> Process:
        """Returns when the worker is ready. It runs one task at a time."""
        count = self.read("log").count(" ready.")
        worker = self._spawn(CELERY, "-A", "celery_shop", "worker", "-c1", "-ldebug", *options)
        self.wait_for("log", " ready.", count + 1)
        return worker

    def wait_for_exit(self, worker: Process) -> None:
        until(lambda: worker.poll() is not None, "the worker's exit", self.timeout)

    def call(self, expression: str) -> str:
        """The outcome of an expression in the sender."""
        assert self._sender.stdin and self._sender.stdout
        self._sender.stdin.write(f"{expression}\n".encode())
        (poll := select.poll()).register(self._sender.stdout, select.POLLIN)
        if not poll.poll(1000 * self.timeout):
            raise TimeoutError(expression)
        return self._sender.stdout.readline().decode().strip()

    def send(self, words: str, **options: object) -> None:
        """Sends a task for each word, without a pause. The word is also its ID."""
        each = f"note.apply_async([word], task_id=word, **{options})"
        assert self.call(f"[{each} for word in {words.split()}][0]") == "sent"

    def open_gate(self) -> None:
        (self.directory / "gate").touch()

    def kill_task(self) -> None:
        os.kill(int(self.read("pid")), signal.SIGKILL)

    def drain(self) -> list[str]:
        """The tasks in the order of their starts, once neither broker nor worker has any left."""
        self.open_gate()
        until(self.broker.is_drained, "an empty queue", self.timeout)
        self.send("end", ignore_result=True)
        self.wait_for("starts", "end")
        return self.read("starts").replace("end", "").split()
