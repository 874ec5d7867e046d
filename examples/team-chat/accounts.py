"""Accounts and sessions. They are stored in the cluster, so any number of backends can run."""

import hashlib
import hmac
import re
import secrets

from refusal import Refusal
from rooms import Rooms

from parley import Conflict, Parley

SESSION_SECONDS = 14 * 86_400
NAME = re.compile(r"[a-z][a-z0-9_-]{1,23}")
MIN_PASSWORD_LENGTH = 8
MAX_ATTEMPTS_PER_MINUTE = 10


class Accounts:
    def __init__(self, parley: Parley, rooms: Rooms) -> None:
        self._parley, self._cache, self._rooms = parley, parley.cache, rooms

    def sign_up(self, name: str, password: str) -> str:
        """Returns a new session."""
        name = _checked(name)
        if len(password) < MIN_PASSWORD_LENGTH:
            raise Refusal(400, f"A password needs at least {MIN_PASSWORD_LENGTH} characters.")
        salt = secrets.token_hex(16)
        account = {"data": {"salt": salt, "hash": _hash(password, salt)}}
        create = self._parley.operation("cache.set", f"team/account/{name}", account, version=0)
        try:
            # The account, its place in the team and its welcome exist together or not at all.
            self._parley.batch([create, *self._rooms.welcome(name)])
        except Conflict:
            raise Refusal(409, "That name is taken.") from None
        return self._start_session(name)

    def sign_in(self, name: str, password: str) -> str:
        """Returns a new session."""
        name = _checked(name)
        if self._cache.increment(f"team/attempts/{name}", ttl=60) > MAX_ATTEMPTS_PER_MINUTE:
            raise Refusal(429, "Too many attempts. Please wait a minute.")
        account = self._cache.get(f"team/account/{name}") or {"salt": "", "hash": ""}
        if not hmac.compare_digest(_hash(password, account["salt"]), account["hash"]):
            raise Refusal(403, "The name or the password is wrong.")
        return self._start_session(name)

    def sign_out(self, session: str) -> None:
        self._cache.delete(_session_key(session))

    def user_of(self, session: str) -> str | None:
        user = self._cache.get(_session_key(session)) if session else None
        return None if user is None else str(user)

    def _start_session(self, name: str) -> str:
        self._rooms.open_reminders(name)
        session = secrets.token_urlsafe(32)
        self._cache.set(_session_key(session), name, ttl=SESSION_SECONDS)
        return session


def _checked(name: str) -> str:
    if not NAME.fullmatch(name := name.strip().lower()):
        raise Refusal(400, "A name has 2 to 24 letters, digits, - or _, and starts with a letter.")
    return name


def _hash(password: str, salt: str) -> str:
    return hashlib.scrypt(password.encode(), salt=salt.encode(), n=2**14, r=8, p=5).hex()


def _session_key(session: str) -> str:
    # Whoever can read the cache or a backup must not learn the cookies.
    return f"team/session/{hashlib.sha256(session.encode()).hexdigest()}"
