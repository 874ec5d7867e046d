"""One caller does not harm the others, on three closed nodes.

`make trial KIND=isolation` runs these tests at full size, with the settings of deployment/.
"""

import contextlib
import http.client
import itertools
import json
import os
import resource
import socket
import subprocess
import threading
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import connect

from cluster import NODES, PROGRAMS, ROOT, Cluster, served, until

pytestmark = pytest.mark.long

FULL_SIZE = bool(os.environ.get("FULL_SIZE"))
SETTINGS = {"STATE_LIMIT": "256M", "RATE_LIMIT": "1000"} if FULL_SIZE else {"STATE_LIMIT": "8M"}


class Caller:
    """A user with one connection."""

    def __init__(self, cluster: Cluster, node: int, token: str) -> None:
        self.token = token
        self.connection = http.client.HTTPConnection(
            cluster.url(node).removeprefix("http://"), timeout=90
        )

    def request(
        self, method: str, path: str, body: object = None, **fields: str
    ) -> tuple[int, Any]:
        return served(f"{method} {path}", lambda: self.request_once(method, path, body, **fields))

    def request_once(
        self, method: str, path: str, body: object = None, **fields: str
    ) -> tuple[int, Any]:
        fields = {name.replace("_", "-"): value for name, value in fields.items()}
        content = body if isinstance(body, bytes | None) else json.dumps(body)
        self.connection.request(
            method, path, content, {"Authorization": f"Bearer {self.token}", **fields}
        )
        response = self.connection.getresponse()
        text = response.read().decode()
        is_json = text and "json" in response.getheader("Content-Type", "")
        return response.status, json.loads(text) if is_json else text


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path, ACCESS="closed", **SETTINGS) as cluster:
        until(lambda: cluster.request("GET", "/cluster")[1]["cluster_version"] >= 11, "version 11")
        yield cluster


def token(cluster: Cluster, user: str, *scopes: str) -> str:
    rights = [word for scope in scopes for word in ("--write", scope)]
    return cluster.token("--issuer", "web", "--user", user, *rights)


def waiting_workers(cluster: Cluster, node: int = 0) -> object:
    return cluster.request("GET", "/queue/jobs/stats", node=node)[1].get("waiting_consumers")


def use_modestly(cluster: Cluster, node: int, stop: threading.Event) -> Counter[object]:
    """Takes a lock, passes a job through a queue and chats, until `stop`. Counts the outcomes."""
    name = f"ben{node}"
    ben = Caller(cluster, node, token(cluster, name, f"lock:{name}", f"queue:{name}", "room*:"))
    outcomes: Counter[object] = Counter()

    def request(method: str, path: str, body: object = None, **fields: str) -> Any:
        status, reply = ben.request_once(method, path, body, **fields)
        outcomes[status] += 1
        return reply

    with connect(cluster.url(node).replace("http", "ws"), proxy=None) as chat:

        def chat_request(kind: str, **data: object) -> Any:
            chat.send(json.dumps({"type": kind, "data": data}))
            while (reply := json.loads(chat.recv(90)))["type"] == "new_message":
                pass
            outcomes[reply["data"].get("error_code", 200)] += 1
            return reply["data"]

        chat_request("authenticate", token=ben.token)
        room = chat_request("create_room", room_name=name, creator_id=name)["room_id"]
        chat_request("join_room", room_id=room, username=name)
        for number in itertools.count():
            key = f"parley-slot/a/{number + 1}"
            if fence := request("POST", f"/lock/{name}", Idempotency_Key=key).get("token"):
                request("DELETE", f"/lock/{name}?token={fence}")
            fields = {"Idempotency_Key": f"job {number}"} if number % 20 == 0 else {}
            request("POST", f"/queue/{name}", {"number": number}, **fields)
            if receipt := request("POST", f"/queue/{name}/receive").get("receipt"):
                request("POST", f"/queue/{name}/ack", {"receipt": receipt})
            if number % 5 == 0:
                chat_request("send_message", room_id=room, username=name, content="hello")
            if stop.wait(0.2):
                break
    return outcomes


def open_without_reading(cluster: Cluster, node: int, access: str) -> socket.socket:
    client = socket.socket()
    # With a small window and ordinary segments the kernel holds little, and the node the rest.
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.settimeout(30)
    request = (
        f"GET /cache/ann HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {access}\r\n\r\n"
    )
    with contextlib.suppress(OSError):
        client.connect(("127.0.0.1", int(cluster.url(node).rpartition(":")[2])))
        client.sendall(request.encode() * 3)
    return client


def repeat_until(refusal: int, caller: Caller, path: str, body: object, keys: str = "") -> int:
    """Repeats a request until it gets this status; returns the number of successes.

    `{}` in the path is replaced with a new name each time.
    """
    done = 0
    for number in range(200_000):
        fields = {"Idempotency_Key": f"{keys} {number}"} if keys else {}
        try:
            status, reply = caller.request_once("POST", path.format(uuid.uuid4()), body, **fields)
        except ConnectionError:
            # A node that lacks memory drops the largest connections of the greediest caller.
            caller.connection.close()
            continue
        if status == refusal and (status != 429 or reply["title"] == "Too many keys"):
            return done
        done += status == 200
    raise AssertionError(f"{path} was never refused with {refusal}")


def be_greedy(cluster: Cluster, access: str, stack: contextlib.ExitStack) -> None:
    """Uses up its keys, leaves large responses unread, and fills the state through all nodes."""

    def in_parallel(count: int, *arguments: Any) -> int:
        def run(number: int) -> int:
            caller = Caller(cluster, number % 3 + 1, access)
            refusal, path, body, keys = arguments
            return repeat_until(refusal, caller, path, body, keys and f"{keys}{number}")

        with ThreadPoolExecutor(count) as pool:
            return sum(pool.map(run, range(count)))

    large = {"data": "x" * 900_000}
    assert Caller(cluster, 1, access).request("POST", "/cache/ann", large)[0] == 200
    if FULL_SIZE:
        print("\nkeys:", in_parallel(24, 429, "/cache/ann2", {"data": 1}, "key"))
    for _ in range(2_000 if FULL_SIZE else 20):
        stack.enter_context(open_without_reading(cluster, 1, access))
    # Jobs would move to the disk, and free the state again.
    for size in (900_000, 9_000):
        count = in_parallel(6, 507, "/cache/ann{}", {"data": "x" * size}, "")
        print(f"values of {size} bytes:", count)


def peak_mebibytes(cluster: Cluster, node: int) -> int:
    status = Path(f"/proc/{cluster._processes[node].pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) // 1024


def test_a_greedy_caller_is_refused_and_named_while_others_are_served(nodes: Cluster) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    user = 'a"nn'
    ann = token(nodes, user, "cache*:ann", "queue:ann")
    stop = threading.Event()
    with ThreadPoolExecutor(3) as pool, contextlib.ExitStack() as stack:
        stack.callback(stop.set)
        modest = [pool.submit(use_modestly, nodes, node, stop) for node in NODES]
        be_greedy(nodes, ann, stack)

        operator = Caller(nodes, 1, nodes.access)
        metrics = operator.request("GET", "/metrics", Accept="text/plain")[1]
        assert 'parley_pool_nearly_exhausted{pool="state",caller="web/a\\"nn"} 1' in metrics
        doctor = subprocess.run(
            [PROGRAMS / "parley", "doctor"], env=nodes.environment, capture_output=True, text=True
        ).stdout
        print(doctor)
        assert "the pool state is " in doctor and f"web/{user} holds the most" in doctor
        log = nodes.directory / "node1.log"
        until(lambda: "pool=state caller=" in log.read_text(), "a warning in the log")
        assert operator.request("POST", "/access/revoked/web%2Fa%22nn")[0] == 200
        assert Caller(nodes, 1, ann).request("GET", "/queue/ann/stats")[0] == 401
        stop.set()
        outcomes = sum((future.result() for future in modest), Counter[object]())
    print("outcomes of the modest callers:", dict(outcomes))
    print("peak memory in MiB:", [peak_mebibytes(nodes, node) for node in NODES])
    # On a busy machine an election can fail a request. No refusal is for lack of resources.
    tolerated = (
        {200} if FULL_SIZE else {200, 204, 404, 423, 503, 504, "UNAVAILABLE", "OUTCOME_UNKNOWN"}
    )
    assert outcomes[200] > 0 and set(outcomes) <= tolerated
    newcomer = Caller(nodes, 2, token(nodes, "cem", "lock:c"))
    until(
        lambda: newcomer.request("POST", "/lock/c", Idempotency_Key="1")[0] == 200, "a new caller"
    )


@pytest.mark.parametrize("victim", ["leader", "follower"])
def test_a_job_does_not_go_to_a_killed_node(nodes: Cluster, victim: str) -> None:
    dead = nodes.leader() if victim == "leader" else nodes.leader() % 3 + 1
    live = dead % 3 + 1

    def receive(node: int) -> tuple[Any, float]:
        worker = Caller(nodes, node, nodes.access)
        return worker.request("POST", "/queue/jobs/receive?wait=60")[1], time.monotonic()

    with ThreadPoolExecutor(2) as pool:
        pool.submit(receive, dead)
        until(lambda: waiting_workers(nodes) == 1, "the first worker")
        worker = pool.submit(receive, live)
        until(lambda: waiting_workers(nodes) == 2, "the second worker")
        nodes.kill(dead)
        if FULL_SIZE:
            time.sleep(2)
        else:
            until(lambda: waiting_workers(nodes, live) == 1, "the dead node's worker to leave")
        sent = time.monotonic()
        assert nodes.request("POST", "/queue/jobs?attempts=1", {"a": 1}, node=live)[0] == 200
        job, received = worker.result()
    print(f"\nthe {victim} was killed; the job took {(received - sent) * 1000:.0f} ms")
    assert job["deliveries"] == 1
    metrics = Caller(nodes, live, nodes.access).request("GET", "/metrics", Accept="text/plain")[1]
    assert 'parley_rare_paths_total{path="waitWithdrawn"} 0' not in metrics


def test_an_upload_ends_with_its_token(nodes: Cluster) -> None:
    ann = Caller(nodes, 1, token(nodes, "ann", "image*:"))
    tus = {"Tus-Resumable": "1.0.0", "Authorization": f"Bearer {ann.token}"}
    ann.connection.request("POST", "/images", headers={**tus, "Upload-Length": "2000000"})
    created = ann.connection.getresponse()
    created.read()
    path = "/images/" + created.getheader("Location", "").rpartition("/")[2]

    def offset() -> int:
        ann.connection.request(
            "HEAD", path, headers={**tus, "Authorization": f"Bearer {nodes.access}"}
        )
        response = ann.connection.getresponse()
        response.read()
        return int(response.getheader("Upload-Offset", "0"))

    def body() -> Iterator[bytes]:
        yield b"x" * 1_500_000
        until(offset, "the first pieces")
        assert nodes.request("POST", "/access/revoked/web%2Fann", node=1)[0] == 200
        yield b"x" * 500_000

    upload = Caller(nodes, 1, ann.token).connection
    fields = {"Upload-Offset": "0", "Content-Type": "application/offset+octet-stream"}
    with pytest.raises(ConnectionError):
        upload.request("PATCH", path, body(), {**tus, **fields, "Content-Length": "2000000"})
        upload.getresponse()
    assert offset() <= 1_500_000


WRITER = """
const {Parley} = await import(process.argv[1]);
const parley = new Parley();
await Promise.all(Array.from({length: 50}, async (_, key) => {
  let version = 0;
  for (let n = 0; n < process.argv[2] / 50; n++) {
    version = await parley.cache.set(`k${key}`, n, {version});
  }
}));
process.exit(0);
"""


def test_conditional_writes_of_a_library_need_only_a_few_keys(nodes: Cluster) -> None:
    count = 300_000 if FULL_SIZE else 500
    library = ROOT / "clients/javascript/index.js"
    start = time.monotonic()
    command = ["node", "--input-type=module", "-e", WRITER, str(library), str(count)]
    subprocess.run(command, env=nodes.environment, check=True, timeout=900)
    seconds = time.monotonic() - start
    keys = nodes.request("GET", "/metrics", node=nodes.leader())[1]["call_count"]
    print(f"\n{count} conditional writes in {seconds:.0f} s left {keys} slots")
    assert nodes.request("GET", "/cache/k49")[1]["data"] == count // 50 - 1
    assert 0 < keys <= 50
