import Foundation

extension Parley {
    /// Subscriptions of queues to rooms: the cluster sends one job for each event.
    public var sources: Sources { Sources(cluster: cluster) }

    /// A source, with the options of its jobs. Durations are in seconds.
    public struct Source: Sendable {
        public let id: String
        public let queue: String
        /// The prefix of the rooms' names.
        public let rooms: String
        public let events: [RoomChange.Event]
        /// The same as `events`.
        public var allEvents: [RoomChange.Event] { events }
        public let priority: Int
        public let attempts: Int
        public let keep: Double?
        public let timeLimit: Double?
        public let backoff: Double?
        public let limit: Int
        public let creator: String?
        /// It skips events because its creator is revoked.
        public let suspended: Bool
        /// It skips events because the cluster is full.
        public let clusterFull: Bool
        public let jobs: Int
        /// How many events got no job of their own.
        public let skipped: Int
        /// How many rooms are owed a gap.
        public let gaps: Int
    }

    /// The event for which a source has sent a job.
    public struct RoomChange: Decodable, Sendable, Equatable {
        /// What has happened. It may gain cases, so end a `switch` over it with `default`.
        public enum Event: String, Decodable, Sendable {
            case message
            case edited
            case deleted
            case users
            case roomCreated = "room_created"
            case roomDeleted = "room_deleted"
            /// A source gets these seven only if it names them.
            case roomUpdated = "room_updated"
            case roomClosed = "room_closed"
            case roomReopened = "room_reopened"
            /// An upload in a room has finished.
            case attachment
            /// An upload without a room has finished. Needs `rooms: ""`.
            case image
            /// A mute or a ban was imposed.
            case restricted
            /// A mute or a ban has ended.
            case unrestricted
            /// Stands for events that got no job. A source cannot select it.
            case gap
        }

        enum CodingKeys: String, CodingKey {
            case source
            case username
            case revision
            case kind
            case changedBy = "changed_by"
            case roomID = "room_id"
            case roomName = "room_name"
            case sequence = "sequence_number"
            case isDeletedInGap = "room_deleted"
            case imageID = "image_id"
            case name
            case length
            case owner
            case restriction
            case at
            case until
            case reason
        }

        public let kind: Event
        /// The ID of the source.
        public let source: String
        /// Both are empty for an `image`, and for a gap that stands for such events.
        public let roomID: String
        public let roomName: String
        /// The author of the message, the user whose entry has changed, or who has changed the
        /// room. Nil for a gap, an `attachment` and an `image`.
        public let username: String?
        /// Who has changed the message or the user's entry, unless that was `username`.
        public let changedBy: String?
        /// The message; for a gap, the first one to read again; otherwise the room's last.
        public let sequence: Int
        public let revision: Int
        /// For `attachment` and `image`: the upload that has finished, without `uploadedAt`.
        public let image: ImageInfo?
        /// For `restricted` and `unrestricted`: what was imposed or has ended. If it has ended by
        /// itself, `changedBy` is nil.
        public let restriction: Restriction?
        /// The time of that change, and the restriction's end and reason.
        public let at: Date?
        public let until: Date?
        public let reason: String?
        private let isDeletedInGap: Bool?

        public init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            kind = try fields.decode(Event.self, forKey: .kind)
            source = try fields.decode(String.self, forKey: .source)
            let mayLackRoom = kind == .image || kind == .gap
            let room = try [CodingKeys.roomID, .roomName].map { key -> String? in
                if mayLackRoom, try fields.decodeNil(forKey: key) { return nil }
                return try fields.decode(String.self, forKey: key)
            }
            roomID = room[0] ?? ""
            roomName = room[1] ?? ""
            username = try fields.decodeIfPresent(String.self, forKey: .username)
            changedBy = try fields.decodeIfPresent(String.self, forKey: .changedBy)
            sequence = try fields.decode(Int.self, forKey: .sequence)
            revision = try fields.decode(Int.self, forKey: .revision)
            isDeletedInGap = try fields.decodeIfPresent(Bool.self, forKey: .isDeletedInGap)
            func text(_ key: CodingKeys) -> String? { try? fields.decode(String.self, forKey: key) }
            restriction = text(.restriction).flatMap(Restriction.init)
            reason = text(.reason)
            at = Date(rfc3339: text(.at))
            until = Date(rfc3339: text(.until))
            image = try fields.decodeIfPresent(String.self, forKey: .imageID).map { id in
                try ImageInfo(
                    finished: id, name: fields.decode(String.self, forKey: .name),
                    length: fields.decode(Int.self, forKey: .length),
                    owner: fields.decodeIfPresent(String.self, forKey: .owner), roomID: room[0])
            }
        }

        /// The same as `kind`.
        public var event: Event { kind }
        /// The room was deleted by this event, or during this gap.
        public var roomDeleted: Bool { kind == .roomDeleted || isDeletedInGap == true }
    }

    /// Reads and writes sources, by queue and ID.
    public struct Sources: Sendable {
        let cluster: Cluster

        /// Creates or replaces a source for the rooms whose names start with `rooms`.
        ///
        /// Replacing it loses no event, so every process may call this at startup. While the queue
        /// holds `limit` jobs, events are skipped, and each affected room gets a gap later.
        @discardableResult
        public func set(
            _ queue: String, _ id: String, rooms: String, events: [RoomChange.Event]? = nil,
            priority: Int? = nil, attempts: Int? = nil, keep: Double? = nil,
            timeLimit: Double? = nil, backoff: Double? = nil, limit: Int? = nil
        ) async throws -> Source {
            let options: [String: (any Encodable)?] = [
                "rooms": rooms, "events": events?.map(\.rawValue), "priority": priority,
                "attempts": attempts, "keep": keep, "time_limit": timeLimit, "backoff": backoff,
                "limit": limit,
            ]
            let fields = try options.compactMapValues { $0 }.mapValues { try JSON.encode($0) }
            var request = try Request("queue.source", queue, ["id": id])
            try request.setBody(JSON.object(ofEncoded: fields))
            let answer = try await cluster.perform(request).checked()
            return try answer.required(Source(answer.json))
        }

        /// Returns nil if there is no such source.
        public func get(_ queue: String, _ id: String) async throws -> Source? {
            let answer = try await cluster.perform(Request("queue.getSource", queue, ["id": id]))
            guard !answer.isUnknown else { return nil }
            let source: Source = try answer.checked().required(Source(answer.json))
            return source
        }

        /// The sources of a queue.
        public func list(_ queue: String) -> Listing<Source> {
            Listing { [cluster] after in
                let request = try Request("queue.sources", queue, ["after": after])
                return try await cluster.perform(request).page("sources", Source.init)
            }
        }

        /// Deletes a source if it exists. The jobs that it has sent stay.
        public func delete(_ queue: String, _ id: String) async throws {
            let request = try Request("queue.deleteSource", queue, ["id": id])
            let answer = try await cluster.perform(request)
            if !answer.isUnknown { try answer.checked() }
        }
    }
}

extension Parley.Job {
    /// Fetches the message of a `change` as it is now, or for a gap, all from its first one on.
    ///
    /// It is empty for other jobs, or if the room or the message no longer exists.
    public func messages() -> Parley.Listing<Parley.Message> {
        // A restore keeps the numbers of the messages that its jobs refer to, so no epoch is needed.
        let chat = Parley.Chat(cluster: receipt.cluster)
        return Parley.Listing { [change] cursor in
            guard let change, !change.roomID.isEmpty else { return ([], nil) }
            switch change.kind {
            case .users, .roomCreated, .roomDeleted, .roomUpdated, .roomClosed, .roomReopened,
                .attachment, .image, .restricted, .unrestricted:
                return ([], nil)
            case .gap: return try await chat.page(ofGap: change, at: cursor)
            case .message, .edited, .deleted:
                let message = try await chat.message(change.roomID, change.sequence)
                return (message.map { [$0] } ?? [], nil)
            }
        }
    }
}

extension Parley.Chat {
    /// The cursor has the last number that was read, and the room's last at the start. Later
    /// messages get jobs of their own, and a busy room must not keep the handler forever.
    fileprivate func page(ofGap gap: Parley.RoomChange, at cursor: String?) async throws
        -> Parley.Listing<Parley.Message>.Page
    {
        let bounds = cursor?.split(separator: " ").compactMap { Int($0) }
        let after = bounds?[0] ?? max(gap.sequence, 1) - 1
        let end = bounds?[1] ?? .max
        do {
            let page = try await history(gap.roomID, after: after, limit: min(end - after, 200))
            let last = min(end, page.lastSequence)
            let read = page.messages.last?.sequence ?? last
            return (page.messages, read < last ? "\(read) \(last)" : nil)
        } catch let error as ParleyError where error.status == 404 && error.kind == .other {
            return ([], nil)
        }
    }
}

extension Parley.Source {
    fileprivate init?(_ json: JSON) {
        guard let id = json["id"].string, let queue = json["queue"].string else { return nil }
        self.id = id
        self.queue = queue
        rooms = json["rooms"].string ?? ""
        events = (json["events"].array ?? []).compactMap { .init(rawValue: $0.string ?? "") }
        priority = json["priority"].int ?? 0
        attempts = json["attempts"].int ?? 0
        keep = json["keep"].double
        timeLimit = json["time_limit"].double
        backoff = json["backoff"].double
        limit = json["limit"].int ?? 0
        creator = json["creator"].string
        suspended = json["suspended"] == true
        clusterFull = json["cluster_full"] == true
        jobs = json["jobs"].int ?? 0
        skipped = json["skipped"].int ?? 0
        gaps = json["gaps"].int ?? 0
    }
}
