"""`make test` selects the quick tests, and reports each way in which they can fail."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import ROOT

#: Stands in for the Swift tests. The test of module B ends as ENDING says.
BUNDLE = """#!/bin/bash
[[ $* != *--list-tests* ]] || exec printf '%s\\n' 'ATests.S/a()' 'BTests.S/b()' 'CTests.S/c()'
name=${*: -1} && name=${name:1:1}
echo "* Test run started."
echo "* Test \\"$name in $TEST_TIER\\" started."
[[ $name != B ]] || eval "$ENDING"
echo "* Test \\"$name in $TEST_TIER\\" passed after ${SECONDS_OF_TEST:-0.5} seconds."
echo "* Test run with 1 test in 1 suite passed after 1.0 seconds."
"""


def make_test(directory: Path, ending: str) -> subprocess.CompletedProcess[str]:
    shutil.copytree(ROOT / "scripts", directory / "scripts")
    for name in ["Makefile", "VERSION"]:
        shutil.copy(ROOT / name, directory)
    (directory / "scripts/build").write_text("#!/bin/sh\n")
    bundle = directory / ".build-quick/debug/parleyPackageTests.xctest"
    bundle.parent.mkdir(parents=True)
    bundle.write_text(BUNDLE)
    bundle.chmod(0o755)
    return subprocess.run(
        ["make", "test", "PARTS=simulation"],
        cwd=directory,
        env={"PATH": os.environ["PATH"], "ENDING": ending},
        capture_output=True,
        text=True,
        timeout=120,
    )


def test_a_run_ends_with_the_slowest_tests_and_with_what_it_left_out(tmp_path: Path) -> None:
    done = make_test(tmp_path, "SECONDS_OF_TEST=12.0")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "all 3 quick tests passed" in done.stdout and "make test-all adds" in done.stdout
    slowest = (tmp_path / ".build/test.log").read_text().splitlines()[-3]
    assert slowest.split(maxsplit=1) == ["12.0", '"B in quick"']


@pytest.mark.parametrize("ending", ["exit 1", "exit 0", "kill -KILL $$"])
def test_a_test_that_ends_its_process_is_named_and_the_others_still_run(
    tmp_path: Path, ending: str
) -> None:
    done = make_test(tmp_path, ending)
    assert done.returncode != 0
    assert [line for line in done.stdout.splitlines() if "unfinished" in line] == [
        '    unfinished: "B in quick"'
    ]
    assert '"C in quick" passed' in (tmp_path / ".build/test.log").read_text()


@pytest.mark.parametrize(
    ("tier", "expected"), [("quick", ["test_new"]), ("", ["test_in_file", "test_new", "test_slow"])]
)
def test_only_the_quick_tier_leaves_out_long_python_tests(
    tmp_path: Path, tier: str, expected: list[str]
) -> None:
    (tmp_path / "test_a.py").write_text(
        "import os, pytest\n"
        "pytestmark = pytest.mark.long\n"
        "assert not os.environ['TEST_TIER'], 'a package is missing'\n"
        "def test_in_file(): pass\n"
    )
    (tmp_path / "test_b.py").write_text(
        "import pytest\ndef test_new(): pass\n@pytest.mark.long\ndef test_slow(): pass\n"
    )
    output = subprocess.check_output(
        [sys.executable, "-m", "pytest", "-p", "tiers", "--collect-only", "--quiet"],
        cwd=tmp_path,
        env={
            "PYTHONPATH": str(ROOT / "Tests/Integration/Python/support"),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "TEST_TIER": tier,
        },
        text=True,
    )
    assert [line.partition("::")[2] for line in output.splitlines() if "::" in line] == expected
