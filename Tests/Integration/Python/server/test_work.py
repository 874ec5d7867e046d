"""One caller repeats an expensive request as fast as it may, on three closed nodes.

`make trial KIND=isolation` runs this at full size, where it also demands that the leader stays.
"""

import contextlib
import json
import re
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from test_isolation import FULL_SIZE, Caller, token

from cluster import NODES, Cluster, until

pytestmark = pytest.mark.long

JOBS, BATCHES, CONNECTIONS, SECONDS = (60_000, 256, 16, 10) if FULL_SIZE else (800, 8, 1, 1)


def operation(method: str, path: str, body: object = None) -> object:
    return {"method": method, "path": path} | ({} if body is None else {"body": body})


def failing_batches(method: str, path: str, body: object = None) -> list[object]:
    """They are rolled back, so each finds as much to do as the first."""
    commands = [operation(method, path.format(n), body) for n in range(63)]
    commands.append(operation("POST", "/queue/leased/ack", {"receipt": "1-1"}))
    return [operation("POST", "/batch", {"operations": commands})] * BATCHES


REQUESTS = {
    "purges": failing_batches("DELETE", "/queue/leased"),
    "dead letters": failing_batches("DELETE", "/queue/failed/dead"),
    "sends": failing_batches("POST", "/queue/q{}", {}),
    "pages": [operation("GET", "/queue/leased/messages?state=active&limit=100")] * BATCHES,
}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("work"), ACCESS="closed") as cluster:

        def fill(queue: str, lease: float, state: str) -> bool:
            stats = cluster.request("GET", f"/queue/{queue}/stats")[1]
            first = stats.get("sent_total", 0)
            path = f"/queue/{queue}?attempts=1&group=g"
            sends = [operation("POST", f"{path}{n}", {}) for n in range(first, JOBS)[:200]]
            receive = operation("POST", f"/queue/{queue}/receive?max=100&visibility={lease}")
            cluster.request("POST", "/bulk", {"operations": [*sends, receive, receive]})
            return bool(stats.get(state, 0) >= JOBS)

        until(
            lambda: fill("leased", 3600, "in_flight") & fill("failed", 0.1, "dead_letters"),
            "the jobs",
            180,
        )
        yield cluster


def serve_others(
    nodes: Cluster, kind: str, greedy: str, path: str, request: object = None, executed: int = 200
) -> None:
    """The greedy token repeats a request, until it or an operation has the status `executed`."""
    body = None if request is None else json.dumps(request, separators=(",", ":")).encode()
    fields = {"Authorization": f"Bearer {greedy}"}
    stop = threading.Event()
    results: Counter[int] = Counter()

    def repeat(node: int) -> None:
        caller = Caller(nodes, node, greedy)
        while not stop.is_set():
            with contextlib.suppress(OSError):
                caller.connection.request("POST" if body else "GET", path, body, fields)
                # Parsing megabytes of JSON would keep the other caller's thread from running.
                response = caller.connection.getresponse()
                nested = re.findall(rb'\{"status":(\d+)', response.read())
                results.update(map(int, nested) if path == "/bulk" else [response.status])
                continue
            caller.connection.close()

    ben = [Caller(nodes, node, token(nodes, "ben", "queue:ben")) for node in NODES]
    term = nodes.request("GET", "/cluster")[1]["term"]
    statuses: Counter[int] = Counter()
    waits: list[float] = []
    with ThreadPoolExecutor(len(NODES) * CONNECTIONS) as pool:
        callers = [pool.submit(repeat, node) for node in NODES * CONNECTIONS]
        end = time.monotonic() + SECONDS

        def send() -> bool:
            for caller in ben:
                start = time.monotonic()
                statuses[caller.request("POST", "/queue/ben", {})[0]] += 1
                waits.append(1000 * (time.monotonic() - start))
            return start > end and statuses[200] > 0 and results[executed] > 0

        try:
            until(send, "both callers to be served")
        finally:
            stop.set()
            print(f"\n{kind}: got {dict(results)}; the other caller got {dict(statuses)}")
        for caller in callers:
            caller.result()
    median, p99 = (sorted(waits)[len(waits) * percent // 100] for percent in (50, 99))
    print(f"it waited {median:.0f} ms, {p99:.0f} ms at p99, and at most {max(waits):.0f} ms")
    # On a busy machine an election can fail a request.
    assert set(statuses) <= ({200} if FULL_SIZE else {200, 503, 504})
    assert not FULL_SIZE or nodes.request("GET", "/cluster")[1]["term"] == term


@pytest.mark.parametrize("kind", REQUESTS)
def test_others_are_served_during_expensive_requests(nodes: Cluster, kind: str) -> None:
    greedy, bulk = token(nodes, kind.replace(" ", "-"), "queue*:"), {"operations": REQUESTS[kind]}
    serve_others(nodes, kind, greedy, "/bulk", bulk, executed=200 if kind == "pages" else 409)
    assert nodes.request("GET", "/queue/leased/stats")[1]["in_flight"] >= JOBS
