"""A call of kombu or Celery that is interrupted gives back what its caller never received."""

import asyncio
import contextlib
import itertools
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from celery.exceptions import TimeoutError as ResultTimeout
from kombu import Connection, Consumer, Exchange, Producer, Queue
from kombu.exceptions import OperationalError
from stepping import SteppingProxy
from test_celery_safety import DAY, TIMEOUT, drain

from celery_tasks import make_app
from cluster import Cluster, until
from gateway import Gateway
from parley import _cleanups, _workers
from parley._cluster import Cluster as LibraryCluster
from parley.celery import _consumers, _replies
from parley.celery._namespace import Background, Limits

pytestmark = pytest.mark.long


class Interrupt(BaseException):
    """Like Ctrl-C, which would end the whole run if it escaped."""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("celery")) as nodes:
        yield nodes


@pytest.fixture
def gateway(nodes: Cluster) -> Iterator[Gateway]:
    with Gateway(nodes.url(1)) as gateway:
        yield gateway


def connect(url: str, name: str, lease: float = 3_600) -> Any:
    """With the default `lease`, no job returns by itself during a test."""
    url = f"{url.replace('http', 'parley')}/{name}"
    return Connection(url, transport_options={"lease": lease}, connect_timeout=TIMEOUT)


def states(nodes: Cluster, queue: str) -> list[tuple[str, int]]:
    """The state of each job, and the attempts that it has used."""
    return [
        (state, job["deliveries"])
        for state in ("ready", "active")
        for job in nodes.call("GET", f"/queue/{queue}/messages?state={state}")["messages"]
    ]


@contextlib.contextmanager
def interrupted_at(gateway: Gateway, step: int) -> Iterator[None]:
    """Interrupts the block while the gateway holds back that request or response, from 0."""
    steps, has_ended, thread = itertools.count(), threading.Event(), threading.get_ident()
    pending = [Interrupt()]

    def hold(_: object) -> None:
        if next(steps) == step:
            # A signal that arrives just before a thread blocks does not wake it.
            while not has_ended.wait(0.01):
                signal.pthread_kill(thread, signal.SIGWINCH)

    def rewrite(data: bytes) -> bytes:
        if data.startswith(b"HTTP/"):
            hold(data)
        return data

    def on_signal(*_: object) -> None:
        if pending:
            raise pending.pop()

    previous = signal.signal(signal.SIGWINCH, on_signal)
    gateway.intercept, gateway.rewrite = hold, rewrite
    try:
        with pytest.raises(Interrupt):
            yield
    finally:
        has_ended.set()
        signal.signal(signal.SIGWINCH, previous)


@pytest.mark.parametrize("step", range(4))
@pytest.mark.parametrize("no_ack", [False, True])
def test_an_interrupted_get_returns_its_job_and_completes_its_acknowledgment(
    nodes: Cluster, gateway: Gateway, name: str, no_ack: bool, step: int
) -> None:
    with connect(gateway.url, name) as link:
        Producer(link).publish("job", "q")
        with interrupted_at(gateway, step):
            message = Queue("q")(link).get(no_ack=no_ack)
            message.ack()
    # Before that, a receive that is still on its way would look like a refund.
    until(lambda: not _cleanups._unfinished, "the cleanup")
    assert states(nodes, f"{name}.q") == ([("ready", 0)] if step < 2 else [])


def test_a_get_that_times_out_returns_the_job_that_arrives_later(nodes: Cluster, name: str) -> None:
    with SteppingProxy(nodes.url(1)) as proxy, connect(proxy.url, name) as link:
        Producer(link).publish("job", "q")
        channel = link.default_channel
        channel._prompt = channel._prompt.within(Limits(1))
        proxy.holds = lambda *_: True
        with pytest.raises(OperationalError):
            Queue("q")(channel).get()
        proxy.release()
        until(lambda: not _cleanups._unfinished, "the cleanup")
        assert states(nodes, f"{name}.q") == [("ready", 0)]


def test_a_get_skips_a_job_that_is_no_message_once_it_has_failed_on_it(
    nodes: Cluster, name: str
) -> None:
    nodes.call("POST", f"/queue/{name}.q", {"file": "cat.png"})
    with connect(nodes.url(1), name) as link:
        Producer(link).publish("next", "q")
        with pytest.raises(KeyError):
            Queue("q")(link).get()
        until(lambda: not _cleanups._unfinished, "the cleanup")
        assert Queue("q")(link).get(no_ack=True).payload == "next"


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Even on a loaded machine, a late response still counts, and a busy wait lasts."""
    for module in (_workers, _replies):
        monkeypatch.setattr(module, "LATE_SECONDS", TIMEOUT)
    monkeypatch.setattr(_consumers, "_BUSY_SECONDS", TIMEOUT)


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("held_job", range(3), ids=["first receive", "exchange", "wait"])
def test_a_canceled_consumer_returns_the_job_that_is_on_its_way(
    nodes: Cluster, name: str, held_job: int
) -> None:
    messages: list[Any] = []
    queue = f"{name}.q"
    with SteppingProxy(nodes.url(1)) as proxy, connect(nodes.url(1), name) as sender:
        proxy.holds = lambda _, data: f"job{held_job}".encode() in data
        for number in range(min(held_job + 1, 2)):
            Producer(sender).publish([f"job{number}"], "q")
        with connect(proxy.url, name) as link:
            with Consumer(link, [Queue("q")], on_message=messages.append, prefetch_count=1):
                for count in range(held_job):
                    drain(link, messages, count + 1)
                    messages[-1].ack()
                if held_job == 2:
                    stats = f"/queue/{queue}/stats"
                    until(lambda: nodes.call("GET", stats)["waiting_consumers"], "the wait")
                    Producer(sender).publish(["job2"], "q")
                assert proxy.is_holding.wait(TIMEOUT)
            # The background loop has seen the cancellation by then.
            link.transport.namespace.run(asyncio.sleep, 0)
            proxy.release()
        until(lambda: states(nodes, queue) == [("ready", 0)], "the return of the job")


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("marker", [b"message consumed", b"POST /batch"])
def test_a_stopping_worker_returns_the_timer_of_replies(
    nodes: Cluster, name: str, marker: bytes
) -> None:
    timers = f"{name}.celery-reply-timers"
    nodes.call("POST", f"/queue/{timers}", {})
    with SteppingProxy(nodes.url(1)) as proxy, connect(proxy.url, name) as link:
        namespace = link.transport.namespace
        proxy.holds = lambda _, data: marker in data
        (task := Background(namespace.cluster)).start(lambda: _replies.remove_expired(namespace))
        assert proxy.is_holding.wait(TIMEOUT)
        task.cancel()
        namespace.run(asyncio.sleep, 0)
        if marker == b"message consumed":
            proxy.release()
        until(lambda: states(nodes, timers) == [("ready", 0)], "the return of the timer")


def test_a_canceled_consumer_returns_the_jobs_that_kombu_has_not_read(
    nodes: Cluster, name: str
) -> None:
    messages: list[Any] = []
    with connect(nodes.url(1), name) as link:
        for number in range(3):
            Producer(link).publish(number, "q")
        with Consumer(link, [Queue("q")], on_message=messages.append):
            drain(link, messages, 1)
        expected = [("ready", 0), ("ready", 0), ("active", 1)]
        until(lambda: states(nodes, f"{name}.q") == expected, "the return of the jobs")


def test_an_interrupted_declaration_leaves_no_renewal(
    nodes: Cluster, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = LibraryCluster.run

    def declare(step: int) -> bool:
        """Is interrupted just as that call to the background loop returns. False without one."""
        steps = itertools.count()

        def interrupt(cluster: LibraryCluster, function: Callable[..., Any], *args: Any) -> Any:
            result = run(cluster, function, *args)
            if next(steps) == step:
                raise Interrupt
            return result

        with connect(nodes.url(1), name, lease=1) as link, monkeypatch.context() as patch:
            queue = Queue(f"q{step}", Exchange("news", "fanout"), auto_delete=True)(link)
            patch.setattr(LibraryCluster, "run", interrupt)
            with contextlib.suppress(Interrupt):
                queue.declare()
                return False
        return True

    steps = list(itertools.takewhile(declare, itertools.count()))
    marks = [f"/cache/{name}.celery-subscriber-q{step}" for step in steps]
    assert marks
    until(lambda: all(nodes.request("GET", each)[0] == 404 for each in marks), "the expiry")


@pytest.mark.parametrize("step", [None, *range(7)])
def test_a_wait_for_a_result_leaves_no_request_behind(
    gateway: Gateway, name: str, step: int | None
) -> None:
    with make_app(f"{gateway.url.replace('http', 'parley')}/{name}") as app:
        cluster = app.backend._prompt.cluster
        with pytest.raises(ResultTimeout) if step is None else interrupted_at(gateway, step):
            app.backend.wait_for("id", 1 if step is None else DAY)
        # A wait that was left running would be repeated forever.
        until(lambda: not cluster._tasks, "the end of all requests")
