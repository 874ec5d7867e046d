"""The libraries and `parley` move their waits away from a node that is cut off from the others."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from test_command import running

from cluster import NODES, until
from driving import Start
from gateway import Gateway, refusal
from history_trial import LinkedCluster

pytestmark = pytest.mark.long


class Outage:
    """A held lock `door`, an empty queue `empty`, and a job in `jobs` for which nobody works."""

    def __init__(self, nodes: LinkedCluster, stack: contextlib.ExitStack) -> None:
        self._nodes, self._other = nodes, nodes.leader()
        self._node = next(node for node in NODES if node != self._other)
        self._gateway = stack.enter_context(Gateway(nodes.url(self._node)))
        # Clients begin at a random node, so this one refuses them until the cut.
        self._spare = stack.enter_context(Gateway(nodes.url(self._other)))
        self._spare.intercept = lambda _: refusal(503, "UNAVAILABLE")
        self.addresses = f"{self._gateway.url},{self._spare.url}"
        self._token = nodes.call("POST", "/lock/door?ttl=600")["token"]
        self.job: str = nodes.call("POST", "/queue/jobs?keep=600", {"n": 1})["id"]

    def happen(self) -> None:
        """Cuts the node off once all three wait there. Then lets their waits succeed elsewhere."""
        paths = ["/lock/door", "/queue/empty/receive", f"/queue/jobs/messages/{self.job}"]

        def waits(path: str) -> bool:
            return any(float(each.query.get("wait", 0)) > 0 for each in self._gateway.seen(path))

        until(lambda: all(map(waits, paths)), "the waits")
        index = self._nodes.call("GET", "/lock/idle")["index"]
        self._nodes.cut_off(self._node)
        self._spare.intercept = lambda _: None
        watch = f"/lock/idle?index={index}&wait=600"
        assert self._nodes.request_once("GET", watch, node=self._node)[0] == 503
        for method, path, body in [
            ("DELETE", f"/lock/door?token={self._token}", None),
            ("POST", "/queue/empty", {"n": 2}),
            ("POST", "/queue/jobs/receive?ack=auto", None),
        ]:
            self._nodes.request(method, path, body, node=self._other)


@pytest.fixture
def outage(tmp_path: Path) -> Iterator[Outage]:
    with LinkedCluster(tmp_path / "cluster") as nodes, contextlib.ExitStack() as stack:
        yield Outage(nodes, stack)


def test_waits_leave_a_node_that_is_cut_off(start: Start, outage: Outage) -> None:
    locker, worker, reader = (start(outage.addresses) for _ in range(3))
    locker.begin("lock", name="door")
    worker.begin("work", queue="empty", grace=0)
    reader.begin("job", queue="jobs", id=outage.job, wait=600)
    outage.happen()
    assert locker.read()["ok"] > 0
    assert worker.read()["job"] == {"n": 2}
    assert reader.read()["ok"]["state"] == "done"


def test_the_waits_of_commands_do_too(outage: Outage) -> None:
    commands = [
        "lock run door --wait=10m echo ran",
        "queue receive empty --wait=10m --visibility=5s",
        f"queue job jobs {outage.job} --wait=10m",
    ]
    with contextlib.ExitStack() as stack:
        processes = [
            stack.enter_context(running(outage.addresses, *command.split())) for command in commands
        ]
        outage.happen()
        for process in processes:
            output = process.communicate()
            assert process.returncode == 0, output
