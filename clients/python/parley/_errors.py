"""What can go wrong, sorted by what the caller should do next."""

from typing import Any


class ParleyError(Exception):
    """A request failed. `status` and `node` are None if no node's answer is the reason."""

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
        #: The node's whole answer. For a batch, `answer["operation"]` is the index that failed.
        self.answer = answer or {}

    def __str__(self) -> str:
        source = " from ".join(str(part) for part in (self.status, self.node) if part)
        return f"{self.detail} ({source})" if source else self.detail


class Unavailable(ParleyError):
    """No node could do it in time. Nothing was done."""


class OutcomeUnknown(ParleyError):
    """The change may or may not have been done. Read before you repeat it."""


class Conflict(ParleyError):
    """A condition was not met, such as a version. Nothing was done."""


class Locked(ParleyError):
    """Others hold the lock."""


class LeaseLost(ParleyError):
    """The lock or the job may belong to somebody else by now."""


class Full(ParleyError):
    """A queue, a room or the cluster has reached its limit. Nothing was done."""


BY_STATUS: dict[int, type[ParleyError]] = {
    409: Conflict,
    412: Conflict,
    423: Locked,
    429: Full,
    507: Full,
}


class AttemptError(Exception):
    """One try at one node has failed. Callers of the library never see this error."""

    def __init__(
        self,
        cause: str,
        *,
        in_doubt: bool = False,
        status: int | None = None,
        retry_after: float = 0,
        is_permanent: bool = False,
        ends_wait: bool = False,
    ) -> None:
        super().__init__(cause)
        #: The node may have done what it was asked.
        self.in_doubt = in_doubt
        self.status = status
        self.retry_after = retry_after
        #: Another try at this node would end the same way.
        self.is_permanent = is_permanent
        #: A proxy has ended a long poll that was open for a while.
        self.ends_wait = ends_wait
