"""Chat for the asyncio client. It has the same methods as that of the blocking client."""

from collections.abc import AsyncIterator, Generator, Iterable, Mapping
from typing import Any, Self

from . import _chat_calls as calls
from ._arguments import Duration
from ._badges import badge_counts, badge_reads
from ._client import BaseLiveInbox, BaseRoom, BaseSignals, Core
from ._live_inbox import InboxCopy
from ._messages import (
    Change,
    Event,
    History,
    Inbox,
    Message,
    ReadPosition,
    Restriction,
    Role,
    RoomInfo,
    Subscriber,
)
from ._rooms import Listening, Membership
from ._subscriptions import Subscription


class AsyncChat:
    """Chat without joining. Rooms are addressed by ID, and `user` is the user who acts."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def create_room(
        self,
        name: str,
        creator: str | None = None,
        *,
        description: str | None = None,
        private: bool = False,
        users: Iterable[str] | None = None,
        roles: Mapping[str, Role] | None = None,
        data: object = None,
    ) -> RoomInfo:
        """Raises `Conflict` if the name is taken. Only `users` may use a private room.

        They are editors. Those in `roles` have that role instead, and need not be in `users`.
        """
        cluster, access = self._core.cluster, calls.access_fields(private, users, roles)
        data = self._core.value(data)
        return await cluster.run_async(
            calls.create_room, cluster, name, creator, description, data, access
        )

    async def update_room(
        self, id: str, *, description: str | None = None, data: object = ...
    ) -> None:
        """Changes a room, as a moderator. What you omit stays; `""` and `data=None` remove."""
        cluster, data = self._core.cluster, data if data is ... else self._core.value(data)
        await cluster.run_async(calls.update_room, cluster, id, description, data)

    async def find_room(self, name: str, user: str | None = None) -> RoomInfo | None:
        """Returns the room with this name, or None if there is none that `user` may read."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.find_room, cluster, name, user)

    async def rooms(self, user: str | None = None) -> list[RoomInfo]:
        """Lists the rooms of this cluster that `user` may read, with their unread counts."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.rooms, cluster, user)

    async def inbox(
        self,
        user: str,
        *,
        prefix: str | None = None,
        limit: int | None = None,
        after: str | None = None,
        listed: bool = False,
    ) -> Inbox:
        """Returns a page of the user's rooms, each with its last message and unread count.

        With `listed`, it has only the user's private and subscribed rooms.
        """
        cluster = self._core.cluster
        return await cluster.run_async(calls.inbox, cluster, user, prefix, limit, after, listed)

    async def badge_counts(
        self, users: Iterable[str], *, prefix: str | None = None
    ) -> dict[str, int]:
        """Returns each user's total `badge_count` over the rooms of their live inbox.

        It reads up to 256 users in one request, to which the client's `timeout` applies. If the
        token may not read one of them, the whole call fails. Each user counts as one request toward
        the rate limits.
        """
        cluster = self._core.cluster
        return await cluster.run_async(badge_counts, cluster, badge_reads(users, prefix))

    def live_inbox(self, user: str, prefix: str = "") -> "AsyncLiveInbox":
        """Returns the user's private and subscribed rooms, as an inbox that stays current."""
        return AsyncLiveInbox(InboxCopy(self._core.cluster, user, prefix))

    async def get_room(self, id: str, user: str | None = None) -> RoomInfo:
        """Returns a room, with the unread count of `user`."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.get_room, cluster, id, user)

    async def delete_room(self, id: str, user: str | None = None) -> None:
        """Deletes a room with its messages. Once others have used it, that takes a moderator."""
        cluster = self._core.cluster
        await cluster.run_async(calls.delete_room, cluster, id, user)

    async def close_room(self, id: str) -> None:
        """Makes a room read-only. A moderator can still delete it and its messages."""
        cluster = self._core.cluster
        await cluster.run_async(calls.set_closed, cluster, id, True)

    async def reopen_room(self, id: str) -> None:
        """Ends the effect of `close_room`."""
        cluster = self._core.cluster
        await cluster.run_async(calls.set_closed, cluster, id, False)

    async def publish(
        self,
        room: str,
        user: str,
        text: str,
        data: object = None,
        *,
        mark_read: bool = False,
        client_message_id: str | None = None,
    ) -> int:
        """Sends a message without joining, and returns its sequence number.

        Repeating a `client_message_id` within ten minutes returns the first message's number.
        With other content, such a repetition fails with status 422.

        In a batch, use `operation("room.publish", room, {"username": user, "content": text})`.
        """
        cluster, data = self._core.cluster, self._core.value(data)
        return await cluster.run_async(
            calls.publish, cluster, room, user, text, data, mark_read, client_message_id
        )

    async def message(self, room: str, sequence: int, *, user: str | None = None) -> Message | None:
        """Returns a message as it is now, or None if it or its room no longer exists."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.message, cluster, room, sequence, user)

    async def history(
        self,
        room: str,
        *,
        before: int | None = None,
        after: int | None = None,
        limit: int | None = None,
        user: str | None = None,
    ) -> History:
        """Returns the oldest messages after `after`, or else the newest before `before`."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.history, cluster, room, before, after, limit, user)

    async def edit(
        self,
        room: str,
        sequence: int,
        text: str | None = None,
        data: object = ...,
        *,
        user: str | None = None,
    ) -> Change:
        """Changes the text or the data of a message. `data=None` removes its data."""
        cluster, data = self._core.cluster, data if data is ... else self._core.value(data)
        return await cluster.run_async(calls.edit, cluster, room, sequence, text, data, user)

    async def delete(self, room: str, sequence: int, *, user: str | None = None) -> Change:
        """Removes the text and the data of a message. It keeps its sequence number."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.delete, cluster, room, sequence, user)

    async def members(self, room: str, user: str | None = None) -> list[str]:
        """Lists who is in the room now.

        To see who is revoked, read `revoked` in the pages of `call("room.members", room)`.
        """
        cluster = self._core.cluster
        return await cluster.run_async(calls.members, cluster, room, user)

    async def mark_read(self, room: str, user: str, sequence: int) -> ReadPosition:
        """Records that `user` has read up to this message. The position never moves back."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.mark_read, cluster, room, user, sequence)

    async def users(self, room: str) -> list[str]:
        """Lists who may use a private room.

        To see who is revoked, read `revoked` in the pages of `call("room.users", room)`.
        """
        return list(await self.roles(room))

    async def roles(self, room: str) -> dict[str, Role]:
        """Returns the role of each user of a private room."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.roles, cluster, room)

    async def add_user(self, room: str, user: str, role: Role | None = None) -> None:
        """Lets a user into a private room. Without `role`, it stays as it is, or is `editor`."""
        cluster = self._core.cluster
        await cluster.run_async(calls.change_user, cluster, "room.addUser", room, user, role)

    async def remove_user(self, room: str, user: str) -> None:
        """Removes a user from a private room, which ends their deliveries at once."""
        cluster = self._core.cluster
        await cluster.run_async(calls.change_user, cluster, "room.removeUser", room, user)

    async def subscribe(self, room: str, user: str) -> None:
        """Adds a public room to the user's live inbox. A new subscriber's badge starts at zero."""
        cluster = self._core.cluster
        await cluster.run_async(calls.change_user, cluster, "room.subscribe", room, user)

    async def unsubscribe(self, room: str, user: str) -> None:
        """Ends a subscription, if there is one. A mute stays."""
        cluster = self._core.cluster
        await cluster.run_async(calls.change_user, cluster, "room.unsubscribe", room, user)

    async def subscribers(self, room: str) -> AsyncIterator[Subscriber]:
        """Iterates over the subscribers of a public room, as a moderator."""
        async for entry in self._roster("subscribers", room):
            yield entry

    async def restricted_users(self, room: str) -> AsyncIterator[Subscriber]:
        """Iterates over the muted and banned users of a public room, as a moderator."""
        async for entry in self._roster("restrictions", room):
            yield entry

    async def _roster(self, kind: calls.Roster, room: str) -> AsyncIterator[Subscriber]:
        cluster, after = self._core.cluster, None
        while True:
            page, after = await cluster.run_async(calls.roster, cluster, kind, room, after)
            for subscriber in page:
                yield subscriber
            if after is None:
                return

    async def mute(
        self, room: str, user: str, *, duration: Duration | None = None, reason: str | None = None
    ) -> None:
        """Lets a user only read a public room. The user can see `reason`.

        It is added to the user's restrictions, and the strictest applies. With `duration`, it ends
        by itself.
        """
        cluster = self._core.cluster
        await cluster.run_async(calls.restrict, cluster, room, user, "muted", duration, reason)

    async def ban(
        self, room: str, user: str, *, duration: Duration | None = None, reason: str | None = None
    ) -> None:
        """Excludes a user from a public room at once, and ends their subscription. See `mute`."""
        cluster = self._core.cluster
        await cluster.run_async(calls.restrict, cluster, room, user, "banned", duration, reason)

    async def unrestrict(self, room: str, user: str) -> None:
        """Lifts all mutes and bans of a user."""
        cluster = self._core.cluster
        await cluster.run_async(calls.change_user, cluster, "room.unrestrict", room, user)

    async def restrictions(self, room: str) -> dict[str, Restriction]:
        """Returns the muted and banned users of a public room."""
        cluster = self._core.cluster
        return await cluster.run_async(calls.restrictions, cluster, room)

    async def signal(self, room: str, user: str, name: str, data: object = None) -> None:
        """Sends a signal from `user` to a room. It is delivered at most once, and not stored."""
        cluster, data = self._core.cluster, self._core.value(data)
        await cluster.run_async(calls.signal, cluster, "room.signal", room, user, name, data)

    async def signal_user(self, to: str, user: str, name: str, data: object = None) -> None:
        """Sends a signal from `user` to all connections of the user `to`."""
        cluster, data = self._core.cluster, self._core.value(data)
        await cluster.run_async(calls.signal, cluster, "user.signal", to, user, name, data)

    def signals(
        self, user: str, *, read_positions: bool = False, interruptions: bool = False
    ) -> "AsyncSignals":
        """Returns the stream of the signals to this user, and optionally their read positions.

        `interruptions` adds the events `interrupted` and `resumed`, between which some may be lost.
        """
        options = {"read_positions": read_positions}
        return AsyncSignals(Listening(self._core.cluster, user, options, interruptions))


class AsyncRoom(BaseRoom):
    """A chat room. It is joined or watched by `await`, by `async with`, or on first use."""

    def __init__(self, membership: Membership, core: Core) -> None:
        super().__init__(membership, core)
        self._chat = AsyncChat(core)

    async def send(self, text: str, data: object = None, *, mark_read: bool = False) -> int:
        """Sends a message, with up to 4 KiB of JSON, and returns its sequence number."""
        membership = self._membership
        return await self._cluster.run_async(
            membership.send, text, self._core.value(data), mark_read
        )

    async def edit(self, sequence: int, text: str | None = None, data: object = ...) -> Change:
        """Changes the text or the data of a message. `data=None` removes its data."""
        return await self._chat.edit(
            await self._joined_id(), sequence, text, data, user=self._membership.user
        )

    async def delete(self, sequence: int) -> Change:
        """Removes the text and the data of a message. It keeps its sequence number."""
        return await self._chat.delete(
            await self._joined_id(), sequence, user=self._membership.user
        )

    async def history(
        self, *, before: int | None = None, after: int | None = None, limit: int | None = None
    ) -> History:
        """Returns the oldest messages after `after`, or else the newest before `before`."""
        id, user = await self._joined_id(), self._membership.user
        return await self._chat.history(id, before=before, after=after, limit=limit, user=user)

    async def mark_read(self, sequence: int) -> ReadPosition:
        """Records that you have read up to this message. The position never moves back."""
        return await self._chat.mark_read(await self._joined_id(), self._membership.user, sequence)

    async def signal(self, name: str, data: object = None) -> None:
        """Tells the others of something transient, such as typing. A refusal is only logged."""
        membership = self._membership
        await self._cluster.run_async(membership.signal, name, self._core.value(data))

    def events(self) -> AsyncIterator[Event]:
        """Yields messages, their changes, signals and members. Use it or iterate, not both."""
        return _Events(self, self._membership)

    async def close(self) -> None:
        """Leaves the room, which ends any iteration over its messages."""
        self._membership.leave()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Message:
        while True:
            event = await _next_event(self._membership)
            if event.kind == "message" and event.message:
                return event.message

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        await _join(self._membership)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _joined_id(self) -> str:
        return self.id or await self._membership.cluster.run_async(self._membership.room_id)


class _Events(AsyncIterator[Event]):
    """Not a generator, because a timeout around `anext` would end that."""

    def __init__(self, room: AsyncRoom, membership: Membership) -> None:
        #: A room that is garbage-collected is left.
        self._room = room
        self._membership = membership

    async def __anext__(self) -> Event:
        return await _next_event(self._membership)


class AsyncSignals(BaseSignals):
    """The signals to one user. Anybody may send one, so check its `username`.

    It starts to listen on `await`, on `async with`, or on first use.
    """

    async def close(self) -> None:
        """Stops listening, which ends any iteration."""
        self._listening.leave()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        return await _next_event(self._listening)

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        await _join(self._listening)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class AsyncLiveInbox(BaseLiveInbox):
    """A user's rooms. Iteration yields `rooms` after they or `is_current` have changed.

    It is loaded by `await`, by `async with`, by `ready`, or by iteration.
    """

    async def ready(self, timeout: Duration | None = None) -> None:
        """Waits until it is current. Raises `Unavailable` after this or the client's `timeout`."""
        await self._copy.cluster.run_async(self._copy.ready, timeout)

    async def close(self) -> None:
        """Stops the updates, which ends any iteration."""
        self._copy.leave()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> list[RoomInfo]:
        await _next_event(self._copy)
        return self.rooms

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        await _join(self._copy)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


async def _join(subscription: Subscription) -> None:
    try:
        await subscription.cluster.run_async(subscription.join)
    except BaseException:
        subscription.leave()
        raise


async def _next_event(subscription: Subscription) -> Event:
    """Raises `StopAsyncIteration` once the subscription or the client is closed."""
    while not (event := subscription.pop()):
        with subscription.cluster.unless_closed():
            if await subscription.cluster.run_async(subscription.wait_for_event):
                continue
        raise StopAsyncIteration
    return event
