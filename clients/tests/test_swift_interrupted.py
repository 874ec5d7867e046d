"""A call of the Swift library that is canceled or times out leaves nothing behind.

Each call is repeated, and is held up one step later each time, until it gets through.
"""

import contextlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest
from interrupting import HoldingProxy, Resources
from test_swift import run_scenario

from cluster import Cluster, Proxy, until
from gateway import Gateway, problem

pytestmark = pytest.mark.long

#: The least number of requests and responses of each call. The first two get a position.
STEPS = {
    "lock": 6,
    "shared lock": 6,
    "long lock": 8,
    "waiting lock": 8,
    "kept lock": 6,
    "acquire": 4,
    "waiting acquire": 4,
    "receive": 4,
    "waiting receive": 4,
    "batch": 4,
    "raw batch": 4,
    "bulk": 2,
    "worker": 8,
    "waiting worker": 10,
    "upload": 8,
    "room": 6,
}
TIMED = ["lock", "shared lock", "long lock", "acquire", "receive", "batch", "upload"]
#: What a call holds once it has returned.
RECEIVED = {
    "kept lock": {"locks": 1},
    "acquire": {"locks": 1},
    "waiting acquire": {"locks": 1},
    "receive": {"jobs": 2},
    "waiting receive": {"jobs": 1},
    "batch": {"locks": 1, "jobs": 1},
    "raw batch": {"locks": 1, "jobs": 1},
    "bulk": {"locks": 1, "jobs": 1},
}


class Trial:
    """Answers the commands of the scenario `interrupted`."""

    proxy: HoldingProxy
    resources: Resources

    def __init__(self, cluster: Cluster, name: str, call: str, times_out: bool) -> None:
        self.cluster, self.name, self.call, self.times_out = cluster, name, call, times_out
        self.step = -1
        self.stack = contextlib.ExitStack()

    def next(self) -> dict[str, Any]:
        self.stack.close()
        self.step += 1
        if self.step >= STEPS[self.call] and not self.proxy.has_held:
            return {}
        name = f"{self.name}-{self.step}"
        self.resources = Resources(self.cluster, name, self.call)
        self.stack.callback(self.resources.remove)
        self.proxy = self.stack.enter_context(HoldingProxy(self.cluster.url(1), self.step))
        return {"call": self.call, "name": name, "url": self.proxy.url, "times_out": self.times_out}

    def poll(self) -> bool:
        """True when it is time to abandon the call."""
        if self.proxy.has_held:
            if self.call in ("shared lock", "long lock"):
                self.resources.add_reader()
            return True
        self.resources.serve_waiter()
        queue = self.resources.queue
        return "worker" in self.call and queue["completed_total"] > 0 < queue["waiting_consumers"]

    def left(self) -> None:
        def rooms() -> Any:
            return self.cluster.call("GET", f"/rooms?name={self.resources.name}")["rooms"]

        until(lambda: not any(room["member_count"] for room in rooms()), "the user to leave")
        for room in rooms():
            self.stack.callback(self.cluster.request, "DELETE", f"/rooms/{room['room_id']}")

    def check(self, has_received: bool) -> None:
        self.proxy.drain()
        self.resources.expect(RECEIVED[self.call] if has_received else {}, f"step {self.step}")
        if self.call == "upload" and self.step == STEPS["upload"] - 1 and not self.times_out:
            assert self.resources.images, "a complete image must stay"


@pytest.mark.parametrize(
    ("call", "ending"),
    [*((call, "canceled") for call in STEPS), *((call, "timed out") for call in TIMED)],
)
def test_an_abandoned_call_leaves_nothing_behind(
    swift_scenarios: Path, cluster: Cluster, name: str, call: str, ending: str
) -> None:
    trial = Trial(cluster, name, call, ending == "timed out")
    with trial.stack:
        run_scenario(
            swift_scenarios,
            "interrupted",
            cluster,
            next=trial.next,
            arm=lambda: trial.proxy.arm(),
            poll=trial.poll,
            release=lambda: trial.proxy.release(),
            left=trial.left,
            check=trial.check,
        )


@pytest.fixture
def resources(cluster: Cluster, name: str) -> Iterator[Resources]:
    resources = Resources(cluster, name, "")
    yield resources
    resources.remove()


def abandon(
    program: Path,
    cluster: Cluster,
    when: Callable[[], bool],
    plan: Mapping[str, object],
    then: Callable[[], object] = lambda: None,
    **commands: Callable[[], object],
) -> None:
    commands |= {"plan": lambda: plan, "poll": when, "abandoned": then}
    run_scenario(program, "abandonedOnce", cluster, **commands)


@pytest.mark.parametrize("call", ["acquire", "receive", "batch of grants", "raw batch", "begin"])
def test_a_grant_whose_response_is_lost_is_found_by_its_key(
    swift_scenarios: Path, cluster: Cluster, resources: Resources, name: str, call: str
) -> None:
    with Proxy(cluster.url(1)) as proxy:
        proxy.lose(b"HTTP/1.1 20", hang=True)
        plan = {"call": call, "name": name, "url": proxy.url}
        abandon(swift_scenarios, cluster, lambda: proxy.lost > 0, plan, proxy.cut)
    resources.expect({}, call)


@pytest.mark.parametrize(
    "call", ["batch", "automatic receive", "automatic batch", "complete begin"]
)
def test_a_canceled_change_is_not_repeated(
    swift_scenarios: Path, cluster: Cluster, gateway: Gateway, name: str, call: str
) -> None:
    gateway.is_frozen = True
    plan = {"call": call, "name": name, "url": gateway.url}
    abandon(swift_scenarios, cluster, lambda: bool(gateway.requests), plan)
    assert [each.method for each in gateway.requests].count("POST") == 1


@pytest.mark.parametrize("call", ["named acquire", "named waiting acquire", "named bulk"])
def test_a_lock_that_its_owner_has_looked_up_stays(
    swift_scenarios: Path, cluster: Cluster, resources: Resources, name: str, call: str
) -> None:
    with HoldingProxy(cluster.url(1), step=1) as proxy:

        def recover() -> None:
            cluster.call("PUT", f"/lock/{name}?token={resources.lock['fence']}&ttl=600")
            proxy.release()

        plan = {"call": call, "name": name, "url": proxy.url, "times_out": True}
        abandon(swift_scenarios, cluster, lambda: proxy.has_held, plan, recover, arm=proxy.arm)
    assert resources.lock["owners"] == ["ann"]


def test_an_operation_with_its_own_key_keeps_its_grant(
    swift_scenarios: Path, cluster: Cluster, resources: Resources, name: str
) -> None:
    with HoldingProxy(cluster.url(1), step=1) as proxy:
        proxy.arm()
        plan = {"call": "keyed bulk", "name": name, "url": proxy.url}
        abandon(swift_scenarios, cluster, lambda: proxy.has_held, plan, proxy.release)
    resources.expect({"locks": 1}, "only the job returns")


def test_a_release_that_times_out_is_completed(
    swift_scenarios: Path, cluster: Cluster, gateway: Gateway
) -> None:
    def refuse(is_refusing: bool) -> None:
        gateway.intercept = lambda _: problem(503, "Unavailable") if is_refusing else None

    run_scenario(
        swift_scenarios, "lateRelease", cluster, gateway=lambda: gateway.url, refuse=refuse
    )
