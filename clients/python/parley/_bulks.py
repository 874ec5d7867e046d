"""Sends independent requests in one `POST /bulk`, and gives each its own outcome."""

import time
from collections import deque
from collections.abc import Sequence
from typing import Any, Protocol, TypeVar

from ._errors import AttemptError, ParleyError
from ._headroom import NoRoom
from ._http import Node
from ._json import encode
from ._requests import JSON, PROBLEM, Answer, Request
from ._retries import attempt_seconds, last_moment, probe_interval, raise_if_retryable
from ._transport import Outcome, Transport

MAX_OPERATIONS = 256
MAX_BATCH_OPERATIONS = 64
#: Half of what a node accepts, which leaves room for the JSON around the operations.
MAX_BYTES = 512 << 10
#: How long a node that lacks the route gets only single requests. It may be updated meanwhile.
_UNSUPPORTED_SECONDS = 60


class _HasRequest(Protocol):
    @property
    def request(self) -> Request: ...


T = TypeVar("T", bound=_HasRequest)


def take_bulk(waiting: deque[T], limit: int = MAX_OPERATIONS) -> list[T]:
    """Removes as many items from the front as fit into one bulk, and at least one."""
    size = count = 0
    for item in waiting:
        size += len(item.request.body) + len(item.request.path)
        if count == limit or (count and size > MAX_BYTES):
            break
        count += 1
    return [waiting.popleft() for _ in range(count)]


class _Bulk(Request):
    def __init__(self, requests: Sequence[Request]) -> None:
        super().__init__("POST", "/bulk", content_type=JSON, signature="responses")
        self.job = next((request.job for request in requests if request.job), None)
        self.exchanges = next((it.exchanges for it in requests if it.exchanges is not None), None)
        self.requests = requests
        self.operation_count = len(requests)
        #: The indexes of the requests in the body.
        self.sent: list[int] = []

    def content(self) -> bytes:
        # A call may have been canceled while the bulk waited for a token or a connection.
        requests = self.requests
        self.sent = [index for index, request in enumerate(requests) if not request.is_canceled]
        return b'{"operations":[%b]}' % b",".join([_operation(requests[i]) for i in self.sent])


def _operation(request: Request) -> bytes:
    # The target is percent-encoded, so it needs no escapes in JSON.
    text = f'{{"method":"{request.method}","path":"{request.target}"'.encode()
    if request.headers:
        text += b',"headers":' + encode(request.headers)
    return text + b',"body":' + request.body + b"}" if request.body else text + b"}"


async def attempt_together(
    transport: Transport, requests: Sequence[Request], deadline: float, timeout: float = 0
) -> list[Outcome]:
    """Makes one attempt at the current node. A lone request is sent as it is."""
    timeout = timeout or transport.timeout
    unsent: list[Outcome] = [None] * len(requests)
    if not await transport.acquire_permit(deadline - last_moment(timeout)):
        return unsent
    node, bulk = transport.node, _Bulk(requests) if len(requests) > 1 else None
    try:
        if bulk and not transport.accepts_bulks:
            return unsent
        seconds = attempt_seconds(timeout, deadline)
        interval = probe_interval(timeout)
        answer = await transport.send_to(node, bulk or requests[0], seconds, interval)
        if bulk and answer.status == 200:
            return _outcomes(transport, node, bulk, answer)
        return unsent if bulk and _is_refusal(node, answer.status) else [answer] * len(requests)
    except AttemptError as error:
        if bulk and (isinstance(error, NoRoom) or _is_refusal(node, error.status)):
            return unsent
        return [transport.on_failure(node, error)] * len(requests)
    except ParleyError:
        # The token file is unreadable. Each call gets its own error when it tries again.
        return unsent
    finally:
        transport.release_permit()


async def attempt_batch(
    transport: Transport, requests: Sequence[Request], deadline: float
) -> list[Outcome]:
    """Like `attempt_together`, but all requests are applied or none."""
    batch = Request("POST", "/batch", content_type=JSON, signature="answers", job=requests[0].job)
    batch.body = _Bulk(requests).content()
    [outcome] = await attempt_together(transport, [batch], deadline)
    if not isinstance(outcome, Answer):
        return [outcome] * len(requests)
    if outcome.status != 200:
        return [None] * len(requests)
    return [_answer({"status": 200, "body": body}, outcome) for body in outcome.json()["answers"]]


def _is_refusal(node: Node, status: int | None) -> bool:
    """True if the node or a proxy has refused the bulk, but may accept its requests one by one."""
    if status in (403, 404, 405, 501):
        node.refuses_bulks_until = time.monotonic() + _UNSUPPORTED_SECONDS
        return True
    return status is not None and 400 <= status < 500 and status not in (401, 429)


def _outcomes(transport: Transport, node: Node, bulk: _Bulk, answer: Answer) -> list[Outcome]:
    outcomes: list[Outcome] = [None] * len(bulk.requests)
    try:
        for index, response in zip(bulk.sent, answer.json()["responses"], strict=True):
            request, own = bulk.requests[index], _answer(response, answer)
            if own.status < 400:
                outcomes[index] = own
            # A read gets 503 if the response has grown too large, which is no reason to fail over.
            elif own.status != 401 and (own.status != 503 or request.is_mutation):
                try:
                    outcomes[index] = raise_if_retryable(own, request)
                except AttemptError as error:
                    outcomes[index] = transport.on_failure(node, error)
    except (KeyError, TypeError, ValueError):
        raise AttemptError("the response to a bulk is invalid", in_doubt=True) from None
    return outcomes


def _answer(response: dict[str, Any], whole: Answer) -> Answer:
    status, headers = response["status"], response.get("headers") or {}
    media_type = JSON if status < 400 else PROBLEM
    return Answer(whole.node, status, headers, media_type, b"", whole.sent_at, response["body"])
