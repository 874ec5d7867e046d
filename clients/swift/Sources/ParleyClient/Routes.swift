// swift-format-ignore-file
// Written by scripts/generators/clients.py from clients/openapi.yaml. Do not edit.

struct Route: Sendable {
    /// `x-retry` of the OpenAPI description.
    enum Retry: Sendable {
        case unchanged
        case key
        case attempt
        case never
    }

    let method: String
    let path: String
    let query: [String]
    let headers: [String]
    let retry: Retry
    let isShareable: Bool

    static let version = "1.3.0"

    /// The cluster version that this library needs.
    static let clusterVersion = 29

    static let all: [String: Route] = [
        "register.get": Route(
            method: "GET", path: "/registers/{key}",
            query: ["index", "wait", "consistency"],
            headers: ["If-None-Match", "If-Match"], retry: .unchanged, isShareable: true),
        "register.set": Route(
            method: "PUT", path: "/registers/{key}",
            query: [],
            headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: .key, isShareable: true),
        "register.delete": Route(
            method: "DELETE", path: "/registers/{key}",
            query: [],
            headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: .key, isShareable: true),
        "register.list": Route(
            method: "GET", path: "/registers",
            query: ["prefix", "after", "index", "wait", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "lock.acquire": Route(
            method: "POST", path: "/lock/{name}",
            query: ["lock_type", "ttl", "wait", "timeout", "owner"],
            headers: ["Idempotency-Key"], retry: .attempt, isShareable: false),
        "lock.renew": Route(
            method: "PUT", path: "/lock/{name}",
            query: ["token", "ttl", "shorten"],
            headers: ["Lock-Token", "Idempotency-Key"], retry: .key, isShareable: false),
        "lock.release": Route(
            method: "DELETE", path: "/lock/{name}",
            query: ["token"],
            headers: ["Lock-Token", "Idempotency-Key"], retry: .key, isShareable: true),
        "lock.get": Route(
            method: "GET", path: "/lock/{name}",
            query: ["index", "wait", "consistency"],
            headers: [], retry: .unchanged, isShareable: true),
        "lock.list": Route(
            method: "GET", path: "/locks",
            query: ["after", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.send": Route(
            method: "POST", path: "/queue/{name}",
            query: ["delay", "at", "priority", "attempts", "keep", "time_limit", "backoff", "group", "limit", "dedup", "key", "replace"],
            headers: ["traceparent", "tracestate", "Idempotency-Key"], retry: .key, isShareable: true),
        "queue.take": Route(
            method: "GET", path: "/queue/{name}",
            query: ["wait", "visibility", "max", "ack", "provisional"],
            headers: [], retry: .attempt, isShareable: false),
        "queue.probe": Route(
            method: "HEAD", path: "/queue/{name}",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.purge": Route(
            method: "DELETE", path: "/queue/{name}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.receive": Route(
            method: "POST", path: "/queue/{name}/receive",
            query: ["wait", "visibility", "max", "ack", "provisional"],
            headers: ["Idempotency-Key"], retry: .attempt, isShareable: false),
        "queue.stats": Route(
            method: "GET", path: "/queue/{name}/stats",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: true),
        "queue.dead": Route(
            method: "GET", path: "/queue/{name}/dead",
            query: ["after", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.purgeDead": Route(
            method: "DELETE", path: "/queue/{name}/dead",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.requeue": Route(
            method: "POST", path: "/queue/{name}/dead/requeue",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.list": Route(
            method: "GET", path: "/queues",
            query: ["after", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.ack": Route(
            method: "POST", path: "/queue/{name}/ack",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.ackMany": Route(
            method: "POST", path: "/queue/{name}/acks",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.nack": Route(
            method: "POST", path: "/queue/{name}/nack",
            query: ["delay", "refund"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.extend": Route(
            method: "POST", path: "/queue/{name}/extend",
            query: ["visibility", "shorten"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.ackToken": Route(
            method: "POST", path: "/queue/ack/{ack_token}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.jobs": Route(
            method: "GET", path: "/queue/{name}/messages",
            query: ["state", "after", "limit", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.job": Route(
            method: "GET", path: "/queue/{name}/messages/{id}",
            query: ["wait", "consistency"],
            headers: [], retry: .unchanged, isShareable: true),
        "queue.cancel": Route(
            method: "DELETE", path: "/queue/{name}/messages/{id}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.retry": Route(
            method: "POST", path: "/queue/{name}/messages/{id}/retry",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.jobByKey": Route(
            method: "GET", path: "/queue/{name}/keys/{key}",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: true),
        "queue.cancelByKey": Route(
            method: "DELETE", path: "/queue/{name}/keys/{key}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "queue.schedule": Route(
            method: "PUT", path: "/queue/{name}/schedules/{id}",
            query: ["start_at", "end_at", "paused", "overlap"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.getSchedule": Route(
            method: "GET", path: "/queue/{name}/schedules/{id}",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.unschedule": Route(
            method: "DELETE", path: "/queue/{name}/schedules/{id}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.schedules": Route(
            method: "GET", path: "/queue/{name}/schedules",
            query: ["after", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.configure": Route(
            method: "PUT", path: "/queue/{name}/settings",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.settings": Route(
            method: "GET", path: "/queue/{name}/settings",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.source": Route(
            method: "PUT", path: "/queue/{name}/sources/{id}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.getSource": Route(
            method: "GET", path: "/queue/{name}/sources/{id}",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "queue.deleteSource": Route(
            method: "DELETE", path: "/queue/{name}/sources/{id}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "queue.sources": Route(
            method: "GET", path: "/queue/{name}/sources",
            query: ["after", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "cache.get": Route(
            method: "GET", path: "/cache/{key}",
            query: ["load", "index", "wait", "consistency"],
            headers: ["If-None-Match", "If-Match"], retry: .unchanged, isShareable: true),
        "cache.set": Route(
            method: "POST", path: "/cache/{key}",
            query: ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
            headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: .key, isShareable: true),
        "cache.set_bytes": Route(
            method: "PUT", path: "/cache/{key}",
            query: ["ttl", "keep_ttl", "evictable", "if_exists", "miss_version"],
            headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: .key, isShareable: false),
        "cache.touch": Route(
            method: "PATCH", path: "/cache/{key}",
            query: ["ttl"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "cache.delete": Route(
            method: "DELETE", path: "/cache/{key}",
            query: [],
            headers: ["If-Match", "If-None-Match", "Idempotency-Key"], retry: .key, isShareable: true),
        "cache.invalidate": Route(
            method: "POST", path: "/cache/invalidate/{key}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "cache.increment": Route(
            method: "POST", path: "/cache/{key}/increment",
            query: ["by", "ttl", "if_exists"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "cache.get_many": Route(
            method: "POST", path: "/cache",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "cache.list": Route(
            method: "GET", path: "/cache",
            query: ["prefix", "after", "index", "wait", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "cache.delete_prefix": Route(
            method: "DELETE", path: "/cache",
            query: ["prefix"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "batch": Route(
            method: "POST", path: "/batch",
            query: [],
            headers: ["traceparent", "tracestate", "Idempotency-Key"], retry: .key, isShareable: true),
        "bulk": Route(
            method: "POST", path: "/bulk",
            query: [],
            headers: ["traceparent", "tracestate"], retry: .never, isShareable: false),
        "image.begin": Route(
            method: "POST", path: "/images",
            query: [],
            headers: ["Upload-Length", "Upload-Metadata", "Upload-Checksum", "Idempotency-Key"], retry: .key, isShareable: false),
        "image.list": Route(
            method: "GET", path: "/images",
            query: ["after", "unfinished", "owner", "room", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "image.progress": Route(
            method: "HEAD", path: "/images/{id}",
            query: [],
            headers: ["If-None-Match", "If-Match"], retry: .unchanged, isShareable: false),
        "image.delete": Route(
            method: "DELETE", path: "/images/{id}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "image.get": Route(
            method: "GET", path: "/images/{id}",
            query: [],
            headers: ["Range", "If-Range", "If-None-Match", "If-Match"], retry: .unchanged, isShareable: false),
        "image.append": Route(
            method: "PATCH", path: "/images/{id}",
            query: [],
            headers: ["Upload-Offset", "Upload-Checksum"], retry: .never, isShareable: false),
        "member.list": Route(
            method: "GET", path: "/members",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "member.add": Route(
            method: "PUT", path: "/members/{node}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "member.remove": Route(
            method: "DELETE", path: "/members/{node}",
            query: ["accept_loss"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "member.lead": Route(
            method: "POST", path: "/members/{node}/lead",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "access.list": Route(
            method: "GET", path: "/access/revoked",
            query: ["consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "access.revoke": Route(
            method: "POST", path: "/access/revoked/{name}",
            query: ["issued_before"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "access.allow": Route(
            method: "DELETE", path: "/access/revoked/{name}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.create": Route(
            method: "POST", path: "/rooms",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.list": Route(
            method: "GET", path: "/rooms",
            query: ["name", "after", "limit", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.get": Route(
            method: "GET", path: "/rooms/{room}",
            query: ["username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.update": Route(
            method: "PATCH", path: "/rooms/{room}",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.delete": Route(
            method: "DELETE", path: "/rooms/{room}",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.close": Route(
            method: "POST", path: "/rooms/{room}/close",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.reopen": Route(
            method: "POST", path: "/rooms/{room}/reopen",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: false),
        "room.publish": Route(
            method: "POST", path: "/rooms/{room}/messages",
            query: [],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.history": Route(
            method: "GET", path: "/rooms/{room}/messages",
            query: ["before", "after", "limit", "epoch", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.message": Route(
            method: "GET", path: "/rooms/{room}/messages/{sequence_number}",
            query: ["username", "epoch"],
            headers: [], retry: .unchanged, isShareable: true),
        "room.edit": Route(
            method: "PATCH", path: "/rooms/{room}/messages/{sequence_number}",
            query: ["epoch"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.deleteMessage": Route(
            method: "DELETE", path: "/rooms/{room}/messages/{sequence_number}",
            query: ["username", "epoch"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.changes": Route(
            method: "GET", path: "/rooms/{room}/changes",
            query: ["revision", "limit", "epoch", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.markRead": Route(
            method: "PUT", path: "/rooms/{room}/read",
            query: ["epoch"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.members": Route(
            method: "GET", path: "/rooms/{room}/members",
            query: ["after", "limit", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.users": Route(
            method: "GET", path: "/rooms/{room}/users",
            query: ["after", "limit", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.addUser": Route(
            method: "PUT", path: "/rooms/{room}/users/{user}",
            query: ["role", "username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.removeUser": Route(
            method: "DELETE", path: "/rooms/{room}/users/{user}",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.signal": Route(
            method: "POST", path: "/rooms/{room}/signals",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "user.signal": Route(
            method: "POST", path: "/users/{user}/signals",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "user.inbox": Route(
            method: "GET", path: "/users/{user}/inbox",
            query: ["prefix", "listed", "after", "limit", "consistency"],
            headers: [], retry: .unchanged, isShareable: false),
        "user.badge": Route(
            method: "GET", path: "/users/{user}/badge",
            query: ["prefix"],
            headers: [], retry: .unchanged, isShareable: true),
        "room.subscribe": Route(
            method: "PUT", path: "/rooms/{room}/subscribers/{user}",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.unsubscribe": Route(
            method: "DELETE", path: "/rooms/{room}/subscribers/{user}",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.subscribers": Route(
            method: "GET", path: "/rooms/{room}/subscribers",
            query: ["readers", "after", "limit", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "room.restrict": Route(
            method: "PUT", path: "/rooms/{room}/restrictions/{user}",
            query: ["restriction", "duration", "username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.unrestrict": Route(
            method: "DELETE", path: "/rooms/{room}/restrictions/{user}",
            query: ["username"],
            headers: ["Idempotency-Key"], retry: .key, isShareable: true),
        "room.restrictions": Route(
            method: "GET", path: "/rooms/{room}/restrictions",
            query: ["after", "limit", "username"],
            headers: [], retry: .unchanged, isShareable: false),
        "node.backup": Route(
            method: "GET", path: "/backup",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "backup.confirm": Route(
            method: "POST", path: "/backup/confirm",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "node.greeting": Route(
            method: "GET", path: "/",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "node.health": Route(
            method: "GET", path: "/health",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "node.ready": Route(
            method: "GET", path: "/ready",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "cluster.get": Route(
            method: "GET", path: "/cluster",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "cluster.create": Route(
            method: "POST", path: "/cluster/create",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "block.list": Route(
            method: "GET", path: "/blocks",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "block.verify": Route(
            method: "POST", path: "/blocks/verify",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "block.give_up": Route(
            method: "POST", path: "/blocks/give-up",
            query: ["block"],
            headers: [], retry: .never, isShareable: false),
        "block.give_up_image": Route(
            method: "POST", path: "/blocks/give-up-image",
            query: ["image"],
            headers: [], retry: .never, isShareable: false),
        "block.adopt_directory": Route(
            method: "POST", path: "/blocks/adopt-directory",
            query: [],
            headers: [], retry: .never, isShareable: false),
        "node.metrics": Route(
            method: "GET", path: "/metrics",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "node.openapi": Route(
            method: "GET", path: "/openapi.yaml",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
        "node.file": Route(
            method: "GET", path: "/clients/{file}",
            query: [],
            headers: [], retry: .unchanged, isShareable: false),
    ]
}

/// The status of each error code of WebSocket.
let errorStatuses: [String: Int] = [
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
]
