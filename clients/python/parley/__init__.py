"""Clients for a Parley cluster: `Parley` is blocking, `AsyncParley` is for asyncio."""

from ._async import AsyncJob, AsyncLock, AsyncParley
from ._async_chat import AsyncChat, AsyncLiveInbox, AsyncRoom, AsyncSignals
from ._async_values import AsyncCache, AsyncRegisters
from ._blocking import Job, Lock, Parley
from ._blocking_chat import Chat, LiveInbox, Room, Signals
from ._blocking_values import Cache, Registers
from ._downloads import FileInfo
from ._errors import (
    Conflict,
    Full,
    LeaseLost,
    Locked,
    OutcomeUnknown,
    ParleyError,
    PermanentError,
    Postpone,
    Unavailable,
)
from ._images import File, ImageInfo
from ._jobs import FailedDelivery, JobInfo, JobState
from ._messages import (
    Change,
    Event,
    History,
    Inbox,
    Message,
    ReadPosition,
    Restriction,
    RestrictionInfo,
    Role,
    RoomChange,
    RoomInfo,
    Subscriber,
)
from ._queues import JobID
from ._requests import Operation
from ._routes import VERSION
from ._schedules import AsyncSchedules, Schedule, Schedules
from ._sources import AsyncSources, Source, Sources
from ._values import Entry, Register
from ._watches import AsyncWatch, Watch

__version__ = VERSION
__all__ = [
    "AsyncCache",
    "AsyncChat",
    "AsyncJob",
    "AsyncLiveInbox",
    "AsyncLock",
    "AsyncParley",
    "AsyncRegisters",
    "AsyncRoom",
    "AsyncSchedules",
    "AsyncSignals",
    "AsyncSources",
    "AsyncWatch",
    "Cache",
    "Change",
    "Chat",
    "Conflict",
    "Entry",
    "Event",
    "FailedDelivery",
    "File",
    "FileInfo",
    "Full",
    "History",
    "ImageInfo",
    "Inbox",
    "Job",
    "JobID",
    "JobInfo",
    "JobState",
    "LeaseLost",
    "LiveInbox",
    "Lock",
    "Locked",
    "Message",
    "Operation",
    "OutcomeUnknown",
    "Parley",
    "ParleyError",
    "PermanentError",
    "Postpone",
    "ReadPosition",
    "Register",
    "Registers",
    "Restriction",
    "RestrictionInfo",
    "Role",
    "Room",
    "RoomChange",
    "RoomInfo",
    "Schedule",
    "Schedules",
    "Signals",
    "Source",
    "Sources",
    "Subscriber",
    "Unavailable",
    "Watch",
]
