"""The paths of the Python library that the table in test_late_requests.py does not reach."""

import asyncio
import threading
import time
from collections.abc import Iterator

import pytest
from test_late_requests import answer_with, hold_back, keys, lock, queue, value
from test_python_bulks import run

from cluster import Cluster, Proxy, until
from gateway import Gateway, Request, page, problem, refusal
from parley import AsyncJob, AsyncParley, Locked, OutcomeUnknown, Parley, ParleyError

pytestmark = pytest.mark.long


@pytest.fixture
def parley(gateway: Gateway) -> Iterator[Parley]:
    with Parley(gateway.url) as client:
        yield client


def test_a_late_deletion_spares_a_later_value(
    cluster: Cluster, gateway: Gateway, parley: Parley, name: str
) -> None:
    parley.cache.set(name, "old")
    held = hold_back(gateway, lambda it: it.method == "DELETE")
    parley.cache.delete(name)
    cluster.call("POST", f"/cache/{name}", {"data": "new"})
    assert (gateway.deliver(held[0]), value(cluster, name)) == (200, "new")


# Bulks


def test_a_late_bulk_changes_nothing(cluster: Cluster, gateway: Gateway, name: str) -> None:
    async def main(parley: AsyncParley) -> None:
        await asyncio.gather(
            parley.cache.set(f"{name}-set", "old"),
            parley.cache.set(f"{name}-ttl", "old", ttl=600),
            parley.send(name, {}),
        )

    held = hold_back(gateway, lambda it: it.key)
    run(gateway.url, main)
    for suffix in ("set", "ttl"):
        cluster.call("POST", f"/cache/{name}-{suffix}", {"data": "new"})
    assert (held[0].path, gateway.deliver(held[0])) == ("/bulk", 200)
    assert [value(cluster, f"{name}-{suffix}") for suffix in ("set", "ttl")] == ["new", "new"]
    assert queue(cluster, name)["sent_total"] == 1


def test_a_bulk_that_needs_a_position_stays_a_bulk(gateway: Gateway, name: str) -> None:
    gateway.shows_positions = True
    run(gateway.url, lambda it: asyncio.gather(*(it.cache.set(name, n) for n in range(3))))
    first, second = [each for each in gateway.requests if each.method == "POST"]
    assert (first.lacks_position, second.lacks_position, second.path) == (True, False, "/bulk")
    assert [key[:2] for key in keys(gateway)[:3]] == [key[:2] for key in keys(gateway)[3:]]


def test_jobs_in_doubt_get_no_newer_position(
    cluster: Cluster, gateway: Gateway, parley: Parley, name: str
) -> None:
    parley.cache.set(name, 1)
    old = keys(gateway)[0].position
    answer_with(gateway, page(502), *[refusal(428, "Position required", position=old + 1)] * 2)
    with pytest.raises(OutcomeUnknown) as caught:
        parley.send_many(name, [{}, {}])
    assert [type(each) for each in caught.value.results] == [OutcomeUnknown] * 2
    assert ({key.position for key in keys(gateway)}, queue(cluster, name)["depth"]) == ({old}, 0)


def test_the_jobs_of_a_handlers_group_are_sent_once(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    async def main(parley: AsyncParley) -> None:
        async def handle(_: AsyncJob) -> None:
            await parley.send_many(f"{name}-next", [{}, {}], group="a")
            stop.set()

        stop = asyncio.Event()
        await parley.send(name, {})
        await parley.work(name, handle, stop=stop)

    held = hold_back(gateway, lambda it: it.path == "/batch")
    run(gateway.url, main)
    gateway.deliver(held[0])
    assert queue(cluster, f"{name}-next")["sent_total"] == 2


@pytest.mark.parametrize("is_executed", [False, True], ids=["late", "lost"])
def test_the_receive_in_a_workers_bulk_strands_no_job(
    cluster: Cluster, gateway: Gateway, parley: Parley, name: str, is_executed: bool
) -> None:
    def intercept(request: Request) -> bytes | None:
        if held or request.path != "/bulk":
            return None
        held.append(request)
        if is_executed:
            gateway.deliver(request)
        return page(502)

    def is_over() -> bool:
        is_repeated = sum(bool(it.key) for it in gateway.seen("/receive")) > 1
        return is_repeated and not any(map(queue(cluster, name).get, ["depth", "in_flight"]))

    held: list[Request] = []
    ids = parley.send_many(name, [{}, {}], attempts=1, keep=600)
    gateway.intercept, stop = intercept, threading.Event()
    options = {"lease": 3600, "stop": stop}
    worker = threading.Thread(target=parley.work, args=[name, lambda _: None], kwargs=options)
    worker.start()
    try:
        until(is_over, "both jobs to end")
    finally:
        stop.set()
        worker.join()
    parley.close()
    cluster.call("POST", f"/queue/{name}", {})
    gateway.deliver(held[0])
    states = [cluster.call("GET", f"/queue/{name}/messages/{id}")["state"] for id in ids]
    assert (states, queue(cluster, name)["in_flight"]) == (["done", "done"], 0)


# Positions and slots


def test_a_lone_call_replaces_an_old_position(
    gateway: Gateway, parley: Parley, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("parley._slots._POSITION_SECONDS", 0)
    gateway.shows_positions = True
    for number in range(3):
        parley.cache.set(name, number)
    assert [key.position > 0 for key in keys(gateway)] == [False, True] * 3
    assert parley.cache.get(name) == 2


def test_every_ending_of_a_call_frees_its_slot(gateway: Gateway, parley: Parley, name: str) -> None:
    for responses in [[problem(403, "Forbidden")], [page(502), problem(403, "Forbidden")]]:
        answer_with(gateway, *responses)
        with pytest.raises(ParleyError):
            parley.cache.set(name, 1)
    with parley.lock(name, wait=0):
        pass
    parley.send_many(name, [{}])
    parley.call("queue.receive", name)
    parley.upload(b"a")
    parley.cache.delete(name)
    assert len({key.slot for key in keys(gateway)}) == 1


def test_the_callers_own_key_is_sent_instead(gateway: Gateway, parley: Parley, name: str) -> None:
    answer_with(gateway, page(502))
    assert parley.call("cache.increment", name, idempotency_key=name)["data"] == 1
    assert [each.headers["idempotency-key"] for each in gateway.seen("/increment")] == [name] * 2


# Locks


def test_a_late_renewal_does_not_shorten_keep(
    cluster: Cluster, gateway: Gateway, parley: Parley, name: str
) -> None:
    """The block ends while the renewal is on its way, so that call never gets an answer."""

    def hold_renewals(request: Request) -> bytes | None:
        return page(502) if request.query.get("ttl") == "9" and request.method == "PUT" else None

    gateway.intercept = hold_renewals
    with parley.lock(name, ttl=9, keep=3600):
        late = until(lambda: [it for it in gateway.requests if it.method == "PUT"], "a renewal")
    assert (gateway.deliver(late[0]), lock(cluster, name)["expires_in"] > 3000) == (504, True)


def test_a_lease_is_counted_from_the_first_attempt_of_its_renewal(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    def lose_first_response(request: Request) -> bytes | None:
        if request.method != "PUT" or applied_by:
            return None
        gateway.deliver(request)
        applied_by.append(time.monotonic())
        return page(502)

    applied_by: list[float] = []
    gateway.intercept = lose_first_response
    with parley.lock(name, ttl=3600) as held:
        assert held._hold.lease.lost.at <= applied_by[0] + 3600


@pytest.mark.parametrize("is_definite", [False, True])
def test_a_lock_is_only_reported_as_taken_once_no_attempt_can_get_it(
    gateway: Gateway, parley: Parley, name: str, is_definite: bool
) -> None:
    responses = [page(502), refusal(423, "Locked", owners=["other"], definite=is_definite)]
    gateway.intercept = lambda it: responses.pop(0) if it.attempt else None
    with pytest.raises(Locked if is_definite else OutcomeUnknown), parley.lock(name, wait=0):
        pytest.fail("it was refused")


# Rooms


def test_a_late_creation_does_not_bring_back_a_room(
    gateway: Gateway, parley: Parley, name: str
) -> None:
    held = hold_back(gateway, lambda it: (it.method, it.path) == ("POST", "/rooms"))
    with parley.room(name, "ann", create=True) as room:
        id = room.id
    parley.chat.delete_room(id)
    gateway.deliver(held[0])
    assert parley.chat.find_room(name) is None


def test_a_message_that_is_refused_after_a_lost_response_is_in_doubt(
    cluster: Cluster, name: str
) -> None:
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        room = parley.room(name, "ann", create=True)
        proxy.lose(b"message_error")
        with pytest.raises(OutcomeUnknown):
            room.send(" ")
