"""Two closed clusters with certificates share a room over TLS."""

import json
import subprocess
from pathlib import Path

from websockets.sync.client import connect

from cluster import PROGRAMS, Cluster, chat_request, until


def closed_cluster(directory: Path, name: str) -> Cluster:
    """Its certificate for localhost is its own CA."""
    directory.mkdir()
    command = "req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout key -out certificate"
    subprocess.run(["openssl", *command.split()], cwd=directory, check=True)
    files = {"TLS_CERT": f"{directory}/certificate", "TLS_KEY": f"{directory}/key"}
    heartbeats = {"HEARTBEAT_INTERVAL": "1", "HEARTBEAT_TIMEOUT": "60"}
    return Cluster(directory, ACCESS="closed", FEDERATION_ID=name, **heartbeats, **files)


def address(host: Cluster, machine: str = "localhost") -> str:
    token = host.token("--user", "peer", "--write", "peer*:", "--write", "room*:shared/")
    return f"https://parley:{token}@{machine}:{host.rpc_port(1)}"


def test_a_guest_follows_a_shared_room_over_tls(tmp_path: Path) -> None:
    east, west = (closed_cluster(tmp_path / name, name) for name in ("east", "west"))
    for own, other in ((east, west), (west, east)):
        own.settings["FEDERATION_PEERS"] = f"{other.settings['FEDERATION_ID']}:{address(other)}"
        own.settings["FEDERATION_CA"] = other.settings["TLS_CERT"]
    with east, west, connect(west.url(1).replace("http", "ws"), proxy=None) as chat:
        chat_request(chat, "authenticate", "authenticated", token=west.access)
        east.call("POST", "/rooms", {"room_name": "staff"})
        room = east.call("POST", "/rooms", {"room_name": "shared/tea"})["room_id"]
        east.call("POST", f"/rooms/{room}/messages", {"content": "secret"})
        rooms = until(
            lambda: chat_request(chat, "discover_rooms", "global_rooms_list")["rooms"], "a room"
        )
        assert [each["room_name"] for each in rooms] == ["shared/tea"]

        def receive(kind: str) -> dict[str, object]:
            while (message := json.loads(chat.recv(60)))["type"] != kind:
                pass
            return dict(message["data"])

        chat_request(
            chat, "join_room", "join_room_success", room_id=room, username="test", updates=True
        )
        assert receive("new_message")["username"] == "test@east"
        east.call("DELETE", f"/rooms/{room}/messages/1")
        assert receive("message_deleted")["sequence_number"] == 1


def test_a_peer_needs_a_trusted_certificate_for_its_address(tmp_path: Path) -> None:
    def call(url: str, **variables: str) -> subprocess.CompletedProcess[str]:
        command = [str(PROGRAMS / "parley-node"), "call", "--timeout", "60", "heartbeat", url]
        return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)

    with closed_cluster(tmp_path / "east", "east") as east:
        authority = east.settings["TLS_CERT"]
        assert json.loads(call(address(east), FEDERATION_CA=authority).stdout)["node_id"] == "east"
        assert "TLS failed" in call(address(east)).stderr
        assert "TLS failed" in call(address(east, "127.0.0.1"), FEDERATION_CA=authority).stderr
