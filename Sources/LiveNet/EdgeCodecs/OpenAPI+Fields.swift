extension OpenAPI.Schema {
    /// Adds descriptions to the schemas of a route's fields.
    static func described(_ fields: [Field], of route: String) -> [Field] {
        let service = route.prefix { $0 != "." }
        let descriptions = descriptionsByService[String(service)] ?? [:]
        return fields.map { field -> Field in
            guard let text = descriptions[field.name] else { return field }
            let rest = field.schema == "{}" ? "}" : ", \(field.schema.dropFirst())"
            return (field.name, "{description: \"\(text)\"\(rest)")
        }
    }

    /// The texts are not escaped, so they must have no double quotes or backslashes.
    private static let descriptionsByService: [String: [String: String]] = [
        "queue": queueFields, "room": chatFields, "user": chatFields, "lock": lockFields,
    ]

    private static let lockFields: [String: String] = [
        "token": "renews and releases the lock",
        "fence": "higher than that of every earlier grant",
        "expires_in": "seconds until the lease ends",
    ]

    private static let queueFields: [String: String] = [
        "receipt": "identifies one delivery",
        "state": "ready, delayed, active, dead or done; canceled after a wait",
        "deliveries": "the attempts used so far",
        "age": "seconds since the job was sent",
        "started_ago": "seconds since its last delivery",
        "finished_ago": "seconds since it became done or dead",
        "due_in": "seconds until its delay, lease or keep ends",
        "progress": "up to 4 KiB; more gets 413",
        "result": "dropped if it exceeds 64 KiB or is nested too deeply; the ack still succeeds",
        "result_dropped": "the result was not stored",
        "error": "the last error, cut to 2 KiB",
        "trace": "the stack trace; above 8 KiB, its middle is cut",
        "worker": "the worker's host and process, cut to 255 bytes",
        "provisional": "confirm the delivery with extend within one second",
        "final": "true makes the job a dead letter at once",
        "history":
            "the last five failed deliveries; outcome is failed, expired (the lease) or timed_out",
        "schedule": "the schedule that created the job",
        "scheduled_at": "its due time",
        "data": "the message of each job; up to 64 KiB",
        "cron": "minute, hour, day of month, month and day of week",
        "timezone":
            "for cron: a name in the nodes' TZDIR or /usr/share/zoneinfo, or a POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3; UTC if missing",
        "every":
            "instead of cron: seconds, at least 1. Due times are its multiples since 1970, so 3600 means on the hour",
        "missed": "once or skip: what happens to due times during downtime; once if missing",
        "start_at": "the earliest due time: RFC 3339, with Z or an offset",
        "end_at": "the latest due time, in the same format",
        "overlap": "skip: no job while the previous one is unfinished; allow if missing",
        "suspended": "true while the creator is revoked",
        "next_run": "null while the schedule is paused or suspended, and after its end",
        "creator": "the caller who last defined it",
        "runs": "due times that got a job",
        "skipped":
            "due times or events without a job; not the due times during a pause or suspension",
        "key": "names the job until it is done, dead or canceled",
        "at": "the time until which the job is delayed",
        "replaced": "the ID of the waiting job that this one has replaced",
        "rooms": "the prefix of the rooms' names; empty for all rooms",
        "events":
            "some of message, edited, deleted, users, room_created and room_deleted; all if missing. A job has kind, source, room_id, room_name, username, sequence_number and revision. A gap has skipped and room_deleted too; its sequence_number is the first message to read again, and its revision the one before the gap",
        "limit": "events are skipped while the queue has so many messages, counting dead letters",
        "cluster_full": "events are skipped, because the cluster's data is close to STATE_LIMIT",
        "gaps":
            "the rooms that are owed a gap job. Until there are none, further events are skipped",
        "rate": "deliveries per period, to all workers together; null for no limit",
        "per": "the period in seconds. A delivery may wait 1/64 of it longer than necessary",
    ]

    private static let nameRule =
        "1 to 255 bytes, without control characters or surrounding whitespace"

    private static let chatFields: [String: String] = [
        "room_name": nameRule,
        "creator_id": nameRule,
        "username": "the acting user; \(nameRule)",
        "description": "up to 4,096 bytes, or null",
        "users": "the users of a private room; up to 1,000 per request",
        "content": "1 to 5,000 characters, not all whitespace",
        "data": "any JSON value of up to 24 levels and 4 KiB, not counting whitespace",
        "client_message_id": "1 to 255 bytes; a repetition within ten minutes adds no message",
        "sequence_number": "counts a room's messages from 1, without gaps",
        "epoch": "present only after a restore, which may reuse sequence numbers",
        "revision": "counts the room's edits and deletions",
        "messages": "up to about 1 MB",
        "mark_read": "true moves the sender's read position to this message",
        "closed": "present only while the room is closed",
        "role": "reader, poster or editor. A room has that of the acting user, unless it is editor",
        "roles": "for each of these users who is no editor; missing if there is none",
        "remote_copies": "another cluster may have the old text",
        "next": "pass it as after until it is null",
    ]
}
