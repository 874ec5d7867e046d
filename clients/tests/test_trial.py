"""The libraries keep their promises, whichever process or connection fails.

`make trial` runs each test for ten minutes. CLIENTS names a directory with other libraries.
"""

import asyncio
import os
from collections import Counter
from pathlib import Path

import pytest

from call_history import judge
from cluster import ROOT, Cluster
from faults import Trial
from history_trial import HistoryTrial, LinkedCluster
from installing import Installations, Program
from job_verdict import find_job_violations
from verdict import find_violations

pytestmark = pytest.mark.long

PROGRAMS = {
    "blocking": ("python", "blocking.py"),
    "asyncio": ("python", "concurrent_tasks.py"),
    "javascript": ("javascript", "trial.mjs"),
    "swift": ("swift", "main.swift"),
}
HISTORY_PROGRAMS = {
    "blocking": ("python", "blocking_calls.py"),
    "asyncio": ("python", "async_calls.py"),
    "javascript": ("javascript", "calls.mjs"),
    "swift": ("swift", "calls.swift"),
}
SEED = int(os.environ.get("SEED", 1))


def install(installations: Installations, files: dict[str, tuple[str, str]]) -> dict[str, Program]:
    origin = Path(clients) if (clients := os.environ.get("CLIENTS")) else "archive"
    return {
        kind: installations.program(
            language, origin, (ROOT / "clients/tests/trial" / file).read_text()
        )
        for kind, (language, file) in files.items()
    }


def test_the_history_of_calls_is_linearizable(installations: Installations, tmp_path: Path) -> None:
    programs = install(installations, HISTORY_PROGRAMS)
    print(f"\nseed {SEED}; the logs and history.jsonl are in {tmp_path}")
    with LinkedCluster(tmp_path, ACCESS="closed") as cluster:
        trial = HistoryTrial(cluster, programs, SEED)
        asyncio.run(trial.run(float(os.environ.get("TRIAL_SECONDS", 0))))
    for library, counts in trial.counts.items():
        totals = Counter[str]()
        for name, count in counts.items():
            totals[name.partition(": ")[2]] += count
        print(f"{library}:", dict(sorted(totals.items())))

    is_linearizable, report = judge(trial.calls, tmp_path / "history.jsonl")
    print(report, end="")
    assert is_linearizable, "the history is rejected; the output has the calls that conflict"
    assert trial.surprises == []

    # The checker must notice if one write has taken effect although its call said it had not.
    # It can only do so if the value was read before another write replaced it.
    read = {it.result["value"] for it in trial.calls if it.do == "register.get" and it.result}
    writes = (it for it in trial.calls if it.do == "register.set" and not it.error)
    write = next(it for it in writes if it.arguments["value"] in read)
    write.error = "Unavailable"
    assert (
        f"register {write.key}: not linearizable" in judge(trial.calls, tmp_path / "false.jsonl")[1]
    )


def test_nothing_acknowledged_is_lost_or_repeated(
    closed_cluster: Cluster, installations: Installations
) -> None:
    programs = install(installations, PROGRAMS)
    print(f"\nseed {SEED}; the logs are in {closed_cluster.directory}")
    trial = Trial(closed_cluster, programs, SEED)
    trial.run(float(os.environ.get("TRIAL_SECONDS", 30)))

    events = trial.events()
    print("faults:", dict(trial.faults))
    for kind in programs:
        lines = [each for name in events if name.startswith(kind) for each in events[name]]
        counts = Counter(
            f"{each['failed']}:{each['error']}" if "failed" in each else word
            for each in lines
            for word in each.keys() & {"failed", *Trial.EVENTS}
        )
        print(f"{kind}:", dict(sorted(counts.items())))
    jobs = trial.job_state()
    print("schedule:", {name: jobs.schedule[name] for name in ["runs", "skipped"]})
    print("commits of groups and the schedule:", len(jobs.commits))
    every = [each for lines in events.values() for each in lines]
    assert find_violations(events, trial.final_state()) + find_job_violations(every, jobs) == []
