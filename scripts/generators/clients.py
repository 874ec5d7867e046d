#!/usr/bin/env python3
"""Generates files from clients/openapi.yaml and VERSION. With `check`, only compares them.

After a change of routes: curl localhost:8001/openapi.yaml >clients/openapi.yaml; make format
"""

import json
import re
import sys
from pathlib import Path
from typing import NamedTuple

import yaml

ROOT = Path(__file__).resolve().parents[2]
VERSION = (ROOT / "VERSION").read_text().strip()
NOTE = "Written by scripts/generators/clients.py from clients/openapi.yaml. Do not edit."
DESCRIPTION = yaml.safe_load((ROOT / "clients/openapi.yaml").read_text())

#: The libraries need a cluster of their own release.
CLUSTER_VERSION = DESCRIPTION["x-cluster-version"]

#: `repeat` is a keyword.
SWIFT_RULES = {"repeat": "unchanged", "key": "key", "attempt": "attempt", "never": "never"}


class Route(NamedTuple):
    """The strings are literals that are valid in all three languages."""

    id: str
    method: str
    path: str
    query: str
    headers: str
    retry: str
    is_shareable: bool


def routes() -> list[Route]:
    found = []
    for path, methods in DESCRIPTION["paths"].items():
        for method, call in methods.items():
            names = [(each["in"], each["name"]) for each in call.get("parameters", [])]
            query = [name for kind, name in names if kind == "query"]
            headers = [name for kind, name in names if kind == "header"]
            texts = (call["operationId"], method.upper(), path, query, headers)
            name, verb, route, in_query, in_headers = map(json.dumps, texts)
            retry, is_shareable = json.dumps(call["x-retry"]), call.get("x-shareable", False)
            found.append(Route(name, verb, route, in_query, in_headers, retry, is_shareable))
    return found


def statuses(indent: int) -> str:
    table = DESCRIPTION["x-error-statuses"]
    return "".join(f'{" " * indent}"{code}": {table[code]},\n' for code in sorted(table))


def python(table: list[Route]) -> str:
    rows = "".join(
        f"    {r.id}: Route(\n        {r.method}, {r.path},\n        {r.query},\n"
        f"        {r.headers}, {r.retry}, {r.is_shareable}),\n"
        for r in table
    )
    return f'''"""{NOTE}"""

from typing import Literal, NamedTuple

VERSION = "{VERSION}"

#: The cluster version that this library needs.
CLUSTER_VERSION = {CLUSTER_VERSION}


class Route(NamedTuple):
    method: str
    path: str
    query: list[str]
    headers: list[str]
    #: `x-retry` of the OpenAPI description.
    retry: Literal["repeat", "key", "attempt", "never"]
    is_shareable: bool


# ruff: noqa: E501
# fmt: off
ROUTES: dict[str, Route] = {{
{rows}}}

#: The status of each error code of WebSocket.
STATUSES: dict[str, int] = {{
{statuses(4)}}}
'''


def javascript(table: list[Route]) -> str:
    rows = "".join(
        f"  {r.id}: {{\n    method: {r.method}, path: {r.path},\n    query: {r.query},\n"
        f"    headers: {r.headers}, retry: {r.retry},"
        f" isShareable: {json.dumps(r.is_shareable)},\n  }},\n"
        for r in table
    )
    return f"""// {NOTE}

export const version = "{VERSION}";

/** The cluster version that this library needs. */
export const clusterVersion = {CLUSTER_VERSION};

/**
 * @typedef {{{{
 *   method: string, path: string, query: string[], headers: string[],
 *   retry: "repeat" | "key" | "attempt" | "never", isShareable: boolean
 * }}}} Route
 * @type {{Record<string, Route>}}
 */
export const routes = {{
{rows}}};

/** @type {{Record<string, number>}} The status of each error code of WebSocket. */
export const statuses = {{
{statuses(2)}}};
"""


def swift(table: list[Route]) -> str:
    rows = "".join(
        f"        {r.id}: Route(\n            method: {r.method}, path: {r.path},\n"
        f"            query: {r.query},\n"
        f"            headers: {r.headers}, retry: .{SWIFT_RULES[json.loads(r.retry)]},"
        f" isShareable: {json.dumps(r.is_shareable)}),\n"
        for r in table
    )
    return f"""// swift-format-ignore-file
// {NOTE}

struct Route: Sendable {{
    /// `x-retry` of the OpenAPI description.
    enum Retry: Sendable {{
        case unchanged
        case key
        case attempt
        case never
    }}

    let method: String
    let path: String
    let query: [String]
    let headers: [String]
    let retry: Retry
    let isShareable: Bool

    static let version = "{VERSION}"

    /// The cluster version that this library needs.
    static let clusterVersion = {CLUSTER_VERSION}

    static let all: [String: Route] = [
{rows}    ]
}}

/// The status of each error code of WebSocket.
let errorStatuses: [String: Int] = [
{statuses(4)}]
"""


def embedded() -> str:
    """The files that a node serves to browsers. #embed takes no pattern."""
    paths = sorted(
        path.relative_to(ROOT).as_posix()
        for folder in ("console", "javascript")
        for path in (ROOT / "clients" / folder).iterdir()
        if path.suffix in (".html", ".css", ".js", ".svg")
    )
    files = "".join(f'BEGIN("/{path}")\n#embed "../../../../{path}"\nEND\n' for path in paths)
    note = "Written by scripts/generators/clients.py from the files in clients/. Do not edit."
    return f"// {note}\n{files}"


def main() -> int:
    table = routes()
    package = (ROOT / "package.json").read_text()
    chart = (ROOT / "deployment/helm/Chart.yaml").read_text()
    files = {
        "clients/python/parley/_routes.py": python(table),
        "clients/javascript/routes.js": javascript(table),
        "clients/swift/Sources/ParleyClient/Routes.swift": swift(table),
        "Sources/LiveNet/C/CPage/files.h": embedded(),
        "package.json": re.sub(r'(?<="version": ")[^"]*', VERSION, package, count=1),
        "deployment/helm/Chart.yaml": re.sub(r"(?<=ersion: )\d.*", VERSION, chart),
    }
    code = 0
    for name, text in files.items():
        path = ROOT / name
        if path.exists() and path.read_text() == text:
            continue
        if sys.argv[1:] == ["check"]:
            print(f"{name} is out of date: make format", file=sys.stderr)
            code = 1
        else:
            path.write_text(text)
    return code


if __name__ == "__main__":
    sys.exit(main())
