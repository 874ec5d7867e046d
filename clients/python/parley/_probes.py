"""Asks for the health of nodes, to tell a hung node from a slow request and to find the leader.

A request that may be repeated soon leaves a node that is silent while another one responds. That
comparison keeps it from leaving because of a slow network or a busy client. Any request leaves
after two failed probes, which takes longer, but also works with a single address.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Coroutine
from typing import Any

from ._errors import AttemptError, ParleyError
from ._http import Node
from ._leader import LEADER_SECONDS
from ._nodes import Nodes
from ._requests import Request

#: Starts a task that ends when the client closes.
Spawn = Callable[[Coroutine[Any, Any, bool]], asyncio.Task[bool]]

#: Seconds of silence between two comparisons. A long poll is silent for most of its life.
_COMPARISON_INTERVAL, _LONG_POLL_INTERVAL = 0.5, 2.0
#: The seconds that the node has to respond. Its peers give up on a leader sooner.
_HUNG_AFTER = 1.0
#: The others are only asked after this part of that time.
_HEAD_START = 0.4


def probe_seconds(interval: float) -> float:
    return max(0.5, 0.3 * interval)


async def is_healthy(node: Node, path: str, seconds: float) -> bool:
    """A proxy may hide the route, so only silence and server errors count against a node."""
    try:
        answer = await node.exchange(Request("GET", path), "", asyncio.timeout(seconds))
    except AttemptError:
        return False
    return answer.status < 500


async def until_unhealthy(node: Node, interval: float, spawn: Spawn) -> None:
    """Returns when the node has failed two consecutive probes."""
    failures = 0
    while failures < 2:
        if not node.probe or node.probe.done():
            node.probe = spawn(is_healthy(node, "/health", probe_seconds(interval)))
        if await asyncio.shield(node.probe):
            failures = 0
            await _next_round(interval)
        else:
            failures += 1


def comparison_interval(nodes: Nodes, request: Request) -> float | None:
    """None if there is no other node, or if leaving could lose a grant or an outcome."""
    if len(nodes.all) < 2 or any(call.retry not in ("repeat", "key") for call in request.calls):
        return None
    return _LONG_POLL_INTERVAL if request.wait else _COMPARISON_INTERVAL


async def until_replaced(nodes: Nodes, node: Node, interval: float, spawn: Spawn) -> None:
    """Returns when the node was silent while another responded, which is then the current one."""
    while True:
        if not node.comparison or node.comparison.done():
            node.comparison = spawn(_replace_if_hung(nodes, node))
        if await asyncio.shield(node.comparison):
            return
        await _next_round(interval)


async def _replace_if_hung(nodes: Nodes, node: Node) -> bool:
    began = time.monotonic()
    async with asyncio.TaskGroup() as group:
        own = group.create_task(is_healthy(node, "/health", _HUNG_AFTER))
        # Even a refusal shows that it runs. A node that shuts down still finishes its requests.
        if (await asyncio.wait([own], timeout=_HEAD_START))[0]:
            return False
        others = {it: group.create_task(_responds(nodes, it)) for it in nodes.all if it is not node}
    responsive = [other for other, probe in others.items() if probe.result()]
    if own.result() or node.last_response_at > began or not responsive:
        return False
    nodes.fail_over(node, to=responsive[0])
    return True


async def _responds(nodes: Nodes, node: Node) -> bool:
    try:
        async with asyncio.timeout(_HUNG_AFTER - _HEAD_START):
            await nodes.ensure_resolved(node)
            return await is_healthy(node, "/health", _HUNG_AFTER)
    except OSError:
        return False


async def find_leader(nodes: Nodes, name: str, follower: Node) -> None:
    """The first node that has this name becomes the leader."""

    async def ask(node: Node) -> None:
        with contextlib.suppress(AttemptError, ParleyError, OSError):
            async with asyncio.timeout(LEADER_SECONDS):
                await nodes.ensure_resolved(node)
                answer = await node.exchange(Request("GET", "/health"), "", asyncio.timeout(None))
            if answer.json().get("node") == name and node in nodes.all:
                nodes.leader.node = nodes.leader.node or node

    try:
        await asyncio.gather(*[ask(node) for node in nodes.all if node is not follower])
    finally:
        nodes.leader.is_searching = False


async def _next_round(interval: float) -> None:
    """Aligns the wakeups of all waiting requests, so that they share one probe."""
    await asyncio.sleep(interval - asyncio.get_running_loop().time() % interval)
