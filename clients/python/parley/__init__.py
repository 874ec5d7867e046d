"""Clients for a Parley cluster: `Parley` is blocking, `AsyncParley` is for asyncio."""

from ._async import AsyncCache, AsyncJob, AsyncLock, AsyncParley, AsyncRegisters, AsyncRoom
from ._blocking import Cache, Job, Lock, Parley, Registers, Room
from ._errors import Conflict, Full, LeaseLost, Locked, OutcomeUnknown, ParleyError, Unavailable
from ._requests import Operation
from ._rooms import Message, RoomInfo
from ._routes import VERSION
from ._values import Entry, Register

__version__ = VERSION
__all__ = [
    "AsyncCache",
    "AsyncJob",
    "AsyncLock",
    "AsyncParley",
    "AsyncRegisters",
    "AsyncRoom",
    "Cache",
    "Conflict",
    "Entry",
    "Full",
    "Job",
    "LeaseLost",
    "Lock",
    "Locked",
    "Message",
    "Operation",
    "OutcomeUnknown",
    "Parley",
    "ParleyError",
    "Register",
    "Registers",
    "Room",
    "RoomInfo",
    "Unavailable",
]
