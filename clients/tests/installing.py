"""Installs the libraries into empty folders as their READMEs say: from archives, or from git."""

import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT

VERSION = (ROOT / "VERSION").read_text().strip()
#: Only what is committed can be installed from here.
GIT = ROOT.as_uri()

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


@dataclass
class Program:
    command: list[str]
    directory: Path


class Installations:
    """One folder for each language and origin ("archive" or "git"), created on demand."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._archives = directory / "archives"
        self._made: set[Path] = set()

    def program(self, language: str, origin: str, source: str) -> Program:
        """A program with this source that uses the installed library."""
        folder = self._directory / f"{language}-{origin}"
        if folder not in self._made:
            if not self._archives.exists():
                run("scripts/libraries", DIST=str(self._archives))
            folder.mkdir(exist_ok=True)
            getattr(self, f"_install_{language}")(folder, origin == "git")
            self._made.add(folder)
        if language == "swift":
            (folder / "Sources/program/main.swift").write_text(source)
            run("swift", "build", directory=folder)
            return Program([str(folder / ".build/debug/program")], folder)
        if language == "python":
            (folder / "program.py").write_text(source)
            return Program([str(folder / "env/bin/python"), "program.py"], folder)
        (folder / "program.mjs").write_text(source)
        return Program(["node", "program.mjs"], folder)

    def _install_python(self, folder: Path, from_git: bool) -> None:
        wheel = self._archives / f"parley_client-{VERSION}-py3-none-any.whl"
        run(sys.executable, "-m", "venv", folder / "env")
        source = f"git+{GIT}#subdirectory=clients/python" if from_git else wheel
        run(folder / "env/bin/pip", "install", source, directory=folder)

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
        (folder / "Sources/program").mkdir(parents=True)
        manifest = MANIFEST.format(dependency=dependency, package=package)
        (folder / "Package.swift").write_text(manifest)
