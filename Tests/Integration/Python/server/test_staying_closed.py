"""A closed cluster stays closed, and takes other machines' tokens only over TLS."""

import base64
import http.client
import json
import ssl
import subprocess
from pathlib import Path

import pytest
from addresses import OTHER, Nodes, in_own_network, request
from findings import assert_finding
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

from cluster import NODES, PROGRAMS, Cluster, chat_request, until


def restart(nodes: Cluster, *members: int, access: str) -> None:
    nodes.settings["ACCESS"] = access
    for node in members:
        nodes.kill(node)
        nodes.start(node)


def mode(nodes: Cluster, node: int) -> str:
    return str(nodes.call("GET", "/cluster", node=node)["access"])


def is_closed(nodes: Cluster, node: int) -> bool:
    """A node ends its connections at the moment when it closes."""
    try:
        return mode(nodes, node) == "closed"
    except OSError:
        return False


def test_a_node_without_access_follows_its_cluster(tmp_path: Path) -> None:
    with in_own_network(Nodes(tmp_path)) as nodes:
        nodes.access = nodes.token("--write", "*")
        bearer = {"Authorization": f"Bearer {nodes.access}"}
        with connect(f"ws://127.0.0.1:{nodes.port(1)}", proxy=None) as chat:
            chat_request(chat, "list_rooms", "rooms_list")
            restart(nodes, 3, access="closed")
            with pytest.raises(ConnectionClosed, match="1012"):
                chat.recv(60)
        until(lambda: is_closed(nodes, 2), "node2 to close")

        # Without a leader it cannot know, and must not turn a client away for good.
        nodes.settings["ACCESS"] = ""
        for node in NODES:
            nodes.kill(node)
        nodes.start(1, wait=False)
        until(lambda: answers(nodes), "node1 to listen")
        connection = http.client.HTTPConnection(OTHER, nodes.port(1), timeout=30)
        connection.request("GET", "/cache/a", headers=bearer)
        response = connection.getresponse()
        assert (response.status, b"does not know yet" in response.read()) == (503, True)
        connection.close()

        nodes.start(2, 3)
        until(lambda: nodes.is_ready(1), "node1 to be ready")
        for host in ["127.0.0.1", OTHER]:
            assert request(host, nodes.port(1), "GET /cache/a")[0] == 401
            assert request(host, nodes.port(1), "GET /cache/a", None, **bearer)[0] == 404


def answers(nodes: Cluster) -> bool:
    try:
        return nodes.request_once("GET", "/cluster", node=1)[0] == 200
    except OSError:
        return False


@pytest.mark.long
def test_a_stray_setting_is_reported_and_opens_no_other_node(tmp_path: Path) -> None:
    with Cluster(tmp_path, ACCESS="closed") as nodes:
        restart(nodes, 1, access="open")
        assert "ACCESS=open on all members" in assert_finding(nodes, "access_differs", "warning")
        doctor = [str(PROGRAMS / "parley"), "doctor"]
        report = subprocess.run(doctor, env=nodes.environment, capture_output=True, text=True)
        assert "disagree about ACCESS: closed on node2, node3" in report.stdout
        restart(nodes, 2, 3, access="")
        assert [mode(nodes, node) for node in NODES] == ["open", "closed", "closed"]


def test_closed_data_is_not_served_without_the_key(tmp_path: Path) -> None:
    with Cluster(tmp_path, ACCESS="closed") as nodes:
        restart(nodes, 1, access="")
        until(lambda: is_closed(nodes, 1), "node1 to close")
        for node in NODES:
            nodes.kill(node)
        nodes.settings["CLUSTER_KEY"] = ""
        nodes.start(*NODES, wait=False)
        logs = [tmp_path / f"node{node}.log" for node in NODES]
        refusal = "belongs to a closed cluster, but CLUSTER_KEY is not set"
        until(lambda: any(refusal in log.read_text() for log in logs), "a node to refuse")
        assert not any(map(nodes.is_ready, NODES))


@pytest.mark.parametrize("required", ["", "0"])
def test_a_certificate_keeps_tokens_off_the_plain_network(tmp_path: Path, required: str) -> None:
    certificate, key = str(tmp_path / "cert"), str(tmp_path / "key")
    command = (
        f"openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -addext subjectAltName=IP:{OTHER}"
    )
    subprocess.run([*command.split(), "-keyout", key, "-out", certificate], check=True)
    settings = {"TLS_CERT": certificate, "TLS_KEY": key, "TLS_REQUIRED": required}
    with in_own_network(Nodes(tmp_path, ACCESS="closed", **settings)) as nodes:
        token = nodes.token("--write", "*", "--for", "30m")
        bearer = {"Authorization": f"Bearer {token}"}
        basic = {"Authorization": "Basic " + base64.b64encode(f"x:{token}".encode()).decode()}
        for port in [nodes.ports[name] for name in ["http", "tcp", "calls"]]:
            for status, body in [
                request(OTHER, port, "GET /cluster", None, **bearer),
                request(OTHER, port, "GET /cluster", None, **basic),
                request(OTHER, port, f"GET /cluster?access_token={token}"),
            ]:
                assert status == (200 if required == "0" else 401)
                assert status == 200 or "only over TLS" in body
            assert request(OTHER, port, "GET /ready")[0] == 200
            assert request("127.0.0.1", port, "GET /cluster", None, **bearer)[0] == 200

        trust = ssl.create_default_context(cafile=certificate)
        for scheme, context in [("ws", None), ("wss", trust)]:
            url = f"{scheme}://{OTHER}:{nodes.ports['chat']}"
            with connect(url, ssl=context, proxy=None) as chat:
                chat.send(json.dumps({"type": "authenticate", "token": token}))
                is_accepted = json.loads(chat.recv(60))["type"] == "authenticated"
                assert is_accepted == bool(context or required)
