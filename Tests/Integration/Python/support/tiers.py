"""Leaves out the long tests if TEST_TIER is `quick`, as in `make test`.

A test is long if it has the marker `pytest.mark.long`, or its file has it in `pytestmark`.
"""

import os
import re
from pathlib import Path

import pytest

IS_QUICK = os.environ.get("TEST_TIER") == "quick"


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    """A long file is not collected, because it may import a package that is not installed."""
    if IS_QUICK and collection_path.match("test_*.py"):
        source = collection_path.read_text(encoding="utf-8")
        if re.search(r"^pytestmark = .*\bpytest\.mark\.long\b", source, re.MULTILINE):
            return True
    return None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if IS_QUICK:
        config.hook.pytest_deselected(items=[*filter(_is_long, items)])
        items[:] = [item for item in items if not _is_long(item)]


def _is_long(item: pytest.Item) -> bool:
    return item.get_closest_marker("long") is not None
