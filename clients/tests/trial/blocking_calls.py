"""Makes the calls that history_trial.py asks for, concurrently, with one `Parley`."""

import contextlib
import json
import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from parley import Lock, Parley, ParleyError

parley = Parley()
holds: dict[int, tuple[Lock, contextlib.ExitStack]] = {}


def perform(command: dict[str, Any]) -> object:
    caller, key = command["caller"], command["key"]
    value, version = command.get("value"), command.get("if_version")
    match command["do"]:
        case "value.get":
            entry = parley.cache.entry(key)
            return entry and {"value": entry.data, "version": entry.version}
        case "value.set":
            return {"version": parley.cache.set(key, value, version=version)}
        case "value.delete":
            parley.cache.delete(key)
        case "value.increment":
            return {"value": parley.cache.increment(key)}
        case "register.get":
            found = parley.registers.get(key)
            return found and {"value": int(found.value), "version": found.version}
        case "register.set":
            return {"version": parley.registers.set(key, str(value), version=version)}
        case "lock.acquire":
            block = contextlib.ExitStack()
            lock = block.enter_context(parley.lock(key, wait=command["wait"]))
            holds[caller] = lock, block
            return {"fence": lock.fence}
        case "lock.commit":
            write = parley.operation("register.set", command["register"], {"value": str(value)})
            return {"version": holds[caller][0].commit([write])[0]["version"]}
        case "lock.release":
            holds.pop(caller)[1].close()
    return None


def answer(command: dict[str, Any]) -> None:
    try:
        response = {"result": perform(command)}
    except ParleyError as error:
        response = {"error": type(error).__name__, "detail": str(error)}
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os.write(1, json.dumps({"caller": command["caller"], **response}).encode() + b"\n")


with ThreadPoolExecutor(16) as pool:
    for line in sys.stdin:
        pool.submit(answer, json.loads(line))
