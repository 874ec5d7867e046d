"""What `parley` stores and shows about failures, keys, sources, schedules and time zones."""

import json
import shutil
from datetime import datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import quote

import pytest
from test_command import parley, running

from cluster import Cluster, until

ZONES = Path("/usr/share/zoneinfo")


def test_a_dead_letter_shows_its_workers_and_its_last_trace(cluster: Cluster, name: str) -> None:
    def queue(action: str, *words: str, given: str = "") -> str:
        return parley(cluster.nodes, "queue", action, name, *words, given=given)

    id = queue("send", "{}", "--attempts", "2", "--backoff", "0")
    for number, trace in enumerate(["earlier", "top\n" + "漢" * 9_000 + "\nbottom\r\n"]):
        receipt = queue("receive", "--visibility", "10m").split()[0] + "\r"
        queue("nack", receipt, "--worker", f"web:{number}", "--trace", "-", given=trace)
    shown = queue("job", id + "\r")
    assert all(part in shown for part in ["dead", "on web:0", "on web:1", "top", "[...]", "bottom"])
    assert "earlier" not in shown
    assert "\ufffd" not in shown


def test_a_job_is_replaced_found_and_canceled_by_its_key(cluster: Cluster, name: str) -> None:
    key = "ticket/7 & more?"

    def queue(action: str, *words: str, code: int = 0) -> str:
        return parley(cluster.nodes, "queue", action, name, *words, "--key", key, code=code)

    first = queue("send", "{}", "--delay", "400d")
    with running(cluster.nodes, "queue", "send", name, "{}", "--key", key) as duplicate:
        output, errors = duplicate.communicate()
    assert (duplicate.returncode, output.strip(), "has this key" in errors) == (0, first, True)
    at = datetime.now(timezone(timedelta(hours=2))).replace(microsecond=0) + timedelta(days=400)
    second = queue("send", '{"n": 2}', "--replace", "--at", at.isoformat())
    job = dict(line.split(None, 1) for line in queue("job").splitlines())
    assert (job["id"], job["key"], datetime.fromisoformat(job["at"])) == (second, key, at)
    assert first != second
    assert key in parley(cluster.nodes, "queue", "jobs", name, "--state", "delayed")
    with running(cluster.nodes, "queue", "job", name, "--key", key, "--wait", "100ms") as waiter:
        assert ("delayed" in waiter.communicate()[0], waiter.returncode) == (True, 1)
    queue("cancel", second, code=2)
    queue("cancel")
    assert "no unfinished job" in queue("job", "--wait", "1s", code=1)
    parley(cluster.nodes, "queue", "cancel", name, "--key", "..", code=2)


def test_a_source_shows_what_it_has_skipped_and_why(closed_cluster: Cluster) -> None:
    cluster = closed_cluster

    def source(action: str, *words: str, code: int = 0, token: str = cluster.access) -> str:
        return parley(cluster.nodes, "source", action, "q", *words, code=code, PARLEY_ACCESS=token)

    def rows() -> list[list[str]]:
        return [line.split() for line in source("list").splitlines()[1:]]

    source("set", "a/b", code=2)
    source("set", "a/b", "--rooms", "t/", "--group", "g", code=2)
    assert "room_created" in source("set", "a/b", "--rooms", "t/", "--events", "gap", code=1)
    options = ["--events", "room_created,edited", "--limit", "1", "--attempts", "2"]
    bob = cluster.token("--user", "bob", "--write", "*")
    source("set", "a/b", "--rooms", "t/", *options, token=bob)
    assert rows() == [["a/b", "t/*", "0", "0", "0", "active", "edited,room_created"]]
    for room in ["t/1", "t/2", "t/3", "other"]:
        cluster.call("POST", "/rooms", {"room_name": room, "creator_id": "test"})
    assert rows()[0][2:6] == ["1", "2", "2", "behind"]
    shown = dict(line.split() for line in source("get", "a/b").splitlines())
    assert (shown["attempts"], shown["skipped"], shown["gaps"]) == ("2", "2", "2")
    cluster.call("POST", f"/access/revoked/{quote(shown['creator'], '')}")
    until(lambda: rows()[0][5] == "suspended", "the suspension")
    source("set", "all", "--rooms", "")
    source("delete", "a/b")
    assert [row[:2] for row in rows()] == [["all", "*"]]


def test_a_schedule_takes_text_from_files(cluster: Cluster, name: str) -> None:
    def define(*words: str) -> str:
        words += ("--cron", " 0 12 L 2 *\r\n", "--timezone", "Asia/Tokyo\n")
        words += ("--start-at", "2104-01-01T00:00:00+09:00\n")
        data = '\ufeff{\r\n "n": 1}\r\n'
        return parley(cluster.nodes, "schedule", "set", name, "s", "-", *words, given=data)

    assert define("--pause") == ""
    assert define() == ""
    assert define("--resume").startswith("2104-02-29T03:00")
    stored = json.loads(parley(cluster.nodes, "schedule", "get", name, "s", "--json"))
    assert stored["data"] == {"n": 1}


@pytest.mark.long
def test_doctor_notices_differing_and_missing_zones(own_cluster: Cluster, tmp_path: Path) -> None:
    for zone, source in [("Etc/UTC", "Etc/UTC"), ("America/Lima", "Asia/Tokyo")]:
        (tmp_path / "2" / zone).parent.mkdir(parents=True)
        shutil.copy(ZONES / source, tmp_path / "2" / zone)
    for node in (2, 3):
        own_cluster.kill(node)
        own_cluster.settings["TZDIR"] = str(tmp_path / str(node))
        own_cluster.start(node)

    def define(node: int, zone: str, code: int = 0) -> str:
        words = ["schedule", "set", "q", zone, "{}", "--cron", "@yearly", "--timezone", zone]
        return parley(own_cluster.url(node), *words, code=code)

    def zone_count(node: int) -> int:
        return len(own_cluster.request("GET", "/cluster", node=node)[1]["time_zones"])

    assert "no time zone database" in define(3, "Asia/Seoul", code=1)
    assert "no zone Asia/Seoul" in define(2, "Asia/Seoul", code=1)
    assert "sign" in define(1, "UTC+2", code=1)
    define(1, "America/Lima")
    define(1, "Asia/Seoul")
    until(lambda: zone_count(1) == zone_count(2) == 2, "the nodes to read their files")
    with running(own_cluster.nodes, "doctor") as doctor:
        findings = doctor.communicate()[0]
    assert "node1 and node2 have different rules for the time zone America/Lima" in findings
    assert "node2 has no valid file for the time zone Asia/Seoul" in findings
    assert "node3 has no time zone database" in findings
