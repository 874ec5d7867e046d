// Written by scripts/generators/clients.py from clients/openapi.yaml. Do not edit.

export const version = "1.3.0";

/** The cluster version that this library needs. */
export const clusterVersion = 29;

/**
 * @typedef {{
 *   method: string, path: string, query: string[], headers: string[],
 *   retry: "repeat" | "key" | "attempt" | "never", isShareable: boolean
 * }} Route
 * @type {Record<string, Route>}
 */
export const routes = {
  "register.get": {
    method: "GET", path: "/registers/{key}",
    query: ["index", "wait", "consistency"],
    headers: ["If-None-Match", "If-Match"], retry: "repeat", isShareable: true,
  },
  "register.set": {
    method: "PUT", path: "/registers/{key}",
    query: [],
    headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "register.delete": {
    method: "DELETE", path: "/registers/{key}",
    query: [],
    headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "register.list": {
    method: "GET", path: "/registers",
    query: ["prefix", "after", "index", "wait", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "lock.acquire": {
    method: "POST", path: "/lock/{name}",
    query: ["lock_type", "ttl", "wait", "timeout", "owner"],
    headers: ["Idempotency-Key"], retry: "attempt", isShareable: false,
  },
  "lock.renew": {
    method: "PUT", path: "/lock/{name}",
    query: ["token", "ttl", "shorten"],
    headers: ["Lock-Token", "Idempotency-Key"], retry: "key", isShareable: false,
  },
  "lock.release": {
    method: "DELETE", path: "/lock/{name}",
    query: ["token"],
    headers: ["Lock-Token", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "lock.get": {
    method: "GET", path: "/lock/{name}",
    query: ["index", "wait", "consistency"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "lock.list": {
    method: "GET", path: "/locks",
    query: ["after", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.send": {
    method: "POST", path: "/queue/{name}",
    query: ["delay", "at", "priority", "attempts", "keep", "time_limit", "backoff", "group", "limit", "dedup", "key", "replace"],
    headers: ["traceparent", "tracestate", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.take": {
    method: "GET", path: "/queue/{name}",
    query: ["wait", "visibility", "max", "ack", "provisional"],
    headers: [], retry: "attempt", isShareable: false,
  },
  "queue.probe": {
    method: "HEAD", path: "/queue/{name}",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.purge": {
    method: "DELETE", path: "/queue/{name}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.receive": {
    method: "POST", path: "/queue/{name}/receive",
    query: ["wait", "visibility", "max", "ack", "provisional"],
    headers: ["Idempotency-Key"], retry: "attempt", isShareable: false,
  },
  "queue.stats": {
    method: "GET", path: "/queue/{name}/stats",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "queue.dead": {
    method: "GET", path: "/queue/{name}/dead",
    query: ["after", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.purgeDead": {
    method: "DELETE", path: "/queue/{name}/dead",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.requeue": {
    method: "POST", path: "/queue/{name}/dead/requeue",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.list": {
    method: "GET", path: "/queues",
    query: ["after", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.ack": {
    method: "POST", path: "/queue/{name}/ack",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.ackMany": {
    method: "POST", path: "/queue/{name}/acks",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.nack": {
    method: "POST", path: "/queue/{name}/nack",
    query: ["delay", "refund"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.extend": {
    method: "POST", path: "/queue/{name}/extend",
    query: ["visibility", "shorten"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.ackToken": {
    method: "POST", path: "/queue/ack/{ack_token}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.jobs": {
    method: "GET", path: "/queue/{name}/messages",
    query: ["state", "after", "limit", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.job": {
    method: "GET", path: "/queue/{name}/messages/{id}",
    query: ["wait", "consistency"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "queue.cancel": {
    method: "DELETE", path: "/queue/{name}/messages/{id}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.retry": {
    method: "POST", path: "/queue/{name}/messages/{id}/retry",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.jobByKey": {
    method: "GET", path: "/queue/{name}/keys/{key}",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "queue.cancelByKey": {
    method: "DELETE", path: "/queue/{name}/keys/{key}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "queue.schedule": {
    method: "PUT", path: "/queue/{name}/schedules/{id}",
    query: ["start_at", "end_at", "paused", "overlap"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.getSchedule": {
    method: "GET", path: "/queue/{name}/schedules/{id}",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.unschedule": {
    method: "DELETE", path: "/queue/{name}/schedules/{id}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.schedules": {
    method: "GET", path: "/queue/{name}/schedules",
    query: ["after", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.configure": {
    method: "PUT", path: "/queue/{name}/settings",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.settings": {
    method: "GET", path: "/queue/{name}/settings",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.source": {
    method: "PUT", path: "/queue/{name}/sources/{id}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.getSource": {
    method: "GET", path: "/queue/{name}/sources/{id}",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "queue.deleteSource": {
    method: "DELETE", path: "/queue/{name}/sources/{id}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "queue.sources": {
    method: "GET", path: "/queue/{name}/sources",
    query: ["after", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "cache.get": {
    method: "GET", path: "/cache/{key}",
    query: ["load", "index", "wait", "consistency"],
    headers: ["If-None-Match", "If-Match"], retry: "repeat", isShareable: true,
  },
  "cache.set": {
    method: "POST", path: "/cache/{key}",
    query: ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
    headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "cache.set_bytes": {
    method: "PUT", path: "/cache/{key}",
    query: ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
    headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: "key", isShareable: false,
  },
  "cache.touch": {
    method: "PATCH", path: "/cache/{key}",
    query: ["ttl"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "cache.delete": {
    method: "DELETE", path: "/cache/{key}",
    query: [],
    headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "cache.invalidate": {
    method: "POST", path: "/cache/invalidate/{key}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "cache.increment": {
    method: "POST", path: "/cache/{key}/increment",
    query: ["by", "ttl", "if_exists"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "cache.get_many": {
    method: "POST", path: "/cache",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "cache.list": {
    method: "GET", path: "/cache",
    query: ["prefix", "after", "index", "wait", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "cache.delete_prefix": {
    method: "DELETE", path: "/cache",
    query: ["prefix"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "batch": {
    method: "POST", path: "/batch",
    query: [],
    headers: ["traceparent", "tracestate", "Idempotency-Key"], retry: "key", isShareable: true,
  },
  "bulk": {
    method: "POST", path: "/bulk",
    query: [],
    headers: ["traceparent", "tracestate"], retry: "never", isShareable: false,
  },
  "image.begin": {
    method: "POST", path: "/images",
    query: [],
    headers: ["Upload-Length", "Upload-Metadata", "Upload-Checksum", "Idempotency-Key"], retry: "key", isShareable: false,
  },
  "image.list": {
    method: "GET", path: "/images",
    query: ["after", "unfinished", "owner", "room", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "image.progress": {
    method: "HEAD", path: "/images/{id}",
    query: [],
    headers: ["If-None-Match", "If-Match"], retry: "repeat", isShareable: false,
  },
  "image.delete": {
    method: "DELETE", path: "/images/{id}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "image.get": {
    method: "GET", path: "/images/{id}",
    query: [],
    headers: ["Range", "If-Range", "If-None-Match", "If-Match"], retry: "repeat", isShareable: false,
  },
  "image.append": {
    method: "PATCH", path: "/images/{id}",
    query: [],
    headers: ["Upload-Offset", "Upload-Checksum"], retry: "never", isShareable: false,
  },
  "member.list": {
    method: "GET", path: "/members",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "member.add": {
    method: "PUT", path: "/members/{node}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "member.remove": {
    method: "DELETE", path: "/members/{node}",
    query: ["accept_loss"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "member.lead": {
    method: "POST", path: "/members/{node}/lead",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "access.list": {
    method: "GET", path: "/access/revoked",
    query: ["consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "access.revoke": {
    method: "POST", path: "/access/revoked/{name}",
    query: ["issued_before"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "access.allow": {
    method: "DELETE", path: "/access/revoked/{name}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.create": {
    method: "POST", path: "/rooms",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.list": {
    method: "GET", path: "/rooms",
    query: ["name", "after", "limit", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.get": {
    method: "GET", path: "/rooms/{room}",
    query: ["username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.update": {
    method: "PATCH", path: "/rooms/{room}",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.delete": {
    method: "DELETE", path: "/rooms/{room}",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.close": {
    method: "POST", path: "/rooms/{room}/close",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.reopen": {
    method: "POST", path: "/rooms/{room}/reopen",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: false,
  },
  "room.publish": {
    method: "POST", path: "/rooms/{room}/messages",
    query: [],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.history": {
    method: "GET", path: "/rooms/{room}/messages",
    query: ["before", "after", "limit", "epoch", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.message": {
    method: "GET", path: "/rooms/{room}/messages/{sequence_number}",
    query: ["username", "epoch"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "room.edit": {
    method: "PATCH", path: "/rooms/{room}/messages/{sequence_number}",
    query: ["epoch"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.deleteMessage": {
    method: "DELETE", path: "/rooms/{room}/messages/{sequence_number}",
    query: ["username", "epoch"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.changes": {
    method: "GET", path: "/rooms/{room}/changes",
    query: ["revision", "limit", "epoch", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.markRead": {
    method: "PUT", path: "/rooms/{room}/read",
    query: ["epoch"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.members": {
    method: "GET", path: "/rooms/{room}/members",
    query: ["after", "limit", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.users": {
    method: "GET", path: "/rooms/{room}/users",
    query: ["after", "limit", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.addUser": {
    method: "PUT", path: "/rooms/{room}/users/{user}",
    query: ["role", "username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.removeUser": {
    method: "DELETE", path: "/rooms/{room}/users/{user}",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.signal": {
    method: "POST", path: "/rooms/{room}/signals",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "user.signal": {
    method: "POST", path: "/users/{user}/signals",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "user.inbox": {
    method: "GET", path: "/users/{user}/inbox",
    query: ["prefix", "listed", "after", "limit", "consistency"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "user.badge": {
    method: "GET", path: "/users/{user}/badge",
    query: ["prefix"],
    headers: [], retry: "repeat", isShareable: true,
  },
  "room.subscribe": {
    method: "PUT", path: "/rooms/{room}/subscribers/{user}",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.unsubscribe": {
    method: "DELETE", path: "/rooms/{room}/subscribers/{user}",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.subscribers": {
    method: "GET", path: "/rooms/{room}/subscribers",
    query: ["readers", "after", "limit", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "room.restrict": {
    method: "PUT", path: "/rooms/{room}/restrictions/{user}",
    query: ["restriction", "duration", "username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.unrestrict": {
    method: "DELETE", path: "/rooms/{room}/restrictions/{user}",
    query: ["username"],
    headers: ["Idempotency-Key"], retry: "key", isShareable: true,
  },
  "room.restrictions": {
    method: "GET", path: "/rooms/{room}/restrictions",
    query: ["after", "limit", "username"],
    headers: [], retry: "repeat", isShareable: false,
  },
  "node.backup": {
    method: "GET", path: "/backup",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "backup.confirm": {
    method: "POST", path: "/backup/confirm",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "node.greeting": {
    method: "GET", path: "/",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "node.health": {
    method: "GET", path: "/health",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "node.ready": {
    method: "GET", path: "/ready",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "cluster.get": {
    method: "GET", path: "/cluster",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "cluster.create": {
    method: "POST", path: "/cluster/create",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "block.list": {
    method: "GET", path: "/blocks",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "block.verify": {
    method: "POST", path: "/blocks/verify",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "block.give_up": {
    method: "POST", path: "/blocks/give-up",
    query: ["block"],
    headers: [], retry: "never", isShareable: false,
  },
  "block.give_up_image": {
    method: "POST", path: "/blocks/give-up-image",
    query: ["image"],
    headers: [], retry: "never", isShareable: false,
  },
  "block.adopt_directory": {
    method: "POST", path: "/blocks/adopt-directory",
    query: [],
    headers: [], retry: "never", isShareable: false,
  },
  "node.metrics": {
    method: "GET", path: "/metrics",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "node.openapi": {
    method: "GET", path: "/openapi.yaml",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
  "node.file": {
    method: "GET", path: "/clients/{file}",
    query: [],
    headers: [], retry: "repeat", isShareable: false,
  },
};

/** @type {Record<string, number>} The status of each error code of WebSocket. */
export const statuses = {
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
};
