"""The commands of Troubleshooting.md and of the doctor's advice, on servers from `init`.

The tests share one cluster, and the last ones take it apart. They run only in `make test-servers`,
or with ALL_PROCEDURES=1.
"""

import os
import re
from collections.abc import Iterator

import pytest
from documents import blocks
from machines import SYSTEMD_ROOT, Network
from test_servers import GUIDE, OPERATOR, on, set_up, three_servers

from cluster import NODES, until

PAGE = {marker: text for marker, _, text in blocks("docs/Troubleshooting.md")}
DOCTOR = OPERATOR + "parley doctor"


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    if not SYSTEMD_ROOT and not os.environ.get("ALL_PROCEDURES"):
        pytest.skip("make test-servers runs this")
    with three_servers(tmp_path_factory.mktemp("servers")) as network:
        yield set_up(network)


def diagnosis(network: Network, pattern: str, doctor: str = DOCTOR) -> re.Match[str]:
    def search() -> re.Match[str] | None:
        print(report := network.run(f"{doctor} && echo passed || :"))
        assert "unencrypted" not in report
        return re.search(pattern, report)

    return until(search, pattern, 120)


def advice(network: Network, finding: str) -> str:
    """Waits for the finding, and returns the command that it recommends."""
    return diagnosis(network, rf"{finding}.*\n.*?(parley .*?)(?:, | beside |\n)")[1] + "\n"


def assert_healthy(network: Network, doctor: str = DOCTOR, members: int = 3) -> None:
    """A busy machine makes disks look slow."""
    lines = r"\A(?:ok .*\n|warning .* per write\n.*\n)+(?:No|0 bad).*\npassed"
    assert diagnosis(network, lines, doctor)[0].count(" is ready as ") == members


def test_addresses_need_no_scheme(network: Network) -> None:
    for command in [
        "parley cache get greeting --node 10.0.0.2:8000",
        "parley cache get greeting --node 10.0.0.2:7000",
        "parley chat --user ann --room tea --node 10.0.0.2:8080",
        "parley chat --user ann --room tea",
    ]:
        patient = f"{command} --timeout 60"
        assert "unencrypted" not in network.run(f"{OPERATOR}{patient}; {on(1, patient)}")
    plain = "parley cache get greeting --node http://10.0.0.2:8000"
    assert "unencrypted" in network.run(f"PARLEY_ACCESS=a.b.c {plain}", code=1)


def test_all_members_are_covered_from_anywhere(network: Network) -> None:
    one = OPERATOR + "PARLEY_HTTP_NODES=https://10.0.0.2:8000\n"
    assert_healthy(network, one + "parley doctor")
    assert_healthy(network, on(1, "parley doctor"))
    for script in [one + PAGE["blocks"], on(1, PAGE["blocks"])]:
        assert network.run(script).count("0 damaged") == 2 * len(NODES)
    network.run("ip route add unreachable 10.0.0.3")
    diagnosis(network, "warning +could not ask node3", one + "parley doctor")
    network.run("ip route del unreachable 10.0.0.3")
    assert "ready" in network.run("curl http://10.0.0.1:8000/ready")


def test_the_recommended_token_is_enough(network: Network) -> None:
    doctor = "PARLEY_CA=shop.crt parley doctor --node https://10.0.0.1:8000"
    command = diagnosis(network, "parley access token .*", doctor)[0]
    assert_healthy(network, f"PARLEY_ACCESS=$({on(1, command)}) {doctor}")


def test_bad_certificates_are_replaced_as_recommended(network: Network) -> None:
    def change_ca(options: str) -> None:
        files = "-keyout company.key -out company.crt"
        network.run(f"openssl req -x509 -nodes -newkey ed25519 -subj /CN=company {files} {options}")
        network.run(GUIDE["new-ca"])

    def reissue(ca: str, days: int) -> None:
        network.run(f"""openssl req -new -key parley-cluster/tls/node1.key -subj /CN=node1 |
            openssl x509 -req {ca} -days {days} -extfile <(echo subjectAltName=IP:10.0.0.1) |
            {on(1, "cat >/etc/parley/tls/node.crt")}""")

    change_ca("-days 900")
    here = on(1, "parley doctor --here --settings /etc/parley/parley.env")
    diagnosis(network, "bad +strict clients reject", here)
    network.run(advice(network, "bad +strict clients reject") + GUIDE["bundles"])
    assert_healthy(network)

    change_ca("-days 5 -addext keyUsage=keyCertSign")
    reissue("-CA company.crt -CAkey company.key", 900)
    network.run(advice(network, "in the chain of 10.0.0.1:8000 expires") + GUIDE["bundles"])
    assert_healthy(network)

    reissue("-CA parley-cluster/ca.crt -CAkey parley-cluster/tls/ca.key", 0)
    command = advice(network, "certificate has expired")
    assert "hello" in network.run(on(1, "parley cache get greeting --timeout 60"))
    network.run(command + GUIDE["bundles"])
    assert_healthy(network)


def test_lost_blocks_and_a_greedy_caller_are_handled_as_recommended(network: Network) -> None:
    # With little memory, the nodes move the history to disk.
    limits = "printf '%s\\n' STATE_LIMIT=1M RATE_LIMIT=0 ROOM_LIMIT=20 >>/etc/parley/parley.env"
    for node in NODES:
        unit = f"parley@node{node}"
        network.run(on(node, f"{limits}; systemctl stop {unit}; systemctl start {unit}"))
    assert_healthy(network)
    network.run(f"""{OPERATOR} for n in {{1..4}}; do
        printf "<$n-%d>%04000d\\n" {{1..100}} | parley chat --user ann --room tea --timeout 60
        done >/dev/null""")
    damage = """grep -rabo '<1-3>' /var/lib/parley/node? | grep pack | while IFS=: read file at rest
        do printf x | dd of=$file bs=1 seek=$at conv=notrunc; done"""
    network.run("\n".join(on(node, damage) for node in NODES))
    network.run(on(1, "parley blocks verify"), code=1)
    network.run(OPERATOR + advice(network, "unrecoverable blocks"))
    assert_healthy(network)

    greedy = OPERATOR + "export PARLEY_ACCESS=$(<greedy.token)\n"
    network.run(f"""{OPERATOR} parley access token --user "o'x" --write '*' --for 1h >greedy.token
        {greedy} for n in {{1..17}}; do parley chat --user ann --room r$n --timeout 60; done""")
    network.run(OPERATOR + advice(network, "holds the most"))
    until(lambda: "revoked" in network.run(greedy + "parley status || :"), "the revocation")
    for room in re.findall(r"^(\S+) +r\d ", network.run(OPERATOR + "parley room list"), re.M):
        network.run(f"{OPERATOR} parley room delete {room}")
    assert_healthy(network)


def test_a_lost_disk_is_replaced_as_recommended(network: Network) -> None:
    network.run(OPERATOR + PAGE["lost-disk"])
    network.run(on(2, "systemctl stop parley@node2; rm -r /var/lib/parley/node2"))
    assert "hello" in network.run(on(2, "parley cache get greeting --timeout 60"))
    network.run(on(2, "systemctl start parley@node2"))
    network.run(on(2, advice(network, "asks to join")))
    assert_healthy(network)


def test_a_lost_server_is_removed_as_recommended(network: Network) -> None:
    network.run(on(3, "systemctl stop parley@node3"))
    network.run(OPERATOR + advice(network, "2 of 3 members are up"))
    assert_healthy(network, on(1, "parley doctor"), members=2)
    diagnosis(network, "All members answer at other addresses")


def test_a_removal_is_followed_at_the_other_members_with_tls(network: Network) -> None:
    said = network.run(OPERATOR + "parley cluster remove node1 --node 10.0.0.1:8000")
    assert "unencrypted" not in said
