"""A nightly job that runs once, although cron starts it on three hosts.

    nightly.py COMMAND...

One host runs the command, and its output goes to the queue "reports". The other hosts wait:
if that host dies, or the command fails there, the next one takes over.
"""

import asyncio
import contextlib
import socket
import sys
from datetime import UTC, datetime

from parley import AsyncParley, LeaseLost


async def output_of(command: list[str]) -> str:
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    try:
        output, _ = await process.communicate()
    finally:
        # If the lock is lost, this task is cancelled, and the command must stop with it.
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()
    if process.returncode:
        raise ChildProcessError(f"{command[0]} has ended with code {process.returncode}")
    return output.decode(errors="replace")


async def run_once(day: str, command: list[str]) -> None:
    async with AsyncParley() as parley, parley.lock("nightly", ttl=10) as lock:
        # The lock keeps two hosts from running at the same time. The register keeps a host
        # from running after another, however late it starts.
        last = await parley.registers.get("nightly")
        if last and last.value >= day:
            print(f"The report of {day} is made already.")
            return
        report = {"day": day, "host": socket.gethostname(), "text": await output_of(command)}
        # Both or neither, and only while we hold the lock: each day gets exactly one report.
        await lock.commit(
            [
                parley.operation("queue.send", "reports", report),
                parley.operation("register.set", "nightly", {"value": day}),
            ]
        )
        print(f"The report of {day} was made here.")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        asyncio.run(run_once(datetime.now(UTC).date().isoformat(), sys.argv[1:]))
    except (ChildProcessError, LeaseLost) as error:
        sys.exit(str(error))
