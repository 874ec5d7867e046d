#!/usr/bin/env python3
"""Copies the simulator's sources with all planted bugs in them, each behind a number.

    plant.py check                       every bug fits the sources
    plant.py compile BUILD               and compiles with a current build's modules
    plant.py copy FOLDER                 writes the package of the planted build
    plant.py tables [--markdown] [FILE]  prints the tables of the kill matrix

`tables` reads the output of `parley-sim kill-matrix` or `explore-matrix` from FILE or the
standard input, and prints each row as it comes: in columns, or as Markdown.

Tests/Simulation/Planted/README.md describes the form of the bugs' files.
"""

import itertools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["Sources", "Plugins"]
# The build needs these too, but no bug is planted in them.
LINKED = ["Tests", "clients", "deployment", "examples", "scripts"]
# The fields that the simulator gets, in the order of PlantedBug.
PASSED_ON = ["expect", "missed", "mix", "subject", "with", "explore", "branch", "fuzz"]
FIELDS = {"number", "title", "note", "unpromised", "test", *PASSED_ON}
# A module in SwiftPM's description of a build.
Module = dict[str, Any]


class Misfit(Exception):
    """A bug's file makes no sense, or does not fit the sources any more."""


class Bug:
    """One bug: its header, and its edits as (file, text to find, replacement)."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.fields: dict[str, str] = {}
        self.edits: list[tuple[str, str, str]] = []
        file: str | None = None
        part: str | None = None
        lines: dict[str, list[str]] = {}
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if part is None and line == "<<<<":
                part, lines = "find", {"find": [], "put": []}
            elif part == "find" and line == "====":
                part = "put"
            elif part == "put" and line == ">>>>":
                if file is None:
                    raise Misfit(f"{path.name}:{number}: an edit of no file")
                self.edits.append((file, "\n".join(lines["find"]), "\n".join(lines["put"])))
                part = None
            elif part is not None:
                lines[part].append(line)
            elif line.strip():
                key, colon, value = line.partition(":")
                if not colon or key not in FIELDS | {"file"}:
                    raise Misfit(f"{path.name}:{number}: '{line}' is no field")
                if key == "file":
                    file = value.strip()
                else:
                    self.fields[key] = value.strip()
        if part is not None:
            raise Misfit(f"{path.name}: the last edit does not end")
        for key in ("number", "title", "expect"):
            if not self.fields.get(key):
                raise Misfit(f"{path.name}: no {key}")
        self.number = int(self.fields["number"])
        if not path.name.startswith(f"{self.number:02}-"):
            raise Misfit(f"{path.name}: its number is {self.number}")
        if not any(f"Planted.is({self.number})" in put for _, _, put in self.edits):
            raise Misfit(f"{path.name}: no edit asks Planted.is({self.number})")
        # When the sources gain a condition, it is easily added only to the text to find.
        for _, find, put in self.edits:
            if dropped := sorted(names_in(find) - names_in(put)):
                raise Misfit(
                    f"{path.name}: a replacement lacks {', '.join(dropped)}, "
                    "but must act like the original while the bug is off"
                )


def names_in(code: str) -> Counter[str]:
    """The words and negations of Swift code, without comments and what patches often rewrite."""
    words = re.findall(r"\w+|!", re.sub(r"//.*", "", code))
    return Counter(word for word in words if word not in {"let", "true", "false"})


def read_bugs() -> list[Bug]:
    """All bugs, by number."""
    bugs = [Bug(path) for path in sorted((ROOT / "Tests/Simulation/Planted").glob("*.bug"))]
    numbers = [bug.number for bug in bugs]
    if len(set(numbers)) != len(numbers):
        raise Misfit("two bugs have one number")
    return sorted(bugs, key=lambda bug: bug.number)


def planted_sources(bugs: list[Bug]) -> dict[str, str]:
    """The changed files: every edit's place is looked for in the original."""
    places: dict[str, list[tuple[int, int, str, str]]] = {}
    for bug in bugs:
        for file, find, put in bug.edits:
            text = (ROOT / file).read_text() if (ROOT / file).exists() else ""
            count = text.count(find)
            if count != 1:
                first = find.strip().splitlines()[0] if find.strip() else ""
                raise Misfit(f"{bug.path.name}: '{first}' occurs {count} times in {file}")
            start = text.index(find)
            places.setdefault(file, []).append((start, start + len(find), put, bug.path.name))
    changed = {}
    for file, edits in places.items():
        text = (ROOT / file).read_text()
        edits.sort()
        for before, after in itertools.pairwise(edits):
            if before[1] > after[0]:
                raise Misfit(f"{before[3]} and {after[3]} change the same text of {file}")
        for start, end, put, _ in reversed(edits):
            text = text[:start] + put + text[end:]
        changed[file] = text
    return changed


def literal(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


PLANTED = """\
/// Which planted bug is switched on; in the kill matrix's copy of the sources alone.
public enum Planted {
    /// The bug's number; 0 when none is on.
    public nonisolated(unsafe) static var active = 0

    /// True when this bug is on.
    @inline(__always)
    public static func `is`(_ number: Int) -> Bool { active == number }
}
"""

PLANT = """\
import Protocols

/// Switches on planted bugs. Written by scripts/simulation/plant.py.
enum Plant {
    /// All bugs of this build.
    static let bugs: [PlantedBug] = [
%s
    ]

    /// Switches on one bug; false if there is none of that number.
    static func select(_ number: Int) -> Bool {
        guard bugs.contains(where: { $0.number == number }) else { return false }
        Planted.active = number
        return true
    }
}
"""


def replaced_files(bugs: list[Bug]) -> dict[str, str]:
    """The changed files, and the simulator's list of the bugs."""
    rows = ",\n".join(
        "        PlantedBug(number: {}, title: {}, {})".format(
            bug.number,
            literal(bug.fields["title"]),
            ", ".join(f"{key}: {literal(bug.fields.get(key, ''))}" for key in PASSED_ON),
        )
        for bug in bugs
    )
    return planted_sources(bugs) | {"Sources/bins/parley-sim/Planted/Plant.swift": PLANT % rows}


def copy(bugs: list[Bug], folder: pathlib.Path) -> None:
    """Writes the planted package."""
    switch = {"Sources/Protocols/Kernel/Planted.swift": PLANTED}
    write_package(folder, {**replaced_files(bugs), **switch})


def write_package(folder: pathlib.Path, changed: dict[str, str | bytes]) -> None:
    """Copies the package with some files changed. Files that stay the same keep their time."""
    wanted = dict(changed)
    for part in COPIED:
        for path in sorted((ROOT / part).rglob("*")):
            if path.is_file():
                wanted.setdefault(str(path.relative_to(ROOT)), path.read_bytes())
    wanted["Package.swift"] = (ROOT / "Package.swift").read_bytes()
    sources = folder / "Sources"
    if sources.exists():
        for path in sorted(sources.rglob("*"), reverse=True):
            if path.is_dir():
                if not any(path.iterdir()):
                    path.rmdir()
            # The build writes commit.h, but not if SwiftPM reuses its plan.
            elif str(path.relative_to(folder)) not in wanted and path.name != "commit.h":
                path.unlink()
    for name, content in wanted.items():
        data = content.encode() if isinstance(content, str) else content
        path = folder / name
        if not path.exists() or path.read_bytes() != data:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(data)
    for name in LINKED:
        (folder / name).unlink(missing_ok=True)
        (folder / name).symlink_to(ROOT / name)


def compile_bugs(bugs: list[Bug], build: pathlib.Path) -> None:
    """Compiles the changed files far enough to get all errors, but generates no code."""
    # SwiftPM lists the sources and options of each module there.
    modules = json.loads((build / "description.json").read_text())["swiftCommands"].values()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "Planted.swift").write_text(PLANTED)
        copies = {}
        for name, text in replaced_files(bugs).items():
            copies[str(ROOT / name)] = name
            pathlib.Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            pathlib.Path(folder, name).write_text(text)
        changed = [module for module in modules if copies.keys() & module["sources"]]
        built = {file for module in changed for file in module["sources"]}
        if copies.keys() - built or not all(map(os.path.exists, built)):
            raise Misfit(f"files have moved since the build in {build}: build it again")

        # An edit may use what an edit in another module declares.
        def emit_declarations(module: Module) -> None:
            options = ["-emit-module", "-experimental-skip-all-function-bodies"]
            options += ["-o", f"modules/{module['moduleName']}.swiftmodule"]
            options += [copies.get(file, file) for file in module["sources"]]
            run_compiler(module, options, folder)

        def check_bodies(module: Module) -> None:
            options = ["-emit-sil", "-I", "modules"]
            for file in module["sources"]:
                name = copies.get(file)
                options += ["-primary-file", name, "-o", f"{name}.sil"] if name else [file]
            run_compiler(module, options, folder)

        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(emit_declarations, changed))
            list(pool.map(check_bodies, changed))


def run_compiler(module: Module, options: list[str], folder: str) -> None:
    command = ["swiftc", "-frontend", *options, "Planted.swift", "-suppress-warnings"]
    command += ["-module-name", module["moduleName"], "-I", module["importPath"]]
    for option, value in itertools.pairwise(module["otherArguments"]):
        if option in {"-package-name", "-swift-version", "-module-cache-path", "-Xcc"}:
            command += [option, value]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    if done.returncode:
        raise Misfit(f"the bugs in {module['moduleName']} do not compile:\n{done.stderr}")


# The least widths of columns whose cells are longer than their heads.
WIDTHS = {
    "Caught by": 22,
    "Worst": 20,
    "Needs": 20,
    "Search": 18,
    "Seen by": 20,
    "States": 8,
}
# The columns with long texts: they stand at the end of a row, where nothing has to line up.
LONG = {"Bug", "Left out"}


def print_tables(lines: Iterable[str], markdown: bool) -> None:
    """Prints the simulator's output without the marks around its tables."""
    head: list[str] = []
    widths: list[int] = []
    for line in lines:
        line = line.rstrip("\n")
        if not line.startswith("|"):
            head = []
        if line.startswith("<!-- table: "):
            print(flush=True)
        elif line.startswith("<!-- end of table"):
            pass
        elif markdown or not line.startswith("|"):
            print(line, flush=True)
        elif not line.startswith("|---"):
            plain = line.strip("|").replace("*", "").replace("`", "")
            cells = [cell.strip() for cell in plain.split(" |")]
            if not head:
                head = cells
                widths = [max(len(name), WIDTHS.get(name, 0)) for name in head]
            columns = zip(head, cells, widths, strict=False)
            row = sorted(columns, key=lambda cell: cell[0] in LONG)
            text = "  ".join(cell.ljust(width) for _, cell, width in row)
            print(text.rstrip(), flush=True)


def main(arguments: list[str]) -> int:
    markdown = "--markdown" in arguments
    try:
        if arguments == ["check"]:
            bugs = read_bugs()
            planted_sources(bugs)
            print(f"{len(bugs)} bugs fit the sources")
        elif len(arguments) == 2 and arguments[0] == "compile":
            compile_bugs(read_bugs(), pathlib.Path(arguments[1]))
        elif len(arguments) == 2 and arguments[0] == "copy":
            copy(read_bugs(), pathlib.Path(arguments[1]))
        elif arguments[:1] == ["tables"] and len(arguments) <= 2 + markdown:
            files = [word for word in arguments[1:] if word != "--markdown"]
            if files:
                with open(files[0], encoding="utf-8") as source:
                    print_tables(source, markdown)
            else:
                print_tables(sys.stdin, markdown)
        else:
            print(__doc__, file=sys.stderr)
            return 2
    except (Misfit, OSError, ValueError) as error:
        print(f"plant: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
