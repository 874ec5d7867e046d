"""The pytest plugin gives each test an empty node, and the library needs neither it nor Celery."""

import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from cluster import PROGRAMS, ROOT
from gateway import Gateway
from installing import run

pytestmark = pytest.mark.long

LIBRARY = str(ROOT / "clients/python")
TESTS = """
import asyncio, base64, functools, hmac, subprocess, sys
import pytest
from parley import AsyncParley, Parley, ParleyError

shared, concurrent, with_token = Parley(), AsyncParley(), Parley(token="of.another.cluster")
kept, addressed = functools.cache(Parley), Parley(OTHER)
room = addressed.room(ROOM, "ann", create=True)

def in_child(key):
    source = f"import parley; print(parley.Parley({OTHER!r}).cache.get({key!r}))"
    return subprocess.check_output([sys.executable, "-c", source], text=True).strip()

def count_with_all(node):
    with Parley() as default:
        counts = [each.cache.increment("runs") for each in (default, shared, kept(node.url))]
    assert [*counts, asyncio.run(concurrent.cache.increment("runs"))] == [1, 2, 3, 4]

def test_before():
    shared.cache.get("before")

def test_open(parley_node):
    count_with_all(parley_node)
    assert with_token.cache.get("runs") == 4
    assert [addressed.cache.get("runs"), Parley(OTHER).cache.get("runs")] == [4, 4]
    assert in_child("runs") == "4"
    with pytest.raises(ParleyError, match="before the test"):
        room.send("from a test")

def test_allowed(parley_node):
    parley_node.allow(OTHER)
    addressed.cache.get("allowed")
    in_child("allowed-in-child")

def test_closed(parley_node, parley_closed_node):
    count_with_all(node := parley_closed_node)
    assert (addressed.cache.get("runs"), in_child("runs")) == (4, "4")
    reader = node.token("ann", read=["cache:runs"])
    signed, signature = reader.encode().rsplit(b".", 1)
    digest = hmac.digest(node.key("parley").encode(), signed, "sha256")
    assert base64.urlsafe_b64encode(digest).rstrip(b"=") == signature
    assert Parley(token=reader).cache.get("runs") == 4
    for token, status in [("", 401), (reader, 403)]:
        with pytest.raises(ParleyError) as refusal:
            Parley(token=token).cache.increment("runs")
        assert refusal.value.status == status

def test_open_again(parley_node):
    count_with_all(parley_node)
    shared.close()

def test_after():
    shared.cache.get("after")
    addressed.cache.get("addressed-after")
"""


def test_all_clients_get_an_empty_node(gateway: Gateway, name: str, tmp_path: Path) -> None:
    """The programs are only in a Python environment that is not activated."""
    venv.create(environment := tmp_path / "my env", symlinks=True)
    for program in ["parley", "parley-node"]:
        (environment / "bin" / program).symlink_to(PROGRAMS / program)
    (tmp_path / "test_app.py").write_text(f"OTHER, ROOM = {gateway.url, name}{TESTS}")
    variables = {"PYTHONPATH": f"{LIBRARY}:{sysconfig.get_path('purelib')}", "PATH": ""}
    variables |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PARLEY_HTTP_NODES": gateway.url}
    command = [str(environment / "bin/python"), "-m", "pytest", "-p", "pytest_parley"]
    assert "6 passed" in run(*command, directory=tmp_path, **variables)
    paths = {each.path for each in gateway.requests if each.path.startswith("/cache/")}
    keys = {path.removeprefix("/cache/") for path in paths}
    assert keys == {"before", "allowed", "allowed-in-child", "after", "addressed-after"}


CELERY_TESTS = """
import subprocess, sys
import parley.celery, celery, pytest

app = celery.Celery(broker=OTHER, backend=OTHER)
app.backend.mark_as_done(app.send_task("earlier").id, 1)
second = celery.Celery(broker="parleys://127.0.0.1:1/;parleys://127.0.0.1:2/second?attempts=7")
second.conf.broker_use_ssl = {"ca_certs": "missing"}
on_redis = celery.Celery(broker="redis://127.0.0.1:1/5")

# It loads the transport only with its first connection, as an installed library does.
CHILD = f'''
import celery, kombu_parley
celery.Celery(broker={OTHER!r}).connection_for_write().SimpleQueue("child").put("during")
'''

def check():
    app.backend.mark_as_done(app.send_task("during", task_id="during").id, 1)
    second.send_task("during"), on_redis.send_task("during"), app.send_task("during")
    subprocess.run([sys.executable, "-c", CHILD], check=True)
    client, path = parley.Parley(), OTHER.rpartition("/")[2]
    queues = [f"{path}.celery", f"{path}.child", "second.celery", "celery"]
    attempts = [[job.attempts for job in client.jobs(queue)] for queue in queues]
    assert attempts == [[1000, 1000], [1000], [7], [1000]]
    assert client.cache.get(f"{path}.celery-task-meta-during")

def test_open(parley_node):
    check()

def test_closed(parley_closed_node):
    check()
"""


def test_celery_leaves_the_cluster_that_it_has_used_and_keeps_its_path(
    gateway: Gateway, name: str, tmp_path: Path
) -> None:
    other = f"parley://127.0.0.1:{gateway.port}/{name}"
    (tmp_path / "test_app.py").write_text(f"OTHER = {other!r}{CELERY_TESTS}")
    variables = {"PYTHONPATH": LIBRARY, "PARLEY_NODE_PROGRAM": str(PROGRAMS / "parley-node")}
    command = [sys.executable, "-m", "pytest", "-p", "pytest_parley"]
    run(*command, directory=tmp_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", **variables)
    assert [word in str(gateway.requests) for word in ("earlier", "during")] == [True, False]


def test_a_url_in_celerys_variable_keeps_its_path(tmp_path: Path) -> None:
    test = "assert os.environ['CELERY_BROKER_URL'] == f'{parley_node.celery_url}/shop'"
    (tmp_path / "test_app.py").write_text(f"import os\ndef test(parley_node): {test}")
    variables = {"PYTHONPATH": LIBRARY, "PARLEY_NODE_PROGRAM": str(PROGRAMS / "parley-node")}
    variables["CELERY_BROKER_URL"] = "parleys://:token@127.0.0.1:1/shop?ssl_ca_certs=missing"
    command = [sys.executable, "-m", "pytest", "-p", "pytest_parley"]
    run(*command, directory=tmp_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", **variables)


def test_the_library_imports_no_optional_package() -> None:
    source = "import sys, parley; print({'celery', 'kombu', 'pytest'} & sys.modules.keys())"
    assert run(sys.executable, "-c", source, PYTHONPATH=LIBRARY) == "set()\n"
