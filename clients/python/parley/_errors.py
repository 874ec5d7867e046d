"""Error types, distinguished by what the caller should do next."""

import functools
from datetime import datetime
from typing import Any

from ._arguments import Duration, seconds

_MAX_DELAY = 3_660 * 86_400


class ParleyError(Exception):
    """A request failed. `status` and `node` are None unless a node's response caused it."""

    def __init__(
        self,
        detail: str,
        status: int | None = None,
        node: str | None = None,
        answer: dict[str, Any] | None = None,
    ) -> None:
        super().__init__(detail)
        self.detail = detail
        self.status = status
        self.node = node
        #: The node's full response. For a batch, `answer["operation"]` is the index that failed.
        self.answer = answer or {}
        #: After `send_many`, for each item: its ID, its error, or None if it was not sent.
        self.results: list[str | ParleyError | None] = []

    # Not plain properties, because an application's subclass may assign these names.

    @functools.cached_property
    def reason(self) -> str | None:
        """`banned`, `muted` or `revoked`, if that is why the user was refused."""
        return _text(self.answer, "cause")

    @functools.cached_property
    def restricted_at(self) -> datetime | None:
        """When the user was muted or banned, if the node has said so."""
        text = _text(self.answer, "restricted_at")
        return datetime.fromisoformat(text) if text else None

    @functools.cached_property
    def restricted_until(self) -> datetime | None:
        """When the mute or ban ends by itself."""
        text = _text(self.answer, "restricted_until")
        return datetime.fromisoformat(text) if text else None

    @functools.cached_property
    def restriction_reason(self) -> str | None:
        """The moderator's reason for the mute or ban."""
        return _text(self.answer, "restriction_reason")

    def __str__(self) -> str:
        source = " from ".join(str(part) for part in (self.status, self.node) if part)
        return f"{self.detail} ({source})" if source else self.detail


def _text(answer: dict[str, Any], name: str) -> str | None:
    """For a batch, the field is in the error of the operation that failed."""
    value = (answer.get("answer") or answer).get(name)
    return value if isinstance(value, str) else None


class Unavailable(ParleyError):
    """No node could serve the request in time. Nothing was changed."""


class OutcomeUnknown(ParleyError):
    """The change may or may not have been applied. Check before you retry it."""


class Conflict(ParleyError):
    """A precondition, such as a version, was not met. Nothing was changed."""


class Locked(ParleyError):
    """Someone else holds the lock."""


class LeaseLost(ParleyError):
    """The lock or job may now belong to someone else."""


class Full(ParleyError):
    """A queue, a room or the cluster has reached its limit. Nothing was changed."""


class PermanentError(Exception):
    """Raise this in a handler if a retry cannot help. The job becomes a dead letter at once."""


class Postpone(Exception):
    """Raise this in a handler to run the job again after `delay`, without using up an attempt."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.delay = round(float(seconds(delay)), 3)
        if not 0 <= self.delay <= _MAX_DELAY:
            raise ValueError(f"A job can be postponed by 0 seconds to 3,660 days, not by {delay}.")


def closed_error() -> ParleyError:
    return ParleyError("The client is closed.")


def interrupted_error() -> ParleyError:
    return OutcomeUnknown("The client was closed before a response came.")


BY_STATUS: dict[int, type[ParleyError]] = {
    409: Conflict,
    412: Conflict,
    423: Locked,
    429: Full,
    507: Full,
}


class AttemptError(Exception):
    """One attempt at one node failed. Callers of the library never see this error."""

    def __init__(
        self,
        cause: str,
        *,
        in_doubt: bool = False,
        status: int | None = None,
        retry_after: float = 0,
        is_permanent: bool = False,
        ends_wait: bool = False,
        ends_doubt: bool = False,
    ) -> None:
        super().__init__(cause)
        #: The node may have applied the request.
        self.in_doubt = in_doubt
        self.status = status
        self.retry_after = retry_after
        #: A retry at this node would fail in the same way.
        self.is_permanent = is_permanent
        #: A proxy cut off a long poll that had been open for a while.
        self.ends_wait = ends_wait
        #: The cluster has refused the call itself, so none of its attempts is ever applied.
        self.ends_doubt = ends_doubt
        #: The attempt went to the leader instead of the current node.
        self.is_at_leader = False
