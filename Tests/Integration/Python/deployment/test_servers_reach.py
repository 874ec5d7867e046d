"""The commands of Troubleshooting.md and of the doctor's advice, on servers from `init`.

The tests share one cluster, and the last ones take it apart. They run only in `make test-servers`,
or with ALL_PROCEDURES=1.
"""

import re
from collections.abc import Iterator

import pytest
from operating import (
    GUIDE,
    MEMBERS,
    OPERATOR,
    SHOP_TOKEN,
    TROUBLE,
    Servers,
    add_servers,
    advice,
    assert_no_findings,
    diagnosis,
    needs_systemd,
    on,
    read,
    remedy,
    set_up,
    slow,
    systemctl,
    three_servers,
)

from cluster import NODES, until

pytestmark = [slow, pytest.mark.long]


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    with three_servers(tmp_path_factory.mktemp("servers")) as network:
        yield set_up(network)


def start_empty(network: Servers, node: int) -> None:
    erase = on(node, f"rm -r /var/lib/parley/node{node}")
    network.run(f"{systemctl('stop', node)}{erase}\n{systemctl('start', node)}")
    diagnosis(network, "asks to join")


def test_addresses_need_no_scheme(network: Servers) -> None:
    for command in [
        "parley cache get greeting --node 10.0.0.2:8000",
        "parley cache get greeting --node 10.0.0.2:7000",
        "parley chat --user ann --room tea --create --node 10.0.0.2:8080",
        "parley chat --user ann --room tea --create",
    ]:
        patient = f"{command} --timeout 60"
        assert "unencrypted" not in network.run(f"{OPERATOR}{patient}; {on(1, patient)}")


def test_all_members_are_covered_from_anywhere(network: Servers) -> None:
    one = OPERATOR + "PARLEY_HTTP_NODES=https://10.0.0.2:8000\n"
    assert_no_findings(network, one + "parley doctor")
    assert_no_findings(network, on(1, "parley doctor"))
    for script in [one + TROUBLE["blocks"], on(1, TROUBLE["blocks"])]:
        assert network.run(script).count("0 damaged") == 2 * len(NODES)
    network.run("ip route add unreachable 10.0.0.3")
    diagnosis(network, "warning +could not ask node3", one + "parley doctor")
    network.run("ip route del unreachable 10.0.0.3")
    assert "ready" in network.run("curl http://10.0.0.1:8000/ready")


def test_the_recommended_token_is_enough(network: Servers) -> None:
    doctor = "PARLEY_CA=shop.crt parley doctor --node https://10.0.0.1:8000"
    command = advice(network, "bad .*token", doctor)
    assert_no_findings(network, f"PARLEY_ACCESS=$({on(1, command)}) {doctor}")


def test_bad_certificates_are_replaced_as_recommended(network: Servers) -> None:
    def change_ca(options: str) -> None:
        files = "-keyout company.key -out company.crt"
        network.run(f"openssl req -x509 -nodes -newkey ed25519 -subj /CN=company {files} {options}")
        network.run(GUIDE["new-ca"])

    def reissue(ca: str, days: int) -> None:
        """A node warns only in the last quarter of a certificate's time, so this one is old."""
        network.run(f"""printf '[ca]\ndatabase=issued\nserial=s\n[any]\nCN=supplied\n' >ca.conf
            set -o pipefail; : >issued
            openssl req -new -key parley-cluster/tls/node1.key -subj /CN=node1 -out request
            openssl ca -batch -notext -config ca.conf -name ca -policy any -md default -outdir . \\
                -rand_serial -in request {ca} -extfile <(echo subjectAltName=IP:10.0.0.1) \\
                -startdate 200101000000Z -enddate $(date -ud '{days} days' +%y%m%d%H%M%SZ) |
            {on(1, "cat >/etc/parley/tls/node.crt")}""")

    change_ca("-days 900")
    here = on(1, "parley doctor --here --settings /etc/parley/parley.env")
    diagnosis(network, "bad +strict clients reject", here)
    network.run(advice(network, "bad +strict clients reject") + GUIDE["bundles"])
    assert_no_findings(network)

    change_ca("-days 5 -addext keyUsage=keyCertSign")
    reissue("-cert company.crt -keyfile company.key", 900)
    network.run(advice(network, "in the chain of 10.0.0.1:8000 expires") + GUIDE["bundles"])
    assert_no_findings(network)

    private = "-cert parley-cluster/ca.crt -keyfile parley-cluster/tls/ca.key"
    reissue(private, 5)
    network.run(advice(network, "the certificate of node1 expires") + GUIDE["bundles"])
    assert_no_findings(network)

    reissue(private, 0)
    command = advice(network, "certificate has expired")
    assert "hello" in network.run(on(1, "parley cache get greeting --timeout 60"))
    network.run(command + GUIDE["bundles"] + "cp parley-cluster/ca.crt shop.crt")
    assert_no_findings(network)


def test_a_server_is_checked_as_recommended(network: Servers) -> None:
    def here(settings: str) -> str:
        return on(1, f"{settings} parley doctor --here")

    assert "ACCESS" in network.run(on(1, advice(network, "bad .*ACCESS", here("ACCESS=shut"))))
    assert "parley-node" in network.run(on(1, advice(network, "HTTP is in use", here(""))))
    network.run(systemctl("stop", 1))
    diagnosis(network, "HTTP is free", here("ACCESS=closed CLUSTER_KEY=" + "ab" * 32))
    network.run(systemctl("start", 1))
    peers = "PEERS=1=10.0.0.1:7000,2=10.0.0.2:7000"
    for settings, finding in [
        (f"{peers} INSECURE=1", "are not encrypted"),
        (f"{peers} ENCRYPTION_KEY={'ab' * 32}", "there is no CLUSTER_KEY"),
    ]:
        key = network.run(advice(network, finding, here(settings))).strip()
        diagnosis(network, "ok +the members share", here(f"{settings} CLUSTER_KEY={key}"))
    assert "ulimit -n" in remedy(network, "open files is only 999", here("ulimit -n 999;"))
    assert "open files" not in network.run(here("ulimit -n 10000;"))
    assert_no_findings(network, OPERATOR + "(" + TROUBLE["doctor"] + ")")


@needs_systemd
def test_the_commands_that_inspect_a_server_work(network: Servers) -> None:
    assert "link up" in network.run(on(1, "journalctl -u parley@node1"))
    assert "%iowait" in network.run(on(1, "iostat -x 1 1"))
    network.run(on(1, "parley-node healthcheck; parley images uploads"))
    copy = on(1, "cat >node1.bundle; sudo parley cluster install node1.bundle")
    network.run(f"{copy} <parley-cluster/node1.bundle")


def test_a_leaked_token_is_revoked(network: Servers) -> None:
    network.run(OPERATOR + "parley access revoke parley/shop --issued-before-now")
    until(lambda: "revoked" in read(network, "10.0.0.1:8000"), "the revocation")

    def is_new_token_accepted() -> bool:
        network.run(SHOP_TOKEN)
        return "hello" in read(network, "10.0.0.1:8000")

    # The time of issue is in whole seconds.
    until(is_new_token_accepted, "a new token")


def test_a_greedy_caller_is_blocked_as_recommended(network: Servers) -> None:
    for node in NODES:
        network.run(on(node, "echo ROOM_LIMIT=20 >>/etc/parley/parley.env"))
    network.run(systemctl("restart", *NODES))
    greedy = OPERATOR + "export PARLEY_ACCESS=$(<greedy.token)\n"
    network.run(f"""{OPERATOR} parley access token --user "o'x" --write '*' --for 1h >greedy.token
        {greedy} for n in {{1..17}}; do
            parley chat --user ann --room r$n --create --timeout 60
        done""")
    network.run(OPERATOR + advice(network, "holds the most"))
    until(lambda: "revoked" in network.run(greedy + "parley status || :"), "the revocation")
    for room in re.findall(r"^(\S+) +r\d ", network.run(OPERATOR + "parley room list"), re.M):
        network.run(f"{OPERATOR} parley room delete {room}")
    assert_no_findings(network)


def test_a_lost_disk_is_replaced_as_recommended(network: Servers) -> None:
    network.run(OPERATOR + MEMBERS["lost-disk"])
    network.run(on(2, "systemctl stop parley@node2; rm -r /var/lib/parley/node2"))
    assert "hello" in network.run(on(2, "parley cache get greeting --timeout 60"))
    network.run(on(2, "systemctl start parley@node2"))
    network.run(on(2, advice(network, "asks to join")))
    assert_no_findings(network)


def test_a_backup_that_is_restored_beside_the_cluster_misleads_nobody(network: Servers) -> None:
    network.run(OPERATOR + "parley backup nightly; parley cache set later written")
    restore = """cd /var/lib/parley; rm -r node1
        parley restore - --data-dir node1; chown -R parley: node1"""
    network.run(f"{systemctl('stop', 1)}{on(1, restore)} <nightly\n{systemctl('start', 1)}")
    command = advice(network, r"node1 .* not ready(?=\n.*there is another cluster)")
    diagnosis(network, r"node1 .* belongs to another cluster\n.*\nwarning +2 of 3 members are up")
    status = network.run(OPERATOR + "parley cluster status", code=1)
    assert "node1 belongs to another cluster" in status and "node1 leads" not in status
    assert "written" in network.run(on(1, "parley cache get later --timeout 60"))
    network.run(OPERATOR + "parley backup old --node 10.0.0.1:8000 --timeout 1", code=3)
    network.run(on(1, "parley cluster transfer node3 --timeout 60"))
    start_empty(network, 1)
    network.run(OPERATOR + command)
    assert_no_findings(network)


def test_a_clone_is_named_and_a_reverted_server_is_replaced(network: Servers) -> None:
    add_servers(network, 33)
    save = on(3, "tar -cC / --exclude ballast etc/parley var/lib/parley/node3")
    network.run(f"{systemctl('stop', 3)}{save} >machine.tar\n{systemctl('start', 3)}")
    assert_no_findings(network)
    revert = """systemctl stop parley@node3; rm -rf /var/lib/parley/node3
        tar -xC /; systemctl start parley@node3"""
    network.run(f"{on(33, revert)} <machine.tar")
    diagnosis(network, r"bad +node3\S* runs twice, on 10.0.0.3 and 10.0.0.33")
    network.run(on(33, "systemctl stop parley@node3"))
    assert_no_findings(network)

    network.run(f"{on(3, revert)} <machine.tar")
    command = advice(network, r"not ready(?=\n.*is an outdated copy)")
    start_empty(network, 3)
    network.run(OPERATOR + command)
    assert_no_findings(network)


def test_a_lost_server_is_removed_as_recommended(network: Servers) -> None:
    network.run(on(3, "systemctl stop parley@node3"))
    network.run(OPERATOR + advice(network, "2 of 3 members are up"))
    assert_no_findings(network, on(1, "parley doctor"), members=2)
    diagnosis(network, "All members answer at other addresses")


def test_a_removal_is_followed_at_the_other_members_with_tls(network: Servers) -> None:
    said = network.run(OPERATOR + "parley cluster remove node1 --if-needed --node 10.0.0.1:8000")
    assert "unencrypted" not in said
