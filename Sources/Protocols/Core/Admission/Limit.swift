/// A limit for which a node refuses a valid request.
///
/// The error's message and `limit` field, the metrics, `parley doctor` and docs/reference/Limits.md
/// all follow from this file. The raw values are part of the API.
public enum Limit: String, CaseIterable, Sendable {
    case connectionRate = "connection_rate"
    case callerRate = "caller_rate"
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
    case signals
    case uploads
    case uploadSize = "upload_size"
    case imageQuota = "image_quota"

    /// What clients and operators are told about a limit.
    public struct Info: Sendable {
        public let error: RequestError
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

    public var info: Info {
        switch self {
        case .connectionRate: .connectionRate
        case .callerRate: .callerRate
        case .callerConnections: .callerConnections
        case .callerWork: .callerWork
        case .pendingRequests: .pendingRequests
        case .waitingRequests: .waitingRequests
        case .callerRequests: .callerRequests
        case .connectionRequests: .connectionRequests
        case .bulkSize: .bulkSize
        case .state: .state
        case .stateShare: .stateShare
        case .pendingGrowth: .pendingGrowth
        case .disk: .disk
        case .diskHeadroom: .diskHeadroom
        case .jobMemory: .jobMemory
        case .jobDisk: .jobDisk
        case .compaction: .compaction
        case .rewrites: .rewrites
        case .damagedData: .damagedData
        case .rooms: .rooms
        case .roomShare: .roomShare
        case .pendingRooms: .pendingRooms
        case .roomMembers: .roomMembers
        case .watchedRooms: .watchedRooms
        case .listenedUsers: .listenedUsers
        case .signals: .signals
        case .uploads: .uploads
        case .uploadSize: .uploadSize
        case .imageQuota: .imageQuota
        }
    }
}

extension Limit.Info {
    fileprivate static let connectionRate = Self(
        error: .rateLimited, setting: "RATE_LIMIT",
        cause: "The connection's request rate exceeds RATE_LIMIT",
        remedy: "Spread the requests over more connections, or raise RATE_LIMIT.")
    fileprivate static let callerRate = Self(
        error: .rateLimited, setting: "CALLER_RATE_LIMIT",
        cause: "The caller's request rate exceeds CALLER_RATE_LIMIT",
        remedy: "Raise CALLER_RATE_LIMIT. The caller's schedules use up to half of it.")
    fileprivate static let callerConnections = Self(
        error: .rateLimited, setting: "CALLER_CONNECTIONS",
        cause: "The caller has more connections than CALLER_CONNECTIONS allows",
        advice: "close some",
        remedy: "Find the client that leaks connections, or raise CALLER_CONNECTIONS.")
    fileprivate static let callerWork = Self(
        error: .rateLimited, setting: "CALLER_WORK_LIMIT",
        cause: "The caller's requests take more of the node's time than CALLER_WORK_LIMIT allows",
        remedy: "Use smaller pages and bulks, or raise CALLER_WORK_LIMIT.")
    fileprivate static let pendingRequests = Self(
        error: .overloaded, cause: "The node has too many pending requests",
        remedy: "Check that the disks and the other members keep up.")
    fileprivate static let waitingRequests = Self(
        error: .overloaded,
        cause: "The node has too many requests that wait for a lock, a job or a change",
        remedy: "Reduce the number of waiting requests, or spread them over the nodes.")
    fileprivate static let callerRequests = Self(
        error: .overloaded,
        cause: "The caller has used up its share of the node's pending or waiting requests",
        remedy: "Reduce the caller's concurrency, or spread it over the nodes.")
    fileprivate static let connectionRequests = Self(
        error: .overloaded, cause: "The connection has too many unanswered requests of this kind",
        remedy:
            "Let the client wait for the answers to its room lists, watches and federated messages."
    )
    fileprivate static let bulkSize = Self(
        error: .overloaded, cause: "The bulk reads or returns too much to include this operation",
        advice: "send it in another request", remedy: "Use smaller bulks.")
    fileprivate static let state = Self(
        error: .stateFull, setting: "STATE_LIMIT",
        cause: "The cluster's data has reached STATE_LIMIT", advice: "ask the operator",
        remedy: "Delete data, or raise STATE_LIMIT on all nodes.")
    fileprivate static let stateShare = Self(
        error: .stateFull, setting: "STATE_LIMIT",
        cause: "The caller has used up its share of the cluster's storage",
        advice: "delete some of its data",
        remedy: "Delete the caller's data. If the disks have space, raise STATE_LIMIT on all nodes."
    )
    fileprivate static let pendingGrowth = Self(
        error: .overloaded, setting: "STATE_LIMIT",
        cause: "The caller's pending requests may use up its share of the cluster's storage",
        remedy: "The cluster is nearly full. Delete data, or raise STATE_LIMIT on all nodes.")
    fileprivate static let disk = Self(
        error: .stateFull, cause: "The nodes' disks are full",
        advice: "delete data or ask the operator",
        remedy: "Free space on the smallest disk, enlarge it, or delete data or images.")
    fileprivate static let diskHeadroom = Self(
        error: .stateFull, cause: "The nodes' disks have no space for this",
        advice: "delete data or ask the operator",
        remedy: "Free space on the smallest disk, enlarge it, or delete data or images.")
    fileprivate static let jobMemory = Self(
        error: .stateFull, setting: "STATE_LIMIT",
        cause:
            "The cluster is full, and the job's workers have used up their share of the headroom in memory",
        remedy:
            "The workers wait. Delete data, shorten keep and ttl, or raise STATE_LIMIT on all nodes."
    )
    fileprivate static let jobDisk = Self(
        error: .stateFull,
        cause:
            "The cluster is full, and the job's workers have used up their share of the headroom on disk",
        remedy: "The workers wait. Delete data, shorten keep and ttl, or enlarge the smallest disk."
    )
    fileprivate static let compaction = Self(
        error: .overloaded,
        cause: "Writes arrive faster than a node frees the disk space of its log",
        remedy: "Free space on the smallest disk, or enlarge it.")
    fileprivate static let rewrites = Self(
        error: .overloaded, cause: "Too many old messages are being edited or deleted at once",
        remedy: "Use smaller bulks. More free disk space and memory allow more at once.")
    fileprivate static let damagedData = Self(
        error: .unavailable, cause: "This needs stored data that is damaged",
        advice: "ask the operator", remedy: "Start all members, and run parley blocks verify.")
    fileprivate static let rooms = Self(
        error: .roomLimit, setting: "ROOM_LIMIT", cause: "ROOM_LIMIT is reached",
        advice: "ask the operator", remedy: "Delete rooms, or raise ROOM_LIMIT on all nodes.")
    fileprivate static let roomShare = Self(
        error: .roomLimit, setting: "ROOM_LIMIT",
        cause: "The caller has used up its share of ROOM_LIMIT", advice: "delete a room",
        remedy: "Delete the caller's rooms, or raise ROOM_LIMIT on all nodes.")
    fileprivate static let pendingRooms = Self(
        error: .overloaded, setting: "ROOM_LIMIT",
        cause: "The caller's pending requests may use up its share of ROOM_LIMIT",
        remedy: "Delete rooms, or raise ROOM_LIMIT on all nodes.")
    fileprivate static let roomMembers = Self(
        error: .roomFull, setting: "MEMBER_LIMIT",
        cause: "The room has as many members as MEMBER_LIMIT allows",
        advice: "watch it instead, or join after a member has left",
        remedy: "Let readers watch the room instead of joining it, or raise MEMBER_LIMIT.")
    fileprivate static let watchedRooms = Self(
        error: .overloaded, cause: "The connection already follows 1,000 rooms",
        advice: "unwatch one or use another connection",
        remedy: "Spread the rooms over more connections.")
    fileprivate static let listenedUsers = Self(
        error: .overloaded, cause: "The connection already listens as 100 users",
        advice: "use another connection", remedy: "Spread the users over more connections.")
    fileprivate static let signals = Self(
        error: .overloaded, cause: "The node has too many signals to deliver",
        remedy: "Send fewer or smaller signals, especially in large rooms.")
    fileprivate static let uploads = Self(
        error: .overloaded, cause: "The caller has too many uploads in progress",
        remedy: "Reduce the caller's concurrent uploads, or spread them over the nodes.")
    fileprivate static let uploadSize = Self(
        error: .invalidRequest, cause: "The image is larger than the token's max_upload_size",
        advice: "upload a smaller one",
        remedy: "Shrink images before the upload, or raise max_upload_size in the caller's tokens.")
    fileprivate static let imageQuota = Self(
        error: .stateFull, setting: "IMAGE_QUOTA", cause: "The space for images is used up",
        advice: "delete images or ask the operator",
        remedy:
            "Delete images or unfinished uploads. If the disks have space, raise IMAGE_QUOTA on all nodes."
    )
}
