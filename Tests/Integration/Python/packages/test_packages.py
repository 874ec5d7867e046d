"""What users install works outside the checkout, and all packages have the same version."""

import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import PROGRAMS, ROOT, Cluster, until
from installing import VERSION, Installations, run

pytestmark = pytest.mark.long

ORIGINS = pytest.mark.parametrize(
    "origin", ["archive", pytest.param("git", marks=pytest.mark.release)]
)
#: Only the shipped programs contain their libraries.
IS_PORTABLE = (PROGRAMS / "THIRD-PARTY-LICENSES").exists()

COMMONJS = """
const { Parley, Conflict } = require("parley-client");
const [parley, name] = [new Parley(), `commonjs-${process.pid}`];
parley.room(name, { user: "ann", create: true }).send("hello").then(async (sequence) => {
  const error = await parley.cache.set(name, 1, { version: 7 }).catch((error) => error);
  console.log(sequence, error instanceof Conflict);
  await parley.close();
});
"""


def example(page: str, language: str) -> tuple[str, str]:
    """The first program of a page that is followed by what it prints."""
    pattern = rf"```{language}\n((?:(?!```).)*)```\s*```text\n(.*?)```"
    found = re.search(pattern, (ROOT / page).read_text(), re.DOTALL)
    assert found, f"{page} has no program with its output"
    return found[1], found[2]


@ORIGINS
@pytest.mark.parametrize(
    ("language", "page", "fence"),
    [
        ("python", "README.md", "python"),
        ("python", "clients/python/README.md", "python"),
        ("javascript", "clients/javascript/README.md", "js"),
        ("swift", "clients/swift/README.md", "swift"),
    ],
)
def test_the_first_example_of_a_readme_works(
    own_cluster: Cluster,
    installations: Installations,
    tmp_path: Path,
    language: str,
    page: str,
    fence: str,
    origin: str,
) -> None:
    source, output = example(page, fence)
    program = installations.program(language, origin, source)
    # The library must find the other two.
    own_cluster.kill(1)
    printed = tmp_path / "printed"
    variables = {**own_cluster.environment, "PYTHONUNBUFFERED": "1"}
    with (
        printed.open("w") as file,
        subprocess.Popen(
            program.command, cwd=program.directory, env=variables, stdout=file
        ) as process,
    ):
        try:
            until(lambda: process.poll() is not None or printed.read_text() == output, repr(output))
            assert printed.read_text() == output
            # A worker runs until it is signaled.
            process.terminate()
            assert process.wait(60) in (0, -signal.SIGTERM)
        finally:
            process.kill()


@ORIGINS
@pytest.mark.parametrize(
    ("language", "source"),
    [
        ("python", "import parley; print(parley.__version__)"),
        ("javascript", 'import { version } from "parley-client"; console.log(version)'),
        ("swift", "import ParleyClient\nprint(Parley.version)"),
    ],
)
def test_a_library_has_the_version(
    installations: Installations, language: str, source: str, origin: str
) -> None:
    program = installations.program(language, origin, source)
    assert run(*program.command, directory=program.directory) == f"{VERSION}\n"


@ORIGINS
def test_the_npm_package_can_be_required_and_has_its_own_readme(
    cluster: Cluster, installations: Installations, origin: str
) -> None:
    folder = installations.program("javascript", origin, "").directory
    (folder / "program.cjs").write_text(COMMONJS)
    # Without require() of ES modules, as in Node.js 18 and in Jest.
    flag = "--no-experimental-require-module"
    older = [flag] if flag in run("node", "--help") else []
    for flags in {(), tuple(older)}:
        printed = run("node", *flags, "program.cjs", directory=folder, **cluster.environment)
        assert printed == "1 true\n"

    package = folder / "node_modules/parley-client"
    readme = (package / "README.md").read_text()
    assert readme.startswith("# parley-client for JavaScript\n")
    links = re.findall(r"\]\(([^)#:]+)\)", readme)
    assert links and [link for link in links if not (package / link).exists()] == []
    assert (ROOT / "README.md").read_text().startswith("# Parley\n")


@pytest.mark.parametrize(
    "page", ["clients/*/README.md", "examples/*.py", "docs/**/*.md", "clients/console/*.js"]
)
def test_documented_photo_jobs_have_the_field_that_the_readme_worker_reads(page: str) -> None:
    assert 'job.data["file"]' in example("README.md", "python")[0]
    # The queue, and the rest of the line. Swift names the queue last.
    sends = r"""\bsend\(\s*["']photos["'].*|send\(.*to: "photos".*|queue(?:/| send )photos .*"""
    lines = [line for path in ROOT.glob(page) for line in re.findall(sends, path.read_text())]
    assert [line for line in lines if not re.search(r'\bfile"?:', line)] == []


@pytest.mark.release
def test_the_debian_package_has_programs_that_run(tmp_path: Path) -> None:
    # The tests' programs need the Swift runtime, which belongs to no package. `make test-deb`
    # installs the real package on a clean Debian.
    options = {"PROGRAMS": str(PROGRAMS), "SHLIBDEPS_OPTIONS": "--ignore-missing-info"}
    options["DPKG_DEB_COMPRESSOR_LEVEL"] = "0"
    run("nice", "scripts/packaging/package", "deb", directory=ROOT, DIST=str(tmp_path), **options)
    [package] = tmp_path.glob("*.deb")
    assert run("dpkg-deb", "--field", package, "Version").startswith(f"{VERSION}-")
    depends = run("dpkg-deb", "--field", package, "Depends")
    assert ("libc6 (>= 2.28)" if IS_PORTABLE else "libuv1") in depends
    files = tmp_path / "files"
    run("dpkg-deb", "--extract", package, files)
    for name in ["parley", "parley-node"]:
        assert run(files / "usr/bin" / name, "--version").startswith(f"{name} {VERSION},")
        assert (files / f"usr/share/man/man1/{name}.1.gz").exists()
    unit = (files / "lib/systemd/system/parley@.service").read_text()
    assert "ExecStart=/usr/bin/parley-node" in unit
    unit = (files / "lib/systemd/system/parley-backup.service").read_text()
    assert "ExecStart=/usr/bin/parley-backup" in unit
    assert "BACKUP_KEEP" in run(files / "usr/bin/parley-backup", "--help")
    assert (files / "lib/systemd/system/parley-backup.timer").exists()
    licenses = (files / "usr/share/doc/parley-server/copyright").read_text()
    assert ("== openssl ==" in licenses) == IS_PORTABLE


@pytest.mark.release
def test_the_wheel_has_programs_that_run(tmp_path: Path) -> None:
    dist, environment = tmp_path / "with space", tmp_path / "env"
    run("nice", "scripts/packaging/package", "wheel", DIST=str(dist), PROGRAMS=str(PROGRAMS))
    client, server = sorted(dist.glob("*.whl"))
    assert ("manylinux_2_28" in server.name) == IS_PORTABLE
    run(sys.executable, "-m", "venv", environment)
    run(environment / "bin/pip", "install", "--no-index", "--no-deps", client, server)
    assert (environment / "share/parley-server/install.sh").exists()
    licenses = environment.glob("lib/*/*/parley_server-*/licenses/*")
    assert len(list(licenses)) == (2 if IS_PORTABLE else 1)
    for name in ["parley", "parley-node"]:
        printed = run(environment / "bin" / name, "--version", "--verbose")
        assert printed.startswith(f"{name} {VERSION},")
        assert ("\nopenssl 3." if IS_PORTABLE else "the system's libraries") in printed


def glibc_symbols(*files: str | Path) -> list[tuple[str, int]]:
    """Each symbol that the files define or use, with the minor version of glibc."""
    found = re.findall(r"GLIBC_2\.(\d+)\S* +(\w+)", run("objdump", "--dynamic-syms", *files))
    return [(name, int(minor)) for minor, name in found]


@pytest.mark.parametrize("program", ["parley", "parley-node"])
def test_a_program_calls_only_what_the_oldest_supported_glibc_has(program: str) -> None:
    glibc = re.findall(r"/\S+/(?:lib[cm]|ld-linux\S*)\.so\.\d", run("ldd", PROGRAMS / program))
    available = {name for name, minor in glibc_symbols(*glibc) if minor <= 28}
    # Before glibc 2.33, these were in its static part.
    available |= {
        name + bits for name in ["stat", "fstat", "lstat", "fstatat"] for bits in ["", "64"]
    }
    # Names with underscores come from the system's headers, not from our sources.
    used = {name for name, _ in glibc_symbols(PROGRAMS / program) if not name.startswith("_")}
    assert used and used - available == set()


def test_the_image_has_the_numeric_user_that_owns_existing_volumes() -> None:
    users = re.findall(r"^USER (.*)", (ROOT / "Dockerfile.node").read_text(), re.MULTILINE)
    assert users == ["10001:10001"]
