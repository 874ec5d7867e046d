"""Installs the libraries into empty folders as their READMEs say: from archives, or from git.

`python installing.py DIRECTORY` does that in advance. It needs no node, so `make test-all` runs
it during the build.
"""

import contextlib
import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT

VERSION = (ROOT / "VERSION").read_text().strip()
#: Only what is committed can be installed from here.
GIT = ROOT.as_uri()
#: The commit of the previous release.
[RELEASE] = re.findall(
    r'^RELEASE = "(.*)"', (ROOT / "scripts/release/signatures.py").read_text(), re.M
)

#: One compiler process for each module needs less CPU time than batches of files.
QUICK_BUILD = ["--disable-index-store", "-Xswiftc", "-wmo", "-Xswiftc", "-disable-batch-mode"]
QUICK_BUILD += ["-Xswiftc", "-num-threads", "-Xswiftc", "1"]

MANIFEST = """// swift-tools-version: 6.0
import PackageDescription

let package = Package(
    name: "program",
    dependencies: [{dependency}],
    targets: [
        .executableTarget(
            name: "program", dependencies: [.product(name: "ParleyClient", package: "{package}")])
    ]
)
"""


def run(*command: str | Path, directory: Path = ROOT, **variables: str) -> str:
    done = subprocess.run(
        command,
        cwd=directory,
        env={**os.environ, **variables},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=900,
    )
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def extract_release(directory: Path) -> None:
    """The libraries, the examples and their tests, as they were released."""
    archive = directory / "release.tar"
    paths = ["VERSION", "clients", "examples", "package.json", "pytest.ini"]
    # The release may have the folder at another depth.
    paths += [":(glob)Tests/**/Python/**"]
    run("git", "archive", "--output", archive, RELEASE, *paths, "scripts/release/signatures.py")
    run("tar", "-xf", archive, directory=directory)


@dataclass
class Program:
    command: list[str]
    directory: Path


class Installations:
    """One folder for each language and origin, created on demand.

    An origin is "archive", "git", or the path of a directory like `clients`.
    Several processes may use the same directory.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._archives = directory / "archives"
        directory.mkdir(exist_ok=True)

    def program(self, language: str, origin: str | Path, source: str) -> Program:
        """A program with this source that uses the installed library."""
        folder = self.install(language, origin)
        if language == "swift":
            return Program([str(self._build_swift(folder, {"main.swift": source}))], folder)
        is_python = language == "python"
        file = folder / (_program_name(source) + (".py" if is_python else ".mjs"))
        file.write_text(source)
        return Program([str(folder / "env/bin/python") if is_python else "node", file.name], folder)

    def swift_scenarios(self) -> Path:
        """The program in clients/tests/swift."""
        files = sorted((ROOT / "clients/tests/swift").glob("*.swift"))
        sources = {file.name: file.read_text() for file in files}
        return self._build_swift(self.install("swift", "archive"), sources)

    def install(self, language: str, origin: str | Path) -> Path:
        if isinstance(origin, Path):
            folder = self._directory / f"{language}-{_program_name(str(origin))}"
            _create_once(folder, lambda: _link(folder, language, origin.resolve() / language))
            return folder
        folder, archives = self._directory / f"{language}-{origin}", str(self._archives)
        _create_once(
            self._archives, lambda: run("scripts/packaging/package", "libraries", DIST=archives)
        )
        install = getattr(self, f"_install_{language}")
        _create_once(folder, lambda: install(folder, origin == "git"))
        return folder

    def _build_swift(self, package: Path, sources: dict[str, str]) -> Path:
        """All programs are built in the same package, so that the library is compiled once."""
        program = package / _program_name("".join(sources.values()))
        with _locked(package):
            if not program.exists():
                folder = package / "Sources/program"
                for file in folder.iterdir():
                    file.unlink()
                for name, source in sources.items():
                    (folder / name).write_text(source)
                # At a lower priority, so that the compiler does not delay the nodes of other tests.
                run("nice", "swift", "build", *QUICK_BUILD, directory=package)
                (package / ".build/debug/program").rename(program)
        return program

    def _install_python(self, folder: Path, from_git: bool) -> None:
        wheel = self._archives / f"parley_client-{VERSION}-py3-none-any.whl"
        # Installing pip there would take longer than all the rest.
        run(sys.executable, "-m", "venv", "--without-pip", folder / "env")
        source = f"git+{GIT}#subdirectory=clients/python" if from_git else wheel
        run(sys.executable, "-m", "pip", "--python", "env", "install", source, directory=folder)

    def _install_javascript(self, folder: Path, from_git: bool) -> None:
        source = f"git+{GIT}" if from_git else self._archives / f"parley-client-{VERSION}.tgz"
        run("npm", "install", "--offline", "--prefix", folder, source, directory=folder)

    def _install_swift(self, folder: Path, from_git: bool) -> None:
        if from_git:
            commit = run("git", "rev-parse", "HEAD").strip()
            dependency, package = f'.package(url: "{GIT}", revision: "{commit}")', ROOT.name
        else:
            run("tar", "-xzf", self._archives / f"ParleyClient-{VERSION}.tar.gz", directory=folder)
            dependency, package = '.package(path: "ParleyClient")', "ParleyClient"
        _create_swift_package(folder, dependency, package)


def _link(folder: Path, language: str, library: Path) -> None:
    assert library.is_dir(), f"{library} does not exist"
    if language == "swift":
        _create_swift_package(folder, f'.package(path: "{library}")', "swift")
    elif language == "python":
        # The environment of the tests has the library's dependencies.
        (folder / "env").symlink_to(Path(sys.prefix).resolve())
        (folder / "parley").symlink_to(library / "parley")
    else:
        package = folder / "node_modules/parley-client"
        shutil.copytree(library, package)
        (package / "package.json").write_text('{"type": "module", "exports": "./index.js"}')


def _create_swift_package(folder: Path, dependency: str, package: str) -> None:
    (folder / "Sources/program").mkdir(parents=True)
    (folder / "Package.swift").write_text(MANIFEST.format(dependency=dependency, package=package))


def _program_name(source: str) -> str:
    return f"program-{hashlib.sha256(source.encode()).hexdigest()[:12]}"


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    with folder.with_suffix(".lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _create_once(folder: Path, fill: Callable[[], object]) -> None:
    """After a failure, the next caller starts over and reports the error itself."""
    marker = folder.with_suffix(".done")
    if marker.exists():
        return
    with _locked(folder):
        if not marker.exists():
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            fill()
            marker.touch()


def main() -> None:
    installations = Installations(Path(sys.argv[1]))
    for language in ["python", "javascript"]:
        installations.install(language, "archive")
    installations.swift_scenarios()
    for trial in sorted((ROOT / "clients/tests/trial").glob("*.swift")):
        installations.program("swift", "archive", trial.read_text())


if __name__ == "__main__":
    main()
