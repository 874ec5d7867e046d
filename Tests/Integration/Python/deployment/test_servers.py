"""The commands of the operators' guides, as printed, on servers that are namespaces.

The tests that need servers of their own run only in `make test-servers`, or with ALL_PROCEDURES=1.
Each cluster is under load, and ends with `Servers.check`.
"""

import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from documents import blocks
from machines import SYSTEMD_ROOT
from operating import (
    BACKUPS,
    GUIDE,
    MEMBERS,
    MONITORING,
    OPERATOR,
    SHOP_TOKEN,
    TROUBLE,
    Servers,
    add_servers,
    advice,
    assert_healthy,
    assert_no_findings,
    assert_served,
    damage_image,
    install,
    on,
    read,
    remedy,
    set_up,
    slow,
    three_servers,
)

from cluster import NODES, until

pytestmark = pytest.mark.long

COMPANY_CA = """openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=company -days 900 \\
    -addext keyUsage=keyCertSign -keyout company.key -out company.crt
"""


def state(network: Servers) -> list[str]:
    """Each server's settings, key and node process."""
    script = "cat /etc/parley/parley.env /etc/parley/tls/node.key; pidof parley-node"
    return [network.run(on(node, script)) for node in NODES]


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    with three_servers(tmp_path_factory.mktemp("servers")) as network:
        yield set_up(network)


@pytest.fixture(params=[pytest.param("slow", marks=slow)])
def empty(tmp_path: Path) -> Iterator[Servers]:
    with three_servers(tmp_path) as network:
        yield network


@pytest.fixture
def fresh(empty: Servers) -> Servers:
    return set_up(empty)


def test_the_readme_shows_the_commands_of_the_guide() -> None:
    [shown] = [text for *_, text in blocks("README.md") if "cluster init" in text]
    assert shown == GUIDE["init"] + GUIDE["bundles"] + GUIDE["check"]


def test_the_doctor_finds_nothing(network: Servers) -> None:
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


def test_a_client_needs_a_token_and_tls(network: Servers) -> None:
    until(lambda: "hello" in network.run(OPERATOR + GUIDE["client"]), "the value")
    chat = "echo hi | parley chat --user ann --room tea --create --timeout 60"
    assert "ann: hi" in network.run(OPERATOR + chat)
    assert "hello" in network.run(on(2, "parley cache get greeting --timeout 60"))
    for node in NODES:
        url = f"https://10.0.0.{node}:8000/cache/greeting"
        assert '"status":401' in network.run(f"curl --cacert parley-cluster/ca.crt {url}")
    network.run(OPERATOR + GUIDE["tls"])


def test_a_token_in_plain_text_is_refused_and_captured(network: Servers) -> None:
    network.check()
    for script in [
        OPERATOR + GUIDE["client"].replace("https:", "http:"),
        on(1, "! parley cache get greeting --node http://10.0.0.2:8000"),
    ]:
        plain = network.run(script)
        assert "https" in plain and "hello" not in plain
        with pytest.raises(AssertionError, match="in plain text"):
            network.check()
    assert "unencrypted" in plain


def test_other_users_of_a_server_cannot_read_the_keys(network: Servers) -> None:
    readable = network.run(on(1, "find /etc/parley -type f -perm -o=r")).split()
    assert sorted(readable) == ["/etc/parley/tls/ca.crt", "/etc/parley/tls/node.crt"]


def test_repeating_the_steps_changes_nothing(network: Servers) -> None:
    network.run(on(2, "sed -i /^TLS_REQUIRED/d /etc/parley/parley.env"))
    before = state(network)
    assert "\nMEMBER_LIMIT=77\n" in before[0]
    assert "the bundle has TLS_REQUIRED=1" in network.run(GUIDE["init"] + GUIDE["bundles"])
    assert state(network) == before
    assert "hello" in network.run(OPERATOR + "parley cache get greeting --timeout 60")


def test_a_wrong_or_damaged_bundle_is_refused(network: Servers) -> None:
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
    (network.directory / "saved").write_text(text, "utf-8-sig", newline="\r\n")
    network.run(install(1, "saved"))
    (network.directory / "saved").write_text(text, "utf-16")
    assert "save the text as UTF-8" in network.run(install(1, "saved"), code=2)
    assert state(network) == before


def test_a_command_names_a_line_that_systemd_reads_differently(network: Servers) -> None:
    network.run(on(1, "sed -i '1i export TLS_REQUIRED=1' /etc/parley/parley.env"))
    try:
        refusal = network.run(on(1, "parley status"), code=2)
    finally:
        network.run(on(1, "sed -i 1d /etc/parley/parley.env"))
    assert "/etc/parley/parley.env: line 1: systemd ignores a line with export" in refusal


def test_renewed_certificates_are_served_without_a_restart(network: Servers) -> None:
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


def test_nginx_reaches_the_nodes_with_tls(network: Servers) -> None:
    network.run(GUIDE["nginx"])
    until(lambda: "hello" in read(network, "10.0.0.1"), "the value")
    chat = "echo hi | parley chat --user ben --room proxy --create --timeout 60"
    assert "ben: hi" in network.run(f"{OPERATOR}{chat} --node wss://10.0.0.1:443")
    network.run("parley cluster init 10.0.0.1 --dir stranger")
    distrust = on(1, "cat >/etc/nginx/conf.d/parley-ca.crt; nginx -s reload")
    network.run(f"{distrust} <stranger/ca.crt")
    until(lambda: "502" in read(network, "10.0.0.1"), "nginx to reject the nodes")


def test_a_reinstalled_server_returns_with_its_data(network: Servers) -> None:
    network.run(on(2, "systemctl stop parley@node2; rm -r /etc/parley"))
    # The user parley had another ID on the former system.
    network.run(on(2, "chown -R 4321:4321 /var/lib/parley/*; sh /opt/parley/archive/install.sh"))
    assert "--replace-key" in network.run(install(2, "parley-cluster/node2.bundle"), code=1)
    network.run(MEMBERS["reinstall"])
    assert_served(network, *NODES)


def test_a_server_with_only_the_wheel_replaces_a_lost_one(network: Servers) -> None:
    network.add_server(4)
    wheel = "/opt/parley/env/bin/parley"
    refusal = network.run(install(4, "parley-cluster/node3.bundle", wheel), code=1)
    assert "not an address of this machine" in refusal
    network.run(on(4, "test ! -e /etc/parley"))

    network.run("ip link set port3 down")
    doctor = f"{OPERATOR} parley doctor --node https://10.0.0.1:8000,https://10.0.0.2:8000 || :"
    until(lambda: "2 of 3 members are up" in network.run(doctor), "the loss to be noticed", 180)
    init = MEMBERS["replace"].splitlines(keepends=True)[0]
    network.run(init + install(4, "parley-cluster/node3.bundle", wheel))
    network.run(MEMBERS["replace"])
    assert "hello" in network.run(on(4, "parley cache get greeting --timeout 60"))


def test_a_server_in_the_middle_is_removed(fresh: Servers) -> None:
    # The first attempt comes just after a failure, so it is refused, or waits until it is canceled.
    fresh.run(f"""{OPERATOR} parley cluster transfer node1
        token=$(parley access token --user ann --write 'node*:' --for 1h)
        ip link set port3 down
        curl --cacert shop.crt -H "Authorization: Bearer $token" \\
            -X DELETE https://10.0.0.1:8000/members/node2""")
    fresh.load.wait()
    fresh.run(OPERATOR + "parley cluster add node2 --if-needed; ip link set port3 up")
    assert_healthy(fresh, *NODES)
    fresh.run(OPERATOR + MEMBERS["remove"])
    assert_healthy(fresh, 1, 3)
    assert "10.0.0.2" not in fresh.run("parley cluster renew")


def test_a_lost_server_is_removed_with_the_last_copy_of_an_image(fresh: Servers) -> None:
    damage_image(fresh, 1, 2, stopping=3)
    fresh.run(OPERATOR + "parley blocks verify", code=1)
    assert "upgrade node3" in remedy(fresh, "unavailable images")
    assert "--accept-loss" in fresh.run(OPERATOR + "parley cluster remove node3", code=1)
    fresh.run(OPERATOR + MEMBERS["accept-removal"])
    # The operator's settings still name node3, which does not answer.
    output = fresh.run(OPERATOR + advice(fresh, "unrecoverable images"))
    assert "giving up image" in output and "1 unrecoverable" not in output


def test_a_new_image_disk_is_adopted_as_recommended(fresh: Servers) -> None:
    damage_image(fresh)
    fresh.run(OPERATOR + "parley blocks verify --timeout 2m")
    unit, images = "parley@node3", "/var/lib/parley/node3/images"
    fresh.run(on(3, f"systemctl stop {unit}; rm -r {images}; systemctl start {unit}"))
    command = advice(fresh, "node3 stores no images")
    assert "node3" in fresh.run(OPERATOR + "parley blocks list", code=1)
    fresh.run(OPERATOR + command)
    until(lambda: list((fresh.root(3) / images[1:]).glob("*_a.txt")), "the image")
    assert_no_findings(fresh)


def test_a_fourth_server_is_added_as_recommended(fresh: Servers) -> None:
    add_servers(fresh, 4)
    fresh.run(GUIDE["init"].strip() + " 10.0.0.4\n" + install(4, "parley-cluster/node4.bundle"))
    command = advice(fresh, "node4 asks to join")
    fresh.run(OPERATOR + command + GUIDE["bundles"].replace("install", "install --update-settings"))
    assert_healthy(fresh, *NODES, 4)


def test_all_servers_get_new_addresses(fresh: Servers) -> None:
    for node in NODES:
        fresh.move_server(node, 10 + node)
    fresh.run("cp -r parley-cluster old\n" + MEMBERS["move"])
    assert "not an address of this machine" in fresh.run(install(11, "old/node1.bundle"), code=1)
    assert_healthy(fresh, 11, 12, 13)
    fresh.run(on(11, "grep -x MEMBER_LIMIT=77 /etc/parley/parley.env"))


def test_the_only_survivor_goes_on(fresh: Servers) -> None:
    add_servers(fresh, 4, 5)
    # After this read, the survivor has that write.
    known = fresh.load.wait()
    fresh.run(on(2, "parley cache get greeting --node 10.0.0.2:8000 --timeout 60"))
    fresh.run("ip link set port2 down")
    fresh.load.wait()
    missed = fresh.load.wait()
    fresh.run("ip link set port1 down; ip link set port3 down; ip link set port2 up")
    assert advice(fresh, "1 of 3 members are up") == MEMBERS["survivor"]
    assert known <= fresh.load.roll_back(fresh.run(MEMBERS["survivor"])) < missed
    assert_healthy(fresh, 4, 2, 5)


def test_the_only_survivor_goes_on_alone_when_told_to(fresh: Servers) -> None:
    fresh.run("ip link set port1 down; ip link set port3 down")
    restore = MEMBERS["survivor"].split("parley cluster init")[0]
    fresh.load.roll_back(fresh.run(restore + on(2, "systemctl start parley@node2")))
    until(lambda: '"status":503' in read(fresh, "10.0.0.2:8000"), "the refusal")
    fresh.run(OPERATOR + "parley cluster create --node 10.0.0.2:8000")
    assert_served(fresh, 2)


def test_the_cluster_moves_to_another_ca_without_a_restart(fresh: Servers) -> None:
    before = state(fresh)
    fresh.run(COMPANY_CA + "cat company.crt >>shop.crt; cp -r parley-cluster old")
    # The new CA's certificates are then older than those that they replace.
    renewal, installation = GUIDE["new-ca"].split("&&")
    fresh.run(f"{renewal}; cp old/node2.bundle stale; sleep 1; parley cluster renew --dir old")
    fresh.run(install(1, "old/node1.bundle") + installation)
    assert "reject it" in fresh.run(install(2, "stale"), code=1)
    fresh.run("cp company.crt shop.crt")
    assert_healthy(fresh, *NODES)
    assert state(fresh) == before


def test_the_keys_of_a_stolen_server_are_retired(fresh: Servers) -> None:
    # Its node keeps running.
    fresh.run(GUIDE["stolen"] + "cp parley-cluster/ca.crt shop.crt")
    assert '"status":401' in read(fresh, "10.0.0.1:8000")
    assert "certificate" in read(fresh, "10.0.0.3:8000")
    fresh.run(SHOP_TOKEN + "parley access key web")
    assert_healthy(fresh, 1, 2)


def test_install_fails_if_clients_do_not_get_its_certificate(fresh: Servers) -> None:
    copy = """cd /etc/parley; cp -p tls/node.crt .; echo TLS_CERT=$PWD/node.crt >node1.env
        systemctl stop parley@node1"""
    fresh.run(on(1, copy) + "; parley cluster renew")
    assert "check TLS_CERT" in fresh.run(install(1, "parley-cluster/node1.bundle"), code=1)
    update = on(1, "parley cluster install --update-settings -")
    assert "running and ready" in fresh.run(f"{update} <parley-cluster/node1.bundle")


def test_install_accepts_a_node_behind_a_local_proxy(fresh: Servers) -> None:
    bind = "echo BIND=127.0.0.1 >/etc/parley/node1.env; systemctl stop parley@node1"
    fresh.run(on(1, bind))
    assert "is running" in fresh.run(install(1, "parley-cluster/node1.bundle"))


def test_names_may_have_only_ipv6_addresses(empty: Servers) -> None:
    for node in NODES:
        address = f"ip address add fd00::{node}/64 dev eth0 nodad"
        empty.run(f"nsenter --target $(<10.0.0.{node}.pid) --net {address}")
        # As on Debian, a server's own name is a loopback address.
        hosts = [f"{'127.0.1.1' if n == node else f'fd00::{n}'} db-{n - 1}.dc1" for n in NODES]
        empty.run(on(node, f"printf '%s\\n' {shlex.join(hosts)} >>/etc/hosts"))
    empty.run("parley cluster init db-0.dc1 db-1.dc1 db-2.dc1\n" + GUIDE["bundles"])
    empty.run(on(1, "parley cache set greeting hello --timeout 1m"))


@pytest.mark.skipif(not shutil.which("prometheus"), reason="Prometheus is not installed")
def test_prometheus_scrapes_all_nodes(fresh: Servers) -> None:
    fresh.run(f"ln -s {shutil.which('prometheus')} .")
    query = "curl -s 127.0.0.1:9090/api/v1/query -d 'query=sum(parley_ready)==3'"
    fresh.run(f"""{OPERATOR}{MONITORING["prometheus"].strip()} &
        trap "kill $!" EXIT
        until {query} | grep value; do ((SECONDS < 120)); sleep 1; done
        curl -s 127.0.0.1:9090/api/v1/rules | grep -c ParleyUnavailable""")


def test_a_daily_backup_is_made_and_restored(fresh: Servers) -> None:
    fresh.run(BACKUPS["backup-settings"])
    assert "can be restored" in fresh.run(on(1, BACKUPS["restic"]))
    if SYSTEMD_ROOT:
        assert "saved" in fresh.run(on(1, "journalctl -u parley-backup"))
        assert "parley-backup.timer" in fresh.run(on(1, "systemctl list-timers"))
    before = fresh.load.wait()
    # This server also plays the host `backups`.
    fresh.run(on(1, 'mkdir /backups; ssh() { sh -c "$2"; }\n' + BACKUPS["backup"]))
    fresh.run(on(1, "cat monday") + f" >monday; {OPERATOR} parley backup --confirm")
    fresh.run(OPERATOR + "parley cache set greeting bye")
    after = fresh.load.wait()
    output = fresh.run(BACKUPS["restore"])
    assert_healthy(fresh, *NODES)
    with pytest.raises(AssertionError, match="differs in"):
        fresh.load.compare()
    assert before <= fresh.load.roll_back(output) < after


def test_a_cluster_with_its_own_ca_goes_back_before_an_entry(empty: Servers) -> None:
    """test_exits.py has entries that are really fatal."""
    set_up(empty, COMPANY_CA + GUIDE["own-ca"]).run("cp company.crt shop.crt")
    until(lambda: empty.load.wait() > 60, "later entries")
    assert empty.load.roll_back(empty.run(OPERATOR + TROUBLE["fatal-entry"])) == 56
    assert_healthy(empty, *NODES)


def test_a_member_that_lost_its_disk_is_replaced(fresh: Servers) -> None:
    fresh.run(OPERATOR + MONITORING["status"] + MONITORING["verify"])
    unit = "parley@node3"
    fresh.run(on(3, f"systemctl stop {unit}; rm -r /var/lib/parley/node3; systemctl start {unit}"))
    status, replace = MEMBERS["members"].splitlines()
    # The first command fails while a node is not ready.
    status = f"set +e; {OPERATOR}{status}\nexit 0"
    until(lambda: "node3.2 asks to join" in fresh.run(status), "the newcomer")
    fresh.run(OPERATOR + replace)
    assert_healthy(fresh, *NODES)
    fresh.run(OPERATOR + "parley cluster remove node3.2")
    assert_no_findings(fresh, on(1, "parley doctor"), members=2)
