"""A command does what it says, or fails and leaves things as they were."""

import fcntl
import os
import pty
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from test_command import running
from test_export import run

from cluster import PROGRAMS, Cluster
from gateway import Gateway, Request, problem
from parley import Parley, ParleyError

pytestmark = pytest.mark.long

BIDI_CONTROLS = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


@pytest.fixture
def parley(closed: Cluster) -> Iterator[Parley]:
    with Parley(closed.nodes, token=closed.access) as client:
        yield client


def test_only_an_option_revokes_an_issuer(closed: Cluster, name: str) -> None:
    for words in [["ann"], [name], ["https://id.example.org/"], ["ann", "--issuer", name], []]:
        assert "--issuer NAME" in run(closed, "access", "revoke", *words, code=2)
    assert closed.call("GET", "/access/revoked")["revoked"] == []

    token = closed.token("--issuer", name, "--user", "ann", "--write", "cache*:")
    run(closed, "access", "revoke", "--issuer", name)
    # After this read, node1 has applied the revocation too.
    assert closed.call("GET", "/access/revoked", node=1)["revoked"]
    with Parley(closed.url(1), token=token) as ann, pytest.raises(ParleyError, match="401"):
        ann.cache.set(name, 1)
    run(closed, "access", "allow", "--issuer", name)
    assert closed.call("GET", "/access/revoked")["revoked"] == []


def test_a_download_replaces_a_file_only_when_it_is_complete(
    closed: Cluster, parley: Parley, tmp_path: Path
) -> None:
    image = parley.upload(content := os.urandom(9 << 20))
    (file := tmp_path / "cat.png").write_bytes(b"earlier")
    file.chmod(0o600)
    (link := tmp_path / "link").symlink_to(file)

    def fail_later(request: Request) -> bytes | None:
        return None if request.headers["range"].startswith("bytes=0-") else problem(410, "Gone")

    with Gateway(closed.url(1)) as gateway:
        gateway.intercept = fail_later
        run(closed, "images", "get-image", image, link, nodes=gateway.url, code=1)
    assert (file.read_bytes(), sorted(tmp_path.iterdir())) == (b"earlier", [file, link])
    for target in link, os.devnull:
        run(closed, "images", "get-image", image, target)
    assert file.read_bytes() == content
    assert (file.stat().st_mode & 0o777, link.is_symlink()) == (0o600, True)


def test_two_backups_do_not_write_one_file(closed: Cluster, tmp_path: Path) -> None:
    (backup := tmp_path / "nightly").write_bytes(b"earlier")
    (part := tmp_path / "nightly.part").write_bytes(b"x" * (20 << 20))
    with part.open("rb") as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        assert "another command" in run(closed, "backup", backup, code=1)
    assert (backup.read_bytes(), part.stat().st_size) == (b"earlier", 20 << 20)
    run(closed, "backup", backup)
    run(closed, "restore", backup, "--check")


@pytest.mark.parametrize(("line", "code"), [("delete-image nothing", 1), ("lsit", 2)])
def test_a_script_at_the_prompt_fails_if_any_line_does(
    closed: Cluster, line: str, code: int
) -> None:
    with running(closed.nodes, "images", PARLEY_ACCESS=closed.access) as process:
        process.communicate(f"{line}\nlist\n")
    assert process.returncode == code


def test_no_text_reverses_a_terminal(closed: Cluster, parley: Parley, name: str) -> None:
    def on_terminal(*words: str) -> str:
        screen, terminal = pty.openpty()
        command = [str(PROGRAMS / "parley"), *words]
        subprocess.run(command, env=closed.environment, stdout=terminal, check=True)
        os.write(terminal, b"\0")
        output = b""
        while not output.endswith(b"\0"):
            output += os.read(screen, 4_096)
        os.close(screen)
        os.close(terminal)
        return output.decode()

    text = f"a{BIDI_CONTROLS}gnp.exe"
    image = parley.upload(text.encode(), text)
    parley.cache.set(name, text)
    assert "agnp.exe" in run(closed, "images", "list")
    assert "agnp.exe" in on_terminal("images", "list", "--json")
    assert "agnp.exe" in on_terminal("images", "get-image", image)
    assert "agnp.exe" in on_terminal("cache", "get", name)
    assert run(closed, "cache", "get", name) == f"{text}\n"
