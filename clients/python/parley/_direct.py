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
    transport.slots.prepare((request,))
    return transport.nodes.choose(request, timeout).begin(request, token)


def deadline(timeout: float, exchange: Exchange) -> float:
    return exchange.sent_at + min(_WAIT_SECONDS, timeout / 20)


def final_answer(exchange: Exchange, deadline: float) -> Answer | None:
    """Blocks the thread. After None, `take_over` must follow."""
    try:
        answer = exchange.wait_until(deadline)
        if answer and answer.status not in (401, 428):
            return raise_if_retryable(answer, exchange.request)
    except AttemptError:
        pass
    except BaseException:
        exchange.abandon()
        raise
    return None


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
