"""Clients for a Parley cluster: `Parley` is blocking, `AsyncParley` is for asyncio."""

from ._async import AsyncCache, AsyncJob, AsyncLock, AsyncParley, AsyncRegisters, AsyncRoom
from ._blocking import Cache, Job, Lock, Parley, Registers, Room
from ._errors import (
    Conflict,
    Full,
    LeaseLost,
    Locked,
    OutcomeUnknown,
    ParleyError,
    PermanentError,
    Unavailable,
)
from ._jobs import FailedDelivery, JobInfo, JobState
from ._requests import Operation
from ._rooms import Message, RoomInfo
from ._routes import VERSION
from ._schedules import AsyncSchedules, Schedule, Schedules
from ._values import Entry, Register

__version__ = VERSION
__all__ = [
    "AsyncCache",
    "AsyncJob",
    "AsyncLock",
    "AsyncParley",
    "AsyncRegisters",
    "AsyncRoom",
    "AsyncSchedules",
    "Cache",
    "Conflict",
    "Entry",
    "FailedDelivery",
    "Full",
    "Job",
    "JobInfo",
    "JobState",
    "LeaseLost",
    "Lock",
    "Locked",
    "Message",
    "Operation",
    "OutcomeUnknown",
    "Parley",
    "ParleyError",
    "PermanentError",
    "Register",
    "Registers",
    "Room",
    "RoomInfo",
    "Schedule",
    "Schedules",
    "Unavailable",
]
