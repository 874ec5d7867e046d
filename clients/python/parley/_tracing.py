"""Continues OpenTelemetry traces from a send to the handler of its job.

OpenTelemetry is optional, and is imported only once there is a trace to continue. These functions
must run in the caller's thread or task, where its span is current.
"""

import contextlib
import dataclasses
import functools
import re
import sys
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from ._deliveries import Delivery
from ._outcomes import describe_error, postponement
from ._requests import Operation, Parameter
from ._routes import VERSION

if TYPE_CHECKING:
    from opentelemetry.trace import Span

#: A program that has not imported this module has neither a span nor a tracer provider.
_MODULE = "opentelemetry.trace"
_SEND_PATH = re.compile(r"/queue/[^/?]+(\?|$)")
#: A proxy might refuse a longer header. A node keeps 512 bytes.
_MAX_STATE_LENGTH = 2048
_NO_SPAN = contextlib.nullcontext()


class _OpenTelemetry:
    def __init__(self) -> None:
        from opentelemetry import trace
        from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

        self.trace = trace
        # Not the global propagator, whose format a node may not know.
        self.propagator = TraceContextTextMapPropagator()
        # It follows a provider that is set later.
        self.tracer = trace.get_tracer("parley", VERSION)

    @property
    def has_provider(self) -> bool:
        provider = self.trace.get_tracer_provider()
        return type(provider) not in (self.trace.ProxyTracerProvider, self.trace.NoOpTracerProvider)


@functools.cache
def _load() -> _OpenTelemetry | None:
    try:
        return _OpenTelemetry()
    except Exception:
        # A broken installation must not fail jobs either.
        return None


def trace_headers() -> dict[str, str]:
    """The W3C trace context of the current span; empty if there is none."""
    headers: dict[str, str] = {}
    if _MODULE in sys.modules and (api := _load()):
        api.propagator.inject(headers)
        if len(headers.get("tracestate", "")) > _MAX_STATE_LENGTH:
            del headers["tracestate"]
    return headers


def traced_parameters(operation_id: str, parameters: dict[str, Parameter]) -> dict[str, Parameter]:
    """Adds the current trace to a `call` that sends a job, unless it has its own."""
    if operation_id != "queue.send" or parameters.get("traceparent"):
        return parameters
    return {**parameters, **trace_headers()}


def traced_operations(operations: Iterable[Operation]) -> list[Operation]:
    """Adds the current trace to the sends of a batch that do not have their own."""
    steps = list(operations)
    if headers := trace_headers():
        for index, step in enumerate(steps):
            is_send = step.method == "POST" and _SEND_PATH.match(step.path)
            if is_send and "traceparent" not in step.headers:
                steps[index] = dataclasses.replace(step, headers=step.headers | headers)
    return steps


def handler_span(delivery: Delivery) -> contextlib.AbstractContextManager[None]:
    """A child of the sender's span. A job that was sent without one begins a new trace."""
    has_parent = delivery.fields["traceparent"] is not None
    if (has_parent or _MODULE in sys.modules) and (api := _load()):
        return _consumer_span(api, delivery) if has_parent or api.has_provider else _NO_SPAN
    return _NO_SPAN


@contextlib.contextmanager
def _consumer_span(api: _OpenTelemetry, delivery: Delivery) -> Iterator[None]:
    attributes: dict[str, Any] = {
        "messaging.system": "parley",
        "messaging.operation.name": "process",
        "messaging.operation.type": "process",
        "messaging.destination.name": delivery.queue,
        "messaging.message.id": delivery.id,
        "messaging.parley.deliveries": delivery.count,
    }
    with api.tracer.start_as_current_span(
        f"process {delivery.queue}",
        api.propagator.extract(delivery.fields),
        api.trace.SpanKind.CONSUMER,
        attributes,
        record_exception=False,
        set_status_on_exception=False,
    ) as span:
        try:
            yield
        except BaseException as error:
            if span.is_recording() and postponement(error) is None:
                _record(api, span, error)
            raise


def _record(api: _OpenTelemetry, span: "Span", error: BaseException) -> None:
    span.set_attribute("error.type", type(error).__qualname__)
    span.set_status(api.trace.Status(api.trace.StatusCode.ERROR, describe_error(error)))
    # The error's `__str__` may raise, which must not replace the error.
    with contextlib.suppress(Exception):
        span.record_exception(error)
