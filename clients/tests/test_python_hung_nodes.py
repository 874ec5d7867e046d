"""A call leaves a node that is silent while another responds, and no other node."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import NODES, Cluster, until
from gateway import Gateway, Request
from parley import Parley

pytestmark = pytest.mark.long

TIMEOUT = 60


@pytest.fixture(autouse=True)
def only_comparisons(monkeypatch: pytest.MonkeyPatch) -> None:
    """Without the slower probes that need no other node."""
    for module in ("_retries", "_bulks"):
        monkeypatch.setattr(f"parley.{module}.probe_interval", lambda _: 3600)


@contextlib.contextmanager
def client_at(first: str, *others: str) -> Iterator[Parley]:
    with Parley([first, *others], timeout=3600) as parley:
        nodes = parley._cluster.nodes
        [nodes.current] = [node for node in nodes.all if str(node) == first]
        parley.cache.delete("never set")
        yield parley


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_a_write_leaves_a_paused_node_and_is_applied_once(own_cluster: Cluster, role: str) -> None:
    leader = own_cluster.leader()
    node = leader if role == "leader" else leader % len(NODES) + 1
    others = [own_cluster.url(each) for each in NODES if each != node]
    with ThreadPoolExecutor(1) as pool, client_at(own_cluster.url(node), *others) as parley:
        own_cluster.pause(node)
        assert pool.submit(parley.cache.increment, "count").result(TIMEOUT) == 1
        own_cluster.resume(node)
        until(lambda: own_cluster.is_ready(node), "the node to catch up")
        assert own_cluster.call("POST", "/cache/count/increment", node=node)["data"] == 2


def test_a_slow_request_stays_with_a_node_that_responds(
    cluster: Cluster, gateway: Gateway, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def delay(request: Request) -> None:
        if name in request.path:
            until(lambda: len(gateway.seen("/health")) > 3, "several probes")

    # A busy machine must not make the node look hung.
    monkeypatch.setattr("parley._probes._HUNG_AFTER", TIMEOUT)
    with Gateway(cluster.url(2)) as other, client_at(gateway.url, other.url) as parley:
        gateway.intercept = delay
        assert (parley.cache.increment(name), other.seen("/increment")) == (1, [])


def test_a_call_stays_if_the_other_nodes_are_as_silent(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    def delay(_: Request) -> None:
        until(lambda: len(other.seen("/health")) > 2, "several comparisons")

    with Gateway(cluster.url(2)) as other, client_at(gateway.url, other.url) as parley:
        other.is_frozen, gateway.intercept = True, delay
        assert (parley.cache.increment(name), other.seen("/increment")) == (1, [])
