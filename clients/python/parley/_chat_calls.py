"""The chat routes of HTTP. Rooms are addressed by ID, and `user` is the acting user."""

from collections.abc import Iterable
from types import EllipsisType
from typing import Any

from ._calls import call
from ._cluster import Cluster
from ._errors import ParleyError, outdated_error
from ._messages import Change, History, ReadPosition, RoomInfo, parse_message, parse_room, present
from ._requests import Parameter


async def _call(
    cluster: Cluster,
    operation_id: str,
    target: str | None,
    body: object = None,
    /,
    **parameters: Parameter,
) -> Any:
    try:
        return await call(cluster, operation_id, target, body, parameters)
    except ParleyError as error:
        is_unrouted = error.status == 404 and error.answer.get("title") == "No such resource"
        if is_unrouted and "error_code" not in error.answer:
            raise outdated_error(operation_id, error.node) from None
        raise


async def _all_pages(
    cluster: Cluster, operation_id: str, room: str | None, field: str, /, **parameters: Parameter
) -> list[Any]:
    items, after = [], None
    while True:
        page = await _call(cluster, operation_id, room, after=after, **parameters)
        items += page[field]
        if (after := page.get("next")) is None:
            return items


def user_list(users: Iterable[str] | None) -> list[str] | None:
    if isinstance(users, str):
        raise TypeError("users must be a list of names, not one string.")
    return None if users is None else list(users)


async def create_room(
    cluster: Cluster,
    name: str,
    creator: str | None,
    description: str | None,
    private: bool,
    users: list[str] | None,
) -> RoomInfo:
    body = present(room_name=name, creator_id=creator, description=description)
    body |= present(private=private or None, users=users)
    return parse_room(await _call(cluster, "room.create", None, body))


async def rooms(cluster: Cluster, user: str | None, name: str | None = None) -> list[RoomInfo]:
    found = await _all_pages(cluster, "room.list", None, "rooms", name=name, username=user)
    return [parse_room(room) for room in found]


async def find_room(cluster: Cluster, name: str, user: str | None) -> RoomInfo | None:
    return next((room for room in await rooms(cluster, user, name) if room.name == name), None)


async def get_room(cluster: Cluster, room: str, user: str | None) -> RoomInfo:
    return parse_room(await _call(cluster, "room.get", room, username=user))


async def delete_room(cluster: Cluster, room: str, user: str | None) -> None:
    await _call(cluster, "room.delete", room, username=user)


async def publish(cluster: Cluster, room: str, user: str, text: str, data: object) -> int:
    body = present(username=user, content=text, data=data)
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


async def edit(
    cluster: Cluster, room: str, sequence: int, text: str | None, data: object, user: str | None
) -> Change:
    body = present(username=user, content=text)
    body |= {} if isinstance(data, EllipsisType) else {"data": data}
    return _change(await _call(cluster, "room.edit", room, body, sequence_number=sequence))


async def delete(cluster: Cluster, room: str, sequence: int, user: str | None) -> Change:
    return _change(
        await _call(cluster, "room.deleteMessage", room, sequence_number=sequence, username=user)
    )


def _change(answer: dict[str, Any]) -> Change:
    return Change(answer["sequence_number"], answer["revision"], answer["remote_copies"])


async def members(cluster: Cluster, room: str, user: str | None) -> list[str]:
    return await _all_pages(cluster, "room.members", room, "members", username=user)


async def mark_read(cluster: Cluster, room: str, user: str, sequence: int) -> ReadPosition:
    body = {"username": user, "sequence_number": sequence}
    answer = await _call(cluster, "room.markRead", room, body)
    return ReadPosition(answer["read_sequence_number"], answer["unread_count"])


async def users(cluster: Cluster, room: str) -> list[str]:
    return await _all_pages(cluster, "room.users", room, "users")


async def change_user(cluster: Cluster, operation_id: str, room: str, user: str) -> None:
    await _call(cluster, operation_id, room, user=user)


async def signal(
    cluster: Cluster, operation_id: str, target: str, user: str, name: str, data: object
) -> None:
    await _call(cluster, operation_id, target, present(username=user, name=name, data=data))
