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
import asyncio, base64, functools, hmac
import pytest
from parley import AsyncParley, Parley, ParleyError

shared, concurrent, with_token = Parley(), AsyncParley(), Parley(token="of.another.cluster")
kept = functools.cache(Parley)

def count_with_all(node):
    with Parley() as default:
        counts = [each.cache.increment("runs") for each in (default, shared, kept(node.url))]
    assert [*counts, asyncio.run(concurrent.cache.increment("runs"))] == [1, 2, 3, 4]

def test_before():
    shared.cache.get("before")

def test_open(parley_node):
    count_with_all(parley_node)
    assert with_token.cache.get("runs") == 4
    Parley(OTHER).cache.get("explicit")

def test_closed(parley_node, parley_closed_node):
    count_with_all(node := parley_closed_node)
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
"""


def test_clients_without_an_address_get_an_empty_node(gateway: Gateway, tmp_path: Path) -> None:
    """The programs are only in a Python environment that is not activated."""
    venv.create(environment := tmp_path / "my env", symlinks=True)
    for program in ["parley", "parley-node"]:
        (environment / "bin" / program).symlink_to(PROGRAMS / program)
    (tmp_path / "test_app.py").write_text(f"OTHER = {gateway.url!r}{TESTS}")
    variables = {"PYTHONPATH": f"{LIBRARY}:{sysconfig.get_path('purelib')}", "PATH": ""}
    variables |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PARLEY_HTTP_NODES": gateway.url}
    command = [str(environment / "bin/python"), "-m", "pytest", "-p", "pytest_parley"]
    assert "5 passed" in run(*command, directory=tmp_path, **variables)
    keys = {each.path.removeprefix("/cache/") for each in gateway.requests} - {"/health"}
    assert keys == {"before", "explicit", "after"}


CELERY_TESTS = """
import parley.celery, celery, pytest

app = celery.Celery(broker=OTHER, backend=OTHER)
app.backend.mark_as_done(app.send_task("earlier").id, 1)

def check():
    app.backend.mark_as_done(app.send_task("during", task_id="during").id, 1)
    assert len(list(parley.Parley().jobs("celery"))) == 1

def test_open(parley_node):
    check()

def test_closed(parley_closed_node):
    check()
"""


def test_celery_leaves_the_cluster_that_it_has_used(
    gateway: Gateway, name: str, tmp_path: Path
) -> None:
    other = f"parley://127.0.0.1:{gateway.port}/{name}"
    (tmp_path / "test_app.py").write_text(f"OTHER = {other!r}{CELERY_TESTS}")
    variables = {"PYTHONPATH": LIBRARY, "PARLEY_NODE_PROGRAM": str(PROGRAMS / "parley-node")}
    command = [sys.executable, "-m", "pytest", "-p", "pytest_parley"]
    run(*command, directory=tmp_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", **variables)
    assert [word in str(gateway.requests) for word in ("earlier", "during")] == [True, False]


def test_the_library_imports_no_optional_package() -> None:
    source = "import sys, parley; print({'celery', 'kombu', 'pytest'} & sys.modules.keys())"
    assert run(sys.executable, "-c", source, PYTHONPATH=LIBRARY) == "set()\n"
