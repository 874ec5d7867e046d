"""Members that move, leave and return, and certificates that change under a running node."""

import shutil
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from cluster import NODES, PROGRAMS, Cluster, until

pytestmark = pytest.mark.long


def parley(nodes: Cluster, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(PROGRAMS / "parley"), *arguments]
    return subprocess.run(
        command, env=nodes.environment, capture_output=True, text=True, check=False
    )


def restart(nodes: Cluster, node: int, knowing: int = 0) -> None:
    """The node finds at most one peer. The resolver refuses an empty label without a query."""
    nodes.settings["PEERS"] = ",".join(
        f"{n}={'127.0.0.1' if n == knowing else f'pod-{n}..stale'}:{nodes.peer_port(n)}"
        for n in NODES
    )
    nodes.start(node, wait=False)


def test_members_find_each_other_without_dns(tmp_path: Path) -> None:
    def is_linked(node: int) -> bool:
        return (
            nodes.is_ready(node)
            and nodes.call("GET", "/metrics", node=node)["voters_connected"] == 3
        )

    nodes = Cluster(tmp_path)
    try:
        restart(nodes, 1)
        restart(nodes, 2, knowing=1)
        restart(nodes, 3, knowing=1)
        until(lambda: all(map(is_linked, NODES)), "node1 to introduce the others")
        add = ["cluster", "add", "--if-needed"]
        until(lambda: parley(nodes, *add, "pod-2").returncode == 0, "the name of a pod")
        assert parley(nodes, *add, "other-2").returncode == 2
        nodes.stop(1)
        for node in 2, 3:
            nodes.kill(node)
        for node in NODES:
            restart(nodes, node)
        until(lambda: all(map(is_linked, NODES)), "node1 to remember the others")
    finally:
        nodes.__exit__()


def test_a_script_can_repeat_membership_commands(tmp_path: Path) -> None:
    def change(action: str, name: str, members: list[str]) -> None:
        for _ in range(2):
            result = parley(nodes, "cluster", action, name, "--if-needed", "--timeout", "60s")
            assert result.returncode == 0, result
        until(lambda: nodes.call("GET", "/cluster")["members"] == members, f"{members}")

    def wipe() -> None:
        nodes.kill(3)
        until(lambda: nodes.call("GET", "/metrics")["failures_tolerated"] == 0, "the metric")
        shutil.rmtree(tmp_path / "node3")
        nodes.start(3, wait=False)
        until(lambda: nodes.call("GET", "/cluster")["newcomers"], "the new node")

    with Cluster(tmp_path) as nodes:
        assert nodes.call("GET", "/metrics")["failures_tolerated"] == 1
        wipe()
        change("replace", "node3", ["node1", "node2", "node3.2"])
        assert parley(nodes, "cluster", "remove", "node3").returncode == 1
        assert parley(nodes, "cluster", "remove", "nod3", "--if-needed").returncode == 2
        assert parley(nodes, "cluster", "remove", "ip-10-0-0-2").returncode == 1
        change("remove", "node3", ["node1", "node2"])
        wipe()
        change("add", "node3", ["node1", "node2", "node3.3"])


def test_a_removed_member_is_no_longer_dialed(tmp_path: Path) -> None:
    def is_left_alone() -> bool:
        try:
            listener.accept()[0].close()
        except TimeoutError:
            return True
        return False

    with Cluster(tmp_path) as nodes:
        assert parley(nodes, "cluster", "remove", "node3").returncode == 0
        nodes.kill(3)
        with socket.create_server(("127.0.0.1", nodes.peer_port(3))) as listener:
            listener.settimeout(3)
            until(is_left_alone, "the last attempt", 30)


def issue(directory: Path, days: int) -> str:
    """Writes a key and a certificate, and returns the latter."""
    directory.mkdir()
    for command in (
        "req -new -newkey ed25519 -nodes -subj /CN=localhost -keyout key -out request",
        f"x509 -req -in request -signkey key -days {days} -out certificate",
    ):
        subprocess.run(["openssl", *command.split()], cwd=directory, check=True)
    return (directory / "certificate").read_text()


def test_an_expired_certificate_is_reported_until_its_files_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def served() -> set[str]:
        return {ssl.get_server_certificate(("127.0.0.1", nodes.port(n))) for n in NODES}

    old, new, link = issue(tmp_path / "old", -1), issue(tmp_path / "new", 1), tmp_path / "tls"
    link.symlink_to("old")
    with Cluster(tmp_path, TLS_CERT=f"{link}/certificate", TLS_KEY=f"{link}/key") as nodes:
        assert served() == {old}
        assert "the certificate of node2 expired on" in parley(nodes, "doctor").stdout
        assert "the certificate expired on" in (tmp_path / "node1.log").read_text()
        nodes.nodes = f"https://localhost:{nodes.port(1)}"
        monkeypatch.setenv("PARLEY_CA", f"{link}/certificate")
        assert "parley cluster renew" in parley(nodes, "doctor").stdout
        link.unlink()
        link.symlink_to("new")
        until(lambda: served() == {new}, "the new certificate")
        assert nodes.call("GET", "/metrics")["certificate_expiring"] == 0
