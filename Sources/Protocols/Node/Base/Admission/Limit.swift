// Names services: it lists all limits, also those that only a service or its agent checks.

/// A limit for which a node refuses a valid request.
///
/// The error's message and `limit` field, the metrics, `parley doctor` and docs/reference/Limits.md
/// all follow from this file. The raw values are part of the API.
public enum Limit: String, CaseIterable, Sendable {
    case connectionRate = "connection_rate"
    case callerRate = "caller_rate"
    case userRate = "user_rate"
    case callerConnections = "caller_connections"
    case callerWork = "caller_work"
    case pendingRequests = "pending_requests"
    case waitingRequests = "waiting_requests"
    case callerRequests = "caller_requests"
    case connectionRequests = "connection_requests"
    case bulkSize = "bulk_size"
    case state
    case stateShare = "state_share"
    case pendingGrowth = "pending_growth"
    case eviction
    case disk
    case diskHeadroom = "disk_headroom"
    case jobMemory = "job_memory"
    case jobDisk = "job_disk"
    case compaction
    case rewrites
    case damagedData = "damaged_data"
    case rooms
    case roomShare = "room_share"
    case pendingRooms = "pending_rooms"
    case roomMembers = "room_members"
    case watchedRooms = "watched_rooms"
    case listenedUsers = "listened_users"
    case subscriptions
    case signals
    case uploads
    case uploadSize = "upload_size"
    case imageQuota = "image_quota"
    case queueLength = "queue_length"
    case jobWaits = "job_waits"
    case jobLoading = "job_loading"
    case schedules
    case scheduleRate = "schedule_rate"
    case callerScheduleRate = "caller_schedule_rate"
    case sources
    case idempotencyKeys = "idempotency_keys"
    case revocations
    case backups
    case lastCopy = "last_copy"

    /// What clients and operators are told about a limit.
    public struct Info: Sendable {
        public let error: RequestError
        /// If set, an HTTP response has this title and no error code, and `error` gives only its
        /// status. The libraries retry a 429 only if its title is `RATE_LIMITED`.
        public var title: String?
        public var setting: String?
        public let cause: String
        /// What the client has to do; nil if waiting helps.
        public var advice: String?
        /// What an operator or a developer can do about it.
        public let remedy: String
    }

    /// One sentence for the client.
    public var message: String {
        "\(info.cause); nothing was done, \(info.advice ?? "try again in a second")"
    }

    /// True if freeing memory or disk space lifts the limit, so a worker can wait for that.
    public var isLackOfRoom: Bool {
        switch self {
        case .state, .stateShare, .pendingGrowth, .disk, .diskHeadroom, .jobMemory, .jobDisk,
            .compaction:
            true
        default: false
        }
    }

    public var info: Info {
        guard let info = infos[self] else { preconditionFailure("\(self) is not described") }
        return info
    }
}

private let infos: [Limit: Limit.Info] = [
    .connectionRate: .init(
        error: .rateLimited, setting: "RATE_LIMIT",
        cause: "The connection's request rate exceeds RATE_LIMIT",
        remedy: "Spread the requests over more connections, or raise RATE_LIMIT."),
    .callerRate: .init(
        error: .rateLimited, setting: "CALLER_RATE_LIMIT",
        cause: "The caller's request rate exceeds CALLER_RATE_LIMIT",
        remedy: "Raise CALLER_RATE_LIMIT. The caller's schedules use up to half of it."),
    .userRate: .init(
        error: .rateLimited, setting: "USER_RATE_LIMIT",
        cause: "The rate of writes for this user exceeds USER_RATE_LIMIT",
        remedy: "Let the backend pass the refusal on to its user, or raise USER_RATE_LIMIT."),
    .callerConnections: .init(
        error: .rateLimited, setting: "CALLER_CONNECTIONS",
        cause: "The caller has more connections than CALLER_CONNECTIONS allows",
        advice: "close some",
        remedy: "Find the client that leaks connections, or raise CALLER_CONNECTIONS."),
    .callerWork: .init(
        error: .rateLimited, setting: "CALLER_WORK_LIMIT",
        cause: "The caller's requests take more of the node's time than CALLER_WORK_LIMIT allows",
        remedy: "Use smaller pages and bulks, or raise CALLER_WORK_LIMIT."),
    .pendingRequests: .init(
        error: .overloaded, cause: "The node has too many pending requests",
        remedy: "Check that the disks and the other members keep up."),
    .waitingRequests: .init(
        error: .overloaded,
        cause: "The node has too many requests that wait for a lock, a job or a change",
        remedy: "Reduce the number of waiting requests, or spread them over the nodes."),
    .callerRequests: .init(
        error: .overloaded,
        cause: "The caller has used up its share of the node's pending or waiting requests",
        remedy: "Reduce the caller's concurrency, or spread it over the nodes."),
    .connectionRequests: .init(
        error: .overloaded, cause: "The connection has too many unanswered requests of this kind",
        remedy:
            "Let the client wait for the answers to its room lists, watches and federated messages."
    ),
    .bulkSize: .init(
        error: .overloaded, cause: "The bulk reads or returns too much to include this operation",
        advice: "send it in another request", remedy: "Use smaller bulks."),
    .state: .init(
        error: .stateFull, setting: "STATE_LIMIT",
        cause: "The cluster's data has reached STATE_LIMIT", advice: "ask the operator",
        remedy: "Delete data, or raise STATE_LIMIT on all nodes."),
    .stateShare: .init(
        error: .stateFull, setting: "STATE_LIMIT",
        cause: "The caller has used up its share of the cluster's storage",
        advice: "delete some of its data",
        remedy: "Delete the caller's data. If the disks have space, raise STATE_LIMIT on all nodes."
    ),
    .pendingGrowth: .init(
        error: .overloaded, setting: "STATE_LIMIT",
        cause: "The caller's pending requests may use up its share of the cluster's storage",
        remedy: "The cluster is nearly full. Delete data, or raise STATE_LIMIT on all nodes."),
    .eviction: .init(
        error: .overloaded, setting: "STATE_LIMIT",
        cause: "Evictable values are written faster than the nodes make room for them",
        remedy: "Write fewer of them at once, raise STATE_LIMIT, or enlarge the smallest disk."),
    .disk: .init(
        error: .stateFull, cause: "The nodes' disks are full",
        advice: "delete data or ask the operator",
        remedy: "Free space on the smallest disk, enlarge it, or delete data or images."),
    .diskHeadroom: .init(
        error: .stateFull, cause: "The nodes' disks have no space for this",
        advice: "delete data or ask the operator",
        remedy: "Free space on the smallest disk, enlarge it, or delete data or images."),
    .jobMemory: .init(
        error: .stateFull, setting: "STATE_LIMIT",
        cause:
            "The cluster is full, and the job's workers have used up their share of the headroom in memory",
        remedy:
            "The workers wait, and log what holds the room. Delete data, shorten keep and ttl, or raise STATE_LIMIT on all nodes."
    ),
    .jobDisk: .init(
        error: .stateFull,
        cause:
            "The cluster is full, and the job's workers have used up their share of the headroom on disk",
        remedy:
            "The workers wait, and log what holds the room. Delete data, shorten keep and ttl, or enlarge the smallest disk."
    ),
    .compaction: .init(
        error: .overloaded,
        cause: "Writes arrive faster than a node frees the disk space of its log",
        remedy: "Free space on the smallest disk, or enlarge it."),
    .rewrites: .init(
        error: .overloaded, cause: "Too many old messages are being edited or deleted at once",
        remedy: "Use smaller bulks. More free disk space and memory allow more at once."),
    .damagedData: .init(
        error: .unavailable, cause: "This needs stored data that is damaged",
        advice: "ask the operator", remedy: "Start all members, and run parley blocks verify."),
    .lastCopy: .init(
        error: .majorityAtRisk, title: "Data at risk",
        cause: "The member is down, and may have the only good copy of some data",
        advice: "start it, or accept the loss",
        remedy: "Start the member. If it is lost for good, remove it with --accept-loss."),
    .rooms: .init(
        error: .roomLimit, setting: "ROOM_LIMIT", cause: "ROOM_LIMIT is reached",
        advice: "ask the operator", remedy: "Delete rooms, or raise ROOM_LIMIT on all nodes."),
    .roomShare: .init(
        error: .roomLimit, setting: "ROOM_LIMIT",
        cause: "The caller has used up its share of ROOM_LIMIT", advice: "delete a room",
        remedy: "Delete the caller's rooms, or raise ROOM_LIMIT on all nodes."),
    .pendingRooms: .init(
        error: .overloaded, setting: "ROOM_LIMIT",
        cause: "The caller's pending requests may use up its share of ROOM_LIMIT",
        remedy: "Delete rooms, or raise ROOM_LIMIT on all nodes."),
    .roomMembers: .init(
        error: .roomFull, setting: "MEMBER_LIMIT",
        cause: "The room has as many members as MEMBER_LIMIT allows",
        advice: "watch it instead, or join after a member has left",
        remedy: "Let readers watch the room instead of joining it, or raise MEMBER_LIMIT."),
    .watchedRooms: .init(
        error: .overloaded,
        cause: "The connection already follows \(ChatRequest.maxWatchedRooms) rooms",
        advice: "unwatch one or use another connection",
        remedy: "Spread the rooms over more connections."),
    .listenedUsers: .init(
        error: .overloaded,
        cause: "The connection already listens as \(ChatRequest.maxListenedUsers) users",
        advice: "use another connection", remedy: "Spread the users over more connections."),
    .subscriptions: .init(
        error: .roomLimit, cause: "The user's inbox already has 5,000 rooms",
        advice: "unsubscribe from one",
        remedy: "End the subscriptions that the user no longer needs."),
    .signals: .init(
        error: .overloaded, cause: "The node has too many signals to deliver",
        remedy: "Send fewer or smaller signals, especially in large rooms."),
    .uploads: .init(
        error: .overloaded, cause: "The caller has too many uploads in progress",
        remedy: "Reduce the caller's concurrent uploads, or spread them over the nodes."),
    .uploadSize: .init(
        error: .invalidRequest, cause: "The image is larger than the token's max_upload_size",
        advice: "upload a smaller one",
        remedy: "Shrink images before the upload, or raise max_upload_size in the caller's tokens."),
    .imageQuota: .init(
        error: .stateFull, setting: "IMAGE_QUOTA", cause: "The space for images is used up",
        advice: "delete images or ask the operator",
        remedy:
            "Delete images or unfinished uploads. If the disks have space, raise IMAGE_QUOTA on all nodes."
    ),
    .queueLength: .init(
        error: .rateLimited, title: "Queue is full",
        cause: "The queue has as many jobs as the request's limit allows, counting dead letters",
        advice: "let workers catch up or raise that limit",
        remedy: "Start workers, retry or purge the dead letters, or send with a higher limit."),
    .jobWaits: .init(
        error: .rateLimited, title: "Too many waits",
        cause: "100 requests already wait for this job",
        remedy: "Let fewer clients wait for the same job."),
    .jobLoading: .init(
        error: .overloaded, title: "Jobs not loaded",
        cause: "Other receives have taken the jobs that the node had read from disk",
        remedy: "Send receives with ack=auto as separate requests, which the node retries."),
    .schedules: .init(
        error: .rateLimited, title: "Too many schedules",
        cause: "The caller has used up its share of the cluster's 10,000 schedules",
        advice: "delete one", remedy: "Delete schedules, or use delayed jobs instead."),
    .scheduleRate: .init(
        error: .rateLimited, title: "Too many schedules",
        cause: "The caller has used up its share of the cluster's 2,000 scheduled runs a second",
        advice: "delete schedules or lengthen their intervals",
        remedy: "Reduce the runs. Each schedule counts as at least one a minute."),
    .callerScheduleRate: .init(
        error: .rateLimited, title: "Too many schedules", setting: "CALLER_RATE_LIMIT",
        cause: "The caller's schedules would use more than half of CALLER_RATE_LIMIT",
        advice: "delete schedules or lengthen their intervals",
        remedy: "Raise CALLER_RATE_LIMIT. Each schedule counts as at least one run a minute."),
    .sources: .init(
        error: .rateLimited, title: "Too many sources",
        cause:
            "More than 16 sources would match one room, or the caller has used up its share of the cluster's 10,000",
        advice: "delete one", remedy: "Delete sources, or narrow their prefixes."),
    .idempotencyKeys: .init(
        error: .rateLimited, title: "Too many keys",
        cause:
            "The caller has used up its share of the 100,000 idempotency keys that are kept for ten minutes",
        advice: "use keys of the form parley-slot/NAME/NUMBER",
        remedy: "Let clients use slots, whose keys replace each other."),
    .revocations: .init(
        error: .stateFull, title: "Too many revocations",
        cause: "The cluster has 100,000 revocations", advice: "lift old ones",
        remedy: "Lift old revocations, or revoke a whole issuer and sign with another."),
    .backups: .init(
        error: .overloaded, title: "Too many backups",
        cause: "Two earlier backups are still being downloaded from this node",
        remedy: "Let them finish, or use another node."),
]
