"""Finds the shell commands that the documents and the console show, and their rules."""

import functools
import re
import subprocess
import textwrap
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

from cluster import ROOT

#: The name under which the console's commands count as one page.
CONSOLE = "clients/console"
PATTERNS = ["*.md", "docs/**/*.md", "clients/*/README.md", "examples/*.md", "deployment/**/*.md"]
PAGES = [str(path.relative_to(ROOT)) for each in PATTERNS for path in sorted(ROOT.glob(each))]
PAGES += [CONSOLE]

_BLOCK = re.compile(r"^(?:<!-- test: ([\w-]+) -->\n)? *```(\w*)\n(.*?)^ *```", re.M | re.S)
_PROGRAM = r"(?:parley(?:-\w+)?|curl|make) "


@dataclass
class Rule:
    """An entry of documents.toml, which explains the fields."""

    match: str
    page: str = ""
    language: str = ""
    tested_by: str = ""
    reason: str = ""
    before: str = ""
    after: str = ""
    until: str = ""
    terminal: bool = False
    replace: dict[str, str] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)


RULES = [
    Rule(**entry)
    for entry in tomllib.loads(Path(__file__).with_suffix(".toml").read_text())["command"]
]


@dataclass
class Command:
    page: str
    language: str
    text: str
    #: What a transcript shows below the command.
    output: str = ""

    @property
    def rules(self) -> list[Rule]:
        return [
            rule
            for rule in RULES
            if re.search(rule.page, self.page)
            and rule.language in ("", self.language)
            and re.search(rule.match, self.text)
        ]

    @property
    def is_run(self) -> bool:
        return not any(rule.tested_by or rule.reason for rule in self.rules)


def blocks(page: str) -> list[tuple[str, str, str]]:
    """The marker, the language and the text of each code block."""
    found = _BLOCK.findall((ROOT / page).read_text())
    return [(marker, language, textwrap.dedent(text)) for marker, language, text in found]


def inline_code(pages: list[str] = PAGES) -> list[str]:
    """The text between backticks in the pages that describe the present."""
    pages = [page for page in pages if page not in (CONSOLE, "CHANGELOG.md")]
    prose = [_BLOCK.sub("", (ROOT / page).read_text()) for page in pages]
    return [" ".join(code.split()) for text in prose for code in re.findall("`([^`]*)`", text)]


@functools.cache
def commands(page: str) -> list[Command]:
    if page == CONSOLE:
        sources = "".join(path.read_text() for path in sorted((ROOT / page).glob("*.js")))
        strings = re.findall(rf"""(?<!\* )(["`])({_PROGRAM}.*?)\1[,;)]""", sources)
        return [Command(page, "sh", text) for _, text in strings]
    found = []
    for marker, language, text in blocks(page):
        # scripts/release/test-docker runs these, and fails if it leaves one out.
        if marker and page == "docs/operating/Deployment.md":
            continue
        is_shell = language in ("sh", "bash", "shell", "console")
        if is_shell or (not language and re.match(rf"\$ |{_PROGRAM}", text)):
            found += _split(page, language, text)
    return [command for command in found if not _is_setting(command.text)]


def _split(page: str, language: str, text: str) -> list[Command]:
    is_transcript = text.startswith("$ ")
    found: list[Command] = []
    lines = iter(text.splitlines())
    for line in lines:
        if is_transcript and not line.startswith("$ "):
            found[-1].output += f"{line}\n"
        elif line.strip() and not line.startswith("#"):
            line = line.removeprefix("$ ")
            while not _is_complete(line) and (more := next(lines, None)) is not None:
                line += f"\n{more}"
            found.append(Command(page, language, line))
    return found


def _is_complete(text: str) -> bool:
    if text.endswith("\\"):
        return False
    # Bash only warns of an unterminated here-document.
    return not subprocess.run(["bash", "-nc", text], capture_output=True).stderr


def _is_setting(text: str) -> bool:
    """True for a line of an environment file."""
    return bool(re.fullmatch(r"""[A-Z_0-9]+=("[^"$]*"|'[^']*'|[^\s$]*)(\s+#.*)?""", text))
