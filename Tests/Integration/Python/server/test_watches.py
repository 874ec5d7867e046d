"""Reads that wait for a change of a value, a register or a prefix."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from values import Reply, User, items, operation

from cluster import NODES, Cluster

ROOTS = ["cache", "registers"]


class Watcher(User):
    def __init__(self, cluster: Cluster, node: int, pool: ThreadPoolExecutor) -> None:
        super().__init__(cluster, node)
        self._pool = pool

    def begin(self, target: str) -> Future[Reply]:
        """Returns once the node holds the request, which it would for longer than a test waits."""
        self.await_waits(0)
        reply = self._pool.submit(self.request, f"GET {target}&wait=600")
        self.await_waits(1)
        return reply


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor() as pool:
        yield pool


@pytest.fixture
def watcher(cluster: Cluster, pool: ThreadPoolExecutor) -> Watcher:
    return Watcher(cluster, 2, pool)


@pytest.fixture
def writer(cluster: Cluster) -> User:
    return User(cluster, 3)


@pytest.mark.parametrize("root", ROOTS)
def test_a_watch_follows_a_key(watcher: Watcher, writer: User, name: str, root: str) -> None:
    path, version = f"/{root}/{name}", 0
    for value in ["created", "changed", "changed"]:
        watch = watcher.begin(f"{path}?index={version}")
        writer.fill(root, [f"{name}-other"])
        writer.fill(root, [name], value)
        entry = watch.result().body
        assert entry.get("data", entry.get("value")) == value
        assert entry["version"] > version
        version = entry["version"]
    assert watcher(f"GET {path}?index={version - 1}&wait=600")["version"] == version
    assert watcher(f"GET {path}?index={version}&wait=0.1")["version"] == version
    watch = watcher.begin(f"{path}?index={version}")
    writer(f"DELETE {path}")
    assert watch.result().status == 404
    watcher(f"GET {path}?index={version}&wait=600", status=404)
    watcher(f"GET {path}?index=0&wait=0.1", status=404)


@pytest.mark.parametrize("root", ROOTS)
def test_a_watch_follows_a_prefix(watcher: Watcher, writer: User, name: str, root: str) -> None:
    target, index = f"/{root}?prefix={name}:", 0
    [other] = set(ROOTS) - {root}
    for key, count in [(f"{name}:", 1), (f"{name}:\u00e9", 2), (f"{name}:", 2)]:
        watch = watcher.begin(f"{target}&index={index}")
        writer.fill(root, [name, f"{name};"])
        writer.fill(other, [key])
        writer.fill(root, [key])
        page = watch.result().body
        assert len(items(page)) == count
        assert page["index"] != index and 0 < page["index"] < 2**53
        index = page["index"]
        assert writer(f"GET {target}")["index"] == index
    watch = watcher.begin(f"{target}&index={index}")
    deletions = [operation(f"DELETE /{root}/{name}:{each}") for each in ["", "%C3%A9"]]
    writer("POST /batch", {"operations": deletions})
    assert (items(watch.result().body), watch.result().body["index"]) == ([], 0)


@pytest.mark.parametrize(
    "ending",
    ["PATCH /cache/{}:a:1?ttl=0.1", "DELETE /cache?prefix={}", "DELETE /cache?prefix={}:a:1"],
)
@pytest.mark.parametrize("is_prefix", [False, True], ids=["key", "prefix"])
def test_a_watch_sees_a_value_vanish(
    watcher: Watcher, writer: User, name: str, ending: str, is_prefix: bool
) -> None:
    version = writer(f"PUT /cache/{name}:a:1", b"\xff")["version"]
    index = writer(f"GET /cache?prefix={name}:a")["index"]
    target = f"?prefix={name}:a&index={index}" if is_prefix else f"/{name}:a:1?index={version}"
    watch = watcher.begin(f"/cache{target}")
    writer(ending.format(name))
    status, _, body = watch.result()
    if is_prefix and body["index"] == index:
        # The new lifetime has ended the wait before the value expired.
        body = watcher(f"GET /cache{target}&wait=600")
    assert body["values"] == [] if is_prefix else status == 404


def test_a_watch_gets_bytes_and_ignores_a_new_lifetime(
    watcher: Watcher, writer: User, name: str
) -> None:
    version = writer(f"POST /cache/{name}", {"data": 1})["version"]
    watch = watcher.begin(f"/cache/{name}?index={version}")
    writer(f"PATCH /cache/{name}?ttl=7200")
    writer(f"PUT /cache/{name}", b"\x00\xff")
    assert watch.result().body == b"\x00\xff"


@pytest.mark.parametrize("root", ROOTS)
def test_a_watch_that_cannot_wait_is_refused(writer: User, name: str, root: str) -> None:
    for target in [f"/{root}/{name}?", f"/{root}?prefix={name}&"]:
        for query in ["index=-1", "index=a", "index=0&wait=3601", "index=0&consistency=stale"]:
            writer(f"GET {target}{query}", status=400)
        assert writer.bulk([operation(f"GET {target}index=0")])[0]["status"] == 400
    writer(f"GET /{root}?prefix={name}&index=0&after={name}", status=400)


@pytest.mark.long
def test_a_watch_outlasts_the_leader(own_cluster: Cluster, pool: ThreadPoolExecutor) -> None:
    leader = own_cluster.leader()
    first, second = (Watcher(own_cluster, node, pool) for node in NODES if node != leader)
    watches = [first.begin("/registers?prefix=a&index=0"), second.begin("/cache/a?index=0")]
    own_cluster.kill(leader)
    second("PUT /registers/a", {"value": "new"}, Idempotency_Key="register")
    first("POST /cache/a", {"data": "new"}, Idempotency_Key="value")
    assert items(watches[0].result().body)[0]["value"] == "new"
    assert watches[1].result().body["data"] == "new"
