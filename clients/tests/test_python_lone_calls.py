"""A lone blocking call needs no other thread, and keeps all guarantees of the other calls."""

import asyncio
import contextlib
import itertools
import os
import signal
import socket
import stat
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.connection import wait
from pathlib import Path

import pytest

from cluster import Cluster, Proxy, until
from gateway import Gateway, Request, page, problem
from parley import OutcomeUnknown, Parley, ParleyError, Unavailable
from parley._http import Exchange
from parley._loop import background_loop

pytestmark = pytest.mark.long

TIMEOUT = 60


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> float:
    """A timeout with which a caller does not hand a call over just because the machine is slow."""
    monkeypatch.setattr("parley._direct._WAIT_SECONDS", TIMEOUT)
    monkeypatch.setattr("parley._http._IDLE_SECONDS", 3600)
    return 20 * TIMEOUT


def connected(parley: Parley) -> Parley:
    """Only the background loop opens a connection, and fetches a position."""
    parley.cache.delete("never set")
    return parley


@contextlib.contextmanager
def without_background() -> Iterator[None]:
    is_blocked, may_continue = threading.Event(), threading.Event()

    def block() -> None:
        is_blocked.set()
        may_continue.wait(TIMEOUT)
        is_blocked.clear()

    background_loop().call_soon_threadsafe(block)
    assert is_blocked.wait(TIMEOUT)
    try:
        yield
        assert is_blocked.is_set(), "a call has waited for the background loop"
    finally:
        may_continue.set()


def test_lone_calls_with_tls_and_a_token_need_no_other_thread(
    tmp_path: Path, patient: float
) -> None:
    ca, key = str(tmp_path / "ca"), str(tmp_path / "key")
    command = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=node"
    options = ["-addext", "subjectAltName=IP:127.0.0.1", "-out", ca, "-keyout", key]
    subprocess.run([*command.split(), *options], check=True, capture_output=True)
    with Cluster(tmp_path, ACCESS="closed", TLS_CERT=ca, TLS_KEY=key) as cluster:
        nodes, large = cluster.nodes.replace("http", "https"), b"GIF89a" + os.urandom(5 << 20)
        with Parley(nodes, token=lambda: cluster.access, ca=ca, timeout=patient) as parley:
            parley.cache.set("large", "猫" * 100_000)
            assert parley.download(parley.upload(large)) == large
            # These calls need no leader, so an election cannot force a retry.
            with without_background():
                assert parley.call("node.health")["status"] == "ok"
                assert b"/queue/{name}" in parley.call("node.openapi")
            assert parley.cache.get("large") == "猫" * 100_000


@pytest.mark.parametrize("hang", [False, True], ids=["closed", "silent"])
def test_a_lost_response_repeats_nothing(cluster: Cluster, name: str, hang: bool) -> None:
    with Proxy(cluster.url(2)) as proxy, connected(Parley(proxy.url)) as parley:
        proxy.lose(name.encode(), hang)
        with ThreadPoolExecutor(1) as pool:
            total = pool.submit(parley.cache.increment, name, 7)
            if hang:
                until(lambda: proxy.lost and parley._cluster._tasks, "the handover")
                proxy.cut()
            assert (total.result(), proxy.lost, parley.cache.get(name)) == (7, 1, 7)


def test_a_slow_response_is_awaited_without_a_second_request(gateway: Gateway, name: str) -> None:
    def delay(_: Request) -> bytes:
        until(lambda: parley._cluster._tasks, "the handover")
        return page(200, '{"queue":"q","id":"41"}', "application/json")

    with connected(Parley(gateway.url)) as parley:
        gateway.intercept = delay
        assert (parley.send(name, {}), len(gateway.seen(name))) == ("41", 1)


def test_a_send_and_its_refusal_need_no_other_thread(gateway: Gateway, patient: float) -> None:
    with connected(Parley(gateway.url, timeout=patient)) as parley:
        gateway.intercept = lambda _: problem(400, "Too odd")
        with without_background(), pytest.raises(ParleyError, match="Too odd"):
            parley.send("odd", {})


def test_a_caller_does_not_touch_the_semaphore_of_the_background_loop(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def locked(semaphore: asyncio.Semaphore) -> bool:
        """It iterates over a deque, which raises if the loop changes it meanwhile."""
        assert threading.get_ident() != caller
        return original(semaphore)

    caller, original = threading.get_ident(), asyncio.Semaphore.locked
    monkeypatch.setattr(asyncio.Semaphore, "locked", locked)
    with connected(Parley(cluster.nodes)) as parley:
        assert parley.call("node.health")["status"] == "ok"


@pytest.mark.parametrize("read_bytes", [4096, 16], ids=["one read", "several reads"])
def test_a_caller_that_was_held_up_finds_its_response(
    gateway: Gateway, patient: float, monkeypatch: pytest.MonkeyPatch, read_bytes: int
) -> None:
    def hold_up(_: object, exchange: Exchange) -> float:
        """Like a signal handler or a debugger that outlasts the call's timeout."""
        assert wait([exchange._connection._socket], TIMEOUT)
        return 0.0

    with connected(Parley(gateway.url, timeout=patient)) as parley, without_background():
        gateway.intercept = lambda _: page(200, '{"queue":"late","id":"5"}', "application/json")
        monkeypatch.setattr("parley._direct.deadline", hold_up)
        monkeypatch.setattr("parley._connection._READ_BYTES", read_bytes)
        assert parley.send("late", {}) == "5"


def test_a_call_leaves_a_frozen_node(
    cluster: Cluster, gateway: Gateway, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("parley._retries.probe_interval", lambda _: 0.25)
    with Gateway(cluster.url(2)) as other, Parley([gateway.url, other.url]) as parley:
        is_first = str(connected(parley)._cluster.node) == gateway.url
        (gateway if is_first else other).is_frozen = True
        parley.send(name, {})
        first, second = (each.seen(name)[0].key for each in (gateway, other))
        assert first and second and first[:2] == second[:2]


def test_the_first_attempt_counts_toward_an_unknown_outcome(gateway: Gateway, name: str) -> None:
    responses = iter([page(504), problem(403, "Forbidden")])
    with connected(Parley(gateway.url)) as parley, pytest.raises(OutcomeUnknown):
        gateway.intercept = lambda request: next(responses) if name in request.path else None
        parley.send(name, {})


def test_a_connection_that_was_closed_while_idle_leaves_no_doubt(cluster: Cluster) -> None:
    with Proxy(cluster.url(1)) as proxy:
        parley = connected(Parley(proxy.url))
    until(lambda: not proxy.connections, "the connection to end")
    parley._cluster.timeout = 0.5
    with parley, pytest.raises(Unavailable):
        parley.send("never", {})


def test_a_refused_token_is_refreshed(gateway: Gateway, name: str, patient: float) -> None:
    def refuse_first(request: Request) -> bytes | None:
        is_first = request.headers.get("authorization") == "Bearer t0"
        return problem(401, "Expired") if is_first else None

    tokens = (f"t{number}" for number in itertools.count())
    with connected(Parley(gateway.url, token=tokens.__next__, timeout=patient)) as parley:
        gateway.intercept = refuse_first
        assert parley.cache.increment(name) == 1
    sent = [each.headers["authorization"] for each in gateway.seen("/increment")]
    assert sent[:2] == ["Bearer t0", "Bearer t1"]


@pytest.mark.parametrize("error", [KeyboardInterrupt, TimeoutError])
def test_a_signal_handler_may_call_and_raise(
    gateway: Gateway, name: str, error: type[BaseException]
) -> None:
    def handle(*_: object) -> None:
        parley.cache.set(name, "from the handler")
        raise error

    def interrupt(request: Request) -> None:
        if request.path.endswith("/interrupted"):
            signal.pthread_kill(caller, signal.SIGUSR1)
            is_over.wait(TIMEOUT)

    caller, is_over = threading.get_ident(), threading.Event()
    gateway.intercept, previous = interrupt, signal.signal(signal.SIGUSR1, handle)
    try:
        with connected(Parley(gateway.url, timeout=TIMEOUT)) as parley:
            with pytest.raises(error):
                parley.cache.get("interrupted")
            is_over.set()
            assert parley.cache.get(name) == "from the handler"
    finally:
        signal.signal(signal.SIGUSR1, previous)


def test_close_ends_a_lone_call(cluster: Cluster, name: str) -> None:
    with Proxy(cluster.url(1)) as proxy, ThreadPoolExecutor(1) as pool:
        with connected(Parley(proxy.url)) as parley:
            proxy.lose(name.encode(), hang=True)
            sent = pool.submit(parley.send, name, {})
            until(lambda: proxy.lost, "the response")
        assert isinstance(sent.exception(), OutcomeUnknown)
        until(lambda: not proxy.connections, "the connection to end")


def test_idle_connections_expire(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("parley._http._IDLE_SECONDS", 0.2)
    with Proxy(cluster.url(1)) as proxy, Parley(proxy.url) as parley:
        for _ in range(2):
            connected(parley).cache.get("idle")
            until(lambda: not proxy.connections, "the connection to end")


@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
def test_a_forked_child_does_not_keep_idle_connections_open(cluster: Cluster) -> None:
    with Proxy(cluster.url(1)) as proxy, connected(Parley(proxy.url)) as parley:
        if not (child := os.fork()):
            try:
                signal.pause()
            finally:
                os._exit(0)
        try:
            parley.close()
            until(lambda: not proxy.connections, "the connection to end")
        finally:
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)


@pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
def test_a_forked_child_keeps_the_sockets_of_the_application(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    # As on macOS, where TCP sockets have no inode number.
    monkeypatch.setattr("os.path.samestat", lambda a, b: a.st_mode == b.st_mode)
    connected(Parley(cluster.nodes)).close()
    with contextlib.ExitStack() as stack:
        # One of them gets the descriptor of the closed connection.
        own = [stack.enter_context(socket.socket()).fileno() for _ in range(20)]
        if not (child := os.fork()):
            os._exit(sum(not stat.S_ISSOCK(os.fstat(each).st_mode) for each in own))
        assert os.waitpid(child, 0)[1] == 0
