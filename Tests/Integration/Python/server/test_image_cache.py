"""The memory in which a node keeps recently downloaded images."""

import os
from collections.abc import Iterator

import pytest
from test_attachments import BYTES, send
from test_image_damage import damage, file, is_intact, upload

from cluster import Cluster, until
from test_history import metric, parley

pytestmark = pytest.mark.long

MIB = 1 << 20
# What the cache takes to remember that a piece was read.
ENTRY_BYTES = 512


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("cache"), ACCESS="closed", CLIENT_MEMORY="16M") as cluster:
        yield cluster


def cache_bytes(nodes: Cluster) -> int:
    return metric(nodes, 1, "image_cache_bytes")


def cached_image(nodes: Cluster) -> str:
    """Returns the ID of a new image, which is the only one in the cache of node 1."""
    image = upload(nodes)
    until(lambda: cache_bytes(nodes) == 0, "an empty cache")

    def download() -> bool:
        assert send(nodes, nodes.access, "GET", f"/images/{image}")[::2] == (200, b"hello")
        return cache_bytes(nodes) > ENTRY_BYTES

    # On a busy machine, the image may expire before the metric is read.
    until(download, "the image in the cache")
    return image


def test_an_image_that_is_downloaded_once_is_not_kept(nodes: Cluster) -> None:
    image = upload(nodes)
    assert send(nodes, nodes.access, "GET", f"/images/{image}")[::2] == (200, b"hello")
    assert cache_bytes(nodes) <= ENTRY_BYTES
    send(nodes, nodes.access, "DELETE", f"/images/{image}")


def test_a_deleted_image_leaves_the_cache_before_its_file_is_removed(nodes: Cluster) -> None:
    image = cached_image(nodes)
    send(nodes, nodes.access, "DELETE", f"/images/{image}")
    assert send(nodes, nodes.access, "GET", f"/images/{image}")[0] == 404
    until(lambda: not file(nodes, 1, image).exists(), "the removal of the file")
    assert cache_bytes(nodes) == 0


def test_a_cached_image_is_still_guarded_and_verified(nodes: Cluster) -> None:
    stranger = nodes.token("--read", "node*:")
    image = cached_image(nodes)
    path = f"/images/{image}"
    assert send(nodes, nodes.access, "GET", path, Range="bytes=1-3")[::2] == (206, b"ell")
    assert send(nodes, stranger, "GET", path)[0] == 403

    damage(nodes, image, 1)
    assert send(nodes, nodes.access, "GET", path)[::2] == (200, b"hello")
    parley(nodes, "blocks", "verify")
    assert is_intact(nodes, image, 1)


def test_the_cache_takes_at_most_half_of_the_clients_memory(nodes: Cluster) -> None:
    # All uploads come first, or the first images could expire before the cache is full.
    fields = {"Upload_Length": str(MIB), "Content_Type": BYTES}
    images = {
        send(nodes, nodes.access, "POST", "/images", body, 1, **fields)[1]["Location"]: body
        for body in map(os.urandom, [MIB] * 10)
    }
    sizes = []
    for path, body in images.items():
        for _ in range(2):
            assert send(nodes, nodes.access, "GET", path)[::2] == (200, body)
        sizes.append(cache_bytes(nodes))
    assert MIB <= max(sizes) <= 8 * MIB
