"""Fails if the other tests of `make test-servers` have left out a command. This file runs last."""

import re

import pytest
from documents import blocks, commands, inline_code
from operating import PAGES, needs_systemd, remedies, scripts

from cluster import ROOT

pytestmark = pytest.mark.long

#: Code in prose is a command if it begins with one of these, and has arguments.
PROGRAM = r"(parley\S*|init|install|renew|sudo|ssh|curl|\w+ctl|iostat|ulimit|docker|\./\S+) "
#: These commands of the prose cannot run on such servers.
ELSEWHERE = (
    # For Docker Swarm
    "docker ",
    "./scripts/",
    # The packages have no simulator. RecorderTests runs this.
    "parley-sim replay --recording",
    # scripts/release/test-portable runs this.
    "parley-node --version --verbose",
    # test_export.py runs these.
    "parley export",
    "parley erase",
)
#: The markers of the blocks that other tests run; documents.toml says which.
OTHER_BLOCKS = ("package", "install", "wheel", "export", "sqlite", "sqlite-query")


def test_each_block_of_commands_belongs_to_a_test() -> None:
    """An early warning for `make test-all`, which skips most of those tests."""
    tests = "".join(
        path.read_text()
        for path in ROOT.glob("Tests/Integration/Python/deployment/test_servers*.py")
    )
    for page in PAGES:
        for marker, language, text in blocks(page):
            is_tested = marker in OTHER_BLOCKS or (marker and f'["{marker}"]' in tests)
            assert language in ("ini", "text") or is_tested, text


@needs_systemd
def test_each_command_of_a_block_has_run_as_printed() -> None:
    history = "\n".join(scripts)
    others = "".join(text for page in PAGES for m, _, text in blocks(page) if m in OTHER_BLOCKS)
    printed = [each.text for page in PAGES for each in commands(page) if each.text not in others]
    assert [
        text for text in printed if not re.search(re.escape(text) + "( &)?$", history, re.M)
    ] == []


@needs_systemd
def test_each_command_of_the_prose_has_run() -> None:
    """Prose leaves out arguments, so a command may have had more."""
    history = "\n".join(scripts)

    def has_run(code: str) -> bool:
        return bool(re.search("(?: [^\n;|&]*)? ".join(map(re.escape, code.split())), history))

    named = {code for code in inline_code(PAGES) if re.match(PROGRAM, code)}
    assert [code for code in named if not code.startswith(ELSEWHERE) and not has_run(code)] == []


@needs_systemd
def test_each_command_that_the_doctor_recommends_was_provoked() -> None:
    texts = [path.read_text() for path in ROOT.glob("Sources/bins/parley/**/*.swift")]
    source = "".join(text for text in texts if re.search(r"DoctorCommand(\.Report| \{)", text))
    source += "".join(
        path.read_text() for path in ROOT.glob("Sources/Protocols/Node/Assembly/Health/*")
    )
    # Without comments and the usage, and with concatenated strings joined.
    source = re.sub(r'^ *//[^\n]*|""".*?"""|"\s*\+ "', "", source, flags=re.M | re.S)
    # It also passes on the remedies of limits.
    source += (ROOT / "docs/reference/Limits.md").read_text()
    pattern = r"(?<!see )\b(?:parley(?:-node)?|openssl|ss)(?: [a-z-]+)+|under '.*?'"
    recommended = set(re.findall(pattern, source))
    assert "parley blocks verify" in recommended
    assert [text for text in recommended if text not in "\n".join(remedies)] == []
