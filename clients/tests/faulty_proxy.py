"""An HTTP proxy between one client and the nodes, which loses responses and delays requests."""

import asyncio
import contextlib
import functools
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

FaultKind = Literal["lost response", "late request"]


@dataclass(eq=False)
class Fault:
    """Strikes the next change that contains `marker`, and closes the client's connection.

    The node's connection stays open until the node has responded, so it sees no hang-up.
    """

    kind: FaultKind
    marker: bytes
    #: Called when a 200 has been dropped, or when the node has responded to the late request.
    on_struck: Callable[[], object]
    #: A late request is held back until this is set.
    is_due: asyncio.Event = field(default_factory=asyncio.Event)


class FaultyProxy:
    """Has one port for each node."""

    def __init__(self) -> None:
        self.urls: list[str] = []
        self.armed: list[Fault] = []
        #: Those that have a request whose response has not come yet.
        self.in_progress: set[Fault] = set()
        #: Requests to these nodes are dropped with their connections.
        self.blocked: set[int] = set()
        #: The node that has last answered a change with 200.
        self.node: int | None = None
        self._servers: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()

    async def listen(self, node: int, port: int) -> None:
        accept = functools.partial(self._accept, node, port)
        self._servers.append(server := await asyncio.start_server(accept, "127.0.0.1", 0))
        self.urls.append(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")

    async def close(self) -> None:
        for server in self._servers:
            server.close()
        for task in self._connections:
            task.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def take_fault(self, request: bytes) -> Fault | None:
        fault = next((each for each in self.armed if each.marker in request), None)
        if fault:
            self.armed.remove(fault)
            self.in_progress.add(fault)
        return fault

    def _accept(
        self, node: int, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        task = asyncio.create_task(_Connection(self, node, reader, writer).serve(port))
        self._connections.add(task)
        task.add_done_callback(self._connections.discard)


class _Connection:
    def __init__(
        self,
        proxy: FaultyProxy,
        node: int,
        requests: asyncio.StreamReader,
        client: asyncio.StreamWriter,
    ) -> None:
        self._proxy = proxy
        self._node = node
        self._requests = requests
        self._client = client
        self._is_change = False
        self._fault: Fault | None = None

    async def serve(self, port: int) -> None:
        with contextlib.suppress(OSError), contextlib.closing(self._client):
            responses, node = await asyncio.open_connection("127.0.0.1", port)
            forwarding = asyncio.create_task(self._forward_requests(node))
            try:
                await self._forward_responses(responses)
            finally:
                forwarding.cancel()
                node.close()
                if self._fault:
                    self._proxy.in_progress.remove(self._fault)

    async def _forward_requests(self, node: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while not self._fault:
                request = await self._requests.readuntil(b"\r\n\r\n")
                if length := re.search(rb"\r\ncontent-length: *(\d+)", request, re.IGNORECASE):
                    request += await self._requests.readexactly(int(length[1]))
                if self._node in self._proxy.blocked:
                    break
                self._is_change = not request.startswith(b"GET")
                self._fault = self._proxy.take_fault(request) if self._is_change else None
                if self._fault and self._fault.kind == "late request":
                    self._client.close()
                    await self._fault.is_due.wait()
                node.write(request)
        if not self._fault:
            node.close()

    async def _forward_responses(self, responses: asyncio.StreamReader) -> None:
        while data := await responses.read(1 << 16):
            is_success = data.startswith(b"HTTP/1.1 200")
            if fault := self._fault:
                if is_success if fault.kind == "lost response" else fault.is_due.is_set():
                    fault.on_struck()
                return
            if is_success and self._is_change:
                self._proxy.node = self._node
            self._client.write(data)
