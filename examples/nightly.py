"""A nightly job that keeps running as long as one of its hosts does.

    nightly.py COMMAND...

Start it on several hosts. At 03:00 UTC, one of them runs the command, and its output (the last
150 kB) goes to the queue "reports". If that host dies, or the command fails, the job is retried.
"""

import asyncio
import contextlib
import os
import signal
import socket
import sys
from datetime import UTC, datetime

from parley import AsyncJob, AsyncParley, ParleyError


async def output_of(command: list[str]) -> str:
    process = await asyncio.create_subprocess_exec(
        *command, stdout=asyncio.subprocess.PIPE, start_new_session=True
    )
    try:
        output, _ = await process.communicate()
    except asyncio.CancelledError:
        # The job was lost, or a signal arrived. The command and its children must stop too.
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
        raise
    if process.returncode:
        raise ChildProcessError(f"{command[0]} exited with code {process.returncode}")
    # A message is limited to 1 MiB, and JSON may escape one byte as six.
    return output[-150_000:].decode(errors="replace")


async def serve(command: list[str]) -> None:
    async def make_report(job: AsyncJob) -> None:
        # A job that somebody sent by hand has no due time.
        due = (job.scheduled_at or datetime.now(UTC)).isoformat()
        report = {"due": due, "host": socket.gethostname(), "text": await output_of(command)}
        # Atomic with the acknowledgment, so each job gets one report, however often it runs.
        await job.commit([parley.operation("queue.send", "reports", report)])
        print(f"The report for {due} was created on this host.", flush=True)

    # `work` handles SIGTERM and SIGINT itself.
    stop = asyncio.Event()
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, stop.set)
    async with AsyncParley() as parley:
        # Every host sets the same schedule, and the cluster sends one job per night. The group
        # keeps a late run from overlapping with the next one, so a failing command gets few tries.
        await parley.schedules.set(
            "nightly", "report", {}, cron="0 3 * * *", group="report", attempts=5, backoff=60
        )
        await parley.work("nightly", make_report, lease=10, grace=0, stop=stop)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    try:
        asyncio.run(serve(sys.argv[1:]))
    except ParleyError as error:
        sys.exit(str(error))
