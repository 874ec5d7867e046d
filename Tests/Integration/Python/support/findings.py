"""Follows a node's findings to the doctor, to the metrics and to the shipped alerts."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterable
from typing import Any

from cluster import PROGRAMS, ROOT, Cluster, until

RULES = ROOT / "deployment/monitoring/alerts.yml"
GENERAL_ALERTS = "Parley(Critical|Warning)"
MINUTE = 60

#: The metrics of each node as text, or None if it did not answer.
Scrape = dict[int, str | None]
#: Each scrape with the number of seconds for which it lasts.
History = list[tuple[int, Scrape]]

#: By severity: how long a finding may last before its alert fires, and that alert's name and label.
_ALERTS: dict[str, tuple[int, list[tuple[str, str]]]] = {
    "critical": (2 * MINUTE, [("ParleyCritical", "page")]),
    "warning": (15 * MINUTE, [("ParleyWarning", "ticket")]),
    "notice": (30 * MINUTE, []),
}
_direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def names() -> list[str]:
    """The raw values of `Finding.Name`."""
    source = (ROOT / "Sources/Protocols/Node/Assembly/Health/Finding.swift").read_text()
    cases = source.split("enum Name:")[1].split("}")[0]
    found = re.findall(r'^ *case (\w+)(?: = "(\w+)")?$', cases, re.MULTILINE)
    assert len(found) == len(re.findall(r"^ *case ", cases, re.MULTILINE)) > 0
    return [raw or case for case, raw in found]


def doctor(nodes: Cluster) -> list[Any]:
    """The lines of the doctor that show findings."""
    command = [str(PROGRAMS / "parley"), "doctor", "--json"]
    result = subprocess.run(command, env=nodes.environment, capture_output=True, text=True)
    assert result.returncode in (0, 1), result
    return [line for line in json.loads(result.stdout) if "finding" in line]


def scrape(nodes: Cluster, members: Iterable[int]) -> Scrape:
    headers = {"Accept": "text/plain"}
    headers |= {"Authorization": f"Bearer {nodes.access}"} if nodes.access else {}

    def metrics(node: int) -> str | None:
        request = urllib.request.Request(f"{nodes.url(node)}/metrics", headers=headers)
        try:
            with _direct.open(request, timeout=10) as response:
                return str(response.read().decode())
        except OSError:
            return None

    return {node: metrics(node) for node in members}


def promtool(*arguments: object) -> None:
    """Fails unless the program succeeds."""
    program = shutil.which("promtool", path=f"{os.environ['PATH']}:{ROOT / '.tools/bin'}")
    assert program, "promtool is missing: make test-all unpacks it from Debian's prometheus"
    result = subprocess.run([program, *map(str, arguments)], capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr


def _series(history: History, step: int) -> list[dict[str, str]]:
    """The input of promtool, for the metrics that the rules use."""
    used = set(re.findall(r"\bparley_\w+", RULES.read_text()))
    samples: list[dict[str, str]] = []
    for _, each in history:
        samples.append({})
        for node, text in each.items():
            target = f'job="parley",instance="node{node}"'
            samples[-1][f"up{{{target}}}"] = "0" if text is None else "1"
            for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", text or "", re.M):
                if name in used:
                    samples[-1][f"{name}{{{target},{labels}}}"] = value

    def values(series: str) -> Iterable[str]:
        for (seconds, _), sample in zip(history, samples, strict=True):
            # Prometheus marks a series as stale once a scrape lacks it.
            yield from [sample.get(series, "stale")] * (seconds // step)

    return [{"series": each, "values": " ".join(values(each))} for each in set().union(*samples)]


def assert_alerts(history: History, expected: list[tuple[str, str]], **labels: str) -> None:
    """Exactly these alerts, each with its severity, fire at some time.

    Only those count whose labels match the regular expressions in `labels`.
    """
    step = 15 if all(seconds % 15 == 0 for seconds, _ in history) else 1
    end = sum(seconds for seconds, _ in history) - step
    selector = "".join(f',{label}=~"{pattern}"' for label, pattern in labels.items())
    fired = f'last_over_time(ALERTS{{alertstate="firing"{selector}}}[{end}s])'
    # Without an expected alert, the failure may as well name the finding.
    grouping = "alertname, severity" + ("" if expected else ", name, subject, instance")
    query = {
        "expr": f"group by ({grouping}) ({fired})",
        "eval_time": f"{end}s",
        "exp_samples": [
            {"labels": f'{{alertname="{name}",severity="{severity}"}}', "value": 1}
            for name, severity in expected
        ],
    }
    test = {"interval": f"{step}s", "input_series": _series(history, step)}
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        tests = [test | {"promql_expr_test": [query]}]
        json.dump({"rule_files": [str(RULES)], "evaluation_interval": "15s", "tests": tests}, file)
        file.flush()
        promtool("test", "rules", file.name)


def assert_finding(nodes: Cluster, name: str, severity: str, node: int = 1) -> str:
    """Waits for the finding in the node's metrics and in the doctor, and checks the alert that it
    raises if it lasts. Returns the doctor's words.

    test_findings.py looks for a call with each name, so write the name as a literal.
    """

    def in_metrics() -> Scrape | None:
        found = scrape(nodes, [node])
        sample = f'\nparley_finding{{name="{name}",severity="{severity}",'
        return found if sample in (found[node] or "") else None

    def in_doctor() -> list[Any]:
        return [line for line in doctor(nodes) if line["finding"] == name]

    found = until(in_metrics, f"{name} ({severity}) in the metrics of node{node}")
    lines = until(in_doctor, f"{name} in the doctor's report")
    assert all(line["level"] != "ok" and line["cure"] for line in lines), lines
    assert severity != "critical" or any(line["level"] == "bad" for line in lines), lines
    seconds, alerts = _ALERTS[severity]
    assert_alerts([(seconds, found)], alerts, alertname=GENERAL_ALERTS, name=name)
    return "\n".join(f"{line['what']}: {line['cure']}" for line in lines)
