import Foundation

/// Keeps a user in a room: one task joins, reads, and rejoins at another node after a failure.
@Loop
final class Membership {
    enum Role {
        case member
        /// Receives what a member does, without appearing in the room.
        case watcher
        /// Receives the user's signals or inbox, without a room.
        case listener

        var requests: (begin: String, end: String) {
            switch self {
            case .member: ("join_room", "leave_room")
            case .watcher: ("watch_room", "unwatch_room")
            case .listener: ("listen", "unlisten")
            }
        }
    }

    nonisolated let cluster: Cluster
    nonisolated let user: String
    private let role: Role
    private let name: String
    private let mayCreate: Bool
    private let wantsPositions: Bool
    private var buffer: EventBuffer
    private var roomID: String?
    private var members: [String] = []
    private(set) var restriction: String?
    private(set) var restrictionDetails = RestrictionDetails()
    private var restrictionLoader: Task<Void, any Error>?
    let changed = AsyncCondition()
    private var task: Task<Void, any Error>?
    /// The channel that has joined the room.
    private var link: ChatChannel?
    private var hasJoined = false
    private var isRejoining = false
    /// Messages are sent one at a time, so that retries cannot reorder them.
    private let sending = AsyncSemaphore(permits: 1)
    private var pending: (id: String, answer: ChatEvent?)?
    private(set) var isClosed = false
    /// Why the membership has ended.
    private(set) var failure: (any Error)?
    /// Makes a listener subscribe to the user's inbox, and receives it.
    weak var replica: InboxReplica?

    nonisolated init(
        _ cluster: Cluster, _ role: Role, name: String, user: String, buffer: EventBuffer,
        mayCreate: Bool = false, wantsPositions: Bool = false, failure: ParleyError? = nil
    ) {
        self.cluster = cluster
        self.role = role
        self.name = name
        self.user = user
        self.buffer = buffer
        self.mayCreate = mayCreate
        self.wantsPositions = wantsPositions
        self.failure = failure
    }

    // MARK: - The program's side

    var position: String? { buffer.position }

    var isJoined: Bool { link?.isOpen == true }

    func start() {
        if task == nil, failure == nil { task = spawn { await self.run() } }
    }

    func next() async throws -> Parley.StreamEvent? {
        try Task.checkCancellation()
        // A wrong address must not look like a quiet room.
        if !hasJoined, !isClosed { _ = try await currentMembers() }
        while !isClosed {
            if let event = buffer.take() {
                changed.notify()
                return event
            }
            if let failure { throw failure }
            if buffer.isSkipping { try rejoin() }
            try await changed.wait { !buffer.isEmpty || failure != nil }
        }
        return nil
    }

    func currentMembers() async throws -> [String] {
        _ = try await joinedLink(RetryState(cluster, until: now() + cluster.timeout))
        return members
    }

    func id() async throws -> String {
        if roomID == nil { _ = try await currentMembers() }
        return roomID ?? ""
    }

    func signal(_ name: String, data: JSON?) async throws {
        let link = try await joinedLink(RetryState(cluster, until: now() + cluster.timeout))
        try checkLimits(of: data)
        try link.post("signal", fields(["name": .string(name), "data": data ?? .null]))
    }

    func send(_ text: String, data: JSON?, markRead: Bool) async throws -> Int {
        guard role == .member else { throw ParleyError("A watcher cannot send messages.") }
        // The node would close the connection without giving a reason.
        guard text.utf8.count <= 100_000 else {
            throw ParleyError("A message must not exceed 5,000 characters.")
        }
        if data != nil { try checkLimits(of: data) }
        var retry = RetryState(cluster, until: now() + cluster.timeout)
        guard try await sending.acquire(until: retry.deadline) else { throw retry.failure }
        defer { sending.release() }
        let id = uniqueName()
        let message: [String: JSON] = [
            "content": "\(text)", "client_message_id": "\(id)", "data": data ?? .null,
            "mark_read": markRead ? true : .null,
        ]
        var mayRenewToken = cluster.token.isRenewable
        while true {
            let link = try await joinedLink(retry)
            let answer = try await submit(message, id: id, over: link, until: retry.deadline)
            if let sequence = answer?.data.sequenceNumber { return sequence }
            var error = answer?.error(from: link.node)
            if error == nil || error?.kind == .outcomeUnknown {
                retry.markInDoubt()
                retry.endBeforeKeyExpires()
            }
            if answer?.isThrottled == true || link.keepsLink(after: error) {
                link.node.lastFailure = error?.detail
            } else if error?.status == 401, mayRenewToken {
                // The next join fetches a fresh token.
                mayRenewToken = false
                link.closeLink()
                changed.notify()
            } else if answer?.data.errorCode == "NOT_MEMBER" {
                try rejoin()
            } else if error?.isTemporary != false {
                if link.isOpen { link.closeLink(because: error?.detail ?? "timed out") }
                changed.notify()
            } else {
                if retry.isInDoubt { error?.kind = .outcomeUnknown }
                throw error ?? retry.failure
            }
            retry.status = error?.status
            try await retry.recordFailure(
                at: link.node, retryAfter: link.isOpen ? 1 : 0, keepNode: true)
        }
    }

    func close() {
        isClosed = true
        end(ParleyError("\(label) is closed."))
    }

    private func checkLimits(of data: JSON?) throws {
        // The node would close the shared connection, or not say which request it has refused.
        guard data?.depth ?? 0 <= 24, try JSON.encode(data).count <= 4096 else {
            throw ParleyError("data must not exceed 4 KiB and 24 levels.")
        }
    }

    private func joinedLink(_ retry: RetryState) async throws -> ChatChannel {
        start()
        try await changed.wait(until: retry.deadline) { isJoined || failure != nil }
        if let failure, !retry.isInDoubt { throw failure }
        guard let link, link.isOpen else { throw retry.failure }
        return link
    }

    /// Returns nil if no response arrived.
    private func submit(
        _ message: [String: JSON], id: String, over link: ChatChannel, until deadline: Double
    ) async throws -> ChatEvent? {
        try Task.checkCancellation()
        pending = (id, nil)
        defer { pending = nil }
        changed.notify()
        try link.post("send_message", fields(message))
        try await changed.wait(until: min(deadline, now() + ChatLink.requestTimeout)) {
            pending?.answer != nil || !link.isOpen
        }
        return pending?.answer
    }

    // MARK: - The node's side

    private func run() async {
        var backoff = Backoff()
        let bytes = Data(name.utf8)
        let topic: ChatChannel.Topic = role == .listener ? .user(bytes) : .room(name: bytes)
        while failure == nil {
            let start = now()
            do {
                let (link, answer) = try await ChatChannel.open(cluster, topic: topic) {
                    try await join(over: $0, until: $1)
                }
                self.link = link
                onJoined(answer)
                while true { try await listen(to: link) }
            } catch {
                onFailure(error)
            }
            if now() - start > 5 { backoff = Backoff() }
            try? await cluster.sleep(until: now() + backoff.next())
        }
    }

    private func onFailure(_ error: any Error) {
        let cause = ChatChannel.temporaryCause(of: error)
        let wasJoined = link != nil
        defer { if wasJoined, failure == nil { onInterrupted() } }
        let status = (error as? ParleyError)?.status
        let keepsLink = status == 429 || link?.keepsLink(after: error) == true
        if failure == nil, cause != nil && !keepsLink || status == 401 {
            link?.closeLink(because: cause)
        }
        link?.release()
        link = nil
        changed.notify()
        guard failure == nil else { return }
        guard !cluster.isClosed else { return close() }
        // The next join fetches a fresh token, and ends the membership if that is refused too.
        if wasJoined, status == 401, cluster.token.isRenewable { return }
        // An error from a token function that has worked before may be temporary.
        guard cause != nil || hasJoined && !(error is ParleyError) else { return end(error) }
        if hasJoined, !wasJoined { cluster.log("\(label) is reconnecting. \(error)") }
    }

    private func onInterrupted() {
        buffer.onDisconnected()
        replica?.onInterrupted()
    }

    private func join(over link: ChatChannel, until deadline: Double) async throws -> ChatEvent {
        if roomID == nil, role != .listener { roomID = try await findRoom(link, until: deadline) }
        if let roomID, !buffer.onFound(roomID) {
            cluster.log("The position is of another room, so \(name) starts over.")
        }
        let (begin, end) = role.requests
        link.roomID = roomID
        link.farewell = (end, role == .watcher ? ["room_id": JSON(roomID)] : fields([:]))
        do {
            return try await link.request(
                begin, joinFields, for: "\(begin)_success", until: deadline)
        } catch let error as ParleyError where error.kind != .outcomeUnknown {
            link.farewell = nil
            throw error
        }
    }

    private var joinFields: [String: JSON] {
        var fields = fields(buffer.joinFields)
        if role == .member { fields["updates"] = true }
        if wantsPositions { fields["read_positions"] = true }
        if replica != nil { fields["inbox"] = true }
        return fields
    }

    /// Looks the room up before creating it: a token may allow joining but not creating.
    private func findRoom(_ link: ChatChannel, until deadline: Double) async throws -> String {
        let rooms = try await link.rooms(named: name, user: user, until: deadline)
        if let room = rooms.first { return room.id }
        let url = link.node.address.url
        guard mayCreate else {
            let advice = "Use chat.createRoom, or join with create: true to create a public room."
            throw ParleyError(
                "There is no room \(name) that \(user) may read. \(advice)", status: 404, node: url)
        }
        // Over HTTP it has a key. Otherwise a late attempt could bring back a deleted room.
        var request = try Request("room.create")
        try request.setBody(["room_name": name, "creator_id": user])
        request.timeout = deadline - now()
        request.job = nil
        let answer = try await cluster.perform(request)
        // That refusal names the room, if the user may read it.
        if answer.json["error_code"] != "NAME_TAKEN" { try answer.checked() }
        guard let id = answer.json["room_id"].string else {
            throw ParleyError("The room \(name) is private.", status: 403, node: url)
        }
        return id
    }

    /// Joins again on the same connection, which refetches what the buffer has dropped.
    private func rejoin() throws {
        guard let link, !isRejoining else { return }
        isRejoining = true
        try link.post(role.requests.begin, joinFields)
    }

    private func onJoined(_ answer: ChatEvent) {
        hasJoined = true
        isRejoining = false
        members = answer.data.members ?? []
        setRestriction(answer.data)
        buffer.onConnected()
        if role != .listener { buffer.onJoined(answer.data) }
        changed.notify()
    }

    private func setRestriction(_ fields: ChatEvent.Fields) {
        restrictionLoader?.cancel()
        restriction = fields.restriction
        restrictionDetails = fields.restrictionDetails
    }

    /// The event lacks the details. If the room cannot be read, they stay unknown.
    private func loadRestriction() {
        restrictionLoader = spawn { [self] in
            let room = try await Parley.Chat(cluster: cluster).getRoom(roomID ?? "", user: user)
            // With another restriction, another event is on its way.
            guard !Task.isCancelled, room.restriction?.rawValue == restriction else { return }
            restrictionDetails = RestrictionDetails(
                at: room.restrictedAt, until: room.restrictedUntil, reason: room.restrictionReason)
        }
    }

    private func listen(to link: ChatChannel) async throws {
        // A program reading a long history soon frees space, so waiting is cheaper than dropping.
        try await changed.wait(until: now() + 1) {
            !buffer.isFull || buffer.isSkipping || buffer.isUnread || pending != nil
                || !link.isAlone
                || role == .listener
        }
        let event = try await link.next()
        let member = event.data.username ?? ""
        let url = link.node.address.url
        let isOwn = role == .member && member.utf8.elementsEqual(user.utf8)
        switch event.type {
        case "new_message": buffer.onMessage(event.data)
        case "message_edited", "message_deleted": buffer.onChange(event.data)
        case "signal", "marked_read":
            if replica == nil { buffer.offer(.signal(Parley.Signal(event.data))) }
        case "inbox_changed": replica?.onNotice(event.data)
        case "room_changed": buffer.onRoomChanged(Parley.RoomUpdate(event.data))
        case "users_changed": buffer.offer(.usersChanged(Parley.UserUpdate(event.data)))
        case "restriction_changed":
            setRestriction(event.data)
            if restriction != nil, restrictionDetails.at == nil { loadRestriction() }
        case "signal_error": cluster.log("A signal was not sent. \(event.error(from: link.node))")
        case "join_room_success", "watch_room_success": onJoined(event)
        case "join_room_error", "watch_room_error": throw event.error(from: link.node)
        case "member_joined":
            if !members.contains(member) { members.append(member) }
            if !isOwn { buffer.offer(.joined(username: member)) }
        case "watch_ended",
            "member_left" where isOwn && event.data.reason == "Removed":
            throw event.data.removal(of: user, from: name, at: url)
        case "member_left" where isOwn:
            onInterrupted()
            try rejoin()
        case "member_left":
            members.removeAll { $0 == member }
            buffer.offer(.left(username: member))
        case "room_deleted":
            throw ParleyError("The room \(name) was deleted.", status: 404, node: url)
        case "message_sent", "message_error":
            if let id = pending?.id, event.data.clientMessageId ?? id == id {
                pending = (id, event)
            }
        default: break
        }
        changed.notify()
    }

    func end(_ error: any Error) {
        failure = failure ?? error
        replica?.onInterrupted()
        task?.cancel()
        restrictionLoader?.cancel()
        link?.release()
        changed.notify()
    }

    private var label: String { "The \(role == .listener ? "subscription of" : "room") \(name)" }

    private func fields(_ others: [String: JSON]) -> [String: JSON] {
        others.merging(["room_id": JSON(roomID), "username": "\(user)"]) { $1 }
    }
}
