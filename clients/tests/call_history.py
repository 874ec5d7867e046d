"""Turns the calls of the libraries into a history, and has `parley-bench history` judge it.

Any answer except `OutcomeUnknown` ends a call, so none of its attempts may take effect later.
`Locked` is not judged while another call is acquiring the lock, because the holder may be a grant
that has not reached its client. A hold of more than half of its lease may count as expired.
"""

import json
import math
import os
import subprocess
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import PROGRAMS

#: It may come from another build than the nodes.
BENCH = os.environ.get("BENCH") or PROGRAMS / "parley-bench"
#: The default lease of a lock, in microseconds.
LEASE = 30_000_000

#: The errors that say something about the state of a key. The model must agree with them.
REFUSALS = {
    ("value.set", "Conflict"),
    ("register.set", "Conflict"),
    ("lock.acquire", "Locked"),
    ("lock.commit", "LeaseLost"),
    ("lock.release", "LeaseLost"),
}

Line = dict[str, Any]


@dataclass
class Call:
    client: str
    #: Such as `value.set`.
    do: str
    key: str
    #: `value`, `if_version`, `wait`, `fence`, and the `register` to which a commit writes.
    arguments: dict[str, Any]
    #: In microseconds.
    invoked: int
    returned: int
    result: dict[str, int] | None = None
    #: The name of a library's error.
    error: str | None = None

    @property
    def outcome(self) -> str:
        """Only `OutcomeUnknown` leaves a call open."""
        if self.error is None:
            return "ok"
        if (self.do, self.error) in REFUSALS:
            return "refused"
        return "unknown" if self.error == "OutcomeUnknown" else "failed"


def judge(calls: list[Call], file: Path) -> tuple[bool, str]:
    """Writes the history to `file`. Returns whether it is linearizable, and the report."""
    lines = sorted(_history(calls), key=lambda line: line["invoked"])
    file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    done = subprocess.run([BENCH, "history", file], capture_output=True, text=True, timeout=900)
    assert done.returncode in (0, 1) and not done.stderr, done.stderr
    return done.returncode == 0, done.stdout


def _history(calls: list[Call]) -> list[Line]:
    lines: list[Line] = []
    locks = defaultdict[str, list[Line]](list)
    for call in calls:
        kind, action = call.do.split(".")
        line: Line = {"client": call.client, "object": kind, "key": call.key, "call": action}
        line |= call.arguments | {"invoked": call.invoked, "returned": call.returned}
        line |= {"outcome": call.outcome, "result": call.result, "error": call.error}
        if action == "commit":
            # It checks the lock and writes a register, so it is part of the history of both.
            outcome = "failed" if call.outcome == "refused" else call.outcome
            write = {"object": "register", "key": line.pop("register"), "call": "set"}
            lines.append(line | write | {"outcome": outcome})
            line |= {"value": None, "result": None}
        lines.append(line)
        if kind == "lock":
            locks[call.key].append(line)
    for each in locks.values():
        _allow_expiry(each)
        _allow_unseen_holders(each)
    return lines


def _allow_expiry(lines: list[Line]) -> None:
    """Opens the release of a hold that has lasted for more than half of its lease.

    The lease may have expired, and a library returns from a release that no node has answered
    before the lease ends.
    """
    grants = [line for line in lines if line["call"] == "acquire" and line["outcome"] == "ok"]
    began = {line["result"]["fence"]: line["invoked"] for line in grants}
    for line in lines:
        if line["call"] == "release" and line["returned"] > (
            due := began[line["fence"]] + LEASE // 2
        ):
            line |= {"invoked": min(line["invoked"], due), "outcome": "unknown"}


def _allow_unseen_holders(lines: list[Line]) -> None:
    """Excuses `Locked` while another acquisition is in progress, or a release is left open.

    A grant whose response is lost holds the lock until its call finds it or gives it back.
    """
    acquisitions = [line for line in lines if line["call"] == "acquire"]
    unknown = [line for line in lines if line["outcome"] == "unknown" and line["call"] != "commit"]
    spans = [(line, line["returned"]) for line in acquisitions]
    spans += [(line, math.inf) for line in unknown]
    for line in acquisitions:
        is_excused = line["outcome"] == "refused" and any(
            other is not line and other["invoked"] <= line["returned"] and line["invoked"] <= end
            for other, end in spans
        )
        # Nobody can use or release what an acquisition with an unknown outcome was granted.
        if is_excused or line["outcome"] == "unknown":
            line["outcome"] = "failed"
