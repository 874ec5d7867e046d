"""Decides whether and when a call is retried, and which error it gets in the end."""

import asyncio
import random
import time
from typing import Protocol

from ._errors import AttemptError, OutcomeUnknown, ParleyError, Unavailable
from ._headroom import NoRoom
from ._http import Node
from ._nodes import Nodes
from ._requests import NO_POSITION, PROBLEM, Answer, Request

#: For a caller's own key, and the ID of a message. The cluster forgets those after ten minutes.
_MAX_IN_DOUBT_SECONDS = 240


def probe_interval(timeout: float) -> float:
    """A node is probed after this much silence, early enough to try the others."""
    return min(5.0, max(0.25, timeout / 4))


def attempt_seconds(timeout: float, deadline: float) -> float:
    """A connection to a healthy node can die silently, so this leaves time for another attempt."""
    return min(deadline - time.monotonic(), timeout * 2 / 3)


def last_moment(timeout: float) -> float:
    """An attempt with less time than this would only turn `Unavailable` into `OutcomeUnknown`."""
    return min(0.2, timeout / 10)


class _Cluster(Protocol):
    timeout: float
    nodes: Nodes


class RetryState:
    """The deadline of one call, and why its attempts have failed."""

    def __init__(self, cluster: _Cluster, timeout: float | None = None) -> None:
        self.timeout = timeout or cluster.timeout
        self.deadline = time.monotonic() + self.timeout
        self.probe_interval = probe_interval(self.timeout)
        #: When an attempt first failed that may have applied the mutation.
        self.in_doubt_since: float | None = None
        #: The cluster would not notice that it has forgotten the call.
        self.has_expiring_key = False
        self._nodes = cluster.nodes
        self._failures: dict[Node, AttemptError] = {}
        self._count = 0
        self._pause = 0.0

    @property
    def remaining(self) -> float:
        return self.deadline - time.monotonic()

    @property
    def attempt_seconds(self) -> float:
        return attempt_seconds(self.timeout, self.deadline)

    @property
    def has_failed(self) -> bool:
        return bool(self._failures)

    @property
    def causes(self) -> str:
        """Why the latest attempt at each node has failed. Empty if none has."""
        return "; ".join(f"{node.label}: {failure}" for node, failure in self._failures.items())

    def restart(self) -> None:
        """Grants the full timeout again, to a call that had to wait for its turn."""
        self.deadline = time.monotonic() + self.timeout
        self._pause = 0.0

    def record(self, node: Node, failure: AttemptError, is_mutation: bool = False) -> None:
        self._failures.pop(node, None)
        self._failures[node] = failure
        if failure.in_doubt and is_mutation:
            self.in_doubt_since = self.in_doubt_since or time.monotonic()
        self._count += not failure.is_at_leader
        rounds, rest = divmod(self._count, len(self._nodes.all))
        # Fail over immediately, and back off only after every node has been tried.
        if not (rest or failure.is_at_leader) or failure.status == 429:
            backoff = min(2.0, 0.1 * 2 ** min(rounds, 5)) * random.uniform(0.5, 1)
            self._pause = max(backoff, failure.retry_after)

    async def wait_for_attempt(self) -> None:
        """Waits until the next attempt is due, or raises if there will be none."""
        if self._failures and all(map(self._is_unusable, self._nodes.all)):
            raise self.error()
        pause, self._pause = self._pause, 0.0
        if pause:
            await asyncio.sleep(min(pause, self.remaining))
        now = time.monotonic()
        is_old = now - (self.in_doubt_since or now) > _MAX_IN_DOUBT_SECONDS
        if self.remaining <= last_moment(self.timeout) or (is_old and self.has_expiring_key):
            raise self.error()

    def _is_unusable(self, node: Node) -> bool:
        """`localhost` may resolve to one address with a bad certificate and one that is down."""
        if node not in self._failures:
            return False
        permanent = [other for other, failure in self._failures.items() if failure.is_permanent]
        return node in permanent or (
            not node.last_response_at and node.address in [n.address for n in permanent]
        )

    def check_refusal(self, request: Request, answer: Answer) -> None:
        """Unless a refusal is definite, an earlier attempt may be applied before or after it."""
        if self.in_doubt_since and request.is_mutation and answer.status >= 400:
            is_expected = request.is_expected and request.is_expected(answer)
            if not answer.is_definite and not is_expected:
                raise self.error(str(answer.error()))

    def error(self, cause: str = "") -> ParleyError:
        causes = [self.causes, cause]
        detail = "; ".join(filter(None, causes)) or f"no response within {self.timeout:g} s"
        node, status = None, None
        for failed_node, failure in self._failures.items():
            node, status = str(failed_node), failure.status
        if self.in_doubt_since:
            return OutcomeUnknown(f"The change may have been applied. {detail}", status, node)
        return Unavailable(f"No node could serve the request. {detail}", status, node)


def raise_if_retryable(answer: Answer, request: Request, has_waited: bool = False) -> Answer:
    if answer.is_genuine and answer.status < 400:
        return answer
    if request.is_expected and request.is_expected(answer):
        return answer
    status, header = answer.status, answer.headers.get("retry-after", "")
    retry_after = int(header) if header.isdecimal() else 0
    if not answer.is_from_node(request):
        is_text = answer.media_type == "text/plain"
        text = answer.body[:80].decode(errors="replace") if is_text else ""
        raise AttemptError(
            f"{status}, not from a Parley node: {' '.join(text.split())}".strip(": "),
            # A proxy sends 3xx and 4xx before forwarding. Other statuses may come afterwards.
            in_doubt=has_waited or not 300 <= status < 500,
            status=status,
            retry_after=retry_after,
            ends_wait=has_waited,
        )
    if (
        status == 400
        and request.key.endswith(NO_POSITION)
        and "newest_version" not in answer.problem
    ):
        return _as_outdated(answer)
    # A refused bulk is sent again as single requests, which get their own answers.
    if status == 404 and answer.problem.get("unknown_route") and request.operation_count == 1:
        return _as_unknown_route(answer, request)
    if ends_doubt := request.retry == "key" and answer.is_definite:
        # With the same number, another attempt would only get this answer again.
        request.key = ""
    if request.job and not request.job.is_released and answer.problem.get("no_room"):
        raise NoRoom(answer.error(), ends_doubt)
    # One user's excess must not pile up in the backend that relays it.
    if status == 429 and answer.problem.get("limit") == "user_rate":
        return answer
    is_rate_limited = status == 429 and answer.problem.get("title") in ("RATE_LIMITED", None)
    if status not in (408, 500, 502, 503, 504) and not is_rate_limited:
        return answer
    raise AttemptError(
        f"{status} {answer.problem.get('detail', '')}".rstrip(". "),
        in_doubt=status in (500, 502, 504) and not ends_doubt,
        status=status,
        retry_after=retry_after,
        ends_doubt=ends_doubt,
    )


def _as_outdated(refusal: Answer) -> Answer:
    """For a node that does not know `cluster_version`, and so has executed no attempt."""
    detail = f"The node {refusal.node} is too old for this library: update the nodes first."
    problem = {"title": "Outdated node", "status": 501, "detail": detail, "definite": True}
    return Answer(refusal.node, 501, {}, PROBLEM, b"", refusal.sent_at, problem)


def _as_unknown_route(refusal: Answer, request: Request) -> Answer:
    """A 404 would be taken for a missing item. This says nothing about earlier attempts."""
    detail = (
        f"The node {refusal.node} has no route for {request.path}: "
        "check the address, or update the nodes first."
    )
    problem = {**refusal.problem, "status": 501, "detail": detail}
    return Answer(refusal.node, 501, {}, PROBLEM, b"", refusal.sent_at, problem)
