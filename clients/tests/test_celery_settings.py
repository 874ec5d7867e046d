"""Each setting of a Celery application takes effect, or is named. No test here needs a node."""

import ssl
import sys
import tomllib
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from celery import signals
from kombu import Queue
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


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({}, []),
        ({"broker_transport_options": {"max_retries": 1, "socket_timeout": "2"}}, []),
        ({"broker_transport_options": {"global_keyprefix": "a"}}, ["global_keyprefix", "a path"]),
        ({"broker_url": f"{URL}?lease=5", "result_backend": f"{URL}?lease=5"}, []),
        ({"result_backend": f"{URL}?global_keyprefix=a"}, ["global_keyprefix"]),
        ({"broker_url": f"{URL}?visibility_timeout=5"}, ["visibility_timeout"]),
        ({"result_backend_transport_options": {"master_name": "a"}}, ["master_name"]),
        ({"broker_heartbeat": 5, "redis_password": "secret"}, ["_heartbeat", "redis_password"]),
        ({"task_queues": [Queue("q", message_ttl=1, max_length=2)]}, ["message_ttl", "max_length"]),
    ],
)
def test_only_a_setting_without_effect_is_named(
    settings: dict[str, object], words: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    warn_once.cache_clear()
    app = make_app(URL)
    app.conf.update(settings)
    channel = open_channel(app)
    own = [app.control.mailbox.get_queue("a@b"), app.events.Receiver(channel).queue]
    for queue in [*own, *app.amqp.queues.values()]:
        queue(channel).queue_declare()
    _settings.check_worker(app.backend.app.conf)
    assert [word for word in words if word not in caplog.text] == []
    assert bool(caplog.text) == bool(words) and "secret" not in caplog.text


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


def test_every_option_of_the_redis_transport_is_known() -> None:
    assert set(SentinelChannel.from_transport_options) - _names.OPTIONS == set()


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
