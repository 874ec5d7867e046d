"""Sends requests for cached values and registers without a library."""

import email.message
import json
from collections.abc import Iterable
from typing import Any, NamedTuple
from urllib.parse import quote

import openapi
from test_attachments import send

from cluster import Cluster, until

BYTES = "application/octet-stream"
MIB = 1 << 20


class Reply(NamedTuple):
    status: int
    headers: email.message.Message
    #: Decoded if it is JSON.
    body: Any


class User:
    """A caller at one node. Its requests are repeated after a 503."""

    def __init__(self, cluster: Cluster, node: int = 1, token: str | None = None) -> None:
        self.cluster = cluster
        self.node = node
        self.token = cluster.access if token is None else token

    def request(self, line: str, body: object = None, **headers: str) -> Reply:
        """`line` is the method and the target. A body of bytes is sent as it is."""
        method, target = line.split(" ")
        if isinstance(body, bytes):
            sent, headers = body, {"Content_Type": BYTES} | headers
        else:
            sent = b"" if body is None else json.dumps(body).encode()
        status, fields, content = send(
            self.cluster, self.token, method, target, sent, self.node, **headers
        )
        kind = fields.get("Content-Type", "")
        exchange = openapi.Exchange(method, target, sent, status, kind, content)
        openapi.record(self.cluster.port(self.node), exchange)
        return Reply(status, fields, json.loads(content) if content and "json" in kind else content)

    def __call__(self, line: str, body: object = None, status: int = 200, **headers: str) -> Any:
        """The body of a response that must have this status."""
        reply = self.request(line, body, **headers)
        assert reply.status == status, (line, reply.status, str(reply.body)[:500])
        return reply.body

    def bulk(self, operations: list[object]) -> list[Any]:
        return list(self("POST /bulk", {"operations": operations})["responses"])

    def fill(self, root: str, keys: Iterable[str], value: str = "") -> None:
        """Writes this string to many keys below /cache or /registers."""
        method, member = ("POST", "data") if root == "cache" else ("PUT", "value")
        pending = [operation(f"{method} /{root}/{encoded(key)}", {member: value}) for key in keys]
        count = min(250, MIB // (len(value) + 1000))

        def send_next() -> bool:
            sent, pending[:] = pending[:count], pending[count:]
            for each, response in zip(sent, self.bulk(sent), strict=True):
                assert response["status"] in (200, 503), response
                if response["status"] == 503:
                    pending.append(each)
            return not pending

        until(send_next, "all keys to be written", 300)

    def keys(self, root: str, prefix: str) -> list[str]:
        """The keys on all pages of a list."""
        keys: list[str] = []
        after: str | None = ""
        while after is not None:
            page = self(f"GET /{root}?prefix={encoded(prefix)}&after={encoded(after)}")
            keys += [each["key"] for each in items(page)]
            after = page["next"]
        return keys

    def await_waits(self, count: int) -> None:
        """Returns once the node holds this many waiting requests."""

        def waits() -> int:
            pools = {each["name"]: each["used"] for each in self("GET /metrics")["pools"]}
            return int(pools["waiting_requests"])

        until(lambda: waits() == count, f"{count} waiting requests")


def items(page: Any) -> list[Any]:
    return list(page["values"] if "values" in page else page["registers"])


def encoded(key: str) -> str:
    return quote(key, safe="")


def operation(line: str, body: object = None, **members: object) -> object:
    method, path = line.split(" ")
    return {"method": method, "path": path, **members} | ({} if body is None else {"body": body})
