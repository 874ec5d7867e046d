"""Sends independent requests in one `POST /bulk`, and gives each its own outcome.

Only the routes that /openapi.yaml marks with `x-shareable` are combined. Calls that wait, stale
reads and large bodies are always sent alone.
"""

import time
from collections import deque
from collections.abc import Sequence
from typing import Any, Protocol, TypeVar

from . import _direct
from ._errors import AttemptError, ParleyError
from ._headroom import NoRoom
from ._http import Exchange, Node
from ._json import encode
from ._requests import JSON, NO_POSITION, PROBLEM, Answer, Request
from ._retries import RetryState, attempt_seconds, last_moment, probe_interval, raise_if_retryable
from ._transport import Failure, Outcome, Transport

MAX_OPERATIONS = 256
MAX_BATCH_OPERATIONS = 64
#: Half of what a node accepts, which leaves room for Base64 and the JSON around the operations.
MAX_BYTES = 512 << 10
#: How long a proxy that blocks the route gets only single requests.
_UNSUPPORTED_SECONDS = 60


class _HasRequest(Protocol):
    @property
    def request(self) -> Request: ...


T = TypeVar("T", bound=_HasRequest)


def take_bulk(waiting: deque[T], limit: int = MAX_OPERATIONS) -> list[T]:
    """Removes as many items from the front as fit into one bulk, and at least one."""
    size = count = 0
    for item in waiting:
        request = item.request
        size += len(request.body) + len(request.path)
        if count == limit or (count and size > MAX_BYTES):
            break
        count += 1
    if count < len(waiting):
        return [waiting.popleft() for _ in range(count)]
    taken = list(waiting)
    waiting.clear()
    return taken


class _Bulk(Request):
    def __init__(self, requests: Sequence[Request]) -> None:
        super().__init__("POST", "/bulk", content_type=JSON, signature="responses")
        self.job = next((request.job for request in requests if request.job), None)
        self.exchanges = next((it.exchanges for it in requests if it.exchanges is not None), None)
        self.requests = requests
        self.operation_count = len(requests)
        #: The indexes of the requests in the body.
        self.sent: list[int] = []

    @property
    def calls(self) -> Sequence[Request]:
        return self.requests

    @property
    def suits_leader(self) -> bool:
        return all(request.suits_leader for request in self.requests)

    def content(self) -> bytes:
        # A call may have been canceled while the bulk waited for a token or a connection.
        requests = self.requests
        self.sent = [index for index, request in enumerate(requests) if not request.is_canceled]
        return b'{"operations":[%b]}' % b",".join([_operation(requests[i]) for i in self.sent])


def _operation(request: Request) -> bytes:
    # The target is percent-encoded, so it needs no escapes in JSON.
    (method, body), key = request.as_operation(), request.key
    path = request.target if request.query or key.endswith(NO_POSITION) else request.path
    if key:
        text = f'{{"idempotency_key":"parley-call/{key}","method":"{method}","path":"{path}"'
    else:
        text = f'{{"method":"{method}","path":"{path}"'
    if request.headers:
        text += f',"headers":{encode(request.headers).decode()}'
    if body:
        return b"".join((text.encode(), b',"body":', body, b"}"))
    return text.encode() + b"}"


def _together(requests: Sequence[Request]) -> Request:
    return _Bulk(requests) if len(requests) > 1 else requests[0]


def begin_together(transport: Transport, requests: Sequence[Request]) -> Exchange | None:
    """Writes the requests on a caller's loop, if a connection is idle."""
    return _direct.begin(transport, _together(requests), transport.timeout)


def final_answers(transport: Transport, begun: Exchange) -> list[Answer] | None:
    """One for each request. After None, `attempt_together` must continue the exchange."""
    if not (answer := _direct.if_final(begun.answer, request := begun.request)):
        return None
    answers = [answer]
    if isinstance(request, _Bulk):
        try:
            outcomes = _outcomes(begun.node, request, answer) if answer.status == 200 else []
        except AttemptError:
            return None
        answers = [each for each in outcomes if type(each) is Answer]
        if len(answers) < request.operation_count:
            return None
    transport.take_hint(begun.node, answer)
    return answers


async def attempt_together(
    transport: Transport,
    requests: Sequence[Request],
    deadline: float,
    timeout: float = 0,
    retry: RetryState | None = None,
    begun: Exchange | None = None,
) -> list[Outcome]:
    """Makes one attempt, or continues the one that is `begun`. A lone request is sent as it is.

    The calls that get an answer have ended. The others must be continued, or passed to `Slots.end`.
    `retry` is needed if an earlier attempt of any of them may be in doubt.
    """
    timeout = timeout or transport.timeout
    if begun:
        outcomes = await _attempt(transport, begun.node, begun.request, deadline, timeout, begun)
    elif await transport.acquire_permit(deadline - last_moment(timeout)):
        try:
            request = _together(requests)
            node = transport.nodes.choose(request, timeout, bool(retry and retry.has_failed))
            outcomes = await _attempt(transport, node, request, deadline, timeout, None, retry)
        finally:
            transport.release_permit()
    else:
        outcomes = [None] * len(requests)
    pairs = zip(requests, outcomes, strict=True)
    transport.slots.end(*[request for request, outcome in pairs if type(outcome) is Answer])
    return outcomes


async def _attempt(
    transport: Transport,
    node: Node,
    request: Request,
    deadline: float,
    timeout: float,
    begun: Exchange | None,
    retry: RetryState | None = None,
) -> list[Outcome]:
    count, bulk = request.operation_count, request if isinstance(request, _Bulk) else None
    unsent: list[Outcome] = [None] * count
    if bulk and not begun and not transport.accepts_bulks:
        return unsent
    try:
        seconds, interval = attempt_seconds(timeout, deadline), probe_interval(timeout)
        answer = await transport.send_to(node, request, seconds, interval, retry, begun)
        if not bulk or answer.status != 200:
            return unsent if bulk and _is_refusal(node, answer.status) else [answer] * count
        outcomes = _outcomes(node, bulk, answer)
        for outcome in outcomes:
            if type(outcome) is Failure:
                transport.on_failure(node, outcome.error, bulk)
        return outcomes
    except AttemptError as error:
        if bulk and (isinstance(error, NoRoom) or _is_refusal(node, error.status)):
            return unsent
        return [transport.on_failure(node, error, request)] * count
    except ParleyError:
        # The token file is unreadable. Each call gets its own error when it tries again.
        return unsent


async def send_as_batch(transport: Transport, requests: Sequence[Request]) -> list[Answer]:
    """Applies all of these new requests, or none and returns no answers."""
    body = _Bulk(requests).content()
    batch = Request("POST", "/batch", {}, {}, body, JSON, "answers", "key", is_mutation=True)
    batch.is_for_leader = True
    batch.job, retry = requests[0].job, RetryState(transport)
    [outcome] = await attempt_together(transport, [batch], retry.deadline)
    # One by one, they need less room.
    if isinstance(outcome, Failure) and isinstance(outcome.error, NoRoom):
        transport.slots.end(batch)
        return []
    if (answer := await transport.resume(batch, retry, outcome)).status != 200:
        return []
    return [_answer({"status": 200, "body": each}, answer) for each in answer.json()["answers"]]


def _is_refusal(node: Node, status: int | None) -> bool:
    """True if the node or a proxy has refused the bulk, but may accept its requests one by one."""
    if status in (403, 404, 405):
        node.refuses_bulks_until = time.monotonic() + _UNSUPPORTED_SECONDS
        return True
    return status is not None and 400 <= status < 500 and status not in (401, 429)


def _outcomes(node: Node, bulk: _Bulk, answer: Answer) -> list[Outcome]:
    outcomes: list[Outcome] = [None] * len(bulk.requests)
    name, sent_at = answer.node, answer.sent_at
    try:
        for index, response in zip(bulk.sent, answer.json()["responses"], strict=True):
            if response["status"] == 200:
                outcomes[index] = Answer(name, 200, {}, JSON, b"", sent_at, response["body"])
                continue
            request, own = bulk.requests[index], _answer(response, answer)
            if own.status < 400:
                outcomes[index] = own
            # A read gets 503 if the response has grown too large, which is no reason to fail over.
            elif own.status != 401 and (own.status != 503 or request.is_mutation):
                try:
                    outcomes[index] = raise_if_retryable(own, request)
                except AttemptError as error:
                    outcomes[index] = Failure(node, error)
    except (KeyError, TypeError, ValueError):
        raise AttemptError("the response to a bulk is invalid", in_doubt=True) from None
    return outcomes


def _answer(response: dict[str, Any], whole: Answer) -> Answer:
    status, headers = response["status"], response.get("headers") or {}
    media_type = JSON if status < 400 else PROBLEM
    return Answer(whole.node, status, headers, media_type, b"", whole.sent_at, response["body"])
