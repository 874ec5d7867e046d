"""The values that chat methods return, and the checks of what they send."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from ._errors import ParleyError
from ._images import ImageInfo
from ._jobs import parse_time, record
from ._json import encode

Role = Literal["reader", "poster", "editor"]
Restriction = Literal["muted", "banned"]
ChangeKind = Literal[
    "message",
    "edited",
    "deleted",
    "users",
    "room_created",
    "room_deleted",
    "room_updated",
    "room_closed",
    "room_reopened",
    "attachment",
    "image",
    "restricted",
    "unrestricted",
]

_MAX_DATA_BYTES = 4 << 10
#: A node parses 64 levels, including those of the request around `data`.
_MAX_DATA_DEPTH = 24


@dataclass(frozen=True)
class Message:
    """A chat message. To resume after it, store `room.position`."""

    username: str
    content: str
    sequence: int
    timestamp: datetime
    id: str
    #: Messages just before this one are missing: the room no longer has them.
    gap: bool
    epoch: int
    #: The JSON value that was sent with it, if any.
    data: Any = field(default=None, hash=False)
    #: 0 until it is edited or deleted. Of two versions of a message, the higher one is newer.
    revision: int = 0
    edited_at: datetime | None = None
    deleted: bool = False
    #: Who has edited or deleted it, if that was not its author.
    changed_by: str | None = None


@dataclass(frozen=True)
class Event:
    """Something that has happened in a room, or a signal to a user."""

    kind: Literal[
        "message",
        "edited",
        "deleted",
        "signal",
        "joined",
        "left",
        "read",
        "room_changed",
        "users_changed",
        "interrupted",
        "resumed",
    ]
    #: The author of the message, the sender of the signal, who has joined, left or read, or whose
    #: role has changed. Otherwise it is empty, also if the changes of the users are unknown.
    username: str
    #: For `message`, `edited` and `deleted`: the message as it is now.
    message: Message | None = None
    #: The name and the JSON value of a signal. For `room_changed`, `data` is the room's.
    name: str | None = None
    data: Any = field(default=None, hash=False)
    #: For `read`: the room, and the user's new position in it.
    room_id: str | None = None
    position: "ReadPosition | None" = None
    #: For `room_changed`: the current values.
    description: str | None = None
    closed: bool = False
    #: For `users_changed`: the new role, or None if the user was removed.
    role: Role | None = None
    #: For these two kinds: who has made the change, if that is known.
    changed_by: str | None = None


@dataclass(frozen=True)
class RoomChange:
    """The event for which a source has sent a job. A `gap` stands for events that got no job."""

    kind: ChangeKind | Literal["gap"]
    #: The ID of the source.
    source: str
    #: Both are empty for an `image`, and for a gap that stands for such events.
    room_id: str
    room_name: str
    #: The author of the message, the user whose entry has changed, or who has created, changed
    #: or deleted the room. None for a gap, an `attachment` and an `image`.
    username: str | None
    #: The message; for a gap, the first one to read again; otherwise the room's last.
    sequence: int
    revision: int
    #: The room was deleted by this event, or during this gap.
    room_deleted: bool
    #: Who has changed the message or the user's entry, if that was not `username`.
    changed_by: str | None = None
    #: For `attachment` and `image`: the upload that has finished, without `uploaded_at`.
    image: ImageInfo | None = None
    #: For `restricted` and `unrestricted`: what was imposed or has ended, the time of that change,
    #: and the restriction's end and reason. If it has ended by itself, `changed_by` is None.
    restriction: Restriction | None = None
    at: datetime | None = None
    until: datetime | None = None
    reason: str | None = None


@dataclass(frozen=True)
class RoomInfo:
    """A room. The numbers are None for rooms of other clusters."""

    id: str
    name: str
    description: str | None
    creator: str | None
    member_count: int
    private: bool = False
    last_sequence: int | None = None
    revision: int | None = None
    epoch: int = 0
    #: These two are also None if the request was not made for a user.
    read_sequence: int | None = None
    unread_count: int | None = None
    #: The room is read-only.
    closed: bool = False
    #: That of the user for whom the request was made.
    role: Role = "editor"
    #: Only in an inbox.
    last_message: Message | None = None
    #: The room's JSON value, if it has one.
    data: Any = field(default=None, hash=False)
    #: The unread messages that can still be read.
    badge_count: int | None = None
    #: Only in an inbox: the newest message that is not deleted.
    last_readable_message: Message | None = None
    #: These are about the user in a public room.
    subscribed: bool = False
    restriction: Restriction | None = None
    restricted_at: datetime | None = None
    restricted_until: datetime | None = None
    restriction_reason: str | None = None


@dataclass(frozen=True)
class Inbox:
    """A page of a user's rooms. The one with the newest message comes first."""

    rooms: list[RoomInfo]
    #: The value of `after` for the next page, if there is one.
    next: str | None


@dataclass(frozen=True)
class History:
    """A page of a room's messages, oldest first."""

    messages: list[Message]
    #: The room has more messages in the direction of the request.
    has_more: bool
    #: The oldest message that the room still has, and its newest.
    first_sequence: int
    last_sequence: int
    revision: int
    epoch: int


@dataclass(frozen=True)
class Change:
    """The result of editing or deleting a message."""

    sequence: int
    revision: int
    #: Other clusters may have received the message, and the change has not reached them.
    remote_copies: bool


@dataclass(frozen=True)
class ReadPosition:
    """How far a user has read a room."""

    sequence: int
    unread_count: int
    #: The unread messages that can still be read.
    badge_count: int = field(default=0, compare=False)


@dataclass(frozen=True)
class RestrictionInfo:
    """A mute or a ban, as a moderator sees it."""

    restriction: Restriction
    restricted_by: str | None = None
    restricted_at: datetime | None = None
    #: None if it stays until it is lifted.
    restricted_until: datetime | None = None
    restriction_reason: str | None = None


@dataclass(frozen=True)
class Subscriber:
    """A subscriber or a restricted user of a public room, and how far they have read it."""

    username: str
    read_sequence: int
    unread_count: int
    badge_count: int
    #: All of the user's tokens from the caller's issuer are revoked.
    revoked: bool = False
    #: The restriction in force, as in `RestrictionInfo`.
    restriction: Restriction | None = None
    restricted_by: str | None = None
    restricted_at: datetime | None = None
    restricted_until: datetime | None = None
    restriction_reason: str | None = None
    #: The mute that remains when this ban ends.
    followed_by: RestrictionInfo | None = None


def parse_restriction(data: dict[str, Any]) -> RestrictionInfo | None:
    if not data.get("restriction"):
        return None
    return record(RestrictionInfo, data, **_restriction_times(data))


def _restriction_times(data: dict[str, Any]) -> dict[str, Any]:
    return {name: parse_time(data.get(name)) for name in ("restricted_at", "restricted_until")}


def parse_subscriber(data: dict[str, Any]) -> Subscriber:
    return record(
        Subscriber,
        data,
        read_sequence=data["read_sequence_number"],
        revoked=data.get("revoked", False),
        followed_by=parse_restriction(data.get("followed_by", {})),
        **_restriction_times(data),
    )


def parse_message(data: dict[str, Any], gap: bool = False) -> Message:
    return record(
        Message,
        data,
        username=data["username"],
        content=data["content"],
        sequence=data["sequence_number"],
        timestamp=datetime.fromisoformat(data["timestamp"]),
        id=data["message_id"],
        gap=gap,
        epoch=data.get("epoch", 0),
        revision=data.get("revision", 0),
        edited_at=parse_time(data.get("edited_at")),
        deleted=data.get("deleted", False),
    )


def parse_signal(data: dict[str, Any]) -> Event:
    return Event("signal", data["username"], name=data["name"], data=data.get("data"))


def parse_room_change(data: dict[str, Any]) -> Event:
    values = {name: data.get(name) for name in ("description", "data", "changed_by")}
    return Event("room_changed", "", closed=data.get("closed", False), **values)


def parse_users_change(data: dict[str, Any]) -> Event:
    username, role = data.get("username") or "", data.get("role")
    return Event("users_changed", username, role=role, changed_by=data.get("changed_by"))


def parse_position(data: dict[str, Any]) -> ReadPosition:
    return ReadPosition(data["read_sequence_number"], data["unread_count"], data["badge_count"])


def parse_change(data: dict[str, Any], group: str | None) -> RoomChange | None:
    """The group of a source's job is its room. The jobs of images without a room have none."""
    if "source" not in data or "kind" not in data or data.get("room_id", "") != group:
        return None
    if not group and (data["kind"] not in ("image", "gap") or "room_name" not in data):
        return None
    has_image = "image_id" in data
    has_times = data["kind"] in ("restricted", "unrestricted")
    return record(
        RoomChange,
        data,
        room_id=group or "",
        room_name=data.get("room_name") or "",
        sequence=data.get("sequence_number"),
        room_deleted=data["kind"] == "room_deleted" or data.get("room_deleted", False),
        image=record(ImageInfo, data, id=data["image_id"], complete=True) if has_image else None,
        **{name: parse_time(data.get(name)) if has_times else None for name in ("at", "until")},
    )


def _optional_message(data: dict[str, Any] | None) -> Message | None:
    return parse_message(data) if data else None


def parse_room(data: dict[str, Any]) -> RoomInfo:
    last = readable = _optional_message(data.get("last_message"))
    if "last_readable_message" in data:
        readable = _optional_message(data["last_readable_message"])
    return record(
        RoomInfo,
        data,
        id=data["room_id"],
        name=data["room_name"],
        description=data["description"],
        creator=data["creator_id"],
        member_count=data["member_count"],
        private=data.get("private", False),
        last_sequence=data.get("last_sequence_number"),
        epoch=data.get("epoch", 0),
        read_sequence=data.get("read_sequence_number"),
        closed=data.get("closed", False),
        role=data.get("role", "editor"),
        last_message=last,
        last_readable_message=readable,
        subscribed=data.get("subscribed", False),
        **_restriction_times(data),
    )


def present(**fields: object) -> dict[str, Any]:
    """The fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def check_data(data: object) -> None:
    """Over WebSocket, a node could not say which request it has failed to parse."""
    if len(encode(data)) > _MAX_DATA_BYTES or _depth(data) > _MAX_DATA_DEPTH:
        raise ParleyError("data must be JSON of at most 4 KiB and 24 levels.", 400)


def _depth(value: object) -> int:
    depth, level = 0, [value]
    while containers := [item for item in level if isinstance(item, dict | list | tuple)]:
        depth += 1
        children = (item.values() if isinstance(item, dict) else item for item in containers)
        level = [child for each in children for child in each]
    return depth
