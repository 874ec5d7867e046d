"""The JavaScript library. The cases are the exported functions in javascript/; NODE runs them."""

import contextlib
import functools
import http.server
import json
import os
import re
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from browsers import launch

from cluster import PROGRAMS, ROOT, Cluster, Proxy

pytestmark = pytest.mark.long

CASES = Path(__file__).parent / "javascript"


def cases(*files: str) -> list[tuple[str, str]]:
    pattern = re.compile(r"^export (?:async )?function (\w+)", re.MULTILINE)
    return [(file, name) for file in files for name in pattern.findall((CASES / file).read_text())]


def make_certificate(directory: Path) -> str:
    command = "openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=test"
    names = ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*command.split(), *names], cwd=directory, check=True, capture_output=True)
    return str(directory)


def backend_key(cluster: Cluster, backend: str) -> str:
    command = [str(PROGRAMS / "parley"), "access", "key", backend]
    return subprocess.check_output(command, env=cluster.settings, text=True).strip()


def run(file: str, name: str, cluster: Cluster, directory: Path) -> None:
    """Runs a case, and executes the commands that it prints."""
    with (
        Proxy(cluster.url(1)) as proxy,
        subprocess.Popen(
            [os.environ.get("NODE", "node"), CASES / "run.js", file, name],
            env={**cluster.environment, "PROXY_URL": proxy.url},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as process,
    ):
        commands: dict[str, Callable[..., object]] = {
            "kill": cluster.kill,
            "start": cluster.start,
            "pause": cluster.pause,
            "resume": cluster.resume,
            "key": lambda backend: backend_key(cluster, backend),
            "token": cluster.token,
            "lose": lambda marker, hang=False: proxy.lose(marker.encode(), hang),
            "lost": lambda: proxy.lost,
            "connections": lambda: proxy.connections,
            "directory": lambda: str(directory),
            "certificate": lambda: make_certificate(directory),
        }
        assert process.stdin and process.stdout
        limit = threading.Timer(90, process.kill)
        limit.start()
        try:
            for line in process.stdout:
                command, *arguments = json.loads(line)
                reply = json.dumps(commands[command](*arguments))
                with contextlib.suppress(BrokenPipeError):
                    os.write(process.stdin.fileno(), f"{reply}\n".encode())
            assert process.wait() == 0, "the case failed or hung; see its standard error"
        finally:
            limit.cancel()
            process.kill()


SHARED = cases("arguments.js", "bulks.js", "calls.js", "chat.js", "leases.js", "rooms.js")
SHARED += cases("canceling.js", "inbox.js", "late.js", "loads.js", "refusals.js", "streams.js")
SHARED += cases("values.js")


@pytest.mark.parametrize(("file", "name"), SHARED)
def test_with_shared_nodes(file: str, name: str, cluster: Cluster, tmp_path: Path) -> None:
    run(file, name, cluster, tmp_path)


@pytest.mark.parametrize(("file", "name"), cases("faults.js"))
def test_with_own_nodes(file: str, name: str, tmp_path: Path) -> None:
    with Cluster(tmp_path / "cluster", ACCESS="closed", HISTORY_COUNT="5") as cluster:
        run(file, name, cluster, tmp_path)


def test_the_recipe_of_the_readme_runs_on_one_of_three_hosts(cluster: Cluster, name: str) -> None:
    library = ROOT / "clients/javascript"
    section = (library / "README.md").read_text().partition("## Run this on one host only")[2]
    program, output = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)[:2]
    program = program.replace("parley-client", (library / "index.js").as_uri())
    command = [os.environ.get("NODE", "node"), "--input-type=module", "--eval"]
    command.append(program.replace('"nightly"', json.dumps(name)))

    def host(_: int) -> str:
        return subprocess.check_output(command, env=cluster.environment, text=True, timeout=90)

    try:
        # The last host starts after the work is done, as one with a slow clock would.
        with ThreadPoolExecutor() as pool:
            printed = [*pool.map(host, range(2)), host(2)]
    finally:
        fence = cluster.call("GET", f"/lock/{name}")["fence"]
        cluster.request("DELETE", f"/lock/{name}?token={fence}")
    assert sorted(printed) == ["", "", output]


def in_page(function: str, **argument: object) -> Any:
    """Calls a function of page.js in a page of another site."""
    files = functools.partial(http.server.SimpleHTTPRequestHandler, directory=ROOT / "clients")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), files) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            # A page from 127.0.0.1 would count as secure, and have all of `crypto`.
            alias = "--host-resolver-rules=MAP page.test 127.0.0.1"
            with launch(alias, "--no-proxy-server") as browser:
                page = browser.new_page()
                page.goto(f"http://page.test:{server.server_port}/tests/javascript/")
                module = "(await import('/tests/javascript/page.js'))"
                return page.evaluate(f"async (it) => {module}.{function}(it)", argument)
        finally:
            server.shutdown()


def test_a_page_of_an_allowed_site_chats_and_uploads_without_tokens(
    tmp_path: Path, name: str
) -> None:
    with Cluster(tmp_path, ALLOWED_ORIGINS="page.test") as cluster:
        seen = in_page("visitOpenNodes", nodes=cluster.urls, name=name)
    assert seen == {"readSequence": 1, "revision": 1, "image": "GIF89a", "deleted": 404}


def test_a_page_on_plain_http_uses_every_service(closed_cluster: Cluster) -> None:
    closed_cluster.kill(1)
    seen = in_page("visit", nodes=closed_cluster.urls, token=closed_cluster.access)
    assert seen.pop("node") in closed_cluster.urls[1:]
    assert seen == {
        "isSecureContext": False,
        "value": "茶",
        "conflict": "Conflict",
        "job": {"n": 1},
        "received": "hello",
        "name": "a.gif",
        "image": ["image/gif", True],
        "streamed": [True, True, True],
    }
