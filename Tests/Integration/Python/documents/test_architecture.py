"""The declarations and files that the architecture pages name exist."""

import re
from collections import defaultdict
from functools import cache

import pytest

from cluster import ROOT

pytestmark = pytest.mark.long

FILES = sorted([*(ROOT / "Sources").rglob("*.swift"), *(ROOT / "Tests").rglob("*.swift")])
TYPE = r"\b(?:struct|class|enum|protocol|extension|typealias) ([\w.]+)"


@cache
def members() -> dict[str, set[str]]:
    """The names that each top-level type declares, including those in its nested types."""
    found: dict[str, set[str]] = defaultdict(set)
    for file in FILES:
        code = re.sub(r"//.*", "", file.read_text())
        for block in re.split(r"\n(?=[@\w])", code):
            types = re.findall(TYPE, block)
            names = re.findall(r"\b(?:func|var|let) (\w+)", block)
            names += re.findall(r"\b(init)\??\(", block)
            for cases in re.findall(r"\bcase (\w.*)", block):
                names += re.findall(r"\w+", re.sub(r"\(.*?\)", "", cases))
            found[types[0] if types else ""].update(names, types)
    return found


@cache
def bare_names() -> set[str]:
    """Declarations, folders, and the names of checkers and fields, which are strings."""
    strings = {name for file in FILES for name in re.findall(r'"([\w.]+)"', file.read_text())}
    modules = re.findall(r'"(\w+)"', (ROOT / "Package.swift").read_text())
    return strings.union(modules, *members().values(), *(file.parent.parts for file in FILES))


def exists(name: str) -> bool:
    if name.endswith(".swift"):
        return (ROOT / name).exists() or any(str(file).endswith(f"/{name}") for file in FILES)
    owner, _, member = name.partition(".")
    if member and owner[0].isupper():
        return set(member.split(".")) <= members().get(owner, set())
    return name in bare_names() or set(name.split(".")) <= bare_names()


def missing(text: str) -> list[str]:
    names = re.findall(r"`\.?([\w+/]+\.swift|[A-Za-z]\w*(?:\.\w+)*)(?:\(.*?\))?`", text)
    return [name for name in names if not exists(name)]


@pytest.mark.parametrize("page", ["Architecture.md", "Design.md", "Storage.md"])
def test_a_page_names_only_what_exists(page: str) -> None:
    assert missing((ROOT / "docs/internals" / page).read_text()) == []


def test_a_name_that_is_gone_or_belongs_to_another_type_is_found() -> None:
    gone = ["NodeBase.loadBlocks", "finishBlockWork", "NodeBase+BlockRepair.swift", "NodeBlocks"]
    names = ["NodeStorage.loadBlocks", "BlockRepair.swift", *gone]
    assert missing(" ".join(f"`{name}`" for name in names)) == gone
