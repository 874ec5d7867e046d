"""Uploads, downloads and the jobs of images. Most tests run once for each library."""

import asyncio
import contextlib
import io
import json
import os
import re
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import NODES, Cluster, Proxy, until
from driving import Driver, Start
from gateway import Gateway, Request, page, problem
from parley import AsyncParley, FileInfo, Parley
from parley._pace import Pace

pytestmark = pytest.mark.long

MIB = 1 << 20
#: With this timeout, no request is slow enough to make the next one smaller.
PATIENT = 600


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Not shared: a source for all rooms is refused if other tests have left 16 for any room."""
    with Cluster(tmp_path_factory.mktemp("images")) as nodes:
        yield nodes


def write(path: Path, size: int) -> Path:
    path.write_bytes(os.urandom(size))
    return path


def store(cluster: Cluster, source: Any, name: str | None = None) -> str:
    with Parley(cluster.nodes) as parley:
        return parley.upload(source, name)


def fetch(cluster: Cluster, image: str) -> bytes:
    with Parley(cluster.nodes) as parley:
        return parley.download(image)


def named(cluster: Cluster, name: str) -> list[str]:
    with Parley(cluster.nodes) as parley:
        return [image.id for image in parley.all_images() if image.name == name]


def has_key(request: Request) -> bool:
    return "idempotency-key" in request.headers


def sent(gateway: Gateway) -> list[tuple[str, bool, int]]:
    requests = [each for each in gateway.requests if each.path.startswith("/images")]
    return [(each.method, has_key(each), len(each.body)) for each in requests]


def part(first: int, count: int, total: int, tag: str = '"1"') -> bytes:
    """A range of an image of zeros, as a node would send it."""
    fields = {"Content-Range": f"bytes {first}-{first + count - 1}/{total}", "ETag": tag}
    return page(206, "\0" * count, "image/png", **fields)


def wanted(request: Request) -> range:
    first, last = map(int, re.findall(r"\d+", request.headers["range"]))
    return range(first, last + 1)


# Uploads


@pytest.mark.parametrize("text", ["GIF89a", ""])
def test_a_small_image_takes_one_request(
    start: Start, cluster: Cluster, gateway: Gateway, text: str
) -> None:
    image = start(gateway.url).call("upload", text=text)
    assert sent(gateway) == [("POST", True, len(text))]
    assert fetch(cluster, image) == text.encode()


@pytest.mark.parametrize("size", [0, 6, MIB + 6])
def test_a_lost_response_yields_one_image_and_one_job(
    start: Start, cluster: Cluster, name: str, tmp_path: Path, size: int
) -> None:
    path = write(tmp_path / name, size)
    with Proxy(*cluster.urls) as proxy, Parley(cluster.nodes) as parley:
        parley.sources.set(name, "images", "", events=["image"])
        for _ in range(2):
            proxy.lose(b"HTTP/1.1 201")
        image, steps = start(proxy.url).call("upload_file", path=str(path))
        parley.sources.delete(name, "images")
        assert (proxy.lost, steps[-1], named(cluster, name)) == (2, [size, size], [image])
        assert [job.data["image_id"] for job in parley.jobs(name)] == [image]
        assert name not in json.dumps(parley.call("image.list", unfinished=True))
    assert fetch(cluster, image) == path.read_bytes()


def test_an_upload_keeps_its_key_while_the_cluster_is_unavailable(
    start: Start, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    responses = [problem(503, "No leader"), page(502), problem(503, "No leader")]
    gateway.intercept = lambda _: responses.pop(0) if responses else None
    image = start(gateway.url).call("upload", text="a", name=name)
    keys = [each.key for each in gateway.seen("/images")]
    assert keys[0] and keys == [keys[0]] * 4
    assert (named(cluster, name), fetch(cluster, image)) == ([image], b"a")


def test_a_refusal_does_not_hide_an_unknown_outcome(start: Start, gateway: Gateway) -> None:
    responses = [page(502), problem(400, "Invalid request")]
    gateway.intercept = lambda request: responses.pop(0) if responses else None
    assert start(gateway.url).failure("upload", text="a")["error"] == "OutcomeUnknown"
    assert sent(gateway)[:2] == [("POST", True, 1), ("POST", True, 0)]


def test_requests_grow_unless_the_caller_has_set_their_size(
    start: Start, gateway: Gateway, tmp_path: Path
) -> None:
    def accept(request: Request) -> bytes:
        offset = int(request.headers.get("upload-offset", 0)) + len(request.body)
        fields = {"Tus-Resumable": "1.0.0", "Location": "/images/a", "Upload-Offset": str(offset)}
        return page(201 if request.method == "POST" else 204, "", "text/plain", **fields)

    gateway.intercept = accept
    driver, path = start(gateway.url, timeout=PATIENT), write(tmp_path / "a", 20 * MIB)

    def sizes(**options: int) -> list[int]:
        gateway.requests.clear()
        driver.call("upload_file", path=str(path), **options)
        assert b"".join(each.body for each in gateway.requests) == path.read_bytes()
        return [len(each.body) // MIB for each in gateway.requests if each.body]

    until(lambda: sizes() == [1, 8, 8, 3], "a fast upload")
    assert (sizes(piece_size=MIB), sizes(piece_size=4 * MIB)) == ([1] * 20, [4] * 5)


def test_requests_shrink_on_a_slow_link() -> None:
    pace = Pace(timeout=30)
    sizes = []
    for rate in [100e6, 2e6, 0.5e6, 0.2e6, 10e3, 1e3, 0.3e6]:
        pace.on_success(pace.size, pace.size / rate)
        sizes.append(pace.size >> 10)
    assert sizes == [8192, 8192, 2048, 1024, 64, 64, 512]


@pytest.mark.parametrize("limit", [MIB, 300_000])
def test_requests_shrink_until_a_proxy_accepts_them(
    start: Start, cluster: Cluster, gateway: Gateway, tmp_path: Path, limit: int
) -> None:
    gateway.intercept = lambda request: page(413) if len(request.body) > limit else None
    path = write(tmp_path / "a", 4 * MIB)
    image, _ = start(gateway.url).call("upload_file", path=str(path))
    assert sum(size > limit for _, _, size in sent(gateway)) <= 2
    assert fetch(cluster, image) == path.read_bytes()


# Downloads


@pytest.mark.parametrize("size", [0, 5 * MIB])
def test_an_image_is_downloaded_to_a_path_or_a_stream(
    start: Start, cluster: Cluster, tmp_path: Path, size: int
) -> None:
    (folder := tmp_path / "folder").mkdir()
    (old := write(folder / "old", 7)).chmod(0o640)
    (folder / "link").symlink_to(old)
    content, driver = os.urandom(size), start(cluster.nodes)
    image = store(cluster, content, "käfer.png")
    for target, stream in [("new", False), ("link", False), ("stream", True)]:
        *info, steps = driver.call(
            "download_to", id=image, path=str(folder / target), stream=stream
        )
        assert (info, steps[-1]) == (["käfer.png", "image/png", size], [size, size])
        assert (folder / target).read_bytes() == content
    assert sorted(os.listdir(folder)) == ["link", "new", "old", "stream"]
    assert (old.stat().st_size, old.stat().st_mode & 0o777) == (size, 0o640)
    assert (
        "not a regular file" in driver.failure("download_to", id=image, path=str(folder))["detail"]
    )


def test_a_download_continues_after_its_node_is_killed(
    start: Start, own_cluster: Cluster, tmp_path: Path
) -> None:
    content, target = os.urandom(10 * MIB), tmp_path / "cat.png"
    image, relayed, killed = store(own_cluster, content), list[int](), list[int]()

    def kill_midway(node: int, gateway: Gateway) -> Callable[[bytes], bytes]:
        def relay(data: bytes) -> bytes:
            relayed.append(len(data))
            if sum(relayed) > 4.5 * MIB and not killed:
                killed.append(node)
                own_cluster.kill(node)
                gateway.cut()
            return data

        return relay

    until(lambda: not own_cluster.call("GET", "/cluster")["missing_images"], "all copies")
    with contextlib.ExitStack() as stack:
        gateways = {node: stack.enter_context(Gateway(own_cluster.url(node))) for node in NODES}
        for node, gateway in gateways.items():
            gateway.rewrite = kill_midway(node, gateway)
        driver = start(",".join(gateway.url for gateway in gateways.values()))
        driver.call("download_to", id=image, path=str(target))
    later = [it for node in NODES if node not in killed for it in gateways[node].seen(image)]
    assert killed and later and target.read_bytes() == content
    assert all(wanted(each).start > 0 and "if-match" in each.headers for each in later)


@pytest.mark.parametrize("fault", ["deleted", "changed", "unnoticed change", "offset", "canceled"])
def test_a_failed_download_leaves_the_path_as_it_was(
    start: Start, gateway: Gateway, tmp_path: Path, fault: str
) -> None:
    total, seconds = (
        20 * MIB,
        {
            "deleted": problem(404, "No such image"),
            "changed": problem(412, "Precondition failed"),
            "unnoticed change": part(MIB, 10, 20 * MIB, '"2"'),
            "offset": part(MIB + 1, 10, 20 * MIB),
        },
    )

    def serve(request: Request) -> bytes:
        first = wanted(request).start
        return seconds[fault] if first and fault in seconds else part(first, MIB, total)

    gateway.intercept = serve
    (folder := tmp_path / "folder").mkdir()
    (folder / "old").write_text("old")
    driver = start(gateway.url)
    for target in ["old", "new"]:
        driver.failure("download_to", id="a", path=str(folder / target), cancel=fault == "canceled")
    assert (os.listdir(folder), (folder / "old").read_text()) == (["old"], "old")
    assert {each.headers.get("if-match") for each in gateway.seen("/a")} <= {None, '"1"'}


def test_a_proxy_may_ignore_a_range(start: Start, gateway: Gateway, tmp_path: Path) -> None:
    whole = page(200, "\0\0abc", "image/png", **{"Tus-Resumable": "1.0.0", "ETag": 'W/"1"'})
    gateway.intercept = lambda request: whole if wanted(request).start else part(0, 2, 5)
    start(gateway.url).call("download_to", id="a", path=str(tmp_path / "a"))
    assert (tmp_path / "a").read_bytes() == b"\0\0abc"


def peak_memory(driver: Driver) -> int:
    status = Path(f"/proc/{driver.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) << 10


def test_a_download_needs_bounded_memory(start: Start, gateway: Gateway) -> None:
    def serve(request: Request) -> bytes:
        total, span = int(request.path.rpartition("/")[2]), wanted(request)
        return part(span.start, min(len(span), total - span.start), total)

    gateway.intercept = serve
    driver = start(gateway.url)
    driver.call("download_to", id="1", path=os.devnull, stream=True)
    before, size = peak_memory(driver), 512 * MIB
    assert driver.call("download_to", id=str(size), path=os.devnull, stream=True)[2] == size
    assert peak_memory(driver) - before < size / 2


def test_the_async_client_downloads_to_every_kind_of_target(
    cluster: Cluster, tmp_path: Path
) -> None:
    content, chunks = os.urandom(2 * MIB), list[bytes]()

    class Awaited:
        async def write(self, data: bytes) -> None:
            chunks.append(data)

    class Drained:
        def write(self, data: bytes) -> None:
            self.data = data

        async def drain(self) -> None:
            chunks.append(self.data)

    class Short(io.RawIOBase):
        def write(self, data: Any) -> int:
            assert threading.current_thread() is not threading.main_thread()
            chunks.append(bytes(data[:300_000]))
            return len(chunks[-1])

    async def main() -> None:
        async with AsyncParley(cluster.nodes) as parley:
            image, path = await parley.upload(content, "a.png"), tmp_path / "a"
            targets: list[Any] = [path, Awaited(), Drained(), Short()]
            for target in targets:
                info = await parley.download_to(image, target)
                assert info == FileInfo("a.png", "image/png", len(content))
            assert (path.read_bytes(), b"".join(chunks)) == (content, content * 3)
            assert image in [each.id async for each in parley.all_images()]

            path.write_text("old")
            task: asyncio.Task[FileInfo] = asyncio.create_task(
                parley.download_to(image, path, progress=lambda *_: task.cancel())
            )
            with pytest.raises(asyncio.CancelledError):
                await task
            assert (os.listdir(tmp_path), path.read_text()) == (["a"], "old")

    asyncio.run(main())


def test_the_blocking_client_refuses_a_target_that_it_cannot_fill(cluster: Cluster) -> None:
    class Awaited:
        async def write(self, data: bytes) -> None:
            pass

    image = store(cluster, b"a")
    targets: list[Any] = [Awaited(), io.StringIO(), None]
    with Parley(cluster.nodes) as parley:
        for target in targets:
            with pytest.raises(TypeError):
                parley.download_to(image, target)


# Jobs


def test_a_job_has_its_image(start: Start, cluster: Cluster, name: str) -> None:
    driver = start(cluster.nodes)
    events = ["attachment", "image"]
    assert set(driver.call("source", queue=name, id="a", rooms="", events=events)[1]) == {*events}
    with Parley(cluster.nodes) as parley:
        room = parley.chat.create_room(name, "ann").id
        parley.chat.publish(room, "ann", "Hello")
        plain, attached = parley.upload(b"abc", "a.png"), parley.upload(b"d", "b.png", room=room)
        parley.sources.delete(name, "a")
    assert {plain, attached} <= {*driver.call("all_images")}
    driver.begin("work", queue=name, grace=0)
    jobs = [driver.read() for _ in range(2)]
    assert [(job["change"], job["image"], job["messages"]) for job in jobs] == [
        (["image", "", None, 0], [plain, "a.png", 3, True, None, None], []),
        (["attachment", name, None, 1], [attached, "b.png", 1, True, None, room], []),
    ]


def test_skipped_images_give_a_gap_without_a_room(
    start: Start, cluster: Cluster, name: str
) -> None:
    with Parley(cluster.nodes) as parley:
        parley.sources.set(name, "a", "", events=["image"], limit=1)
        first, _ = parley.upload(b"a"), parley.upload(b"b")
        (driver := start(cluster.nodes)).begin("work", queue=name, grace=0)
        assert driver.read()["image"][0] == first
        gap = driver.read()
        parley.sources.delete(name, "a")
    assert (gap["change"][:3], gap.get("image"), gap["messages"]) == (["gap", "", None], None, [])


def test_a_job_that_only_resembles_an_event_has_no_change(
    start: Start, cluster: Cluster, name: str
) -> None:
    data = {"kind": "image", "source": "camera"}
    (driver := start(cluster.nodes)).call("send", queue=name, data=data)
    driver.begin("work", queue=name, grace=0)
    assert driver.read()["job"] == data
