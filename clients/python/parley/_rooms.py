"""Keeps a user in a chat room, or listening for signals, across node failures."""

import asyncio
import contextlib
import re
from collections import deque
from typing import NamedTuple

from ._arguments import flag, log, warn_once
from ._calls import new_key
from ._chat_calls import get_room
from ._cluster import Cluster
from ._errors import AttemptError, ParleyError
from ._jobs import record
from ._json import encode
from ._messages import (
    Event,
    RestrictionInfo,
    RoomInfo,
    check_data,
    parse_message,
    parse_position,
    parse_restriction,
    parse_room,
    parse_room_change,
    parse_signal,
    parse_users_change,
    present,
)
from ._requests import build_request
from ._retries import RetryState
from ._subscriptions import Subscription, shared_socket
from ._websocket import ChatConnection, Data, NotMember

#: The limit on buffered events. Further ones are dropped, and messages and their changes are
#: fetched again once the reader has caught up. Reading from the connection cannot pause, because it
#: also carries other rooms, responses and pings.
_MAX_UNREAD = 1_000


async def list_rooms(cluster: Cluster) -> list[RoomInfo]:
    async with shared_socket(cluster, key=object()) as socket:
        return await socket.attempt(RetryState(cluster), _discover)


async def _discover(chat: ChatConnection, retry: RetryState, **filters: object) -> list[RoomInfo]:
    """Fetches all pages."""
    query = present(**filters)
    rooms: list[RoomInfo] = []
    while True:
        answer = await chat.request("discover_rooms", query, retry.remaining)
        if answer.get("outdated"):
            raise AttemptError("it has no leader", status=503)
        if answer.get("cause"):
            raise _removal(query["username"], query["name"], answer)
        rooms += map(parse_room, answer["rooms"])
        if answer.get("next") is None:
            return rooms
        query["after"] = answer["next"]


def _removal(user: str, room: str, data: Data) -> ParleyError:
    detail = f"{user!r} has been {data.get('cause', 'removed')} from the room {room!r}."
    return ParleyError(detail, 403, answer=data)


class Start(NamedTuple):
    """Where the first join starts."""

    since: int | None
    epoch: int | None
    revision: int | None
    history: int | None
    #: The room that these numbers refer to, if they come from a position.
    room_id: str = ""

    def unless(self, position: str | None) -> "Start":
        """A stored position overrides the other options, which then serve the first run only."""
        if position is None or not (text := str(position).strip()):
            return self
        if not (found := re.fullmatch(r"(\d{1,15}):(\d{1,15}):(\d{1,15}):(\S+)", text)):
            raise ValueError(f"position must be a value of room.position, not {position!r}.")
        return Start(int(found[1]), int(found[2]), int(found[3]), None, found[4])


class Membership(Subscription):
    """One user who has joined or watches one room. Its attributes are thread-safe."""

    max_per_socket = 1_000

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        user: str,
        start: Start,
        watch: bool,
        create: bool,
        room_changes: bool,
        interruptions: bool,
    ) -> None:
        watch, create = flag("watch", watch), flag("create", create)
        since, epoch, revision, history, self._expected_id = start
        if since is not None and history is not None:
            warn_once("history is ignored if since is given, so that no message is skipped.")
            history = None
        if since is None and epoch:
            warn_once("epoch has no effect without since.")
        super().__init__(cluster, ("room", repr(name)), f"room {name!r}", interruptions)
        #: Empty until the room has been found.
        self.id = ""
        self.user = user
        self.members: list[str] = []
        self.restriction: RestrictionInfo | None = None
        self._restriction_loader: asyncio.Task[None] | None = None
        self._name = name
        self._is_watching = watch
        self._may_create = create and not watch
        #: Where the next join starts. After the first join, that is after the last buffered
        #: message, and after the last buffered change.
        self._position: Data = dict(since=since, epoch=epoch, revision=revision, limit=history)
        #: The position after the last message or change that the caller has read.
        self.position = self._format_position(start.room_id) if start.room_id else None
        #: The position after each buffered message and change.
        self._unread_positions: deque[str] = deque()
        #: The members according to the buffered events; None before the first join.
        self._announced: set[str] | None = None
        self._reports_changes = flag("room_changes", room_changes)
        #: The description, data and closed flag according to the buffered events, as JSON. It is
        #: empty before the first join.
        self._details = b""
        self._has_gap = False
        self._is_dropping = False

    # The caller's side

    def pop(self) -> Event | None:
        if (event := super().pop()) and event.message:
            self.position = self._unread_positions.popleft()
        return event

    async def room_id(self) -> str:
        await self.join()
        return self.id

    async def send(self, text: str, data: object, mark_read: bool) -> int:
        # A node would close the connection on a very long message, without giving a reason.
        if not isinstance(text, str) or len(text) > 100_000:
            raise ParleyError("A message must be a string of 1 to 5,000 characters.", 400)
        if self._is_watching:
            raise ParleyError("A watcher cannot send: join the room, or use chat.publish.", 403)
        if data is not None:
            check_data(data)
        message = present(username=self.user, content=text, data=data, client_message_id=new_key())
        message |= present(mark_read=mark_read or None)
        retry = RetryState(self.cluster)
        retry.has_expiring_key = True
        while True:
            await retry.wait_for_attempt()
            chat = await self._joined_chat(retry)
            try:
                answer = await chat.request(
                    "send_message", message | {"room_id": self.id}, retry.remaining
                )
                return int(answer["sequence_number"])
            except NotMember as failure:
                retry.record(chat.node, failure)
                if self._chat is chat:
                    self._chat = None
                    self._request_rejoin()
            except AttemptError as failure:
                retry.record(chat.node, failure, is_mutation=True)
                assert self._socket
                await self._socket.recover(chat, failure)
            except ParleyError as error:
                # The earlier attempt may still arrive.
                if retry.in_doubt_since:
                    raise retry.error(str(error)) from None
                raise

    async def signal(self, name: str, data: object) -> None:
        if not isinstance(name, str) or not 1 <= len(name.encode()) <= 64:
            raise ParleyError("The name of a signal must be a string of 1 to 64 bytes.", 400)
        check_data(data)
        retry = RetryState(self.cluster)
        chat = await self._joined_chat(retry)
        fields = present(room_id=self.id, username=self.user, name=name, data=data)
        await chat.notify("signal", fields, retry.remaining)

    def _on_drained(self) -> None:
        if self._is_dropping:
            self._request_rejoin()

    # The connection

    async def _subscribe(self, chat: ChatConnection, retry: RetryState) -> None:
        if not self.id:
            self.id = await self._find(chat, retry)
            if self._expected_id not in ("", self.id):
                log.warning("The position is of another room, so %r starts over.", self._name)
                self._position, self._has_gap = {"epoch": None}, True
        self._attach(chat, self.id)
        # Drop events that are still in flight: they are sent again after the join.
        self._is_dropping = self._must_join = True
        self._set_live(False)
        fields = present(room_id=self.id, username=self.user, **self._position)
        if self._is_watching:
            await chat.request("watch_room", fields, retry.remaining)
        else:
            await chat.request("join_room", fields | {"updates": True}, retry.remaining)

    def _farewell(self) -> tuple[str, Data]:
        if self._is_watching:
            return "unwatch_room", {"room_id": self.id}
        return "leave_room", {"room_id": self.id, "username": self.user}

    async def _find(self, chat: ChatConnection, retry: RetryState) -> str:
        # Twice, because somebody else may create the room at the same time.
        for _ in range(2):
            # Look it up first, because a token may allow reading a room but not creating it.
            for room in await _discover(chat, retry, name=self._name, username=self.user):
                if room.name == self._name:
                    return room.id
            if not self._may_create:
                detail = (
                    f"There is no room {self._name!r} that {self.user!r} may read. "
                    "Use chat.create_room, or join with create=True to create a public room."
                )
                raise ParleyError(detail, 404, str(chat.node))
            if room_id := await self._create(retry):
                return room_id
        detail = f"The room {self._name!r} is private, and {self.user!r} is not one of its users."
        raise ParleyError(detail, 403, str(chat.node))

    async def _create(self, retry: RetryState) -> str | None:
        """Over HTTP, where it has a key. A late attempt could bring back a deleted room."""
        body = {"room_name": self._name, "creator_id": self.user}
        answer = await self.cluster.send(build_request("room.create", None, body), retry)
        if answer.problem.get("error_code") == "NAME_TAKEN":
            return answer.problem.get("room_id")
        return str(answer.json()["room_id"])

    def _on_event(self, kind: str, data: Data) -> None:
        is_ours = data.get("username") == self.user and not self._is_watching
        match kind:
            case "new_message":
                self._on_new_message(data)
            case "message_edited" | "message_deleted":
                self._on_change(data)
            case "signal":
                self._buffer(parse_signal(data))
            case "room_changed" if self._reports_changes:
                self._on_room_changed(data)
            case "users_changed" if self._reports_changes:
                self._buffer(parse_users_change(data))
            case "join_room_success" | "watch_room_success":
                self._on_joined(data)
            case "restriction_changed":
                self._set_restriction(data)
                if self.restriction and not self.restriction.restricted_at:
                    self._restriction_loader = self.cluster.spawn(self._load_restriction())
            case "member_joined":
                self._on_members({*self.members, data["username"]})
            case "member_left" if not is_ours:
                self._on_members({*self.members} - {data["username"]})
            case "member_left" | "watch_ended" if data.get("reason") == "Removed":
                self._failure = _removal(self.user, self._name, data)
                self._notify()
            # After a deletion, the join fails, which reports it to the caller.
            case "member_left" | "watch_ended" | "room_deleted":
                self._request_rejoin()

    def _on_joined(self, data: Data) -> None:
        epoch, revision = data.get("epoch", 0), data["revision"]
        self._position = {"since": data["history_from"] - 1, "epoch": epoch, "revision": revision}
        self.position = self.position or self._format_position(self.id)
        self._set_restriction(data)
        self._has_gap |= not data["history_complete"]
        self._is_dropping = self._must_join = False
        if self._has_room():
            self._set_live(True)
        self._on_members({*data["members"]})
        if self._reports_changes:
            self._announce_missed_changes(data)

    def _set_restriction(self, data: Data) -> None:
        if self._restriction_loader:
            self._restriction_loader.cancel()
        self.restriction, self._restriction_loader = parse_restriction(data), None

    async def _load_restriction(self) -> None:
        """The event lacks the details. If the room cannot be read, they stay unknown."""
        with contextlib.suppress(ParleyError):
            room = await get_room(self.cluster, self.id, self.user)
            # Otherwise, another event is on its way.
            if self.restriction and self.restriction.restriction == room.restriction:
                self.restriction = record(RestrictionInfo, vars(room))

    def _announce_missed_changes(self, joined: Data) -> None:
        if not self._details:
            self._details = _details(joined)
            return
        if _details(joined) != self._details:
            self._on_room_changed(joined)
        if joined.get("private"):
            self._buffer(parse_users_change({}))

    def _on_room_changed(self, data: Data) -> None:
        if self._buffer(parse_room_change(data)):
            self._details = _details(data)

    def _on_members(self, members: set[str]) -> None:
        """Also announces who has come or gone while events were dropped or the node was down."""
        self.members = sorted(members)
        if self._announced is None:
            self._announced = None if self._is_dropping else members
        elif self._has_room():
            # All at once, or a room with more changes than `_MAX_UNREAD` would need many joins.
            self._unread += [Event("left", user) for user in sorted(self._announced - members)]
            self._unread += [Event("joined", user) for user in sorted(members - self._announced)]
            self._announced = members
            self._notify()

    def _on_new_message(self, data: Data) -> None:
        if self._is_dropping:
            return
        sequence, epoch = data["sequence_number"], data.get("epoch", 0)
        last = self._position["since"] if epoch == self._position["epoch"] else 0
        if sequence <= last:
            return
        message = parse_message(data, gap=self._has_gap or sequence > last + 1)
        if self._buffer(Event("message", message.username, message), since=sequence, epoch=epoch):
            self._has_gap = False

    def _on_change(self, data: Data) -> None:
        message = parse_message(data)
        event = Event("deleted" if message.deleted else "edited", message.username, message)
        if message.revision > (self._position.get("revision") or 0):
            self._buffer(event, revision=message.revision)

    def _buffer(self, event: Event, **position: int) -> bool:
        if has_room := self._has_room():
            if event.message:
                self._position |= position
                self._unread_positions.append(self._format_position(self.id))
            self._unread.append(event)
            self._notify()
        return has_room

    def _format_position(self, room_id: str) -> str:
        return "{since}:{epoch}:{revision}:".format_map(self._position) + room_id

    def _has_room(self) -> bool:
        self._is_dropping |= len(self._unread) >= _MAX_UNREAD
        if self._is_dropping:
            self._set_live(False)
        return not self._is_dropping


def _details(data: Data) -> bytes:
    """As JSON, because the caller may change an event's `data`, and because `1 == True`."""
    event = parse_room_change(data)
    return encode([event.description, event.data, event.closed])


class Listening(Subscription):
    """The signals and read positions of one user. They are dropped while the buffer is full."""

    max_per_socket = 100

    def __init__(
        self,
        cluster: Cluster,
        user: str,
        options: dict[str, bool],
        interruptions: bool = False,
        name: str = "signal stream",
    ) -> None:
        super().__init__(cluster, ("user", repr(user)), f"{name} of {user!r}", interruptions)
        self._user = user
        self._fields = {"username": user} | {key: on for key, on in options.items() if on}

    async def _subscribe(self, chat: ChatConnection, retry: RetryState) -> None:
        # The node's refusal would not name this user, and so match no request.
        if not isinstance(self._user, str) or not 1 <= len(self._user.encode()) <= 255:
            raise ParleyError("The name of a user must be a string of 1 to 255 bytes.", 400)
        self._attach(chat, ("user", self._user))
        await chat.request("listen", self._fields, retry.remaining)

    def _farewell(self) -> tuple[str, Data]:
        return "unlisten", {"username": self._user}

    def _on_event(self, kind: str, data: Data) -> None:
        if len(self._unread) >= _MAX_UNREAD:
            return self._set_live(False)
        if kind == "listen_success":
            self._set_live(True)
        elif kind == "signal":
            self._unread.append(parse_signal(data))
        elif kind == "marked_read":
            room_id, position = data["room_id"], parse_position(data)
            self._unread.append(Event("read", self._user, room_id=room_id, position=position))
        self._notify()

    def _on_drained(self) -> None:
        if self._chat and not self._chat.end_cause:
            self._set_live(True)
