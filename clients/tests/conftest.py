"""Clusters for the tests. PROGRAMS names the directory of parley-node and parley.

`make test` runs several files at a time, each in one process. Take ports from ports.py.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from installing import Installations

#: These files start first, so that none of them is left to run alone at the end.
SLOW_FILES = ["behaviors", "javascript", "swift", "console", "trial", "compatibility", "documents"]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    ranks = {f"test_{name}.py": rank for rank, name in enumerate(SLOW_FILES)}
    items.sort(key=lambda item: ranks.get(item.path.name, len(ranks)))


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


@pytest.fixture(scope="session")
def installations(tmp_path_factory: pytest.TempPathFactory) -> Installations:
    """INSTALLATIONS names a directory that the processes of one test run share."""
    shared = os.environ.get("INSTALLATIONS")
    return Installations(Path(shared) if shared else tmp_path_factory.mktemp("installed"))


@pytest.fixture(scope="session")
def swift_scenarios(installations: Installations) -> Path:
    """The program in swift/. SWIFT_SCENARIOS names one that is already built."""
    if built := os.environ.get("SWIFT_SCENARIOS"):
        return Path(built).resolve()
    return installations.swift_scenarios()
