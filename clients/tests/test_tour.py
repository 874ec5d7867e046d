"""A program of each library uses every service, with a token and TLS, while the leader dies."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from driving import Start


@pytest.fixture
def secured(tmp_path: Path) -> Iterator[Cluster]:
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout key -out cert"
    names = ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*make.split(), *names], cwd=tmp_path, check=True, capture_output=True)
    files = {"TLS_CERT": str(tmp_path / "cert"), "TLS_KEY": str(tmp_path / "key")}
    with Cluster(tmp_path / "cluster", ACCESS="closed", **files) as nodes:
        yield nodes


def test_each_service_keeps_its_data_when_the_leader_is_killed(
    start: Start, secured: Cluster
) -> None:
    nodes, authority = secured.nodes.replace("http:", "https:"), secured.settings["TLS_CERT"]
    assert start(nodes, PARLEY_CA=authority).failure("get", key="price")["status"] == 401
    program, worker = (
        start(nodes, PARLEY_CA=authority, PARLEY_ACCESS=secured.access) for _ in range(2)
    )
    program.call("set", key="price", value=7)
    fence = program.call("lock", name="stock")
    program.call("send", queue="orders", data={"n": 1})
    image = program.call("upload", text="GIF89a")
    program.call("join", room="desk", user="test", create=True)
    program.call("say", text="before")

    secured.kill(secured.leader())

    assert program.call("increment", key="price") == 8
    assert program.call("lock", name="stock") > fence
    worker.begin("work", queue="orders", grace=0)
    assert worker.read()["job"] == {"n": 1}
    assert program.call("download", id=image) == "GIF89a"
    program.call("say", text="after")
    assert [program.call("next") for _ in range(2)] == ["before", "after"]
