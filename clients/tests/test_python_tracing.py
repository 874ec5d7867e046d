"""The Python library continues OpenTelemetry traces, with the real SDK and real nodes."""

import asyncio
import subprocess
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import pytest
from opentelemetry import trace
from opentelemetry.instrumentation.celery import CeleryInstrumentor
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from celery_tasks import make_app, run_worker
from cluster import ROOT, Cluster
from gateway import Gateway
from parley import AsyncJob, AsyncParley, Job, Parley, Postpone, _tracing

pytestmark = pytest.mark.long

PARENT = f"00-{'ab' * 16}-{'cd' * 8}-01"
operation = Parley.operation


class Traces:
    def __init__(self) -> None:
        self.exporter = InMemorySpanExporter()
        self.provider = TracerProvider(shutdown_on_exit=False)
        self.provider.add_span_processor(SimpleSpanProcessor(self.exporter))
        self.span = self.provider.get_tracer("test").start_as_current_span

    def of_kind(self, kind: SpanKind) -> list[ReadableSpan]:
        return [span for span in self.exporter.get_finished_spans() if span.kind == kind]


@pytest.fixture
def traces(monkeypatch: pytest.MonkeyPatch) -> Iterator[Traces]:
    traces = Traces()
    # `set_tracer_provider` cannot be undone, and would affect all later tests.
    monkeypatch.setattr(trace, "_TRACER_PROVIDER", traces.provider)
    _tracing._load.cache_clear()
    yield traces
    _tracing._load.cache_clear()


def header(span: trace.Span | ReadableSpan) -> str:
    context = span.get_span_context()
    assert context
    return f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}"


def stored(cluster: Cluster, queue: str) -> dict[Any, str | None]:
    """Takes all jobs, and returns the trace of each by its `n`."""
    jobs = cluster.call("POST", f"/queue/{queue}/receive?max=100&ack=auto")["messages"]
    return {job["message"]["n"]: job.get("traceparent") for job in jobs}


def work(kind: str, nodes: str, queue: str, count: int, handler: Callable[[Any], object]) -> None:
    """Runs a worker for `count` deliveries."""
    remaining, stop, async_stop = iter(range(count - 1, -1, -1)), threading.Event(), asyncio.Event()

    def handle(job: Job | AsyncJob) -> object:
        if not next(remaining):
            stop.set()
            async_stop.set()
        return handler(job)

    async def handle_later(job: AsyncJob) -> object:
        await asyncio.sleep(0)
        return handle(job)

    async def run() -> None:
        async with AsyncParley(nodes) as parley:
            await parley.work(queue, handle_later, stop=async_stop)

    if kind == "asyncio":
        return asyncio.run(run())
    with Parley(nodes) as parley:
        parley.work(queue, handle, stop=stop)


def test_each_way_to_send_passes_on_the_current_span(
    cluster: Cluster, name: str, traces: Traces
) -> None:
    def step(n: str, **options: str) -> Any:
        return operation("queue.send", name, {"n": n}, **options)

    prepared = step("batch")
    with Parley(cluster.nodes) as parley:
        with traces.span("request") as span:
            parley.send(name, {"n": "send"})
            parley.send(name, {"n": "options"}, priority=3)
            parley.send_many(name, [{"n": "first"}, {"n": "second"}])
            parley.call("queue.send", name, {"n": "call"})
            parley.batch([prepared, step("own", traceparent=PARENT)])
            with parley.lock(name) as lock:
                lock.commit([step("lock")])
        traced = dict.fromkeys(["send", "options", "first", "second", "call", "batch", "lock"])
        assert stored(cluster, name) == dict.fromkeys(traced, header(span)) | {"own": PARENT}
        parley.send(name, {"n": "send"})
        parley.batch([prepared])
        assert stored(cluster, name) == {"send": None, "batch": None}


def test_sends_that_share_a_request_keep_their_own_spans(
    cluster: Cluster, name: str, traces: Traces
) -> None:
    async def send(parley: AsyncParley, n: int) -> str | None:
        if n % 5 == 0:
            await parley.send(name, {"n": n})
            return None
        with traces.span(str(n)) as span:
            ways: list[Callable[[], Awaitable[object]]] = [
                lambda: parley.send(name, {"n": n}),
                lambda: parley.send_many(name, [{"n": n}]),
                lambda: parley.batch([operation("queue.send", name, {"n": n})]),
                lambda: parley.call("queue.send", name, {"n": n}),
            ]
            await ways[n % 5 - 1]()
        return header(span)

    async def run(url: str) -> list[str | None]:
        async with AsyncParley(url) as parley:
            await parley.cache.set(name, 1)
            return await asyncio.gather(*[send(parley, n) for n in range(40)])

    with Gateway(cluster.url(1)) as gateway:
        expected = asyncio.run(run(gateway.url))
        assert any(request.path == "/bulk" for request in gateway.requests)
    assert stored(cluster, name) == dict(enumerate(expected))


@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_each_delivery_runs_in_a_child_of_the_senders_span(
    cluster: Cluster, name: str, traces: Traces, kind: str
) -> None:
    class Unprintable(Exception):
        def __str__(self) -> str:
            raise RuntimeError

    def handle(job: Job) -> None:
        seen.append((job.traceparent, header(trace.get_current_span())))
        if error := next(errors):
            raise error

    errors = iter([ValueError("no"), Unprintable(), Postpone(0), None, None])
    seen: list[tuple[str | None, str]] = []
    remote = {"traceparent": PARENT, "tracestate": "shop=1"}
    context = TraceContextTextMapPropagator().extract(remote)
    with Parley(cluster.nodes) as parley:
        with traces.span("request", context) as sender:
            id = parley.send(name, {}, backoff=0, group="g", keep=600)
        parley.send(name, {}, group="g")
        with traces.span("main"):
            work(kind, cluster.nodes, name, 5, handle)
        job = parley.job(name, id)
        assert job and [each.error for each in job.history] == ["ValueError: no", "Unprintable"]
    *children, root = spans = traces.of_kind(SpanKind.CONSUMER)
    assert seen == list(zip([header(sender)] * 4 + [None], map(header, spans), strict=True))
    assert root.parent is None
    for span in children:
        assert span.parent and span.parent.span_id == sender.get_span_context().span_id
        assert (span.name, span.context.trace_state.get("shop")) == (f"process {name}", "1")
        assert span.attributes and span.attributes["messaging.message.id"] == id
    statuses = [span.status.status_code for span in children]
    assert statuses == [StatusCode.ERROR] * 2 + [StatusCode.UNSET] * 2
    assert [event.name for event in children[0].events] == ["exception"]


def test_a_commit_continues_the_trace_of_its_job(
    cluster: Cluster, name: str, traces: Traces
) -> None:
    def commit(job: Any) -> Any:
        return job.commit([operation("queue.send", f"{name}-next", {"n": job.data["n"]})])

    async def run() -> None:
        async def handle(job: AsyncJob) -> None:
            stop.set()
            await commit(job)

        stop = asyncio.Event()
        async with AsyncParley(cluster.nodes) as parley:
            await parley.call("queue.send", name, {"n": 1}, traceparent=PARENT)
            await parley.work(name, handle, stop=stop)

    with Parley(cluster.nodes) as parley:
        parley.call("queue.send", name, {"n": 0}, traceparent=PARENT)
    work("blocking", cluster.nodes, name, 1, commit)
    asyncio.run(run())
    headers = [header(span) for span in traces.of_kind(SpanKind.CONSUMER)]
    assert stored(cluster, f"{name}-next") == dict(enumerate(headers))
    assert [each[:35] for each in headers] == [PARENT[:35]] * 2


def test_a_repetition_with_another_trace_adds_no_job(cluster: Cluster, name: str) -> None:
    with Parley(cluster.nodes) as parley:
        for n, same in enumerate([{"idempotency_key": name}, {"dedup": "d"}, {"key": "k"}]):
            for parent in [PARENT, PARENT.replace("cd", "ef"), None]:
                parley.call("queue.send", name, {"n": n}, traceparent=parent, **same)
        assert parley.call("queue.stats", name)["depth"] == 3
    assert stored(cluster, name) == dict.fromkeys(range(3), PARENT)


PROGRAM = """
import sys, threading
nodes, queue, parent, is_installed = sys.argv[1:]
if not is_installed:
    sys.modules["opentelemetry"] = None
import parley

def handle(job):
    print(job.traceparent, "opentelemetry.trace" in sys.modules)
    client.send(queue + "-next", job.data)
    if job.traceparent:
        stop.set()

client, stop = parley.Parley(nodes), threading.Event()
client.send(queue, {"n": 0})
client.call("queue.send", queue, {"n": 1}, traceparent=parent)
client.work(queue, handle, stop=stop)
"""


@pytest.mark.parametrize("is_installed", [False, True])
def test_opentelemetry_is_optional_and_imported_only_for_a_trace(
    cluster: Cluster, name: str, is_installed: bool
) -> None:
    command = [sys.executable, "-c", PROGRAM, cluster.nodes, name, PARENT, "yes" * is_installed]
    output = subprocess.check_output(command, cwd=ROOT / "clients/python", text=True, timeout=120)
    assert output.splitlines() == ["None False", f"{PARENT} {is_installed}"]
    # Without the SDK, the API passes the sender's span on.
    assert stored(cluster, f"{name}-next") == {0: None, 1: PARENT if is_installed else None}


def test_a_celery_task_has_only_the_spans_of_celerys_instrumentation(
    cluster: Cluster, name: str, traces: Traces
) -> None:
    url = f"{cluster.url(1).replace('http', 'parley')}/{name}"
    instrumentor = CeleryInstrumentor()  # type: ignore[no-untyped-call]
    instrumentor.instrument(tracer_provider=traces.provider)
    try:
        with make_app(url) as app, run_worker(url, "--pool=solo", "--include=celery_tracing"):
            found = app.send_task("current_span").get(timeout=90)
    finally:
        instrumentor.uninstrument()
    [sent] = traces.of_kind(SpanKind.PRODUCER)
    assert found == ["run/current_span", str(sent.context.trace_id), str(sent.context.span_id)]
