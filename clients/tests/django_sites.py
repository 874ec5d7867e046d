"""Serves a Django site with gunicorn, and visits it."""

import contextlib
import json
import socket
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from celery_tasks import kill
from cluster import ROOT, Cluster


@contextlib.contextmanager
def running(nodes: Cluster, folder: Path, *module: str, **options: Any) -> Iterator[None]:
    """Runs a Python module in a process group, which is killed at the end."""
    environment = nodes.environment | {"PYTHONPATH": str(ROOT / "clients/python")}
    command = [sys.executable, "-B", "-m", *module]
    with subprocess.Popen(
        command, cwd=folder, env=environment, process_group=0, **options
    ) as process:
        try:
            yield
        finally:
            kill(process)


@contextlib.contextmanager
def serving(nodes: Cluster, folder: Path, *arguments: str) -> Iterator[str]:
    """Yields the site's URL. Its two workers are forked after it has been loaded."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url, descriptor = f"http://127.0.0.1:{listener.getsockname()[1]}", listener.fileno()
        options = f"--bind fd://{descriptor} --preload --workers 2 --threads 4 --log-level warning"
        with running(
            nodes, folder, "gunicorn", *options.split(), *arguments, pass_fds=[descriptor]
        ):
            # Connections are then refused if gunicorn fails to start.
            listener.close()
            yield url


class Visitor:
    """A browser with cookies of its own. An error status raises `HTTPError`."""

    def __init__(self, url: str) -> None:
        self._url = url
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()
        self._opener = urllib.request.build_opener(*handlers)

    def read(self, path: str, body: bytes | None = None) -> bytes:
        with self._opener.open(self._url + path, body, timeout=120) as response:
            return bytes(response.read())

    def json(self, path: str, body: bytes | None = None) -> Any:
        return json.loads(self.read(path, body))
