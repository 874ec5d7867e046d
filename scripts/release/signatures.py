#!/usr/bin/env python3
"""Fails if a program written against a release of the client libraries would no longer compile.

    signatures.py [COMMIT]    compares the working tree with COMMIT, by default RELEASE

Put new fields and parameters last, with defaults. To accept a deliberate break, copy its line of
the report to Tests/Integration/Promises/Breaks.txt. A line there that is no longer reported fails
too.
"""

import json
import os
import runpy
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import griffe

ROOT = Path(__file__).resolve().parents[2]
#: Move this forward after a release, so that what it has added is protected too.
RELEASE = "14c8963c"
ACCEPTED = "Tests/Integration/Promises/Breaks.txt"


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def python(old: Path, new: Path) -> Iterator[str]:
    """What `griffe check` reports, without its need for a git worktree, and what it overlooks."""
    before, after = (
        griffe.load("parley", search_paths=[it / "python"], try_relative_path=False)
        for it in (old, new)
    )
    for change in griffe.find_breaking_changes(before, after):
        # This compares the source text of assignments such as `self.id = delivery.id`.
        if change.kind is not griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE:
            parameter = change.old_value or change.new_value
            detail = f"({parameter.name})" if isinstance(parameter, griffe.Parameter) else ""
            yield f"{change.obj.path}{detail}: {change.kind.value}"
    for name in sorted(map(str, set(before.exports or []) & set(after.members))):
        was, now = before[name], after[name]
        if (fields := tuple_fields(was)) and fields != tuple_fields(now):
            yield f"{name}: Callers unpack this tuple, so its fields cannot change"


def tuple_fields(member: Any) -> list[str]:
    """Those of a named tuple. The attributes that a subclass adds are not among them."""
    for each in [member, *member.mro()] if member.is_class else []:
        if "NamedTuple" in map(str, each.bases):
            return list(each.attributes)
    return []


def javascript(old: Path, new: Path) -> list[str]:
    compiler = Path(shutil.which("tsc") or "tsc").resolve().parents[1] / "lib/typescript.js"
    files = [it / "javascript/index.d.ts" for it in (old, new)]
    return run("node", ROOT / "scripts/release/signatures.mjs", compiler, *files).splitlines()


def swift(old: Path, new: Path) -> list[str]:
    """Applies the rules of scripts/release/api."""
    tool = runpy.run_path(str(ROOT / "scripts/release/api"))
    before, after = tool["API"](), tool["API"]()
    before.add_graph(symbol_graph(old / "swift/Sources"))
    after.add_graph(symbol_graph(new / "swift/Sources"))
    return sorted(
        f"missing: {was}"
        for was in before.declarations - after.declarations
        if not any(now.accepts_uses_of(was) for now in after.declarations)
    )


def symbol_graph(sources: Path) -> Any:
    """Skips the bodies of functions, so that it takes seconds and needs no build."""
    with tempfile.TemporaryDirectory() as folder:
        headers = sources / "CParleyClient/include"
        Path(folder, "module.modulemap").write_text(
            f'module CParleyClient {{umbrella "{headers}"}}'
        )
        run(
            *["swiftc", "-swift-version", "6", "-wmo", "-module-name", "ParleyClient"],
            *["-I", folder, "-emit-module", "-o", f"{folder}/ParleyClient.swiftmodule"],
            *["-Xfrontend", "-experimental-skip-all-function-bodies"],
            *["-emit-symbol-graph", "-emit-symbol-graph-dir", folder],
            *sorted(sources.rglob("*.swift")),
        )
        return json.loads(Path(folder, "ParleyClient.symbols.json").read_text())


def problems(breaks: list[str], accepted_list: str) -> list[str]:
    """The breaks that the list lacks, and the lines of the list that are not breaks."""
    accepted = [line for line in accepted_list.splitlines() if line and not line.startswith("#")]
    return [it for it in breaks if it not in accepted] + [
        f"no longer a break, so remove it: {it}" for it in accepted if it not in breaks
    ]


def main(release: str = RELEASE) -> int:
    archive = subprocess.run(["git", "archive", release, "clients"], cwd=ROOT, capture_output=True)
    if archive.returncode:
        print(f"Signatures were not compared: commit {release} is missing.", file=sys.stderr)
        # A shallow clone is no fault of the sources, but CI must not skip the check.
        return 1 if os.environ.get("CI") or release != RELEASE else 0
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        breaks = [
            f"{compare.__name__}: {change}"
            for compare in (python, javascript, swift)
            for change in compare(Path(folder, "clients"), ROOT / "clients")
        ]
    if found := problems(breaks, (ROOT / ACCEPTED).read_text()):
        heading = f"The libraries' breaks since {release} differ from those in {ACCEPTED}:"
        print(heading, *found, sep="\n", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
