"""After a signal or its own timeout, `parley` gives back what its user never got.

Each command is repeated, and is held up one step later each time, until it gets through.
"""

import contextlib
import itertools
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from interrupting import HoldingProxy, Resources
from test_command import parley, running

from cluster import PROGRAMS, Cluster, Proxy, until
from gateway import Gateway, refusal

pytestmark = pytest.mark.long

COMMANDS = {
    "lock": "lock run NAME --ttl=30s echo ran",
    "long lock": "lock run NAME --ttl=1h --shared echo ran",
    "waiting lock": "lock run NAME --ttl=1h --wait=1m echo ran",
    "kept lock": "lock run NAME --keep=1h echo ran",
    "receive": "queue receive NAME --visibility=1h --max=2",
    "waiting receive": "queue receive NAME --visibility=1h --wait=1m",
    "upload": "images send-image FILE --name=NAME --json",
}
#: The response with the grant. It follows a request for /health, and one that gets a position.
GRANT = 5
Ending = Callable[[subprocess.Popen[str], HoldingProxy], None]
Run = Callable[..., bool]


@pytest.fixture
def run(cluster: Cluster, name: str, tmp_path: Path) -> Iterator[Run]:
    """Runs a command, lets `end` deal with it at one step, and checks what the cluster then holds.

    Returns false if the command has fewer steps.
    """
    # It has two parts.
    (file := tmp_path / "image").write_bytes(bytes((8 << 20) + 1))

    def run(call: str, step: int, end: Ending, *options: str) -> bool:
        resources = Resources(cluster, f"{name}-{step}", call)
        words = COMMANDS[call].replace("NAME", resources.name).replace("FILE", str(file)).split()
        with contextlib.ExitStack() as stack:
            stack.callback(resources.remove)
            proxy = stack.enter_context(HoldingProxy(cluster.url(1), step))
            proxy.arm()
            process = stack.enter_context(running(proxy.url, *words[:3], *options, *words[3:]))

            def has_stopped() -> bool:
                resources.serve_waiter()
                return proxy.has_held or process.poll() is not None

            until(has_stopped, "the step")
            if proxy.has_held:
                end(process, proxy)
            lines = process.communicate()[0].splitlines()
            proxy.drain()
            kind = {"kept lock": "locks", "receive": "jobs", "waiting receive": "jobs"}.get(call)
            resources.expect({kind: len(lines)} if kind and lines else {}, f"step {step}")
            assert all(image in "".join(lines) for image in resources.images), "an unknown image"
            return proxy.has_held

    # A shell makes background jobs ignore SIGINT, and children would inherit that.
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield run
    signal.signal(signal.SIGINT, previous)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
@pytest.mark.parametrize("call", COMMANDS)
def test_a_signal_at_any_step_leaves_nothing_behind(run: Run, call: str, number: int) -> None:
    codes = []

    def end(process: subprocess.Popen[str], proxy: HoldingProxy) -> None:
        process.send_signal(number)
        proxy.release()
        codes.append(process.wait())

    next(step for step in itertools.count() if not run(call, step, end))
    # Once the command under a lock has ended, its exit code counts.
    assert codes[: GRANT + 1] == [-number] * (GRANT + 1)


@pytest.mark.parametrize("call", ["lock", "upload"])
def test_after_a_signal_a_lost_response_is_asked_for_again(run: Run, call: str) -> None:
    def end(process: subprocess.Popen[str], _: HoldingProxy) -> None:
        process.terminate()
        assert process.wait() == -signal.SIGTERM

    assert run(call, GRANT, end)


@pytest.mark.parametrize("call", ["receive", "upload"])
def test_a_timeout_around_the_grant_leaves_nothing_behind(run: Run, call: str) -> None:
    def end(process: subprocess.Popen[str], proxy: HoldingProxy) -> None:
        until(lambda: proxy.has_given_up or process.poll() is not None, "the timeout")
        proxy.release()

    # On a busy machine, the time may be up before the grant.
    until(lambda: run(call, GRANT, end, "--timeout=1s"), "a timeout at the grant")


def test_a_lock_is_released_if_no_time_is_left_to_retry(cluster: Cluster, name: str) -> None:
    resources = Resources(cluster, name, "lock")
    with Proxy(cluster.url(1)) as proxy:
        # The response to the first attempt, and to the retry that follows the timeout.
        for _ in range(2):
            proxy.lose(b"lock acquired")

        def has_lost_the_grant() -> bool:
            """On a busy machine, the command may time out before that."""
            with running(proxy.url, "lock", "run", name, "--timeout=1ms", "true") as process:
                assert process.wait() == 3
            return proxy.lost > 0

        until(has_lost_the_grant, "the grant")
    resources.expect({}, "after the timeout")
    resources.remove()


@pytest.mark.parametrize("call", ["waiting lock", "waiting receive"])
def test_a_signal_ends_a_wait_and_an_ignored_one_does_not(
    cluster: Cluster, name: str, call: str
) -> None:
    resources = Resources(cluster, name, call)
    command = ["nohup", str(PROGRAMS / "parley"), *COMMANDS[call].replace("NAME", name).split()]
    for number, code in [(signal.SIGTERM, -signal.SIGTERM), (signal.SIGHUP, 0)]:
        with subprocess.Popen(command, env=cluster.environment, stdout=subprocess.PIPE) as process:
            until(lambda: resources.held() == {"waits": 1}, "the wait")
            process.send_signal(number)
            if code == 0:
                resources.serve_waiter()
            assert process.wait() == code
        until(lambda: "waits" not in resources.held(), "the end of the wait")
    resources.remove()


def test_an_upload_does_without_a_key_that_is_refused(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    full = refusal(429, "Too many keys", limit="idempotency_keys")
    gateway.intercept = lambda it: full if it.key else None
    parley(gateway.url, "images", "send-image", "-", "--name", name, given="GIF89a")
    resources = Resources(cluster, name, "upload")
    assert (len(resources.images), resources.held()) == (1, {})
    resources.remove()
