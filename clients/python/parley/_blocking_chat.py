"""Chat for the blocking client."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Self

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


class Chat:
    """Chat without joining. Rooms are addressed by ID, and `user` is the user who acts."""

    def __init__(self, core: Core) -> None:
        self._core = core

    def create_room(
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
        return cluster.run(calls.create_room, cluster, name, creator, description, data, access)

    def update_room(self, id: str, *, description: str | None = None, data: object = ...) -> None:
        """Changes a room, as a moderator. What you omit stays; `""` and `data=None` remove."""
        cluster, data = self._core.cluster, data if data is ... else self._core.value(data)
        cluster.run(calls.update_room, cluster, id, description, data)

    def find_room(self, name: str, user: str | None = None) -> RoomInfo | None:
        """Returns the room with this name, or None if there is none that `user` may read."""
        cluster = self._core.cluster
        return cluster.run(calls.find_room, cluster, name, user)

    def rooms(self, user: str | None = None) -> list[RoomInfo]:
        """Lists the rooms of this cluster that `user` may read, with their unread counts."""
        cluster = self._core.cluster
        return cluster.run(calls.rooms, cluster, user)

    def inbox(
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
        return cluster.run(calls.inbox, cluster, user, prefix, limit, after, listed)

    def badge_counts(self, users: Iterable[str], *, prefix: str | None = None) -> dict[str, int]:
        """Returns each user's total `badge_count` over the rooms of their live inbox.

        It reads up to 256 users in one request, to which the client's `timeout` applies. If the
        token may not read one of them, the whole call fails. Each user counts as one request toward
        the rate limits.
        """
        cluster = self._core.cluster
        return cluster.run(badge_counts, cluster, badge_reads(users, prefix))

    def live_inbox(self, user: str, prefix: str = "") -> "LiveInbox":
        """Loads the user's private and subscribed rooms, as an inbox that stays current."""
        return LiveInbox(InboxCopy(self._core.cluster, user, prefix))

    def get_room(self, id: str, user: str | None = None) -> RoomInfo:
        """Returns a room, with the unread count of `user`."""
        cluster = self._core.cluster
        return cluster.run(calls.get_room, cluster, id, user)

    def delete_room(self, id: str, user: str | None = None) -> None:
        """Deletes a room with its messages. Once others have used it, that takes a moderator."""
        cluster = self._core.cluster
        cluster.run(calls.delete_room, cluster, id, user)

    def close_room(self, id: str) -> None:
        """Makes a room read-only. A moderator can still delete it and its messages."""
        cluster = self._core.cluster
        cluster.run(calls.set_closed, cluster, id, True)

    def reopen_room(self, id: str) -> None:
        """Ends the effect of `close_room`."""
        cluster = self._core.cluster
        cluster.run(calls.set_closed, cluster, id, False)

    def publish(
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
        return cluster.run(
            calls.publish, cluster, room, user, text, data, mark_read, client_message_id
        )

    def message(self, room: str, sequence: int, *, user: str | None = None) -> Message | None:
        """Returns a message as it is now, or None if it or its room no longer exists."""
        cluster = self._core.cluster
        return cluster.run(calls.message, cluster, room, sequence, user)

    def history(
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
        return cluster.run(calls.history, cluster, room, before, after, limit, user)

    def edit(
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
        return cluster.run(calls.edit, cluster, room, sequence, text, data, user)

    def delete(self, room: str, sequence: int, *, user: str | None = None) -> Change:
        """Removes the text and the data of a message. It keeps its sequence number."""
        cluster = self._core.cluster
        return cluster.run(calls.delete, cluster, room, sequence, user)

    def members(self, room: str, user: str | None = None) -> list[str]:
        """Lists who is in the room now.

        To see who is revoked, read `revoked` in the pages of `call("room.members", room)`.
        """
        cluster = self._core.cluster
        return cluster.run(calls.members, cluster, room, user)

    def mark_read(self, room: str, user: str, sequence: int) -> ReadPosition:
        """Records that `user` has read up to this message. The position never moves back."""
        cluster = self._core.cluster
        return cluster.run(calls.mark_read, cluster, room, user, sequence)

    def users(self, room: str) -> list[str]:
        """Lists who may use a private room.

        To see who is revoked, read `revoked` in the pages of `call("room.users", room)`.
        """
        return list(self.roles(room))

    def roles(self, room: str) -> dict[str, Role]:
        """Returns the role of each user of a private room."""
        cluster = self._core.cluster
        return cluster.run(calls.roles, cluster, room)

    def add_user(self, room: str, user: str, role: Role | None = None) -> None:
        """Lets a user into a private room. Without `role`, it stays as it is, or is `editor`."""
        cluster = self._core.cluster
        cluster.run(calls.change_user, cluster, "room.addUser", room, user, role)

    def remove_user(self, room: str, user: str) -> None:
        """Removes a user from a private room, which ends their deliveries at once."""
        cluster = self._core.cluster
        cluster.run(calls.change_user, cluster, "room.removeUser", room, user)

    def subscribe(self, room: str, user: str) -> None:
        """Adds a public room to the user's live inbox. A new subscriber's badge starts at zero."""
        cluster = self._core.cluster
        cluster.run(calls.change_user, cluster, "room.subscribe", room, user)

    def unsubscribe(self, room: str, user: str) -> None:
        """Ends a subscription, if there is one. A mute stays."""
        cluster = self._core.cluster
        cluster.run(calls.change_user, cluster, "room.unsubscribe", room, user)

    def subscribers(self, room: str) -> Iterator[Subscriber]:
        """Iterates over the subscribers of a public room, as a moderator."""
        yield from self._roster("subscribers", room)

    def restricted_users(self, room: str) -> Iterator[Subscriber]:
        """Iterates over the muted and banned users of a public room, as a moderator."""
        yield from self._roster("restrictions", room)

    def _roster(self, kind: calls.Roster, room: str) -> Iterator[Subscriber]:
        cluster, after = self._core.cluster, None
        while True:
            page, after = cluster.run(calls.roster, cluster, kind, room, after)
            yield from page
            if after is None:
                return

    def mute(
        self, room: str, user: str, *, duration: Duration | None = None, reason: str | None = None
    ) -> None:
        """Lets a user only read a public room. The user can see `reason`.

        It is added to the user's restrictions, and the strictest applies. With `duration`, it ends
        by itself.
        """
        cluster = self._core.cluster
        cluster.run(calls.restrict, cluster, room, user, "muted", duration, reason)

    def ban(
        self, room: str, user: str, *, duration: Duration | None = None, reason: str | None = None
    ) -> None:
        """Excludes a user from a public room at once, and ends their subscription. See `mute`."""
        cluster = self._core.cluster
        cluster.run(calls.restrict, cluster, room, user, "banned", duration, reason)

    def unrestrict(self, room: str, user: str) -> None:
        """Lifts all mutes and bans of a user."""
        cluster = self._core.cluster
        cluster.run(calls.change_user, cluster, "room.unrestrict", room, user)

    def restrictions(self, room: str) -> dict[str, Restriction]:
        """Returns the muted and banned users of a public room."""
        cluster = self._core.cluster
        return cluster.run(calls.restrictions, cluster, room)

    def signal(self, room: str, user: str, name: str, data: object = None) -> None:
        """Sends a signal from `user` to a room. It is delivered at most once, and not stored."""
        cluster, data = self._core.cluster, self._core.value(data)
        cluster.run(calls.signal, cluster, "room.signal", room, user, name, data)

    def signal_user(self, to: str, user: str, name: str, data: object = None) -> None:
        """Sends a signal from `user` to all connections of the user `to`."""
        cluster, data = self._core.cluster, self._core.value(data)
        cluster.run(calls.signal, cluster, "user.signal", to, user, name, data)

    def signals(
        self, user: str, *, read_positions: bool = False, interruptions: bool = False
    ) -> "Signals":
        """Starts to listen for the signals to this user, and optionally their read positions.

        `interruptions` adds the events `interrupted` and `resumed`, between which some may be lost.
        """
        options = {"read_positions": read_positions}
        return Signals(Listening(self._core.cluster, user, options, interruptions))


class Room(BaseRoom):
    """A chat room that you have joined or watch. Iterate over it to receive messages."""

    def __init__(self, membership: Membership, core: Core) -> None:
        super().__init__(membership, core)
        self._chat = Chat(core)
        _join(membership)

    def send(self, text: str, data: object = None, *, mark_read: bool = False) -> int:
        """Sends a message, with up to 4 KiB of JSON, and returns its sequence number."""
        membership = self._membership
        return self._cluster.run(membership.send, text, self._core.value(data), mark_read)

    def edit(self, sequence: int, text: str | None = None, data: object = ...) -> Change:
        """Changes the text or the data of a message. `data=None` removes its data."""
        return self._chat.edit(self.id, sequence, text, data, user=self._membership.user)

    def delete(self, sequence: int) -> Change:
        """Removes the text and the data of a message. It keeps its sequence number."""
        return self._chat.delete(self.id, sequence, user=self._membership.user)

    def history(
        self, *, before: int | None = None, after: int | None = None, limit: int | None = None
    ) -> History:
        """Returns the oldest messages after `after`, or else the newest before `before`."""
        id, user = self.id, self._membership.user
        return self._chat.history(id, before=before, after=after, limit=limit, user=user)

    def mark_read(self, sequence: int) -> ReadPosition:
        """Records that you have read up to this message. The position never moves back."""
        return self._chat.mark_read(self.id, self._membership.user, sequence)

    def signal(self, name: str, data: object = None) -> None:
        """Tells the others of something transient, such as typing. A refusal is only logged."""
        membership = self._membership
        self._cluster.run(membership.signal, name, self._core.value(data))

    def events(self) -> Iterator[Event]:
        """Yields messages, their changes, signals and members. Use it or iterate, not both."""
        while event := _next_event(self._membership):
            yield event

    def close(self) -> None:
        """Leaves the room, which ends any iteration over its messages."""
        self._membership.leave()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Message:
        while event := _next_event(self._membership):
            if event.kind == "message" and event.message:
                return event.message
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Signals(BaseSignals):
    """The signals to one user. Anybody may send one, so check its `username`."""

    def __init__(self, listening: Listening) -> None:
        super().__init__(listening)
        _join(listening)

    def close(self) -> None:
        """Stops listening, which ends any iteration."""
        self._listening.leave()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        if event := _next_event(self._listening):
            return event
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class LiveInbox(BaseLiveInbox):
    """A user's rooms. Iteration yields `rooms` after they or `is_current` have changed."""

    def __init__(self, copy: InboxCopy) -> None:
        super().__init__(copy)
        _join(copy)

    def ready(self, timeout: Duration | None = None) -> None:
        """Waits until it is current. Raises `Unavailable` after this or the client's `timeout`."""
        self._copy.cluster.run(self._copy.ready, timeout)

    def close(self) -> None:
        """Stops the updates, which ends any iteration."""
        self._copy.leave()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> list[RoomInfo]:
        if _next_event(self._copy):
            return self.rooms
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _join(subscription: Subscription) -> None:
    try:
        subscription.cluster.run(subscription.join)
    except BaseException:
        subscription.leave()
        raise


def _next_event(subscription: Subscription) -> Event | None:
    """None once the subscription or the client is closed."""
    while not (event := subscription.pop()):
        with subscription.cluster.unless_closed():
            if subscription.cluster.run(subscription.wait_for_event):
                continue
        return None
    return event
