"""Measures the cost of many waiters and much stored data: bench_crowds.py HOST:PORT ...

At each load level, such as 10, 100 and 1,000 clients waiting for one lock, it measures the
throughput and latency of unrelated cache writes. If the load costs nothing, all rows of a table
show the same figures. `make bench-peers CROWDS=1` runs this.
"""

import asyncio
import json
import sys
import time
from collections.abc import Callable
from typing import Any

NODES = [tuple(node.split(":")) for node in sys.argv[1:]]
#: The path or the body of the item with a number.
Item = Callable[[int], Any]


class Client:
    """A keep-alive connection with one request at a time."""

    def __init__(self, node: int = 0) -> None:
        self.host, self.port = NODES[node % len(NODES)]
        self.reader: asyncio.StreamReader
        self.writer: asyncio.StreamWriter | None = None

    async def send(self, method: str, target: str, body: bytes = b"") -> None:
        if self.writer is None:
            self.reader, self.writer = await asyncio.open_connection(self.host, int(self.port))
        head = f"{method} {target} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n"
        self.writer.write(head.encode() + body)

    async def answer(self) -> tuple[int, Any]:
        head = await self.reader.readuntil(b"\r\n\r\n")
        length = 0
        for line in head.split(b"\r\n"):
            if line.lower().startswith(b"content-length:"):
                length = int(line.split(b":")[1])
        return int(head[9:12]), json.loads(await self.reader.readexactly(length) or b"null")

    async def ask(self, method: str, target: str, body: bytes = b"") -> tuple[int, Any]:
        await self.send(method, target, body)
        return await self.answer()

    def close(self) -> None:
        if self.writer is not None:
            self.writer.close()


async def probe() -> tuple[float, float, float]:
    """Returns writes per second over 16 connections, median latency in ms, and memory in MiB."""
    times = []
    end = time.monotonic() + 2

    async def write(number: int) -> None:
        client = Client(number)
        while (start := time.monotonic()) < end:
            status, answer = await client.ask("POST", f"/cache/probe{number}", b'{"data": 1}')
            assert status == 200, answer
            times.append(time.monotonic() - start)
        client.close()

    await asyncio.gather(*(write(number) for number in range(16)))
    memory = max(
        [
            (await Client(node).ask("GET", "/metrics"))[1]["memory_bytes"]
            for node in range(len(NODES))
        ]
    )
    times.sort()
    return len(times) / 2, times[len(times) // 2] * 1e3, memory / 2**20


async def row(size: int) -> None:
    rate, median, memory = await probe()
    print(f"{size:>12,} {rate:>12,.0f} {median:>12.2f} {memory:>12.0f}", flush=True)


def table(title: str) -> None:
    print(f"\n{title}\n{'':>12} {'writes/s':>12} {'median ms':>12} {'memory MB':>12}", flush=True)


async def lock_waiters() -> None:
    table("clients that wait for one lock")
    holder = Client()
    _, held = await holder.ask("POST", "/lock/crowd?owner=first&ttl=600")
    clients: list[Client] = []
    await row(0)
    for size in (10, 100, 1_000):
        while len(clients) < size:
            client = Client(len(clients))
            await client.send("POST", f"/lock/crowd?owner=w{len(clients)}&ttl=60&wait=600")
            clients.append(client)
        while (await holder.ask("GET", "/lock/crowd"))[1]["waiter_count"] < size:
            await asyncio.sleep(0.05)
        await row(size)
    start = time.monotonic()
    fences = [held["fence"]]

    async def pass_on(client: Client) -> None:
        status, grant = await client.answer()
        assert status == 200 and grant["fence"] > fences[-1], "two hold the lock"
        fences.append(grant["fence"])
        assert (await client.ask("DELETE", f"/lock/crowd?token={grant['token']}"))[0] == 200
        client.close()

    assert (await holder.ask("DELETE", f"/lock/crowd?token={held['token']}"))[0] == 200
    await asyncio.gather(*(pass_on(client) for client in clients))
    print(f"all {len(clients)} had it, one after the other, in {time.monotonic() - start:.1f} s")


async def long_polls() -> None:
    table("clients that wait for a message, each of another queue")
    clients: list[Client] = []
    for size in (100, 1_000, 10_000):
        while len(clients) < size:
            client = Client(len(clients))
            await client.send("GET", f"/queue/empty{len(clients)}?wait=600")
            clients.append(client)
        await asyncio.sleep(1)
        await row(size)
    status, _ = await Client().ask("POST", "/queue/empty9999", b'{"n": 1}')
    assert status == 200 and (await clients[9_999].answer())[0] == 200
    for client in clients:
        client.close()


async def fill(first: int, last: int, path: Item, body: Item, size: int) -> None:
    """Posts the items numbered from `first` to `last - 1`, `size` of them per request."""
    numbers = iter(range(first, last, size))

    async def work(node: int) -> None:
        client = Client(node)
        for start in numbers:
            if size == 1:
                status, answer = await client.ask(
                    "POST", path(start), json.dumps(body(start)).encode()
                )
            else:
                operations = [
                    {"method": "POST", "path": path(number), "body": body(number)}
                    for number in range(start, min(start + size, last))
                ]
                status, answer = await client.ask(
                    "POST", "/batch", json.dumps({"operations": operations}).encode()
                )
            assert status == 200, answer
        client.close()

    await asyncio.gather(*(work(node) for node in range(64)))


async def filled(
    title: str, sizes: tuple[int, ...], path: Item, body: Item, size: int = 50
) -> None:
    table(title)
    done = 0
    for count in sizes:
        await fill(done, count, path, body, size)
        done = count
        await row(count)


async def main() -> None:
    await lock_waiters()
    await long_polls()
    await filled(
        "messages in one queue",
        (1_000, 10_000, 100_000),
        lambda _: "/queue/long",
        lambda number: {"n": number},
        size=1,
    )
    client = Client()
    start = time.monotonic()
    for _ in range(300):
        _, taken = await client.ask("GET", "/queue/long")
        receipt = json.dumps({"receipt": taken["receipt"]}).encode()
        assert (await client.ask("POST", "/queue/long/ack", receipt))[0] == 200
    print(f"taken and acknowledged: {300 / (time.monotonic() - start):.0f}/s over one connection")
    await filled(
        "queues with a message",
        (100, 1_000, 10_000),
        lambda number: f"/queue/many{number}",
        lambda number: {"n": number},
    )
    await filled(
        "values in the cache",
        (10_000, 100_000, 1_000_000),
        lambda number: f"/cache/key{number}",
        lambda number: {"data": f"value {number}"},
    )


asyncio.run(main())
