"""`Package.swift` and its plugin."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import ROOT
from installing import run

pytestmark = pytest.mark.long


def test_an_edit_recompiles_the_modules_that_use_it_indirectly(tmp_path: Path) -> None:
    command = ["swift", "package", "--scratch-path", str(tmp_path), "dump-package"]
    targets = json.loads(subprocess.check_output(command, cwd=ROOT))["targets"]
    uses = {each["name"]: {used["target"][0] for used in each["dependencies"]} for each in targets}
    assert "ParleyKernel" in uses["parley-node"]
    for name, direct in uses.items():
        missing = {indirect for used in direct for indirect in uses[used]} - direct
        assert all(re.match("C[A-Z]", module) for module in missing), name


@pytest.mark.parametrize("had_terminal", [False, True])
def test_a_build_has_a_terminal_if_the_previous_one_had(tmp_path: Path, had_terminal: bool) -> None:
    """Otherwise SwiftPM would change the compiler's options, and recompile everything."""
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copy(ROOT / "VERSION", tmp_path)
    (tmp_path / "Sources/a").mkdir(parents=True)
    (tmp_path / "Sources/a/main.swift").touch()
    (tmp_path / "Package.swift").write_text(
        "// swift-tools-version: 6.2\nimport PackageDescription\n"
        'let package = Package(name: "a", targets: [.executableTarget(name: "a")])\n'
    )

    def plan_after(command: str, in_terminal: bool) -> str:
        terminal = ["script", "--quiet", "--return", "/dev/null", "--command"]
        run(*terminal if in_terminal else ["bash", "-c"], command, directory=tmp_path, TERM="xterm")
        return (tmp_path / ".build/debug.yaml").read_text()

    before = plan_after("swift build", had_terminal)
    assert ('"-color-diagnostics"' in before) == had_terminal
    build = """bash -c 'source scripts/lib.sh; plan_debug_build; "${debug_build[@]}"'"""
    assert plan_after(build, not had_terminal) == before


@pytest.mark.parametrize("build", ["build_release", "build_quick_program"])
def test_a_build_that_skips_the_plugin_updates_the_commit(tmp_path: Path, build: str) -> None:
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copy(ROOT / "VERSION", tmp_path)
    header = tmp_path / "Sources/bins/CCommit/commit.h"
    header.parent.mkdir(parents=True)
    header.write_text('#define COMMIT "earlier"\n')
    script = f'source scripts/lib.sh; swift() {{ cat "$HEADER"; }}; HEADER=$1 {build} parley-sim'
    output = subprocess.check_output(["bash", "-c", script, "-", header], cwd=tmp_path, text=True)
    assert '#define COMMIT "unknown"' in output
