"""Written by scripts/generators/clients.py from clients/openapi.yaml. Do not edit."""

from typing import Literal, NamedTuple

VERSION = "1.3.0"

#: The cluster version that this library needs.
CLUSTER_VERSION = 29


class Route(NamedTuple):
    method: str
    path: str
    query: list[str]
    headers: list[str]
    #: `x-retry` of the OpenAPI description.
    retry: Literal["repeat", "key", "attempt", "never"]
    is_shareable: bool


# ruff: noqa: E501
# fmt: off
ROUTES: dict[str, Route] = {
    "register.get": Route(
        "GET", "/registers/{key}",
        ["index", "wait", "consistency"],
        ["If-None-Match", "If-Match"], "repeat", True),
    "register.set": Route(
        "PUT", "/registers/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], "key", True),
    "register.delete": Route(
        "DELETE", "/registers/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], "key", True),
    "register.list": Route(
        "GET", "/registers",
        ["prefix", "after", "index", "wait", "consistency"],
        [], "repeat", False),
    "lock.acquire": Route(
        "POST", "/lock/{name}",
        ["lock_type", "ttl", "wait", "timeout", "owner"],
        ["Idempotency-Key"], "attempt", False),
    "lock.renew": Route(
        "PUT", "/lock/{name}",
        ["token", "ttl", "shorten"],
        ["Lock-Token", "Idempotency-Key"], "key", False),
    "lock.release": Route(
        "DELETE", "/lock/{name}",
        ["token"],
        ["Lock-Token", "Idempotency-Key"], "key", True),
    "lock.get": Route(
        "GET", "/lock/{name}",
        ["index", "wait", "consistency"],
        [], "repeat", True),
    "lock.list": Route(
        "GET", "/locks",
        ["after", "consistency"],
        [], "repeat", False),
    "queue.send": Route(
        "POST", "/queue/{name}",
        ["delay", "at", "priority", "attempts", "keep", "time_limit", "backoff", "group", "limit", "dedup", "key", "replace"],
        ["traceparent", "tracestate", "Idempotency-Key"], "key", True),
    "queue.take": Route(
        "GET", "/queue/{name}",
        ["wait", "visibility", "max", "ack", "provisional"],
        [], "attempt", False),
    "queue.probe": Route(
        "HEAD", "/queue/{name}",
        [],
        [], "repeat", False),
    "queue.purge": Route(
        "DELETE", "/queue/{name}",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.receive": Route(
        "POST", "/queue/{name}/receive",
        ["wait", "visibility", "max", "ack", "provisional"],
        ["Idempotency-Key"], "attempt", False),
    "queue.stats": Route(
        "GET", "/queue/{name}/stats",
        ["consistency"],
        [], "repeat", True),
    "queue.dead": Route(
        "GET", "/queue/{name}/dead",
        ["after", "consistency"],
        [], "repeat", False),
    "queue.purgeDead": Route(
        "DELETE", "/queue/{name}/dead",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.requeue": Route(
        "POST", "/queue/{name}/dead/requeue",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.list": Route(
        "GET", "/queues",
        ["after", "consistency"],
        [], "repeat", False),
    "queue.ack": Route(
        "POST", "/queue/{name}/ack",
        [],
        ["Idempotency-Key"], "key", True),
    "queue.ackMany": Route(
        "POST", "/queue/{name}/acks",
        [],
        ["Idempotency-Key"], "key", True),
    "queue.nack": Route(
        "POST", "/queue/{name}/nack",
        ["delay", "refund"],
        ["Idempotency-Key"], "key", True),
    "queue.extend": Route(
        "POST", "/queue/{name}/extend",
        ["visibility", "shorten"],
        ["Idempotency-Key"], "key", False),
    "queue.ackToken": Route(
        "POST", "/queue/ack/{ack_token}",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.jobs": Route(
        "GET", "/queue/{name}/messages",
        ["state", "after", "limit", "consistency"],
        [], "repeat", False),
    "queue.job": Route(
        "GET", "/queue/{name}/messages/{id}",
        ["wait", "consistency"],
        [], "repeat", True),
    "queue.cancel": Route(
        "DELETE", "/queue/{name}/messages/{id}",
        [],
        ["Idempotency-Key"], "key", True),
    "queue.retry": Route(
        "POST", "/queue/{name}/messages/{id}/retry",
        [],
        ["Idempotency-Key"], "key", True),
    "queue.jobByKey": Route(
        "GET", "/queue/{name}/keys/{key}",
        ["consistency"],
        [], "repeat", True),
    "queue.cancelByKey": Route(
        "DELETE", "/queue/{name}/keys/{key}",
        [],
        ["Idempotency-Key"], "key", True),
    "queue.schedule": Route(
        "PUT", "/queue/{name}/schedules/{id}",
        ["start_at", "end_at", "paused", "overlap"],
        ["Idempotency-Key"], "key", False),
    "queue.getSchedule": Route(
        "GET", "/queue/{name}/schedules/{id}",
        ["consistency"],
        [], "repeat", False),
    "queue.unschedule": Route(
        "DELETE", "/queue/{name}/schedules/{id}",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.schedules": Route(
        "GET", "/queue/{name}/schedules",
        ["after", "consistency"],
        [], "repeat", False),
    "queue.configure": Route(
        "PUT", "/queue/{name}/settings",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.settings": Route(
        "GET", "/queue/{name}/settings",
        ["consistency"],
        [], "repeat", False),
    "queue.source": Route(
        "PUT", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.getSource": Route(
        "GET", "/queue/{name}/sources/{id}",
        ["consistency"],
        [], "repeat", False),
    "queue.deleteSource": Route(
        "DELETE", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], "key", False),
    "queue.sources": Route(
        "GET", "/queue/{name}/sources",
        ["after", "consistency"],
        [], "repeat", False),
    "cache.get": Route(
        "GET", "/cache/{key}",
        ["load", "index", "wait", "consistency"],
        ["If-None-Match", "If-Match"], "repeat", True),
    "cache.set": Route(
        "POST", "/cache/{key}",
        ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
        ["If-Match", "If-None-Match", "Idempotency-Key"], "key", True),
    "cache.set_bytes": Route(
        "PUT", "/cache/{key}",
        ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
        ["If-Match", "If-None-Match", "Idempotency-Key"], "key", False),
    "cache.touch": Route(
        "PATCH", "/cache/{key}",
        ["ttl"],
        ["Idempotency-Key"], "key", True),
    "cache.delete": Route(
        "DELETE", "/cache/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], "key", True),
    "cache.invalidate": Route(
        "POST", "/cache/invalidate/{key}",
        [],
        ["Idempotency-Key"], "key", False),
    "cache.increment": Route(
        "POST", "/cache/{key}/increment",
        ["by", "ttl", "if_exists"],
        ["Idempotency-Key"], "key", True),
    "cache.get_many": Route(
        "POST", "/cache",
        [],
        [], "repeat", False),
    "cache.list": Route(
        "GET", "/cache",
        ["prefix", "after", "index", "wait", "consistency"],
        [], "repeat", False),
    "cache.delete_prefix": Route(
        "DELETE", "/cache",
        ["prefix"],
        ["Idempotency-Key"], "key", False),
    "batch": Route(
        "POST", "/batch",
        [],
        ["traceparent", "tracestate", "Idempotency-Key"], "key", True),
    "bulk": Route(
        "POST", "/bulk",
        [],
        ["traceparent", "tracestate"], "never", False),
    "image.begin": Route(
        "POST", "/images",
        [],
        ["Upload-Length", "Upload-Metadata", "Upload-Checksum", "Idempotency-Key"], "key", False),
    "image.list": Route(
        "GET", "/images",
        ["after", "unfinished", "owner", "room", "consistency"],
        [], "repeat", False),
    "image.progress": Route(
        "HEAD", "/images/{id}",
        [],
        ["If-None-Match", "If-Match"], "repeat", False),
    "image.delete": Route(
        "DELETE", "/images/{id}",
        [],
        ["Idempotency-Key"], "key", False),
    "image.get": Route(
        "GET", "/images/{id}",
        [],
        ["Range", "If-Range", "If-None-Match", "If-Match"], "repeat", False),
    "image.append": Route(
        "PATCH", "/images/{id}",
        [],
        ["Upload-Offset", "Upload-Checksum"], "never", False),
    "member.list": Route(
        "GET", "/members",
        ["consistency"],
        [], "repeat", False),
    "member.add": Route(
        "PUT", "/members/{node}",
        [],
        ["Idempotency-Key"], "key", False),
    "member.remove": Route(
        "DELETE", "/members/{node}",
        ["accept_loss"],
        ["Idempotency-Key"], "key", False),
    "member.lead": Route(
        "POST", "/members/{node}/lead",
        [],
        ["Idempotency-Key"], "key", False),
    "access.list": Route(
        "GET", "/access/revoked",
        ["consistency"],
        [], "repeat", False),
    "access.revoke": Route(
        "POST", "/access/revoked/{name}",
        ["issued_before"],
        ["Idempotency-Key"], "key", False),
    "access.allow": Route(
        "DELETE", "/access/revoked/{name}",
        [],
        ["Idempotency-Key"], "key", False),
    "room.create": Route(
        "POST", "/rooms",
        [],
        ["Idempotency-Key"], "key", False),
    "room.list": Route(
        "GET", "/rooms",
        ["name", "after", "limit", "username"],
        [], "repeat", False),
    "room.get": Route(
        "GET", "/rooms/{room}",
        ["username"],
        [], "repeat", False),
    "room.update": Route(
        "PATCH", "/rooms/{room}",
        [],
        ["Idempotency-Key"], "key", False),
    "room.delete": Route(
        "DELETE", "/rooms/{room}",
        ["username"],
        ["Idempotency-Key"], "key", False),
    "room.close": Route(
        "POST", "/rooms/{room}/close",
        ["username"],
        ["Idempotency-Key"], "key", False),
    "room.reopen": Route(
        "POST", "/rooms/{room}/reopen",
        ["username"],
        ["Idempotency-Key"], "key", False),
    "room.publish": Route(
        "POST", "/rooms/{room}/messages",
        [],
        ["Idempotency-Key"], "key", True),
    "room.history": Route(
        "GET", "/rooms/{room}/messages",
        ["before", "after", "limit", "epoch", "username"],
        [], "repeat", False),
    "room.message": Route(
        "GET", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        [], "repeat", True),
    "room.edit": Route(
        "PATCH", "/rooms/{room}/messages/{sequence_number}",
        ["epoch"],
        ["Idempotency-Key"], "key", True),
    "room.deleteMessage": Route(
        "DELETE", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        ["Idempotency-Key"], "key", True),
    "room.changes": Route(
        "GET", "/rooms/{room}/changes",
        ["revision", "limit", "epoch", "username"],
        [], "repeat", False),
    "room.markRead": Route(
        "PUT", "/rooms/{room}/read",
        ["epoch"],
        ["Idempotency-Key"], "key", True),
    "room.members": Route(
        "GET", "/rooms/{room}/members",
        ["after", "limit", "username"],
        [], "repeat", False),
    "room.users": Route(
        "GET", "/rooms/{room}/users",
        ["after", "limit", "username"],
        [], "repeat", False),
    "room.addUser": Route(
        "PUT", "/rooms/{room}/users/{user}",
        ["role", "username"],
        ["Idempotency-Key"], "key", True),
    "room.removeUser": Route(
        "DELETE", "/rooms/{room}/users/{user}",
        ["username"],
        ["Idempotency-Key"], "key", True),
    "room.signal": Route(
        "POST", "/rooms/{room}/signals",
        [],
        [], "never", False),
    "user.signal": Route(
        "POST", "/users/{user}/signals",
        [],
        [], "never", False),
    "user.inbox": Route(
        "GET", "/users/{user}/inbox",
        ["prefix", "listed", "after", "limit", "consistency"],
        [], "repeat", False),
    "user.badge": Route(
        "GET", "/users/{user}/badge",
        ["prefix"],
        [], "repeat", True),
    "room.subscribe": Route(
        "PUT", "/rooms/{room}/subscribers/{user}",
        ["username"],
        ["Idempotency-Key"], "key", True),
    "room.unsubscribe": Route(
        "DELETE", "/rooms/{room}/subscribers/{user}",
        ["username"],
        ["Idempotency-Key"], "key", True),
    "room.subscribers": Route(
        "GET", "/rooms/{room}/subscribers",
        ["readers", "after", "limit", "username"],
        [], "repeat", False),
    "room.restrict": Route(
        "PUT", "/rooms/{room}/restrictions/{user}",
        ["restriction", "duration", "username"],
        ["Idempotency-Key"], "key", True),
    "room.unrestrict": Route(
        "DELETE", "/rooms/{room}/restrictions/{user}",
        ["username"],
        ["Idempotency-Key"], "key", True),
    "room.restrictions": Route(
        "GET", "/rooms/{room}/restrictions",
        ["after", "limit", "username"],
        [], "repeat", False),
    "node.backup": Route(
        "GET", "/backup",
        [],
        [], "repeat", False),
    "backup.confirm": Route(
        "POST", "/backup/confirm",
        [],
        [], "never", False),
    "node.greeting": Route(
        "GET", "/",
        [],
        [], "repeat", False),
    "node.health": Route(
        "GET", "/health",
        [],
        [], "repeat", False),
    "node.ready": Route(
        "GET", "/ready",
        [],
        [], "repeat", False),
    "cluster.get": Route(
        "GET", "/cluster",
        [],
        [], "repeat", False),
    "cluster.create": Route(
        "POST", "/cluster/create",
        [],
        [], "never", False),
    "block.list": Route(
        "GET", "/blocks",
        [],
        [], "repeat", False),
    "block.verify": Route(
        "POST", "/blocks/verify",
        [],
        [], "never", False),
    "block.give_up": Route(
        "POST", "/blocks/give-up",
        ["block"],
        [], "never", False),
    "block.give_up_image": Route(
        "POST", "/blocks/give-up-image",
        ["image"],
        [], "never", False),
    "block.adopt_directory": Route(
        "POST", "/blocks/adopt-directory",
        [],
        [], "never", False),
    "node.metrics": Route(
        "GET", "/metrics",
        [],
        [], "repeat", False),
    "node.openapi": Route(
        "GET", "/openapi.yaml",
        [],
        [], "repeat", False),
    "node.file": Route(
        "GET", "/clients/{file}",
        [],
        [], "repeat", False),
}

#: The status of each error code of WebSocket.
STATUSES: dict[str, int] = {
    "ADMIN_NODE_UNAVAILABLE": 503,
    "ALREADY_ACKNOWLEDGED": 409,
    "DELETION_FAILED": 409,
    "INVALID_CONTENT": 400,
    "INVALID_REQUEST": 400,
    "INVALID_STATE": 409,
    "MAJORITY_AT_RISK": 409,
    "MESSAGE_NOT_FOUND": 404,
    "NAME_TAKEN": 409,
    "NOT_MEMBER": 409,
    "OUTCOME_UNKNOWN": 504,
    "OVERLOADED": 503,
    "RATE_LIMITED": 429,
    "ROOM_FULL": 429,
    "ROOM_LIMIT": 429,
    "ROOM_NOT_FOUND": 404,
    "SESSION_EXPIRED": 409,
    "STATE_FULL": 507,
    "UNAUTHENTICATED": 401,
    "UNAUTHORIZED": 403,
    "UNAVAILABLE": 503,
}
