"""Evictable values give way to everything else, on a cluster with little memory."""

import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from values import User

from cluster import NODES, PROGRAMS, Cluster, until

pytestmark = pytest.mark.long

LIMIT = 4 << 20
PAGE = bytes(range(256)) * 160
#: So many pages are as large as the limit.
PAGES = LIMIT // len(PAGE)


@pytest.fixture(params=["open", "closed"])
def nodes(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with Cluster(tmp_path, STATE_LIMIT=str(LIMIT), ACCESS=request.param) as cluster:
        yield cluster


def crawl(user: User, prefix: str, count: int) -> list[str]:
    keys = [f"{prefix}{number:04}" for number in range(count)]
    for key in keys:
        user(f"PUT /cache/{key}?evictable=true", PAGE)
    return keys


def lacks_memory(user: User) -> bool:
    return "STATE_LIMIT" in str(user("GET /cluster")["findings"])


def await_eviction(user: User) -> None:
    def used() -> int:
        metrics = user("GET /metrics")
        return int(metrics["state_bytes"] + metrics["evictable_bytes"])

    until(lambda: used() <= LIMIT * 0.9, "the eviction")


def test_a_crawler_stops_no_value_job_or_lock(nodes: Cluster) -> None:
    shop, count = User(nodes, 2), 0
    with ThreadPoolExecutor() as pool:
        crawlers = [pool.submit(crawl, User(nodes, node), f"page{node}:", PAGES) for node in NODES]
        while not all(each.done() for each in crawlers):
            count += 1
            # Unlike `shop`, this does not repeat a request after a 503.
            for method, path, body in [
                ("POST", f"/cache/session:{count}", {"data": count}),
                ("POST", "/queue/mail", {"number": count}),
                ("POST", f"/lock/cart{count}", None),
            ]:
                status, response = nodes.request_once(method, path, body, node=2)
                assert status == 200 or (status == 503 and "limit" not in response), response
                if status == 503:
                    shop(f"{method} {path}", body)
        for each in crawlers:
            each.result()
    await_eviction(shop)
    assert PAGES // 2 < len(shop.keys("cache", "page")) < PAGES
    assert len(shop.keys("cache", "session:")) == count
    assert shop("GET /queue/mail/stats")["depth"] == count
    assert not any(lacks_memory(User(nodes, node)) for node in NODES)


def test_the_oldest_write_goes_first_also_after_a_restart(nodes: Cluster, tmp_path: Path) -> None:
    user = User(nodes)
    for key in ["touched", "rewritten", "durable"]:
        user(f"PUT /cache/{key}?evictable=true", PAGE)
    user("PUT /cache/durable", PAGE)
    keys = crawl(user, "a", PAGES * 2 // 3)
    user("PATCH /cache/touched?ttl=7200")
    user("PUT /cache/rewritten?evictable=true", PAGE)
    for node in NODES:
        nodes.kill(node)
    nodes.start(*NODES)
    assert user.keys("cache", "a") == keys
    version = user("GET /cache/touched", Accept="application/json")["version"]
    index = user("GET /cache?prefix=a")["index"]
    with ThreadPoolExecutor() as pool:
        watcher = User(nodes, 3)
        targets = [f"/cache/touched?index={version}", f"/cache?prefix=a&index={index}"]
        watches = [pool.submit(watcher.request, f"GET {each}&wait=600") for each in targets]
        watcher.await_waits(2)
        newer = crawl(user, "b", PAGES // 2)
        assert watches[0].result().status == 404
        assert watches[1].result().body["index"] != index
    await_eviction(user)
    left = user.keys("cache", "a")
    assert 0 < len(left) < len(keys) and left == keys[-len(left) :]
    for node in NODES:
        assert User(nodes, node).keys("cache", "") == [*left, *newer, "durable", "rewritten"]
    command = [str(PROGRAMS / "parley"), "backup", str(tmp_path / "backup")]
    summary = subprocess.check_output(command, env=nodes.environment, text=True)
    assert f" {len(left) + len(newer) + 2} cached values" in summary


def test_durable_values_get_all_the_room(nodes: Cluster) -> None:
    user, count = User(nodes), 0
    crawl(user, "page", PAGES)
    while (status := user.request(f"PUT /cache/kept{count}", PAGE).status) == 200:
        count += 1
    assert (status, count > PAGES * 0.85) == (507, True)
    until(lambda: not user.keys("cache", "page"), "the last eviction")
    # With a token, only this caller's share is used up, of which a copy takes nothing.
    user("PUT /cache/page?evictable=true", PAGE, status=200 if nodes.access else 507)
    assert len(user.keys("cache", "kept")) == count
    until(lambda: lacks_memory(user), "the finding")
    user("PATCH /cache/kept0?ttl=7200")
    user("DELETE /cache?prefix=kept")
    until(lambda: user.request("PUT /cache/page?evictable=true", PAGE).status == 200, "room")
