"""How the libraries and `parley lock run` acquire, confirm, renew and keep a lock."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlencode

import pytest
from documents import blocks
from test_command import parley, running

from cluster import Cluster, Proxy, until
from driving import Start
from gateway import Gateway, Request, problem
from parley import AsyncParley, Parley

pytestmark = pytest.mark.long

#: The first grant expires before its response, and the second before its confirmation.
SLOW_STEPS = ["POST 5 wait", "POST 10 wait", "PUT 3600", "POST 20 wait", "PUT 3600"]


def steps(gateway: Gateway, name: str) -> list[str]:
    """The requests for a lease, each with its `ttl` and whether it may wait."""
    return [
        f"{each.method} {float(each.query['ttl']):g}"
        + (" wait" if float(each.query.get("wait", 0)) else "")
        for each in gateway.seen(f"/lock/{name}")
        if "ttl" in each.query
    ]


@contextlib.contextmanager
def held_until_somebody_waits(cluster: Cluster, name: str) -> Iterator[None]:
    cluster.call("POST", f"/lock/{name}?ttl=600")
    yield
    until(lambda: cluster.call("GET", f"/lock/{name}")["waiter_count"], "the waiter")
    cluster.call("DELETE", f"/lock/{name}")


def expire_two_grants(cluster: Cluster, gateway: Gateway, name: str) -> None:
    def intercept(request: Request) -> bytes | None:
        step = (request.method, len(steps(gateway, name)))
        if step == ("PUT", 3):
            cluster.call("DELETE", f"/lock/{name}?token={request.query['token']}")
        return problem(409, "Stale token") if step == ("POST", 1) else None

    gateway.intercept = intercept


def leave_confirmations_in_doubt(cluster: Cluster, gateway: Gateway, name: str) -> None:
    """Applies them, but answers 504. A later reader hides the fence from `GET`."""

    def intercept(request: Request) -> bytes | None:
        if request.method != "PUT":
            return None
        cluster.request("PUT", f"/lock/{name}?token={request.query['token']}&ttl=3600")
        cluster.call("POST", f"/lock/{name}?lock_type=shared&owner=later&ttl=600")
        return problem(504, "Outcome unknown")

    gateway.intercept = intercept


def owners(cluster: Cluster, name: str) -> set[str]:
    return set(cluster.call("GET", f"/lock/{name}")["owners"])


@pytest.mark.parametrize("shared", [False, True], ids=["exclusive", "shared"])
def test_a_free_lock_takes_one_request_and_a_grant_after_a_wait_is_confirmed(
    start: Start, cluster: Cluster, gateway: Gateway, name: str, shared: bool
) -> None:
    driver = start(gateway.url)
    driver.call("lock", name=name, shared=shared)
    assert steps(gateway, name) == ["POST 30"]
    with held_until_somebody_waits(cluster, name):
        driver.begin("lock", name=name, shared=shared)
    assert driver.read()["ok"]
    assert steps(gateway, name)[1:4] == ["POST 30", "POST 5 wait", "PUT 30"]


def test_keep_does_not_wait_unless_asked_to(start: Start, cluster: Cluster, name: str) -> None:
    driver = start(cluster.nodes)
    fence = driver.call("lock", name=name, keep=3600)
    assert driver.failure("lock", name=name, keep=3600)["error"] == "Locked"
    driver.begin("lock", name=name, keep=3600, wait=600)
    until(lambda: cluster.call("GET", f"/lock/{name}")["waiter_count"], "the waiter")
    cluster.call("DELETE", f"/lock/{name}?token={fence}")
    assert driver.read()["ok"] > fence


def test_a_late_renewal_does_not_shorten_a_lease_even_without_its_key(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    start(gateway.url).call("lock", name=name, ttl=100, keep=3600)
    renewal = next(each for each in gateway.seen(f"/lock/{name}") if each.method == "PUT")
    assert float(renewal.query["ttl"]) == 100
    assert cluster.call("PUT", f"/lock/{name}?{urlencode(renewal.query)}")["expires_in"] > 3000


def test_a_release_without_a_token_leaves_the_lock_alone(
    start: Start, cluster: Cluster, name: str
) -> None:
    start(cluster.nodes).call("lock", name=name, keep=3600)
    status, refusal = cluster.request("DELETE", f"/lock/{name}")
    assert (status, "has an owner" in refusal["detail"]) == (409, True)


def test_too_long_a_lease_is_refused_without_a_wait(
    start: Start, cluster: Cluster, name: str
) -> None:
    cluster.call("POST", f"/lock/{name}?ttl=600")
    assert start(cluster.nodes).failure("lock", name=name, ttl=90_000)["status"] == 400


def test_an_expired_grant_is_requested_again_with_a_longer_lease(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    expire_two_grants(cluster, gateway, name)
    start(gateway.url).call("lock", name=name, ttl=3600)
    assert steps(gateway, name) == SLOW_STEPS


def test_a_grant_survives_the_loss_of_both_responses(
    start: Start, cluster: Cluster, name: str
) -> None:
    with Proxy(cluster.url(1), cluster.url(2)) as proxy:
        proxy.lose(b"lock acquired")
        proxy.lose(b"lock renewed")
        start(proxy.url).call("lock", name=name, ttl=3600)
    assert (proxy.lost, owners(cluster, name)) == (2, set())


def test_a_grant_is_released_if_its_confirmation_stays_in_doubt(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    leave_confirmations_in_doubt(cluster, gateway, name)
    error = start(gateway.url, timeout=2).failure("lock", name=name, ttl=3600, shared=True)
    assert error["error"] in ("Unavailable", "OutcomeUnknown")
    until(lambda: owners(cluster, name) == {"later"}, "the release")


def test_a_grant_is_released_if_its_confirmation_is_canceled(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    async def hold(client: AsyncParley) -> None:
        async with client.lock(name, ttl=3600, shared=True):
            pytest.fail("the grant was not confirmed")

    async def main() -> None:
        async with AsyncParley(gateway.url) as client, asyncio.TaskGroup() as group:
            task = group.create_task(hold(client))
            await asyncio.to_thread(until, lambda: "later" in owners(cluster, name), "a renewal")
            task.cancel()
            await asyncio.to_thread(until, lambda: owners(cluster, name) == {"later"}, "a release")

    leave_confirmations_in_doubt(cluster, gateway, name)
    asyncio.run(main())


def test_the_recipe_runs_a_job_on_one_host_only(cluster: Cluster, name: str) -> None:
    """One host starts during the job, and another one after it."""

    def start_host(job: Callable[[], object]) -> None:
        with Parley(cluster.nodes) as client:
            names: dict[str, Any] = {"parley": client}
            exec(recipe.replace("nightly", name), names)
            names["run_on_one_host"](job)

    def first_job() -> None:
        runs.append("first")
        start_host(lambda: runs.append("second"))

    [recipe] = [text for *_, text in blocks("docs/building/Recipes.md") if "on_one_host" in text]
    runs: list[str] = []
    start_host(first_job)
    start_host(lambda: runs.append("third"))
    assert runs == ["first"]
    cluster.call("DELETE", f"/lock/{name}?token={cluster.call('GET', f'/lock/{name}')['fence']}")


def test_the_command_runs_with_the_whole_lease(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    words = ["lock", "run", name, "--ttl=1h", "--wait=1m", "sh", "-c", "echo held; cat"]
    with contextlib.ExitStack() as stack:
        with held_until_somebody_waits(cluster, name):
            process = stack.enter_context(running(gateway.url, *words))
        assert process.stdout and process.stdout.readline() == "held\n"
        assert cluster.call("GET", f"/lock/{name}")["expires_in"] > 3000
    assert steps(gateway, name)[:2] == ["POST 5 wait", "PUT 3600"]


def test_the_command_requests_an_expired_grant_again(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    expire_two_grants(cluster, gateway, name)
    assert parley(gateway.url, "lock", "run", name, "--ttl=1h", "--wait=1m", "echo", "a") == "a"
    assert steps(gateway, name) == SLOW_STEPS


def test_the_command_releases_a_grant_that_it_cannot_confirm(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    leave_confirmations_in_doubt(cluster, gateway, name)
    parley(gateway.url, "lock", "run", name, "--ttl=6s", "--wait=1m", "--shared", "true", code=75)
    assert owners(cluster, name) == {"later"}
