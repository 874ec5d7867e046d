"""Celery runs tasks once and in order, and keeps to its limits when the cluster is down or full."""

import asyncio
import contextlib
import functools
import itertools
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from celery import chord
from celery.exceptions import BackendError
from celery.exceptions import TimeoutError as ResultTimeout
from kombu import Consumer, Producer, Queue
from kombu.exceptions import OperationalError

from celery_tasks import make_app, run_worker
from cluster import NODES, Cluster, until
from parley import Full, Parley, Unavailable
from parley._deliveries import Delivery
from parley.celery import _consumers, _prefetch, _revocations

pytestmark = pytest.mark.long

TIMEOUT = 90
#: A call that waited for this timeout, instead of the one under test, would not return.
DAY = 86_400


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("celery")) as nodes:
        yield nodes


def url_of(nodes: Cluster, name: str) -> str:
    return ";".join(f"{node.replace('http', 'parley')}/{name}" for node in nodes.urls)


@pytest.fixture
def url(nodes: Cluster, name: str) -> str:
    return url_of(nodes, name)


@pytest.fixture
def app(url: str) -> Iterator[Any]:
    with make_app(url) as app:
        yield app


@pytest.fixture
def client(nodes: Cluster) -> Iterator[Parley]:
    with Parley(nodes.nodes, timeout=TIMEOUT) as client:
        yield client


@pytest.fixture
def runs(tmp_path: Path) -> Path:
    (path := tmp_path / "runs").touch()
    return path


@contextlib.contextmanager
def outage(nodes: Cluster, is_hung: bool = False) -> Iterator[None]:
    for node in NODES:
        (nodes.pause if is_hung else nodes.kill)(node)
    try:
        yield
    finally:
        for node in NODES if is_hung else []:
            nodes.kill(node)
        nodes.start(*NODES)
        # Otherwise the next test would get the short timeouts that follow an outage.
        with make_app(url_of(nodes, "probe")).connection() as connection:
            connection.ensure_connection(timeout=TIMEOUT)


def drain(connection: Any, messages: list[Any], count: int) -> None:
    while len(messages) < count:
        connection.drain_events(timeout=TIMEOUT)


# Once, and in order


def test_a_task_does_not_overtake_one_whose_revocation_is_looked_up(
    app: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    keys = [[], ["key"]]

    async def look_up(*_: object) -> dict[str, object]:
        while keys:
            await asyncio.sleep(0.01)
        return {}

    monkeypatch.setattr(_revocations, "keys_to_check", lambda *_: keys.pop())
    monkeypatch.setattr(_consumers, "get_many", look_up)
    ids, messages = [app.send_task("echo").id for _ in range(2)], list[Any]()
    with app.connection() as link, Consumer(link, [Queue("celery")], on_message=messages.append):
        drain(link, messages, 2)
    assert [each.headers["id"] for each in messages] == ids


@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_a_prefetched_task_does_not_start_without_its_lease(
    url: str, app: Any, client: Parley, name: str, runs: Path, pool: str
) -> None:
    gate, queue, lease = runs.with_name("gate"), f"{name}.celery", 3
    for word in ("long", "lost"):
        app.send_task("note", [str(runs), word, str(gate)])
    with run_worker(url, "--pool", pool, "--concurrency", "1", lease=lease):
        until(runs.read_text, "the first task", TIMEOUT)
        client.call("queue.purge", queue)
        # The worker has found out by the end of the lease.
        time.sleep(lease)
        gate.touch()
        app.send_task("note", [str(runs), "last"]).get(TIMEOUT)
    assert runs.read_text().split()[1:] == ["last"]


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_worker_without_prefetching_takes_only_what_it_can_run(
    url: str, app: Any, client: Parley, name: str, runs: Path, pool: str
) -> None:
    gate, queue = runs.with_name("gate"), f"{name}.celery"
    results = [app.send_task("note", [str(runs), word, str(gate)]) for word in "abcde"]
    with run_worker(url, "--pool", pool, "--concurrency", "2", worker_disable_prefetch=True):
        # A worker that prefetches receives the next tasks together with these acknowledgments.
        until(lambda: client.call("queue.stats", queue)["completed_total"] == 2, "acks", TIMEOUT)
        assert len(list(client.jobs(queue, "ready"))) == 3
        gate.touch()
        assert [each.get(TIMEOUT) for each in results] == [None] * 5


def test_a_worker_without_a_prefetch_limit_fills_a_large_pool(
    url: str, app: Any, runs: Path
) -> None:
    size = _prefetch.DEFAULT_COUNT + 1
    for _ in range(size):
        app.send_task("note", [str(runs), "run", str(runs.with_name("gate"))])
    settings: Any = {"worker_prefetch_multiplier": 0, "task_acks_late": True}
    with run_worker(url, "--pool", "gevent", "--concurrency", str(size), **settings):
        until(lambda: len(runs.read_text().split()) == size, "all tasks", TIMEOUT)


def test_a_message_whose_acknowledgment_was_lost_is_not_repeated(
    app: Any, client: Parley, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lose(delivery: Delivery, _: object) -> object:
        monkeypatch.undo()
        return delivery.refund()

    monkeypatch.setattr(Delivery, "acknowledgement", lose)
    messages: list[Any] = []
    with app.connection() as link, Consumer(link, [Queue("q")], on_message=messages.append):
        Producer(link).publish("once", "q")
        drain(link, messages, 1)
        messages[0].ack()
        until(lambda: client.call("queue.stats", f"{name}.q")["completed_total"], "the second ack")


@pytest.mark.parametrize("has_expired", [False, True])
def test_a_running_task_regains_its_lease(
    url: str, client: Parley, name: str, has_expired: bool
) -> None:
    # No routine renewal is due during the test.
    app, messages = make_app(url, lease=DAY), list[Any]()
    with app.connection() as link, Consumer(link, [Queue("q")], on_message=messages.append):
        Producer(link).publish("long", "q")
        drain(link, messages, 1)
        messages[0].held.has_started, delivery = True, messages[0].held.delivery
        if has_expired:
            client.call("queue.nack", delivery.queue, delivery.receipt, delay=0)
        else:
            # Only a renewal lengthens it again.
            client.call("queue.extend", delivery.queue, delivery.receipt, visibility=600)
        delivery.cluster.call_soon(delivery.lease.lose)
        jobs = functools.partial(client.jobs, delivery.queue, "active")
        until(lambda: any((job.due_in or 0) > 600 for job in jobs()), "the lease")
        Producer(link).publish("next", "q")
        drain(link, messages, 2)
        assert messages[1].payload == "next"
        messages[0].ack()
        until(lambda: client.call("queue.stats", f"{name}.q")["completed_total"], "the ack")


def test_two_workers_with_one_name_both_get_a_command(app: Any) -> None:
    queue, messages = app.control.mailbox.get_queue("same@host"), list[Any]()
    with app.connection() as link:
        for _ in range(2):
            Consumer(link.channel(), [queue], on_message=messages.append, no_ack=True).consume()
        app.control.revoke("id")
        drain(link, messages, 2)
        assert messages[0].channel is not messages[1].channel


def test_only_a_task_that_kills_its_process_uses_up_its_attempts(
    url: str, client: Parley, name: str, runs: Path
) -> None:
    with make_app(url, attempts=3) as app:
        app.send_task("die", [str(runs), 4])
    with run_worker(url, "--concurrency", "1", "--loglevel", "CRITICAL", worker_lost_wait=0.1):
        [job] = until(lambda: list(client.jobs(f"{name}.celery", "dead")), "a dead letter", TIMEOUT)
    # The first requeue uses an attempt, which marks the task as redelivered.
    assert len(runs.read_text().split()) == 4 + 2 and "WorkerLostError" in str(job.error)


# Several queues


@pytest.mark.parametrize(
    ("strategy", "order"), [("round_robin", "baba"), ("priority", "bbaa"), ("sorted", "aabb")]
)
def test_queues_take_turns_within_one_prefetch_count(
    url: str, strategy: str, order: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_prefetch, "_TURN_SECONDS", 0)
    messages: list[Any] = []
    with make_app(url, queue_order_strategy=strategy).connection() as link:
        for queue in "0aabb":
            Producer(link).publish(queue, queue)
        with Consumer(link, [*map(Queue, "0ba")], on_message=messages.append, prefetch_count=1):
            for count in range(1, 6):
                drain(link, messages, count)
                messages[-1].ack()
    assert "".join(each.payload for each in messages) == f"0{order}"


def test_a_busy_consumer_leaves_the_jobs_of_its_other_queues(
    app: Any, client: Parley, name: str
) -> None:
    messages: list[Any] = []
    with app.connection() as link:
        Consumer(link, [*map(Queue, "ab")], on_message=messages.append, prefetch_count=2).consume()
        until(lambda: client.call("queue.stats", f"{name}.b")["waiting_consumers"], "its receive")
        for number in range(6):
            Producer(link).publish(number, "a" if number < 2 else "b")
            drain(link, messages, min(number + 1, 2))
        until(lambda: len(list(client.jobs(f"{name}.b", "ready"))) == 4, "the return of the jobs")
        for index in range(4):
            messages[index].ack()
            drain(link, messages, index + 3)
    assert [each.payload for each in messages] == [*range(6)]


def test_unfetched_rpc_replies_expire(url: str, app: Any, client: Parley, name: str) -> None:
    app.conf.result_backend, timers = "rpc://", f"{name}.celery-reply-timers"
    replies = f"{name}.{app.thread_oid}"
    client.pause(timers)
    with run_worker(url, "--pool", "solo", result_backend="rpc://", result_expires=1):
        app.send_task("echo", [1])
        until(lambda: list(client.jobs(replies, "ready")), "the reply", TIMEOUT)
        client.resume(timers)
        until(lambda: not list(client.jobs(replies, "ready")), "the purge", TIMEOUT)


# Down or full


def test_a_stopped_cluster_is_reported_after_the_retries_of_the_policy(
    nodes: Cluster, app: Any
) -> None:
    app.conf.broker_connection_timeout = DAY
    result, pauses = app.send_task("echo"), []
    policy = {"max_retries": 3, "interval_start": 0.01, "interval_step": 0.01, "interval_max": 1}
    with app.connection() as link, link.channel() as channel, outage(nodes):
        with pytest.raises(OperationalError, match="refused"):
            errback = {"errback": lambda _, seconds: pauses.append(round(seconds, 2))}
            app.send_task("echo", retry_policy={**policy, **errback})
        assert pauses == [0, 0.01, 0.02, 0.03]
        with pytest.raises(OperationalError):
            Producer(channel).publish({}, exchange="celery.pidbox", retry=True)
        with pytest.raises(Unavailable) as failure:
            result.ready()
        assert isinstance(failure.value, BackendError)


def test_timeouts_hold_while_the_cluster_hangs(nodes: Cluster, url: str, app: Any) -> None:
    app.conf.broker_connection_timeout = DAY
    result = app.send_task("echo")
    with outage(nodes, is_hung=True):
        with pytest.raises(OperationalError, match=r"timed out|no response"):
            app.send_task("echo", retry=False, timeout=0.3)
        with pytest.raises(ResultTimeout):
            result.get(0.1)
        for settings in [
            {"redis_socket_timeout": 0.3},
            {"result_backend_transport_options": {"retry_policy": {"timeout": 0.3}}},
        ]:
            (other := make_app(url)).conf.update(settings, broker_connection_timeout=DAY)
            with pytest.raises(OperationalError):
                other.AsyncResult("id").ready()


def test_a_worker_can_exit_without_its_cluster(nodes: Cluster, url: str, app: Any) -> None:
    options = ["--pool", "solo", "--loglevel", "CRITICAL"]
    settings: Any = {"broker_connection_retry": False, "broker_transport_options": {"timeout": 10}}
    with run_worker(url, *options) as patient, run_worker(url, *options, **settings) as impatient:
        until(lambda: len(app.control.ping(timeout=2, limit=2)) == 2, "both workers", TIMEOUT)
        with outage(nodes):
            assert impatient.wait(TIMEOUT) == 1 and patient.poll() is None
            patient.terminate()
            assert patient.wait(TIMEOUT) == 0


def test_a_worker_starts_on_a_full_cluster_and_drains_it(tmp_path: Path, runs: Path) -> None:
    queues, sent = [f"q{number}" for number in range(12)], 0
    with Cluster(tmp_path, STATE_LIMIT="1M") as nodes, make_app(url := url_of(nodes, "a")) as app:
        # The worker itself stores the state of an expired task.
        app.send_task("echo", queue="q0", expires=datetime.now(UTC))
        with pytest.raises(Full) as refusal:
            for queue in itertools.cycle(queues):
                app.send_task("note", [str(runs), "x" * 10_000], queue=queue)
                sent += 1
        assert isinstance(refusal.value, OperationalError) and refusal.value.status == 507
        with run_worker(url, "--concurrency", "1", "-Q", ",".join(queues), "-l", "CRITICAL"):
            until(lambda: len(runs.read_text().split()) == sent, "all tasks", TIMEOUT)
            until(lambda: app.control.ping(timeout=2, limit=1), "the control queue", TIMEOUT)


def test_a_full_cluster_drops_no_task_and_breaks_no_workflow(tmp_path: Path, runs: Path) -> None:
    with (
        Cluster(tmp_path, STATE_LIMIT="1M") as nodes,
        make_app(url := url_of(nodes, "a")) as app,
        Parley(nodes.nodes, timeout=TIMEOUT) as client,
    ):
        note = functools.partial(app.tasks["note"].si, str(runs))
        note("a").delay()
        results = [(note("b") | note("c")).delay(), chord([note("d"), note("e")])(note("f"))]
        # Large values overshoot the limit, so that running these tasks makes no room.
        with pytest.raises(Full):
            for count in itertools.count():
                client.cache.set(f"ballast{count}", "x" * 300_000)
        with run_worker(url, "-P", "threads", "-c", "3", task_track_started=True):
            assert [each.get(TIMEOUT) for each in results] == [None, None]
    assert sorted(runs.read_text().split()) == [*"abcdef"]
