"""Signs the tokens that the cluster checks. Any JWT library would do the same."""

import base64
import hmac
import json
import time

ISSUER = "team-chat"
#: The backend's name in chat. No account can have it, because it has a space.
BOT = "Team Bot"
TOKEN_SECONDS = 600
MAX_PICTURE_BYTES = 8 << 20


class Tokens:
    def __init__(self, key: str) -> None:
        self._key = key.strip().encode()

    def for_user(self, user: str) -> str:
        """The cluster itself checks private rooms' lists, mutes and bans, also for pictures."""
        write = ["room*:team/public/", "own-image*:"]
        # Only the backend creates and deletes rooms.
        return self._sign(user, write, read=[], no_create=True, max_upload_size=MAX_PICTURE_BYTES)

    def for_backend(self) -> str:
        """It acts as a user to create their public rooms, and to see what they may read."""
        write = [f"{kind}*:team/" for kind in ["moderate", "room", "cache", "queue"]]
        return self._sign(BOT, write=[*write, "user*:"], read=[])

    def for_worker(self) -> str:
        """It acts as a user to see their badges, which count only the public rooms it reads."""
        write = ["queue*:team/", "moderate*:team/reminders/", "user*:"]
        return self._sign(BOT, write=write, read=["moderate*:team/", "room*:team/public/"])

    def _sign(self, user: str, write: list[str], read: list[str], **limits: int) -> str:
        now = int(time.time())
        claims = {"iss": ISSUER, "sub": user, "iat": now, "exp": now + TOKEN_SECONDS, **limits}
        parts = [{"alg": "HS256", "typ": "JWT"}, claims | {"write": write, "read": read}]
        signed = ".".join(_encode(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{_encode(hmac.digest(self._key, signed.encode(), 'sha256'))}"


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
