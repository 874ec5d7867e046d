"""Keeps a copy of a user's inbox current.

A node sends whole entries, which replace ours. It asks for a reload after each `listen`, and when
it cannot say what has changed. Any node may serve the pages, so they may be older or newer than the
notices that arrive meanwhile. Those are applied on top: if one is older, another one follows.
"""

import asyncio
from typing import NamedTuple

from ._arguments import Duration, log, seconds
from ._chat_calls import listed_entries
from ._cluster import Cluster
from ._errors import Unavailable
from ._messages import Event, RoomInfo, parse_room
from ._rooms import Listening
from ._websocket import Data

#: The only event. It is buffered at most once, because the reader looks at the current state.
_CHANGED = Event("room_changed", "")


class _Entry(NamedTuple):
    sort_key: str
    room: RoomInfo


#: By room ID. None stands for a room that is gone.
_Changes = dict[str, _Entry | None]


class InboxCopy(Listening):
    """The private and subscribed rooms of one user. Its properties are thread-safe."""

    def __init__(self, cluster: Cluster, user: str, prefix: str) -> None:
        if not isinstance(prefix, str):
            raise TypeError(f'prefix must be a string such as "ticket/", not {prefix!r}.')
        super().__init__(cluster, user, {"inbox": True}, name="inbox")
        self._prefix = prefix
        #: Replaced rather than changed, because other threads read it.
        self._entries: dict[str, _Entry] = {}
        self._is_current = False
        self._loader: asyncio.Task[None] | None = None
        self._must_load = False
        #: What the notices have said since the current load began.
        self._changes: _Changes = {}
        #: Why the latest load has failed, if it has.
        self._load_error = ""

    # The caller's side

    @property
    def rooms(self) -> list[RoomInfo]:
        entries = sorted(self._entries.values(), key=lambda entry: entry.sort_key, reverse=True)
        return [entry.room for entry in entries]

    @property
    def unread_count(self) -> int:
        return sum(entry.room.unread_count or 0 for entry in self._entries.values())

    @property
    def badge_count(self) -> int:
        return sum(entry.room.badge_count or 0 for entry in self._entries.values())

    @property
    def is_current(self) -> bool:
        has_ended = self.is_ending or self.cluster.is_closed or self.cluster.is_inherited
        return self._is_current and not has_ended

    async def join(self) -> None:
        await super().join()
        await self.ready(None)

    async def ready(self, timeout: Duration | None) -> None:
        limit = self.cluster.timeout if timeout is None else seconds(timeout)
        try:
            async with asyncio.timeout(limit):
                while not self.is_current:
                    await self._wait_for_change()
        except TimeoutError:
            cause = self._load_error or self._retry.causes
            detail = f"The {self._subject} is not current after {limit:g} s. {cause}"
            raise Unavailable(detail.strip()) from None

    # The connection

    def _on_event(self, kind: str, data: Data) -> None:
        if kind != "inbox_changed":
            return
        if data.get("reload"):
            self._must_load = True
            self._loader = self._loader or self.cluster.spawn(self._load())
            return self._update(self._entries, is_current=False)
        changes = dict.fromkeys(data["removed"]) | self._parse(data["rooms"])
        if self._loader:
            self._changes |= changes
        elif any(self._entries.get(id) != entry for id, entry in changes.items()):
            self._update(_apply(changes, self._entries), self._is_current)

    def _on_disconnected(self) -> None:
        self._cancel_load()
        self._update(self._entries, is_current=False)

    async def _unsubscribe(self) -> None:
        self._cancel_load()
        await super()._unsubscribe()

    async def _load(self) -> None:
        while self._must_load:
            self._must_load, self._changes = False, {}
            try:
                entries = self._parse(await listed_entries(self.cluster, self._user, self._prefix))
            except Unavailable as error:
                log.warning("The %s is loaded again: %s", self._subject, error)
                self._must_load, self._load_error = True, str(error)
                await asyncio.sleep(1)
            except Exception as error:
                self._failure = error
                return self._notify()
            else:
                self._load_error = ""
                self._update(_apply(self._changes, entries), is_current=not self._must_load)
        self._loader = None

    def _cancel_load(self) -> None:
        if self._loader:
            self._loader.cancel()
        self._loader, self._load_error = None, ""

    def _parse(self, rooms: list[Data]) -> dict[str, _Entry]:
        return {
            room["room_id"]: _Entry(room["sort_key"], parse_room(room))
            for room in rooms
            if room["room_name"].startswith(self._prefix)
        }

    def _update(self, entries: dict[str, _Entry], is_current: bool) -> None:
        if entries is self._entries and is_current == self._is_current:
            return
        self._entries, self._is_current = entries, is_current
        if not self._unread and not self.cluster.is_closed:
            self._unread.append(_CHANGED)
        self._notify()


def _apply(changes: _Changes, entries: dict[str, _Entry]) -> dict[str, _Entry]:
    result = dict(entries)
    for id, entry in changes.items():
        if entry:
            result[id] = entry
        else:
            result.pop(id, None)
    return result
