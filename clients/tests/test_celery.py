"""Celery on closed nodes with TLS. Each test has a name prefix, and a token for only that."""

import json
import os
import runpy
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from celery import chord, group
from celery.app.task import Context
from celery.exceptions import ChordError, TaskRevokedError
from celery.exceptions import TimeoutError as ResultTimeout
from celery.worker import state as worker_state
from kombu import Connection, Consumer, Exchange, Producer, Queue
from kombu.common import Broadcast
from kombu.exceptions import EncodeError
from kombu.serialization import registry

from celery_tasks import kill, make_app, run_worker
from cluster import ROOT, Cluster, until
from installing import run
from parley import JobInfo, JobState, OutcomeUnknown, Parley, ParleyError
from parley._cluster import Cluster as LibraryCluster
from parley._requests import Answer, Request
from parley.celery import _bindings, _consumers, _results, _routing

pytestmark = pytest.mark.long

TIMEOUT = 90
DAY = 86_400


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("celery")
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout key -out cert"
    names = ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*make.split(), *names], cwd=folder, check=True, capture_output=True)
    files = {"TLS_CERT": str(folder / "cert"), "TLS_KEY": str(folder / "key")}
    with Cluster(folder, ACCESS="closed", **files) as nodes:
        yield nodes


@pytest.fixture
def url(nodes: Cluster, name: str, monkeypatch: pytest.MonkeyPatch) -> str:
    rights = [f"--write={kind}*:{name}." for kind in ("queue", "cache", "lock")]
    monkeypatch.setenv("PARLEY_ACCESS", nodes.token("--user", name, *rights))
    monkeypatch.setenv("PARLEY_CA", nodes.settings["TLS_CERT"])
    return ";".join(f"{node.replace('http', 'parleys')}/{name}" for node in nodes.urls)


@pytest.fixture
def app(url: str) -> Iterator[Any]:
    with make_app(url) as app:
        yield app


class Observer:
    """Looks at the queues and keys of one test without Celery."""

    def __init__(self, client: Parley, name: str) -> None:
        self.client = client
        self.prefix = f"{name}."

    def jobs(self, state: JobState, queue: str = "celery") -> list[JobInfo]:
        return list(self.client.jobs(self.prefix + queue, state))

    def stored(self) -> list[str]:
        listed = json.dumps(self.client.call("cache.list", after=self.prefix)).split('"')
        return [key.removeprefix(self.prefix) for key in listed if key.startswith(self.prefix)]


@pytest.fixture
def observer(nodes: Cluster, name: str) -> Iterator[Observer]:
    with Parley(nodes.nodes, token=nodes.access, timeout=TIMEOUT) as client:
        yield Observer(client, name)


def connect(url: str, **options: object) -> Any:
    return Connection(url, transport_options=options, connect_timeout=TIMEOUT)


def receive(connection: Any, queue: Any, count: int, **options: object) -> list[Any]:
    messages: list[Any] = []
    with Consumer(connection, [queue], on_message=messages.append, **options):
        while len(messages) < count:
            connection.drain_events(timeout=TIMEOUT)
    return messages


def is_renewed(jobs: list[JobInfo], seconds: float) -> bool:
    """True if a lease ends more than `seconds` after its delivery."""
    return any((job.started_ago or 0) + (job.due_in or 0) > seconds for job in jobs)


# With workers


@pytest.mark.parametrize("pool", ["prefork", "threads", "solo", "gevent"])
def test_a_pool_runs_workflows_and_obeys_commands(url: str, app: Any, pool: str) -> None:
    add, echo = app.tasks["add"], app.tasks["echo"]
    with run_worker(url, "--pool", pool, "--concurrency", "2") as worker:
        assert (add.s(1, 2) | add.s(3)).delay().get(TIMEOUT) == 6
        assert group(add.s(n, n) for n in range(40)).delay().get(TIMEOUT) == [*range(0, 80, 2)]
        assert chord([add.s(n, 1) for n in range(5)])(echo.s()).get(TIMEOUT) == [1, 2, 3, 4, 5]
        assert app.tasks["second_try"].delay().get(TIMEOUT) == 1
        [reply] = until(lambda: app.control.ping(timeout=10, limit=1), "a reply", TIMEOUT)
        assert list(reply.values()) == [{"ok": "pong"}]
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0


def test_failures_are_visible_and_chords_clean_up(url: str, app: Any, observer: Observer) -> None:
    add, echo = app.tasks["add"], app.tasks["echo"]
    with pytest.raises(ParleyError, match="too large"):
        echo.delay("x" * (1 << 20))
    with run_worker(url, "--pool", "solo", "--loglevel", "CRITICAL"):
        with pytest.raises(EncodeError, match="1 MiB"):
            app.tasks["repeat"].delay("x", 1 << 20).get(TIMEOUT)
        with pytest.raises(TaskRevokedError, match="expired"):
            echo.apply_async([1], expires=datetime.now(UTC)).get(TIMEOUT)
        failed = chord([add.s(1, 1), add.s(1, "a")])(echo.s())
        with pytest.raises(TypeError):
            failed.get(TIMEOUT)
        with pytest.raises(ChordError, match="TypeError"):
            app.AsyncResult(failed.id).get(TIMEOUT)
        grown = chord([app.tasks["grow"].s(), echo.s("second")])(echo.s())
        assert grown.get(TIMEOUT) == ["first", "added", "second"]
        binary = app.tasks["repeat"].apply_async(["é", 2], serializer="pickle", compression="zlib")
        assert binary.get(TIMEOUT) == "éé"
        until(lambda: not any("taskset" in key for key in observer.stored()), "the chords' cleanup")


def test_a_lease_is_renewed_until_its_worker_dies(
    url: str, app: Any, observer: Observer, tmp_path: Path
) -> None:
    lease, gate = 3, tmp_path / "gate"
    result = app.tasks["hold"].delay(str(gate))

    # The task blocks this pool's only thread.
    with run_worker(url, "--pool", "solo", lease=lease) as worker:
        until(lambda: result.state == "HOLDING", "the task's start", TIMEOUT)
        until(lambda: is_renewed(observer.jobs("active"), 2 * lease), "renewals", TIMEOUT)
        kill(worker)
    gate.touch()
    with run_worker(url, "--pool", "solo"):
        assert result.get(TIMEOUT) is True


def test_a_revocation_reaches_a_worker_that_starts_later(url: str, app: Any) -> None:
    echo = app.tasks["echo"]
    stamped = echo.s(2)
    stamped.stamp(batch="old")
    revoked = [echo.delay(0), echo.apply_async([1], countdown=0.1), stamped.delay()]
    revoked.append(echo.apply_async([3], countdown=0.1, task_id="ü" * 20))
    kept = echo.delay(4)
    app.control.revoke([revoked[0].id, revoked[1].id, revoked[3].id])
    app.control.revoke_by_stamped_headers({"batch": "old"})
    app.control.revoke(kept.id, destination=["another@worker"])
    with run_worker(url, "--pool", "solo"):
        assert kept.get(TIMEOUT) == 4
        for result in revoked:
            with pytest.raises(TaskRevokedError):
                result.get(TIMEOUT)


# The broker


def test_a_delayed_task_waits_in_the_cluster_and_shows_its_arguments(
    app: Any, observer: Observer
) -> None:
    app.tasks["add"].apply_async([1], {"b": 2}, countdown=DAY)
    [job] = observer.jobs("delayed")
    assert DAY - 600 < (job.due_in or 0) <= DAY
    assert json.dumps(job.data).startswith(
        """{"task": "add", "args": "[1]", "kwargs": "{'b': 2}","""
    )


def test_an_eta_is_a_time_of_day(app: Any, observer: Observer) -> None:
    eta = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    app.tasks["echo"].apply_async([1], eta=eta)
    assert [job.at for job in observer.jobs("delayed")] == [eta]


@pytest.mark.parametrize("days", [1, 30])
def test_a_task_that_is_delivered_early_returns_to_the_cluster(
    url: str, app: Any, observer: Observer, days: int
) -> None:
    app.tasks["echo"].apply_async([1], eta=datetime.now(UTC) + timedelta(days=days))
    [sent] = observer.jobs("delayed")
    # As if the longest wait had passed, or the cluster's clock were a day ahead.
    observer.client.cancel(sent.queue, sent.id)
    observer.client.send(sent.queue, sent.data, priority=3, attempts=7)
    with connect(url) as connection, Consumer(connection, [Queue("celery")], on_message=print):
        [job] = until(lambda: observer.jobs("delayed"), "the postponement")
    assert (job.data, job.deliveries, job.priority, job.attempts) == (sent.data, 0, 3, 7)
    assert (job.due_in or 0) > (min(days, 7) - 0.5) * DAY and bool(job.at) == (days == 30)
    assert not observer.jobs("active")


@pytest.mark.parametrize(
    ("options", "max_priority", "order"),
    [
        ({}, None, [9, 5, 4, 0]),
        ({}, 5, [5, 9, 4, 0]),
        ({"redis_priorities": True}, None, [0, 4, 5, 9]),
        ({"priority_steps": [0, 3, 6, 9]}, None, [0, 5, 4, 9]),
    ],
)
def test_priorities_follow_the_settings(
    url: str, options: dict[str, object], max_priority: int | None, order: list[int]
) -> None:
    with connect(url, **options) as connection:
        queue = Queue("q", max_priority=max_priority)(connection)
        for priority in (5, 0, 9, 4):
            Producer(connection.channel()).publish(
                priority, "q", priority=priority, declare=[queue]
            )
        assert [queue.get(no_ack=True).payload for _ in order] == order
        assert queue.get() is None


def test_a_message_without_a_binding_goes_to_the_deadletter_queue(
    url: str, observer: Observer
) -> None:
    queue = Queue("q", Exchange("work"), "bound")
    with connect(url, deadletter_queue="lost") as connection:
        for number, key in enumerate(["bound", "unbound"]):
            Producer(connection, queue.exchange).publish(number, key, declare=[queue])
    assert [job.data["body"] for job in observer.jobs("ready", "lost")] == ["1"]


def test_prefetched_messages_are_limited_and_refunded(url: str, observer: Observer) -> None:
    with connect(url) as connection:
        for number in range(5):
            Producer(connection).publish(number, routing_key="q")
        messages = receive(connection, Queue("q"), 2, prefetch_count=2)
        assert len(observer.jobs("active", "q")) == 2
        messages[0].ack()
    until(lambda: not observer.jobs("active", "q"), "the refund")
    jobs = observer.jobs("ready", "q")
    assert [(job.data["body"], job.deliveries) for job in jobs] == [(n, 0) for n in "1234"]


@pytest.mark.parametrize(("waiting", "gathered"), [(0, 1), (2, 2), (6, 3)])
def test_acknowledgments_gather_only_while_the_pool_has_tasks_in_reserve(
    url: str, monkeypatch: pytest.MonkeyPatch, waiting: int, gathered: int
) -> None:
    monkeypatch.setattr(_consumers, "_GATHER_SECONDS", DAY)
    monkeypatch.setattr(worker_state, "active_requests", range(2))
    monkeypatch.setattr(worker_state, "reserved_requests", range(2 + waiting))
    messages: list[Any] = []
    with connect(url) as connection:
        for number in range(9):
            Producer(connection).publish(number, routing_key="q")
        with Consumer(connection, [Queue("q")], on_message=messages.append, prefetch_count=6):
            while len(messages) < 6:
                connection.drain_events(timeout=TIMEOUT)
            for message in messages[: gathered - 1]:
                message.ack()
            with pytest.raises(TimeoutError):
                connection.drain_events(timeout=0.3)
            messages[gathered - 1].ack()
            while len(messages) < 6 + gathered:
                connection.drain_events(timeout=TIMEOUT)


@pytest.mark.parametrize(
    ("reserved", "seconds", "needs_acks"), [(0, DAY, False), (3, DAY, True), (3, 0.1, False)]
)
def test_a_receive_waits_for_acknowledgments_only_briefly_and_while_the_pool_is_behind(
    url: str, monkeypatch: pytest.MonkeyPatch, reserved: int, seconds: float, needs_acks: bool
) -> None:
    monkeypatch.setattr(_consumers, "_GATHER_SECONDS", seconds)
    monkeypatch.setattr(worker_state, "reserved_requests", range(reserved))
    messages: list[Any] = []
    with connect(url) as connection:
        connection.transport.inbox.concurrency = 2
        for number in range(2):
            Producer(connection).publish(number, routing_key="q")
        with Consumer(connection, [Queue("q")], on_message=messages.append, prefetch_count=4):
            while len(messages) < 2:
                connection.drain_events(timeout=TIMEOUT)
            Producer(connection).publish(2, routing_key="q")
            if needs_acks:
                with pytest.raises(TimeoutError):
                    connection.drain_events(timeout=0.3)
                messages[1].ack(multiple=True)
            connection.drain_events(timeout=TIMEOUT)
            assert [each.payload for each in messages] == [0, 1, 2]


def test_acknowledgments_gather_without_wakeups_until_a_receive_returns(
    url: str, name: str, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def count(field: str) -> int:
        return int(observer.client.call("queue.stats", f"{name}.q")[field])

    monkeypatch.setattr(_consumers, "_GATHER_SECONDS", DAY)
    monkeypatch.setattr(_consumers, "_BUSY_SECONDS", 2 * TIMEOUT)
    messages: list[Any] = []
    with connect(url) as connection:
        for number in range(3):
            Producer(connection).publish(number, routing_key="q")
        with Consumer(connection, [Queue("q")], on_message=messages.append, prefetch_count=4):
            while len(messages) < 3:
                connection.drain_events(timeout=TIMEOUT)
            until(lambda: count("waiting_consumers"), "the receive")
            consumer = messages[0].held.consumer
            messages[0].ack()
            until(lambda: consumer._flush_timer, "the timer")
            with monkeypatch.context() as patch:
                patch.setattr(consumer.mailbox, "post", None)
                messages[2].ack(multiple=True)
            assert count("completed_total") == 0
            Producer(connection).publish(3, routing_key="q")
            until(lambda: count("completed_total") == 3, "the acknowledgments")


def test_the_first_delivery_of_a_message_is_renewed(url: str, observer: Observer) -> None:
    with connect(url) as connection:
        Producer(connection).publish("long", routing_key="q")
        receive(connection, Queue("q"), 1)
        # Its consumer is canceled by now, as in a warm shutdown.
        until(lambda: is_renewed(observer.jobs("active", "q"), 35), "a renewal", TIMEOUT)


def test_a_requeued_message_is_marked_and_keeps_its_attempts(url: str, observer: Observer) -> None:
    with connect(url) as connection:
        Producer(connection).publish("again", routing_key="q")
        marks = []
        for _ in range(3):
            message = Queue("q")(connection).get()
            marks.append(message.delivery_info["redelivered"])
            message.requeue()
    assert marks == [False, True, True]
    assert [job.deliveries for job in observer.jobs("ready", "q")] == [1]


def test_a_sender_follows_the_bindings_of_other_processes(url: str, observer: Observer) -> None:
    topics, stamp = Exchange("topics", "topic"), uuid.uuid4()
    with connect(url) as connection:
        Queue("eu", topics, "eu.*")(connection).declare()
        Queue("all", topics, "#")(connection).declare()
    with connect(url) as connection:
        for key in ("eu.paris", "us.boston"):
            # It does not declare the exchange, and so does not know its type.
            Producer(connection).publish(key, key, exchange="topics", headers={"stamp": stamp})
        assert [len(observer.jobs("ready", queue)) for queue in ("eu", "all")] == [1, 2]
        [message] = receive(connection, Queue("eu"), 1)
        assert (message.payload, message.headers) == ("eu.paris", {"stamp": stamp})


def test_a_sender_binds_its_queue_again_in_an_emptied_cluster(url: str, observer: Observer) -> None:
    """kombu declares a queue once per connection, but `parley_node` is new for each test."""
    queue = Queue("eu", Exchange("topics", "topic"), "eu.*")
    with connect(url) as connection:
        producer = Producer(connection, queue.exchange)
        producer.publish(1, "eu.paris", declare=[queue])
        observer.client.cache.delete(f"{observer.prefix}celery-bindings-topics")
        producer.publish(2, "eu.paris", declare=[queue])
        queue(connection).unbind_from(queue.exchange, "eu.*")
        producer.publish(3, "eu.paris")
    assert [job.data["body"] for job in observer.jobs("ready", "eu")] == ["1", "2"]


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_sender_does_not_restore_a_binding_that_was_removed(
    url: str, observer: Observer, is_deleted: bool
) -> None:
    queue = Queue("eu", Exchange("topics", "topic"), "eu.*")
    with connect(url) as sender, connect(url) as operator:
        queue(sender).declare()
        queue(operator).declare()
        if is_deleted:
            queue(operator).delete()
        else:
            queue(operator).unbind_from(queue.exchange, "eu.*")
        Producer(sender, queue.exchange).publish(1, "eu.paris")
    assert not observer.jobs("ready", "eu")


@pytest.mark.parametrize(
    "queue",
    [
        Queue("q", Exchange("work"), "q", durable=False, auto_delete=True),
        Queue("q", Exchange("work"), "q", expires=60, auto_delete=True),
        Broadcast("news", "q"),
    ],
    ids=["transient", "expires", "broadcast"],
)
def test_a_shared_auto_delete_queue_outlives_one_consumer(
    url: str, observer: Observer, queue: Any
) -> None:
    with connect(url) as staying, connect(url) as leaving:
        Producer(staying, queue.exchange).publish("kept", "q", declare=[queue])
        # The message stays with this connection until it closes.
        receive(leaving, queue, 1)
        assert len(observer.jobs("active", "q")) == 1


def test_a_queue_is_renewed_while_its_channel_has_another_consumer(url: str) -> None:
    queue = Queue("q", Exchange("work"), "q", durable=False, auto_delete=True)
    with connect(url, lease=2) as connection, Consumer(connection, [queue]):
        receive(connection, queue, 0)
        # Longer than the queue's lifetime of two leases.
        time.sleep(5)
        Producer(connection, queue.exchange).publish("kept", "q")
        assert connection.default_channel.get_table("work")


def test_a_control_queue_goes_away_with_its_consumer(url: str) -> None:
    """It may not be exclusive, but a restarted worker must not find old commands."""
    queue = Queue("a@host.celery.pidbox", Exchange("celery.pidbox", "fanout"), auto_delete=True)
    with connect(url) as connection:
        receive(connection, queue, 0)
        assert not connection.default_channel.get_table("celery.pidbox")


def test_only_a_subscriber_misses_tasks_when_it_is_behind(
    url: str, app: Any, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_routing, "_MAX_UNREAD", 1)
    work = Queue("work", Exchange("topics", "topic"), "work", expires=60)
    news = Broadcast("news", "subscriber")
    with connect(url) as connection:
        news(connection).declare()
        for queue in [work, news] * 2:
            app.tasks["echo"].apply_async([1], queue=queue)
    assert [len(observer.jobs("ready", queue)) for queue in ("work", "subscriber")] == [2, 1]


def test_a_temporary_queue_outlives_downtime(url: str, observer: Observer) -> None:
    queue = Queue("q", Exchange("work"), "q", expires=DAY)
    with connect(url) as owner, connect(url) as sender:
        queue(owner).declare()
        # Downtime ends a value, but no lease.
        observer.client.cache.delete(f"{observer.prefix}celery-subscriber-q")
        Producer(sender, queue.exchange).publish("kept", "q")
    assert len(observer.jobs("ready", "q")) == 1


def test_a_queue_that_no_longer_expires_keeps_its_tasks(
    url: str, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_bindings.Bindings, "_lock", AsyncMock())
    work = Exchange("work")
    with connect(url) as old:
        Queue("q", work, "q", expires=60)(old).declare()
    with connect(url) as new:
        Producer(new, work).publish("kept", "q", declare=[Queue("q", work, "q")])
        # As if the old declaration had expired.
        observer.client.cache.delete(f"{observer.prefix}celery-subscriber-q")
        Queue("other", work, "other")(new).declare()
    assert len(observer.jobs("ready", "q")) == 1


def test_an_argument_may_be_a_file_name_that_is_not_utf_8(url: str, app: Any) -> None:
    name = os.fsdecode(b"caf\xe9")
    app.tasks["echo"].delay(name)
    with connect(url) as connection:
        message = Queue("celery")(connection).get(no_ack=True)
    assert message.payload[0] == [name] and message.headers["task"] == "echo"


def test_a_job_that_is_no_message_becomes_a_dead_letter(url: str, observer: Observer) -> None:
    observer.client.send(f"{observer.prefix}q", {"file": "cat.png"})
    with connect(url) as connection:
        Producer(connection).publish("next", routing_key="q")
        assert receive(connection, Queue("q"), 1, prefetch_count=1)[0].payload == "next"
    assert [job.error for job in observer.jobs("dead", "q")] == ["This is not a Celery message."]


def test_kombu_does_not_duplicate_a_task_whose_response_was_lost(
    app: Any, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = LibraryCluster.request

    def lose_response(cluster: LibraryCluster, request: Request, retry: Any) -> Answer:
        monkeypatch.setattr(LibraryCluster, "request", send)
        send(cluster, request, retry)
        raise OutcomeUnknown("The response was lost.")

    monkeypatch.setattr(LibraryCluster, "request", lose_response)
    app.tasks["echo"].delay(1)
    assert LibraryCluster.request is send and len(observer.jobs("ready")) == 1


FORKING_SERVER = """
import os, sys, celery_tasks
app = celery_tasks.make_app(sys.argv[1])
app.send_task("echo", ["parent"])
if not os.fork():
    app.send_task("echo", ["child"])
    os._exit(0)
os.wait()
"""


def test_a_forked_child_sends_with_its_parents_application(url: str, observer: Observer) -> None:
    folder, library = ROOT / "clients/tests", str(ROOT / "clients/python")
    run(sys.executable, "-c", FORKING_SERVER, url, directory=folder, PYTHONPATH=library)
    assert [job.data["args"] for job in observer.jobs("ready")] == ["['parent']", "['child']"]


SUBSCRIBER = """
import sys, kombu, parley.celery
with kombu.Connection(sys.argv[1], transport_options={"lease": 1}, connect_timeout=90) as broker:
    kombu.Queue("dead", kombu.Exchange("news", "fanout"), auto_delete=True)(broker).declare()
    sys.stdin.read()
"""


def test_the_queue_of_a_subscriber_goes_away_with_it(url: str, observer: Observer) -> None:
    news = Exchange("news", "fanout")
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python")}
    command = [sys.executable, "-c", SUBSCRIBER, url]
    with connect(url) as connection:

        def reaches(queue: str) -> bool:
            Producer(connection, news).publish("hello")
            return bool(observer.jobs("ready", queue))

        live = Queue("live", news, exclusive=True)
        live(connection).declare()
        with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE) as subscriber:
            until(lambda: reaches("dead"), "a message for the subscriber", TIMEOUT)
            subscriber.kill()
        until(lambda: not reaches("dead"), "the purge", TIMEOUT)
        assert receive(connection, live, 1, no_ack=True)[0].payload == "hello"
        assert not reaches("live")
    assert observer.client.cache.get(f"{observer.prefix}celery-bindings-news") == []


@pytest.mark.parametrize(
    "wrong", ["parley://secret@127.0.0.1:1", "parley://127.0.0.1:1/a;redis://"]
)
def test_a_url_with_only_a_user_or_another_scheme_is_refused(wrong: str) -> None:
    with pytest.raises(ValueError, match="PARLEY_ACCESS") as refusal:
        connect(wrong).connect()
    assert "secret" not in str(refusal.value)


def test_a_revocation_is_stored_although_its_serializer_is_disabled(
    app: Any, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(registry, "_disabled_content_types", {"application/json"})
    app.control.revoke("id")
    assert sum(key.startswith("celery-revoked-") for key in observer.stored()) == 1


def test_a_forbidden_queue_stops_its_consumer(url: str, name: str) -> None:
    with connect(url.replace(name, "other")) as connection, pytest.raises(ParleyError) as refusal:
        receive(connection, Queue("q"), 1)
    assert refusal.value.status == 403


@pytest.mark.parametrize("is_in_url", [False, True])
def test_a_token_and_an_authority_need_no_variables(
    url: str, monkeypatch: pytest.MonkeyPatch, is_in_url: bool
) -> None:
    token, authority = os.environ["PARLEY_ACCESS"], os.environ["PARLEY_CA"]
    monkeypatch.delenv("PARLEY_ACCESS")
    monkeypatch.delenv("PARLEY_CA")
    url = url.split(";")[0].replace("://", f"://:{token}@")
    with make_app(f"{url}?ssl_ca_certs={authority}" if is_in_url else url) as app:
        app.conf.broker_transport = "parley.celery:Transport"
        if not is_in_url:
            app.conf.broker_use_ssl = {"ca_certs": authority}
            app.conf.redis_backend_use_ssl = {"ssl_ca_certs": authority}
        assert app.tasks["echo"].delay(1).state == "PENDING"
        shown = app.connection().as_uri(), app.connection().info() | {"password": ""}
        assert token not in f"{shown} {app.backend.as_uri()} {app.bugreport()}"


# The result backend


def test_a_waiting_caller_is_woken_by_each_state(app: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    # Otherwise the end of a wait would hide a missed wakeup.
    monkeypatch.setattr(_results, "_MAX_WAIT", 10 * TIMEOUT)
    monkeypatch.setattr(_results, "_LOCK_SECONDS", 10 * TIMEOUT)
    upcoming = ["STARTED", "PROGRESS", "SUCCESS"]
    seen: list[str] = []

    def advance() -> None:
        if upcoming and len(seen) + len(upcoming) == 3:
            app.backend.store_result("id", 7, upcoming.pop(0))

    def on_message(meta: dict[str, str]) -> None:
        seen.append(meta["status"])

    with pytest.raises(ResultTimeout):
        app.AsyncResult("id").get(0.01)
    meta = app.backend.wait_for("id", TIMEOUT, on_message=on_message, on_interval=advance)
    assert meta["result"] == 7 and seen == ["STARTED", "PROGRESS", "SUCCESS"]


def test_the_locks_of_results_expire_together(app: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    paths: list[str] = []
    monkeypatch.setattr(_results, "write", lambda _, steps: paths.append(steps[-1].path))
    for now in (100.25, 100.9, 101.0):
        monkeypatch.setattr(_results, "time", Mock(time=Mock(return_value=now)))
        app.backend.store_result("id", 7, "SUCCESS")
    assert [path.rpartition("ttl=")[2] for path in paths] == ["5.75", "5.1", "5.0"]


def test_a_success_is_final_and_expires(app: Any, observer: Observer) -> None:
    app.conf.update(result_serializer="pickle")
    app.backend.store_result("id", b"\xff", "SUCCESS")
    app.backend.mark_as_revoked("id")
    assert app.AsyncResult("id").get(TIMEOUT) == b"\xff"
    app.backend.expires = 1
    app.backend.store_result("brief", 1, "SUCCESS")
    until(lambda: observer.stored() == ["celery-task-meta-id"], "the expiry")


@pytest.mark.parametrize("serializer", ["json", "pickle"])
def test_a_task_with_many_subtasks_keeps_them_and_its_result(
    app: Any, observer: Observer, serializer: str
) -> None:
    app.conf.update(result_serializer=serializer)
    children = [app.AsyncResult(f"{number:0200}") for number in range(6_000)]
    app.backend.store_result("id", 7, "SUCCESS", request=Context(_children=children))
    result = app.AsyncResult("id")
    assert result.get(TIMEOUT) == 7 and result.children == children
    result.forget()
    assert observer.stored() == []


def test_result_expires_may_exceed_the_longest_ttl(app: Any) -> None:
    app.conf.update(result_expires=timedelta(days=1_000))
    app.backend.store_result("id", 1, "SUCCESS")
    app.backend.set_chord_size("g", 2)
    assert app.AsyncResult("id").get(TIMEOUT) == 1


def test_a_chord_counts_a_repeated_member_once(app: Any, observer: Observer) -> None:
    def finish(index: int) -> list[str]:
        body = app.tasks["echo"].s()
        # The ID fits into the key of a result, but not together with that of the group.
        request = Context(id=str(index) * 224, group="g", group_index=index, chord=body)
        app.backend.on_chord_part_return(request, "SUCCESS", index)
        return [job.data["args"] for job in observer.jobs("ready")]

    app.backend.set_chord_size("g", 2)
    assert [finish(1), finish(1)] == [[], []]
    assert [finish(0), finish(0)] == [["([0, 1],)"]] * 2


# The example


def test_the_django_example_keeps_the_scheme_and_port_of_a_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PARLEY_HTTP_NODES", "https://a:8443/, https://b,http://c,d:8001")
    settings = runpy.run_path(str(ROOT / "examples/django-celery/words/settings.py"))
    nodes = ["parleys://a:8443", "parleys://b:443", "parley://c:80", "parley://d:8001"]
    assert settings["CELERY_BROKER_URL"].split(";") == [f"{node}/words" for node in nodes]
