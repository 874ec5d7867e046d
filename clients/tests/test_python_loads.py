"""Overlapping calls of `cache.load` share one run of the loader, and its outcome."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from cluster import Cluster, until
from gateway import Gateway
from parley import AsyncParley, Parley
from parley._loads import Turn

pytestmark = pytest.mark.long

TIMEOUT = 60


@pytest.fixture
def turns(monkeypatch: pytest.MonkeyPatch) -> list[Turn]:
    """Grows whenever a caller has begun or joined a load."""
    found, enter = list[Turn](), Turn.__enter__

    def record(turn: Turn) -> Turn:
        found.append(enter(turn))
        return turn

    monkeypatch.setattr(Turn, "__enter__", record)
    return found


async def wait_for(turns: list[Turn], count: int) -> None:
    await asyncio.to_thread(until, lambda: len(turns) >= count, "the callers")


def run(nodes: str, main: Callable[[AsyncParley], Awaitable[None]]) -> None:
    async def with_client() -> None:
        async with AsyncParley(nodes) as parley, asyncio.timeout(TIMEOUT):
            await main(parley)

    asyncio.run(with_client())


def test_threads_share_a_failure_and_a_later_call_loads_again(
    cluster: Cluster, name: str, turns: list[Turn]
) -> None:
    def fail() -> None:
        runs.append(until(lambda: len(turns) >= 6, "the callers"))
        raise ConnectionError("down")

    runs: list[object] = []
    with Parley(cluster.nodes) as parley, ThreadPoolExecutor(6) as pool:
        calls = [pool.submit(parley.cache.load, name, fail) for _ in range(6)]
        assert ([type(call.exception()) for call in calls], len(runs)) == ([ConnectionError] * 6, 1)
        assert parley.cache.load(name, lambda: 7, ttl=60) == 7


def test_tasks_share_a_failure_or_get_their_own_copies(
    cluster: Cluster, name: str, turns: list[Turn]
) -> None:
    async def main(parley: AsyncParley) -> None:
        async def loader() -> list[int]:
            runs.append(1)
            await wait_for(turns, 3 * len(runs))
            if len(runs) == 1:
                raise ConnectionError("down")
            return [1]

        async def load_and_change() -> Any:
            (value := await parley.cache.load(name, loader, ttl=0.1)).append(2)
            return value

        async def three() -> list[Any]:
            return await asyncio.gather(*(load_and_change() for _ in "abc"), return_exceptions=True)

        runs: list[int] = []
        assert [type(end) for end in await three()] == [ConnectionError] * 3
        assert (await three(), len(runs)) == ([[1, 2]] * 3, 2)

    run(cluster.nodes, main)


def test_a_canceled_caller_does_not_cancel_the_others(
    cluster: Cluster, name: str, turns: list[Turn]
) -> None:
    async def main(parley: AsyncParley) -> None:
        async def load(loader: Any) -> asyncio.Task[Any]:
            count = len(turns)
            task = asyncio.create_task(parley.cache.load(name, loader, ttl=60))
            await wait_for(turns, count + 1)
            return task

        first = await load(asyncio.Event().wait)
        second, third = [await load(lambda: asyncio.sleep(0, "loaded")) for _ in range(2)]
        for task in (second, first):
            task.cancel()
            await asyncio.wait([task])
        assert await third == "loaded"

    run(cluster.nodes, main)


def test_a_loader_may_load_its_own_key(cluster: Cluster, name: str) -> None:
    with Parley(cluster.nodes) as parley:
        assert parley.cache.load(name, lambda: parley.cache.load(name, lambda: 1, ttl=60) + 1) == 1


def test_a_caller_does_not_get_a_value_that_was_deleted_before_its_call(
    cluster: Cluster, gateway: Gateway, name: str, turns: list[Turn]
) -> None:
    def hold(data: bytes) -> bytes:
        if b'"old"' in data:
            is_stored.set()
            until(lambda: len(turns) >= 2, "the second caller")
        return data

    gateway.rewrite, is_stored = hold, threading.Event()
    with Parley(gateway.url) as parley, ThreadPoolExecutor(1) as pool:
        first = pool.submit(parley.cache.load, name, lambda: "old")
        assert is_stored.wait(TIMEOUT)
        cluster.call("DELETE", f"/cache/{name}")
        assert (parley.cache.load(name, lambda: "new", ttl=60), first.result()) == ("new", "old")
