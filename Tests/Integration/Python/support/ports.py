"""Loopback ports that no other test uses, in this process or in another.

A process reserves a block of 100 TCP ports by binding the block's first port for UDP, and hands out
each port once. `FreePorts` in Tests/Integration follows the same rule. The ports are below the
ephemeral range, so a killed node can bind its ports again.
"""

import random
import socket
from collections.abc import Iterable

#: The ports of `make up` and of the documents, before PORT_OFFSET is added.
DEFAULT_PORTS = [first + step for first in (7000, 8000, 8080, 8090, 9090) for step in range(4)]

_BLOCK = 100
#: They stay open until the process exits.
_reservations: list[socket.socket] = []
_unused: list[int] = []


def free_ports(count: int) -> list[int]:
    """They are consecutive, because the console infers the ports of other nodes from an offset."""
    if len(_unused) < count:
        first = free_offset(range(_BLOCK))
        _unused[:] = range(first, first + _BLOCK)
    return [_unused.pop(0) for _ in range(count)]


def free_offset(ports: Iterable[int]) -> int:
    """Reserves all of `ports` shifted by one offset, and returns the offset."""
    ports = list(ports)
    blocks = {port - port % _BLOCK for port in ports}
    offsets = range(10_000 - min(blocks), 32_000 - max(blocks), _BLOCK)
    for offset in random.sample(offsets, len(offsets)):
        sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in blocks]
        try:
            for reservation, block in zip(sockets, blocks, strict=True):
                reservation.bind(("127.0.0.1", block + offset))
            for port in ports:
                socket.create_server(("127.0.0.1", port + offset)).close()
        except OSError:
            for reservation in sockets:
                reservation.close()
        else:
            _reservations.extend(sockets)
            return offset
    raise OSError("all blocks of ports are reserved")
