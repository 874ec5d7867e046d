"""The Python workers of test_endings.py. Arguments: kind, queue, and perhaps a hang timeout."""

import asyncio
import contextlib
import os
import sys
import threading
from typing import Any

from parley import AsyncJob, AsyncParley, Job, Parley, PermanentError, Postpone


class Unprintable(Exception):
    def __str__(self) -> str:
        raise SystemExit


class Unusual(BaseException):
    pass


def caused(error: Exception, cause: Exception) -> Exception:
    error.__cause__ = cause
    return error


def cyclic() -> Exception:
    first = ValueError("first")
    return caused(first, caused(ValueError("second"), first))


def end_job(job: Job | AsyncJob) -> object:
    if job.data["ending"] == "hangs":
        threading.Event().wait()
    if job.data["ending"] == "crashes":
        os._exit(3)
    circle: list[Any] = []
    circle.append(circle)
    outcome = {
        "nothing": None,
        "false": False,
        "large": "x" * (1 << 20),
        "not_json": float("inf"),
        "circular": circle,
        "error": ValueError("no stock"),
        "long_error": ValueError("long\n" * 50_000),
        "cause": caused(RuntimeError("no order"), OSError("no route")),
        "cyclic_cause": cyclic(),
        "group": ExceptionGroup(
            "all", [ValueError("one"), ExceptionGroup("all", [OSError("two")])]
        ),
        "permanent": PermanentError("no account"),
        "permanent_in_group": ExceptionGroup(
            "all", [*map(OSError, range(20)), PermanentError("no")]
        ),
        "permanent_cause": caused(RuntimeError("no order"), PermanentError("no account")),
        "unprintable": Unprintable(),
        "unusual": Unusual(),
        "stop_iteration": StopIteration(),
        "generator_exit": GeneratorExit(),
        "canceled": asyncio.CancelledError(),
        "exits": SystemExit(3),
        "interrupted": KeyboardInterrupt(),
        "postponed": Postpone(3600),
        "postponed_in_group": ExceptionGroup("all", [Postpone(1), Postpone(3600)]),
        "postponed_and_failed": ExceptionGroup("all", [Postpone(3600), OSError("two")]),
        "postponed_too_long": lambda: Postpone(1e9),
    }[job.data["ending"]]
    outcome = outcome() if callable(outcome) else outcome
    if isinstance(outcome, BaseException):
        raise outcome
    return outcome


async def fail_in_task_group() -> None:
    async def child() -> None:
        await asyncio.sleep(0)
        raise ValueError("no child")

    async with asyncio.TaskGroup() as group:
        group.create_task(child())


async def end_async_job(job: AsyncJob) -> object:
    task = asyncio.current_task()
    assert task
    match job.data["ending"]:
        case "task_group":
            await fail_in_task_group()
        case "task_group_caught":
            with contextlib.suppress(ExceptionGroup):
                await fail_in_task_group()
        case "cancels_itself":
            task.cancel()
            await asyncio.Event().wait()
        case "cancels_itself_and_returns":
            task.cancel()
        case "hangs":
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            await asyncio.Event().wait()
        case _:
            await asyncio.sleep(0)
            return end_job(job)
    return None


kind, queue, *timeouts = sys.argv[1:]
options: dict[str, Any] = {"hang_timeout": float(timeouts[0]) or None} if timeouts else {}
if kind in ("threads", "gevent"):
    Parley().work(queue, end_job, grace=3600, **options)
else:
    handler: Any = end_async_job if kind == "asyncio" else end_job
    asyncio.run(AsyncParley().work(queue, handler, grace=3600, **options))
