"""The programs in examples/ work as documented, even when a node dies."""

import contextlib
import http.client
import io
import os
import runpy
import select
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from PIL import Image

from cluster import ROOT, Cluster, until
from parley import Parley, Unavailable
from ports import free_ports

pytestmark = pytest.mark.long

LIBRARY = str(ROOT / "clients/python")

TIMEOUT = 90
Start = Callable[..., subprocess.Popen[bytes]]


@pytest.fixture
def start(own_cluster: Cluster, tmp_path: Path) -> Iterator[Start]:
    """Starts an example, which is killed at the end of the test."""
    with contextlib.ExitStack() as stack:

        def start(example: str, *arguments: object) -> subprocess.Popen[bytes]:
            process = subprocess.Popen(
                [sys.executable, ROOT / "examples" / example, *map(str, arguments)],
                cwd=tmp_path,
                env=own_cluster.environment | {"PYTHONPATH": LIBRARY},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
            )
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        yield start


def test_each_photo_gets_a_thumbnail(own_cluster: Cluster, start: Start, tmp_path: Path) -> None:
    photos = [f"{number}.png" for number in range(8)]
    for number, name in enumerate(photos):
        Image.new("RGB", (1000, 100 * (number + 1)), "teal").save(tmp_path / name)
    (tmp_path / "notes.txt").write_text("not a photo")
    (tmp_path / "cut.png").write_bytes((tmp_path / photos[7]).read_bytes()[:200])
    workers = [start("photos.py", "work") for _ in range(2)]
    watcher = start("photos.py", "watch")
    assert start("photos.py", "add", photos[0]).wait(TIMEOUT) == 0
    until(lambda: own_cluster.request("GET", "/cache/thumbnail:0.png")[0] == 200, "a thumbnail")

    uploader = start("photos.py", "add", *photos[1:], "notes.txt", "cut.png")
    own_cluster.kill(own_cluster.leader())
    assert uploader.wait(TIMEOUT) == 0
    expected = {f"{name} has a thumbnail" for name in photos}
    expected |= {"notes.txt is not a photo", "cut.png is not a photo"}
    # Killing the watcher ends its output, so a missing line cannot hang the test.
    (limit := threading.Timer(TIMEOUT, watcher.kill)).start()
    assert watcher.stdout
    while expected and (line := watcher.stdout.readline()):
        expected.discard(line.decode().strip().partition(" ")[2])
    limit.cancel()
    assert expected == set()
    small = start("photos.py", "get", photos[4]).communicate(timeout=TIMEOUT)[0]
    assert Image.open(io.BytesIO(small)).size == (200, 100)
    for worker in workers:
        worker.terminate()
    assert [worker.wait(TIMEOUT) for worker in workers] == [0, 0]


def test_each_due_time_of_the_nightly_job_gets_one_report(
    own_cluster: Cluster, start: Start, tmp_path: Path
) -> None:
    def host() -> subprocess.Popen[bytes]:
        # The command runs until the test closes the host's standard input.
        return start("nightly.py", "sh", "-c", "echo >>runs; cat; echo all is well")

    def stat(queue: str, name: str) -> int:
        return int(own_cluster.call("GET", f"/queue/{queue}/stats").get(name, 0))

    doomed, path = host(), "/queue/nightly/schedules/report"
    until(lambda: stat("nightly", "waiting_consumers"), "the first host")
    schedule = own_cluster.call("GET", path)
    assert "T03:00:00" in schedule["next_run"]
    own_cluster.call("PUT", path, {"data": {}, "every": 1, "group": schedule["group"]})
    until(lambda: stat("nightly", "depth") >= 2 and (tmp_path / "runs").exists(), "three due times")
    own_cluster.call("DELETE", path)
    count = stat("nightly", "depth") + 1

    others = [host(), host()]
    until(lambda: stat("nightly", "waiting_consumers") == 2, "the others")
    assert (tmp_path / "runs").read_text() == "\n"
    own_cluster.kill(own_cluster.leader())
    doomed.kill()
    for each in others:
        assert each.stdin
        each.stdin.close()
    until(lambda: stat("reports", "depth") == count, "the reports")
    messages = own_cluster.call("POST", "/queue/reports/receive?max=100")["messages"]
    times = [each["message"]["due"] for each in messages]
    assert times == sorted(set(times))
    assert [each["message"]["text"] for each in messages] == ["all is well\n"] * count


def test_a_stopped_nightly_job_ends_its_command_and_a_long_output_is_cut(
    own_cluster: Cluster, start: Start, tmp_path: Path
) -> None:
    os.mkfifo(tmp_path / "alive")
    own_cluster.call("POST", "/queue/nightly", {})
    # The output is more than a pipe holds, so the host reads it by the time that `sleep` begins.
    host = start("nightly.py", "sh", "-c", "seq 100000; sleep 60 3>alive; true")
    with (tmp_path / "alive").open("rb") as alive:
        host.terminate()
        assert select.select([alive], [], [], 30)[0], "the command's child still runs"
    assert host.wait(TIMEOUT) == 0

    start("nightly.py", "seq", 400_000)
    answer = own_cluster.call("POST", "/queue/reports/receive?wait=60", timeout=TIMEOUT)
    assert answer["message"]["text"].endswith("\n400000\n")


def test_no_shop_shows_an_outdated_price(own_cluster: Cluster, start: Start) -> None:
    def request(port: int, method: str, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, TIMEOUT)) as shop:
            try:
                shop.request(method, path)
            except ConnectionRefusedError:
                return 0, "not started yet"
            response = shop.getresponse()
            return response.status, response.read().decode()

    def change(cents: int) -> None:
        until(lambda: request(ports[cents % 2], "PUT", f"/tea/{cents}")[0] == 200, "a change")
        changes.append(cents)

    def browse(port: int) -> None:
        while not done.is_set():
            newest = changes[-1]
            assert int(request(port, "GET", "/tea")[1]) >= newest

    ports, done = free_ports(2), threading.Event()
    changes: list[int] = []
    for port in ports:
        start("shop.py", "shop.db", port)
    until(lambda: all(request(port, "GET", "/tea")[0] == 404 for port in ports), "both shops")
    change(0)
    with ThreadPoolExecutor() as pool:
        customers = [pool.submit(browse, port) for port in ports * 2]
        try:
            for cents in range(1, 31):
                change(cents)
                if cents == 15:
                    own_cluster.kill(own_cluster.leader())
        finally:
            done.set()
    assert [customer.exception() for customer in customers] == [None] * 4
    assert request(ports[0], "GET", "/tea") == (200, "30\n")
    assert own_cluster.call("GET", "/cache/price:tea")["data"] == 30


def test_a_slow_loader_cannot_store_an_outdated_price(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def overtaken(item: str) -> object:
        cents = other.stored_price(item)
        other.change_price(item, 2)
        return cents

    make, database = runpy.run_path(str(ROOT / "examples/shop.py"))["Shop"], tmp_path / "shop.db"
    with Parley(cluster.nodes) as parley:
        slow, other = make(parley, database), make(parley, database)
        other.change_price("milk", 1)
        monkeypatch.setattr(slow, "stored_price", overtaken)
        assert [slow.price("milk"), other.price("milk"), slow.price("milk")] == [1, 2, 2]
        # A shop that cannot reach the cache must not change the database.
        with Parley(f"127.0.0.1:{free_ports(1)[0]}", timeout=0.1) as unreachable:
            with pytest.raises(Unavailable):
                make(unreachable, database).change_price("milk", 3)
            assert other.stored_price("milk") == 2
