"""Makes the calls that history_trial.py asks for, concurrently, with one `AsyncParley`."""

import asyncio
import contextlib
import json
import sys
from typing import Any

from parley import AsyncLock, AsyncParley, ParleyError

parley = AsyncParley()
holds: dict[int, tuple[AsyncLock, contextlib.AsyncExitStack]] = {}


async def perform(command: dict[str, Any]) -> object:
    caller, key = command["caller"], command["key"]
    value, version = command.get("value"), command.get("if_version")
    match command["do"]:
        case "value.get":
            entry = await parley.cache.entry(key)
            return entry and {"value": entry.data, "version": entry.version}
        case "value.set":
            return {"version": await parley.cache.set(key, value, version=version)}
        case "value.delete":
            await parley.cache.delete(key)
        case "value.increment":
            return {"value": await parley.cache.increment(key)}
        case "register.get":
            found = await parley.registers.get(key)
            return found and {"value": int(found.value), "version": found.version}
        case "register.set":
            return {"version": await parley.registers.set(key, str(value), version=version)}
        case "lock.acquire":
            block = contextlib.AsyncExitStack()
            lock = await block.enter_async_context(parley.lock(key, wait=command["wait"]))
            holds[caller] = lock, block
            return {"fence": lock.fence}
        case "lock.commit":
            write = parley.operation("register.set", command["register"], {"value": str(value)})
            return {"version": (await holds[caller][0].commit([write]))[0]["version"]}
        case "lock.release":
            await holds.pop(caller)[1].aclose()
    return None


async def answer(command: dict[str, Any]) -> None:
    try:
        response = {"result": await perform(command)}
    except ParleyError as error:
        response = {"error": type(error).__name__, "detail": str(error)}
    print(json.dumps({"caller": command["caller"], **response}), flush=True)


async def main() -> None:
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as tasks:
        async for line in lines:
            tasks.create_task(answer(json.loads(line)))


asyncio.run(main())
