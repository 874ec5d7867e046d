"""What becomes of a job's result over plain HTTP."""

import uuid
from typing import Any

import pytest

from cluster import Cluster

#: The longest string whose JSON is as large as a job may be.
LARGEST = "x" * (2**20 - 2)


def deliver(cluster: Cluster, query: str) -> tuple[str, Any]:
    queue = f"/queue/{uuid.uuid4().hex}"
    cluster.call("POST", queue + query, {"n": 1})
    return queue, cluster.call("POST", f"{queue}/receive?visibility=600")


@pytest.mark.parametrize("query", ["", "?keep=600"])
def test_a_later_wait_finds_a_result_as_large_as_a_job(cluster: Cluster, query: str) -> None:
    queue, job = deliver(cluster, query)
    assert job.get("keep") == (600 if query else None)
    cluster.call("POST", f"{queue}/ack", {"receipt": job["receipt"], "result": LARGEST})
    found = cluster.call("GET", f"{queue}/messages/{job['id']}?wait=5", node=2)
    assert (found["state"], found["result"] == LARGEST) == ("done", True)
    cluster.call("DELETE", queue)
    assert cluster.request("GET", f"{queue}/messages/{job['id']}")[0] == 404


@pytest.mark.parametrize("fields", [{"result": LARGEST + "x"}, {"result_dropped": True}])
def test_a_result_that_cannot_be_stored_kills_only_a_kept_job(
    cluster: Cluster, fields: dict[str, object]
) -> None:
    queue, job = deliver(cluster, "?keep=600")
    status, problem = cluster.request("POST", f"{queue}/ack", {"receipt": job["receipt"], **fields})
    assert (status, problem["title"]) == (422, "Result not stored")
    found = cluster.call("GET", f"{queue}/messages/{job['id']}")
    assert (found["state"], found["error"]) == ("dead", "result is too large or not JSON")
    cluster.call("DELETE", queue)

    queue, job = deliver(cluster, "")
    cluster.call("POST", f"{queue}/ack", {"receipt": job["receipt"], **fields})
    assert cluster.request("GET", f"{queue}/messages/{job['id']}")[0] == 404
