"""Gives each build of the Python library a process, so that one run can compare two of them."""

import importlib
import multiprocessing
import sys
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any


def library_process(library: str | None = None) -> ProcessPoolExecutor:
    """`library` is the clients/python of a build, by default the one in PYTHONPATH.

    The script must import `parley` only inside the functions that it runs there.
    """
    if library and not Path(library, "parley").is_dir():
        sys.exit(f"{library} does not contain the package parley")
    return ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), _use, (library,))


def _use(library: str | None) -> None:
    assert "parley" not in sys.modules
    if library:
        sys.path.insert(0, library)


def async_client(nodes: list[str], turn: int) -> Any:
    """A client that has all the addresses, as an application's has.

    It would pick its own node at random. That is the leader in exactly every third turn instead.
    """
    client = importlib.import_module("parley").AsyncParley(nodes)
    known, own = client._cluster.nodes, nodes[turn % len(nodes)]
    [known.current] = [node for node in known.all if node.address.authority == own]
    return client
