"""The commands of Cluster.md and Operations.md, as printed, on servers that are namespaces.

The tests that need servers of their own run only in `make test-servers`, or with ALL_PROCEDURES=1.
"""

import contextlib
import os
import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from documents import blocks
from machines import SYSTEMD_ROOT, Network

from cluster import NODES, until

GUIDE = {marker: text for marker, _, text in blocks("docs/Cluster.md")}
OPERATIONS = {marker: text for marker, _, text in blocks("docs/Operations.md")}
OPERATOR = ". parley-cluster/operator.env\n"


def on(server: int, command: str) -> str:
    return f"ssh root@10.0.0.{server} {shlex.quote(command)}"


def install(server: int, bundle: str, program: str = "parley") -> str:
    return f"{on(server, f'{program} cluster install -')} <{bundle}"


def state(network: Network) -> list[str]:
    """Each server's settings, key and node process."""
    script = "cat /etc/parley/parley.env /etc/parley/tls/node.key; pidof parley-node"
    return [network.run(on(node, script)) for node in NODES]


def add_servers(network: Network, *numbers: int) -> None:
    for number in numbers:
        network.add_server(number)
        network.run(on(number, "sh /opt/parley/archive/install.sh"))


@contextlib.contextmanager
def three_servers(directory: Path) -> Iterator[Network]:
    if not SYSTEMD_ROOT and not Network.is_supported(directory):
        pytest.skip("namespaces and overlays cannot be created here")
    with contextlib.ExitStack() as cleanup:
        network = Network(directory, cleanup)
        add_servers(network, *NODES)
        network.run(on(1, "printf MEMBER_LIMIT=77 >>/etc/parley/parley.env"))
        yield network


def set_up(network: Network) -> Network:
    """Also gives an application its token and its copy of the CA."""
    network.run("umask 077\n" + GUIDE["init"] + GUIDE["bundles"])
    network.run(f"""{OPERATOR} parley cache set greeting hello --timeout 2m
        parley access token --user shop --read 'cache*:' --for 1d >shop.token
        cp parley-cluster/ca.crt shop.crt""")
    assert_served(network, *NODES)
    return network


def read(network: Network, address: str) -> str:
    """What that application gets."""
    options = '-sS -m 10 --cacert shop.crt -H "Authorization: Bearer $(<shop.token)"'
    return network.run(f"curl {options} https://{address}/cache/greeting || :")


def assert_served(network: Network, *servers: int) -> None:
    addresses = [f"10.0.0.{server}:8000" for server in servers]
    until(lambda: all("hello" in read(network, each) for each in addresses), "the value", 120)


def assert_healthy(network: Network, *servers: int) -> None:
    """These are the members, for the operator and on each server, and have the data."""

    def is_healthy() -> bool:
        print(report := network.run(f"{OPERATOR} parley doctor && echo passed || :"))
        return f"all {len(servers)} members are up" in report and report.endswith("passed\n")

    assert_served(network, *servers)
    until(is_healthy, "a healthy cluster", 120)
    for server in servers:
        listed = network.run(on(server, "grep ^PARLEY_HTTP_NODES /etc/parley/parley.env"))
        assert re.findall(r"(\d+):8000", listed) == [str(each) for each in servers]


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    with three_servers(tmp_path_factory.mktemp("servers")) as network:
        yield set_up(network)


@pytest.fixture
def empty(tmp_path: Path) -> Iterator[Network]:
    if not SYSTEMD_ROOT and not os.environ.get("ALL_PROCEDURES"):
        pytest.skip("make test-servers runs this")
    with three_servers(tmp_path) as network:
        yield network


@pytest.fixture
def fresh(empty: Network) -> Network:
    return set_up(empty)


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
        ("other/node1.bundle", "key is not the bundle's"),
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


def test_nginx_reaches_the_nodes_with_tls(network: Network) -> None:
    network.run(GUIDE["nginx"])
    until(lambda: "hello" in read(network, "10.0.0.1"), "the value")
    chat = "echo hi | parley chat --node wss://10.0.0.1:443 --user ben --room proxy --timeout 60"
    assert "ben: hi" in network.run(OPERATOR + chat)
    network.run("parley cluster init 10.0.0.1 --dir stranger")
    distrust = on(1, "cat >/etc/nginx/conf.d/parley-ca.crt; nginx -s reload")
    network.run(f"{distrust} <stranger/ca.crt")
    until(lambda: "502" in read(network, "10.0.0.1"), "nginx to reject the nodes")


def test_a_reinstalled_server_returns_with_its_data(network: Network) -> None:
    network.run(on(2, "systemctl stop parley@node2; rm -r /etc/parley"))
    # The user parley had another ID on the former system.
    network.run(on(2, "chown -R 4321:4321 /var/lib/parley/*; sh /opt/parley/archive/install.sh"))
    assert "--replace-key" in network.run(install(2, "parley-cluster/node2.bundle"), code=1)
    network.run(GUIDE["reinstall"])
    assert_served(network, *NODES)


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


def test_a_server_in_the_middle_is_removed(fresh: Network) -> None:
    fresh.run(OPERATOR + GUIDE["remove"])
    assert_healthy(fresh, 1, 3)
    assert "10.0.0.2" not in fresh.run("parley cluster renew")


def test_all_servers_get_new_addresses(fresh: Network) -> None:
    for node in NODES:
        fresh.move_server(node, 10 + node)
    fresh.run("cp -r parley-cluster old\n" + GUIDE["move"])
    assert "not an address of this machine" in fresh.run(install(11, "old/node1.bundle"), code=1)
    assert_healthy(fresh, 11, 12, 13)
    fresh.run(on(11, "grep -x MEMBER_LIMIT=77 /etc/parley/parley.env"))


def test_the_only_survivor_goes_on(fresh: Network) -> None:
    fresh.run("ip link set port1 down; ip link set port3 down")
    add_servers(fresh, 4, 5)
    fresh.run(GUIDE["survivor"])
    assert_healthy(fresh, 4, 2, 5)


def test_the_cluster_moves_to_another_ca_without_a_restart(fresh: Network) -> None:
    before = state(fresh)
    fresh.run("""openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=company -days 900 \\
            -addext keyUsage=keyCertSign -keyout company.key -out company.crt
        cp company.crt shop.crt; cp -r parley-cluster old""")
    # The new CA's certificates are then older than those that they replace.
    renewal, installation = GUIDE["new-ca"].split("&&")
    fresh.run(f"{renewal}; cp old/node2.bundle stale; sleep 1; parley cluster renew --dir old")
    fresh.run(install(1, "old/node1.bundle") + installation)
    assert "reject it" in fresh.run(install(2, "stale"), code=1)
    assert_healthy(fresh, *NODES)
    assert state(fresh) == before


def test_the_keys_of_a_stolen_server_are_retired(fresh: Network) -> None:
    # Its node keeps running.
    fresh.run(GUIDE["stolen"] + "cp parley-cluster/ca.crt shop.crt")
    assert '"status":401' in read(fresh, "10.0.0.1:8000")
    assert "certificate" in read(fresh, "10.0.0.3:8000")
    fresh.run(OPERATOR + "parley access token --user shop --read 'cache*:' --for 1d >shop.token")
    assert_healthy(fresh, 1, 2)


def test_install_fails_if_clients_do_not_get_its_certificate(fresh: Network) -> None:
    copy = """cd /etc/parley; cp -p tls/node.crt .; echo TLS_CERT=$PWD/node.crt >node1.env
        systemctl stop parley@node1"""
    fresh.run(on(1, copy) + "; parley cluster renew")
    assert "check TLS_CERT" in fresh.run(install(1, "parley-cluster/node1.bundle"), code=1)
    update = on(1, "parley cluster install --update-settings -")
    assert "running and ready" in fresh.run(f"{update} <parley-cluster/node1.bundle")


def test_install_accepts_a_node_behind_a_local_proxy(fresh: Network) -> None:
    bind = "echo BIND=127.0.0.1 >/etc/parley/node1.env; systemctl stop parley@node1"
    fresh.run(on(1, bind))
    assert "is running" in fresh.run(install(1, "parley-cluster/node1.bundle"))


def test_names_may_have_only_ipv6_addresses(empty: Network) -> None:
    for node in NODES:
        address = f"ip address add fd00::{node}/64 dev eth0 nodad"
        empty.run(f"nsenter --target $(<10.0.0.{node}.pid) --net {address}")
        # As on Debian, a server's own name is a loopback address.
        hosts = [f"{'127.0.1.1' if n == node else f'fd00::{n}'} db-{n - 1}.dc1" for n in NODES]
        empty.run(on(node, f"printf '%s\\n' {shlex.join(hosts)} >>/etc/hosts"))
    empty.run("parley cluster init db-0.dc1 db-1.dc1 db-2.dc1\n" + GUIDE["bundles"])
    empty.run(on(1, "parley cache set greeting hello --timeout 1m"))


@pytest.mark.skipif(not shutil.which("prometheus"), reason="Prometheus is not installed")
def test_prometheus_scrapes_all_nodes(fresh: Network) -> None:
    fresh.run(f"ln -s {shutil.which('prometheus')} .")
    query = "curl -s 127.0.0.1:9090/api/v1/query -d 'query=sum(parley_ready)==3'"
    fresh.run(f"""{OPERATOR}{OPERATIONS["prometheus"].strip()} &
        trap "kill $!" EXIT
        until {query} | grep value; do ((SECONDS < 120)); sleep 1; done
        curl -s 127.0.0.1:9090/api/v1/rules | grep -c ParleyUnavailable""")


def test_a_daily_backup_is_made_and_restored(fresh: Network) -> None:
    fresh.run(OPERATIONS["backup-settings"])
    assert "can be restored" in fresh.run(on(1, OPERATIONS["restic"]))
    local = re.sub(r"/backups/|/var/lib/parley/", "local-", OPERATIONS["backup"])
    fresh.run(OPERATOR + local.replace("ssh backups", "sh -c") + "parley cache set greeting bye")
    fresh.run(OPERATIONS["restore"])
    assert_healthy(fresh, *NODES)


def test_a_member_that_lost_its_disk_is_replaced(fresh: Network) -> None:
    fresh.run(OPERATOR + OPERATIONS["status"] + OPERATIONS["verify"])
    unit = "parley@node3"
    fresh.run(on(3, f"systemctl stop {unit}; rm -r /var/lib/parley/node3; systemctl start {unit}"))
    status, replace = OPERATIONS["members"].splitlines()
    # The first command fails while a node is not ready.
    status = f"set +e; {OPERATOR}{status}\nexit 0"
    until(lambda: "node3.2 asks to join" in fresh.run(status), "the newcomer")
    fresh.run(OPERATOR + replace)
    assert_healthy(fresh, *NODES)
