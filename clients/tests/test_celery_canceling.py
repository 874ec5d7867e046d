"""A call of kombu or Celery that is interrupted gives back what its caller never received."""

import contextlib
import itertools
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from celery.exceptions import TimeoutError as ResultTimeout
from kombu import Connection, Consumer, Exchange, Producer, Queue
from test_celery_safety import DAY, TIMEOUT, drain

from celery_tasks import make_app
from cluster import Cluster, until
from gateway import Gateway
from parley._cluster import Cluster as LibraryCluster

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
    assert states(nodes, f"{name}.q") == ([("ready", 0)] if step < 2 else [])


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
