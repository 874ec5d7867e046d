"""Node selection and name resolution. Each IP address of a host name counts as a node."""

import asyncio
import contextlib
import math
import random
import socket
import ssl
import time

from ._addresses import Address
from ._credentials import is_clock_error
from ._errors import AttemptError, ParleyError
from ._http import IdleConnections, Node
from ._leader import LEADER_SECONDS, Leader
from ._requests import Request
from ._threads import unpatched

#: The minimum number of seconds between two lookups of one name.
_LOOKUP_INTERVAL = 1.0


class Nodes:
    """Used on the background loop. An unresolved name is represented by one node without an IP."""

    def __init__(self, addresses: list[Address], tls: ssl.SSLContext | None) -> None:
        self.idle = IdleConnections()
        self.all = [Node(address, tls, self.idle) for address in addresses]
        random.SystemRandom().shuffle(self.all)
        self.current = self.all[0]
        self.leader = Leader()
        self._tls = tls
        self._skewed: set[Node] = set()
        self._lookups: dict[Address, asyncio.Task[None]] = {}
        self._looked_up: dict[Address, float] = {}

    async def ensure_resolved(self, node: Node) -> None:
        """Gives the node an IP address if it has none. Raises `OSError` if its name is unknown."""
        if not node.ip:
            await asyncio.shield(self._lookup(node.address))

    def choose(self, request: Request, timeout: float, is_retry: bool = False) -> Node:
        """Chooses the node for the next attempt. Any thread may call this."""
        current, leader = self.current, self.leader.node
        request.is_at_leader = False
        # A failure at the leader must leave time for the usual attempts.
        if not leader or leader is current or is_retry or timeout < 4 * LEADER_SECONDS:
            return current
        is_refused = request.operation_count > 1 and time.monotonic() < leader.refuses_bulks_until
        request.is_at_leader = request.suits_leader and not is_refused
        return leader if request.is_at_leader else current

    def fail_over(self, node: Node, to: Node | None = None) -> None:
        """Switches `to` a node or to the next one, unless another request has already done so."""
        self.idle.close(node)
        self.leader.drop(node)
        if self.current is node:
            index = self.all.index(node) if node in self.all else -1
            self.current = to if to and to in self.all else self.all[(index + 1) % len(self.all)]
        self.refresh(node)

    def check_clock(self, node: Node, refusal: ParleyError) -> None:
        """Raises `AttemptError` if the node's clock is wrong. If all seem wrong, ours is."""
        if is_clock_error(refusal):
            self._skewed = {node, *self._skewed.intersection(self.all)}
            if not self._skewed.issuperset(self.all):
                raise AttemptError(refusal.detail, status=401)

    def refresh(self, node: Node) -> None:
        """Resolves a failing node's name again, because the node may have moved."""
        age = time.monotonic() - self._looked_up.get(node.address, -math.inf)
        if node.ip and not node.address.is_numeric and age >= _LOOKUP_INTERVAL:
            self._lookup(node.address)

    def _lookup(self, address: Address) -> asyncio.Task[None]:
        def forget(task: asyncio.Task[None]) -> None:
            del self._lookups[address]
            # A failed lookup keeps the known addresses.
            with contextlib.suppress(asyncio.CancelledError):
                task.exception()

        if address not in self._lookups:
            self._looked_up[address] = time.monotonic()
            self._lookups[address] = asyncio.create_task(self._resolve(address))
            self._lookups[address].add_done_callback(forget)
        return self._lookups[address]

    async def _resolve(self, address: Address) -> None:
        lookup = unpatched("socket", "getaddrinfo")
        found = await asyncio.to_thread(lookup, address.host, address.port, 0, socket.SOCK_STREAM)
        # Spread clients over the addresses, but start with the family that the system prefers.
        preferred = found[0][0]
        random.SystemRandom().shuffle(found)
        found.sort(key=lambda entry: entry[0] != preferred)
        ips = list(dict.fromkeys(_ip(entry[4]) for entry in found))
        known = [node for node in self.all if node.address == address]
        for node in known:
            node.ip = node.ip or ips[0]
            if node.ip not in ips:
                self.all.remove(node)
                self.leader.drop(node)
        new = [ip for ip in ips if all(node.ip != ip for node in known)]
        self.all += [Node(address, self._tls, self.idle, ip) for ip in new]
        if self.current not in self.all:
            self.current = self.all[-1]


def _ip(socket_address: tuple[str, int] | tuple[str, int, int, int]) -> str:
    """A link-local IPv6 address needs its zone."""
    ip, *rest = socket_address
    return f"{ip}%{rest[2]}" if len(rest) == 3 and rest[2] else ip
