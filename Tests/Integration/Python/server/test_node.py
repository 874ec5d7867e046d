"""What a node does for browsers and for Prometheus."""

import http.client
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import PROGRAMS, ROOT, Cluster, served, until
from ports import free_ports


def fetch(cluster: Cluster, method: str, path: str, **fields: str) -> tuple[int, str | None, str]:
    """The status, the allowed origin and the body of the response."""
    return served(f"{method} {path}", lambda: fetch_once(cluster, method, path, fields))


def fetch_once(
    cluster: Cluster, method: str, path: str, fields: dict[str, str]
) -> tuple[int, str | None, str]:
    connection = http.client.HTTPConnection(cluster.url(1).removeprefix("http://"), timeout=30)
    try:
        connection.request(
            method, path, headers={k.replace("_", "-"): v for k, v in fields.items()}
        )
        response = connection.getresponse()
        return (
            response.status,
            response.getheader("Access-Control-Allow-Origin"),
            response.read().decode(),
        )
    finally:
        connection.close()


@pytest.mark.parametrize("page", ["http://localhost:3000", "http://127.0.0.1", "https://[::1]:1"])
def test_open_nodes_serve_pages_on_their_own_hosts(cluster: Cluster, page: str) -> None:
    site = {"Origin": page, "Sec_Fetch_Site": "cross-site"}
    preflight = {**site, "Access_Control_Request_Method": "DELETE"}
    assert fetch(cluster, "OPTIONS", "/queue/pages", **preflight)[:2] == (204, "*")
    assert fetch(cluster, "DELETE", "/queue/pages", **site)[:2] == (200, "*")


@pytest.mark.parametrize("page", ["http://elsewhere.example", "http://127.0.0.1.example", "null"])
def test_open_nodes_keep_other_pages_out(cluster: Cluster, page: str) -> None:
    for method, path in [("GET", "/locks"), ("DELETE", "/queue/pages"), ("OPTIONS", "/images")]:
        status, allowed, body = fetch(cluster, method, path, Origin=page)
        assert (status, allowed) == (403, None)
        assert "ALLOWED_ORIGINS" in body


def test_a_browser_elsewhere_is_not_given_loopback_addresses(cluster: Cluster) -> None:
    assert '"urls":[]' in fetch(cluster, "GET", "/cluster", Host="10.0.0.5:8000")[2]


def test_closed_nodes_serve_each_page_that_has_a_token(closed_cluster: Cluster) -> None:
    page, token = "https://shop.example", f"Bearer {closed_cluster.access}"
    preflight = {"Origin": page, "Access_Control_Request_Method": "POST"}
    assert fetch(closed_cluster, "OPTIONS", "/lock/a", **preflight)[:2] == (204, "*")
    assert fetch(closed_cluster, "POST", "/lock/a", Origin=page)[:2] == (401, "*")
    assert fetch(closed_cluster, "POST", "/lock/a", Origin=page, Authorization=token)[0] == 200
    assert fetch(closed_cluster, "GET", "/clients/javascript/index.js")[0] == 200
    assert fetch(closed_cluster, "GET", "/clients/../locks")[0] == 404


def test_nodes_in_watch_mode_allow_only_their_public_origins(tmp_path: Path) -> None:
    urls = "https://a.example:8001/, b.example:8002"
    with Cluster(tmp_path, ACCESS="watch", PUBLIC_URLS=urls) as cluster:
        named = cluster.call("GET", "/cluster")["urls"]
        assert named == ["https://a.example:8001", "b.example:8002"]
        assert fetch(cluster, "POST", "/lock/a", Origin="http://b.example")[:2] == (200, "*")
        assert fetch(cluster, "POST", "/lock/b", Origin="http://c.example")[:2] == (403, None)


def test_the_node_has_the_files_of_the_checkout(cluster: Cluster) -> None:
    for file in [*ROOT.glob("clients/console/*.js"), *ROOT.glob("clients/javascript/*.js")]:
        assert cluster.request("GET", f"/{file.relative_to(ROOT)}") == (200, file.read_bytes())


def test_metrics_show_the_fullest_queues_and_all_dead_letters(own_cluster: Cluster) -> None:
    for number in range(120):
        own_cluster.call("POST", f"/queue/q{number}", {})
    own_cluster.call("POST", "/queue/z-long", {})
    own_cluster.call("POST", "/queue/z-long", {})
    odd = "/queue/z%22%5C"
    own_cluster.call("POST", f"{odd}?attempts=1", {})
    job = own_cluster.call("POST", f"{odd}/receive")
    own_cluster.call("POST", f"{odd}/nack", {"receipt": job["receipt"]})

    def metrics() -> str:
        return fetch(own_cluster, "GET", "/metrics", Accept="text/plain")[2]

    assert metrics().count("parley_queue_depth{") == 100
    assert 'parley_queue_depth{queue="z-long"} 2\n' in metrics()
    assert 'parley_queue_dead_letters{queue="z\\"\\\\"} 1\n' in metrics()
    assert "\nparley_dead_letters 1\n" in metrics()
    assert own_cluster.call("DELETE", f"{odd}/dead")["count"] == 1
    until(lambda: "\nparley_dead_letters 0\n" in metrics(), "no dead letters")


def test_doctor_reports_the_free_disk_space(tmp_path: Path) -> None:
    command = [str(PROGRAMS / "parley"), "doctor", "--here", "--data-dir", str(tmp_path)]
    ports = dict(
        zip(["PORT", "WEBSOCKET_PORT", "XMLRPC_PORT"], map(str, free_ports(3)), strict=True)
    )
    variables = {**ports, "BIND": f"127.0.0.1:{free_ports(1)[0]}"}
    output = subprocess.run(command, env=variables, capture_output=True, text=True).stdout
    [(number, unit)] = re.findall(r"has (\d+) ([MG])B left", output)
    scale = {"M": 2**20, "G": 2**30}[unit]
    # Other programs write to the disk in the meantime.
    assert abs(int(number) * scale - shutil.disk_usage(tmp_path).free) < 2**31
