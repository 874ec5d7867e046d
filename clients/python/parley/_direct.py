"""Sends a lone blocking call on the caller's thread, which saves two thread wakeups.

This thread only writes a lone request to an idle connection, and waits briefly. Unless that yields
a final response, the background loop takes over the same attempt. So connecting, timeouts, health
probes, new tokens and positions, and retries exist only there.
"""

from ._errors import AttemptError
from ._handoff import Reply
from ._http import Exchange
from ._requests import Answer, Request
from ._retries import RetryState, raise_if_retryable
from ._threads import may_block
from ._transport import Outcome, Transport

#: How long a caller's thread waits by itself. It does not notice `close` in the meantime.
_WAIT_SECONDS = 0.05


def begin(transport: Transport, request: Request, timeout: float) -> Exchange | None:
    """Writes the request, unless it needs the background loop from the start."""
    if request.waits_until or not may_block():
        return None
    if (token := transport.known_token) is None:
        return None
    transport.slots.prepare(request.calls)
    return transport.nodes.choose(request, timeout).begin(request, token)


def wait_seconds(timeout: float) -> float:
    return min(_WAIT_SECONDS, timeout / 20)


def deadline(timeout: float, exchange: Exchange) -> float:
    return exchange.sent_at + wait_seconds(timeout)


def if_final(answer: Answer | None, request: Request) -> Answer | None:
    """None if the call needs a new token, a new position or another attempt."""
    if not answer or answer.status in (401, 428):
        return None
    try:
        return raise_if_retryable(answer, request)
    except AttemptError:
        return None


def final_answer(exchange: Exchange, deadline: float) -> Answer | None:
    """Blocks the thread. After None, `take_over` must follow."""
    try:
        return if_final(exchange.wait_until(deadline), exchange.request)
    except BaseException:
        exchange.abandon()
        raise


def take_over(
    transport: Transport, retry: RetryState | None, reply: Reply, exchange: Exchange
) -> None:
    """Called on the background loop."""
    if not retry:
        retry = RetryState(transport)
        retry.deadline = exchange.sent_at + retry.timeout
    task = transport.relay(_continue(transport, exchange, retry), reply)
    # The task may be canceled before its first step.
    task.add_done_callback(lambda _: exchange.abandon())
    if reply.future.cancelled():
        task.cancel()


async def _continue(transport: Transport, exchange: Exchange, retry: RetryState) -> Answer:
    node, request = exchange.node, exchange.request
    request.is_shareable = False
    outcome: Outcome
    try:
        seconds, interval = retry.attempt_seconds, retry.probe_interval
        outcome = await transport.send_to(node, request, seconds, interval, begun=exchange)
    except AttemptError as error:
        outcome = transport.on_failure(node, error, request)
    return await transport.resume(request, retry, outcome)
