"""How `parley` and the libraries reach a cluster: the scheme, the members and a wrong clock."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import NODES, PROGRAMS, Cluster, Proxy, until
from driving import Start, hosts

pytestmark = pytest.mark.long

WARNING = "token is sent unencrypted"
#: The CA has no key usage, which only strict clients mind.
CERTIFICATES = """
new='openssl req -x509 -newkey ed25519 -nodes'
$new -subj /CN=ca -keyout ca.key -out ca
$new -subj /CN=node -keyout key -out cert -CA ca -CAkey ca.key -addext subjectAltName=IP:127.0.0.1
"""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Closed nodes that also accept TLS. The clock of the first is two hours ahead."""
    folder = tmp_path_factory.mktemp("reach")
    subprocess.run(["sh", "-ec", CERTIFICATES], cwd=folder, check=True, capture_output=True)
    [library] = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    files = {"TLS_CERT": str(folder / "cert"), "TLS_KEY": str(folder / "key")}
    with Cluster(folder, ACCESS="closed", **files) as nodes:
        nodes.kill(1)
        nodes.settings |= {"LD_PRELOAD": str(library), "FAKETIME": "+2h"}
        nodes.settings["FAKETIME_DONT_FAKE_MONOTONIC"] = "1"
        nodes.settings["PUBLIC_URLS"] = f"http://nodes.test:{nodes.port(2)}"
        nodes.start(1)
        until(lambda: len(nodes.call("GET", "/cluster")["connected"]) == 2, "the links")
        yield nodes


def parley(nodes: Cluster, words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    """Unless PARLEY_ACCESS is given, it signs its own token."""
    known = {"CLUSTER_KEY": nodes.settings["CLUSTER_KEY"], "PARLEY_CA": f"{nodes.directory}/ca"}
    environment = {"PARLEY_HTTP_NODES": nodes.nodes, **known, **variables}
    command = [str(PROGRAMS / "parley"), *words.split()]
    print(
        done := subprocess.run(command, env=environment, input="", capture_output=True, text=True)
    )
    return done


def schemes(nodes: Cluster) -> list[tuple[str, str, str, bool]]:
    """An address, PARLEY_HTTP_NODES, TLS_REQUIRED, and whether that means TLS.

    nodes.test counts as another machine. The certificate lacks that name, so TLS to it fails.
    """
    address = f"nodes.test:{nodes.port(2)}"
    return [
        (address, f"https://{address.upper()}/", "", True),
        (address, "", "1", True),
        (address, "https://nodes.test", "0", False),
        (f"http://{address}", f"https://{address}", "1", False),
        (f"127.0.0.1:{nodes.port(2)}", "", "1", False),
    ]


@pytest.mark.parametrize("command", ["cache set a 1", "chat --user ann --room tea --create"])
def test_commands_choose_the_scheme(nodes: Cluster, tmp_path: Path, command: str) -> None:
    variables = {"PARLEY_ACCESS": nodes.access, **hosts(tmp_path, "127.0.0.1")}
    for address, listed, required, is_encrypted in schemes(nodes):
        words = f"{command} --node {address} --timeout {1 if is_encrypted else 60}"
        done = parley(nodes, words, PARLEY_HTTP_NODES=listed, TLS_REQUIRED=required, **variables)
        assert (done.returncode != 0) == is_encrypted
        assert done.stderr.count(WARNING) == (not is_encrypted and "nodes.test" in address)


def test_libraries_choose_the_scheme(start: Start, nodes: Cluster, tmp_path: Path) -> None:
    variables = {"PARLEY_ACCESS": nodes.access, **hosts(tmp_path, "127.0.0.1")}
    for address, listed, required, is_encrypted in schemes(nodes):
        options = {"addresses": address, "timeout": 1 if is_encrypted else 60}
        driver = start(listed, TLS_REQUIRED=required, **options, **variables)
        (driver.failure if is_encrypted else driver.call)("get", key="a")
        assert (WARNING in driver.stderr) == (not is_encrypted and "nodes.test" in address)


def test_commands_avoid_a_node_whose_clock_refuses_the_token(
    nodes: Cluster, tmp_path: Path
) -> None:
    token = nodes.token("--write", "*", "--for", "1h")
    for words in [
        "cache set a 1",
        "cluster add node2 --if-needed",
        f"chat --user ann --room tea --create --node {nodes.nodes}",
        f"backup {tmp_path}/backup",
        f"export {tmp_path}/export",
    ]:
        assert parley(nodes, f"{words} --timeout 60", PARLEY_ACCESS=token).returncode == 0
    alone = parley(nodes, f"cache get a --node {nodes.url(1)}", PARLEY_ACCESS=token)
    assert alone.returncode == 1 and "the token expired" in alone.stderr


def test_a_token_that_parley_signs_suits_a_wrong_clock(nodes: Cluster) -> None:
    for words in ["blocks verify", "chat --user ann --room tea --create"]:
        assert parley(nodes, f"{words} --node {nodes.url(1)} --timeout 60").returncode == 0


def test_libraries_avoid_a_node_whose_clock_refuses_the_token(
    start: Start, nodes: Cluster, name: str
) -> None:
    def refusals() -> int:
        return int(nodes.call("GET", "/metrics", node=1)["unauthenticated_total"])

    def meets_the_node(do: str, **fields: object) -> bool:
        """A client begins at a random node."""
        before = refusals()
        start(f"{nodes.url(1)},{nodes.url(2)}", PARLEY_ACCESS=token).call(do, **fields)
        return refusals() > before

    token = nodes.token("--write", "*", "--for", "1h")
    until(lambda: meets_the_node("set", key=name, value="a"), "a refused request")
    until(lambda: meets_the_node("join", room=name, user="ann", create=True), "a refused WebSocket")
    error = start(nodes.url(1), PARLEY_ACCESS=token).failure("set", key=name, value=1)
    assert (error["error"], error["status"]) == ("other", 401)


def test_one_address_leads_to_all_members(nodes: Cluster) -> None:
    def verified(options: str = "", **variables: str) -> tuple[list[str], str]:
        done = parley(nodes, f"blocks verify --json {options}", PARLEY_HTTP_NODES=url, **variables)
        return sorted(report["node"] for report in json.loads(done.stdout)), done.stderr

    url = nodes.url(2)
    until(lambda: verified()[0] == [f"node{node}" for node in NODES], "all reports")
    assert verified(f"--node {url}")[0] == ["node2"]
    names, warnings = verified(PARLEY_ACCESS=nodes.token("--write", "node:node2"))
    assert names == ["node2"] and "could not ask node3" in warnings


def test_the_members_behind_a_load_balancer_are_asked_directly(nodes: Cluster) -> None:
    def report() -> str:
        text = parley(nodes, "doctor", PARLEY_HTTP_NODES=balancer.url).stdout
        return text if text.count(" is ready as ") == len(NODES) else ""

    with Proxy(nodes.url(2), nodes.url(3)) as balancer:
        assert balancer.url.removeprefix("http://") not in until(report, "all members")


def test_a_member_that_is_found_gets_no_plain_token_if_the_cluster_has_tls(
    nodes: Cluster, tmp_path: Path
) -> None:
    def warns(**variables: str) -> bool:
        variables |= hosts(tmp_path, "127.0.0.1")
        return WARNING in parley(nodes, f"doctor --node {nodes.url(1)}", **variables).stderr

    until(lambda: warns(PARLEY_HTTP_NODES="nodes.test:1"), "node2 at its public address")
    assert not warns(PARLEY_HTTP_NODES="nodes.test:1", TLS_CERT="cert")
    assert not warns(PARLEY_HTTP_NODES="https://nodes.test:1")


def test_the_doctor_names_the_clock_and_is_a_strict_client(nodes: Cluster) -> None:
    def is_complete() -> bool:
        done = parley(nodes, f"doctor --node https://127.0.0.1:{nodes.port(2)}")
        rejected = re.findall(r"bad +strict clients reject .*key usage", done.stdout)
        clocks = re.findall(r"the clock of (\w+) is 7... s ahead", done.stdout)
        return (done.returncode, len(rejected), clocks) == (1, 3, ["node1"])

    until(is_complete, "the diagnosis")


def test_the_doctor_does_not_take_a_survivor_for_a_stray_node(
    nodes: Cluster, tmp_path: Path
) -> None:
    with Cluster(tmp_path) as other:
        other.kill(1)
        other.kill(2)
        until(lambda: not other.is_ready(3), "the loss of the quorum")
        addresses = f"{nodes.url(2)},{other.url(3)}"
        findings = parley(nodes, "doctor", PARLEY_HTTP_NODES=addresses).stdout
    assert "belong to 2 clusters" in findings and "belongs to another" not in findings
