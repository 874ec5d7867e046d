"""What the Python library converts, refuses and warns about."""

import asyncio
import functools
import gzip
import io
import os
import subprocess
import threading
from collections.abc import AsyncIterator, Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster
from parley import AsyncParley, Job, Locked, Parley

HOUR = timedelta(hours=1)


@pytest.fixture
def parley(cluster: Cluster) -> Iterator[Parley]:
    with Parley(cluster.nodes) as client:
        yield client


def test_every_duration_may_be_a_timedelta(cluster: Cluster) -> None:
    stop = threading.Event()
    with Parley(cluster.nodes, timeout=timedelta(minutes=1)) as parley:
        with parley.lock("py-delta", ttl=HOUR, wait=timedelta(0), keep=2 * HOUR):
            assert 3000 < parley.call("lock.get", "py-delta")["expires_in"] <= 3600
        assert parley.call("lock.get", "py-delta")["expires_in"] > 3600
        with pytest.raises(Locked), parley.lock("py-delta", wait=timedelta(milliseconds=50)):
            pass
        parley.cache.set("py-delta", 1, ttl=HOUR)
        parley.send("py-delta", {}, delay=HOUR)
        parley.call("queue.send", "py-delta", {}, delay=timedelta(0))
        parley.work("py-delta", lambda _: stop.set(), lease=HOUR, grace=HOUR, stop=stop)
        stats = parley.call("queue.stats", "py-delta")
        assert (stats["depth"], stats["delayed"], stats["in_flight"]) == (0, 1, 0)


def test_the_json_hook_converts_every_value_in_the_callers_thread(cluster: Cluster) -> None:
    day, threads = date(2030, 1, 2), set()

    def default(value: date) -> str:
        threads.add(threading.current_thread())
        return date.isoformat(value)

    async def main() -> None:
        async with AsyncParley(cluster.nodes, json_default=default) as client:
            await client.cache.set("py-hook-async", [day])
            await client.cache.load("py-hook-loaded", lambda: asyncio.sleep(0, [day]))
            await client.send("py-hook", {"day": day})

    asyncio.run(main())
    with Parley(cluster.nodes, json_default=default) as parley:
        parley.cache.set("py-hook-set", [day])
        parley.cache.load("py-hook-load", lambda: [day])
        parley.call("cache.set", "py-hook-call", {"data": [day]})
        parley.batch([parley.operation("cache.set", "py-hook-batch", {"data": [day]})])
        parley.send("py-hook", {"day": day})
        for key in ["async", "loaded", "set", "load", "call", "batch"]:
            assert parley.cache.get(f"py-hook-{key}") == ["2030-01-02"]
        jobs = parley.call("queue.receive", "py-hook", max=5)["messages"]
        assert [job["message"] for job in jobs] == [{"day": "2030-01-02"}] * 2
        with pytest.raises(TypeError, match="'set'"):
            parley.cache.set("py-hook-set", {1})
    assert threads == {threading.current_thread()}


def test_what_json_would_alter_is_refused(parley: Parley) -> None:
    cycle: list[object] = []
    cycle.append(cycle)
    for value, reason in [
        (float("nan"), "not JSON compliant"),
        ("\ud83d", "surrogates not allowed"),
        (cycle, "Circular"),
    ]:
        with pytest.raises(ValueError, match=reason):
            parley.cache.set("py-altered", value)
    for key in [7, 1.5, True, None]:
        with pytest.raises(TypeError, match=f"only strings as keys, not {key}"):
            parley.cache.set("py-altered", {"a": [{key: 1}]})
        with pytest.raises(TypeError, match="only strings as keys"):
            parley.send("py-altered", {key: 1})  # type: ignore[dict-item]
    assert parley.cache.entry("py-altered") is None


def test_a_lock_decorates_only_functions_that_run_when_they_are_called(parley: Parley) -> None:
    def owners() -> int:
        return int(parley.call("lock.get", "py-decorated")["owner_count"])

    async def coroutine() -> None: ...

    def generator() -> Iterator[None]:
        yield

    async def async_generator() -> AsyncIterator[None]:
        yield

    decorate = parley.lock("py-decorated")
    locked = decorate(owners)
    assert (locked(), locked(), owners(), locked.__name__) == (1, 1, 0, "owners")
    functions: list[Any] = [coroutine, functools.partial(coroutine), generator, async_generator]
    for function in functions:
        with pytest.raises(TypeError, match=r"AsyncParley|generator"):
            decorate(function)
    with pytest.raises(TypeError, match="AsyncParley"):
        _ = decorate(lambda: coroutine())()


def test_a_generator_is_rejected_as_a_handler(
    parley: Parley, caplog: pytest.LogCaptureFixture
) -> None:
    def handle(_: Job) -> Iterator[None]:
        stop.set()
        return (None for _ in range(1))

    stop = threading.Event()
    parley.send("py-generator", {}, attempts=1)
    parley.work("py-generator", handle, stop=stop)
    assert parley.call("queue.stats", "py-generator")["dead_letters"] == 1
    assert "must not be a generator" in caplog.text


def test_streams_are_uploaded(parley: Parley, tmp_path: Path) -> None:
    content = os.urandom(3000)
    (path := tmp_path / "cat.png").write_bytes(b"skipped" + content)
    reader, writer = os.pipe()
    os.write(writer, content)
    os.close(writer)
    with path.open("rb") as file, open(reader, "rb") as pipe:
        file.read(7)
        unzipped = gzip.GzipFile(fileobj=io.BytesIO(gzip.compress(content)))
        sources: list[Any] = [file, pipe, unzipped, iter([content[:5], b"", content[5:]])]
        images = [parley.upload(source, piece_size=2000) for source in sources]
        assert [parley.download(image) for image in images] == [content] * 4
        assert not file.closed
    listed = {image["id"]: image["name"] for image in parley.call("image.list")["images"]}
    assert listed[images[0]] == "cat.png"
    wrong: list[Any] = [io.StringIO("text"), ["text"], 7]
    for source in wrong:
        with pytest.raises(TypeError, match=r"not (str|int)"):
            parley.upload(source)


def test_async_streams_are_uploaded(cluster: Cluster) -> None:
    async def chunks() -> AsyncIterator[bytes]:
        yield b"GIF"
        yield b"89a"

    async def main() -> None:
        reader = asyncio.StreamReader()
        reader.feed_data(b"GIF89a")
        reader.feed_eof()
        sources: list[Any] = [chunks(), reader, [b"GIF", b"", b"89a"], io.BytesIO(b"GIF89a")]
        async with AsyncParley(cluster.nodes) as parley:
            for source in sources:
                assert await parley.download(await parley.upload(source)) == b"GIF89a"

    asyncio.run(main())


def test_a_restriction_that_cannot_be_read_is_refused(parley: Any, name: str) -> None:
    calls: list[Any] = [
        lambda: parley.lock(name, shared="false").__enter__(),
        lambda: parley.room(name, "ann", create="no"),
        lambda: parley.upload(b"a", room=None),
        lambda: parley.upload(b"a", room_id=None),
        lambda: parley.call("cache.delete", name, ifMatch='"1"'),
        lambda: parley.operation("cache.delete", name, version=1, if_match="*"),
        lambda: parley.chat.create_room(name, "ann", private=True, users={"ben": "reader"}),
        lambda: parley.chat.create_room(name, "ann", private=True, roles={"ben": None}),
    ]
    for call in calls:
        with pytest.raises((TypeError, ValueError)):
            call()
    with parley.lock(name, shared="true"), parley.lock(name, shared=1, wait=0):
        pass


@pytest.mark.parametrize("damage", ["missing", "utf-16", "escaped", "truncated"])
def test_a_damaged_ca_file_is_refused_by_name(tmp_path: Path, damage: str) -> None:
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout key -out ca"
    subprocess.run(make.split(), cwd=tmp_path, check=True, capture_output=True)
    Parley("https://localhost", ca=tmp_path / "ca").close()
    text, file = (tmp_path / "ca").read_bytes(), tmp_path / "damaged"
    contents = {
        "utf-16": text.decode().encode("utf-16"),
        "escaped": text.replace(b"\n", b"\\n"),
        "truncated": text + text[:200],
    }
    if damage in contents:
        file.write_bytes(contents[damage])
    with pytest.raises(ValueError, match=str(file)):
        Parley("https://localhost", ca=file)


def test_an_unknown_name_is_refused_with_the_nearest_one(parley: Parley, name: str) -> None:
    with pytest.raises(TypeError, match=r"'tll'\. Did you mean 'ttl'"):
        parley.call("cache.set", name, {"data": 1}, tll=60)
    with pytest.raises(TypeError, match="Did you mean 'version'"):
        parley.operation("cache.delete", name, vesion=1)
    with pytest.raises(TypeError, match=r"It has: .*ttl"):
        parley.call("cache.set", name, {"data": 1}, ex=60)
    with pytest.raises(ValueError, match=r"Did you mean 'cache\.delete'"):
        parley.call("cache.del", name)
    assert parley.cache.entry(name) is None
