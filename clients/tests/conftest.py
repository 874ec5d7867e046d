"""Clusters for the tests. PROGRAMS names the directory of parley-node and parley."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import ROOT, Cluster
from installing import Installations

MANIFEST = """// swift-tools-version: 6.0
import PackageDescription

let library = Target.Dependency.product(name: "ParleyClient", package: "swift")
let package = Package(
    name: "scenarios", dependencies: [.package(path: "{library}")],
    targets: [.executableTarget(name: "scenarios", dependencies: [library])])
"""


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Open nodes that all tests share: use unique names, and inject no faults."""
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
    return Installations(tmp_path_factory.mktemp("installed"))


@pytest.fixture(scope="session")
def swift_scenarios(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The program in swift/. SWIFT_SCENARIOS names one that is already built."""
    if built := os.environ.get("SWIFT_SCENARIOS"):
        return Path(built).resolve()
    folder = tmp_path_factory.mktemp("scenarios")
    (folder / "Package.swift").write_text(MANIFEST.format(library=ROOT / "clients/swift"))
    shutil.copytree(ROOT / "clients/tests/swift", folder / "Sources/scenarios")
    subprocess.run(["swift", "build"], cwd=folder, check=True)
    return folder / ".build/debug/scenarios"
