#!/usr/bin/env python3
"""Proxies the links between nodes, so that a node can be partitioned: links.py NAME:PORT:TARGET...

NAME is the two nodes of a link, such as 1-2. Connections to PORT on 127.0.0.1 go to TARGET.
Commands come from standard input: `cut N` cuts all links of node N, and `heal` restores all links.
Data and new connections on a cut link are held back, as in a network that drops every packet.
The program exits at the end of its input.
"""

import asyncio
import sys


class Link:
    def __init__(self, text: str) -> None:
        name, port, target = text.split(":")
        self.nodes = name.split("-")
        self.port, self.target = int(port), int(target)
        self.is_up = asyncio.Event()
        self.is_up.set()

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await self.is_up.wait()
            target_reader, target_writer = await asyncio.open_connection("127.0.0.1", self.target)
        except OSError:
            writer.close()
            return
        both = [self.forward(reader, target_writer), self.forward(target_reader, writer)]
        await asyncio.gather(*both)

    async def forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while data := await reader.read(1 << 16):
                await self.is_up.wait()
                writer.write(data)
                await writer.drain()
            await self.is_up.wait()
        except OSError:
            pass
        writer.close()


async def main() -> None:
    links = [Link(text) for text in sys.argv[1:]]
    for link in links:
        await asyncio.start_server(link.accept, "127.0.0.1", link.port)
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    print("ready", flush=True)
    while line := (await lines.readline()).decode().split():
        for link in links:
            if line[0] == "heal":
                link.is_up.set()
            elif line[1] in link.nodes:
                link.is_up.clear()


asyncio.run(main())
