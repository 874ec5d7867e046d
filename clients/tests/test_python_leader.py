"""The Python library sends changes to the leader, and returns to its own node if that fails.

Three gateways to one real node play the cluster, so that a test decides which of them leads.
"""

import asyncio
import contextlib
import json
import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from cluster import Cluster, until
from gateway import Gateway, Request, page, problem
from parley import AsyncParley, Parley

pytestmark = pytest.mark.long

TIMEOUT = 60
HINTS = 16


class Nodes:
    """The client begins at `own`, and `leader` leads."""

    def __init__(self, gateways: list[Gateway]) -> None:
        self.all = gateways
        self.own, self.leader, self.third = gateways
        #: What the leader does with a request, as for `Gateway.intercept`.
        self.at_leader: Callable[[Request], bytes | None] = lambda _: None
        for gateway in gateways:
            self._play(gateway)

    def _play(self, gateway: Gateway) -> None:
        def intercept(request: Request) -> bytes | None:
            if request.path == "/health":
                body = json.dumps({"status": "ok", "node": f"node{gateway.port}"})
                return page(200, body, "application/json")
            return self.at_leader(request) if gateway is self.leader else None

        def rewrite(data: bytes) -> bytes:
            data = re.sub(rb"(?i)Parley-Leader: \w+\r\n", b"", data)
            hint = (
                b"" if gateway is self.leader else b"Parley-Leader: node%d\r\n" % self.leader.port
            )
            return re.sub(rb"^HTTP/1.1 .*\r\n", lambda line: line[0] + hint, data)

        gateway.intercept, gateway.rewrite = intercept, rewrite

    def client(self, kind: Any = Parley, **options: Any) -> Any:
        parley = kind([each.url for each in self.all], **{"timeout": 20 * TIMEOUT, **options})
        nodes = parley._cluster.nodes
        [nodes.current] = [node for node in nodes.all if str(node) == self.own.url]
        return parley

    def counts(self, suffix: str) -> list[int]:
        return [len(each.seen(suffix)) for each in self.all]


@pytest.fixture
def nodes(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[Nodes]:
    # A busy machine must not make a node look hung.
    for module in ("nodes", "probes", "transport"):
        monkeypatch.setattr(f"parley._{module}.LEADER_SECONDS", TIMEOUT)
    monkeypatch.setattr("parley._probes._COMPARISON_INTERVAL", TIMEOUT)
    with contextlib.ExitStack() as stack:
        yield Nodes([stack.enter_context(Gateway(cluster.url(1))) for _ in range(3)])


def change(parley: Parley, count: int) -> None:
    for _ in range(count):
        parley.cache.delete("never set")


def end_search(parley: Parley | AsyncParley) -> None:
    parley._cluster.run(asyncio.sleep, 0)
    until(lambda: not parley._cluster.nodes.leader.is_searching, "the search")


@contextlib.contextmanager
def at_leader(nodes: Nodes, **options: Any) -> Iterator[Parley]:
    with nodes.client(**options) as parley:
        change(parley, HINTS)
        end_search(parley)
        yield parley


def test_a_short_script_does_not_search(nodes: Nodes) -> None:
    with nodes.client() as parley:
        change(parley, HINTS - 1)
        end_search(parley)
    assert nodes.counts("/health") == [0, 0, 0]


def test_only_quick_changes_go_to_the_leader(nodes: Nodes, name: str) -> None:
    with at_leader(nodes) as parley:
        nodes.leader.requests.clear()
        parley.send(name, {})
        parley.call("cache.increment", name)
        parley.call("cache.increment", f"{name}-own", idempotency_key=name)
        parley.cache.get(name)
        parley.call("queue.receive", name, wait=1)
        parley.chat.delete_room(parley.chat.create_room(name, "ann").id)
        parley.delete_image(parley.upload(b"GIF89a"))
        parley.cache.set_many({f"{name}-1": 1, f"{name}-2": 2})
    paths = [each.path for each in nodes.leader.requests]
    assert paths == [f"/queue/{name}", f"/cache/{name}/increment", "/bulk"]


def test_a_call_with_a_short_timeout_stays_at_its_own_node(nodes: Nodes, name: str) -> None:
    with at_leader(nodes, timeout=3 * TIMEOUT) as parley:
        parley.cache.increment(name)
    assert nodes.counts("/increment") == [1, 0, 0]


def test_the_exchanges_of_an_asyncio_worker_go_to_the_leader(nodes: Nodes, name: str) -> None:
    async def main() -> None:
        async def handle(job: Any) -> None:
            if job.data["n"] == 11:
                stop.set()

        async with nodes.client(AsyncParley) as parley:
            for _ in range(HINTS):
                await parley.cache.delete("never set")
            end_search(parley)
            await asyncio.gather(*[parley.send(name, {"n": n}) for n in range(12)])
            await parley.work(name, handle, lease=3600, stop=(stop := asyncio.Event()))

    asyncio.run(main())
    assert (nodes.counts(f"/queue/{name}"), nodes.counts("/ack")) == ([0, 12, 0], [0, 12, 0])
    assert nodes.counts("/receive") == [1, 11, 0]


@pytest.mark.parametrize("failure", [page(502), problem(503, "Busy"), problem(429, "RATE_LIMITED")])
def test_after_a_failure_the_call_returns_to_its_own_node(
    nodes: Nodes, name: str, failure: bytes
) -> None:
    with at_leader(nodes) as parley:
        nodes.at_leader = lambda _: failure
        assert parley.cache.increment(name) == 1
        change(parley, 2 * HINTS)
        end_search(parley)
        assert parley.cache.increment(name) == 2
    assert (nodes.counts("/increment"), nodes.counts("/health")) == ([2, 1, 0], [0, 1, 1])
    assert nodes.leader.seen("/increment")[0].key == nodes.own.seen("/increment")[0].key


def test_a_silent_leader_is_left_and_its_late_request_does_nothing(
    nodes: Nodes, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with at_leader(nodes) as parley:
        change(parley, 1)
        monkeypatch.setattr("parley._transport.LEADER_SECONDS", 0.2)
        nodes.leader.is_frozen = True
        assert [parley.cache.increment(name) for _ in range(2)] == [1, 2]
        until(lambda: nodes.leader.seen("/increment"), "the first attempt")
        nodes.leader.deliver(*nodes.leader.seen("/increment"))
        assert (parley.cache.get(name), nodes.counts("/health")) == (2, [0, 1, 1])


def test_a_new_leader_is_found(nodes: Nodes, name: str) -> None:
    with at_leader(nodes) as parley:
        nodes.leader = nodes.third
        change(parley, 1 + HINTS)
        end_search(parley)
        parley.cache.increment(name)
    assert nodes.counts("/increment") == [0, 0, 1]


def test_a_leader_that_is_not_in_the_list_is_searched_for_once(nodes: Nodes, name: str) -> None:
    nodes.all.remove(nodes.leader)
    with at_leader(nodes) as parley:
        change(parley, 2 * HINTS)
        end_search(parley)
        parley.cache.increment(name)
    assert (nodes.counts("/health"), nodes.counts("/increment")) == ([0, 1], [1, 0])
    assert nodes.leader.requests == []
