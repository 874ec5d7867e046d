"""The memory in which a node keeps recently downloaded images."""

import os
from collections.abc import Iterator

import pytest
from test_attachments import BYTES, send
from test_image_damage import damage, is_intact, upload

from cluster import Cluster, until
from test_history import metric, parley

pytestmark = pytest.mark.long

MIB = 1 << 20


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("cache"), ACCESS="closed", CLIENT_MEMORY="16M") as cluster:
        yield cluster


def test_a_cached_image_is_still_guarded_verified_and_deleted(nodes: Cluster) -> None:
    image = upload(nodes)
    path = f"/images/{image}"
    for _ in range(2):
        assert send(nodes, nodes.access, "GET", path)[::2] == (200, b"hello")
    assert send(nodes, nodes.access, "GET", path, Range="bytes=1-3")[::2] == (206, b"ell")
    assert send(nodes, nodes.token("--read", "node*:"), "GET", path)[0] == 403

    damage(nodes, image, 1)
    assert send(nodes, nodes.access, "GET", path)[::2] == (200, b"hello")
    parley(nodes, "blocks", "verify")
    assert is_intact(nodes, image, 1)

    send(nodes, nodes.access, "DELETE", path)
    assert send(nodes, nodes.access, "GET", path)[0] == 404
    until(lambda: metric(nodes, 1, "image_cache_bytes") == 0, "an empty cache")


def test_the_cache_takes_at_most_half_of_the_clients_memory(nodes: Cluster) -> None:
    sizes = []
    for _ in range(10):
        body = os.urandom(MIB)
        fields = {"Upload_Length": str(MIB), "Content_Type": BYTES}
        path = send(nodes, nodes.access, "POST", "/images", body, 1, **fields)[1]["Location"]
        for _ in range(2):
            assert send(nodes, nodes.access, "GET", path)[::2] == (200, body)
        sizes.append(metric(nodes, 1, "image_cache_bytes"))
    assert MIB <= max(sizes) <= 8 * MIB
