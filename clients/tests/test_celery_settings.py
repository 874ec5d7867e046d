"""Each setting of Celery takes effect, or is named or refused. No test here needs a node."""

import inspect
import ssl
import sys
import tomllib
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import amqp
import pytest
from celery import signals
from kombu import Exchange, Queue
from kombu.transport.redis import Channel as RedisChannel
from kombu.transport.redis import SentinelChannel

from celery_tasks import make_app
from cluster import ROOT
from installing import run
from parley._arguments import warn_once
from parley.celery import _names, _settings, _tls

pytestmark = pytest.mark.long

URL = "parley://127.0.0.1:1"


def open_channel(app: Any) -> Any:
    transport = app.connection().transport
    return transport.create_channel(transport)


def options(**given: object) -> dict[str, object]:
    return {"broker_transport_options": given}


def queue(*exchange: object, **given: object) -> dict[str, object]:
    return {"task_queues": [Queue("q", *exchange, **given)]}


def argument(name: str, value: object) -> dict[str, object]:
    return queue(queue_arguments={name: value})


def declare_queues(app: Any) -> None:
    """As a sender does, apart from the bindings, which need a node."""
    channel = open_channel(app)
    own = [app.control.mailbox.get_queue("a@b"), app.events.Receiver(channel).queue]
    for each in [*own, app.control.mailbox.get_reply_queue(), *app.amqp.queues.values()]:
        each(channel).exchange.declare()
        each(channel).queue_declare()


def start_worker(app: Any) -> None:
    signals.worker_init.send(Mock(app=app, pool_cls="solo"))


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({}, []),
        ({"broker_transport_options": {"max_retries": 1, "socket_timeout": "2"}}, []),
        (options(global_keyprefix="", db=0, virtual_host="/", fanout_prefix=True), []),
        (options(priority_steps=[0, 5], deadletter_queue="lost", ack_emulation=True), []),
        (options(sep=":", fanout_patterns=True), ["sep", "fanout_patterns"]),
        ({"task_queue_max_priority": 9, "task_default_queue_type": "quorum"}, []),
        ({"task_queue_max_priority": 10, **options(redis_priorities=True)}, ["x-max-priority"]),
        ({"event_queue_expires": None, "control_queue_ttl": 5}, ["control_queue_ttl"]),
        (queue(expires=60), []),
        (argument("x-single-active-consumer", False), []),
        (argument("x-queue-mode", "lazy"), ["x-queue-mode"]),
        (queue(consumer_arguments={"x-priority": 5}), ["x-priority"]),
        ({"broker_url": f"{URL}?lease=5", "result_backend": f"{URL}?lease=5"}, []),
        ({"result_backend": f"{URL}?global_keyprefix=a"}, ["global_keyprefix"]),
        ({"broker_url": f"{URL}?visibility_timeout=5"}, ["visibility_timeout"]),
        ({"result_backend_transport_options": {"master_name": "a"}}, ["master_name"]),
        ({"broker_heartbeat": 5, "redis_password": "secret"}, ["_heartbeat", "redis_password"]),
    ],
)
def test_only_a_setting_without_effect_is_named(
    settings: dict[str, object], words: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    warn_once.cache_clear()
    app = make_app(URL)
    app.conf.update(settings)
    declare_queues(app)
    start_worker(app)
    _settings.check_worker(app.backend.app.conf)
    assert [word for word in words if word not in caplog.text] == []
    assert bool(caplog.text) == bool(words) and "secret" not in caplog.text


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        (options(global_keyprefix="a:"), "global_keyprefix .* a path"),
        ({"broker_url": f"{URL}/shop?global_keyprefix=a"}, "global_keyprefix"),
        (options(db=1), "db .* a path"),
        (options(virtual_host="staging"), "virtual_host"),
        (options(fanout_prefix="/staging."), "fanout_prefix"),
        (options(ack_emulation=False), "ack_emulation"),
        (options(queue_order_strategy="shop:Cycle"), "queue_order_strategy"),
        (options(priority_steps=[3, 0]), "priority_steps"),
        (options(priority_steps=[0, 3], redis_priorities=False), "priority_steps"),
        ({"task_queue_max_priority": 10}, "max_priority"),
        (queue(message_ttl=1), "message_ttl .* `expires`"),
        (queue(max_length=1), "max_length"),
        (queue(max_length_bytes=1), "max_length_bytes"),
        (argument("x-dead-letter-exchange", ""), "x-dead-letter-exchange"),
        (argument("x-delivery-limit", 3), "x-delivery-limit"),
        (argument("x-single-active-consumer", True), "x-single-active-consumer"),
        (argument("x-queue-type", "stream"), "x-queue-type"),
        (argument("x-of-a-plugin", 1), "x-of-a-plugin"),
        (queue(Exchange("e", "headers")), "'headers' of the exchange"),
        (queue(Exchange("e", arguments={"alternate-exchange": "f"})), "alternate-exchange"),
    ],
)
def test_a_setting_that_cannot_be_obeyed_stops_senders_workers_and_beat(
    settings: dict[str, object], cause: str
) -> None:
    app = make_app(URL)
    app.conf.update(settings)
    with pytest.raises(ValueError, match=cause):
        declare_queues(app)
    with pytest.raises(SystemExit, match=cause):
        start_worker(app)
    with pytest.raises(SystemExit, match=cause):
        signals.beat_init.send(Mock(app=app))


def test_a_virtual_host_is_a_path_or_is_refused() -> None:
    (single := make_app(URL)).conf.broker_vhost = "staging"
    assert single.connection().transport.namespace.prefix == "staging."
    (several := make_app(f"{URL}/;parley://127.0.0.1:2/")).conf.broker_vhost = "staging"
    with pytest.raises(ValueError, match="broker_vhost"):
        open_channel(several)


@pytest.mark.parametrize("steps", [[0, 3, 6, 9], [*range(10)], [0], [2, 5]])
def test_priority_steps_order_tasks_as_redis_does(steps: list[int]) -> None:
    priorities = make_app(URL, priority_steps=steps).connection().transport.options.priorities
    on_redis = [RedisChannel.priority(Mock(priority_steps=steps), each) for each in range(10)]
    assert [9 - priorities.of_job(each, 9) for each in range(10)] == on_redis


def test_priority_steps_are_not_silently_confined_to_each_queue() -> None:
    app = make_app(URL, priority_steps=[*range(10)])
    app.amqp.queues.select(["a", "b"])
    with pytest.raises(SystemExit, match=r"priority_steps .* a, b"):
        start_worker(app)
    app.conf.broker_transport_options["redis_priorities"] = True
    start_worker(app)


@pytest.mark.parametrize(
    ("settings", "nearest"),
    [
        ({"broker_transport_options": {"leese": 5}}, "lease"),
        ({"broker_url": f"{URL}?atempts=5"}, "attempts"),
        ({"broker_url": f"{URL}?ssl_ca_cert=a"}, "ssl_ca_certs"),
        ({"broker_use_ssl": {"cert_file": "a"}}, "certfile"),
        ({"result_backend": f"{URL}?time_out=5"}, "timeout"),
        ({"result_backend_transport_options": {"global_prefix": "a"}}, "global_keyprefix"),
        ({"result_backend_transport_options": {"retry_policy": {"retries": 1}}}, "max_retries"),
    ],
)
def test_an_unknown_option_is_refused_with_the_nearest_name(
    settings: dict[str, object], nearest: str
) -> None:
    app = make_app(URL)
    app.conf.update(settings)
    with pytest.raises(ValueError, match=f"Did you mean '{nearest}'"):
        open_channel(app.backend.app)


def test_every_option_of_redis_and_amqp_is_known_and_accepted_with_its_default() -> None:
    parameters = inspect.signature(amqp.Connection).parameters
    # The URL has those.
    of_amqp = parameters.keys() - {"host", "userid", "password", "kwargs"}
    defaults = {name: parameters[name].default for name in of_amqp}
    for name in SentinelChannel.from_transport_options:
        defaults[name] = getattr(SentinelChannel, name, None)
    assert defaults.keys() - _names.OPTIONS == set()
    app = make_app(URL, **defaults)
    app.amqp.queues.select(["a", "b"])
    declare_queues(app)
    start_worker(app)


@pytest.mark.parametrize("option", ["lease=0.5", "lease=soon", "timeout=-1", "attempts=1001"])
def test_an_invalid_option_is_refused_by_name(option: str) -> None:
    with pytest.raises(ValueError, match=option.split("=")[0]):
        open_channel(make_app(f"{URL}?{option}"))


@pytest.mark.parametrize("setting", ["broker_use_ssl", "redis_backend_use_ssl"])
def test_a_tls_setting_refuses_a_url_without_tls(setting: str) -> None:
    app = make_app(URL)
    app.conf[setting] = {"ssl_cert_reqs": ssl.CERT_REQUIRED}
    with pytest.raises(ValueError, match=setting):
        open_channel(app.backend.app)


@pytest.mark.parametrize(("value", "checks"), [(None, True), ("required", True), ("none", False)])
def test_certificates_are_checked_unless_that_is_turned_off(value: str, checks: bool) -> None:
    context = _tls.make_context({"cert_reqs": value})
    assert context.check_hostname == (context.verify_mode == ssl.CERT_REQUIRED) == checks


def test_a_worker_with_the_eventlet_pool_exits() -> None:
    open_channel(app := make_app(URL))
    with pytest.raises(SystemExit, match="gevent"):
        signals.worker_init.send(Mock(app=app, pool_cls="eventlet"))


WITHOUT_IMPORT = """
import sys, celery, kombu.serialization
assert "parley" not in sys.modules
app = celery.Celery(broker=sys.argv[1], backend=sys.argv[1])
print(app.connection().transport.driver_type if sys.argv[2] == "broker" else type(app.backend))
"""


@pytest.mark.parametrize("half", ["broker", "backend"])
def test_the_entry_points_make_a_url_enough(tmp_path: Path, half: str) -> None:
    library = ROOT / "clients/python"
    groups = tomllib.loads((library / "pyproject.toml").read_text())["project"]["entry-points"]
    (metadata := tmp_path / "parley_client-1.dist-info").mkdir()
    with (metadata / "entry_points.txt").open("w") as file:
        for name, points in groups.items():
            print(f"[{name}]", *map(" = ".join, points.items()), sep="\n", file=file)
    path = f"{library}:{tmp_path}"
    assert "parley" in run(sys.executable, "-c", WITHOUT_IMPORT, URL, half, PYTHONPATH=path)
