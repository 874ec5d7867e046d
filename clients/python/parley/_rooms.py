"""Keeps a user in a chat room across node failures."""

import asyncio
import contextlib
import copy
from collections import deque
from dataclasses import dataclass
from datetime import datetime

from ._arguments import log, warn_once
from ._calls import new_key
from ._chat import Chat, Data, open_chat
from ._cluster import Cluster, RetryState
from ._errors import AttemptError, ParleyError, Unavailable

#: The limit on buffered messages. Further ones are dropped, and refetched once the reader has
#: caught up. Reading cannot pause, because the connection also carries responses and pings.
_MAX_UNREAD = 1_000


@dataclass(frozen=True)
class Message:
    """A chat message. To resume after it, pass its `sequence` as `since`, and its `epoch`."""

    username: str
    content: str
    sequence: int
    timestamp: datetime
    id: str
    #: Messages just before this one are missing: the room no longer has them.
    gap: bool
    epoch: int


@dataclass(frozen=True)
class RoomInfo:
    """An entry in the list of rooms."""

    id: str
    name: str
    description: str | None
    creator: str | None
    member_count: int


async def list_rooms(cluster: Cluster) -> list[RoomInfo]:
    retry = RetryState(cluster)
    while True:
        await retry.wait_for_attempt()
        node = cluster.node
        try:
            async with open_chat(cluster, node, retry) as chat:
                return await _discover(chat, retry)
        except AttemptError as failure:
            retry.record(node, failure)
            cluster.nodes.fail_over(node)


async def _discover(chat: Chat, retry: RetryState, name: str | None = None) -> list[RoomInfo]:
    """Fetches all pages. Older nodes ignore `name`, and send one page with all rooms."""
    fields = ("room_id", "room_name", "description", "creator_id", "member_count")
    query: Data = {} if name is None else {"name": name}
    rooms: list[RoomInfo] = []
    while True:
        answer = await chat.request("discover_rooms", query, retry.remaining)
        if answer.get("outdated"):
            raise AttemptError("it has no leader", status=503)
        rooms += [RoomInfo(*(room[field] for field in fields)) for room in answer["rooms"]]
        if answer.get("next") is None:
            return rooms
        query["after"] = answer["next"]


class Membership:
    """One user in one room. `members`, `pop` and `leave` are thread-safe."""

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        user: str,
        since: int | None,
        epoch: int | None,
        history: int | None,
    ) -> None:
        if since is not None and history is not None:
            warn_once("history is ignored if since is given, so that no message is skipped.")
            history = None
        if since is None and epoch:
            warn_once("epoch has no effect without since.")
        self.cluster = cluster
        self.members: list[str] = []
        self._name = name
        self._user = user
        self._id = ""
        #: Where the next join starts. After the first join, that is after the last buffered
        #: message.
        self._position: Data = {"since": since, "epoch": epoch, "limit": history}
        self._unread: deque[Message] = deque()
        self._has_joined = False
        self._has_gap = False
        self._is_dropping = False
        self._must_join = False
        self._is_closed = False
        self._chat: Chat | None = None
        self._failure: Exception | None = None
        self._last_failure = ""
        self._task: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()

    # The caller's side

    def pop(self) -> Message | None:
        with contextlib.suppress(IndexError):
            return None if self._is_closed or self.cluster.is_inherited else self._unread.popleft()
        return None

    def leave(self) -> None:
        self._is_closed = True
        self.cluster.call_soon(self._stop)

    async def join(self) -> None:
        """Returns once the room has been joined."""
        while not self._has_joined:
            await self._wait_for_change()

    async def wait_for_message(self) -> bool:
        """False if the room is closed. The caller pops the message, so cancelling loses none."""
        while not self._is_closed:
            if self._unread:
                return True
            if self._is_dropping:
                self._request_rejoin()
            await self._wait_for_change()
        return False

    async def send(self, text: str) -> int:
        retry = RetryState(self.cluster)
        message = {"username": self._user, "content": text, "client_message_id": new_key()}
        # A node would close the connection on a very long message, without giving a reason.
        if not isinstance(text, str) or len(text) > 100_000:
            raise ParleyError("A message must be a string of 1 to 5,000 characters.", 400)
        while True:
            await retry.wait_for_attempt()
            chat = await self._joined_chat(retry)
            try:
                answer = await chat.request(
                    "send_message", message | {"room_id": self._id}, retry.remaining
                )
                return int(answer["sequence_number"])
            except AttemptError as failure:
                retry.record(chat.node, failure, is_mutation=True)
                if failure.status != 429:
                    chat.end(str(failure))
            except ParleyError as error:
                if retry.in_doubt_since and error.status != 400:
                    raise retry.error(str(error)) from None
                raise

    async def _joined_chat(self, retry: RetryState) -> Chat:
        try:
            async with asyncio.timeout(retry.remaining):
                while self._is_closed or not self._chat or self._chat.ended.done():
                    await self._wait_for_change()
                return self._chat
        except TimeoutError:
            raise retry.error(self._last_failure) from None
        except ParleyError as error:
            if retry.in_doubt_since:
                raise retry.error(str(error)) from None
            raise

    async def _wait_for_change(self) -> None:
        if self._is_closed:
            raise ParleyError(f"The room {self._name!r} is closed.")
        if self._failure:
            raise copy.copy(self._failure)
        self._task = self._task or self.cluster.spawn(self._stay_joined())
        await self._changed.wait()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    def _stop(self) -> None:
        if self._task:
            self._task.cancel()
        self._notify()

    def _request_rejoin(self) -> None:
        if not self._must_join:
            self._must_join = True
            self._notify()

    # The connection

    async def _stay_joined(self) -> None:
        try:
            while True:
                try:
                    await self._run_connection()
                except Unavailable as error:
                    if not self._has_joined:
                        raise
                    log.warning("The room %r is reconnecting: %s", self._name, error)
                    await asyncio.sleep(1)
        except Exception as error:
            self._failure = error
            self._notify()

    async def _run_connection(self) -> None:
        """Joins through any node, and returns when that connection has ended."""
        retry = RetryState(self.cluster)
        while True:
            await retry.wait_for_attempt()
            node = self.cluster.node
            try:
                async with open_chat(self.cluster, node, retry, self._on_event) as chat:
                    self._id = self._id or await self._find(chat, retry)
                    await self._join(chat, retry.remaining)
                    await self._listen(chat)
            except AttemptError as failure:
                self._last_failure = f"{node.label}: {failure}"
                retry.record(node, failure)
                self.cluster.nodes.fail_over(node)
                if self._chat:
                    self._chat = None
                    # Avoid a busy loop if a node disconnects us after each join.
                    return await asyncio.sleep(0.1)

    async def _find(self, chat: Chat, retry: RetryState) -> str:
        # Look it up first, because a token may allow reading a room but not creating it.
        for room in await _discover(chat, retry, self._name):
            if room.name == self._name:
                return room.id
        fields = {"room_name": self._name, "creator_id": self._user}
        if room_id := (await chat.request("create_room", fields, retry.remaining)).get("room_id"):
            return str(room_id)
        raise AttemptError("the name is taken by a room that is not listed yet")

    async def _join(self, chat: Chat, seconds: float) -> None:
        # Drop messages that are still in flight: they are sent again after the join.
        self._is_dropping = self._must_join = True
        position = {key: value for key, value in self._position.items() if value is not None}
        fields = {"room_id": self._id, "username": self._user, **position}
        await chat.request("join_room", fields, seconds)

    async def _listen(self, chat: Chat) -> None:
        self._chat = chat
        chat.ended.add_done_callback(lambda _: self._notify())
        self._notify()
        while not chat.ended.done():
            if self._must_join:
                await self._join(chat, self.cluster.timeout)
            else:
                await self._changed.wait()
        raise AttemptError(chat.ended.result())

    def _on_event(self, kind: str, data: Data) -> None:
        match kind:
            case "new_message" if not self._is_dropping:
                self._on_message(data)
            case "join_room_success":
                self._on_joined(data)
            case "member_joined":
                self.members = sorted({*self.members, data["username"]})
            case "member_left" if data["username"] == self._user:
                self._request_rejoin()
            case "member_left":
                self.members = [user for user in self.members if user != data["username"]]
            case "room_deleted":
                # The join fails, which reports the deletion to the caller.
                self._request_rejoin()

    def _on_joined(self, data: Data) -> None:
        self.members = sorted(data["members"])
        self._position = {"since": data["history_from"] - 1, "epoch": data.get("epoch", 0)}
        self._has_gap |= not data["history_complete"]
        self._has_joined = True
        self._is_dropping = self._must_join = False
        self._notify()

    def _on_message(self, data: Data) -> None:
        sequence, epoch = data["sequence_number"], data.get("epoch", 0)
        last = self._position["since"] if epoch == self._position["epoch"] else 0
        if sequence <= last:
            return
        if len(self._unread) >= _MAX_UNREAD:
            self._is_dropping = True
            return
        message = Message(
            username=data["username"],
            content=data["content"],
            sequence=sequence,
            timestamp=datetime.fromisoformat(data["timestamp"]),
            id=data["message_id"],
            gap=self._has_gap or sequence > last + 1,
            epoch=epoch,
        )
        self._unread.append(message)
        self._position = {"since": sequence, "epoch": epoch}
        self._has_gap = False
        self._notify()
