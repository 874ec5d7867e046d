"""Controls a driver: a small program that makes the calls of one library on command.

A driver gets its options as one JSON argument: `timeout`, and optionally `tokens`, which its token
function returns one by one, the last one repeatedly, or else `addresses`. `reuse` makes the client
keep a token, as Python always does. Everything else comes from PARLEY_* variables.
It reads one JSON command per line, such as `{"do": "get", "key": "a"}`, and prints
`{"ok": VALUE}` or `{"error": KIND, "status": ..., "reason": ..., "detail": ...}`. It creates its
client in the first command. drivers/driver.py shows the commands.
"""

import json
import os
import queue
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

DRIVERS = Path(__file__).parents[4] / "clients/tests/drivers"
#: Only a test that fails waits this long.
TIMEOUT = 60


class Driver:
    def __init__(
        self, command: list[str], options: object, environment: dict[str, str], log: Path
    ) -> None:
        self._log = log
        self._lines: queue.Queue[str] = queue.Queue()
        with log.open("wb") as errors:
            self.process = subprocess.Popen(
                [*command, json.dumps(options)],
                env=environment,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
            )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self._reader.join()
        self.process.__exit__(None, None, None)

    @property
    def stderr(self) -> str:
        return self._log.read_text()

    def begin(self, do: str, **fields: object) -> None:
        """Sends a command without waiting for its result."""
        assert self.process.stdin
        print(json.dumps({"do": do, **fields}), file=self.process.stdin, flush=True)

    def read(self) -> dict[str, Any]:
        """The next result, or the next job of a worker."""
        line = self._lines.get(timeout=TIMEOUT)
        assert line, f"the driver ended with {self.process.wait()}: {self.stderr}"
        return dict(json.loads(line))

    def call(self, do: str, **fields: object) -> Any:
        """The value of a command that must succeed."""
        self.begin(do, **fields)
        result = self.read()
        assert "error" not in result, result
        return result.get("ok")

    def failure(self, do: str, **fields: object) -> dict[str, Any]:
        """The result of a command that must fail."""
        self.begin(do, **fields)
        result = self.read()
        assert "error" in result, result
        return result

    def finish(self) -> int:
        """Closes the input, and returns the exit code."""
        assert self.process.stdin
        self.process.stdin.close()
        return self.process.wait(TIMEOUT)

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self._lines.put(line)
        self._lines.put("")


def hosts(directory: Path, *addresses: str) -> dict[str, str]:
    """The variables with which nodes.test has these addresses. Call it again to change them."""
    assert [*Path("/usr/lib").glob("*/libnss_wrapper.so")], "apt install libnss-wrapper"
    file, draft = directory / "hosts", directory / "hosts.new"
    draft.write_text("".join(f"{address} nodes.test\n" for address in addresses))
    # The wrapper notices a change by the modification time, in whole seconds.
    modified = file.stat().st_mtime + 1 if file.exists() else time.time()
    os.utime(draft, (modified, modified))
    draft.replace(file)
    return {"LD_PRELOAD": "libnss_wrapper.so", "NSS_WRAPPER_HOSTS": str(file)}


#: The fixture `start`.
Start = Callable[..., Driver]
