"""`Package.swift`, as SwiftPM evaluates it."""

import json
import re
import subprocess
from pathlib import Path

from cluster import ROOT


def test_an_edit_recompiles_the_modules_that_use_it_indirectly(tmp_path: Path) -> None:
    command = ["swift", "package", "--scratch-path", str(tmp_path), "dump-package"]
    targets = json.loads(subprocess.check_output(command, cwd=ROOT))["targets"]
    uses = {each["name"]: {used["target"][0] for used in each["dependencies"]} for each in targets}
    assert "ParleyKernel" in uses["parley-node"]
    for name, direct in uses.items():
        missing = {indirect for used in direct for indirect in uses[used]} - direct
        assert all(re.match("C[A-Z]", module) for module in missing), name
