"""Remembers which of a client's nodes leads the cluster, so that changes need not be forwarded.

A follower names the leader in its response to a change. That is a name and not an address, so the
client asks its own nodes for their names. It never contacts an address that it was not given.

Only changes with one of the library's own idempotency keys go there, because they can be repeated
anywhere after a short timeout. The rest stays at the client's node:

- Reads, WebSockets and images, or the leader would serve them all.
- Waits, or all waiters would lose their places when the leader fails.
- Calls with the caller's key. The cluster does not remember a refusal under such a key, so a slow
  leader would turn it into an unknown outcome.
- Revocations and changes of rooms. A node checks tokens and signals against its own copy, which
  could lack the client's own change.
- `lock`, renewals of leases, and calls whose timeout is below two seconds.

A change that the leader fails or refuses for its rate limit is repeated at the client's node.

A read still sees every change that has returned. A stale read may miss the client's own last ones.
"""

import math
import time

from ._http import Node

HINT_HEADER = "parley-leader"
#: For a whole attempt. It is about one election, so a leader that hangs costs no further time.
LEADER_SECONDS = 0.5
#: A short script would not gain from a search.
_HINTS_BEFORE_SEARCH = 16
#: Seconds before the same name is searched for again. The client may lack the leader's address.
_SEARCH_PAUSE = 30.0


class Leader:
    """Any thread may use this. At worst, a race costs a hint or a second search."""

    def __init__(self) -> None:
        self.node: Node | None = None
        self.is_searching = False
        self._hints = 0
        self._name = ""
        self._paused_until = -math.inf

    def on_hint(self, sender: Node, name: str) -> bool:
        """Returns True if a search for that name must begin."""
        if self.node:
            # The leader itself sends no hints.
            self.drop(sender)
            return False
        self._hints += 1
        if self._hints < _HINTS_BEFORE_SEARCH:
            return False
        self._hints, now = 0, time.monotonic()
        if self.is_searching or (name == self._name and now < self._paused_until):
            return False
        self._name, self._paused_until = name, now + _SEARCH_PAUSE
        return True

    def drop(self, node: Node) -> None:
        """Does nothing unless that node is taken for the leader."""
        if self.node is node:
            self.node, self._paused_until = None, time.monotonic() + _SEARCH_PAUSE
