"""The mode in which deploy.sh starts a stack. `make test-docker` runs it with real engines."""

import re
import subprocess
from pathlib import Path

import pytest

from cluster import ROOT

#: Has the services whose modes are in MODES. No node answers, so deploy.sh ends at `stack deploy`.
DOCKER = r"""#!/bin/bash
modes=($MODES)
case "$1 $2 $5" in
    "info --format "*) echo "active true" ;;
    "node ls "*) echo machine ;;
    "service inspect "*Env*) printf 'PORT=1\nACCESS=%s\n' "${modes[${3: -1} - 1]}" ;;
    "secret ls "*) [[ $LEFT != secret ]] || echo 1 ;;
    "volume ls "*) [[ $LEFT != volume ]] || echo 1 ;;
    "secret create "*) cat >/dev/null ;;
    "service ls "* | "network ls "*) ;;
    "stack deploy "*) echo "deploying with ACCESS=$ACCESS." >&2; exit 1 ;;
    *) exit 1 ;;
esac
"""


def deploy(directory: Path, modes: str = "", left: str = "") -> str:
    (directory / "docker").write_text(DOCKER)
    (directory / "docker").chmod(0o755)
    return subprocess.run(
        [ROOT / "deployment/scripts/deploy.sh", "-e", directory / "settings"],
        env={"PATH": f"{directory}:/usr/bin:/bin", "MODES": modes, "LEFT": left},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    ).stderr


@pytest.mark.parametrize(
    ("settings", "modes", "expected"),
    [
        ("", "", "closed"),
        ("ACCESS=\n", "", "closed"),
        (f"CLUSTER_KEY={'ab' * 32}", "", "closed"),
        ("ACCESS=open\n", "", "open"),
        ("", "open open open", "open"),
        ("", "watch watch watch", "watch"),
        ("", "closed closed closed", "closed"),
        ("ACCESS=closed\n", "open open open", "closed"),
    ],
)
def test_a_new_stack_is_closed_and_a_running_one_keeps_its_mode(
    tmp_path: Path, settings: str, modes: str, expected: str
) -> None:
    (tmp_path / "settings").write_text(settings)
    assert f"with ACCESS={expected}." in deploy(tmp_path, modes, "secret" if modes else "")
    assert re.findall(r"^ACCESS=(.*)", (tmp_path / "settings").read_text(), re.M) == [expected]
    # After `docker stack rm`.
    assert f"with ACCESS={expected}." in deploy(tmp_path, left="secret")


@pytest.mark.parametrize(
    ("modes", "left"), [("", "secret"), ("", "volume"), ("open closed closed", "secret")]
)
def test_the_mode_of_an_older_stack_is_not_guessed(tmp_path: Path, modes: str, left: str) -> None:
    (tmp_path / "settings").touch()
    output = deploy(tmp_path, modes, left)
    assert "Add ACCESS=closed" in output and "deploying" not in output


def test_the_stack_file_has_no_mode_of_its_own() -> None:
    text = (ROOT / "deployment/docker-compose.prod.yml").read_text()
    assert re.findall(r"^ +ACCESS: (.*)", text, re.M) == ["${ACCESS:-}"]
