"""A cluster from `parley cluster init`, under load, and what its operator types."""

import contextlib
import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from documents import blocks
from machines import SYSTEMD_ROOT, Network
from traffic import Capture, Load

from cluster import NODES, ROOT, until

PAGES = [
    "docs/Cluster.md",
    "docs/operating/Members.md",
    "docs/operating/Monitoring.md",
    "docs/operating/Backups.md",
    "docs/Troubleshooting.md",
]
GUIDE, MEMBERS, MONITORING, BACKUPS, TROUBLE = (
    {marker: text for marker, _, text in blocks(page)} for page in PAGES
)
OPERATOR = ". parley-cluster/operator.env\n"
DOCTOR = OPERATOR + "parley doctor"
SHOP_TOKEN = OPERATOR + "parley access token --user shop --write 'cache*:' --for 1d >shop.token\n"

slow = pytest.mark.skipif(
    not SYSTEMD_ROOT and not os.environ.get("ALL_PROCEDURES"), reason="make test-servers runs this"
)
needs_systemd = pytest.mark.skipif(not SYSTEMD_ROOT, reason="make test-servers runs this")

#: For test_servers_summary.py: the scripts that have run, and the advice that was provoked.
scripts: list[str] = []
remedies: list[str] = []


class Servers(Network):
    def __init__(self, directory: Path, cleanup: contextlib.ExitStack) -> None:
        super().__init__(directory, cleanup)
        self.capture = Capture(self)
        self.load = Load(self)

    def run(self, script: str, code: int = 0) -> str:
        output = super().run(script, code)
        # This undoes the quoting of `on`.
        scripts.append(script.replace("'\"'\"'", "'"))
        return output

    def check(self) -> None:
        self.load.compare()
        leaks = self.capture.take_leaks()
        assert not leaks, f"a token was sent in plain text: {leaks[0]!r}"


def on(server: int, command: str) -> str:
    return f"ssh root@10.0.0.{server} {shlex.quote(command)}"


def systemctl(action: str, *nodes: int) -> str:
    return "".join(on(node, f"systemctl {action} parley@node{node}") + "\n" for node in nodes)


def install(server: int, bundle: str, program: str = "parley") -> str:
    return f"{on(server, f'{program} cluster install -')} <{bundle}"


def add_servers(network: Servers, *numbers: int) -> None:
    for number in numbers:
        network.add_server(number)
        network.run(on(number, "sh /opt/parley/archive/install.sh"))


@contextlib.contextmanager
def three_servers(directory: Path) -> Iterator[Servers]:
    if not SYSTEMD_ROOT and not Network.is_supported(directory):
        pytest.skip("namespaces and overlays cannot be created here")
    with contextlib.ExitStack() as cleanup:
        network = Servers(directory, cleanup)
        add_servers(network, *NODES)
        network.run(on(1, "printf MEMBER_LIMIT=77 >>/etc/parley/parley.env"))
        yield network
        network.check()


def set_up(network: Servers, init: str = GUIDE["init"]) -> Servers:
    """Also gives an application its token and its copy of the CA, and starts it."""
    network.run("umask 077\n" + init + GUIDE["bundles"])
    network.run(f"""{SHOP_TOKEN} parley cache set greeting hello --timeout 2m
        cp parley-cluster/ca.crt shop.crt""")
    assert_served(network, *NODES)
    network.load.start()
    return network


def read(network: Servers, address: str) -> str:
    """What that application gets."""
    options = '-sS -m 10 --cacert shop.crt -H "Authorization: Bearer $(<shop.token)"'
    return network.run(f"curl {options} https://{address}/cache/greeting || :")


def assert_served(network: Servers, *servers: int) -> None:
    addresses = [f"10.0.0.{server}:8000" for server in servers]
    until(lambda: all("hello" in read(network, each) for each in addresses), "the value", 120)


def damage_image(network: Servers, *nodes: int, stopping: int | None = None) -> None:
    """Uploads an image, and changes its file on these servers.

    The server `stopping` is stopped before that, so that its copy cannot repair the others.
    """
    image = network.run(OPERATOR + "echo hello | parley images send-image - --name a.txt")
    [name] = {f".{each}.image" for each in re.findall(r"\b[0-9a-f]{32}\b", image)}
    for node in NODES:
        path = network.root(node) / f"var/lib/parley/node{node}/images" / name
        until(path.with_name(f"{name[1:33]}_a.txt").exists, "the file")
    if stopping:
        network.run(systemctl("stop", stopping))
    for node in nodes:
        network.run(on(node, f"echo jello >/var/lib/parley/node{node}/images/{name}"))


def diagnosis(network: Servers, pattern: str, doctor: str = DOCTOR) -> re.Match[str]:
    def search() -> re.Match[str] | None:
        print(report := network.run(f"{doctor} && echo passed || :"))
        assert "unencrypted" not in report
        return re.search(pattern, report)

    return until(search, pattern, 120)


def remedy(network: Servers, finding: str, doctor: str = DOCTOR) -> str:
    """Waits for the finding, and returns the line below it."""
    remedies.append(diagnosis(network, rf"{finding}.*\n +(.*)", doctor)[1])
    return remedies[-1]


def advice(network: Servers, finding: str, doctor: str = DOCTOR) -> str:
    """The command that a finding recommends, or those of the section that it names."""
    line = remedy(network, finding, doctor)
    if named := re.search(r"(docs/\S+) has the commands, under '(.*)'", line):
        section = (ROOT / named[1]).read_text().split(f"# {named[2]}\n")[1]
        return section.split("```sh\n")[1].split("```")[0]
    found = re.search(
        r"\b((?:parley|parley-node|openssl|ss) .*?)([,.] | (beside|and|shows|lists) |\.?$)", line
    )
    assert found, line
    return found[1] + "\n"


def assert_no_findings(network: Servers, doctor: str = DOCTOR, members: int = 3) -> None:
    """A busy machine makes disks look slow, and these tests restart the same servers often."""
    tolerated = r" per write(?: \(this keeps returning\))?| keeps returning, and ended \d+ s ago\)"
    lines = rf"\A(?:ok .*\n|warning .*(?:{tolerated})\n.*\n)+(?:No|0 bad).*\npassed"
    assert diagnosis(network, lines, doctor)[0].count(" is ready as ") == members


def assert_healthy(network: Servers, *servers: int) -> None:
    """These are the members, for the operator and on each server, and have the data."""
    assert_served(network, *servers)
    assert_no_findings(network, members=len(servers))
    for server in servers:
        listed = network.run(on(server, "grep ^PARLEY_HTTP_NODES /etc/parley/parley.env"))
        assert re.findall(r"(\d+):8000", listed) == [str(each) for each in servers]
