/// The objects that several responses of queues have in common.
enum QueueSchemas {
    static let name = Schema.string("The name of the queue.")
    static let id = Schema.string("The ID of the job.")
    static let state = Schema.choice(JobState.allCases.map(\.name))
    static let home: Schema.Properties = [
        "queue": name,
        "node": .string("The node that copies the queue to Redis, if one is configured.").nullable,
    ]

    private static let message = Schema.any("The data of the job, as it was sent.")
    private static let deliveries = Schema.integer("The attempts used so far.")
    private static let schedule = Schema.string("The schedule that created the job.")
    private static let scheduledAt = Schema.time("The time at which that schedule was due.")

    static let options: Schema.Properties = [
        "priority": QueueFields.priority.schema, "attempts": QueueFields.attempts.schema,
        "keep": QueueFields.keep.schema, "time_limit": QueueFields.timeLimit.schema.nullable,
        "backoff": QueueFields.backoff.schema.nullable,
        "creator": .string("The caller who last defined it.").nullable,
        "suspended": .boolean("It sends no jobs, because its creator is revoked."),
    ]

    static let delivery: Schema.Properties = [
        "message": message, "id": id,
        "receipt": .string(
            "Identifies this delivery. Absent with `ack=auto`, and for a dead letter."
        ).optional,
        "ack_token": .string("The receipt for `queue.ackToken`.").optional,
        "deliveries": deliveries,
        "provisional": .boolean("Confirm the delivery with `queue.extend` within one second.")
            .optional,
        "attempts": QueueFields.attempts.schema.optional,
        "group": QueueFields.group.schema.optional,
        "key": QueueFields.key.schema.optional, "time_limit": QueueFields.timeLimit.schema.optional,
        "backoff": QueueFields.backoff.schema.optional, "schedule": schedule.optional,
        "scheduled_at": scheduledAt.optional,
    ]
    static let deliveryList = Schema.array(.object(delivery, named: "Delivery"))

    static let job = Schema.object(
        [
            "id": id, "queue": name, "state": state("Only a lookup that waits can see `canceled`."),
            "message": message, "deliveries": deliveries, "attempts": QueueFields.attempts.schema,
            "priority": QueueFields.priority.schema, "group": QueueFields.group.schema.nullable,
            "key": QueueFields.key.schema.optional,
            "at": .time("The time until which the job is delayed.").optional,
            "schedule": schedule.nullable, "scheduled_at": scheduledAt.nullable,
            "age": .number("Seconds since the job was sent."),
            "started_ago": .number("Seconds since its last delivery.").nullable,
            "finished_ago": .number("Seconds since it became done or dead.").nullable,
            "due_in": .number("Seconds until its delay, its lease or its `keep` ends.").nullable,
            "error": .string("The last error that a worker reported.").nullable,
            "progress": .any("The last progress that a worker reported."),
            "result": .any("The result that the worker reported."),
            "result_dropped": .boolean("The result could not be stored.").optional,
            "history": .array(failure, "The last \(Queues.maxHistory) failed deliveries."),
        ], named: "Job")

    private static let failure = Schema.object([
        "delivery": .integer("The number of the delivery, from 1."),
        "ago": .number("Seconds since it failed."),
        "outcome": .choice(["failed", "expired", "timed_out"])(
            "The worker reported a failure, its lease expired, or `time_limit` was reached."),
        "error": .string("The error that the worker reported.").nullable,
        "worker": .string("The worker's host and process.").optional,
        "trace": .string("The stack trace of the error.").optional,
    ])

    static let statistics = Schema.object(
        home + [
            "depth": .integer(
                "The jobs that wait for a worker, or for earlier jobs of their group."),
            "in_flight": .integer("The jobs that workers have now."),
            "delayed": .integer("The jobs that wait for a delay or a backoff to end."),
            "dead_letters": .integer("The jobs that have failed for good."),
            "done": .integer("The acknowledged jobs that are still kept."),
            "waiting_consumers": .integer("The requests that wait for a job."),
            "oldest_age": .number("Seconds since the oldest job was sent."),
            "oldest_ready_age": .number("Seconds for which the oldest ready job has waited."),
            "bytes": .integer("The estimated memory use."),
            "schedules": .integer("The number of schedules."),
            "sources": .integer("The number of sources."),
            "sent_total": .integer("Counts the jobs that were sent."),
            "completed_total": .integer("Counts the jobs that were acknowledged."),
            "failed_total": .integer("Counts the deliveries that failed."),
        ] + QueueEdge.settings, named: "Queue")
}
