"""The Python library does not break the process that hosts it: web servers, forks and gevent."""

import asyncio
import contextlib
import http.client
import inspect
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from cluster import ROOT, Cluster, Proxy, until
from parley import AsyncParley, Parley

pytestmark = pytest.mark.long

TIMEOUT = 60
PYTHONPATH = f"{ROOT}/clients/python:{ROOT}/clients/tests/servers"
GUNICORN = "gunicorn shop_site --bind fd://{socket} --workers 2"
UWSGI = "uwsgi --module shop_site --http-socket fd://{socket} --master --need-app --die-on-term"
FORK_HOOKS = "--py-call-uwsgi-fork-hooks"


@contextlib.contextmanager
def serve(cluster: Cluster, directory: Path, command: str) -> Iterator[int]:
    """Runs a web server, and yields its port. At the end it must stop on SIGTERM."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        program, *arguments = command.format(socket=listener.fileno()).split()
        with subprocess.Popen(
            [Path(sys.executable).with_name(program), *arguments],
            cwd=directory,
            env=cluster.environment | {"PYTHONPATH": PYTHONPATH, "HOME": str(directory)},
            pass_fds=[listener.fileno()],
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        ) as server:
            try:
                port = listener.getsockname()[1]
                # If the server dies, requests must fail at once.
                listener.close()
                yield port
                server.terminate()
                assert server.wait(TIMEOUT) == 0
            finally:
                if server.poll() is None:
                    os.killpg(server.pid, signal.SIGKILL)


def buy(port: int, item: str) -> Any:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, TIMEOUT)) as browser:
        browser.request("GET", f"/{item}")
        response = browser.getresponse()
        assert response.status == 200
        return json.load(response)


def run(cluster: Cluster, code: str) -> str:
    """The output of a program, which must succeed with nothing on standard error."""
    done = subprocess.run(
        # From 3.12, Python warns about every fork of a process that has threads.
        [
            sys.executable,
            "-u",
            "-Wignore:This process:DeprecationWarning",
            "-c",
            inspect.cleandoc(code),
        ],
        env=cluster.environment | {"PYTHONPATH": PYTHONPATH},
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.parametrize(
    ("command", "is_fork"),
    [
        pytest.param(GUNICORN, False, id="gunicorn"),
        pytest.param(f"{GUNICORN} --preload", True, id="preload"),
        pytest.param(f"{GUNICORN} -k gevent", False, id="gevent"),
        pytest.param(f"{GUNICORN} -k gevent --preload -c patch.py", True, id="gevent-preload"),
        pytest.param(f"{UWSGI} --processes 2 {FORK_HOOKS}", True, id="uwsgi"),
    ],
)
def test_a_django_site_counts_under_a_lock(
    cluster: Cluster, tmp_path: Path, command: str, is_fork: bool
) -> None:
    (tmp_path / "patch.py").write_text("from gevent import monkey; monkey.patch_all()")
    with serve(cluster, tmp_path, command) as port, ThreadPoolExecutor(4) as browsers:
        pages = list(browsers.map(buy, [port] * 12, [tmp_path.name] * 12))
    assert sorted(page["count"] for page in pages) == list(range(1, 13))
    assert {page["is_fork"] for page in pages} == {is_fork}


@pytest.mark.parametrize(("option", "is_unsafe"), [("", True), (FORK_HOOKS, False)])
def test_a_call_before_uwsgi_forks_without_hooks_logs_a_warning(
    cluster: Cluster, option: str, is_unsafe: bool
) -> None:
    # The module has no application, so uWSGI exits instead of forking. It prints to its log.
    code = "import parley; parley.Parley().registers.get('py-uwsgi'); print('called', flush=True)"
    command = f"--http-socket 127.0.0.1:0 --master --need-app {option} --eval".split()
    done = subprocess.run(
        [Path(sys.executable).with_name("uwsgi"), *command, code],
        env=cluster.environment | {"PYTHONPATH": PYTHONPATH},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert "\ncalled\n" in done.stderr, done.stderr
    assert (f"Start uWSGI with {FORK_HOOKS}" in done.stderr) == is_unsafe


def test_under_gevent_a_wait_blocks_one_greenlet_and_a_blocked_hub_keeps_its_lock(
    cluster: Cluster,
) -> None:
    code = """
        from gevent import monkey; monkey.patch_all()
        import gevent, parley
        p = parley.Parley()
        def wait():
            with p.lock("py-green"): print("second")
        with p.lock("py-green", ttl=2) as lock:
            with gevent.Timeout(0.1, False): wait()
            other = gevent.spawn(wait)
            while not p.call("lock.get", "py-green")["waiter_count"]: pass
            monkey.get_original("time", "sleep")(2.5)
            print("first", lock.commit([]))
        other.get()
        writes = [gevent.spawn(p.cache.set, f"py-green{n}", n, version=0) for n in range(200)]
        print(len([write.get() for write in writes]))
    """
    assert run(cluster, code) == "first []\nsecond\n200\n"


def test_under_gevent_workers_rooms_and_lost_leases_work(cluster: Cluster) -> None:
    code = """
        from gevent import monkey; monkey.patch_all()
        import contextlib, threading, parley
        p, stop = parley.Parley(), threading.Event()
        room = p.room("py-greenlets", "ann", create=True)
        p.send("py-greenlets", {"image": p.upload(b"GIF89a")})
        def handle(job):
            room.send(p.download(job.data["image"]).decode())
            stop.set()
        p.work("py-greenlets", handle, concurrency=2, stop=stop)
        print(next(room).content)
        with contextlib.suppress(parley.LeaseLost), p.lock("py-greenlets", ttl=2) as lock:
            p.call("lock.release", "py-greenlets", token=lock.fence)
            print(lock.lost.wait())
        p.close()
    """
    assert run(cluster, code) == "GIF89a\nTrue\n"


def test_processes_of_a_handler_get_the_programs_signal_handlers(cluster: Cluster) -> None:
    code = """
        import multiprocessing, os, signal, threading, time, parley
        p, stop = parley.Parley(), threading.Event()
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        def is_default(_):
            return signal.getsignal(signal.SIGINT) is signal.default_int_handler
        def handle(job):
            context = multiprocessing.get_context("fork")
            with context.Pool(2) as pool:
                print(pool.map(is_default, [1]))
                pool.apply_async(time.sleep, [600])
            children = []
            for _ in range(20):
                children.append(context.Process(target=time.sleep, args=[600]))
                children[-1].start()
                children[-1].terminate()
            print({child.join() or child.exitcode for child in children})
            print(signal.pthread_sigmask(signal.SIG_BLOCK, []))
            stop.set()
        p.send("py-pool", {})
        p.work("py-pool", handle, stop=stop)
        print(signal.getsignal(signal.SIGTERM).name, is_default(0))
    """
    assert run(cluster, code) == "[True]\n{-15}\nset()\nSIG_DFL True\n"


def test_a_forked_child_does_not_reuse_idempotency_keys(cluster: Cluster) -> None:
    code = """
        import os, parley
        p = parley.Parley()
        send = [p.operation("queue.send", "py-forked-keys", {})]
        p.batch(send)
        if not os.fork():
            p.batch(send)
            os._exit(0)
        os.wait()
        p.batch(send)
        print(p.call("queue.stats", "py-forked-keys")["depth"])
    """
    assert run(cluster, code) == "3\n"


def test_sigint_stops_an_async_worker_and_reaches_the_programs_handler(cluster: Cluster) -> None:
    code = """
        import asyncio, signal, parley
        async def handle(job):
            signal.raise_signal(signal.SIGINT)
            await job.commit([])
            print("done")
        async def main():
            async with parley.AsyncParley() as p:
                await p.send("py-sigint", {})
                await p.work("py-sigint", handle)
        for handler in [signal.default_int_handler, lambda *_: print("mine")]:
            signal.signal(signal.SIGINT, handler)
            asyncio.run(main())
    """
    assert run(cluster, code) == "done\nmine\ndone\n"


def test_dropped_clients_close_their_sockets_and_their_rooms_keep_working(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def read() -> None:
        await AsyncParley(proxy.url, token=lambda: "any").registers.get("py-dropped")

    # Otherwise idle connections would also end by themselves.
    monkeypatch.setattr("parley._http._IDLE_SECONDS", 3600)
    with Proxy(cluster.url(1)) as proxy:
        for _ in range(10):
            Parley(proxy.url).registers.get("py-dropped")
            asyncio.run(read())
        until(lambda: proxy.connections == 0, "the connections to end")
        assert Parley(proxy.url).room("py-dropped", "ann", create=True).send("hello") == 1
