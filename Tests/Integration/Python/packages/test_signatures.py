"""scripts/release/signatures.py reports planted breaks, and accepts compatible additions."""

import runpy
import shutil
from pathlib import Path

import pytest

from cluster import ROOT

pytestmark = pytest.mark.long
SCRIPT = str(ROOT / "scripts/release/signatures.py")

#: A file, a part of it, its replacement, and what the report must name; None if it is compatible.
CHANGES = {
    "python": [
        ("_images.py", "    content: bytes\n", "    content: bytes\n    size: int\n", "(size)"),
        ("_blocking.py", "def pause(", "def suspend(", "Parley.pause"),
        ("_blocking.py", "shared: bool = False,", "", "(shared)"),
        ("_values.py", "    version: int\n", "    version: int\n    age: int = 0\n", "Entry"),
        ("_messages.py", "remote_copies: bool", "remote_copies: bool\n    age: int = 0", None),
    ],
    "javascript": [
        ("index.d.ts", "interface Inbox {", "interface Inbox { size: number;", "size"),
        ("index.d.ts", "shared?: boolean;", "", "shared"),
        ("index.d.ts", "rate: number | null", "rate: number", "setRateLimit"),
        ("index.d.ts", "pause(queue: string,", "pause(queue: string, why?: string,", "pause"),
        ("index.d.ts", "readonly fence: number", "readonly fence: number | null", "fence"),
        ("index.d.ts", "class Locked ", "class Held ", "Locked"),
        ("index.d.ts", "interface Change {", "interface Change { age?: number;", None),
        ("index.d.ts", "interface Cache {", "interface Cache { clear(): void;", None),
        ("index.d.ts", "close(): Promise", "close(grace?: number): Promise", None),
        ("index.d.ts", "cron?: string", "cron?: string | null", None),
    ],
    "swift": [
        ("Chat.swift", "isPrivate: Bool = false", "isPrivate: Bool", "createRoom"),
        ("Images.swift", "public let roomID", "let roomID", "roomID"),
        ("Chat.swift", "closeRoom(_ id: String", "closeRoom(_ id: String, age: Int = 0", None),
    ],
}


@pytest.mark.parametrize("library", CHANGES)
def test_exactly_the_breaks_are_reported(library: str, tmp_path: Path) -> None:
    if library == "javascript" and not shutil.which("tsc"):
        pytest.skip("only `make lint` installs TypeScript")
    ignore = shutil.ignore_patterns(".*", "build")
    shutil.copytree(ROOT / "clients" / library, tmp_path / library, ignore=ignore)
    for name, old, new, _ in CHANGES[library]:
        file = min(tmp_path.rglob(name), key=lambda path: len(path.parts))
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new, 1))
    compare = runpy.run_path(SCRIPT)[library]
    problems = list(compare(ROOT / "clients", tmp_path))
    expected = [word for *_, word in CHANGES[library] if word]
    assert [word for word in expected if word not in str(problems)] == []
    assert [each for each in problems if not any(word in each for word in expected)] == []


def test_the_accepted_breaks_are_exactly_the_real_ones() -> None:
    problems = runpy.run_path(SCRIPT)["problems"]
    accepted = "# Swift\n\nswift: missing: struct Lock\n"
    assert problems(["swift: missing: struct Lock"], accepted) == []
    breaks = ["swift: missing: struct Lock", "swift: missing: struct LockState"]
    assert problems(breaks, accepted) == ["swift: missing: struct LockState"]
    assert problems([], accepted) == [
        "no longer a break, so remove it: swift: missing: struct Lock"
    ]
