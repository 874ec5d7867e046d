"""No acknowledged operation is lost or takes effect twice, whichever process dies.

`make trial` runs this for ten minutes.
"""

import os
from collections import Counter

import pytest

from cluster import ROOT, Cluster
from faults import Trial
from installing import Installations
from job_verdict import find_job_violations
from verdict import find_violations

pytestmark = pytest.mark.long

PROGRAMS = {
    "blocking": ("python", "blocking.py"),
    "asyncio": ("python", "concurrent_tasks.py"),
    "javascript": ("javascript", "trial.mjs"),
    "swift": ("swift", "main.swift"),
}


def test_trial(closed_cluster: Cluster, installations: Installations) -> None:
    programs = {
        kind: installations.program(
            language, "archive", (ROOT / "clients/tests/trial" / file).read_text()
        )
        for kind, (language, file) in PROGRAMS.items()
    }
    seed = int(os.environ.get("SEED", 1))
    print(f"\nseed {seed}; the logs are in {closed_cluster.directory}")
    trial = Trial(closed_cluster, programs, seed)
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
