"""The documents' links lead somewhere, and every page can be found."""

import re
from pathlib import Path

from documents import CONSOLE, PAGES

from cluster import ROOT

DOCS = ROOT / "docs"


def prose(page: Path) -> str:
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)


def links(page: Path) -> list[tuple[Path, str]]:
    """The file and the anchor of each link within the repository."""
    found = re.findall(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)", prose(page))
    return [((page.parent / path).resolve() if path else page, anchor) for path, anchor in found]


def exists(path: Path, anchor: str) -> bool:
    if not anchor or not path.exists():
        return path.exists()
    headings = re.findall(r"^#+ (.*)", prose(path), re.MULTILINE)
    return anchor in [re.sub(r"[^\w -]", "", text).lower().replace(" ", "-") for text in headings]


def test_each_link_has_a_target() -> None:
    pages = [ROOT / page for page in PAGES if page != CONSOLE]
    pages += [*ROOT.glob("examples/*/README.md"), *ROOT.glob("Tests/*/*/README.md")]
    assert [(page, link) for page in pages for link in links(page) if not exists(*link)] == []


def test_the_pages_that_sources_cite_exist() -> None:
    missing = []
    patterns = ["Sources/**/*.swift", "Tests/**/*.swift", "scripts/**/*", "deployment/[cms]*/*"]
    for path in [path for pattern in patterns for path in ROOT.glob(pattern) if path.is_file()]:
        text = path.read_text(errors="replace")
        cited = re.findall(r"\bdocs/([\w/-]+\.md)(?:#([\w-]+))?", text)
        missing += [(path, page) for page, anchor in cited if not exists(DOCS / page, anchor)]
    assert missing == []


def test_no_generated_page_shows_a_swift_interpolation() -> None:
    assert [page for page in DOCS.glob("reference/*.md") if "\\(" in prose(page)] == []


def test_each_page_is_in_the_index() -> None:
    listed = {path for path, _ in links(DOCS / "README.md")}
    assert set(DOCS.rglob("*.md")) - listed == {DOCS / "README.md"}
