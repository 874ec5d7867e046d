"""Results, errors, lookups, groups and schedules. Each test runs once for each library."""

import json
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster, Proxy, until
from driving import TIMEOUT, Driver, Start
from gateway import Gateway, Request

pytestmark = pytest.mark.long


@pytest.fixture
def client(start: Start, cluster: Cluster) -> Driver:
    return start(cluster.nodes)


def work(start: Start, nodes: str, queue: str, **options: float) -> Driver:
    worker = start(nodes)
    worker.begin("work", queue=queue, grace=0, **options)
    return worker


def ended(client: Driver, queue: str, id: str) -> dict[str, Any]:
    return dict(client.call("job", queue=queue, id=id, wait=TIMEOUT))


def test_a_job_is_refused_at_its_limit(client: Driver, name: str) -> None:
    client.call("send", queue=name, data={}, limit=2_000_000)
    assert client.failure("send", queue=name, data={}, limit=1)["status"] == 429


def test_a_handler_sees_the_trace_of_the_send(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    parent = f"00-{'ab' * 16}-{'cd' * 8}-01"
    client.call("send", queue=name, data={}, traceparent="malformed")
    client.call("send", queue=name, data={}, traceparent=parent)
    worker = work(start, cluster.nodes, name)
    assert "job" in worker.read()
    assert worker.read() == {"traceparent": parent}


# Keys


def test_a_key_names_a_job_until_it_has_ended(client: Driver, name: str) -> None:
    def send(**options: object) -> Any:
        return client.call("send_named", queue=name, data={}, key=key, **options)

    key, at = "ticket/7 &猫", int(datetime.now(UTC).timestamp()) + 400 * 86_400 + 0.5
    first, *outcome = send(delay=400 * 86_400, replace=False)
    assert (outcome, send()) == ([False, None], [first, True, None])
    second, *outcome = send(at=at, replace=True)
    assert outcome == [False, first]
    assert client.call("job_by_key", queue=name, key=key) == [second, key, at]
    assert client.call("cancel_by_key", queue=name, key=key) == "delayed"
    for command in ["job_by_key", "cancel_by_key"]:
        assert client.call(command, queue=name, key=key) is None
    assert client.failure("send_named", queue=name, data={}, replace=True)["status"] == 400


def test_a_handler_sees_its_key(start: Start, client: Driver, cluster: Cluster, name: str) -> None:
    client.call("send_named", queue=name, data={"kind": "message", "source": "mine"}, key="k")
    assert work(start, cluster.nodes, name).read() == {"key": "k", "messages": 0}


@pytest.mark.parametrize("command", ["send", "send_named", "cancel_by_key"])
def test_a_retry_does_not_affect_a_later_job_with_the_key(
    start: Start, cluster: Cluster, name: str, command: str
) -> None:
    def send_between_attempts(_: Request) -> None:
        if proxy.lost and not later:
            later.append(cluster.call("POST", f"/queue/{name}?key=k&replace=true", {})["id"])

    later: list[str] = []
    first = cluster.call("POST", f"/queue/{name}?key=k", {})["id"]
    with Proxy(cluster.url(1)) as proxy, Gateway(proxy.url) as gateway:
        gateway.intercept = send_between_attempts
        proxy.lose(b'"message ')
        options = {} if command == "cancel_by_key" else {"data": {}, "replace": True}
        result = start(gateway.url).call(command, queue=name, key="k", **options)
    assert [cluster.call("GET", f"/queue/{name}/keys/k")["id"]] == later
    assert command != "send_named" or result[1:] == [False, first]


# Handlers


def test_progress_and_a_result_can_be_looked_up(
    start: Start, client: Driver, cluster: Cluster, name: str, tmp_path: Path
) -> None:
    data = {"progress": {"files_done": 3}, "until": str(tmp_path / "end"), "result": {"a_b": "猫"}}
    id = client.call("send", queue=name, data=data, keep=600, group="ann", attempts=7)
    ready = {"state": "ready", "data": data, "has_started": False, "history": []}
    ready |= dict.fromkeys(["error", "progress", "result"])
    assert client.call("job", queue=name, id=id, wait=0.1) == ready
    job = work(start, cluster.nodes, name).read()
    assert job == {"job": data, "attempts": 7, "group": "ann", "schedule": None, "due": None}
    active = ready | {"state": "active", "has_started": True, "progress": data["progress"]}
    assert client.call("job", queue=name, id=id) == active
    (tmp_path / "end").touch()
    done = ended(client, name, id)
    assert (done["state"], done["result"]) == ("done", data["result"])
    assert client.call("job", queue=name, id="999999999") is None


def test_a_commit_carries_a_result(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    id = client.call("send", queue=name, data={"commit": name, "result": 0}, keep=600)
    work(start, cluster.nodes, name)
    assert (ended(client, name, id)["result"], client.call("get", key=name)) == (0, 1)


#: Those that a library refuses, and those that only a node does.
UNSTORABLE: list[dict[str, object]] = [
    {"nan": True},
    {"length": (1 << 20) - 1},
    {"result": 1, "nesting": 80},
]


def test_a_result_may_be_as_large_as_a_job(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    id = client.call("send", queue=name, data={"length": (1 << 20) - 2}, keep=600)
    work(start, cluster.nodes, name)
    assert len(ended(client, name, id)["result"]) == (1 << 20) - 2


def test_a_result_that_cannot_be_stored_makes_a_kept_job_a_dead_letter_at_once(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    commits = [each | {"commit": name} for each in UNSTORABLE]
    # This result is valid, but leaves no room for the rest of its batch.
    commits.append({"length": (1 << 20) - 2, "commit": name})
    ids = [client.call("send", queue=name, data=data, keep=600) for data in UNSTORABLE + commits]
    work(start, cluster.nodes, name)
    for job in [ended(client, name, id) for id in ids]:
        assert (job["state"], job["history"]) == ("dead", ["failed"]), job
        assert "result" in job["error"], job
    # Otherwise a retry of the dead letter would write a second time.
    assert client.call("get", key=name) is None


def test_a_job_without_keep_never_fails_for_its_result(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    for data in UNSTORABLE + [each | {"commit": name} for each in UNSTORABLE]:
        client.call("send", queue=name, data=data, attempts=1)
    worker = work(start, cluster.nodes, name)
    until(lambda: cluster.call("GET", f"/queue/{name}/stats")["completed_total"] == 6, "the jobs")
    assert client.call("get", key=name) == 3
    assert sum("result of a job is dropped" in line for line in worker.stderr.splitlines()) == 2


def test_a_wait_finds_the_result_of_a_job_that_has_already_ended(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    id = client.call("send", queue=name, data={"result": 350})
    work(start, cluster.nodes, name)
    until(lambda: cluster.call("GET", f"/queue/{name}/stats")["completed_total"], "the job")
    job = ended(client, name, id)
    assert (job["state"], job["result"]) == ("done", 350)


def test_the_cluster_pauses_a_failed_job_unless_its_backoff_is_0(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    """With the default pauses, 25 attempts take hours."""
    usual = client.call("send", queue=name, data={"error": "the database is away"})
    hasty = client.call("send", queue=name, data={"error": "the database is away"}, backoff=0)
    work(start, cluster.nodes, name)
    assert ended(client, name, hasty)["state"] == "dead"
    jobs = [cluster.call("GET", f"/queue/{name}/messages/{id}") for id in (usual, hasty)]
    assert (0 < jobs[0]["deliveries"] < 10, jobs[1]["deliveries"]) == (True, 25)


def test_an_error_is_stored_and_a_permanent_one_is_not_retried(
    start: Start, client: Driver, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    again = client.call("send", queue=name, data={"error": "猫" * 9000}, attempts=2, backoff=0.01)
    final = client.call("send", queue=name, data={"error": "no such file", "final": True})
    worker = work(start, gateway.url, name)
    job = ended(client, name, again)
    assert (job["state"], job["history"]) == ("dead", ["failed", "failed"])
    assert job["error"].strip("猫") in ("Exception: ", "Error: ", "PlannedFailure: ")
    job = ended(client, name, final)
    assert (job["error"], job["history"]) == ("PermanentError: no such file", ["failed"])
    [[host, trace]] = client.call("failures", queue=name, id=final)
    assert host.endswith(f":{worker.process.pid}") and "PermanentError" in trace
    # A delay would override the pause that the node computes.
    assert {each.query.get("delay") for each in gateway.seen("/nack")} == {None}


@pytest.mark.parametrize(("activity", "lease"), [("sleeping", 2), ("reporting", 3600)])
def test_a_canceled_job_stops_its_handler_and_releases_its_group(
    start: Start, client: Driver, cluster: Cluster, name: str, activity: str, lease: float
) -> None:
    id = client.call("send", queue=name, data={"until_lost": activity}, group="ann")
    client.call("send", queue=name, data={"n": 2}, group="ann")
    worker = work(start, cluster.nodes, name, lease=lease)
    assert "job" in worker.read()
    assert [client.call("cancel", queue=name, id=id) for _ in range(2)] == ["active", None]
    assert (worker.read(), worker.read()["job"]) == ({"lost": True}, {"n": 2})


def test_a_routine_renewal_does_not_shorten_a_lease(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    """The confirmation is the request that the timer repeats. Progress reports follow it."""
    work(start, gateway.url, name, lease=600)
    until(lambda: cluster.call("GET", f"/queue/{name}/stats")["waiting_consumers"], "the worker")
    id = cluster.call("POST", f"/queue/{name}", {"until_lost": "reporting"})["id"]
    until(lambda: any(b"progress" in each.body for each in gateway.seen("/extend")), "a report")
    receipt = json.loads(gateway.seen("/extend")[-1].body)["receipt"]
    cluster.call("POST", f"/queue/{name}/extend?visibility=86400", {"receipt": receipt})
    count = len(gateway.seen("/extend"))
    until(lambda: len(gateway.seen("/extend")) > count + 1, "another report")
    assert cluster.call("GET", f"/queue/{name}/messages/{id}")["due_in"] > 80_000
    assert {each.query.get("shorten") for each in gateway.seen("/extend")} == {"false"}


def test_a_time_limit_stops_its_handler_between_renewals(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    id = client.call("send", queue=name, data={"until_lost": "sleeping"}, time_limit=1, attempts=1)
    worker = work(start, cluster.nodes, name, lease=3600)
    assert ("job" in worker.read(), worker.read()) == (True, {"lost": True})
    assert "time limit exceeded" in ended(client, name, id)["error"]


# Calls


def test_jobs_and_schedules_are_listed_across_pages(
    client: Driver, cluster: Cluster, name: str
) -> None:
    def create(operations: list[dict[str, object]]) -> list[str]:
        batches = [operations[index : index + 30] for index in range(0, len(operations), 30)]
        answers = [cluster.call("POST", "/batch", {"operations": each}) for each in batches]
        return [each["id"] for answer in answers for each in answer["answers"]]

    ids = create([{"method": "POST", "path": f"/queue/{name}?delay=600", "body": {}}] * 210)
    assert client.call("jobs", queue=name, state="delayed") == ids
    assert client.call("jobs", queue=name) == []
    path, body = f"/queue/{name}/schedules", {"data": {"text": "x" * 20_000}, "every": 9999}
    ids = create([{"method": "PUT", "path": f"{path}/{n:03}", "body": body} for n in range(110)])
    assert cluster.call("GET", path)["next"]
    assert client.call("schedules", queue=name) == ids


def test_a_lost_response_neither_repeats_nor_hides_a_change(
    start: Start, cluster: Cluster, name: str
) -> None:
    with Proxy(cluster.url(1)) as proxy:
        client = start(proxy.url)
        assert client.call("increment", key=name, ttl=600) == 1
        proxy.lose(b'"version"')
        assert client.call("increment", key=name, by=-5) == -4

        id = client.call("send", queue=name, data={}, attempts=1)
        assert client.failure("retry", queue=name, id=id)["error"] == "Conflict"
        receipt = cluster.call("POST", f"/queue/{name}/receive")["receipt"]
        cluster.call("POST", f"/queue/{name}/nack", {"receipt": receipt})
        proxy.lose(b"message sent again")
        client.call("retry", queue=name, id=id)
        proxy.lose(b"message canceled")
        assert (client.call("cancel", queue=name, id=id), proxy.lost) == ("ready", 3)
        assert client.failure("retry", queue=name, id=id)["status"] == 404
    counter = cluster.call("POST", f"/cache/{name}/increment?by=0")
    assert (counter["data"], 0 < counter["ttl"] <= 600) == (-4, True)


def test_a_duplicate_is_reported_and_a_retry_is_none(
    start: Start, cluster: Cluster, name: str
) -> None:
    def submit(**options: str) -> Any:
        proxy.lose(b"message produced")
        return client.call("submit", queue=name, data={}, **options)

    with Proxy(cluster.url(1)) as proxy:
        client = start(proxy.url)
        id, is_duplicate = submit(dedup="invoice 4")
        client.call("cancel", queue=name, id=id)
        assert (is_duplicate, submit(dedup="invoice 4")) == (False, [id, True])
        assert (submit()[1], proxy.lost) == (False, 3)


def test_a_queue_is_paused_and_limited(client: Driver, cluster: Cluster, name: str) -> None:
    def after(do: str, **fields: object) -> tuple[bool, int | None, float | None]:
        client.call(do, queue=name, **fields)
        settings = cluster.call("GET", f"/queue/{name}/settings")
        return settings["paused"], settings["rate"], settings["rate"] and settings["per"]

    assert after("pause") == (True, None, None)
    assert after("limit", rate=10, per=0.5) == (True, 10, 0.5)
    assert after("resume") == (False, 10, 0.5)
    assert after("limit", rate=None) == (False, None, None)


def test_a_schedule_is_set_and_sends_jobs(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    where, data = {"queue": name, "id": "a/b ü"}, {"a_b": 1}
    timing = {"cron": "30 9 1 1 *", "timezone": "Asia/Tokyo"}
    schedule = client.call("schedule", **where, data=data, **timing, time_limit=5)
    assert client.call("get_schedule", **where) == schedule
    assert schedule.pop("next_run") % 86_400 == 30 * 60
    assert schedule.pop("options") == [None, None, False, "allow"]
    assert schedule == {"data": data, "cron": timing["cron"], "every": None, "time_limit": 5}
    assert "hour" in client.failure("schedule", **where, data=data, cron="0 25 * * *")["detail"]

    client.call("schedule", **where, data=data, every=1, group="ann")
    path = f"/queue/{name}/messages"
    first = until(lambda: cluster.call("GET", path)["messages"], "a job")[0]
    job = work(start, cluster.nodes, name).read()
    assert (job["job"], job["group"], job["schedule"]) == (data, "ann", where["id"])
    due = datetime.fromisoformat(first["scheduled_at"]).timestamp()
    assert job["due"] == pytest.approx(due, abs=0.01)
    for _ in range(2):
        client.call("unschedule", **where)
    assert client.call("get_schedule", **where) is None


def test_a_schedule_has_bounds_and_stays_paused(client: Driver, name: str) -> None:
    def after(**options: object) -> Any:
        schedule = client.call("schedule", queue=name, id="a", data={}, cron="0 0 L * *", **options)
        return schedule["options"], schedule["next_run"]

    first, due, last = (
        datetime(2096, *day, tzinfo=UTC).timestamp() for day in [(2, 3), (2, 29), (5, 1)]
    )
    options = {"start_at": first, "end_at": last, "paused": True, "overlap": "skip"}
    assert after(**options) == ([first, last, True, "skip"], None)
    assert after() == ([None, None, True, "allow"], None)
    assert after(start_at=first, paused=False) == ([first, None, False, "allow"], due)


def test_a_worker_settles_plain_jobs_whatever_its_handler_reports(
    start: Start, client: Driver, cluster: Cluster, name: str
) -> None:
    def counts() -> list[int]:
        stats = cluster.call("GET", f"/queue/{name}/stats")
        return [stats[each] for each in ["depth", "delayed", "in_flight", "dead_letters"]]

    jobs = [{"progress": 1, "result": 2}, {"nesting": 80}, {"error": "no", "final": True}]
    for data in jobs:
        client.call("send", queue=name, data=data, attempts=1)
    worker = work(start, cluster.nodes, name)
    assert [worker.read()["job"] for _ in jobs] == jobs
    until(lambda: counts() == [0, 0, 0, 1], "the jobs to end")
