"""Each finding of real nodes reaches the doctor, the metrics and an alert, and health raises none.

Findings about damaged data and full disks are checked by the tests that build those situations.
"""

import contextlib
import itertools
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from findings import (
    MINUTE,
    RULES,
    History,
    Scrape,
    assert_alerts,
    assert_finding,
    doctor,
    names,
    promtool,
    scrape,
)
from test_attachments import begin
from test_image_damage import directory, upload
from test_members import issue

from cluster import NODES, PROGRAMS, ROOT, Cluster, until
from ports import free_ports
from test_history import Room, metric, parley

pytestmark = pytest.mark.long

#: A leaf for a year, from an intermediate CA that is years old and has three days left.
CHAIN = r"""
printf '[ca]\ndatabase=issued\nserial=serial\n[any]\nCN=supplied\n' >ca.conf; : >issued
echo basicConstraints=CA:TRUE >extensions
new='openssl req -nodes -newkey ed25519'
$new -x509 -subj /CN=root -days 3650 -keyout root.key -out root
$new -subj /CN=intermediate -keyout intermediate.key -out request
openssl ca -batch -notext -config ca.conf -name ca -policy any -md default -outdir . -rand_serial \
    -cert root -keyfile root.key -in request -extfile extensions -out intermediate \
    -startdate 200101000000Z -enddate $(date -ud '3 days' +%y%m%d%H%M%SZ)
$new -subj /CN=localhost -keyout key -out request
openssl x509 -req -in request -CA intermediate -CAkey intermediate.key -set_serial 1 -days 365 \
    -out certificate
cat intermediate >>certificate
"""
#: Delays each sync by DELAY_MS.
SLOW_DISK = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int file) { usleep(DELAY_MS * 1000); return syscall(SYS_fdatasync, file); }
"""
#: Fails each sync of a file in the image directory.
FAILING_IMAGE_DISK = """
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int file) {
    char link[32], path[4096] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    readlink(link, path, sizeof path - 1);
    return strstr(path, "/images/") ? (errno = EIO, -1) : syscall(SYS_fdatasync, file);
}
"""


@contextlib.contextmanager
def single_node(path: Path, *launcher: str, **settings: str) -> Iterator[Cluster]:
    nodes = Cluster(path, **settings)
    nodes.settings["PEERS"] = f"1=127.0.0.1:{nodes.peer_port(1)}"
    nodes.nodes, nodes.launcher = nodes.url(1), launcher
    try:
        nodes.start(1)
        until(lambda: is_upgraded(nodes), "the newest version")
        yield nodes
    finally:
        nodes.__exit__()


def is_upgraded(nodes: Cluster) -> bool:
    view = nodes.call("GET", "/cluster")
    return bool(view["cluster_version"] == view["newest_version"])


def wait_for_links(nodes: Cluster) -> None:
    until(lambda: len(nodes.call("GET", "/cluster")["connected"]) == 2, "the links of node1")


def test_each_finding_is_provoked_by_a_test() -> None:
    tests = "".join(path.read_text() for path in Path(__file__).parent.glob("test_*.py"))
    assert set(re.findall(r'assert_finding\(\s*\w+,\s*"(\w+)"', tests)) == set(names())


def test_the_manual_lists_each_finding_once() -> None:
    page = (ROOT / "docs/operating/Monitoring.md").read_text()
    listed = re.findall(r"^\| `(\w+)` \| (?:critical|warning|notice)", page, re.MULTILINE)
    assert sorted(listed) == sorted(names())


def test_the_rules_pass_their_own_tests() -> None:
    promtool("test", "rules", RULES.with_name("alerts.test.yml"))


def test_a_single_node_raises_no_alert(tmp_path: Path) -> None:
    with single_node(tmp_path) as nodes:
        assert_finding(nodes, "single_member", "notice")
        assert_alerts([(30 * MINUTE, scrape(nodes, [1]))], [])


def test_a_node_reports_trouble_with_jobs_and_rooms(tmp_path: Path) -> None:
    redis = {"REDIS_HOST": "127.0.0.1", "REDIS_PORT": str(*free_ports(1))}
    with single_node(tmp_path, ROOM_LIMIT="1", **redis) as nodes:
        nodes.call("POST", "/queue/mail?attempts=1", {})
        nodes.call("POST", "/queue/mail/receive?visibility=0.1")
        source = {"rooms": "tea", "events": ["message"], "limit": 1}
        nodes.call("PUT", "/queue/bot/sources/a%22b", source)
        Room(nodes, "tea", 3)
        assert nodes.request("POST", "/rooms", {"room_name": "b", "creator_id": "ann"})[0] == 429

        assert 'a"b of queue bot' in assert_finding(nodes, "source_skipping", "warning")
        assert "ROOM_LIMIT" in assert_finding(nodes, "requests_refused", "notice")
        assert "the pool rooms" in assert_finding(nodes, "pool_nearly_exhausted", "warning")
        assert_finding(nodes, "redis_unreachable", "warning")
        assert_finding(nodes, "dead_letters", "warning")

        def is_logged(message: str) -> bool:
            log = (tmp_path / "node1.log").read_text()
            return bool(re.search(f"{message} +name=dead_letters ", log))

        until(lambda: is_logged("finding"), "the finding in the log")
        parley(nodes, "queue", "purge", "mail")
        until(lambda: is_logged("finding ended"), "its end in the log")
        assert "dead_letters" not in [line["finding"] for line in doctor(nodes)]


def test_a_growing_state_raises_a_ticket_and_a_full_cluster_pages(tmp_path: Path) -> None:
    keys = itertools.count()

    def write(size: int) -> bool:
        return nodes.request("POST", f"/cache/{next(keys)}", {"data": "x" * size})[0] == 200

    with single_node(tmp_path, STATE_LIMIT="1M") as nodes:
        while metric(nodes, 1, "state_bytes") < 0.81 * (1 << 20):
            assert write(20_000)
        assert_finding(nodes, "state_large", "warning")
        for size in (20_000, 2_000, 1):
            while write(size):
                pass
        assert "STATE_LIMIT" in assert_finding(nodes, "cluster_full", "critical")


def test_a_node_without_descriptors_reports_the_refused_clients(tmp_path: Path) -> None:
    with single_node(tmp_path, "prlimit", "--nofile=128", THREADS="1") as nodes:
        with contextlib.ExitStack() as clients:
            for _ in range(128):
                clients.enter_context(socket.create_connection(("127.0.0.1", nodes.port(1))))
            log = tmp_path / "node1.log"
            until(lambda: "connections are refused" in log.read_text(), "a refusal")
        assert_finding(nodes, "clients_refused", "warning")


@pytest.mark.parametrize(("delay_ms", "severity"), [(30, "notice"), (300, "warning")])
def test_only_a_very_slow_disk_raises_an_alert(
    tmp_path: Path, delay_ms: int, severity: str
) -> None:
    library = str(tmp_path / "slow.so")
    compiler = ["clang", "-shared", "-fPIC", f"-DDELAY_MS={delay_ms}", "-o", library, "-xc", "-"]
    subprocess.run(compiler, input=SLOW_DISK, text=True, check=True)
    with single_node(tmp_path, LD_PRELOAD=library) as nodes:
        assert_finding(nodes, "disk_slow", severity)


def test_an_expiring_intermediate_raises_a_ticket_and_an_expired_leaf_pages(tmp_path: Path) -> None:
    (tmp_path / "chain").mkdir()
    subprocess.run(["sh", "-ec", CHAIN], cwd=tmp_path / "chain", check=True)
    issue(tmp_path / "expired", -1)
    link = tmp_path / "tls"
    link.symlink_to("chain")
    with single_node(tmp_path, TLS_CERT=f"{link}/certificate", TLS_KEY=f"{link}/key") as nodes:
        assert "a CA in its chain" in assert_finding(nodes, "certificate_expiring", "warning")
        link.unlink()
        link.symlink_to("expired")
        assert_finding(nodes, "certificate_expiring", "critical")


def test_elections_and_a_member_that_keeps_failing_raise_tickets(own_cluster: Cluster) -> None:
    nodes = own_cluster
    for node in (1, 2, 1, 2, 1, 2):
        parley(nodes, "cluster", "transfer", f"node{node}", "--timeout", "60s")
    assert_finding(nodes, "leader_changes", "warning")

    for _ in range(4):
        nodes.kill(3)
        # Unlike /cluster, this does not make the node update its findings.
        until(lambda: metric(nodes, 1, "voters_connected") == 2, "the link to close")
        nodes.start(3)
        wait_for_links(nodes)
    words = assert_finding(nodes, "member_unreachable", "warning")
    assert "node1 cannot reach node3 (this keeps returning, and ended" in words


def test_a_member_that_runs_but_is_cut_off_is_reported_by_both_sides(own_cluster: Cluster) -> None:
    nodes = own_cluster
    nodes.kill(3)
    assert "2 of 3 members are up" in assert_finding(nodes, "member_unreachable", "warning")
    nodes.settings["CLUSTER_KEY"] = "ab" * 32
    nodes.start(3, wait=False)
    assert "node3 is not ready" in assert_finding(nodes, "not_ready", "warning", node=3)
    words = assert_finding(nodes, "member_unreachable", "warning", node=3)
    assert "node1 cannot reach node3" in words and "node3 cannot reach node1" in words


def test_a_clone_of_a_member_pages(own_cluster: Cluster, tmp_path: Path) -> None:
    nodes = own_cluster
    clone = Cluster(tmp_path / "clone", **nodes.settings)
    ports = {1: nodes.peer_port(1), 2: nodes.peer_port(2), 3: clone.peer_port(3)}
    clone.settings["PEERS"] = ",".join(f"{n}=127.0.0.1:{port}" for n, port in ports.items())
    nodes.stop(3)
    without_ballast = shutil.ignore_patterns("ballast")
    shutil.copytree(nodes.directory / "node3", clone.directory / "node3", ignore=without_ballast)
    nodes.start(3)
    wait_for_links(nodes)
    try:
        clone.start(3, wait=False)
        assert "node3 runs twice" in assert_finding(nodes, "member_duplicated", "critical")
    finally:
        clone.__exit__()


def test_a_node_that_cannot_write_images_reports_those_that_it_lacks(own_cluster: Cluster) -> None:
    nodes = own_cluster
    image = upload(nodes)
    nodes.stop(2)
    for name in list(directory(nodes, 2).glob(f"*{image}*")):
        name.unlink()
    library = nodes.settings["LD_PRELOAD"] = str(nodes.directory / "failing.so")
    compiler = ["clang", "-shared", "-fPIC", "-o", library, "-xc", "-"]
    subprocess.run(compiler, input=FAILING_IMAGE_DISK, text=True, check=True)
    nodes.start(2)
    assert_finding(nodes, "damaged_images", "warning", node=2)
    assert begin(nodes, nodes.access, name="b.png")[0] == 201
    assert_finding(nodes, "missing_images", "notice", node=2)
    assert "refuses writes" in assert_finding(nodes, "image_disk_failing", "warning", node=2)


@contextlib.contextmanager
def full_load(nodes: Cluster, node: int) -> Iterator[None]:
    """128 clients use the queues, the cache or the locks of a node as fast as they can."""
    work = ["queue", "write", "lock"][node - 1]
    command = [str(PROGRAMS / "parley-bench"), "http", "--work", work, "--seconds", "600"]
    with subprocess.Popen([*command, "--node", f"127.0.0.1:{nodes.port(node)}"]) as bench:
        try:
            yield
        finally:
            bench.kill()


def test_full_load_and_a_rolling_restart_raise_no_alert(own_cluster: Cluster) -> None:
    nodes = own_cluster
    history: History = []

    def wait_for_load() -> None:
        def requests() -> list[int]:
            return [metric(nodes, node, "client_requests_total") for node in NODES]

        before = requests()
        until(lambda: all(b - a > 500 for a, b in zip(before, requests(), strict=True)), "load")

    def restart_all() -> None:
        for node in NODES:
            wait_for_load()
            nodes.stop(node)
            nodes.start(node)
            # The benchmark does not reconnect.
            loads.enter_context(full_load(nodes, node))
        wait_for_load()

    def scrape_if_ready() -> Scrape | None:
        found = scrape(nodes, NODES)
        return found if all("\nparley_ready 1\n" in (t or "") for t in found.values()) else None

    with contextlib.ExitStack() as loads, ThreadPoolExecutor(1) as pool:
        for node in NODES:
            loads.enter_context(full_load(nodes, node))
        restarts, start = pool.submit(restart_all), time.monotonic()
        while not restarts.done():
            found = scrape(nodes, NODES)
            time.sleep(1 - (time.monotonic() - start) % 1)
            recorded = sum(seconds for seconds, _ in history)
            history.append((round(time.monotonic() - start) - recorded, found))
        restarts.result()
        # The rules wait for up to ten minutes, so these stand for 16 more minutes of that load.
        for _ in range(4):
            wait_for_load()
            history.append((4 * MINUTE, until(scrape_if_ready, "all nodes to be ready")))
    assert_alerts(history, [])
