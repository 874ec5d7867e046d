import Protocols

/// The fields that several routes of queues have in common.
enum QueueFields {
    private static let defaults = NewMessage([])

    static let priority = Field(
        "priority", .integer(Queues.priorities), default: defaults.priority,
        "Jobs with a higher priority are delivered first.")
    static let attempts = Field(
        "attempts", .integer(Queues.attempts), default: defaults.attempts,
        "The number of failed deliveries after which a job becomes a dead letter.")
    static let limit = Field(
        "limit", .integer(1...Queues.maxLimit), default: defaults.limit,
        "No job is added while the queue has this many, counting dead letters.")
    static let keep = Field(
        "keep", .seconds(JobOptions.keeps), default: 0,
        "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute."
    )
    static let timeLimit = Field(
        "time_limit", .seconds(JobOptions.timeLimits),
        "Seconds after which a delivery fails, even if its lease is extended.")
    static let backoff = Field(
        "backoff", .seconds(JobOptions.backoffs),
        "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause."
    )
    static let group = Field(
        "group", name, "The jobs of a group are delivered one at a time, in order.")
    static let key = Field(
        "key", name,
        "Names the job until it is done, dead or canceled. Another send with it adds nothing.")
    /// What sends, schedules and sources say about their jobs.
    static let options: [AnyField] = [priority, attempts, keep, timeLimit, backoff]

    static let visibility = Field(
        "visibility", .seconds(Queues.minVisibility...Queues.maxDelay),
        default: Queues.defaultVisibility,
        "The lease: seconds from now during which no other worker gets the job.")
    static let receiptType = FieldType<QueueReceipt>.parsed(
        "the receipt that came with the job", example: "8-9"
    ) { QueueReceipt($0.withoutSurroundingSpace) }
    static let receipt = Field(
        required: "receipt", receiptType, "Identifies one delivery of a job.")

    static let name = FieldType.label.bytes(1...TextRules.maximumName)

    static func attempts(in request: RouteRequest) -> Int {
        request.has(attempts) ? request[attempts] : Queues.unspecifiedAttempts
    }

    static func wait(_ description: String) -> Field<Interval> {
        Field("wait", .seconds(.zero...Queues.maxWait), default: 0, description).alias(
            of: CommonFields.wait)
    }
}

extension JobOptions {
    init(_ request: RouteRequest) {
        self.init()
        keep = request[QueueFields.keep]
        timeLimit = request[QueueFields.timeLimit] ?? .zero
        ownBackoff = request[QueueFields.backoff]
        group = request[QueueFields.group] ?? ""
    }
}
