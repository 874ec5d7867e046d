#!/usr/bin/env python3
"""Builds a simulator with a random sample of mutants in it, each behind a number.

    mutate.py FOLDER SITE_FINDER SAMPLE COUNT [PATTERN]

SITE_FINDER is the program of mutation-sites.swift. SAMPLE seeds the choice of COUNT sites in the
files whose path matches PATTERN. The program is built in FOLDER; the sources do not change.
"""

import pathlib
import random
import re
import subprocess
import sys
from dataclasses import dataclass

from plant import ROOT, literal, write_package

# The parts of Sources/Protocols that are no machines of a node, or that only other tests run.
EXCLUDED = re.compile(
    r"/(UserMachines|Recording|OldRules)/"
    r"|/(Prng|Digest|Marks|TextFile|\w+\+Inspection"
    r"|NodeEventCodec|NodeConfigurationCodec|NodeEffectDigest)\.swift"
)
SHIFTED = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}

RUNTIME = """\
/// The switch of the mutants. Written by scripts/simulation/mutate.py.
public enum Mutant {
    public nonisolated(unsafe) static var active = 0
    /// Whether each mutant would have made a difference.
    public nonisolated(unsafe) static let reached: UnsafeMutableBufferPointer<Bool> = {
        let flags = UnsafeMutableBufferPointer<Bool>.allocate(capacity: %d)
        flags.initialize(repeating: false)
        return flags
    }()

    public static func isOn(_ number: Int) -> Bool {
        reached[number] = true
        return active == number
    }

    public static func negate(_ number: Int, _ value: Bool) -> Bool { value != isOn(number) }
"""
# A shifted comparison differs from the original only if its operands are equal.
COMPARISON = """\
    @inlinable %s public static func %s<%s>(_ number: Int, _ a: %s, _ b: %s) -> Bool {
        (a %s b) != (a == b && isOn(number))
    }
"""
OPERANDS = [
    ("", "A: Comparable", "A", "A"),
    ("@_disfavoredOverload", "A: BinaryInteger, B: BinaryInteger", "A", "B"),
    ("", "A: Comparable, B: Comparable", "(A, B)", "(A, B)"),
    ("", "A: Comparable, B: Comparable, C: Comparable", "(A, B, C)", "(A, B, C)"),
]
FUNCTIONS = {"<": "less", "<=": "atMost", ">": "greater", ">=": "atLeast"}

SWITCH = """\
import Protocols

/// Enables mutants. Written by scripts/simulation/mutate.py.
enum MutantSwitch {
    static let sites: [MutantSite] = [
%s
    ]

    static func select(_ number: Int) { Mutant.active = number }

    static func takeReached() -> [Int] {
        defer { Mutant.reached.update(repeating: false) }
        return Mutant.reached.indices.filter { Mutant.reached[$0] }
    }
}
"""


@dataclass(frozen=True)
class Site:
    """A line of mutation-sites.swift's output."""

    file: str
    kind: str
    start: int
    end: int
    operator_start: int
    operator_end: int

    def source(self) -> bytes:
        return (ROOT / self.file).read_bytes()

    def line(self) -> int:
        return self.source().count(b"\n", 0, self.start) + 1

    def operator(self) -> str:
        return self.source()[self.operator_start : self.operator_end].decode()

    def change(self) -> str:
        """What the mutant does, for people."""
        code = " ".join(self.source()[self.start : self.end].decode().split())
        code = code if len(code) <= 90 else code[:87] + "..."
        if self.kind == "shift":
            return f"{SHIFTED[self.operator()]} for {self.operator()} in {code}"
        return f"{self.kind} {code}"


def find_sites(finder: str, pattern: str) -> list[Site]:
    paths = sorted(
        str(path.relative_to(ROOT)) for path in ROOT.glob("Sources/Protocols/**/*.swift")
    )
    paths = [path for path in paths if re.search(pattern, path) and not EXCLUDED.search(path)]
    output = subprocess.run([finder, *paths], cwd=ROOT, check=True, capture_output=True, text=True)
    rows = (line.split("\t") for line in output.stdout.splitlines())
    return [Site(file, kind, *map(int, offsets)) for file, kind, *offsets in rows]


def mutated(source: bytes, mutants: dict[int, Site]) -> bytes:
    """Puts mutants into one file. Sites may nest, and every line keeps its number."""
    # Position, order at that position, end of the replaced text, and the new text.
    edits: list[tuple[int, tuple[int, ...], int, str]] = []
    for number, site in mutants.items():
        if site.kind == "drop":
            depth, before, after = 0, f"if !Mutant.isOn({number}) {{ ", " }"
        elif site.kind == "negate":
            depth, before, after = 1, f"Mutant.negate({number}, ", ")"
        else:
            depth, before, after = 2, f"Mutant.{FUNCTIONS[site.operator()]}({number}, ", ")"
            edits.append((site.operator_start, (1,), site.operator_end, ","))
        edits.append((site.start, (2, -site.end, depth), site.start, before))
        edits.append((site.end, (0, -site.start, -depth), site.end, after))
    for start, _, end, text in sorted(edits, reverse=True):
        source = source[:start] + text.encode() + source[end:]
    return source


def write_sources(folder: pathlib.Path, mutants: dict[int, Site], count: int, limit: int) -> None:
    """Writes the package. Its simulator lists the first `count` mutants; numbers end at `limit`."""
    changed: dict[str, str | bytes] = {}
    for file in {site.file for site in mutants.values()}:
        in_file = {number: site for number, site in mutants.items() if site.file == file}
        changed[file] = mutated((ROOT / file).read_bytes(), in_file)
    comparisons = "".join(
        COMPARISON % (attribute, name, generics, left, right, operator)
        for operator, name in FUNCTIONS.items()
        for attribute, generics, left, right in OPERANDS
    )
    changed["Sources/Protocols/Kernel/Mutant.swift"] = RUNTIME % (limit + 1) + comparisons + "}\n"
    changed["Sources/bins/parley-sim/Planted/MutantSwitch.swift"] = SWITCH % "\n".join(
        f"        MutantSite(number: {number}, location: {literal(f'{site.file}:{site.line()}')}, "
        f"change: {literal(site.change())}),"
        for number, site in list(mutants.items())[:count]
    )
    write_package(folder, changed)


def culprits(output: str, mutants: dict[int, Site]) -> set[int]:
    """For each compiler error, the nearest mutant in its file."""
    found = set()
    for file, line in re.findall(r"(Sources/Protocols/\S+):(\d+):\d+: \S*error", output):
        near = [(abs(s.line() - int(line)), n) for n, s in mutants.items() if s.file == file]
        if near:
            found.add(min(near)[1])
    return found


def build(folder: pathlib.Path, mutants: dict[int, Site], count: int) -> bool:
    """Builds the simulator, and leaves out the mutants that do not compile."""
    limit = len(mutants)
    command = ["swift", "build", "-c", "release", "--product", "parley-sim"]
    command += ["-debug-info-format", "none", "--package-path", str(folder)]
    while True:
        write_sources(folder, mutants, count, limit)
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        if result.returncode == 0:
            return True
        output = result.stdout.decode(errors="replace")
        broken = culprits(output, mutants)
        if not broken:
            print(output, file=sys.stderr)
            return False
        for number in sorted(broken):
            site = mutants.pop(number)
            print(f"does not compile: {site.file}:{site.line()} {site.change()}", flush=True)


def main(arguments: list[str]) -> int:
    if len(arguments) not in (4, 5):
        print(__doc__, file=sys.stderr)
        return 2
    folder, finder, sample, count = *arguments[:2], int(arguments[2]), int(arguments[3])
    sites = find_sites(finder, "".join(arguments[4:]))
    if not sites:
        print("mutate: no file of the machines matches the pattern", file=sys.stderr)
        return 2
    print(f"Sample {sample}: {min(count, len(sites))} of {len(sites)} sites", flush=True)
    random.Random(sample).shuffle(sites)
    # Spares replace the mutants that do not compile, without a change to any other module.
    mutants = dict(enumerate(sites[: count + count // 10 + 1], 1))
    return 0 if build(pathlib.Path(folder), mutants, count) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
