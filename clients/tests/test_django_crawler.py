"""A crawler writes ten times STATE_LIMIT through `cache_page`, while leaders are killed.

`make trial KIND=django` runs this with MEGABYTES=64.
"""

import itertools
import os
import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from findings import scrape

from cluster import NODES, Cluster, until
from django_sites import Visitor, serving
from parley import Parley

pytestmark = pytest.mark.long

MEGABYTES = int(os.environ.get("MEGABYTES") or 4)
TARGET_BYTES = 10 * MEGABYTES << 20
PAGE_BYTES = 100_000
CRAWLERS, SHOPPERS = 3, 2
#: The shares of the crawl after which the leader is killed.
KILLS = (0.3, 0.6) if "FULL_SIZE" in os.environ else (0.5,)
TIMEOUT = 900
FULL_STATE = re.compile("cluster_full|pool_nearly_exhausted|state_large|requests_refused state")
FINDING = re.compile(r'^parley_finding\{name="(\w+)"(?:.*subject="([^"]*)")?', re.MULTILINE)


class Traffic:
    def __init__(self, url: str) -> None:
        self.url = url
        self.stop = threading.Event()
        #: By number, the beginning of each page that was then served from the cache.
        self.cached: dict[int, bytes] = {}
        self.uncached: list[int] = []
        self.sessions: list[tuple[Visitor, dict[str, Any]]] = []
        self.orders: set[str] = set()
        self._numbers = itertools.count()

    @property
    def progress(self) -> float:
        return len(self.cached) * PAGE_BYTES / TARGET_BYTES

    def page(self, number: int) -> bytes:
        return Visitor(self.url).read(f"/page/{PAGE_BYTES}?number={number}")

    def crawl(self) -> None:
        while not self.stop.is_set():
            content = self.page(number := next(self._numbers))
            if self.page(number) == content:
                self.cached[number] = content[:16]
            else:
                self.uncached.append(number)

    def shop(self) -> None:
        while not self.stop.is_set():
            visitor, user = Visitor(self.url), f"user{next(self._numbers)}"
            assert visitor.json(f"/login/{user}") == {"user": user, "cart": []}
            assert visitor.json("/add/tea") == {"user": user, "cart": ["tea"]}
            session = {"user": user, "cart": ["tea", "milk"]}
            assert visitor.json("/add/milk") == visitor.json("/order") == session
            self.sessions.append((visitor, session))
            # Sessions are durable, so an unlimited rate of logins would fill the cluster.
            self.stop.wait(0.1)

    def work(self, parley: Parley, stop: threading.Event) -> None:
        parley.work("orders", lambda job: self.orders.add(job.data["user"]), stop=stop)


class Observer:
    """Collects the nodes' findings and their peak memory, in bytes."""

    def __init__(self, nodes: Cluster) -> None:
        self._nodes = nodes
        self.findings: set[str] = set()
        self.resident = dict.fromkeys(NODES, 0)

    def sample(self) -> None:
        for metrics in filter(None, scrape(self._nodes, NODES).values()):
            self.findings.update(" ".join(each).strip() for each in FINDING.findall(metrics))
        for node in NODES:
            # Only Linux has this.
            if (status := Path(f"/proc/{self._nodes.pid(node)}/status")).exists():
                [peak] = re.findall(r"VmHWM:\s*(\d+) kB", status.read_text())
                self.resident[node] = max(self.resident[node], int(peak) << 10)


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, STATE_LIMIT=f"{MEGABYTES}M") as cluster:
        yield cluster


def crawl_with_failovers(nodes: Cluster, traffic: Traffic, observer: Observer) -> None:
    kills, deadline = list(KILLS), time.monotonic() + TIMEOUT
    with ThreadPoolExecutor(CRAWLERS + SHOPPERS) as pool:
        visits = [*map(pool.submit, [traffic.crawl] * CRAWLERS + [traffic.shop] * SHOPPERS)]
        try:
            while (kills or traffic.progress < 1) and not any(each.done() for each in visits):
                assert time.monotonic() < deadline, "the crawl did not end"
                observer.sample()
                if kills and traffic.progress >= kills[0]:
                    del kills[0]
                    nodes.kill(leader := nodes.leader())
                    nodes.leader()
                    nodes.start(leader)
                time.sleep(0.25)
        finally:
            traffic.stop.set()
    for visit in visits:
        visit.result()
    observer.sample()


def test_a_crawler_stops_no_login_cart_job_or_lock(nodes: Cluster) -> None:
    observer, started_at, stop_work = Observer(nodes), time.monotonic(), threading.Event()
    with (
        serving(nodes, Path(__file__).parent / "servers", "crawled_site") as url,
        Parley(nodes.nodes) as parley,
        ThreadPoolExecutor(1) as pool,
    ):
        traffic = Traffic(url)
        worker = pool.submit(traffic.work, parley, stop_work)
        try:
            crawl_with_failovers(nodes, traffic, observer)
            users = {session["user"] for _, session in traffic.sessions}
            until(lambda: traffic.orders == users or worker.done(), "the job of each order")
        finally:
            stop_work.set()
        worker.result()
        lost = [each for visitor, each in traffic.sessions if visitor.json("/session") != each]
        oldest = min(traffic.cached)
        is_evicted = not traffic.page(oldest).startswith(traffic.cached[oldest])

    resident = ", ".join(str(size >> 20) for size in observer.resident.values())
    print(
        f"\nSTATE_LIMIT={MEGABYTES}M, {time.monotonic() - started_at:.0f} s,"
        f" {len(KILLS)} killed leaders: {len(traffic.cached) * PAGE_BYTES >> 20} MiB of pages were"
        f" cached, and {len(traffic.uncached)} pages were only served. {len(users)} logins with"
        f" a cart, a lock and a job: {len(lost)} sessions lost."
        f"\nFindings: {', '.join(sorted(observer.findings)) or 'none'}."
        f" Peak memory: {resident} MiB."
    )
    assert users and traffic.orders == users and is_evicted
    assert (lost, [*filter(FULL_STATE.match, observer.findings)]) == ([], [])
