"""Damaged disks of servers from `init`, repaired as the doctor and Troubleshooting.md say.

The tests share one cluster.
"""

import re
from collections.abc import Iterator

import pytest
from operating import (
    OPERATOR,
    TROUBLE,
    Servers,
    advice,
    assert_no_findings,
    assert_served,
    damage_image,
    diagnosis,
    on,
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
    """Has a room with 600 messages. With little memory, the nodes move them to disk."""
    with three_servers(tmp_path_factory.mktemp("servers")) as network:
        limits = r"printf '\n%s' STATE_LIMIT=2M RATE_LIMIT=0 >>/etc/parley/parley.env"
        network.run("\n".join(on(node, limits) for node in NODES))
        set_up(network).run(f"""{OPERATOR} for n in {{0..11}}; do
            printf "<%d>$(printf %04000d)\\n" $(seq $((n * 50 + 1)) $((n * 50 + 50))) |
                parley chat --user ann --room tea --create --timeout 60
            done >/dev/null""")
        delete_with_snapshot(network, 600)
        yield network


def request(network: Servers, method: str, path: str) -> str:
    [room] = re.findall(r"^(\S+) +tea ", network.run(OPERATOR + "parley room list"), re.M)
    token = "$(parley access token --user ann --write '*' --for 1h)"
    return network.run(f"""{OPERATOR}
        curl -sS --cacert shop.crt -H "Authorization: Bearer {token}" \\
        -X {method} 'https://10.0.0.1:8000/rooms/{room}/messages{path}'""")


def delete(network: Servers, message: int) -> None:
    until(lambda: '"status":5' not in request(network, "DELETE", f"/{message}"), "the deletion")


def delete_with_snapshot(network: Servers, message: int) -> None:
    """The first deletion after a start makes a node take a snapshot, and drop its log."""
    delete(network, message)
    search = f"grep -rls --exclude ballast '<{message}>0000' /var/lib/parley || :"
    until(lambda: not any(network.run(on(node, search)) for node in NODES), "the snapshots")


def damage(network: Servers, message: int, *nodes: int) -> None:
    script = f"""grep -Habo '<{message}>0000' /var/lib/parley/node?/pack-* |
        while IFS=: read file at rest; do printf x | dd of=$file bs=1 seek=$at conv=notrunc; done"""
    for node in nodes:
        assert "copied" in network.run(on(node, script))


def test_blocks_are_repaired_as_recommended(network: Servers) -> None:
    network.run(systemctl("stop", 3))
    for message in (1, 41, 81, 121):
        damage(network, message, 1, 2)
    network.run(OPERATOR + "parley blocks verify --timeout 2s", code=1)
    listing = diagnosis(network, "damaged blocks at .* see (parley .*)")[1]
    assert "node3 may have a copy" in network.run(f"{OPERATOR}{listing} --timeout 2s", code=1)
    command = advice(network, "damaged blocks at")
    network.run(systemctl("start", 3))
    assert_served(network, *NODES)
    network.run(OPERATOR + command)
    assert_no_findings(network)


def test_lost_blocks_are_given_up_as_recommended(network: Servers) -> None:
    damage(network, 161, *NODES)
    until(lambda: "damaged_data" in request(network, "DELETE", "/161"), "a refusal")
    network.run(on(1, advice(network, "for the limit damaged_data")), code=1)
    network.run(OPERATOR + advice(network, "unrecoverable blocks"))
    assert "[lost]" in request(network, "GET", "?after=160&limit=1")
    # Otherwise the doctor would report the refusal for five minutes.
    network.run(systemctl("restart", 1))
    assert_no_findings(network)


def test_a_lost_image_is_given_up_as_recommended(network: Servers) -> None:
    damage_image(network, *NODES)
    network.run(OPERATOR + "parley blocks verify", code=1)
    assert advice(network, "unrecoverable images") in TROUBLE["images"]
    network.run(f"{OPERATOR}set +e\n{TROUBLE['images']}")
    assert_no_findings(network)


def test_a_node_with_a_damaged_log_goes_on_without_a_lost_member(network: Servers) -> None:
    network.run(systemctl("stop", 3))
    network.load.wait()
    # A leader would repair the log.
    network.run(systemctl("stop", 1, 2))
    log = max(network.root(1).glob("var/lib/parley/node1/log-*"))
    with log.open("r+b") as file:
        content = file.read()
        offset = file.seek(content.rindex(b"load-"))
        file.write(bytes(len(content) - offset))
    network.run(systemctl("start", 1, 2))
    assert "--accept-loss" in remedy(network, r"node1 is not ready(?=\n.*waits for node3,)")
    network.run(TROUBLE["accept-loss"])
    assert_served(network, 1, 2)
    assert "ACCEPT_LOSS" not in network.run(on(1, "cat /etc/parley/*.env"))
    network.run(systemctl("start", 3))
    assert_no_findings(network)


def test_an_entry_that_no_node_can_apply_is_passed_as_recommended(network: Servers) -> None:
    network.run(systemctl("restart", *NODES))
    assert_served(network, *NODES)
    delete_with_snapshot(network, 599)
    # This causes no snapshot, so the nodes apply it again when they start.
    delete(network, 201)
    network.run(systemctl("stop", 3, 2, 1))
    damage(network, 201, *NODES)
    network.run(systemctl("start", *NODES))
    assert "give-up" not in remedy(network, r"cannot apply.*\n.*\n.*unrecoverable blocks")
    assert advice(network, "cannot apply entry") == TROUBLE["stalled"]
    assert "of room tea" in network.run(OPERATOR + TROUBLE["stalled"])
    assert_no_findings(network)
    assert "<241>" in request(network, "GET", "?after=240&limit=1")
