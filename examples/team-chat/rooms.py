"""Creates rooms, and decides who may use them. A room's name shows its kind:

team/channel/general   private, and its users are the team
team/public/NAME       anybody can subscribe. Its creator can mute and ban others
team/private/NAME      for its users, each of whom may add and remove others, and close it
team/direct/ANN/BEN    for these two
team/reminders/ANN     the worker writes, and she can only read
"""

import re

from refusal import Refusal
from tokens import BOT

from parley import Conflict, Operation, Parley, ParleyError, RoomInfo

NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,39}")
MAX_TOPIC_LENGTH = 200
#: The queues of worker.py. The last is also the prefix of the rooms that get the reminders.
EVENTS, PUSH, REMINDERS = "team/events", "team/push", "team/reminders"


class Rooms:
    def __init__(self, parley: Parley) -> None:
        self._parley, self._chat = parley, parley.chat
        # This comes before the first room, so the worker misses nothing, whenever it starts.
        parley.sources.set(
            EVENTS, "rooms", "team/", events=["message", "edited", "deleted", "room_deleted"]
        )
        # With a queue of its own, a slow push service does not hold up the index.
        parley.sources.set(PUSH, "rooms", "team/", events=["message"])
        topic = "Everything that concerns everybody"
        self._general = self._ensure("team/channel/general", [], topic)

    def welcome(self, user: str) -> list[Operation]:
        """The operations that make a new user a part of the team."""
        return [
            self._parley.operation("room.addUser", self._general, user=user),
            # This tells the pages to read the list of people again.
            self._parley.operation("room.update", self._general, {"data": {"newest_user": user}}),
            self._notice(self._general, f"Welcome to the team, {user}!"),
        ]

    def open_reminders(self, user: str) -> None:
        self._chat.add_user(self._ensure(f"{REMINDERS}/{user}", users=[]), user, role="reader")

    def create(self, user: str, name: str, topic: str, is_private: bool) -> str:
        name = "-".join(name.lower().split())
        if not NAME.fullmatch(name):
            raise Refusal(400, "A room's name has up to 40 letters, digits, - or _.")
        if len(topic) > MAX_TOPIC_LENGTH:
            raise Refusal(400, f"A topic has up to {MAX_TOPIC_LENGTH} characters.")
        try:
            if is_private:
                return self._create(f"team/private/{name}", [user], topic)
            room = self._chat.create_room(f"team/public/{name}", user, description=topic).id
        except Conflict:
            raise Refusal(409, "A room with that name exists.") from None
        self._chat.subscribe(room, user)
        return room

    def open_direct(self, user: str, other: str) -> str:
        self._check_exists(other)
        users = sorted({user, other})
        return self._ensure(f"team/direct/{'/'.join(users)}", users)

    def add_user(self, user: str, room: str, other: str) -> None:
        users = self._users_for(user, room)
        self._check_exists(other)
        if other not in users:
            add = self._parley.operation("room.addUser", room, user=other)
            self._apply(add, room, f"{user} added {other}.")

    def remove_user(self, user: str, room: str, other: str) -> None:
        if other in self._users_for(user, room):
            remove = self._parley.operation("room.removeUser", room, user=other)
            text = f"{user} left." if other == user else f"{user} removed {other}."
            self._apply(remove, room, text)

    def set_closed(self, user: str, room: str, is_closed: bool) -> None:
        self._users_for(user, room)
        if self._chat.get_room(room).closed != is_closed:
            change = self._parley.operation("room.close" if is_closed else "room.reopen", room)
            notice = self._notice(room, f"{user} {'closed' if is_closed else 'reopened'} the room.")
            # A closed room accepts no notice either.
            self._parley.batch([notice, change] if is_closed else [change, notice])

    def restrictions(self, user: str, room: str) -> dict[str, str]:
        self._check_moderates(user, room)
        return dict(self._chat.restrictions(room))

    def restrict(self, user: str, room: str, other: str, action: str) -> None:
        """`action` is mute, ban or unrestrict."""
        self._check_moderates(user, room)
        self._check_exists(other)
        if other == user:
            raise Refusal(400, "You cannot mute or ban yourself.")
        chat = self._chat
        {"mute": chat.mute, "ban": chat.ban, "unrestrict": chat.unrestrict}[action](room, other)

    def check_may_read(self, user: str, room: str) -> None:
        if not self._seen_by(user, room, "team/"):
            raise Refusal(403, "You cannot read this room.")

    def _check_moderates(self, user: str, room: str) -> None:
        info = self._seen_by(user, room, "team/public/")
        if not info or info.creator != user:
            raise Refusal(403, "You do not moderate this room.")

    def _users_for(self, user: str, room: str) -> list[str]:
        """The users of a private room, if `user` may change it."""
        if not self._seen_by(user, room, "team/private/"):
            raise Refusal(403, "You cannot change this room.")
        return self._chat.users(room)

    def _seen_by(self, user: str, room: str, prefix: str) -> RoomInfo | None:
        """Asks as the user, so the cluster refuses one who is banned or not on the list."""
        try:
            info = self._chat.get_room(room, user)
            return info if info.name.startswith(prefix) else None
        except ParleyError as error:
            if error.status not in (400, 403, 404):
                raise
        except ValueError:
            pass
        return None

    def _apply(self, change: Operation, room: str, text: str) -> None:
        """Applies a change together with its notice, unless the room is closed."""
        notices = [] if self._chat.get_room(room).closed else [self._notice(room, text)]
        self._parley.batch([change, *notices])

    def _check_exists(self, user: str) -> None:
        if user not in self._chat.users(self._general):
            raise Refusal(404, "Nobody has that name.")

    def _notice(self, room: str, text: str) -> Operation:
        return self._parley.operation("room.publish", room, {"username": BOT, "content": text})

    def _create(self, name: str, users: list[str], topic: str) -> str:
        return self._chat.create_room(name, description=topic, private=True, users=users).id

    def _ensure(self, name: str, users: list[str], topic: str = "") -> str:
        try:
            return self._create(name, users, topic)
        except Conflict:
            if found := self._chat.find_room(name):
                return found.id
            raise
