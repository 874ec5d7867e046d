"""Written by scripts/clients.py from clients/openapi.yaml. Do not edit."""

from typing import NamedTuple

VERSION = "1.0.0"


class Route(NamedTuple):
    method: str
    path: str
    query: list[str]
    headers: list[str]
    takes_key: bool


# ruff: noqa: E501
# fmt: off
ROUTES: dict[str, Route] = {
    "register.get": Route(
        "GET", "/registers/{key}",
        ["consistency"],
        ["If-None-Match"], False),
    "register.set": Route(
        "PUT", "/registers/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True),
    "lock.acquire": Route(
        "POST", "/lock/{name}",
        ["lock_type", "ttl", "wait", "timeout", "owner"],
        ["Idempotency-Key"], True),
    "lock.renew": Route(
        "PUT", "/lock/{name}",
        ["token", "ttl"],
        ["Lock-Token", "Idempotency-Key"], True),
    "lock.release": Route(
        "DELETE", "/lock/{name}",
        ["token"],
        ["Lock-Token", "Idempotency-Key"], True),
    "lock.get": Route(
        "GET", "/lock/{name}",
        ["index", "wait", "consistency"],
        [], False),
    "lock.list": Route(
        "GET", "/locks",
        ["after", "consistency"],
        [], False),
    "queue.send": Route(
        "POST", "/queue/{name}",
        ["delay", "at", "priority", "dedup", "attempts", "limit", "keep", "time_limit", "backoff", "group", "key", "replace"],
        ["Idempotency-Key"], True),
    "queue.take": Route(
        "GET", "/queue/{name}",
        ["wait", "visibility", "max", "ack", "provisional"],
        [], False),
    "queue.probe": Route(
        "HEAD", "/queue/{name}",
        [],
        [], False),
    "queue.purge": Route(
        "DELETE", "/queue/{name}",
        [],
        ["Idempotency-Key"], True),
    "queue.receive": Route(
        "POST", "/queue/{name}/receive",
        ["wait", "visibility", "max", "ack", "provisional"],
        ["Idempotency-Key"], True),
    "queue.ack": Route(
        "POST", "/queue/{name}/ack",
        [],
        ["Idempotency-Key"], True),
    "queue.nack": Route(
        "POST", "/queue/{name}/nack",
        ["delay", "refund"],
        ["Idempotency-Key"], True),
    "queue.extend": Route(
        "POST", "/queue/{name}/extend",
        ["visibility"],
        ["Idempotency-Key"], True),
    "queue.stats": Route(
        "GET", "/queue/{name}/stats",
        ["consistency"],
        [], False),
    "queue.dead": Route(
        "GET", "/queue/{name}/dead",
        ["after", "consistency"],
        [], False),
    "queue.purgeDead": Route(
        "DELETE", "/queue/{name}/dead",
        [],
        ["Idempotency-Key"], True),
    "queue.requeue": Route(
        "POST", "/queue/{name}/dead/requeue",
        [],
        ["Idempotency-Key"], True),
    "queue.ackToken": Route(
        "POST", "/queue/ack/{ack_token}",
        [],
        ["Idempotency-Key"], True),
    "queue.list": Route(
        "GET", "/queues",
        ["after", "consistency"],
        [], False),
    "queue.jobs": Route(
        "GET", "/queue/{name}/messages",
        ["state", "after", "limit", "consistency"],
        [], False),
    "queue.job": Route(
        "GET", "/queue/{name}/messages/{id}",
        ["wait", "consistency"],
        [], False),
    "queue.cancel": Route(
        "DELETE", "/queue/{name}/messages/{id}",
        [],
        ["Idempotency-Key"], True),
    "queue.retry": Route(
        "POST", "/queue/{name}/messages/{id}/retry",
        [],
        ["Idempotency-Key"], True),
    "queue.jobByKey": Route(
        "GET", "/queue/{name}/keys/{key}",
        ["consistency"],
        [], False),
    "queue.cancelByKey": Route(
        "DELETE", "/queue/{name}/keys/{key}",
        [],
        ["Idempotency-Key"], True),
    "queue.schedule": Route(
        "PUT", "/queue/{name}/schedules/{id}",
        ["start_at", "end_at", "paused", "overlap"],
        ["Idempotency-Key"], True),
    "queue.getSchedule": Route(
        "GET", "/queue/{name}/schedules/{id}",
        ["consistency"],
        [], False),
    "queue.unschedule": Route(
        "DELETE", "/queue/{name}/schedules/{id}",
        [],
        ["Idempotency-Key"], True),
    "queue.schedules": Route(
        "GET", "/queue/{name}/schedules",
        ["after", "consistency"],
        [], False),
    "queue.configure": Route(
        "PUT", "/queue/{name}/settings",
        [],
        ["Idempotency-Key"], True),
    "queue.settings": Route(
        "GET", "/queue/{name}/settings",
        ["consistency"],
        [], False),
    "queue.source": Route(
        "PUT", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], True),
    "queue.getSource": Route(
        "GET", "/queue/{name}/sources/{id}",
        ["consistency"],
        [], False),
    "queue.deleteSource": Route(
        "DELETE", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], True),
    "queue.sources": Route(
        "GET", "/queue/{name}/sources",
        ["after", "consistency"],
        [], False),
    "cache.get": Route(
        "GET", "/cache/{key}",
        ["consistency"],
        ["If-None-Match"], False),
    "cache.set": Route(
        "POST", "/cache/{key}",
        ["ttl"],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True),
    "cache.delete": Route(
        "DELETE", "/cache/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True),
    "cache.invalidate": Route(
        "POST", "/cache/invalidate/{key}",
        [],
        ["Idempotency-Key"], True),
    "cache.increment": Route(
        "POST", "/cache/{key}/increment",
        ["by", "ttl"],
        ["Idempotency-Key"], True),
    "cache.list": Route(
        "GET", "/cache",
        ["after", "consistency"],
        [], False),
    "batch": Route(
        "POST", "/batch",
        [],
        ["Idempotency-Key"], True),
    "bulk": Route(
        "POST", "/bulk",
        [],
        [], False),
    "image.begin": Route(
        "POST", "/images",
        [],
        ["Upload-Length", "Upload-Metadata", "Upload-Checksum"], False),
    "image.list": Route(
        "GET", "/images",
        ["after", "unfinished", "owner", "consistency"],
        [], False),
    "image.progress": Route(
        "HEAD", "/images/{id}",
        [],
        [], False),
    "image.delete": Route(
        "DELETE", "/images/{id}",
        [],
        ["Idempotency-Key"], True),
    "image.get": Route(
        "GET", "/images/{id}",
        [],
        ["Range", "If-None-Match"], False),
    "image.append": Route(
        "PATCH", "/images/{id}",
        [],
        ["Upload-Offset", "Upload-Checksum"], False),
    "member.list": Route(
        "GET", "/members",
        ["consistency"],
        [], False),
    "member.add": Route(
        "PUT", "/members/{node}",
        [],
        ["Idempotency-Key"], True),
    "member.remove": Route(
        "DELETE", "/members/{node}",
        [],
        ["Idempotency-Key"], True),
    "member.lead": Route(
        "POST", "/members/{node}/lead",
        [],
        ["Idempotency-Key"], True),
    "access.list": Route(
        "GET", "/access/revoked",
        ["consistency"],
        [], False),
    "access.revoke": Route(
        "POST", "/access/revoked/{name}",
        ["issued_before"],
        ["Idempotency-Key"], True),
    "access.allow": Route(
        "DELETE", "/access/revoked/{name}",
        [],
        ["Idempotency-Key"], True),
    "room.create": Route(
        "POST", "/rooms",
        [],
        ["Idempotency-Key"], True),
    "room.list": Route(
        "GET", "/rooms",
        ["name", "username", "after", "limit"],
        [], False),
    "room.get": Route(
        "GET", "/rooms/{room}",
        ["username"],
        [], False),
    "room.delete": Route(
        "DELETE", "/rooms/{room}",
        ["username"],
        ["Idempotency-Key"], True),
    "room.close": Route(
        "POST", "/rooms/{room}/close",
        ["username"],
        ["Idempotency-Key"], True),
    "room.reopen": Route(
        "POST", "/rooms/{room}/reopen",
        ["username"],
        ["Idempotency-Key"], True),
    "room.publish": Route(
        "POST", "/rooms/{room}/messages",
        [],
        ["Idempotency-Key"], True),
    "room.history": Route(
        "GET", "/rooms/{room}/messages",
        ["before", "after", "limit", "username", "epoch"],
        [], False),
    "room.message": Route(
        "GET", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        [], False),
    "room.edit": Route(
        "PATCH", "/rooms/{room}/messages/{sequence_number}",
        ["epoch"],
        ["Idempotency-Key"], True),
    "room.deleteMessage": Route(
        "DELETE", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        ["Idempotency-Key"], True),
    "room.changes": Route(
        "GET", "/rooms/{room}/changes",
        ["revision", "limit", "username", "epoch"],
        [], False),
    "room.markRead": Route(
        "PUT", "/rooms/{room}/read",
        ["epoch"],
        ["Idempotency-Key"], True),
    "room.members": Route(
        "GET", "/rooms/{room}/members",
        ["username", "after", "limit"],
        [], False),
    "room.users": Route(
        "GET", "/rooms/{room}/users",
        ["username", "after", "limit"],
        [], False),
    "room.addUser": Route(
        "PUT", "/rooms/{room}/users/{user}",
        ["role", "username"],
        ["Idempotency-Key"], True),
    "room.removeUser": Route(
        "DELETE", "/rooms/{room}/users/{user}",
        ["username"],
        ["Idempotency-Key"], True),
    "room.signal": Route(
        "POST", "/rooms/{room}/signals",
        [],
        [], False),
    "user.signal": Route(
        "POST", "/users/{user}/signals",
        [],
        [], False),
    "user.inbox": Route(
        "GET", "/users/{user}/inbox",
        ["prefix", "after", "limit", "consistency"],
        [], False),
    "node.backup": Route(
        "GET", "/backup",
        [],
        [], False),
    "node.greeting": Route(
        "GET", "/",
        [],
        [], False),
    "node.health": Route(
        "GET", "/health",
        [],
        [], False),
    "node.ready": Route(
        "GET", "/ready",
        [],
        [], False),
    "cluster.get": Route(
        "GET", "/cluster",
        [],
        [], False),
    "cluster.create": Route(
        "POST", "/cluster/create",
        [],
        [], False),
    "cluster.transfer": Route(
        "POST", "/cluster/transfer",
        [],
        [], False),
    "node.metrics": Route(
        "GET", "/metrics",
        [],
        [], False),
    "node.openapi": Route(
        "GET", "/openapi.yaml",
        [],
        [], False),
    "node.file": Route(
        "GET", "/clients/{file}",
        [],
        [], False),
}
