"""Images on small file systems of their own. Mounting them needs root."""

import contextlib
import shutil
from pathlib import Path

import pytest
from findings import assert_finding
from test_attachments import BYTES, send
from test_disks import mounted

from cluster import NODES, Cluster, until
from test_history import metric

pytestmark = pytest.mark.long


class WithVolumes(Cluster):
    def settings_of(self, node: int) -> dict[str, str]:
        return super().settings_of(node) | {"SHARED_DIR": str(self.directory / f"images{node}")}


def test_full_image_disks_warn_then_page_and_clear_by_themselves(tmp_path: Path) -> None:
    def fill(node: int, leaving: int) -> Path:
        filler = tmp_path / f"images{node}" / "filler"
        with filler.open("ab") as file:
            file.write(bytes(shutil.disk_usage(filler.parent).free - leaving))
        return filler

    def upload() -> bool:
        fields = {"Upload_Length": "5", "Content_Type": BYTES}
        headers = send(nodes, "", "POST", "/images", b"hello", 3, **fields)[1]
        return bool(headers["Upload-Offset"] == "5")

    def is_failing(node: int) -> bool:
        upload()
        return metric(nodes, node, "image_disk_writable") == 0

    with contextlib.ExitStack() as stack:
        for node in NODES:
            stack.enter_context(mounted(tmp_path / f"images{node}", "tmpfs", 8))
        nodes = stack.enter_context(WithVolumes(tmp_path))
        fill(1, leaving=800_000)
        assert "% full" in assert_finding(nodes, "image_disk_full", "warning")
        assert metric(nodes, 1, "image_disk_free_bytes") <= 800_000

        fillers = [fill(1, leaving=100_000)]
        until(lambda: is_failing(1), "a failed write")
        until(upload, "an upload without node1")
        assert_finding(nodes, "image_disk_full", "warning")

        fillers.append(fill(2, leaving=100_000))
        until(lambda: is_failing(2), "a failed write")
        assert "uploads fail" in assert_finding(nodes, "image_disk_full", "critical")

        for filler in fillers:
            filler.unlink()

        def is_clear(node: int) -> bool:
            findings = nodes.call("GET", "/cluster", node=node)["findings"]
            return not any(it["active"] and "image_disk" in it["name"] for it in findings)

        until(lambda: all(map(is_clear, NODES)), "the findings to end without an upload")
        until(upload, "uploads to resume")
