"""A call that is canceled or times out gives back what its caller has never received.

Each call is canceled at each point where it waits: while a request or a response is on its way, and
while a result passes to the caller's thread. Then the cluster must hold nothing for it.
"""

import asyncio
import contextlib
import importlib.util
import inspect
import itertools
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import pytest
from stepping import SteppingProxy

from cluster import ROOT, Cluster, until
from parley import AsyncParley, OutcomeUnknown, Parley, Unavailable, _handoff

pytestmark = pytest.mark.long

TIMEOUT = 60
HOUR = 3600
operation = Parley.operation


@pytest.fixture(autouse=True)
def nothing_expires(monkeypatch: pytest.MonkeyPatch) -> None:
    """A lease that ends by itself would hide a leak, and a busy machine must not cause one."""
    monkeypatch.setattr("parley._locks._PROVISIONAL_TTL", 600)
    monkeypatch.setattr("parley._locks._MAX_DIRECT_TTL", HOUR)
    for constant in ["cleanups._LAST", "workers.LATE", "workers._FINAL_NACK"]:
        monkeypatch.setattr(f"parley._{constant}_SECONDS", TIMEOUT)


async def result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


@contextlib.asynccontextmanager
async def entered(manager: Any) -> Any:
    if hasattr(manager, "__aenter__"):
        async with manager as value:
            yield value
    else:
        with manager as value:
            yield value


class Run:
    """One run of a call, with either client. The name is that of its lock, queue, room or file."""

    def __init__(self, cluster: Cluster, name: str, folder: Path) -> None:
        self.cluster, self.name, self.folder = cluster, name, folder
        #: The caller has got something that may stay.
        self.has_received = False
        self._room = ""

    # Calls

    async def exclusive_lock(self, parley: Any, **options: Any) -> None:
        async with entered(parley.lock(self.name, **{"ttl": HOUR, **options})):
            self.has_received = "keep" in options

    async def shared_lock(self, parley: Any) -> None:
        await self.exclusive_lock(parley, shared=True)

    async def confirmed_lock(self, parley: Any) -> None:
        await self.exclusive_lock(parley, shared=True, ttl=2 * HOUR)

    async def kept_lock(self, parley: Any) -> None:
        await self.exclusive_lock(parley, keep=600)

    async def acquire(self, parley: Any) -> None:
        await result(parley.call("lock.acquire", self.name, ttl=HOUR))

    async def receive(self, parley: Any, route: str = "queue.receive", **options: Any) -> None:
        self._send(3)
        await result(parley.call(route, self.name, visibility=HOUR, **{"max": 2, **options}))

    async def waiting_receive(self, parley: Any) -> None:
        await self.receive(parley, wait=HOUR)

    async def take(self, parley: Any) -> None:
        await self.receive(parley, "queue.take", max=None)

    async def batch(self, parley: Any) -> None:
        self._send(1)
        steps = [operation("lock.acquire", self.name, ttl=HOUR), self._receive]
        await result(parley.batch([*steps, operation("cache.increment", self.name)]))

    async def commit(self, parley: Any) -> None:
        self._send(1)
        async with entered(parley.lock(self.name, ttl=HOUR)) as lock:
            await result(lock.commit([self._receive]))
            self.has_received = True

    async def work(self, parley: AsyncParley) -> None:
        async def handle(job: Any) -> None:
            if job.data["n"] == 3:
                stop.set()

        self._send(6)
        await parley.work(
            self.name, handle, concurrency=2, lease=HOUR, stop=(stop := asyncio.Event())
        )

    async def upload(self, parley: Any) -> None:
        await result(parley.upload(b"GIF89a", self.name, piece_size=2))

    async def download(self, parley: Any) -> None:
        with Parley(self.cluster.nodes) as other:
            image = other.upload(b"GIF89a", self.name)
        await result(parley.download_to(image, self.folder / self.name))

    async def room(self, parley: Any) -> None:
        room = {"room_name": self.name, "creator_id": "ann"}
        self._room = self.cluster.call("POST", "/rooms", room)["room_id"]
        async with entered(parley.room(self.name, "ann")):
            pass

    @property
    def _receive(self) -> Any:
        return operation("queue.receive", self.name, visibility=HOUR)

    def _send(self, count: int) -> None:
        sends = [
            {"method": "POST", "path": f"/queue/{self.name}", "body": {"n": n}}
            for n in range(count)
        ]
        self.cluster.call("POST", "/batch", {"operations": sends})

    # The cluster's side

    def hide_fence(self) -> None:
        """A shared lock shows only the fence of its latest reader."""
        if self.cluster.call("GET", f"/lock/{self.name}")["type"] == "shared":
            path = f"/lock/{self.name}?lock_type=shared&owner=later&ttl=600"
            self.cluster.call("POST", path)

    def leftovers(self) -> list[object]:
        def get(path: str) -> Any:
            return self.cluster.call("GET", path)

        lock, queue = get(f"/lock/{self.name}"), f"/queue/{self.name}"
        found = [*lock["waiters"], *(owner for owner in lock["owners"] if owner != "later")]
        found += get(f"{queue}/messages?state=active")["messages"]
        found += [job for job in get(f"{queue}/messages")["messages"] if job["deliveries"]]
        found += [it for it in get("/images?unfinished=true")["uploads"] if it["name"] == self.name]
        found += get(f"/rooms/{self._room}/members")["members"] if self._room else []
        return [*found, *self.folder.glob(".parley-download-*")]

    def check(self, what: str) -> None:
        if self.has_received:
            # Either the lock that is kept, or the job that a commit has returned.
            until(lambda: len(self.leftovers()) == 1, f"one thing to stay after {what}")
        else:
            until(lambda: not self.leftovers(), f"the cleanup after {what}", 20)


CALLS = "exclusive_lock shared_lock confirmed_lock kept_lock acquire receive waiting_receive take"
CALLS += " batch commit upload download room"


Runs = Iterator[tuple[int, Run, SteppingProxy]]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Not the shared one, because the runs leave images, rooms and locks."""
    with Cluster(tmp_path_factory.mktemp("canceling")) as nodes:
        yield nodes


@pytest.fixture
def runs(cluster: Cluster, name: str, tmp_path: Path) -> Iterator[Runs]:
    """Endless runs, each with its number and its own proxy."""
    with contextlib.ExitStack() as stack:
        yield (
            (
                point,
                Run(cluster, f"{name}-{point}", tmp_path),
                stack.enter_context(SteppingProxy(cluster.url(1))),
            )
            for point in itertools.count()
        )


def check(run: Run, proxy: SteppingProxy, point: int) -> None:
    until(lambda: proxy.is_idle, "the node to see the end of the connections")
    run.check(f"a cancellation at point {point}")


@pytest.mark.parametrize("where", ["network", "result"])
@pytest.mark.parametrize("call", [*CALLS.split(), "work"])
def test_a_canceled_task_leaves_nothing(
    runs: Runs, call: str, where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def is_canceled(point: int, run: Run, proxy: SteppingProxy) -> bool:
        def pass_result(setter: Any, value: object) -> None:
            is_ours = threading.current_thread() is threading.main_thread()
            if is_ours and where == "result" and next(results) == point:
                run.hide_fence()
                task.cancel()
            set_result(setter, value)

        results = itertools.count()
        monkeypatch.setattr(_handoff, "_set_unless_canceled", pass_result)
        proxy.holds = lambda step, _: where == "network" and step == point
        async with AsyncParley(proxy.url) as parley, asyncio.timeout(TIMEOUT):
            task = asyncio.create_task(getattr(run, call)(parley))
            while not task.done() and not proxy.is_holding.is_set():
                await asyncio.wait([task], timeout=0.002)
            if task.cancel():
                run.hide_fence()
                # Afterward, the background loop has seen the cancellation.
                for _ in range(2):
                    await parley._cluster.run_async(asyncio.sleep, 0)
            proxy.release()
            await asyncio.wait([task])
            if task.cancelled() and call == "room":
                run.check("a cancellation without a close")
        return task.cancelled() or bool(task.result())

    set_result = _handoff._set_unless_canceled
    for point, run, proxy in runs:
        if not asyncio.run(is_canceled(point, run, proxy)):
            break
        check(run, proxy, point)
    assert point > 0


@pytest.mark.parametrize("error", [KeyboardInterrupt, TimeoutError])
@pytest.mark.parametrize("call", CALLS.split())
def test_an_interrupted_thread_leaves_nothing(
    runs: Runs, call: str, error: type[BaseException]
) -> None:
    def is_interrupted(point: int, run: Run, proxy: SteppingProxy) -> bool:
        def interrupt(_: int, frame: FrameType | None) -> None:
            # asyncio discards any `OSError` while it wakes its loop. The signal is repeated.
            if frame and frame.f_code.co_name == "_write_to_self":
                return
            if not is_over.is_set():
                is_over.set()
                raise error

        def holds(step: int, _: bytes) -> bool:
            # The first four steps fetch a position, so that a lone call stays on its thread.
            if step == point + 4:
                run.hide_fence()
                # A signal that comes just before a thread blocks does not wake it.
                while not is_over.wait(0.005):
                    signal.pthread_kill(caller, signal.SIGUSR1)
            return step == point + 4

        is_over, proxy.holds = threading.Event(), holds
        signal.signal(signal.SIGUSR1, interrupt)
        with Parley(proxy.url) as parley:
            parley.cache.delete(run.name)
            try:
                with pytest.raises(StopIteration):
                    getattr(run, call)(parley).send(None)
                return False
            except error:
                return True
            finally:
                is_over.set()
                parley._cluster.run(asyncio.sleep, 0)
                proxy.release()

    caller, previous = threading.get_ident(), signal.getsignal(signal.SIGUSR1)
    try:
        for point, run, proxy in runs:
            if not is_interrupted(point, run, proxy):
                break
            check(run, proxy, point)
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert point > 0


@pytest.mark.parametrize("is_lost", [False, True], ids=["late", "lost"])
@pytest.mark.parametrize("call", ["exclusive_lock", "acquire", "receive", "upload"])
def test_a_call_that_times_out_leaves_nothing(runs: Runs, call: str, is_lost: bool) -> None:
    _, run, proxy = next(runs)
    proxy.holds = lambda _, data: data.startswith(b"HTTP/1.1 2")
    with Parley(proxy.url, timeout=1) as parley:
        with pytest.raises((OutcomeUnknown, Unavailable)):
            getattr(run, call)(parley).send(None)
        if is_lost:
            proxy.cut()
        proxy.release()
    check(run, proxy, 0)


@pytest.mark.parametrize("in_batch", [False, True])
def test_a_named_owner_keeps_a_lock_of_unknown_outcome(
    runs: Runs, cluster: Cluster, in_batch: bool
) -> None:
    _, run, proxy = next(runs)
    options: dict[str, Any] = {"owner": "ann", "ttl": HOUR}
    with Parley(proxy.url, timeout=1) as parley:

        def has_position() -> bool:
            with contextlib.suppress(OutcomeUnknown, Unavailable):
                parley.cache.delete(run.name)
                return True
            return False

        # With a position, the request is sent without waiting for the node.
        until(has_position, "a position")
        proxy.holds = lambda _, data: data.startswith(b"HTTP/1.1 2")
        with pytest.raises(OutcomeUnknown):
            if in_batch:
                parley.batch([operation("lock.acquire", run.name, **options)])
            else:
                parley.call("lock.acquire", run.name, **options)
        proxy.release()
    until(lambda: proxy.is_idle, "the node to see the end of the connections")
    until(lambda: cluster.call("GET", f"/lock/{run.name}")["owners"] == ["ann"], "the lock")


@pytest.mark.parametrize("ending", ["close", "timeout"])
def test_a_worker_returns_the_jobs_of_an_abandoned_exchange(
    runs: Runs, cluster: Cluster, ending: str
) -> None:
    async def handle(job: Any) -> None:
        handled.add(job.data["n"])

    async def main() -> None:
        timeout = 1 if ending == "timeout" else TIMEOUT
        async with AsyncParley(proxy.url, timeout=timeout) as parley:
            worker = asyncio.create_task(parley.work(run.name, handle, lease=HOUR))
            await asyncio.to_thread(proxy.is_holding.wait, TIMEOUT)
            if ending == "timeout":
                # The worker gives up on the exchange, and gets the third job instead.
                await asyncio.to_thread(until, lambda: 2 in handled, "the next receive")
                proxy.release()
                await asyncio.to_thread(until, lambda: 1 in handled, "the second job", 20)
                return
            closing = asyncio.ensure_future(parley.close())
            await asyncio.to_thread(until, lambda: parley._cluster.is_closing, "the close")
            proxy.release()
            await asyncio.gather(closing, worker, return_exceptions=True)
        run.check("the close")

    (_, run, proxy), handled = next(runs), set[int]()
    proxy.holds = lambda _, data: b'"responses"' in data and not proxy.is_holding.is_set()
    run._send(3)
    asyncio.run(main())


def test_a_completed_change_and_a_grant_with_the_callers_key_stay(
    runs: Runs, cluster: Cluster
) -> None:
    async def main() -> None:
        async with AsyncParley(proxy.url) as parley:
            calls = [run.batch(parley), run.upload(parley)]
            calls += [
                parley.call("lock.acquire", f"{run.name}-key", ttl=HOUR, idempotency_key=run.name)
            ]
            task = asyncio.gather(*calls, return_exceptions=True)
            await asyncio.to_thread(until, lambda: len(held) == 3, "the responses")
            task.cancel()
            await asyncio.wait([task])
            proxy.release()

    def holds(_: int, data: bytes) -> bool:
        if is_last := b"lock acquired" in data or b"Upload-Offset: 6" in data:
            held.append(data)
        return is_last

    (_, run, proxy), held = next(runs), list[bytes]()
    proxy.holds = holds
    asyncio.run(main())
    check(run, proxy, 0)
    assert cluster.call("GET", f"/cache/{run.name}")["data"] == 1
    assert run.name in [image["name"] for image in cluster.call("GET", "/images")["images"]]
    assert cluster.call("GET", f"/lock/{run.name}-key")["status"] == "held"


def test_canceled_waits_end_at_the_node(runs: Runs, cluster: Cluster) -> None:
    async def main() -> None:
        async with AsyncParley(proxy.url, batching=False) as parley:
            # With a position, each wait is one request.
            await parley.cache.delete(run.name)
            waits = asyncio.gather(
                parley.call("queue.receive", run.name, wait=HOUR),
                parley.call("lock.get", run.name, index=index, wait=HOUR),
                parley.job(run.name, id, wait=HOUR),
            )
            await asyncio.to_thread(until, lambda: len(sent) == 3, "the requests")
            waits.cancel()
            await asyncio.gather(waits, return_exceptions=True)
            await asyncio.to_thread(until, lambda: proxy.is_idle, "the connections to end")

    def record(_: int, data: bytes) -> bool:
        if b"wait=" in data:
            sent.append(data)
        return False

    (_, run, proxy), sent = next(runs), list[bytes]()
    proxy.holds = record
    index = cluster.call("GET", f"/lock/{run.name}")["index"]
    id = cluster.call("POST", f"/queue/{run.name}?delay={HOUR}", {})["id"]
    asyncio.run(main())


PROGRAM = """
import signal, sys
if sys.argv[1] == "gevent":
    import gevent.monkey
    gevent.monkey.patch_all()
    gevent.signal_handler(signal.SIGINT, gevent.kill, gevent.getcurrent(), gevent.Timeout())
else:
    signal.signal(signal.SIGINT, signal.default_int_handler)
import parley
parley._cleanups._LAST_SECONDS = 60
try:
    parley.Parley(sys.argv[2]).call("lock.acquire", sys.argv[3], ttl=3600)
except BaseException as error:
    print(type(error).__name__, flush=True)
"""


@pytest.mark.parametrize(("kind", "error"), [("plain", "KeyboardInterrupt"), ("gevent", "Timeout")])
def test_a_program_that_ends_without_close_leaves_nothing(
    runs: Runs, kind: str, error: str
) -> None:
    if kind == "gevent" and not importlib.util.find_spec("gevent"):
        pytest.skip("gevent is not installed")
    _, run, proxy = next(runs)
    proxy.holds = lambda _, data: b"lock acquired" in data
    command = [sys.executable, "-c", PROGRAM, kind, proxy.url, run.name]
    variables = os.environ | {"PYTHONPATH": str(ROOT / "clients/python")}
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout and proxy.is_holding.wait(TIMEOUT)
        process.send_signal(signal.SIGINT)
        assert process.stdout.readline().strip() == error
        proxy.release()
    check(run, proxy, 0)
