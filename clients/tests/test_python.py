"""The Python library against real nodes."""

import asyncio
import base64
import contextlib
import hmac
import inspect
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import parley as library
from cluster import NODES, PROGRAMS, ROOT, Cluster, Proxy, until
from parley import AsyncJob, AsyncParley, Job, Parley, ParleyError, _rooms
from ports import free_ports

pytestmark = pytest.mark.long

LIBRARY = str(ROOT / "clients/python")

TIMEOUT = 60


@pytest.fixture
def parley(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


@pytest.fixture
def proxy(cluster: Cluster) -> Iterator[Proxy]:
    with Proxy(cluster.url(1)) as proxy:
        yield proxy


@pytest.fixture
def proxied(proxy: Proxy) -> Iterator[Parley]:
    """A client behind the proxy."""
    with Parley(proxy.url) as client:
        yield client


def stats(parley: Parley, queue: str) -> tuple[int, int]:
    """The numbers of waiting and of in-flight jobs."""
    answer = parley.call("queue.stats", queue)
    return answer["depth"] + answer["delayed"], answer["in_flight"]


def holders(parley: Parley, lock: str) -> tuple[int, int]:
    """The numbers of holders and of waiters."""
    answer = parley.call("lock.get", lock)
    return answer["owner_count"], answer["waiter_count"]


def wait_for_expiry(cluster: Cluster, seconds: float) -> None:
    """Blocks until a new lease of `seconds` has expired in cluster time."""
    for _ in range(2):
        path = f"/lock/py-clock-{seconds}?ttl={seconds}&wait={TIMEOUT}"
        # 409 means that the lease has expired even before the response.
        assert cluster.request("POST", path, timeout=TIMEOUT)[0] in (200, 409)


def short_lived_token(cluster: Cluster) -> str:
    """A token that expires within two seconds, signed as a backend would sign it."""

    def text(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    command = [str(PROGRAMS / "parley"), "access", "key", "web"]
    key = subprocess.check_output(command, env=cluster.settings).strip()
    claims = {"iss": "web", "sub": "test", "exp": int(time.time()) + 2, "write": ["*"]}
    signed = text(b'{"alg":"HS256"}') + b"." + text(json.dumps(claims).encode())
    return (signed + b"." + text(hmac.digest(key, signed, "sha256"))).decode()


@contextlib.contextmanager
def program(cluster: Cluster, code: str) -> Iterator[subprocess.Popen[str]]:
    start = "import os, signal, sys, parley; p = parley.Parley()\n"
    start += "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
    command = [sys.executable, "-u", "-c", start + inspect.cleandoc(code)]
    variables = cluster.environment | {"PYTHONPATH": LIBRARY}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=variables, stdin=pipe, stdout=pipe, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


# Values and calls


@pytest.mark.parametrize(
    "kind",
    [
        "Parley",
        "Cache",
        "Registers",
        "Schedules",
        "Sources",
        "Lock",
        "Job",
        "Room",
        "Chat",
        "Signals",
        "Watch",
    ],
)
def test_the_sync_and_async_classes_have_the_same_methods(kind: str) -> None:
    def methods(of: type) -> dict[str, object]:
        return {
            name: [(p.name, p.kind, p.default) for p in inspect.signature(f).parameters.values()]
            for name, f in inspect.getmembers(of, inspect.isfunction)
            if not name.startswith("_")
        }

    assert methods(getattr(library, kind)) == methods(getattr(library, f"Async{kind}")) != {}


@pytest.mark.parametrize("key", ["py a/b", "py%2F?#&+", ".", "..", "py-größe-猫", "invalidate"])
def test_values_have_versions_under_any_name(parley: Parley, key: str) -> None:
    assert parley.cache.get(key) is None
    version = parley.cache.set(key, {"a": [1]}, version=0)
    assert parley.cache.entry(key) == ({"a": [1]}, version)
    assert parley.call("cache.get", key)["key"] == key
    with pytest.raises(library.Conflict, match=r"has version .*412 from http://127"):
        parley.cache.set(key, 2, version=0)
    with pytest.raises(library.Conflict):
        parley.cache.delete(key, version=version + 1)
    parley.cache.delete(key, version=version)
    parley.cache.delete(key)
    assert parley.cache.entry(key) is None


def test_load_runs_one_loader_and_keeps_what_another_wrote(
    cluster: Cluster, parley: Parley
) -> None:
    runs = []

    def loader() -> None:
        runs.append(1)
        wait_for_expiry(cluster, 0.1)

    with ThreadPoolExecutor(8) as pool:
        values = pool.map(lambda _: parley.cache.load("py-null", loader), range(8))
    assert (list(values), runs) == ([None] * 8, [1])
    assert parley.cache.load("py-race", lambda: parley.cache.set("py-race", -1)) == -1
    assert parley.cache.load("py-brief", lambda: 7, ttl=0.1) == 7
    until(lambda: parley.cache.entry("py-brief") is None, "the value to expire")


def test_callers_of_load_share_an_outage(proxy: Proxy) -> None:
    async def main() -> None:
        async with AsyncParley(proxy.url, timeout=2) as client:

            async def loader() -> None:
                # This read comes after those of the others, so most of them are queued by now.
                await client.cache.get("py-outage")
                proxy.__exit__()

            loads = [client.cache.load("py-outage", loader) for _ in range(200)]
            # One after the other they would take 400 seconds.
            async with asyncio.timeout(TIMEOUT):
                ends = await asyncio.gather(*loads, return_exceptions=True)
            # The loader's value cannot be stored. Calls that began after the loader do not get it.
            assert all(end is None or isinstance(end, ParleyError) for end in ends)

    asyncio.run(main())


def test_a_batch_is_atomic(parley: Parley) -> None:
    send = parley.operation("queue.send", "py-batch", {"n": 1}, limit=2)
    write = parley.operation("register.set", "py-batch", {"value": "a"}, version=0)
    assert parley.registers.get("py-batch") is None
    assert parley.batch([send, write])[1] == {"key": "py-batch", "version": 1}
    with pytest.raises(library.Conflict, match="has version 1") as caught:
        parley.batch([send, write])
    assert (caught.value.answer["operation"], stats(parley, "py-batch")) == (1, (1, 0))
    with pytest.raises(library.Full):
        parley.batch([send, send])


def test_mistakes_get_clear_errors(cluster: Cluster, parley: Parley) -> None:
    for address in ["", "ftp://a", "a:port", "http://a:1/?query", "::1", "me@a:1"]:
        with pytest.raises(ValueError, match=r"address|at least one"):
            Parley(address)
    with Parley([f" {cluster.url(1).removeprefix('http://')}/ ;"]) as typed:
        assert b"openapi" in typed.call("node.openapi")
    with pytest.raises(TypeError, match="no parameter 'tll'"):
        parley.call("cache.set", "py", {"data": 1}, tll=1)
    with pytest.raises(ValueError, match="needs a name"):
        parley.cache.get("")
    with pytest.raises(ParleyError, match="413 from"):
        parley.cache.set("py-large", "x" * 3_000_000)
    with pytest.raises(ParleyError, match="visibility is out of range"):
        parley.work("py-wrong", print, lease=0)


def test_a_wrong_address_does_not_hang() -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with Parley(address, timeout=0.3) as parley:
        uses: list[Any] = [
            lambda: parley.send("q", {}),
            lambda: parley.lock("l").__enter__(),
            lambda: parley.work("q", print),
            lambda: parley.room("r", "ann"),
        ]
        for use in uses:
            with pytest.raises(library.Unavailable, match=address):
                use()


def test_a_lost_response_does_not_duplicate_a_write(proxy: Proxy, proxied: Parley) -> None:
    for marker in [b"produced", b'"version":1', b"all done", b"produced", b"acquired", b"released"]:
        proxy.lose(marker)
    proxied.send("py-lost", {})
    assert proxied.registers.set("py-lost", "a", version=0) == 1
    proxied.batch([proxied.operation("queue.send", "py-lost", {})])
    proxied.call("queue.send", "py-lost", {})
    with proxied.lock("py-lost", wait=0) as lock:
        assert proxied.call("lock.get", "py-lost")["fence"] == lock.fence
    assert (proxy.lost, stats(proxied, "py-lost")) == (6, (3, 0))
    assert proxied.registers.get("py-lost") == ("a", 1)
    proxy.lose(b"consumed")
    with pytest.raises(library.OutcomeUnknown):
        proxied.call("queue.receive", "py-lost", wait=1)
    proxy.lose(b"produced", hang=True)
    with Parley(proxy.url, timeout=6) as impatient:
        impatient.send("py-silent", {})
    assert (proxy.lost, stats(proxied, "py-silent")) == (8, (1, 0))


# Locks


def test_a_lock_excludes_others_and_guards_its_commits(parley: Parley) -> None:
    write = parley.operation("cache.set", "py-guarded", {"data": 1}, version=0)
    with parley.lock("py-lock") as first:
        with pytest.raises(library.Locked, match=str(os.getpid())), parley.lock("py-lock", wait=0):
            pass
        assert first.commit([write])[0]["new_data"] == 1
        with pytest.raises(library.Conflict) as caught:
            first.commit([write])
        assert caught.value.answer["operation"] == 0
    with pytest.raises(library.LeaseLost), parley.lock("py-lock", wait=0) as second:
        parley.call("lock.release", "py-lock", token=second.fence)
        with pytest.raises(library.LeaseLost):
            second.commit([parley.operation("cache.delete", "py-guarded")])
    assert (second.fence > first.fence, parley.cache.get("py-guarded")) == (True, 1)
    with parley.lock("py-lock", shared=True), parley.lock("py-lock", shared=True, keep=600):
        assert holders(parley, "py-lock") == (2, 0)
    assert parley.call("lock.get", "py-lock")["expires_in"] > 30


def test_a_lease_that_cannot_be_renewed_expires_locally(cluster: Cluster) -> None:
    with contextlib.ExitStack() as stack:
        parley = stack.enter_context(Parley((proxy := Proxy(cluster.url(1))).url))
        with (
            pytest.raises(library.LeaseLost, match="renewed"),
            parley.lock("py-cut", ttl=1) as lock,
        ):
            proxy.__exit__()
            assert lock.lost.wait(TIMEOUT)


def test_a_blocked_loop_keeps_its_lock_and_a_lost_lock_cancels(cluster: Cluster) -> None:
    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            with pytest.raises(library.LeaseLost, match="refused to renew"):
                async with parley.lock("py-busy", ttl=1.5) as lock:
                    wait_for_expiry(cluster, 2)
                    await lock.commit([parley.operation("cache.set", "py-busy", {"data": 1})])
                    await parley.call("lock.release", "py-busy", token=lock.fence)
                    await asyncio.sleep(TIMEOUT)
                    pytest.fail("the block was not cancelled")
            assert await parley.cache.get("py-busy") == 1

    asyncio.run(main())


def test_cancelled_waits_leave_nothing_behind(proxy: Proxy, parley: Parley) -> None:
    async def wait(client: AsyncParley) -> None:
        async with client.lock("py-cancel"):
            pytest.fail("the lock has two holders")

    async def main() -> None:
        async with AsyncParley(proxy.url) as client:
            tasks = [asyncio.create_task(wait(client)) for _ in range(20)]
            await asyncio.to_thread(until, lambda: holders(parley, "py-cancel") == (1, 20), "all")
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            until(lambda: holders(parley, "py-cancel") == (1, 0), "the waiters to leave")
        until(lambda: proxy.connections == 0, "the connections to end")

    with parley.lock("py-cancel"):
        asyncio.run(main())


def test_a_burst_needs_few_sockets_and_is_not_blocked_by_long_polls(cluster: Cluster) -> None:
    code = """
        import asyncio, resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))
        async def main():
            async with parley.AsyncParley() as p:
                takes = [p.call("queue.receive", "py-burst", wait=60) for _ in range(70)]
                writes = [p.cache.set("py-burst", number) for number in range(500)]
                sends = [p.send("py-burst", {}) for _ in takes]
                await asyncio.gather(*takes, *writes, *sends)
                files = [open(os.devnull) for _ in range(30)]
        asyncio.run(main())
    """
    with program(cluster, code) as process:
        assert process.wait(TIMEOUT) == 0


def test_ctrl_c_cancels_the_request(cluster: Cluster, parley: Parley) -> None:
    code = """
        try:
            with p.lock("py-ctrl-c"): pass
        except KeyboardInterrupt:
            print(input())
    """
    with parley.lock("py-ctrl-c"), program(cluster, code) as process:
        until(lambda: holders(parley, "py-ctrl-c") == (1, 1), "the program to wait")
        process.send_signal(signal.SIGINT)
        until(lambda: holders(parley, "py-ctrl-c") == (1, 0), "the program to give up")
        assert process.communicate("alive\n", TIMEOUT)[0] == "alive\n"


def test_a_forked_child_works_and_leaves_the_parents_lock_alone(cluster: Cluster) -> None:
    code = """
        room = p.room("py-fork", "parent", create=True)
        with p.lock("py-fork") as lock:
            if not os.fork():
                with p.lock("py-fork-child"):
                    p.room("py-fork", "child").send("hello")
                sys.exit()
            print(os.wait()[1], next(room).content, lock.commit([]))
    """
    with program(cluster, code) as process:
        assert (process.communicate(timeout=TIMEOUT)[0], process.returncode) == ("0 hello []\n", 0)


# Workers


def test_a_job_returns_after_a_failure_and_ends_with_its_commit(parley: Parley) -> None:
    seen, stop = [], threading.Event()

    def handle(job: Job) -> None:
        seen.append((job.id, job.deliveries, stats(parley, "py-work")[1]))
        if job.data["fails"] and job.deliveries == 1:
            raise RuntimeError("as planned")
        if job.data["fails"]:
            job.commit([parley.operation("queue.send", "py-work-done", job.data)])
            stop.set()

    plain = parley.send("py-work", {"fails": False}, dedup="one")
    assert parley.send("py-work", {"fails": False}, dedup="one") == plain
    urgent = parley.send("py-work", {"fails": True}, priority=9, attempts=2)
    parley.send("py-work", {"fails": False}, delay=3600)
    parley.work("py-work", handle, stop=stop)
    assert sorted(seen) == sorted([(urgent, 1, 1), (plain, 1, 1), (urgent, 2, 1)])
    assert (stats(parley, "py-work"), stats(parley, "py-work-done")) == ((1, 0), (1, 0))


def test_a_job_is_not_acknowledged_after_its_lease_is_lost(
    proxy: Proxy, proxied: Parley, parley: Parley
) -> None:
    stop = threading.Event()

    def handle(job: Job) -> None:
        # The cluster extends the lease, so it would accept an ack, but its responses are dropped.
        for _ in range(100):
            proxy.lose(b"message kept", hang=True)
        assert job.lost.wait(TIMEOUT)
        stop.set()

    parley.send("py-half", {})
    proxied.work("py-half", handle, lease=2, stop=stop)
    assert sum(stats(parley, "py-half")) == 1


def test_a_number_with_thousands_of_digits_does_not_stop_a_worker(parley: Parley) -> None:
    seen, stop = [], threading.Event()

    def handle(job: Job) -> None:
        seen.append(str(job.data["n"]))
        stop.set()

    parley.call("queue.send", "py-digits", b'{"n": %s}' % (b"7" * 5000))
    parley.work("py-digits", handle, stop=stop)
    assert seen == ["7" * 5000]


def test_after_sigterm_a_job_is_kept_until_it_is_done(cluster: Cluster, parley: Parley) -> None:
    code = """
        def handle(job):
            print("started")
            print(input(), job.lost.is_set())
        p.work("py-term", handle, lease=1.5, grace=60)
    """
    parley.send("py-term", {})
    parley.send("py-term", {})
    with program(cluster, code) as process:
        # A job that is still on its way to the handler would be requeued.
        assert process.stdout and process.stdout.readline() == "started\n"
        process.terminate()
        wait_for_expiry(cluster, 2)
        assert process.communicate("done\n", TIMEOUT)[0] == "done False\n"
    assert (process.returncode, stats(parley, "py-term")) == (0, (1, 0))


def test_after_the_grace_period_a_handler_is_cancelled_and_its_job_requeued(
    cluster: Cluster, parley: Parley
) -> None:
    stop, ends = asyncio.Event(), []

    async def handle(job: AsyncJob) -> None:
        if job.data["ends"]:
            await job.commit([])
            return
        stop.set()
        try:
            await asyncio.sleep(TIMEOUT)
        except asyncio.CancelledError:
            ends.append(job.lost.is_set())
            raise

    async def main() -> None:
        async with AsyncParley(cluster.nodes) as client:
            await client.send("py-grace", {"ends": True})
            await client.send("py-grace", {"ends": False})
            await client.work("py-grace", handle, lease=600, grace=0.1, stop=stop)
            until(lambda: stats(parley, "py-grace") == (1, 0), "the job to return")

    asyncio.run(main())
    assert ends == [True]


def test_close_ends_all_pending_calls(proxy: Proxy, proxied: Parley, parley: Parley) -> None:
    room = proxied.room("py-close", "ann", create=True)
    proxy.lose(b"py-hangs", hang=True)
    with ThreadPoolExecutor() as pool:
        worker = pool.submit(proxied.work, "py-close", print)
        reader = pool.submit(lambda: list(room))
        call = pool.submit(proxied.cache.get, "py-hangs")
        until(lambda: parley.call("queue.stats", "py-close")["waiting_consumers"], "the worker")
        until(lambda: proxy.lost, "the call to hang")
        proxied.close()
        assert (worker.result(TIMEOUT), reader.result(TIMEOUT)) == (None, [])
        assert isinstance(call.exception(TIMEOUT), library.OutcomeUnknown)
    until(lambda: proxy.connections == 0, "the connections to end")


# Rooms and images


def test_a_room_has_each_message_once_and_in_order(
    proxy: Proxy, proxied: Parley, parley: Parley, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_rooms, "_MAX_UNREAD", 4)
    with proxied.room("py room", "ann", create=True) as room:
        proxy.lose(b"message_sent")
        assert [room.send(f"m{n}") for n in range(1, 21)] == list(range(1, 21))
        assert (proxy.lost, len(room._membership._unread)) == (1, 4)
        received = [(m.content, m.sequence, m.gap) for m in itertools.islice(room, 20)]
        assert received == [(f"m{n}", n, False) for n in range(1, 21)]
        with pytest.raises(ParleyError, match="400 from"):
            room.send(" ")
        assert next(parley.room("py room", "bob", since=17)).sequence == 18
        assert next(parley.room("py room", "bob", history=1)).sequence == 20
        with parley.room("py room", "eve", history=0) as late:
            until(lambda: room.members == ["ann", "eve"], "eve to come and bob to go")
            assert (room.send("new"), next(late).content) == (21, "new")
    assert list(room) == []
    assert [each.creator for each in parley.rooms() if each.name == "py room"] == ["ann"]


def test_an_upload_resumes_where_it_stopped(proxy: Proxy, proxied: Parley, tmp_path: Path) -> None:
    (path := tmp_path / "käfer.png").write_bytes(content := os.urandom(2_500_000))
    steps = []
    for marker in [b"1.1 201", b"Upload-Offset: 1048576", b"Upload-Offset: 1048576", b"1.1 206"]:
        proxy.lose(marker)
    image = proxied.upload(path, progress=lambda *step: steps.append(step), piece_size=1 << 20)
    assert steps == [(done, 2_500_000) for done in (1 << 20, 2 << 20, 2_500_000)]
    assert (proxied.download(image) == content, proxy.lost) == (True, 4)
    assert proxied.download(proxied.upload(b"")) == b""
    proxied.delete_image(image)
    with pytest.raises(ParleyError, match="404 from"):
        proxied.download(image)


def test_the_other_methods_can_be_awaited(cluster: Cluster) -> None:
    loads = itertools.count(1)

    async def loader() -> int:
        return next(loads)

    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            values = await asyncio.gather(*(parley.cache.load("py-aio", loader) for _ in range(5)))
            assert (values, next(loads)) == ([1] * 5, 2)
            await parley.cache.delete("py-aio", version=await parley.cache.set("py-aio", 2))
            assert await parley.cache.entry("py-aio") is None
            await parley.batch([parley.operation("register.set", "py-aio", {"value": "a"})])
            assert await parley.registers.set("py-aio", "b", version=1) == 2
            assert await parley.registers.get("py-aio") == ("b", 2)
            image = await parley.upload(b"GIF89a", "small.gif")
            assert await parley.download(image) == b"GIF89a"
            await parley.delete_image(image)
            async with parley.room("py-aio", "ann", create=True) as room:
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(anext(room), 0.01)
                assert await room.send("hello") == (await anext(room)).sequence
            assert "py-aio" in [room.name for room in await parley.rooms()]

    asyncio.run(main())


# Tests with their own cluster


def test_locks_workers_and_rooms_fail_over_from_a_paused_node(own_cluster: Cluster) -> None:
    stop = threading.Event()
    with Parley(own_cluster.nodes, timeout=10) as parley, ThreadPoolExecutor() as pool:
        room = parley.room("paused", "ann", create=True)
        worker = pool.submit(parley.work, "paused", lambda _: stop.set(), lease=1, stop=stop)
        try:
            until(lambda: parley.call("queue.stats", "paused")["waiting_consumers"], "the worker")
            with parley.lock("paused", ttl=8) as lock:
                node = own_cluster.urls.index(str(parley._cluster.node)) + 1
                own_cluster.pause(node)
                with Parley([own_cluster.url(n) for n in NODES if n != node]) as other:
                    other.room("paused", "bob").send("still there?")
                    other.send("paused", {})
                    assert next(room).content == "still there?"
                    worker.result(TIMEOUT)
                    with pytest.raises(library.Locked), other.lock("paused", wait=5):
                        pass
                lock.commit([])
        finally:
            stop.set()


def test_closed_nodes_are_reached_over_tls_with_fresh_tokens(tmp_path: Path) -> None:
    ca, key = str(tmp_path / "node.crt"), str(tmp_path / "node.key")
    make = (
        "openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -addext subjectAltName=IP:127.0.0.1"
    )
    subprocess.run([*make.split(), "-out", ca, "-keyout", key], check=True, capture_output=True)
    with Cluster(tmp_path, ACCESS="closed", TLS_CERT=ca, TLS_KEY=key) as cluster:
        nodes, calls = cluster.nodes.replace("http", "https"), []

        async def token() -> str:
            calls.append(1)
            return "outdated" if len(calls) == 1 else short_lived_token(cluster)

        async def main() -> None:
            async with AsyncParley(nodes, token=token, ca=ca) as parley:
                await parley.cache.set("a", 1)
                room = await parley.room("closed", "test", create=True)
                await room.send("hello")
                connection = room._membership._chat
                await asyncio.to_thread(until, lambda: len(calls) >= 4, "new tokens")
                assert (await room.send("again"), room._membership._chat) == (2, connection)

        asyncio.run(main())
        with Parley(nodes, token=cluster.token("--read", "room:closed"), ca=ca) as reader:
            room = reader.room("closed", "test")
            assert next(room).content == "hello"
            with pytest.raises(ParleyError, match="403 from"):
                room.send("may I?")
        with pytest.raises(ParleyError, match="401 from"):
            Parley(nodes, token="", ca=ca).room("closed", "test")
        with pytest.raises(library.Unavailable, match="certificate is refused"):
            Parley(nodes).cache.get("a")


def test_a_gap_in_the_history_is_reported(tmp_path: Path) -> None:
    def is_trimmed() -> bool:
        for _ in range(20):
            writer.send("x" * 5000)
        return next(parley.room("short", "bob")).sequence > 2

    with Cluster(tmp_path, HISTORY_COUNT="3") as cluster, Parley(cluster.nodes) as parley:
        writer = parley.room("short", "ann", create=True)
        until(is_trimmed, "the room to forget its first messages")
        room = parley.room("short", "eve", since=1)
        assert [next(room).gap, next(room).gap] == [True, False]
