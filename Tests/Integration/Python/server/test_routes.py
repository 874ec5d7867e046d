"""The OpenAPI description matches the node, and the libraries know each of its routes."""

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import openapi_spec_validator
import pytest
from calls import Call, Connection, fields_of, types_of
from openapi import DESCRIPTION, Object, description, routes

from cluster import ROOT, Cluster, until

pytestmark = pytest.mark.long


def test_the_openapi_copy_matches_the_node(cluster: Cluster) -> None:
    assert cluster.call("GET", "/openapi.yaml").decode() == DESCRIPTION.read_text(), "make format"


def test_the_description_is_valid_openapi() -> None:
    api = description()
    openapi_spec_validator.validate(api)
    assert api["components"]["securitySchemes"]["bearer"]["scheme"] == "bearer"
    assert {"bearer": []} in api["security"]
    assert api["paths"]["/ready"]["get"]["security"] == []


def schemas(part: Any) -> Iterator[Object]:
    """All schemas that have a type."""
    if isinstance(part, dict) and isinstance(part.get("type"), str | list):
        yield part
    if isinstance(part, dict | list):
        for each in part.values() if isinstance(part, dict) else part:
            yield from schemas(each)


def test_a_generated_client_sends_only_what_its_caller_sets() -> None:
    """It would send a default even beside another name or place for the same field."""
    assert any("x-default" in each for each in schemas(description()))
    assert not [each for each in schemas(description()) if "default" in each]


def test_a_generated_client_has_numbers_of_64_bits() -> None:
    for each in schemas(description()):
        for kind, expected in [("integer", "int64"), ("number", "double")]:
            assert kind not in types_of(each) or each.get("format") == expected, each


def test_a_generated_client_accepts_further_members_in_a_response() -> None:
    api = description()
    responses = [call["responses"] for path in api["paths"].values() for call in path.values()]
    # Only requests have an Operation.
    named = [each for name, each in api["components"]["schemas"].items() if name != "Operation"]
    for each in schemas([responses, named]):
        assert "properties" not in each or each.get("additionalProperties") is True, each


def test_each_route_has_one_tag_and_each_tag_has_routes() -> None:
    used = {tuple(each.operation["tags"]) for each in routes().values()}
    assert used == {(each["name"],) for each in description()["tags"]}


@pytest.mark.parametrize("library", ["python", "javascript", "swift"])
def test_each_route_has_a_method_or_a_reason(library: str) -> None:
    text = (ROOT / "clients" / library / "methods.txt").read_text()
    lines = [line.split(maxsplit=1) for line in text.splitlines() if line and line[0] != "#"]
    assert sorted(route for route, _ in lines) == sorted(routes())
    assert all(method.strip("- ") for _, method in lines)


class Caller:
    """Sends a route's minimal request with further fields, and notes which routes succeeded."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        #: The values of path parameters.
        self.path = {"name": "a", "key": "a", "user": "ann", "sequence_number": "1"}
        self.succeeded: set[str] = set()

    def __call__(
        self, route: str, status: int = 0, via: int = 1, raw: bytes | None = None, **values: Any
    ) -> Any:
        """Returns the headers and the body's members. Expects `status`, or else any success."""
        call, fields = Call.minimal(routes()[route]), fields_of(routes()[route])
        defaults = {name: self.path.get(name, value) for name, value in call.at("path")}
        for name, value in (defaults | values).items():
            field = fields.get(name) or fields[name.replace("_", "-").title()]
            call = call.without(field.name).adding(field.location, field.name, value)
        with contextlib.closing(Connection(self.cluster.port(via))) as node:
            response = node.call(replace(call, content=raw))
        assert response.status == status if status else response.status < 300, (route, response)
        if not status:
            self.succeeded.add(route)
        return response.headers | response.body

    def each(self, routes: str, **values: Any) -> None:
        for route in routes.split():
            self(route, **values)


def test_each_route_succeeds_with_the_documented_response(tmp_path: Path) -> None:
    """shared_fixtures.py validates the responses. Only routes that need state have a line."""
    with Cluster(tmp_path / "cluster") as cluster:
        call = Caller(cluster)
        for use in [use_values, use_locks, use_jobs, use_schedules, use_rooms, use_images]:
            use(call)
        call.each("access.revoke access.list access.allow")
        last = {"cluster.create", "member.add", "member.lead", "member.remove"}
        call.each(" ".join(sorted(routes().keys() - call.succeeded - last)))
        call("cluster.create", 409)
        call("member.add", node="node1", raw=b"{}")
        leader = cluster.leader()
        call("member.lead", node=f"node{leader}")
        call("member.remove", node="node2" if leader == 3 else "node3")
    # The first of three nodes waits for the others, unless it is told to start alone.
    with contextlib.ExitStack() as stack:
        call.cluster = stack.push(Cluster(tmp_path / "alone"))
        call.cluster.start(1, wait=False)
        until(lambda: is_listening(call.cluster), "the node to listen")
        call("cluster.create")
    assert call.succeeded == routes().keys()


def is_listening(cluster: Cluster) -> bool:
    """A slow start is answered with 503 by a listener that then gives way to the node's."""
    with contextlib.suppress(OSError):
        return cluster.request_once("GET", "/cluster")[0] == 200
    return False


def use_values(call: Caller) -> None:
    call.each("register.set register.get register.list register.delete register.set")
    for data in [7, None, ["a"], {"b": 1}]:
        call("cache.set", data=data, ttl=60.5)
        call("cache.get", 304, if_none_match=call("cache.get")["ETag"])
    call("cache.set", 412, if_none_match="*")
    call.each("cache.list cache.delete")
    call("cache.get", 404)
    call.each("cache.increment cache.get cache.list")
    call("cache.increment", by=-2, ttl=60)
    call("cache.set_bytes", raw=b"\xff", ttl=60, evictable=True)
    call.each("cache.get cache.touch")
    call("cache.get_many", keys=["a", "b"])


def use_locks(call: Caller) -> None:
    token = call("lock.acquire", ttl=600)["token"]
    call("lock.acquire", 423)
    call.each("lock.get lock.list")
    call.each("lock.renew lock.release", token=token)
    call("lock.get")


def use_jobs(call: Caller) -> None:
    call.path["id"] = call("queue.send", group="g", keep=600, time_limit=600, backoff=0.5)["id"]
    receipt = call("queue.take")["receipt"]
    call("queue.extend", receipt=receipt, progress={"done": 1})
    call.each("queue.job queue.jobs queue.stats queue.list")
    call("queue.nack", receipt=receipt, error="e", final=True, trace="t", worker="w")
    call.each("queue.job queue.jobs queue.dead queue.retry")
    call("queue.ack", receipt=call("queue.receive")["receipt"], result=[1])
    call.each("queue.job queue.send queue.send queue.send")
    call("queue.ackToken", ack_token=call("queue.take")["ack_token"])
    call("queue.ackMany", receipts=[call("queue.take")["receipt"], "1-1"])
    call("queue.send")
    call("queue.receive", ack="auto")
    call("queue.receive", max=5)
    call("queue.cancel", id=call("queue.send")["id"])
    call.each("queue.send queue.send", key="a", replace=True, delay=4e7)
    call.each("queue.jobByKey queue.cancelByKey")
    call("queue.cancelByKey", 404)
    for settings in [b'{"rate": 2, "per": 0.5}', b'{"rate": null}']:
        call("queue.configure", raw=settings)
        call.each("queue.settings queue.stats")


def use_schedules(call: Caller) -> None:
    for schedule in [b'{"data": {}, "every": 1e6}', b'{"data": {}, "cron": "@daily"}']:
        call("queue.schedule", raw=schedule)
        call.each("queue.getSchedule queue.schedules queue.unschedule")
    call("queue.source", rooms="", events=["edited"], backoff=0.5)
    call.each("queue.getSource queue.sources queue.deleteSource")


def use_rooms(call: Caller) -> None:
    call.path["room"] = call("room.create", creator_id="ann", private=True)["room_id"]
    call("room.create", 409)
    call("room.addUser")
    call("room.update", description="for us")
    call("room.publish", username="ann", data=[1])
    call.each("room.edit room.markRead room.signal room.get room.list", username="ann")
    reads = "room.history room.message room.changes user.inbox"
    call.each(f"{reads} room.deleteMessage {reads}")
    call("room.addUser", role="reader")
    call.each("room.users room.members room.close user.inbox")
    call("room.get", username="ann")
    call.each("room.reopen room.removeUser room.delete")
    call("room.get", 404)
    call.path["room"] = call("room.create", creator_id="ann")["room_id"]
    call("room.restrict", restriction="muted")
    call.each("room.subscribe room.subscribers room.restrictions user.inbox user.badge")
    call("room.restrict", restriction="banned", duration=600, reason="spam")
    call("room.restrictions")
    call.each("room.unrestrict room.unsubscribe")


def use_images(call: Caller) -> None:
    call.path["id"] = call("image.begin", upload_length=3)["Location"].rpartition("/")[2]
    call("image.list", unfinished=True)
    call("image.append", upload_offset=0, raw=b"abc")
    call("image.get", 206, range="bytes=1-")
    call.each("image.progress image.list image.get image.delete")
