"""The Swift library. The scenarios are in swift/; this file injects the faults they request."""

import base64
import contextlib
import hmac
import json
import os
import re
import socket
import subprocess
import textwrap
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from cluster import NODES, PROGRAMS, ROOT, Cluster, Proxy
from gateway import Gateway, Request, overtake_first_job, page, problem
from ports import free_ports

pytestmark = pytest.mark.long

PROBLEM = "application/problem+json"


@pytest.fixture
def program(swift_scenarios: Path) -> Path:
    return swift_scenarios


def run_scenario(
    program: Path, scenario: str, cluster: Cluster, **extra_commands: Callable[..., Any]
) -> None:
    """Runs a scenario. Each line that it prints is a JSON list: a command and its arguments."""

    def pause(url: str) -> str:
        """Returns the other nodes."""
        cluster.pause(cluster.urls.index(url) + 1)
        return ",".join(other for other in cluster.urls if other != url)

    command, pipe = [str(program), scenario], subprocess.PIPE
    with (
        contextlib.ExitStack() as stack,
        subprocess.Popen(command, env=cluster.environment, stdin=pipe, stdout=pipe) as process,
    ):
        assert process.stdin and process.stdout
        proxy = stack.enter_context(Proxy(cluster.url(1)))
        commands: dict[str, Callable[..., Any]] = {
            "node": lambda: cluster.url(1),
            "dead": lambda: f"http://127.0.0.1:{free_ports(1)[0]}",
            "token": cluster.token,
            "proxy": lambda: proxy.url,
            "lose": lambda marker, hang=False: proxy.lose(marker.encode(), hang),
            "lost": lambda: proxy.lost,
            "cut": proxy.cut,
            "end_proxy": proxy.__exit__,
            "connections": lambda: proxy.connections,
            "pause": pause,
            "terminate": process.terminate,
            **extra_commands,
        }
        limit = threading.Timer(180, process.kill)
        limit.start()
        stack.callback(limit.cancel)
        try:
            for line in process.stdout:
                name, *arguments = json.loads(line)
                if name == "passed":
                    assert process.wait() == 0
                    return
                process.stdin.write(json.dumps(commands[name](*arguments)).encode() + b"\n")
                process.stdin.flush()
            pytest.fail(f"{scenario} ended with {process.wait()}")
        finally:
            process.kill()


@pytest.mark.parametrize(
    "scenario",
    [
        *["values", "calls", "names", "addresses", "locks", "jobs", "chat", "longHistory"],
        *["lostResponses", "lostChat", "cancelling", "busyProcess", "lostLeases"],
        *["endDuringRenewal", "termination", "closing", "lostJobLease", "sharedOutage", "streams"],
        *["messageChanges", "privateRooms", "sharedSocket", "bulks"],
        *["lostEdit", "unusualData", "fullSocket"],
        *["moderation", "roomChanges", "liveInbox", "oneHost"],
    ],
)
def test_scenario(program: Path, cluster: Cluster, scenario: str) -> None:
    run_scenario(program, scenario, cluster)


def test_the_recipe_for_one_host_is_the_tested_one() -> None:
    readme = (ROOT / "clients/swift/README.md").read_text()
    [recipe] = re.findall(r"```swift\n(do \{.*?)```", readme, re.DOTALL)
    assert (
        textwrap.indent(recipe, "    ") in (ROOT / "clients/tests/swift/Recipes.swift").read_text()
    )


def test_overlapping_loads_share_one_outcome(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    run_scenario(
        program,
        "sharedLoads",
        cluster,
        gateway=lambda: gateway.url,
        reads=lambda key: sum(each.method == "GET" for each in gateway.seen(f"/cache/{key}")),
    )


def work_with_lists(program: Path, cluster: Cluster, gateway: Gateway, name: str) -> list[str]:
    """Runs jobs until a list of receipts was sent, and then some more. Returns the log."""
    log: list[str] = []
    run_scenario(
        program,
        "ackLists",
        cluster,
        gateway=lambda: gateway.url,
        queue=lambda: name,
        lists=lambda: len(gateway.seen("/acks")),
        log=log.append,
    )
    return log


def receipts(request: Request) -> list[str]:
    body = json.loads(request.body)
    return list(body.get("receipts") or [body["receipt"]])


def test_a_worker_acknowledges_jobs_in_lists(
    program: Path, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    assert work_with_lists(program, cluster, gateway, name) == []
    assert all(2 <= len(receipts(each)) <= 100 for each in gateway.seen("/acks"))
    sent = [it for each in gateway.seen("/acks") + gateway.seen("/ack") for it in receipts(each)]
    assert len(set(sent)) == cluster.call("GET", f"/queue/{name}/stats")["completed_total"]


def test_a_stale_receipt_in_a_list_concerns_only_its_job(
    program: Path, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    stale: list[str] = []

    def acknowledge_one(request: Request) -> None:
        for each in request.operations:
            if each.path.endswith("/acks"):
                stale.append(receipt := receipts(each)[1])
                cluster.call("POST", f"/queue/{name}/ack", {"receipt": receipt})

    gateway.intercept = acknowledge_one
    log = work_with_lists(program, cluster, gateway, name)
    assert sorted(line.split()[1] for line in log) == sorted(it.split("-")[0] for it in stale)


@pytest.mark.parametrize("status", [403, 404, 405])
def test_a_refused_list_is_replaced_by_single_acknowledgments(
    program: Path, cluster: Cluster, gateway: Gateway, name: str, status: int
) -> None:
    refusals: list[float] = []

    def refuse_lists(request: Request) -> bytes | None:
        if b"/acks" not in request.body.replace(b"\\/", b"/"):
            return None
        refusals.append(time.monotonic())
        responses = []
        for each in json.loads(request.body)["operations"]:
            code, body = (
                (status, {"title": "Refused"})
                if each["path"].endswith("/acks")
                else cluster.request(each["method"], each["path"], each.get("body"))
            )
            responses.append({"status": code, "body": body})
        return page(200, json.dumps({"responses": responses}), "application/json")

    gateway.intercept = refuse_lists
    assert work_with_lists(program, cluster, gateway, name) == []
    refused = {receipt for each in gateway.seen("/acks") for receipt in receipts(each)}
    assert refused <= {receipts(each)[0] for each in gateway.seen("/ack")}
    # Only the bulks that left before the first refusal arrived can have a list.
    assert len(refused) <= 32 or refusals[-1] - refusals[0] >= 60


def test_a_lost_response_to_a_list_is_no_failure(
    program: Path, cluster: Cluster, gateway: Gateway, name: str
) -> None:
    losses = [page(502)]

    def apply_only_lists(request: Request) -> bytes | None:
        lists = [each for each in request.operations if each.path.endswith("/acks")]
        if not lists or not losses:
            return None
        for each in lists:
            cluster.call("POST", each.path, json.loads(each.body))
        return losses.pop()

    gateway.intercept = apply_only_lists
    assert (work_with_lists(program, cluster, gateway, name), losses) == ([], [])


def test_a_handler_waits_for_room_if_the_field_says_so(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    refusals: dict[str, dict[str, object]] = {
        "/cache/s-new": {"limit": "unheard_of", "no_room": True},
        "/cache/s-final": {"limit": "state", "no_room": False},
    }

    def refuse_once(request: Request) -> bytes | None:
        fields = refusals.pop(request.path, None)
        return page(507, json.dumps({"title": "No", **fields}), PROBLEM) if fields else None

    gateway.intercept = refuse_once
    run_scenario(program, "roomByField", cluster, gateway=lambda: gateway.url)
    assert not refusals


@pytest.mark.parametrize(
    "fields",
    [
        {"token_expired_at": "2999-01-01T00:00:00.000+00:00"},
        {"token_valid_from": "2001-01-01T00:00:00.000+00:00"},
    ],
    ids=["expired", "not yet valid"],
)
def test_a_wrong_clock_is_recognized_by_the_fields(
    program: Path, cluster: Cluster, fields: dict[str, str]
) -> None:
    """The first request and the first WebSocket are refused, at whichever node they arrive."""
    refusal = {"title": "No", "detail": "Nein.", **fields}
    data = {"error_code": "UNAUTHENTICATED", "error": refusal["detail"], **fields}
    event = json.dumps({"type": "authenticate_error", "data": data}).encode()
    length = bytes([len(event)]) if len(event) < 126 else bytes([126]) + len(event).to_bytes(2)
    responses, frames = [page(401, json.dumps(refusal), PROBLEM)], [b"\x81" + length + event]
    with Gateway(cluster.url(1)) as one, Gateway(cluster.url(1)) as two:
        for gateway in (one, two):
            gateway.intercept = lambda _: responses.pop() if responses else None
            gateway.rewrite = lambda it: frames.pop() if frames and b'"authenticated"' in it else it
        run_scenario(program, "clockByField", cluster, gateways=lambda: f"{one.url},{two.url}")
    assert (responses, frames) == ([], [])


def test_a_websocket_with_a_wrong_accept_header_is_not_used(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    def handshakes() -> int:
        return sum("upgrade" in request.headers for request in gateway.requests)

    def alter_first(data: bytes) -> bytes:
        return data.replace(b"-Accept: ", b"-Accept: x") if handshakes() == 1 else data

    gateway.rewrite = alter_first
    run_scenario(program, "wrongHandshake", cluster, gateway=lambda: gateway.url)
    assert handshakes() > 1


def test_a_file_is_uploaded_in_pieces(program: Path, cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "cat.png"
    file.write_bytes(os.urandom(5_000_000))
    run_scenario(program, "images", cluster, file=lambda: str(file))


def test_a_batch_that_takes_a_lock_goes_alone(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    run_scenario(program, "sharedBatches", cluster, gateway=lambda: gateway.url)
    shared = b"".join(request.body for request in gateway.requests if request.path == "/bulk")
    assert b"increment" in shared and b"/lock" not in shared


def test_an_undecodable_job_does_not_hold_up_others(program: Path, cluster: Cluster) -> None:
    with Gateway(cluster.url(1)) as gateway:
        gateway.rewrite = lambda data: data.replace(b'{"bad":1}', b"not JSON!")
        run_scenario(program, "undecodableJobs", cluster, gateway=lambda: gateway.url)


def test_calls_are_sent_singly_if_a_proxy_blocks_bulks(program: Path, cluster: Cluster) -> None:
    with Gateway(cluster.url(1)) as gateway:
        gateway.intercept = lambda request: page(404) if request.path == "/bulk" else None
        run_scenario(program, "withoutBulks", cluster, gateway=lambda: gateway.url)
    assert any(request.path == "/bulk" for request in gateway.requests)


def test_a_job_that_was_overtaken_is_reported(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    gateway.intercept = overtake_first_job
    run_scenario(program, "overtakenJob", cluster, gateway=lambda: gateway.url)


def test_an_inbox_survives_a_failed_load_and_an_outdated_page(
    program: Path, cluster: Cluster, gateway: Gateway
) -> None:
    released, seen = threading.Event(), list[bytes]()

    def hold_page(data: bytes) -> bytes:
        seen.append(data)
        if data.startswith(b"HTTP/") and b"sort_key" in data:
            released.wait(60)
        return data

    def forbid() -> None:
        gateway.intercept = lambda request: problem(403, "No") if "inbox" in request.path else None
        gateway.cut()

    gateway.rewrite = hold_page
    run_scenario(
        program,
        "inboxLoads",
        cluster,
        gateway=lambda: gateway.url,
        has_seen=lambda text: text.encode() in b"".join(seen),
        release=released.set,
        forbid=forbid,
    )


def test_an_inbox_is_right_after_its_node_dies(program: Path, own_cluster: Cluster) -> None:
    def kill(url: str) -> None:
        own_cluster.kill(own_cluster.urls.index(url) + 1)

    run_scenario(program, "inboxFailover", own_cluster, kill=kill)


def test_holders_workers_and_listeners_leave_a_paused_node(
    program: Path, own_cluster: Cluster
) -> None:
    run_scenario(program, "pausedNode", own_cluster)


def test_workers_and_listeners_survive_an_outage(program: Path, own_cluster: Cluster) -> None:
    def kill() -> None:
        for node in NODES:
            own_cluster.kill(node)

    run_scenario(
        program, "restart", own_cluster, kill=kill, start=lambda: own_cluster.start(*NODES)
    )


def test_an_outdated_list_of_rooms_is_refused(program: Path, own_cluster: Cluster) -> None:
    def kill() -> None:
        own_cluster.kill(2)
        own_cluster.kill(3)

    run_scenario(program, "noLeader", own_cluster, kill=kill, ready=lambda: own_cluster.is_ready(1))


def test_a_gap_in_the_history_is_reported(program: Path, tmp_path: Path) -> None:
    with Cluster(tmp_path, HISTORY_COUNT="5") as cluster:
        run_scenario(program, "gaps", cluster)


def test_tokens_are_sent_and_renewed(program: Path, closed_cluster: Cluster) -> None:
    command = [str(PROGRAMS / "parley"), "access", "key", "web"]
    key = subprocess.check_output(command, env=closed_cluster.settings).strip()

    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    def short_token() -> str:
        claims = {"iss": "web", "sub": "test", "exp": int(time.time()) + 4, "write": ["*"]}
        text = encode(b'{"alg":"HS256"}') + b"." + encode(json.dumps(claims).encode())
        return (text + b"." + encode(hmac.digest(key, text, "sha256"))).decode()

    run_scenario(program, "tokens", closed_cluster, short_token=short_token)


def test_https_trusts_the_named_authority_only(program: Path, tmp_path: Path) -> None:
    certificate, key = str(tmp_path / "node.crt"), str(tmp_path / "node.key")
    options = "-x509 -nodes -newkey ed25519 -subj /CN=node -addext subjectAltName=IP:127.0.0.1"
    command = ["openssl", "req", *options.split(), "-out", certificate, "-keyout", key]
    subprocess.run(command, check=True, capture_output=True)
    with Cluster(tmp_path, TLS_CERT=certificate, TLS_KEY=key) as cluster:
        run_scenario(program, "encrypted", cluster, authority=lambda: certificate)


CONNECT_DURING_EXIT = """
#include <stdio.h>
#include <stdlib.h>
#include "CParleyClient.h"

static const char *url;

static void handshake(void) {
    char cause[PARLEY_CAUSE_SIZE];
    parley_connect(url, NULL, NULL, 30000, 30000, cause);
    puts(cause);
}

int main(int count, char **arguments) {
    url = arguments[count - 1];
    // Exit handlers run in reverse order, so this one follows any that TLS registers.
    atexit(handshake);
    handshake();
}
"""


def test_tls_still_works_while_the_process_exits(cluster: Cluster, tmp_path: Path) -> None:
    """The library's threads may be in a handshake when the application's `main` returns."""
    library, program = ROOT / "clients/swift/Sources/CParleyClient", tmp_path / "program"
    build = ["clang", f"-I{library}/include", "-xc", "-", f"{library}/stream.c", "-lcurl", "-ldl"]
    subprocess.run([*build, "-o", program], input=CONNECT_DURING_EXIT, text=True, check=True)
    # The node does not speak TLS, so both handshakes must get equally far and then fail.
    url = cluster.url(1).replace("http:", "https:")
    before, during = subprocess.check_output([program, url], text=True).splitlines()
    assert during == before


def test_responses_of_proxies_and_failing_nodes(program: Path, cluster: Cluster) -> None:
    def serve(responses: list[str]) -> str:
        """Starts a server, at an IPv6 address, that sends one response on each connection."""
        listener = socket.create_server(("127.0.0.1", 0))

        def run() -> None:
            with listener:
                for response in responses:
                    with listener.accept()[0] as client:
                        client.recv(65_536)
                        client.sendall(
                            response.replace("\n", "\nConnection: close\r\n", 1).encode()
                        )

        threading.Thread(target=run, daemon=True).start()
        return f"[::ffff:127.0.0.1]:{listener.getsockname()[1]}"

    run_scenario(program, "foreignResponses", cluster, serve=serve)
