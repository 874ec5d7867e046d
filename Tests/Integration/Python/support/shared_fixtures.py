"""Clusters for the tests. PROGRAMS names the directory of parley-node and parley.

`make test` runs several files at a time, each in one process. Take ports from ports.py.
"""

import contextlib
import itertools
import os
import secrets
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import openapi
import pytest
import recording

from cluster import PROGRAMS, ROOT, Cluster
from driving import DRIVERS, Driver, Start
from gateway import Gateway
from installing import Installations

if TYPE_CHECKING:
    from playwright.sync_api import Browser

#: These files keep the cores busy with browsers, compilers or many programs. They run one after the
#: other, so that the nodes of other tests still answer in time.
HEAVY_FILES = [
    "console",
    "generated_client",
    "team_chat",
    "documents",
    "trial",
    "packages",
    "recipes",
    "signatures",
]
#: These start next, so that none of them is left to run alone at the end.
SLOW_FILES = [
    "javascript",
    "swift",
    "behaviors",
    "late_requests",
    "rejoin",
    "findings",
    "celery",
    "outages",
    "jobs",
    "compatibility",
    "endings",
    "backups",
    "celery_safety",
]


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Groups and orders the tests. Those of one group run in one process."""

    def group(item: pytest.Item) -> str:
        name = item.path.stem.removeprefix("test_")
        return "heavy" if name in HEAVY_FILES else name

    ranks = {name: rank for rank, name in enumerate(["heavy", *SLOW_FILES])}
    items.sort(key=lambda item: ranks.get(group(item), len(ranks)))
    for item in items:
        item.add_marker(pytest.mark.xdist_group(group(item)))


@pytest.fixture(scope="session")
def record_responses() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        recording.record_library(patch)
        recording.record_http_client(patch)
        yield


@pytest.fixture(autouse=True)
def validate_responses(record_responses: None) -> Iterator[None]:
    """Fails a test in which a node's response differs from clients/openapi.yaml."""
    yield
    if violations := openapi.take_violations():
        pytest.fail("\n".join(["Responses differ from openapi.yaml:", *violations]), pytrace=False)


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Open nodes that the tests of a process share: use unique names, and inject no faults."""
    with Cluster(tmp_path_factory.mktemp("cluster")) as nodes:
        yield nodes


@pytest.fixture
def own_cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Open nodes that one test may kill and pause."""
    with Cluster(tmp_path / "cluster") as nodes:
        yield nodes


@pytest.fixture
def closed_cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Nodes for one test that require tokens."""
    with Cluster(tmp_path / "closed", ACCESS="closed") as nodes:
        yield nodes


@pytest.fixture(scope="module")
def shared_browser() -> Iterator["Browser"]:
    # `make test-pythons` has no Playwright.
    from browsers import launch

    with launch() as browser:
        yield browser


@pytest.fixture
def browser(shared_browser: "Browser") -> Iterator["Browser"]:
    """Each tab has a context, and thus cookies, of its own. All are closed after the test."""
    yield shared_browser
    for context in shared_browser.contexts:
        context.close()


@pytest.fixture(scope="session")
def installations(tmp_path_factory: pytest.TempPathFactory) -> Installations:
    """INSTALLATIONS names a directory that the processes of one test run share."""
    shared = os.environ.get("INSTALLATIONS")
    return Installations(Path(shared) if shared else tmp_path_factory.mktemp("installed"))


@pytest.fixture(scope="session")
def swift_scenarios(installations: Installations) -> Path:
    """The program in clients/tests/swift. SWIFT_SCENARIOS names one that is already built."""
    if built := os.environ.get("SWIFT_SCENARIOS"):
        return Path(built).resolve()
    # The quick build has it.
    if (program := PROGRAMS / "client-scenarios").exists():
        return program
    return installations.swift_scenarios()


# For the tests that run once with each library


@pytest.fixture(scope="module", params=["python", "javascript", "swift"])
def driver_command(request: pytest.FixtureRequest) -> list[str]:
    if request.param == "swift":
        return [str(request.getfixturevalue("swift_scenarios")), "driver"]
    if request.param == "javascript":
        return [os.environ.get("NODE", "node"), str(DRIVERS / "driver.js")]
    return [sys.executable, str(DRIVERS / "driver.py")]


@pytest.fixture
def start(driver_command: list[str], tmp_path: Path) -> Iterator[Start]:
    """Starts a driver. Keywords in upper case are its variables, the others its options."""
    numbers = itertools.count()
    with contextlib.ExitStack() as stack:

        def start(nodes: str, **settings: Any) -> Driver:
            variables = {name: str(value) for name, value in settings.items() if name.isupper()}
            options = {name: value for name, value in settings.items() if name.islower()}
            environment = {
                **{name: value for name, value in os.environ.items() if "PARLEY" not in name},
                "PYTHONPATH": str(ROOT / "clients/python"),
                "PARLEY_HTTP_NODES": nodes,
                **variables,
            }
            log = tmp_path / f"driver{next(numbers)}.log"
            return stack.enter_context(
                Driver(driver_command, {"timeout": 30} | options, environment, log)
            )

        # A shell makes background jobs ignore SIGINT, and children would inherit that.
        previous = signal.signal(signal.SIGINT, signal.default_int_handler)
        yield start
        signal.signal(signal.SIGINT, previous)


@pytest.fixture
def name() -> str:
    """For the keys, queues, locks and rooms of one test."""
    return f"row-{secrets.token_hex(4)}"


@pytest.fixture
def gateway(cluster: Cluster) -> Iterator[Gateway]:
    with Gateway(cluster.url(1)) as gateway:
        yield gateway
