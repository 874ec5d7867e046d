"""The libraries send changes to the leader. Each test runs once for each library."""

import contextlib
import functools
import itertools
import json
import re
import threading
from collections.abc import Callable, Iterator

import pytest

from cluster import NODES, Cluster, until
from driving import Driver, Start
from gateway import Gateway, Request, page, problem, refusal

pytestmark = pytest.mark.long

#: The number of forwarded changes after which a client looks for the leader.
HINTS = 16


def calls(gateway: Gateway) -> list[Request]:
    return [each for each in gateway.operations if each.path != "/health"]


class Scene:
    """A client, and three gateways to one node that pose as the nodes of a cluster."""

    def __init__(self, gateways: list[Gateway], driver: Driver, key: str) -> None:
        self.driver, self.key, self.count = driver, key, 0
        driver.call("get", key=key)
        self.own, self.leader, self.third = sorted(gateways, key=lambda each: not calls(each))
        #: Whose `/health` has the leader's name, and whose responses lack the hint.
        self.named = self.silent = self.leader
        #: Answers a call at the leader in its place.
        self.fault: Callable[[Request], bytes | None] = lambda _: None
        self._term = self._probed_term = 0
        for gateway in gateways:
            gateway.intercept = functools.partial(self._intercept, gateway)
            gateway.rewrite = functools.partial(self._add_hint, gateway)

    def change(self, times: int = 1) -> None:
        """Also checks that each change takes effect once."""
        for _ in range(times):
            self.count += 1
            assert self.driver.call("increment", key=self.key, by=1) == self.count

    def repeat(self, action: Callable[[], object], is_done: Callable[[], object]) -> None:
        """On a busy machine, a client may give up on the leader. It then waits for a new name."""
        rounds = itertools.count(1)

        def step() -> object:
            self._term += next(rounds) % 8 == 0
            for _ in range(HINTS // 2):
                action()
                if is_done():
                    break
            return is_done()

        until(step, "a call at the leader")
        self._term = self._probed_term

    def reach(self, gateway: Gateway) -> None:
        self.repeat(self.change, lambda: calls(gateway))

    def elect(self, gateway: Gateway) -> None:
        self.named = self.silent = gateway
        self._term += 1

    @property
    def _leader_name(self) -> str:
        return f"node{10 + self._term}"

    def _intercept(self, gateway: Gateway, request: Request) -> bytes | None:
        if request.path != "/health":
            return self.fault(request) if gateway is self.leader else None
        self._probed_term = self._term
        node = self._leader_name if gateway is self.named else "node1"
        return page(200, json.dumps({"status": "ok", "node": node}), "application/json")

    def _add_hint(self, gateway: Gateway, data: bytes) -> bytes:
        data = re.sub(rb"Parley-Leader: \S+\r\n", b"", data)
        if gateway is self.silent or not data.startswith(b"HTTP/1.1 200"):
            return data
        return data.replace(b"\r\n", f"\r\nParley-Leader: {self._leader_name}\r\n".encode(), 1)


@pytest.fixture
def scene(start: Start, cluster: Cluster, name: str) -> Iterator[Scene]:
    with contextlib.ExitStack() as stack:
        gateways = [stack.enter_context(Gateway(cluster.url(1))) for _ in NODES]
        yield Scene(gateways, start(",".join(each.url for each in gateways)), name)


def test_a_client_finds_the_leader_of_a_cluster(start: Start, cluster: Cluster, name: str) -> None:
    with contextlib.ExitStack() as stack:
        gateways = {node: stack.enter_context(Gateway(cluster.url(node))) for node in NODES}
        driver = start(",".join(each.url for each in gateways.values()))
        # Clients begin at a random node, so the leader refuses them at first.
        leader = gateways[cluster.leader()]
        leader.intercept = lambda _: refusal(503, "UNAVAILABLE")
        driver.call("get", key=name)
        leader.intercept = lambda _: None

        def is_at_leader() -> bool:
            for value in range(HINTS):
                driver.call("set", key=name, value=value)
            return any(each.key for each in calls(gateways[cluster.leader()]))

        until(is_at_leader, "a change at the leader")


def test_all_other_calls_stay_at_the_own_node(scene: Scene, cluster: Cluster, name: str) -> None:
    scene.reach(scene.leader)
    driver = scene.driver
    assert driver.call("get", key=name) == scene.count
    driver.call("lock", name=name, wait=5)
    assert driver.call("download", id=driver.call("upload", text="GIF89a")) == "GIF89a"
    room = driver.call("create_private", name=name, users=["bob"], roles={})
    driver.call("add_user", room=room, user="cat")
    driver.call("join", room=name, user="bob")
    allowed = {f"/cache/{name}/increment", f"/lock/{name}"}
    assert [each for each in calls(scene.leader) if not each.key or each.path not in allowed] == []
    assert calls(scene.third) == []


@pytest.mark.parametrize("driver_command", ["javascript"], indirect=True)
def test_a_call_with_the_callers_key_stays_at_the_own_node(scene: Scene, name: str) -> None:
    scene.reach(scene.leader)
    scene.driver.call("send", queue=name, data={}, idempotencyKey=name)
    assert scene.leader.seen(f"/queue/{name}") == []
    assert scene.own.seen(f"/queue/{name}")[0].headers["idempotency-key"] == name


def test_a_worker_acknowledges_at_the_leader_and_waits_at_its_own_node(
    scene: Scene, cluster: Cluster, name: str
) -> None:
    jobs = {"operations": [{"method": "POST", "path": f"/queue/{name}", "body": {"n": 1}}] * 8}

    def work() -> None:
        cluster.call("POST", "/bulk", jobs)
        assert [scene.driver.read()["job"] for _ in range(8)] == [{"n": 1}] * 8

    scene.driver.begin("work", queue=name, concurrency=4, grace=0)
    scene.repeat(work, lambda: any(each.path == "/bulk" for each in scene.leader.requests))
    until(lambda: cluster.call("GET", f"/queue/{name}/stats")["waiting_consumers"], "the wait")
    assert all(each.key and each.query.get("wait", "0") == "0" for each in calls(scene.leader))


@pytest.mark.parametrize("fault", ["lost", "late"])
def test_a_worker_keeps_its_jobs_in_order_if_the_leaders_response_fails(
    scene: Scene, cluster: Cluster, name: str, fault: str
) -> None:
    def lose(request: Request) -> bytes | None:
        if not any(each.path.endswith("/receive") for each in request.operations):
            return None
        scene.leader.deliver(request)
        lost.append(request)
        if fault == "lost":
            return page(502)
        key = request.operations[-1].key
        until(lambda: key in [each.key for each in calls(scene.own)], "the retry")
        return None

    def work() -> None:
        jobs = [{"n": n} for n in range(8)]
        sends = [{"method": "POST", "path": f"/queue/{name}", "body": job} for job in jobs]
        cluster.call("POST", "/bulk", {"operations": sends})
        assert [scene.driver.read()["job"] for _ in jobs] == jobs

    scene.fault, lost = lose, list[Request]()
    scene.driver.begin("work", queue=name, grace=0)
    scene.repeat(work, lambda: lost)
    work()
    assert scene.own.seen("/nack") == []


def test_a_worker_goes_on_with_lists_of_receipts_after_the_leader_has_failed(
    scene: Scene, cluster: Cluster, name: str
) -> None:
    def is_list(request: Request) -> bool:
        return b'"receipts"' in request.body

    def fail(request: Request) -> bytes | None:
        if is_list(request):
            failed.append(request)
        return page(502) if failed else None

    def work() -> None:
        cluster.call("POST", "/bulk", jobs)
        for _ in range(32):
            scene.driver.read()

    jobs = {"operations": [{"method": "POST", "path": f"/queue/{name}", "body": {"n": 1}}] * 32}
    scene.fault, failed = fail, list[Request]()
    scene.driver.begin("work", queue=name, concurrency=8, grace=0)
    scene.repeat(work, lambda: failed)
    work()
    scene.own.requests.clear()
    # After a refusal, there would be none for a minute.
    for _ in range(10):
        work()
        if any(map(is_list, scene.own.requests)):
            return
    pytest.fail("Each job has its own acknowledgment.")


@pytest.mark.parametrize("fault", ["silence", "lost response", "503", "429"])
def test_a_change_that_fails_at_the_leader_returns_to_the_own_node(
    scene: Scene, fault: str
) -> None:
    is_over = threading.Event()

    def fail(request: Request) -> bytes:
        if fault.isdigit():
            return problem(int(fault), "RATE_LIMITED" if fault == "429" else "UNAVAILABLE")
        if fault == "silence":
            is_over.wait()
        else:
            scene.leader.deliver(request)
        return page(502)

    # A silent leader still answers `/health`, as one does that is cut off from the others.
    scene.fault = fail
    try:
        scene.reach(scene.leader)
        scene.change(3 * HINTS)
    finally:
        is_over.set()
    [failed] = calls(scene.leader)
    assert failed.key in [each.key for each in calls(scene.own)]
    assert calls(scene.third) == []


def test_changes_follow_a_new_leader(scene: Scene) -> None:
    scene.reach(scene.leader)
    scene.elect(scene.third)
    scene.reach(scene.third)


def test_a_client_leaves_a_load_balancer_that_seemed_to_be_the_leader(scene: Scene) -> None:
    scene.silent = scene.third
    scene.reach(scene.leader)
    scene.change(3 * HINTS)
    assert len(calls(scene.leader)) == 1


def test_a_client_without_the_leaders_address_stops_looking(scene: Scene) -> None:
    scene.named = scene.own
    scene.change(HINTS // 2)
    assert scene.third.requests == []
    scene.repeat(scene.change, lambda: scene.third.requests)
    scene.change(5 * HINTS)
    # One more may come from a client that takes its own node for hung.
    assert len(scene.third.requests) <= 2
    assert calls(scene.leader) == calls(scene.third) == []
