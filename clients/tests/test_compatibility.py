"""The previous release's Python library and examples work with today's nodes and library.

That commit's tests are taken from git and run again.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import PROGRAMS, ROOT
from installing import RELEASE, extract_release

pytestmark = pytest.mark.long


@pytest.fixture
def release(tmp_path: Path) -> Path:
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=ROOT, capture_output=True).returncode:
        reason = f"commit {RELEASE} is missing; this test needs the whole git history"
        (pytest.fail if os.environ.get("CI") else pytest.skip)(reason)
    extract_release(tmp_path)
    # Responses must still match the release's description, but may have gained fields.
    [validator] = tmp_path.rglob("openapi.py")
    strict = '{"additionalProperties": False} | '
    validator.write_text(validator.read_text().replace(strict, ""))
    return tmp_path


def run_tests(release: Path, file: str, names: list[str]) -> None:
    [path] = [*release.glob(f"clients/tests/{file}"), *release.glob(f"Tests/**/Python/*/{file}")]
    tests = [f"{path}::{name}" for name in names]
    # INSTALLATIONS has today's libraries.
    inherited = {name: value for name, value in os.environ.items() if name != "INSTALLATIONS"}
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", f"--basetemp={release}/temp", *tests],
        cwd=release,
        env=inherited | {"PROGRAMS": str(PROGRAMS)},
        check=True,
        timeout=900,
    )


def test_the_released_python_library_works(release: Path) -> None:
    names = [
        "test_values_have_versions_under_any_name",
        "test_a_batch_is_atomic",
        "test_a_lock_excludes_others_and_guards_its_commits",
        "test_a_job_returns_after_a_failure_and_ends_with_its_commit",
        "test_after_the_grace_period_a_handler_is_cancelled_and_its_job_requeued",
        "test_a_room_has_each_message_once_and_in_order",
        "test_an_upload_resumes_where_it_stopped",
        "test_the_other_methods_can_be_awaited",
        "test_closed_nodes_are_reached_over_tls_with_fresh_tokens",
    ]
    run_tests(release, "test_python.py", names)


def test_the_released_examples_work_with_todays_library(release: Path) -> None:
    shutil.rmtree(release / "clients/python")
    (release / "clients/python").symlink_to(ROOT / "clients/python")
    # The changelog's step.
    photos = release / "examples/photos.py"
    photos.write_text(photos.read_text().replace('room("photos", ', 'room("photos", create=True, '))
    names = [
        "test_each_photo_gets_a_thumbnail",
        "test_a_stopped_nightly_job_ends_its_command_and_a_long_output_is_cut",
        "test_no_shop_shows_an_outdated_price",
    ]
    run_tests(release, "test_examples.py", names)
