"""Derives the fields that the refusals of nodes before 1.3 lack.

Those nodes no longer change, so nothing is ever added here.
"""

import re

_ROOM_LIMITS = (
    *("job_memory", "job_disk", "state", "state_share", "disk", "disk_headroom"),
    *("pending_growth", "compaction"),
)
_TOKEN_TIME = re.compile(r"the token (expired at|is valid from) (\S+); here it is ")


def no_room(limit: object) -> bool:
    return limit in _ROOM_LIMITS


def token_times(sentence: str) -> dict[str, str]:
    if not (found := _TOKEN_TIME.match(sentence)):
        return {}
    return {"token_expired_at" if found[1] == "expired at" else "token_valid_from": found[2]}
