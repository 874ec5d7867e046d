"""One, two or all three nodes lose power under load, and no acknowledged write is lost.

`make trial KIND=power` runs this, as root.

Each node's loop device is served through FUSE, by a process that acts as a disk with a volatile
write cache. Clients send jobs of up to 900 kB, so that segments, snapshots and packs are written. A
cut stops the disks just before a flush, kills the nodes, and starts them with a new boot ID. Half
of the cuts wait until a file is created, renamed or deleted. Afterwards all nodes must become
ready, have every acknowledged job of the last three rounds, and report no damage.

If all unflushed writes are lost, a repair of the log fails the trial. If they lose random sectors,
a repair is counted, and must end. A last test checks that disks which ignore flushes fail.

Limits:
- A sector is old or new, and flushed data is never damaged. Only the simulator covers other damage.
- Cuts rarely hit an election or a recovery, and the load has no images. SEED does not repeat the
  timing.
- The trial can fail on ext4 without a journal, which does not order a file's inode, extents and
  data. A node may go into repair, or e2fsck may clear a whole file, and the node then refuses to
  start. The reports of e2fsck are beside the logs, in the directory that a failure prints.
"""

import contextlib
import http.client
import itertools
import json
import os
import random
import re
import shutil
import threading
import time
import zlib
from collections import Counter, deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from power import PoweredCluster, powered_cluster

from cluster import NODES, Cluster, until

SEED = int(os.environ.get("SEED", 1))
SECONDS = float(os.environ.get("TRIAL_SECONDS", 0))
FILE_SYSTEM = os.environ.get("FILE_SYSTEM", "ext4")
#: For each writer at a node: the size of its largest job, and its pause in seconds.
WRITERS = [(100, 0.005), (10_000, 0.01), (900_000, 0.1)]
#: The jobs of a round are checked after this many cuts, by when they are in snapshots and packs.
KEPT_ROUNDS = 3
MIN_SEGMENTS = 4
REPAIR = re.compile("the end of the log is damaged and may have held|log repaired")
DAMAGE = re.compile("damage|corrupt|repair|^\\S+ error", re.IGNORECASE)


class Load:
    """Sends jobs to one queue through all nodes, and remembers those that were acknowledged."""

    def __init__(self, cluster: Cluster, queue: str) -> None:
        self.cluster, self.queue = cluster, queue
        #: The ID of each job and the checksum of its data. IDs are reused if jobs are lost.
        self.acknowledged: list[tuple[str, int]] = []
        self._stop = threading.Event()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with ThreadPoolExecutor(len(NODES) * len(WRITERS)) as pool:
            try:
                writers = [
                    pool.submit(self._write, node, *kind) for node in NODES for kind in WRITERS
                ]
                until(lambda: len(self.acknowledged) >= 100, "the first writes")
                yield
            finally:
                self._stop.set()
        for writer in writers:
            writer.result()

    def _write(self, node: int, max_size: int, pause: float) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.port(node), timeout=30)
        with contextlib.closing(connection):
            while not self._stop.wait(pause):
                data = os.urandom(random.randint(8, max_size // 2)).hex().encode()
                try:
                    connection.request("POST", f"/queue/{self.queue}", b'{"data":"%b"}' % data)
                    response = connection.getresponse()
                    status, reply = response.status, response.read()
                except (OSError, http.client.HTTPException):
                    connection.close()
                    self._stop.wait(0.1)
                    continue
                assert status in (200, 503, 504), reply
                if status == 200:
                    self.acknowledged.append((json.loads(reply)["id"], zlib.crc32(data)))

    def check(self) -> None:
        """Each node answers from its own copy."""
        for node in NODES:
            lost = set(self.acknowledged).difference(self._stored(node))
            count = f"{len(lost)} of {len(self.acknowledged)}"
            assert not lost, f"node{node} has lost {count} acknowledged jobs of {self.queue}"

    def _stored(self, node: int) -> Iterator[tuple[str, int]]:
        path = first = f"/queue/{self.queue}/messages?limit=100"
        while True:
            page = self.cluster.call("GET", path, node=node)
            for job in page["messages"]:
                yield job["id"], zlib.crc32(job["message"]["data"].encode())
            if not page["next"]:
                return
            path = f"{first}&after={page['next']}"


class Trial:
    def __init__(self, cluster: PoweredCluster) -> None:
        self.cluster, self.chance = cluster, random.Random(SEED)
        self.loads: deque[Load] = deque()
        self.counts = Counter[str]()

    def run(self, losses: list[float], allows_repair: bool) -> None:
        end = time.monotonic() + SECONDS
        for size in itertools.cycle([3, 1, 2]):
            self.run_round(self.chance.sample(NODES, size), self.chance.choice(losses))
            self.check_reports(allows_repair)
            is_enough = self.counts["cuts"] >= 3 and self.newest_segment() >= MIN_SEGMENTS
            if is_enough and time.monotonic() > end:
                break
        repairs = sum("log repaired" in line for node in NODES for line in self.log(node))
        print({**self.counts, "segments": self.newest_segment(), "repairs": repairs})

    def run_round(self, victims: list[int], loss: float) -> None:
        load = Load(self.cluster, f"round{self.counts['cuts']}")
        self.loads.append(load)
        with load.running():
            time.sleep(self.chance.uniform(0, 2))
            if self.chance.random() < 0.5:
                self.await_change_of_files(victims[0])
            self.cluster.cut_power(victims, loss, self.chance)
            self.cluster.restore_power(victims)
            until(self.are_ready, "all nodes to be ready")
        print(f"{load.queue}: cut {victims}, loss {loss}, {len(load.acknowledged)} writes")
        self.counts.update(cuts=1, restarts=len(victims), writes=len(load.acknowledged))
        for each in self.loads:
            each.check()
        if len(self.loads) == KEPT_ROUNDS:
            path = f"/queue/{self.loads.popleft().queue}"
            until(lambda: self.cluster.request("DELETE", path)[0] == 200, "the purge")

    def await_change_of_files(self, node: int) -> None:
        """Aims at the start of a segment, snapshot or pack, which a random moment would miss."""
        directory, end = self.cluster.data(node), time.monotonic() + 2
        before = set(os.listdir(directory))
        while set(os.listdir(directory)) == before and time.monotonic() < end:
            time.sleep(0.002)
        time.sleep(self.chance.choice([0, 0.002, 0.02]))

    def are_ready(self) -> bool:
        for node in NODES:
            assert self.cluster.is_running(node), f"node{node} has exited: {self.log(node)[-1]}"
        return all(map(self.cluster.is_ready, NODES))

    def check_reports(self, allows_repair: bool) -> None:
        for node in NODES:
            for line in filter(DAMAGE.search, self.log(node)):
                assert allows_repair and REPAIR.search(line), f"node{node}: {line}"
            for finding in self.cluster.call("GET", "/cluster", node=node)["findings"]:
                assert not DAMAGE.search(finding["name"]), f"node{node}: {finding}"

    def log(self, node: int) -> list[str]:
        return (self.cluster.directory / f"node{node}.log").read_text().splitlines()

    def newest_segment(self) -> int:
        names = " ".join(os.listdir(self.cluster.data(1)))
        return max(int(number, 16) for number in re.findall(r"\blog-([0-9a-f]+)", names))


@pytest.fixture
def trial(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Trial]:
    print(f"\n{FILE_SYSTEM}, seed {SEED}; the logs are in {tmp_path}")
    failures = request.session.testsfailed
    # With this limit, jobs move to packs after a few rounds.
    with powered_cluster(tmp_path, FILE_SYSTEM, STATE_LIMIT="128M") as cluster:
        yield Trial(cluster)
        for node in NODES if request.session.testsfailed > failures else []:
            # A running node may delete a file meanwhile.
            with contextlib.suppress(OSError):
                shutil.copytree(cluster.data(node), tmp_path / f"data{node}")


def test_unflushed_writes_are_lost(trial: Trial) -> None:
    trial.run(losses=[1], allows_repair=False)


def test_unflushed_writes_are_torn(trial: Trial) -> None:
    """A torn log batch looks like damage to a synced one, so a node may have to repair its log."""
    trial.run(losses=[0.5, 0.05, 0.005], allows_repair=True)


def test_disks_that_ignore_flushes_fail_the_trial(trial: Trial) -> None:
    for disk in trial.cluster.disks.values():
        disk.send("ignore-flushes")
        disk.await_confirmation()
    with pytest.raises(AssertionError, match="acknowledged jobs"):
        trial.run_round(list(NODES), loss=1)
