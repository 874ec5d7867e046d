#!/usr/bin/env python3
"""Generates docs/reference: reference.py PROGRAMS [check]. With `check`, only compares it.

PROGRAMS is a directory with current builds of parley-node, parley and parley-sim.
clients/openapi.yaml is generated too: it is a copy of what the node serves. So is the table of
promises that parley-sim prints.
"""

import contextlib
import re
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

import yaml
from reference_markdown import table
from reference_routes import routes

ROOT = Path(__file__).resolve().parents[2]
START_SECONDS = 60
PROMISES = "Sources/SimNet/Tools/Failure/Promises+Table.swift"


def find_all(pattern: str, text: str) -> list[re.Match[str]]:
    """Fails without a match, so that a changed format cannot empty a page."""
    found = list(re.finditer(pattern, text, re.MULTILINE))
    if not found:
        sys.exit(f"nothing matches {pattern} in:\n{text[:500]}")
    return found


def usage(program: Path, *words: str) -> str:
    return subprocess.check_output([program, *words, "--help"], env={}, text=True).rstrip()


def settings(programs: Path) -> str:
    rows = []
    for line in find_all(r"^  --\S+ (.*)  \[(\w+)\]$", usage(programs / "parley-node")):
        # Only one space follows a placeholder that is wider than its column.
        value, meaning = line[1].split("  " if "  " in line[1] else " ", 1)
        rows.append([f"`{line[2]}`", f"`{value}`", meaning.strip()])
    guide = "[Configuring a node](../operating/Settings.md) explains how these are read.\n\n"
    return guide + table(["Variable", "Value", "Meaning (default)"], rows)


def commands(programs: Path) -> str:
    def section(level: str, name: str, *words: str) -> str:
        text = usage(programs / name, *words)
        return f"{level} {' '.join([name, *words])}\n\n```text\n{text}\n```\n"

    sections = []
    for name in ["parley", "parley-sim"]:
        sections.append(section("##", name))
        listed = find_all(r"^  ([a-z-]+)(?: [A-Z]+)?  ", usage(programs / name))
        sections += [section("###", name, command[1]) for command in listed]
    return "\n".join([*sections, section("##", "parley-node", "call")])


def fetch(programs: Path, path: str) -> str:
    """The text that a temporary node serves at `path`."""
    with tempfile.TemporaryDirectory() as directory, socket.socket() as redis:
        # A Redis that refuses connections is enough for its metrics to appear.
        redis.bind(("127.0.0.1", 0))
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        variables = {
            "DATA_DIR": directory,
            "BIND": "127.0.0.1",
            "PORT": str(port),
            "REDIS_HOST": "127.0.0.1",
            "REDIS_PORT": str(redis.getsockname()[1]),
            "LOG_LEVEL": "error",
        }
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        direct.addheaders = [("Accept", "text/plain")]
        url = f"http://127.0.0.1:{port}{path}"
        end = time.monotonic() + START_SECONDS
        with subprocess.Popen([programs / "parley-node"], env=variables) as node:
            try:
                while node.poll() is None and time.monotonic() < end:
                    with contextlib.suppress(OSError), direct.open(url, timeout=5) as response:
                        return str(response.read(), "utf-8")
                    time.sleep(0.05)
            finally:
                node.kill()
    sys.exit(f"the temporary node did not serve {path}")


def metrics(programs: Path) -> str:
    found = find_all(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)", fetch(programs, "/metrics"))
    rows = sorted([f"`{each[1]}`", each[3], each[2]] for each in found)
    guide = "[Operations](../operating/Operations.md#monitoring) explains how to collect these.\n\n"
    return guide + table(["Metric", "Type", "Meaning"], rows)


def constant(interpolation: re.Match[str]) -> str:
    """The number that a Swift string takes from a static constant in its type's file."""
    (path,) = ROOT.glob(f"Sources/**/{interpolation[1]}.swift")
    (value,) = re.findall(rf"static let {interpolation[2]} = ([\d_]+)\n", path.read_text())
    return f"{int(value):,}"


def limits(programs: Path) -> str:
    """A node says which limits exist, so that the pattern cannot miss one."""
    source = (ROOT / "Sources/Protocols/Node/Base/Admission/Limit.swift").read_text()
    pattern = r'\.(\w+): \.init\(\s*error: \.(\w+),((?:\s*\w+:\s*".*",?)+)'
    declared = {snake_case(found[1]): found for found in find_all(pattern, source)}
    rows = []
    for name in find_all(r'^parley_refusals_total\{limit="(\w+)"', fetch(programs, "/metrics")):
        _, error, rest = declared[name[1]].groups()
        rest = re.sub(r"\\\((\w+)\.(\w+)\)", constant, rest)
        info = dict(re.findall(r'(\w+):\s*"(.*?)"', rest))
        setting = f"`{info['setting']}`" if "setting" in info else ""
        waiting = f"no: {info['advice']}" if "advice" in info else "yes"
        code = info.get("title", f"`{snake_case(error).upper()}`")
        rows.append([f"`{name[1]}`", code, info["cause"], waiting, setting, info["remedy"]])
    guide = "[Isolation](../operating/Isolation.md#find-the-limit) "
    guide += "explains where these names appear.\n\n"
    return guide + table(["Limit", "Error", "Cause", "Waiting helps", "Setting", "Remedy"], rows)


def snake_case(name: str) -> str:
    return re.sub("([A-Z])", r"_\1", name).lower()


def modules() -> str:
    pattern = r'^(?:    // (.*)\n)?    (?:pure|live)\("(\w+)", "(.*?)"(?:, uses: "(.*?)")?'
    pattern += r'(?:, services: "(.*?)")?'
    rows = []
    for found in find_all(pattern, (ROOT / "Package.swift").read_text()):
        comment, name, folder, uses, services = found.groups("")
        if not comment:
            sys.exit(f"Package.swift: describe {name} in a comment above it")
        if services:
            home = f"../../Sources/{folder.split('/')[0]}/Services"
            links = [f"[{part}]({home}/{part})" for part in services.split()]
            comment += f" Also in {', '.join(links)}."
        rows.append([f"[{name}](../../Sources/{folder})", comment, ", ".join(uses.split())])
    return table(["Module", "Contents", "Depends on"], rows)


def checker_comments() -> list[tuple[str, Path, str]]:
    """The first paragraph about each type of the simulator that has a literal `name`."""
    pattern = (
        r"^((?:/// .*\n)+)(?:///.*\n)*(?:\w+ )?(?:struct|enum) .*\n(?:(?: .*)?\n)*?"
        r'    (?:\w+ )?static let name = "(.*)"'
    )
    return [
        (name, path.relative_to(ROOT), " ".join(comment.replace("///", "").split()))
        for path in ROOT.glob("Sources/SimNet/**/*.swift")
        for comment, name in re.findall(pattern, path.read_text(), re.MULTILINE)
    ]


def checkers() -> str:
    rows = [[f"[{name}](../../{path})", text] for name, path, text in checker_comments()]
    guide = "The simulator also reports [other failures](Simulator.md#other-failures)"
    return f"{guide}.\n\n" + table(["Checker", "Property"], sorted(rows))


def subjects() -> str:
    source = "Sources/SimNet/Cluster/Seeds/Subjects.swift"
    pattern = (
        r'Subject\(\s*"(.*?)",\s*"(.*?)",\s*weight: (\d+), mixes: ([^"]*?),\s*'
        r'(?:partners:\s*".*?",\s*)?reaches:\s*"(.*?)"'
    )
    general = ["swarm", "calm", "network", "disk", "crash", "bytes", "members"]
    text = (
        "Each [seed](../internals/Simulation.md#what-a-seed-does) has a subject from each table. "
    )
    text += f"[The source](../../{source}) has the options that they draw.\n"
    halves = [(ROOT / source.replace(".", f"{end}.")).read_text() for end in ("", "+Faults")]
    for title, half in zip(["Clients", "Faults"], halves, strict=True):
        rows = []
        for found in find_all(pattern, half):
            name, summary, weight, mixes, facts = found.groups("")
            names = general * ("generalMixes" in mixes) + re.findall(r"\.(\w+)", mixes)
            reached = ", ".join(f"`{fact}`" for fact in facts.split())
            rows.append([f"`{name}`", summary, weight, ", ".join(names), reached])
        if len(rows) != half.count("Subject("):
            sys.exit(f"{source}: a row has an unexpected form")
        text += f"\n## {title}\n\n"
        text += table(["Subject", "What happens", "Weight", "Mixes", "Must reach"], rows)
    return text


def promises() -> str:
    """The sentences that parley-sim prints for a failure, as Swift."""
    guide = (ROOT / "docs/reference/Simulator.md").read_text()
    section = guide.split("| Name | Promise |\n")[1].split("\n\n")[0]
    sentences = {row[1]: row[2] for row in find_all(r"^\| `(.*?)` \| (.*) \|$", section)}
    sentences |= {name: text for name, _, text in checker_comments()}
    lines = "".join(f"        {name}: {text}\n" for name, text in sorted(sentences.items()))
    return (
        "// Generated by `make format` from the checkers' documentation comments, and from the\n"
        "// table in docs/reference/Simulator.md. Do not edit.\n"
        f'extension Promises {{\n    static let table = #"""\n{lines}        """#\n}}\n'
    )


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["check"]) or not Path(sys.argv[1]).is_dir():
        sys.exit(__doc__)
    programs = Path(sys.argv[1]).resolve()
    api = fetch(programs, "/openapi.yaml")
    pages = [
        ("Routes", "`clients/openapi.yaml`", routes(yaml.safe_load(api))),
        ("Settings", "the help of `parley-node`", settings(programs)),
        ("Commands", "the programs' help", commands(programs)),
        ("Metrics", "a node's `/metrics`", metrics(programs)),
        ("Limits", "`Limit.swift`", limits(programs)),
        ("Modules", "`Package.swift`", modules()),
        ("Subjects", "`Subjects.swift`", subjects()),
        ("Checkers", "their documentation comments", checkers()),
    ]
    files = {"clients/openapi.yaml": api, PROMISES: promises()}
    for title, source, body in pages:
        text = f"# {title}\n\nGenerated by `make format` from {source}. Do not edit.\n\n{body}"
        files[f"docs/reference/{title}.md"] = text
    stale = []
    for name, text in files.items():
        path = ROOT / name
        if not sys.argv[2:]:
            path.write_text(text)
        elif not path.exists() or path.read_text() != text:
            stale.append(name)
    if stale:
        sys.exit(f"out of date: {', '.join(stale)}; run make format")


if __name__ == "__main__":
    main()
