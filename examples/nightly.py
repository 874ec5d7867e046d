"""A nightly job that runs once, although cron starts it on three hosts.

    nightly.py COMMAND...

One host runs the command, and its output (the last 150 kB) goes to the queue "reports". The other
hosts wait: if that host dies, or the command fails there, the next one takes over.
"""

import asyncio
import contextlib
import os
import signal
import socket
import sys
from datetime import UTC, datetime

from parley import AsyncParley, ParleyError


async def output_of(command: list[str]) -> str:
    process = await asyncio.create_subprocess_exec(
        *command, stdout=asyncio.subprocess.PIPE, start_new_session=True
    )
    try:
        output, _ = await process.communicate()
    except asyncio.CancelledError:
        # The lock was lost, or a signal arrived. The command and its children must stop too.
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
        raise
    if process.returncode:
        raise ChildProcessError(f"{command[0]} exited with code {process.returncode}")
    # A message is limited to 1 MiB, and JSON may escape one byte as six.
    return output[-150_000:].decode(errors="replace")


async def run_once(day: str, command: list[str]) -> None:
    for number in (signal.SIGTERM, signal.SIGHUP):
        if (task := asyncio.current_task()) and signal.getsignal(number) != signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    async with AsyncParley() as parley, parley.lock("nightly", ttl=10) as lock:
        # The lock keeps two hosts from running at the same time. The register keeps a host from
        # repeating the job, however late it starts.
        last = await parley.registers.get("nightly")
        if last and last.value >= day:
            print(f"The report for {day} already exists.")
            return
        report = {"day": day, "host": socket.gethostname(), "text": await output_of(command)}
        # Atomic, and only while we hold the lock, so each day gets exactly one report.
        await lock.commit(
            [
                parley.operation("queue.send", "reports", report),
                parley.operation("register.set", "nightly", {"value": day}),
            ]
        )
        print(f"The report for {day} was created on this host.")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        asyncio.run(run_once(datetime.now(UTC).date().isoformat(), sys.argv[1:]))
    except (OSError, ParleyError) as error:
        sys.exit(str(error))
    except asyncio.CancelledError:
        sys.exit("Stopped by a signal.")
