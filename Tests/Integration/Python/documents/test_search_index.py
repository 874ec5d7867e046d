"""The search index of examples/team-chat equals the rooms' histories, whichever process dies.

`make trial PART=index` runs this with 5,000 rooms.
"""

import ast
import asyncio
import contextlib
import os
import random
import sqlite3
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, Self

import pytest

from cluster import PROGRAMS, ROOT, Cluster, until
from parley import AsyncParley, Message

pytestmark = pytest.mark.long

EXAMPLE = ROOT / "examples/team-chat"
ROOMS = int(os.environ.get("TRIAL_ROOMS") or 50)
USERS = [f"user{number}" for number in range(max(2, ROOMS // 100))]
#: The source's `limit` while it must skip events.
SMALL_LIMIT = ROOMS // 10
EVENTS, REMINDERS = "/queue/team%2Fevents", "/queue/team%2Freminders"
SOURCE = f"{EVENTS}/sources/rooms"


def example_environment(cluster: Cluster) -> dict[str, str]:
    command = [str(PROGRAMS / "parley"), "access", "key", "team-chat"]
    return cluster.environment | {
        "TEAM_CHAT_KEY": subprocess.check_output(command, env=cluster.settings, text=True),
        "TEAM_CHAT_INDEX": str(cluster.directory / "index.db"),
        "TEAM_CHAT_REMIND_AFTER": "1",
        "PYTHONPATH": str(ROOT / "clients/python"),
    }


def unfinished(cluster: Cluster, queue: str) -> int:
    stats = cluster.call("GET", f"{queue}/stats")
    assert not stats["dead_letters"], cluster.call("GET", f"{queue}/messages?state=dead")
    return int(stats["depth"] + stats["delayed"] + stats["in_flight"])


class Worker:
    """The example's worker, which is killed at the end of a `with` block."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._environment = cluster, example_environment(cluster)

    def __enter__(self) -> Self:
        command = [sys.executable, str(EXAMPLE / "worker.py")]
        self.process = subprocess.Popen(command, env=self._environment, stdout=subprocess.DEVNULL)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def backlog(self) -> int:
        """The events and gaps that are not in the index yet."""
        assert self.process.poll() is None, "the worker has exited"
        # A gap becomes a job, so this order cannot miss one.
        return int(self._cluster.call("GET", SOURCE)["gaps"]) + unfinished(self._cluster, EVENTS)

    def wait_until_idle(self) -> None:
        # Events cause reminders, which are messages and so cause events again.
        until(lambda: not self.backlog(), "the events", 300)
        until(lambda: not unfinished(self._cluster, REMINDERS), "the reminders", 300)
        until(lambda: not self.backlog(), "the events of the reminders", 300)


class Team:
    """Changes the rooms, and reads their histories."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self._cluster, self._random = cluster, random.Random(seed)
        #: The last sequence number of each room that exists.
        self._last: dict[str, int] = {}
        self._deleted: set[tuple[str, int]] = set()
        self._reminder_rooms: list[str] = []
        self.changes: Counter[str] = Counter()

    def create(self) -> None:
        async def open_reminders(parley: AsyncParley, user: str) -> None:
            name = f"team/reminders/{user}"
            room = await parley.chat.create_room(name, private=True, users=[user])
            self._reminder_rooms.append(room.id)

        async def create(parley: AsyncParley, number: int) -> None:
            users = None if number % 10 else ["test", self._random.choice(USERS)]
            name = f"team/{'private' if users else 'public'}/{number}"
            room = await parley.chat.create_room(name, private=bool(users), users=users)
            for _ in range(1 + number % 2):
                await self._publish(parley, room.id)

        self._for_each(USERS, open_reminders)
        self._for_each(range(ROOMS), create)

    def change(self) -> None:
        """Makes one or two changes in each room."""

        async def change(parley: AsyncParley, item: tuple[int, str]) -> None:
            position, room = item
            for _ in range(self._random.randint(1, 2)):
                sequence = self._random.randint(1, self._last[room])
                kind = self._random.choice(["message", "edit", "deletion"])
                if kind == "message" or (room, sequence) in self._deleted:
                    await self._publish(parley, room)
                    continue
                self.changes[f"{kind}s"] += 1
                if kind == "edit":
                    await parley.chat.edit(room, sequence, self._text())
                else:
                    await parley.chat.delete(room, sequence)
                    self._deleted.add((room, sequence))
            if position % 15 == 0:
                await parley.chat.delete_room(room)
                del self._last[room]
                self.changes["deleted rooms"] += 1

        self._for_each(list(enumerate(self._last)), change)

    def histories(self) -> list[tuple[str, int, str]]:
        found: list[tuple[str, Message]] = []

        async def read(parley: AsyncParley, room: str) -> None:
            page = await parley.chat.history(room, after=0, limit=200)
            assert not page.has_more
            found.extend((room, each) for each in page.messages if not each.deleted)

        self._for_each([*self._last, *self._reminder_rooms], read)
        self.changes["reminders"] = sum(room in self._reminder_rooms for room, _ in found)
        return sorted((room, message.sequence, message.content) for room, message in found)

    async def _publish(self, parley: AsyncParley, room: str) -> None:
        self._last[room] = await parley.chat.publish(room, "test", self._text())
        self.changes["messages"] += 1

    def _text(self) -> str:
        return f"tea {self._random.getrandbits(64):x}"

    def _for_each(
        self, items: Iterable[Any], action: Callable[[AsyncParley, Any], Awaitable[None]]
    ) -> None:
        remaining, cluster = iter(items), self._cluster

        async def take(parley: AsyncParley) -> None:
            for item in remaining:
                await action(parley, item)

        async def run() -> None:
            async with AsyncParley(cluster.nodes, token=cluster.access, timeout=120) as parley:
                await asyncio.gather(*(take(parley) for _ in range(32)))

        asyncio.run(run())


def kill_until_done(cluster: Cluster, worker: Worker, load: Future[None]) -> tuple[int, int]:
    """Kills the worker and the leader at least once. Returns how often, and the jobs cut short."""

    def completed() -> int:
        return int(cluster.call("GET", f"{EVENTS}/stats")["completed_total"])

    def let_it_work() -> None:
        """Killing an idle worker would show nothing, and a small trial is soon over."""
        before = completed()
        until(lambda: completed() != before or (not worker.backlog() and load.done()), "progress")
        time.sleep(random.uniform(0, ROOMS / 1_250))

    kills = interrupted = 0
    while not kills or not load.done() or worker.backlog() > max(50, SMALL_LIMIT):
        let_it_work()
        worker.__exit__()
        interrupted += cluster.call("GET", f"{EVENTS}/stats")["in_flight"]
        worker.__enter__()
        let_it_work()
        cluster.kill(leader := cluster.leader())
        cluster.leader()
        cluster.start(leader)
        kills += 1
    load.result()
    return kills, interrupted


def test_the_index_equals_the_histories(closed_cluster: Cluster) -> None:
    cluster, seed = closed_cluster, int(os.environ.get("SEED", 1))
    team, events = Team(cluster, seed), ["message", "edited", "deleted", "room_deleted"]
    # Each killed worker would otherwise double the pauses of its jobs.
    source = {"rooms": "team/", "events": events, "attempts": 100, "backoff": 0}
    cluster.call("PUT", SOURCE, source)
    faults = []
    with Worker(cluster) as worker, ThreadPoolExecutor(1) as pool:
        for load in [team.create, team.change]:
            faults.append(kill_until_done(cluster, worker, pool.submit(load)))
        # A pause makes sure that the queue reaches the limit, however fast the worker is.
        cluster.call("PUT", f"{EVENTS}/settings", {"paused": True})
        assert cluster.call("PUT", SOURCE, source | {"limit": SMALL_LIMIT})["skipped"] == 0
        changing = pool.submit(team.change)
        until(lambda: cluster.call("GET", SOURCE)["gaps"] > SMALL_LIMIT, "gaps")
        cluster.call("PUT", f"{EVENTS}/settings", {"paused": False})
        faults.append(kill_until_done(cluster, worker, changing))
        worker.wait_until_idle()
        worker.process.terminate()
        assert worker.process.wait(60) == 0

    expected, totals = team.histories(), cluster.call("GET", SOURCE)
    kills, interrupted = map(sum, zip(*faults, strict=True))
    print(
        f"\nseed {seed}, {ROOMS} rooms: {dict(team.changes)}\n{totals['jobs']} jobs,"
        f" {totals['skipped']} skipped events; {kills} killed leaders, and as many killed workers"
        f" with {interrupted} jobs in flight; {len(expected)} messages remain"
    )
    assert team.changes["reminders"] > 0
    with contextlib.closing(sqlite3.connect(cluster.directory / "index.db")) as db:
        assert sorted(db.execute("SELECT * FROM messages")) == expected
        matches = db.execute("SELECT * FROM messages WHERE content MATCH 'tea'")
        assert sorted(matches) == [row for row in expected if row[2].startswith("tea ")]


def test_the_reminder_and_the_index_take_under_30_lines() -> None:
    """Counts both handlers with their comments, and the table's definition."""
    source = Path(EXAMPLE, "worker.py").read_text()
    parts = [ast.get_source_segment(source, node) or "" for node in ast.parse(source).body]
    starts = ("SCHEMA = ", "async def index(", "async def remind(")
    counts = [len(part.splitlines()) for part in parts if part.startswith(starts)]
    assert len(counts) == len(starts) and sum(counts) < 30
