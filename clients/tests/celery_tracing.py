"""Gives a Celery worker OpenTelemetry's instrumentation, and a task that describes its span."""

from celery import shared_task
from opentelemetry import trace
from opentelemetry.instrumentation.celery import CeleryInstrumentor
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider


def current_span() -> list[str]:
    span = trace.get_current_span()
    assert isinstance(span, ReadableSpan) and span.parent
    return [span.name, str(span.parent.trace_id), str(span.parent.span_id)]


shared_task(current_span, name="current_span")
trace.set_tracer_provider(TracerProvider())
CeleryInstrumentor().instrument()  # type: ignore[no-untyped-call]
