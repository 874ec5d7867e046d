"""The commands of docs/Cluster.md, as printed, on servers that are namespaces."""

import contextlib
import re
import shlex
from collections.abc import Iterator

import pytest
from documents import blocks
from machines import SYSTEMD_ROOT, Network

from cluster import NODES, until

GUIDE = {marker: text for marker, _, text in blocks("docs/Cluster.md")}
OPERATOR = ". parley-cluster/operator.env\n"


def on(server: int, command: str) -> str:
    return f"ssh root@10.0.0.{server} {shlex.quote(command)}"


def install(server: int, bundle: str, program: str = "parley") -> str:
    return f"{on(server, f'{program} cluster install -')} <{bundle}"


def state(network: Network) -> list[str]:
    """Each server's settings, key and node process."""
    script = "cat /etc/parley/parley.env /etc/parley/tls/node.key; pidof parley-node"
    return [network.run(on(node, script)) for node in NODES]


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    directory = tmp_path_factory.mktemp("servers")
    if not SYSTEMD_ROOT and not Network.is_supported(directory):
        pytest.skip("namespaces and overlays cannot be created here")
    with contextlib.ExitStack() as cleanup:
        network = Network(directory, cleanup)
        for node in NODES:
            network.add_server(node)
            network.run(on(node, "sh /opt/parley/archive/install.sh"))
        network.run(on(1, "printf MEMBER_LIMIT=77 >>/etc/parley/parley.env"))
        network.run("umask 077\n" + GUIDE["init"] + GUIDE["bundles"])
        network.run(OPERATOR + "parley cache set greeting hello --timeout 2m")
        yield network


def test_the_readme_shows_the_commands_of_the_guide() -> None:
    [shown] = [text for *_, text in blocks("README.md") if "cluster init" in text]
    assert shown == GUIDE["init"] + GUIDE["bundles"] + GUIDE["check"]


def test_the_doctor_finds_nothing(network: Network) -> None:
    def is_healthy() -> bool:
        print(report := network.run(f"set +e\n{GUIDE['check']}exit 0"))
        problems = re.findall(r"^(?:warning|bad) .*", report, re.M)
        return "all 3 members are up" in report and all("ms per write" in line for line in problems)

    # A busy machine causes elections, and makes disks look slow.
    until(is_healthy, "a healthy cluster", 180)
    here = "parley doctor --here --settings /etc/parley/parley.env --data-dir /var/lib/parley/node1"
    assert "parley.env:" not in network.run(on(1, here))
    if SYSTEMD_ROOT:
        network.run(on(1, "systemctl is-enabled parley@node1; systemctl reload parley@node1"))


def test_a_client_needs_a_token_and_tls(network: Network) -> None:
    until(lambda: "hello" in network.run(OPERATOR + GUIDE["client"]), "the value")
    chat = "echo hi | parley chat --user ann --room tea --timeout 60"
    assert "ann: hi" in network.run(OPERATOR + chat)
    assert "hello" in network.run(on(2, "parley cache get greeting --timeout 60"))
    for node in NODES:
        url = f"https://10.0.0.{node}:8000/cache/greeting"
        assert '"status":401' in network.run(f"curl --cacert parley-cluster/ca.crt {url}")
    plain = network.run(OPERATOR + GUIDE["client"].replace("https:", "http:"))
    assert "https" in plain and "hello" not in plain


def test_other_users_of_a_server_cannot_read_the_keys(network: Network) -> None:
    readable = network.run(on(1, "find /etc/parley -type f -perm -o=r")).split()
    assert sorted(readable) == ["/etc/parley/tls/ca.crt", "/etc/parley/tls/node.crt"]


def test_repeating_the_steps_changes_nothing(network: Network) -> None:
    network.run(on(2, "sed -i /^TLS_REQUIRED/d /etc/parley/parley.env"))
    before = state(network)
    assert "\nMEMBER_LIMIT=77\n" in before[0]
    assert "the bundle has TLS_REQUIRED=1" in network.run(GUIDE["init"] + GUIDE["bundles"])
    assert state(network) == before
    assert "hello" in network.run(OPERATOR + "parley cache get greeting --timeout 60")


def test_a_wrong_or_damaged_bundle_is_refused(network: Network) -> None:
    before = state(network)
    network.run(f"{GUIDE['init'].strip()} --dir other")
    for bundle, cause in [
        ("other/node1.bundle", "key of another cluster"),
        ("parley-cluster/node2.bundle", "has the data of node1"),
        ("parley-cluster/operator.env", "not a complete bundle"),
        (" <(head -n -3 parley-cluster/node1.bundle)", "damaged"),
    ]:
        assert cause in network.run(install(1, bundle), code=1)
    text = (network.directory / "parley-cluster/node1.bundle").read_text()
    for encoding in ["utf-8-sig", "utf-16"]:
        (network.directory / "saved").write_text(text, encoding, newline="\r\n")
        network.run(install(1, "saved"))
    assert state(network) == before


def test_renewed_certificates_are_served_without_a_restart(network: Network) -> None:
    def are_served() -> bool:
        return all(
            (network.directory / f"parley-cluster/tls/node{node}.crt").read_text()
            in network.run(f"openssl s_client -CAfile old/ca.crt -verify_return_error {address}")
            for node in NODES
            for address in [f"10.0.0.{node}:8000"]
        )

    before = state(network)
    # The times in a certificate are whole seconds.
    network.run("cp -r parley-cluster old; sleep 1\n" + GUIDE["renew"])
    assert "is kept: it is newer" in network.run(install(1, "old/node1.bundle"))
    until(are_served, "the new certificates")
    assert state(network) == before


def test_a_server_with_only_the_wheel_replaces_a_lost_one(network: Network) -> None:
    network.add_server(4)
    wheel = "/opt/parley/env/bin/parley"
    refusal = network.run(install(4, "parley-cluster/node3.bundle", wheel), code=1)
    assert "not an address of this machine" in refusal
    network.run(on(4, "test ! -e /etc/parley"))

    network.run("ip link set port3 down")
    doctor = f"{OPERATOR} parley doctor --node https://10.0.0.1:8000,https://10.0.0.2:8000 || :"
    until(lambda: "2 of 3 members are up" in network.run(doctor), "the loss to be noticed", 180)
    steps = GUIDE["replace"].replace("parley cluster install", f"{wheel} cluster install")
    network.run(steps.replace("replace node3", "replace node3 --timeout 2m"))
    assert "hello" in network.run(on(4, "parley cache get greeting --timeout 60"))
