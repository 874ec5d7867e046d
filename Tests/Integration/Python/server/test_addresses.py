"""Which addresses a node serves. Each test has a network of its own, which takes root."""

import json
import subprocess
import xmlrpc.client
from pathlib import Path

import pytest
from addresses import OTHER, Nodes, in_own_network, request
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

from cluster import ROOT, chat_request


def list_rooms(host: str, port: int, path: str = "/") -> None:
    with connect(f"ws://{host}:{port}{path}", proxy=None) as chat:
        chat_request(chat, "list_rooms", "rooms_list")


def test_without_access_other_addresses_get_only_health_checks_and_links(tmp_path: Path) -> None:
    with in_own_network(Nodes(tmp_path)) as nodes:
        ports = nodes.ports
        call = xmlrpc.client.dumps((), "heartbeat")
        refused = [
            *(request(OTHER, ports[name], "GET /cache/a") for name in ["http", "tcp", "calls"]),
            *(request(OTHER, ports["http"], f"GET {path}") for path in ["/backup", "/metrics"]),
            request(OTHER, ports["http"], "POST /cache/a", '{"data": 1}'),
            # The refusal does not wait for a long body.
            request(OTHER, ports["http"], "POST /cache/a", None, **{"Content-Length": "100000"}),
            request(OTHER, ports["http"], "POST /images"),
            request(OTHER, ports["calls"], "POST /", call),
        ]
        for status, body in refused:
            assert status == 403
            assert "ACCESS=open" in json.loads(body)["detail"]
        for name in ["http", "tcp", "chat"]:
            with pytest.raises(InvalidStatus, match="403"):
                list_rooms(OTHER, ports[name], "/health")
            list_rooms("127.0.0.1", ports[name])
        for name in ["http", "tcp", "calls"]:
            assert request(OTHER, ports[name], "GET /health")[0] == 200
            assert request(OTHER, ports[name], "GET /ready")[0] == 200
        assert nodes.request("GET", "/cache/a")[0] == 404
        assert nodes.call("GET", "/cluster")["loopback_only"] is True


def test_without_access_an_upload_client_is_told_what_to_set(tmp_path: Path) -> None:
    # The client needs Debian's python3-cryptography, which `make test` installs.
    key, image = "ab" * 32, tmp_path / "image"
    image.write_bytes(b"GIF89a")
    with in_own_network(Nodes(tmp_path, ENCRYPTION_KEY=key)) as nodes:
        client = ["/usr/bin/python3", str(ROOT / "Tests/Integration/peers/image_client.py")]
        client += [key, str(image), f"{OTHER}:{nodes.ports['tcp']}"]
        assert "ACCESS=open" in subprocess.check_output(client, text=True, timeout=60)
        assert nodes.call("GET", "/images")["images"] == []


def test_with_access_open_other_addresses_are_served(tmp_path: Path) -> None:
    with in_own_network(Nodes(tmp_path, ACCESS="open")) as nodes:
        assert request(OTHER, nodes.ports["http"], "POST /cache/a", '{"data": 1}')[0] == 200
        list_rooms(OTHER, nodes.ports["chat"])
        assert nodes.call("GET", "/cluster")["loopback_only"] is False


def test_all_ports_follow_bind_and_know_loopback_in_both_families(tmp_path: Path) -> None:
    if not Path("/proc/net/if_inet6").exists():
        pytest.skip("this machine has no IPv6")
    with in_own_network(Nodes(tmp_path, BIND="[::]")) as nodes:
        for host in ["::1", "127.0.0.1"]:
            assert request(host, nodes.ports["calls"], "GET /cluster")[0] == 200
        list_rooms("[::1]", nodes.ports["chat"])
        assert request(OTHER, nodes.ports["http"], "GET /cluster")[0] == 403


def test_without_a_key_another_address_cannot_pose_as_a_member(tmp_path: Path) -> None:
    nodes = Nodes(tmp_path, CLUSTER_KEY="")
    nodes.members_host = "127.0.0.1"
    link = {"Upgrade": "parley-peer", "Connection": "Upgrade"}
    with in_own_network(nodes):
        status, body = request(OTHER, nodes.ports["http"], "GET /", None, **link)
        assert status == 403
        assert "CLUSTER_KEY" in body
