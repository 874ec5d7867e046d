"""Written by scripts/generators/clients.py from clients/openapi.yaml. Do not edit."""

from typing import NamedTuple

VERSION = "1.3.0"


class Route(NamedTuple):
    method: str
    path: str
    query: list[str]
    headers: list[str]
    takes_key: bool
    is_shareable: bool


# ruff: noqa: E501
# fmt: off
ROUTES: dict[str, Route] = {
    "register.get": Route(
        "GET", "/registers/{key}",
        ["consistency"],
        ["If-None-Match", "If-Match"], False, True),
    "register.set": Route(
        "PUT", "/registers/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True, True),
    "lock.acquire": Route(
        "POST", "/lock/{name}",
        ["lock_type", "ttl", "wait", "timeout", "owner"],
        ["Idempotency-Key"], True, False),
    "lock.renew": Route(
        "PUT", "/lock/{name}",
        ["token", "ttl"],
        ["Lock-Token", "Idempotency-Key"], True, False),
    "lock.release": Route(
        "DELETE", "/lock/{name}",
        ["token"],
        ["Lock-Token", "Idempotency-Key"], True, True),
    "lock.get": Route(
        "GET", "/lock/{name}",
        ["index", "wait", "consistency"],
        [], False, True),
    "lock.list": Route(
        "GET", "/locks",
        ["after", "consistency"],
        [], False, False),
    "queue.send": Route(
        "POST", "/queue/{name}",
        ["delay", "at", "priority", "attempts", "keep", "time_limit", "backoff", "group", "limit", "dedup", "key", "replace"],
        ["Idempotency-Key"], True, True),
    "queue.take": Route(
        "GET", "/queue/{name}",
        ["wait", "visibility", "max", "ack", "provisional"],
        [], False, False),
    "queue.probe": Route(
        "HEAD", "/queue/{name}",
        [],
        [], False, False),
    "queue.purge": Route(
        "DELETE", "/queue/{name}",
        [],
        ["Idempotency-Key"], True, False),
    "queue.receive": Route(
        "POST", "/queue/{name}/receive",
        ["wait", "visibility", "max", "ack", "provisional"],
        ["Idempotency-Key"], True, False),
    "queue.stats": Route(
        "GET", "/queue/{name}/stats",
        ["consistency"],
        [], False, True),
    "queue.dead": Route(
        "GET", "/queue/{name}/dead",
        ["after", "consistency"],
        [], False, False),
    "queue.purgeDead": Route(
        "DELETE", "/queue/{name}/dead",
        [],
        ["Idempotency-Key"], True, False),
    "queue.requeue": Route(
        "POST", "/queue/{name}/dead/requeue",
        [],
        ["Idempotency-Key"], True, False),
    "queue.list": Route(
        "GET", "/queues",
        ["after", "consistency"],
        [], False, False),
    "queue.ack": Route(
        "POST", "/queue/{name}/ack",
        [],
        ["Idempotency-Key"], True, True),
    "queue.ackMany": Route(
        "POST", "/queue/{name}/acks",
        [],
        ["Idempotency-Key"], True, True),
    "queue.nack": Route(
        "POST", "/queue/{name}/nack",
        ["delay", "refund"],
        ["Idempotency-Key"], True, True),
    "queue.extend": Route(
        "POST", "/queue/{name}/extend",
        ["visibility"],
        ["Idempotency-Key"], True, False),
    "queue.ackToken": Route(
        "POST", "/queue/ack/{ack_token}",
        [],
        ["Idempotency-Key"], True, False),
    "queue.jobs": Route(
        "GET", "/queue/{name}/messages",
        ["state", "after", "limit", "consistency"],
        [], False, False),
    "queue.job": Route(
        "GET", "/queue/{name}/messages/{id}",
        ["wait", "consistency"],
        [], False, True),
    "queue.cancel": Route(
        "DELETE", "/queue/{name}/messages/{id}",
        [],
        ["Idempotency-Key"], True, True),
    "queue.retry": Route(
        "POST", "/queue/{name}/messages/{id}/retry",
        [],
        ["Idempotency-Key"], True, True),
    "queue.jobByKey": Route(
        "GET", "/queue/{name}/keys/{key}",
        ["consistency"],
        [], False, True),
    "queue.cancelByKey": Route(
        "DELETE", "/queue/{name}/keys/{key}",
        [],
        ["Idempotency-Key"], True, True),
    "queue.schedule": Route(
        "PUT", "/queue/{name}/schedules/{id}",
        ["start_at", "end_at", "paused", "overlap"],
        ["Idempotency-Key"], True, False),
    "queue.getSchedule": Route(
        "GET", "/queue/{name}/schedules/{id}",
        ["consistency"],
        [], False, False),
    "queue.unschedule": Route(
        "DELETE", "/queue/{name}/schedules/{id}",
        [],
        ["Idempotency-Key"], True, False),
    "queue.schedules": Route(
        "GET", "/queue/{name}/schedules",
        ["after", "consistency"],
        [], False, False),
    "queue.configure": Route(
        "PUT", "/queue/{name}/settings",
        [],
        ["Idempotency-Key"], True, False),
    "queue.settings": Route(
        "GET", "/queue/{name}/settings",
        ["consistency"],
        [], False, False),
    "queue.source": Route(
        "PUT", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], True, False),
    "queue.getSource": Route(
        "GET", "/queue/{name}/sources/{id}",
        ["consistency"],
        [], False, False),
    "queue.deleteSource": Route(
        "DELETE", "/queue/{name}/sources/{id}",
        [],
        ["Idempotency-Key"], True, False),
    "queue.sources": Route(
        "GET", "/queue/{name}/sources",
        ["after", "consistency"],
        [], False, False),
    "cache.get": Route(
        "GET", "/cache/{key}",
        ["consistency"],
        ["If-None-Match", "If-Match"], False, True),
    "cache.set": Route(
        "POST", "/cache/{key}",
        ["ttl"],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True, True),
    "cache.delete": Route(
        "DELETE", "/cache/{key}",
        [],
        ["If-Match", "If-None-Match", "Idempotency-Key"], True, True),
    "cache.invalidate": Route(
        "POST", "/cache/invalidate/{key}",
        [],
        ["Idempotency-Key"], True, False),
    "cache.increment": Route(
        "POST", "/cache/{key}/increment",
        ["by", "ttl"],
        ["Idempotency-Key"], True, True),
    "cache.list": Route(
        "GET", "/cache",
        ["after", "consistency"],
        [], False, False),
    "batch": Route(
        "POST", "/batch",
        [],
        ["Idempotency-Key"], True, True),
    "bulk": Route(
        "POST", "/bulk",
        [],
        [], False, False),
    "image.begin": Route(
        "POST", "/images",
        [],
        ["Upload-Length", "Upload-Metadata", "Upload-Checksum", "Idempotency-Key"], True, False),
    "image.list": Route(
        "GET", "/images",
        ["after", "unfinished", "owner", "room", "consistency"],
        [], False, False),
    "image.progress": Route(
        "HEAD", "/images/{id}",
        [],
        ["If-None-Match", "If-Match"], False, False),
    "image.delete": Route(
        "DELETE", "/images/{id}",
        [],
        ["Idempotency-Key"], True, False),
    "image.get": Route(
        "GET", "/images/{id}",
        [],
        ["Range", "If-Range", "If-None-Match", "If-Match"], False, False),
    "image.append": Route(
        "PATCH", "/images/{id}",
        [],
        ["Upload-Offset", "Upload-Checksum"], False, False),
    "member.list": Route(
        "GET", "/members",
        ["consistency"],
        [], False, False),
    "member.add": Route(
        "PUT", "/members/{node}",
        [],
        ["Idempotency-Key"], True, False),
    "member.remove": Route(
        "DELETE", "/members/{node}",
        ["accept_loss"],
        ["Idempotency-Key"], True, False),
    "member.lead": Route(
        "POST", "/members/{node}/lead",
        [],
        ["Idempotency-Key"], True, False),
    "access.list": Route(
        "GET", "/access/revoked",
        ["consistency"],
        [], False, False),
    "access.revoke": Route(
        "POST", "/access/revoked/{name}",
        ["issued_before"],
        ["Idempotency-Key"], True, False),
    "access.allow": Route(
        "DELETE", "/access/revoked/{name}",
        [],
        ["Idempotency-Key"], True, False),
    "room.create": Route(
        "POST", "/rooms",
        [],
        ["Idempotency-Key"], True, False),
    "room.list": Route(
        "GET", "/rooms",
        ["name", "after", "limit", "username"],
        [], False, False),
    "room.get": Route(
        "GET", "/rooms/{room}",
        ["username"],
        [], False, False),
    "room.update": Route(
        "PATCH", "/rooms/{room}",
        [],
        ["Idempotency-Key"], True, False),
    "room.delete": Route(
        "DELETE", "/rooms/{room}",
        ["username"],
        ["Idempotency-Key"], True, False),
    "room.close": Route(
        "POST", "/rooms/{room}/close",
        ["username"],
        ["Idempotency-Key"], True, False),
    "room.reopen": Route(
        "POST", "/rooms/{room}/reopen",
        ["username"],
        ["Idempotency-Key"], True, False),
    "room.publish": Route(
        "POST", "/rooms/{room}/messages",
        [],
        ["Idempotency-Key"], True, True),
    "room.history": Route(
        "GET", "/rooms/{room}/messages",
        ["before", "after", "limit", "epoch", "username"],
        [], False, False),
    "room.message": Route(
        "GET", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        [], False, True),
    "room.edit": Route(
        "PATCH", "/rooms/{room}/messages/{sequence_number}",
        ["epoch"],
        ["Idempotency-Key"], True, True),
    "room.deleteMessage": Route(
        "DELETE", "/rooms/{room}/messages/{sequence_number}",
        ["username", "epoch"],
        ["Idempotency-Key"], True, True),
    "room.changes": Route(
        "GET", "/rooms/{room}/changes",
        ["revision", "limit", "epoch", "username"],
        [], False, False),
    "room.markRead": Route(
        "PUT", "/rooms/{room}/read",
        ["epoch"],
        ["Idempotency-Key"], True, True),
    "room.members": Route(
        "GET", "/rooms/{room}/members",
        ["after", "limit", "username"],
        [], False, False),
    "room.users": Route(
        "GET", "/rooms/{room}/users",
        ["after", "limit", "username"],
        [], False, False),
    "room.addUser": Route(
        "PUT", "/rooms/{room}/users/{user}",
        ["role", "username"],
        ["Idempotency-Key"], True, True),
    "room.removeUser": Route(
        "DELETE", "/rooms/{room}/users/{user}",
        ["username"],
        ["Idempotency-Key"], True, True),
    "room.signal": Route(
        "POST", "/rooms/{room}/signals",
        [],
        [], False, False),
    "user.signal": Route(
        "POST", "/users/{user}/signals",
        [],
        [], False, False),
    "user.inbox": Route(
        "GET", "/users/{user}/inbox",
        ["prefix", "listed", "after", "limit", "consistency"],
        [], False, False),
    "user.badge": Route(
        "GET", "/users/{user}/badge",
        ["prefix"],
        [], False, True),
    "room.subscribe": Route(
        "PUT", "/rooms/{room}/subscribers/{user}",
        ["username"],
        ["Idempotency-Key"], True, True),
    "room.unsubscribe": Route(
        "DELETE", "/rooms/{room}/subscribers/{user}",
        ["username"],
        ["Idempotency-Key"], True, True),
    "room.subscribers": Route(
        "GET", "/rooms/{room}/subscribers",
        ["readers", "after", "limit", "username"],
        [], False, False),
    "room.restrict": Route(
        "PUT", "/rooms/{room}/restrictions/{user}",
        ["restriction", "duration", "username"],
        ["Idempotency-Key"], True, True),
    "room.unrestrict": Route(
        "DELETE", "/rooms/{room}/restrictions/{user}",
        ["username"],
        ["Idempotency-Key"], True, True),
    "room.restrictions": Route(
        "GET", "/rooms/{room}/restrictions",
        ["after", "limit", "username"],
        [], False, False),
    "node.backup": Route(
        "GET", "/backup",
        [],
        [], False, False),
    "backup.confirm": Route(
        "POST", "/backup/confirm",
        [],
        [], False, False),
    "node.greeting": Route(
        "GET", "/",
        [],
        [], False, False),
    "node.health": Route(
        "GET", "/health",
        [],
        [], False, False),
    "node.ready": Route(
        "GET", "/ready",
        [],
        [], False, False),
    "cluster.get": Route(
        "GET", "/cluster",
        [],
        [], False, False),
    "cluster.create": Route(
        "POST", "/cluster/create",
        [],
        [], False, False),
    "cluster.transfer": Route(
        "POST", "/cluster/transfer",
        ["to"],
        [], False, False),
    "block.list": Route(
        "GET", "/blocks",
        [],
        [], False, False),
    "block.verify": Route(
        "POST", "/blocks/verify",
        [],
        [], False, False),
    "block.give_up": Route(
        "POST", "/blocks/give-up",
        ["block"],
        [], False, False),
    "block.give_up_image": Route(
        "POST", "/blocks/give-up-image",
        ["image"],
        [], False, False),
    "node.metrics": Route(
        "GET", "/metrics",
        [],
        [], False, False),
    "node.openapi": Route(
        "GET", "/openapi.yaml",
        [],
        [], False, False),
    "node.file": Route(
        "GET", "/clients/{file}",
        [],
        [], False, False),
}

#: The status of each error code of WebSocket.
STATUSES: dict[str, int] = {
    "ADMIN_NODE_UNAVAILABLE": 503,
    "ALREADY_ACKNOWLEDGED": 400,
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
    "SESSION_EXPIRED": 504,
    "STATE_FULL": 507,
    "UNAUTHENTICATED": 401,
    "UNAUTHORIZED": 403,
    "UNAVAILABLE": 503,
}
