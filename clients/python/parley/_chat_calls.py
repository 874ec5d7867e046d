"""The chat routes of HTTP. Rooms are addressed by ID, and `user` is the acting user."""

import sys
from collections.abc import Iterable, Mapping
from types import EllipsisType
from typing import Any, Literal

from ._arguments import Duration, flag
from ._calls import call
from ._cluster import Cluster
from ._jobs import unless_unknown
from ._messages import (
    Change,
    History,
    Inbox,
    Message,
    ReadPosition,
    Restriction,
    Role,
    RoomChange,
    RoomInfo,
    Subscriber,
    parse_message,
    parse_position,
    parse_room,
    parse_subscriber,
    present,
)
from ._requests import Parameter

Roster = Literal["subscribers", "restrictions"]


async def _call(
    cluster: Cluster,
    operation_id: str,
    target: str | None,
    body: object = None,
    /,
    **parameters: Parameter,
) -> Any:
    return await call(cluster, operation_id, target, body, parameters)


async def _all_pages(
    cluster: Cluster, operation_id: str, room: str | None, /, **parameters: Parameter
) -> list[Any]:
    pages = [await _call(cluster, operation_id, room, **parameters)]
    while (after := pages[-1].get("next")) is not None:
        pages.append(await _call(cluster, operation_id, room, after=after, **parameters))
    return pages


def access_fields(
    private: bool, users: Iterable[str] | None, roles: Mapping[str, Role] | None
) -> dict[str, Any]:
    """The fields of a new room that say who may use it."""
    if isinstance(users, str):
        raise TypeError("users must be a list of names, not one string.")
    if isinstance(users, Mapping) and any(it in ("reader", "poster") for it in users.values()):
        raise TypeError("users must be a list of names. Pass their roles as roles.")
    roles = {} if roles is None else roles
    if not isinstance(roles, Mapping) or not all(isinstance(it, str) for it in roles.values()):
        raise TypeError(f'roles must be a dict such as {{"ben": "reader"}}, not {roles!r}.')
    names = None if users is None else list(users)
    return present(private=private or None, users=names, roles=dict(roles) or None)


async def create_room(
    cluster: Cluster,
    name: str,
    creator: str | None,
    description: str | None,
    data: object,
    access: dict[str, Any],
) -> RoomInfo:
    body = present(room_name=name, creator_id=creator, description=description, data=data) | access
    return parse_room(await _call(cluster, "room.create", None, body))


async def update_room(cluster: Cluster, room: str, description: str | None, data: object) -> None:
    await _call(cluster, "room.update", room, present(description=description) | _new_data(data))


def _new_data(data: object) -> dict[str, object]:
    """None removes the data, so `...` leaves it as it is."""
    return {} if isinstance(data, EllipsisType) else {"data": data}


async def rooms(cluster: Cluster, user: str | None, name: str | None = None) -> list[RoomInfo]:
    pages = await _all_pages(cluster, "room.list", None, name=name, username=user)
    return [parse_room(room) for page in pages for room in page["rooms"]]


async def inbox(
    cluster: Cluster,
    user: str,
    prefix: str | None,
    limit: int | None,
    after: str | None,
    listed: bool,
) -> Inbox:
    query = present(prefix=prefix, limit=limit, after=after, listed=flag("listed", listed) or None)
    page = await _call(cluster, "user.inbox", user, **query)
    return Inbox([parse_room(room) for room in page["rooms"]], page["next"])


async def listed_entries(cluster: Cluster, user: str, prefix: str) -> list[dict[str, Any]]:
    pages = await _all_pages(cluster, "user.inbox", user, listed=True, prefix=prefix, limit=100)
    return [room for page in pages for room in page["rooms"]]


async def find_room(cluster: Cluster, name: str, user: str | None) -> RoomInfo | None:
    return next((room for room in await rooms(cluster, user, name) if room.name == name), None)


async def get_room(cluster: Cluster, room: str, user: str | None) -> RoomInfo:
    return parse_room(await _call(cluster, "room.get", room, username=user))


async def delete_room(cluster: Cluster, room: str, user: str | None) -> None:
    await _call(cluster, "room.delete", room, username=user)


async def set_closed(cluster: Cluster, room: str, is_closed: bool) -> None:
    await _call(cluster, "room.close" if is_closed else "room.reopen", room)


async def publish(
    cluster: Cluster, room: str, user: str, text: str, data: object, mark_read: bool, id: str | None
) -> int:
    body = present(username=user, content=text, data=data, mark_read=mark_read or None)
    body |= present(client_message_id=id)
    return int((await _call(cluster, "room.publish", room, body))["sequence_number"])


async def history(
    cluster: Cluster,
    room: str,
    before: int | None,
    after: int | None,
    limit: int | None,
    user: str | None,
) -> History:
    page = await _call(
        cluster, "room.history", room, before=before, after=after, limit=limit, username=user
    )
    return History(
        messages=[parse_message(message) for message in page["messages"]],
        has_more=page["has_more"],
        first_sequence=page["history_from"],
        last_sequence=page["last_sequence_number"],
        revision=page["revision"],
        epoch=page.get("epoch", 0),
    )


async def message(cluster: Cluster, room: str, sequence: int, user: str | None) -> Message | None:
    request = _call(cluster, "room.message", room, sequence_number=sequence, username=user)
    answer = await unless_unknown(request)
    return parse_message(answer) if answer else None


def affected_sequences(change: RoomChange) -> range:
    """A restore keeps the numbers of the messages that its jobs refer to, so no epoch is needed."""
    if change.kind == "gap" and change.room_id:
        return range(change.sequence, sys.maxsize)
    count = 1 if change.kind in ("message", "edited", "deleted") else 0
    return range(change.sequence, change.sequence + count)


async def read_some(cluster: Cluster, room: str, wanted: range) -> tuple[list[Message], range]:
    """Returns the first of the wanted messages that still exist, and the numbers after them."""
    if len(wanted) == 1:
        found = await message(cluster, room, wanted.start, None)
        return [found] if found else [], range(0)
    limit = min(len(wanted), 200)
    page = await unless_unknown(history(cluster, room, None, wanted.start - 1, limit, None))
    if not page or not page.messages:
        return [], range(0)
    # Later messages get jobs of their own, and a busy room must not keep the handler forever.
    stop = min(wanted.stop, page.last_sequence + 1)
    return page.messages, range(page.messages[-1].sequence + 1, stop)


async def edit(
    cluster: Cluster, room: str, sequence: int, text: str | None, data: object, user: str | None
) -> Change:
    body = present(username=user, content=text) | _new_data(data)
    return _change(await _call(cluster, "room.edit", room, body, sequence_number=sequence))


async def delete(cluster: Cluster, room: str, sequence: int, user: str | None) -> Change:
    return _change(
        await _call(cluster, "room.deleteMessage", room, sequence_number=sequence, username=user)
    )


def _change(answer: dict[str, Any]) -> Change:
    return Change(answer["sequence_number"], answer["revision"], answer["remote_copies"])


async def members(cluster: Cluster, room: str, user: str | None) -> list[str]:
    pages = await _all_pages(cluster, "room.members", room, username=user)
    return [name for page in pages for name in page["members"]]


async def mark_read(cluster: Cluster, room: str, user: str, sequence: int) -> ReadPosition:
    body = {"username": user, "sequence_number": sequence}
    return parse_position(await _call(cluster, "room.markRead", room, body))


async def roles(cluster: Cluster, room: str) -> dict[str, Role]:
    return {
        user: page.get("roles", {}).get(user, "editor")
        for page in await _all_pages(cluster, "room.users", room)
        for user in page["users"]
    }


async def change_user(
    cluster: Cluster, operation_id: str, room: str, user: str, role: Role | None = None
) -> None:
    await _call(cluster, operation_id, room, user=user, role=role)


async def roster(
    cluster: Cluster, kind: Roster, room: str, after: str | None
) -> tuple[list[Subscriber], str | None]:
    page = await _call(cluster, f"room.{kind}", room, after=after)
    return [parse_subscriber(entry) for entry in page[kind]], page["next"]


async def restrict(
    cluster: Cluster,
    room: str,
    user: str,
    restriction: Restriction,
    duration: Duration | None,
    reason: str | None,
) -> None:
    query = present(user=user, restriction=restriction, duration=duration)
    await _call(cluster, "room.restrict", room, present(reason=reason) or None, **query)


async def restrictions(cluster: Cluster, room: str) -> dict[str, Restriction]:
    pages = await _all_pages(cluster, "room.restrictions", room)
    return {it["username"]: it["restriction"] for page in pages for it in page["restrictions"]}


async def signal(
    cluster: Cluster, operation_id: str, target: str, user: str, name: str, data: object
) -> None:
    await _call(cluster, operation_id, target, present(username=user, name=name, data=data))
