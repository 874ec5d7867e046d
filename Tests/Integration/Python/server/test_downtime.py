"""Downtime counts toward a value's ttl."""

import time
from pathlib import Path

import pytest

from cluster import NODES, Cluster
from test_history import parley, settled
from test_restores import ALL, kill, restore_on

pytestmark = pytest.mark.long

TTL = 5


@pytest.mark.parametrize("outage", ["restart", "pause", "restore"])
def test_no_read_finds_a_value_that_ended_during_an_outage(tmp_path: Path, outage: str) -> None:
    with Cluster(tmp_path) as nodes:
        for node in NODES:
            assert settled(nodes, "POST", "/cache/page?ttl=3600", {"data": 1}, node)[0] == 200
        assert settled(nodes, "POST", f"/cache/code?ttl={TTL}", {"data": 1})[0] == 200
        if outage == "restore":
            parley(nodes, "backup", tmp_path / "monday", "--timeout", "60s")
        if outage == "pause":
            for node in NODES:
                nodes.pause(node)
        else:
            kill(nodes, *NODES)
        time.sleep(TTL + 7)
        for node in NODES:
            if outage == "pause":
                nodes.resume(node)
            elif outage == "restore":
                restore_on(nodes, node, *ALL)
        if outage != "pause":
            nodes.start(*NODES)
        assert settled(nodes, "GET", "/cache/code")[0] == 404
        assert settled(nodes, "GET", "/cache/page")[0] == 200
