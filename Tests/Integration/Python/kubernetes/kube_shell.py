"""Runs commands, including those of docs/operating/Kubernetes.md, against the test's Kubernetes."""

import base64
import json
import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

_PAGE = Path("docs/operating/Kubernetes.md").read_text()
#: The page's code blocks, by the names in their markers.
BLOCKS: dict[str, str] = dict(re.findall(r"<!-- test: (\S+) -->\n```sh\n(.*?)```", _PAGE, re.S))
unused_blocks = set(BLOCKS)


def attempt(script: str) -> subprocess.CompletedProcess[str]:
    command = ["timeout", "420", "bash", "-euo", "pipefail", "-c", script]
    start = time.strftime("%T")
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    with open("/var/log/commands.log", "a") as log:
        print(f"{start} $ {script}\n{done.stdout[:2000]}{done.stderr}", file=log)
    return done


def run(script: str) -> str:
    done = attempt(script)
    assert done.returncode == 0, (
        f"exit code {done.returncode}: {script}\n{done.stdout}{done.stderr}"
    )
    return done.stdout.strip()


def refused(script: str, reason: str) -> None:
    done = attempt(script)
    assert done.returncode != 0 and reason in done.stderr, (script, reason, done.stderr)


def block(name: str) -> str:
    unused_blocks.discard(name)
    return BLOCKS[name]


def page(name: str) -> str:
    return run(block(name))


def get(what: str) -> Any:
    return json.loads(run(f"kubectl get {what} -o json"))


def secret(name: str, entry: str) -> str:
    return base64.b64decode(get(f"secret/{name}")["data"][entry]).decode()


def until(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < end, f"timed out waiting for {what}"
        time.sleep(1)
