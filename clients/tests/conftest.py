"""Clusters for the tests. PROGRAMS names the directory of parley-node and parley."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from installing import Installations


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Open nodes that all tests share: use names of your own, and do them no harm."""
    with Cluster(tmp_path_factory.mktemp("cluster")) as nodes:
        yield nodes


@pytest.fixture
def own_cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Open nodes that one test may kill and pause."""
    with Cluster(tmp_path / "cluster") as nodes:
        yield nodes


@pytest.fixture
def closed_cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Nodes of one test that demand tokens."""
    with Cluster(tmp_path / "closed", ACCESS="closed") as nodes:
        yield nodes


@pytest.fixture(scope="session")
def installations(tmp_path_factory: pytest.TempPathFactory) -> Installations:
    return Installations(tmp_path_factory.mktemp("installed"))
