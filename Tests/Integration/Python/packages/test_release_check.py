"""scripts/release/release-check, in a repository whose checks only write down that they ran."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import ROOT

pytestmark = pytest.mark.release

#: Stands in for every script and program. A file of its name in $STATE adds commands to it.
STUB = """#!/usr/bin/env bash
[[ $* != *--help ]] || exec printf '%s\\n' '  --mix NAME' '    swarm, rare' '  --plant N'
echo "${0##*/} $*" >>"$STATE/calls"
[[ ! -e $STATE/${0##*/} ]] || source "$STATE/${0##*/}"
"""
BUILD = 'for file in {.,.planted}/.build/release/parley-sim; do install -D "$0" "$file"; done'
#: parley-sim handles the signal. If a seed has already failed, it then exits with 1.
CTRL_C = "{ trap 'exit 1' INT; kill -INT 0; }"


class Repository:
    def __init__(self, directory: Path) -> None:
        self.state, self.path = directory, directory / "repository"
        scripts = re.findall(
            r" (scripts/[a-z/-]+)", (ROOT / "scripts/release/release-check").read_text()
        )
        for name in [*scripts, ".ci/run", "Sources/a.swift"]:
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(STUB)
            (self.path / name).chmod(0o755)
        for name in ["scripts/release/release-check", "scripts/lib.sh", "VERSION", ".gitignore"]:
            shutil.copy(ROOT / name, self.path / name)
        bugs = self.path / "Tests/Simulation/Planted"
        bugs.mkdir(parents=True)
        for number, text in {1: "", 2: "missed: too rare", 3: ""}.items():
            (bugs / f"{number}.bug").write_text(f"number: {number}\n{text}\n")
        self.plan("build", BUILD)
        (self.state / "swift").symlink_to("/bin/true")
        # At idle priority, other tests could starve the stubs.
        self.plan("chrt", '#!/bin/sh\nshift 2; exec "$@"')
        (self.state / "chrt").chmod(0o755)
        self.git("init")
        self.commit("README.md")

    def git(self, *words: str) -> str:
        user = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *user, *words], cwd=self.path, text=True).strip()

    def commit(self, file: str) -> str:
        (self.path / file).write_text(os.urandom(8).hex())
        self.git("add", ".")
        self.git("commit", "--message", file)
        return self.git("rev-parse", "--short=12", "HEAD")

    def plan(self, name: str, commands: str) -> None:
        (self.state / name).write_text(commands)

    def check(self, rows: str = "", code: int = 0, *words: str, **settings: str) -> list[str]:
        """Returns the calls of this run, and keeps its output and table."""
        self.plan("calls", "")
        path = f"{self.state}:{os.environ['PATH']}"
        done = subprocess.run(
            ["env", "--default-signal=INT", self.path / "scripts/release/release-check", *words],
            env={"PATH": path, "STATE": str(self.state), "ROWS": rows} | settings,
            capture_output=True,
            text=True,
            timeout=120,
            start_new_session=True,
        )
        self.output = done.stdout + done.stderr
        assert done.returncode == code, self.output
        found = re.findall(r"^(\S+) +(\w+) +\d+m \d+s +(\S+)", self.output, re.MULTILINE)
        self.results = {row: result for row, result, _ in found}
        self.commits = {row: commit for row, _, commit in found}
        return [line.strip() for line in (self.state / "calls").read_text().splitlines()]


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return Repository(tmp_path)


def test_only_rows_that_failed_or_were_skipped_run_again(repository: Repository) -> None:
    plans = {
        "test-deb": "exit 1",
        "test-docker": "exit 77",
        "test-servers": "echo 1 skipped in 1s",
    }
    for name, commands in plans.items():
        repository.plan(name, commands)
    repository.check(code=1)
    others = {row: result for row, result in repository.results.items() if result != "passed"}
    assert others == {"deb": "FAILED", "servers": "SKIPPED", "docker": "SKIPPED"}
    for name in plans:
        repository.plan(name, "")
    assert sorted(repository.check()) == sorted(plans)
    assert set(repository.results.values()) == {"passed"}


def test_interrupted_seeds_resume_on_another_machine(repository: Repository) -> None:
    repository.plan("parley-sim", f'(($(wc -l <"$STATE/calls") < 9)) || {CTRL_C}')
    before = repository.check("seeds", code=130)[1:]
    assert (repository.results["seeds"], repository.results["test"]) == ("unfinished", "pending")
    repository.plan("parley-sim", "")
    repository.commit("README.md")
    repository.git("clean", "-xdff")
    build, *after = repository.check("seeds")
    assert build == "build simulator"
    assert before[-1] == after[0]
    chunks = [re.split(r" |\.\.<", call) for call in before[:-1] + after]
    seeds = [seed for chunk in chunks for seed in range(int(chunk[-2]), int(chunk[-1]))]
    assert len(seeds) == len(set(seeds)) == 20_000
    assert {chunk[4] for chunk in chunks} == {"swarm", "rare"}


def test_the_seeds_stop_if_the_script_is_terminated(repository: Repository) -> None:
    # The script leads its session.
    terminate = "kill $(ps -o sid= $$); until compgen -G '../stop.*'; do sleep 0.05; done"
    repository.plan("parley-sim", terminate)
    assert len(repository.check("seeds", code=-15)[1:]) == 1
    assert repository.results["seeds"] == "unfinished"


def test_seeds_run_beside_the_other_rows_and_their_failure_counts(repository: Repository) -> None:
    os.mkfifo(repository.state / "pipe")
    repository.plan("parley-sim", 'cat "$STATE/pipe"; echo "exit 1" >"$STATE/parley-sim"')
    repository.plan("test-deb", 'echo >"$STATE/pipe"')
    repository.check("seeds,deb", code=1)
    assert (repository.results["seeds"], repository.results["deb"]) == ("FAILED", "passed")


def test_after_a_fix_only_failed_seeds_run_again_and_the_result_says_so(
    repository: Repository,
) -> None:
    first = repository.commit("README.md")
    repository.plan("parley-sim", "[[ $* != *rare* ]]")
    failed = [call for call in repository.check("seeds", code=1) if "rare" in call]
    assert len(failed) == 125
    repository.plan("parley-sim", "")
    fixed = repository.commit("Sources/a.swift")
    assert repository.check("seeds")[1:] == failed
    assert repository.commits["seeds"] == f"{first}*"
    assert len(repository.check("seeds")) == 250
    assert repository.commits["seeds"] == fixed


def test_a_change_of_code_marks_results_and_rebuilds_the_programs(repository: Repository) -> None:
    first = repository.commit("README.md")
    repository.check("deb,docker")
    second = repository.commit("README.md")
    assert repository.check("deb") == ["test-deb"]
    assert (repository.commits["deb"], repository.commits["docker"]) == (second, first)
    third = repository.commit("Sources/a.swift")
    assert repository.check("deb") == ["package archive deb wheel libraries", "test-deb"]
    assert (repository.commits["deb"], repository.commits["docker"]) == (third, f"{first}*")


def test_a_change_of_tests_keeps_the_packages(repository: Repository) -> None:
    repository.check("deb")
    repository.commit("Tests/a.swift")
    assert repository.check("deb") == ["test-deb"]


def test_only_a_bug_that_survived_is_planted_again(repository: Repository) -> None:
    repository.plan("parley-sim", "[[ $3 != 1 ]]")
    _, scenarios, *searches = repository.check("kill-matrix", code=1)
    assert scenarios.startswith("scenarios-catch")
    assert [search.split()[3] for search in searches] == ["3", "1"]
    repository.plan("parley-sim", "")
    assert repository.check("kill-matrix") == searches[1:]


def test_a_second_run_shares_the_programs_but_cannot_replace_them(repository: Repository) -> None:
    script = repository.path / "scripts/release/release-check"
    repository.plan("test-deb", f"! ROWS=deb,docker {script} && ! ROWS=packages {script}")
    assert repository.check("deb")[1:] == ["test-deb", "test-docker"]
    assert {repository.results[row] for row in ["packages", "deb", "docker"]} == {"passed"}


def test_a_second_run_does_not_check_the_old_code_of_a_busy_clone(repository: Repository) -> None:
    newer = repository.commit("Tests/a.swift")
    repository.git("reset", "--hard", "HEAD~")
    repository.plan(
        "test-deb",
        f"cd {repository.path} && git merge {newer} && ! ROWS=docker scripts/release/release-check",
    )
    assert repository.check("deb")[1:] == ["test-deb"]
    assert repository.commits["deb"].endswith("*")


def test_deleted_packages_are_built_again(repository: Repository) -> None:
    calls = repository.check("deb")
    shutil.rmtree(next(repository.path.glob(".release-check/*/packages/.dist")))
    assert repository.check("deb") == calls


def test_a_background_row_that_cannot_start_fails_the_run(repository: Repository) -> None:
    repository.check("kill-matrix")
    (next(repository.path.glob(".release-check/*/planted/.git")) / "index.lock").touch()
    assert repository.check("kill-matrix", code=128) == []


def test_a_record_with_two_results_of_a_row_is_refused(repository: Repository) -> None:
    repository.check("deb")
    (record,) = repository.path.glob("Tests/Integration/ReleaseChecks/*")
    record.write_text(record.read_text() + "deb FAILED 0123456789ab 1\n")
    assert repository.check(code=1) == []
    assert "repeats a name" in repository.output


def test_a_complete_run_leaves_packages_that_contain_a_fix(repository: Repository) -> None:
    repository.plan("run", "exit 1")
    repository.check(code=1)
    repository.plan("run", "")
    fixed = repository.commit("Sources/a.swift")
    repository.check()
    assert repository.commits["packages"] == repository.commits["shipped"] == fixed


def test_a_row_that_skips_a_part_has_not_passed(repository: Repository) -> None:
    repository.plan("test-docker", "echo '  skipped: there is no nginx'")
    repository.check("docker", code=1)
    assert repository.results["docker"] == "SKIPPED"


def test_the_environment_cannot_replace_programs_or_select_tests(repository: Repository) -> None:
    names = ["PARLEY_BIN_DIR", "SWIFT_SCENARIOS", "PYTEST_ADDOPTS", "LIMIT", "TASKS"]
    repository.plan("run", f"! printenv {' '.join(names)} | grep .")
    repository.check("test", 0, **dict.fromkeys(names, "1"))


def test_no_row_uses_the_programs_of_a_failed_build(repository: Repository) -> None:
    repository.plan("package", "exit 1")
    assert len(repository.check("packages,deb", code=1)) == 1
    assert (repository.results["packages"], repository.results["deb"]) == ("FAILED", "pending")


def test_a_mistyped_row_runs_nothing(repository: Repository) -> None:
    assert repository.check("deb,dokcer", code=1) == []
    assert "there is no row 'dokcer'. The rows are: test " in repository.output


@pytest.mark.parametrize("words", ["deb", "--rows=deb", "ROWS=deb", "--help deb"])
def test_an_unknown_argument_runs_nothing(repository: Repository, words: str) -> None:
    assert repository.check("", 2, *words.split()) == []
    assert f"unknown argument '{words}'" in repository.output
    assert not (repository.path / ".release-check").exists()


def test_the_help_runs_nothing_and_says_how_to_continue(repository: Repository) -> None:
    assert repository.check("", 0, "--help") == []
    assert repository.output.startswith("usage: ")
    assert "To continue after Ctrl-C" in repository.output
