"""Checks a trial's groups, cancellations, results and schedule."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise

from verdict import Event


@dataclass
class JobState:
    #: The jobs in all states. Done jobs are kept, with their own ID as the result.
    jobs: list[Event]
    #: The IDs that handlers wrote in one batch with their acknowledgment, in the order of the log.
    commits: list[str]
    #: The schedule of one job per second, read before `jobs`.
    schedule: Event
    #: When other writes that succeeded began and ended, by the clock of the schedule.
    writes: list[tuple[float, float]]


def find_job_violations(events: list[Event], state: JobState) -> list[str]:
    return [*_outcomes(events, state), *_leases(events), *_order(state), *_schedule(state)]


def _canceling(events: list[Event]) -> set[str]:
    """The jobs that may have been canceled."""
    return {each["canceling"] for each in events if "canceling" in each}


def _outcomes(events: list[Event], state: JobState) -> Iterator[str]:
    commits, existing = Counter(state.commits), {job["id"] for job in state.jobs}
    explained = existing | _canceling(events)
    for job in state.jobs:
        id, is_done = job["id"], job["state"] == "done"
        if commits[id] != is_done:
            yield f"job {id} is {job['state']} and has {commits[id]} commits"
        if is_done and job["result"] != id:
            yield f"the result of job {id} is {job['result']}"
    for each in events:
        if (id := each.get("ordered")) and id not in explained:
            yield f"job {id} is lost"
        if not (id := each.get("canceled")):
            continue
        if id in existing:
            yield f"job {id} still exists, although it was canceled"
        if not each["state"]:
            yield f"job {id} was unknown to the only call that canceled it"
        elif commits[id] != (each["state"] == "done"):
            yield f"job {id} was canceled as {each['state']} and has {commits[id]} commits"


def _leases(events: list[Event]) -> Iterator[str]:
    # The handler of a canceled job learns of that only after its group has been released.
    canceling = _canceling(events)
    held = [each for each in events if each.get("group") and each["held"] not in canceling]
    held.sort(key=lambda each: (each["group"], each["start"]))
    for one, other in pairwise(held):
        if one["group"] == other["group"] and other["start"] < one["end"]:
            yield f"jobs {one['held']} and {other['held']} of a group had leases at the same time"


def _order(state: JobState) -> Iterator[str]:
    # IDs increase in the order of sending.
    groups = {job["id"]: job["group"] for job in state.jobs}
    latest: dict[str, int] = defaultdict(int)
    for id in state.commits:
        if group := groups.get(id):
            if int(id) < latest[group]:
                yield f"job {id} committed after job {latest[group]} of its group"
            latest[group] = max(latest[group], int(id))
    for job in state.jobs:
        if job["group"] and job["state"] != "done" and int(job["id"]) < latest[job["group"]]:
            yield f"job {latest[job['group']]} overtook job {job['id']} of its group"


def _schedule(state: JobState) -> Iterator[str]:
    times = {
        int(job["id"]): datetime.fromisoformat(job["scheduled_at"]).timestamp()
        for job in state.jobs
        if job["scheduled_at"]
    }
    if not times:
        yield "the schedule sent no job"
        return
    first = min(times.values())
    seconds = {id: round(time - first) for id, time in times.items()}
    sent = Counter(seconds.values())
    yield from (f"second {second} has two jobs" for second, count in sent.items() if count > 1)

    # The schedule's counters do not include the jobs that it sent after it was read.
    counted = [second for id, second in seconds.items() if id <= int(state.schedule["last_job"])]
    if len(counted) != state.schedule["runs"]:
        yield f"the schedule sent {len(counted)} jobs, and counts {state.schedule['runs']} runs"
    if (gaps := max(counted) + 1 - len(set(counted))) > state.schedule["skipped"]:
        yield f"the schedule has {gaps} gaps, and counts {state.schedule['skipped']} as skipped"

    # Only an outage explains a gap. A write counts if it lies well within one second.
    available = {
        int(start - first)
        for start, end in state.writes
        if start > first and (start - first) % 1 >= 0.2 and int(start - first) == int(end - first)
    }
    for second in sorted(available - sent.keys()):
        if {second - 1, second + 1} <= available:
            yield f"second {second} has no job, although the cluster accepted writes"
