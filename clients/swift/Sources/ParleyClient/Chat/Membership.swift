/// Keeps a user in a room: one task joins, reads, and rejoins at another node after a failure.
@Loop
final class Membership {
    private let cluster: Cluster
    private let name: String
    private let user: String
    private var inbox: Inbox
    private var roomID: String?
    private var members: [String] = []
    private let changed = AsyncCondition()
    private var task: Task<Void, any Error>?
    /// The link that has joined the room.
    private var link: ChatLink?
    private var hasJoined = false
    private var isRejoining = false
    /// Messages are sent one at a time, so that retries cannot reorder them.
    private let sending = AsyncSemaphore(permits: 1)
    private var pending: (id: String, answer: ChatEvent?)?
    private var isClosed = false
    /// Why the membership has ended.
    private var failure: (any Error)?

    nonisolated init(_ cluster: Cluster, name: String, user: String, inbox: Inbox) {
        (self.cluster, self.name, self.user) = (cluster, name, user)
        self.inbox = inbox
    }

    // MARK: - The program's side

    func next() async throws -> Parley.Message? {
        try Task.checkCancellation()
        // A wrong address must not look like a quiet room.
        if !hasJoined, !isClosed { _ = try await currentMembers() }
        while !isClosed {
            if let message = inbox.take() {
                changed.notify()
                return message
            }
            if let failure { throw failure }
            if inbox.isSkipping { try rejoin() }
            try await changed.wait { !inbox.isEmpty || failure != nil }
        }
        return nil
    }

    func currentMembers() async throws -> [String] {
        _ = try await joinedLink(RetryState(cluster, until: now() + cluster.timeout))
        return members
    }

    func send(_ text: String) async throws -> Int {
        // The node would close the connection without giving a reason.
        guard text.utf8.count <= 100_000 else {
            throw ParleyError("A message must not exceed 5,000 characters.")
        }
        var retry = RetryState(cluster, until: now() + cluster.timeout)
        guard try await sending.acquire(until: retry.deadline) else { throw retry.failure }
        defer { sending.release() }
        let id = uniqueName()
        var mayRenewToken = cluster.token.isRenewable
        while true {
            let link = try await joinedLink(retry)
            let answer = try await submit(text, id: id, over: link, until: retry.deadline)
            if let sequence = answer?.data.sequenceNumber { return sequence }
            var error = answer?.error(from: link.node)
            if let answer, answer.isThrottled {
                link.node.lastFailure = error?.detail
            } else if error?.status == 401, mayRenewToken {
                // The next join fetches a fresh token.
                mayRenewToken = false
                link.close()
                changed.notify()
            } else if error?.isTemporary != false || answer?.data.errorCode == "NOT_MEMBER" {
                if error == nil || error?.kind == .outcomeUnknown { retry.markInDoubt() }
                if link.isOpen { link.close(because: error?.detail ?? "timed out") }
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
        end(ParleyError("The room \(name) is closed."))
    }

    private func joinedLink(_ retry: RetryState) async throws -> ChatLink {
        if task == nil, failure == nil { task = spawn { await self.run() } }
        try await changed.wait(until: retry.deadline) { link?.isOpen == true || failure != nil }
        if let failure, !retry.isInDoubt { throw failure }
        guard let link, link.isOpen else { throw retry.failure }
        return link
    }

    /// Returns nil if no response arrived.
    private func submit(
        _ text: String, id: String, over link: ChatLink, until deadline: Double
    ) async throws -> ChatEvent? {
        try Task.checkCancellation()
        pending = (id, nil)
        defer { pending = nil }
        changed.notify()
        try link.post("send_message", fields(["content": "\(text)", "client_message_id": "\(id)"]))
        try await changed.wait(until: min(deadline, now() + ChatLink.requestTimeout)) {
            pending?.answer != nil || !link.isOpen
        }
        return pending?.answer
    }

    // MARK: - The node's side

    private func run() async {
        var backoff = Backoff()
        while failure == nil {
            let start = now()
            do {
                let (link, answer) = try await ChatLink.open(cluster) {
                    try await join(over: $0, until: $1)
                }
                self.link = link
                link.closeWhenNotReady()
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
        let cause = ChatLink.temporaryCause(of: error)
        let wasJoined = link != nil
        link?.close(because: failure == nil ? cause : nil)
        link = nil
        changed.notify()
        guard failure == nil else { return }
        guard !cluster.isClosed else { return close() }
        // The next join fetches a fresh token, and ends the membership if that is refused too.
        if wasJoined, (error as? ParleyError)?.status == 401, cluster.token.isRenewable { return }
        // An error from a token function that has worked before may be temporary.
        guard cause != nil || hasJoined && !(error is ParleyError) else { return end(error) }
        if hasJoined, !wasJoined { cluster.log("The room \(name) is reconnecting. \(error)") }
    }

    private func join(over link: ChatLink, until deadline: Double) async throws -> ChatEvent {
        // Look it up first: a token may allow joining but not creating.
        if roomID == nil {
            let rooms = try await link.rooms(named: name, until: deadline)
            // Older nodes list all rooms.
            roomID = rooms.first { $0.name.utf8.elementsEqual(name.utf8) }?.id
        }
        if roomID == nil {
            let fields: [String: JSON] = ["room_name": "\(name)", "creator_id": "\(user)"]
            roomID = try await link.request(
                "create_room", fields, for: "room_created", until: deadline
            )
            .data.roomId
        }
        return try await link.request(
            "join_room", fields(inbox.position), for: "join_room_success", until: deadline)
    }

    /// Refetches the messages that the inbox has dropped.
    private func rejoin() throws {
        guard let link, !isRejoining else { return }
        isRejoining = true
        try link.post("join_room", fields(inbox.position))
    }

    private func onJoined(_ answer: ChatEvent) {
        (hasJoined, isRejoining) = (true, false)
        members = answer.data.members ?? []
        inbox.onJoined(answer.data)
        changed.notify()
    }

    private func listen(to link: ChatLink) async throws {
        // A program reading a long history soon frees space, so waiting is cheaper than dropping.
        try await changed.wait(until: now() + 1) {
            !inbox.isFull || inbox.isSkipping || pending != nil
        }
        let event = try await link.next()
        let member = event.data.username ?? ""
        switch event.type {
        case "new_message": inbox.onMessage(event.data)
        case "join_room_success": onJoined(event)
        case "join_room_error": throw event.error(from: link.node)
        case "member_joined": if !members.contains(member) { members.append(member) }
        case "member_left" where member == user:
            throw ConnectionError("the user was removed from the room")
        case "member_left": members.removeAll { $0 == member }
        case "room_deleted":
            throw ParleyError(
                "The room \(name) was deleted.", status: 404, node: link.node.address.url)
        // A plain error does not identify its request, and nothing else would retry the join.
        case "error" where isRejoining: throw event.error(from: link.node)
        case "message_sent", "message_error", "error":
            if let id = pending?.id, event.data.clientMessageId ?? id == id {
                pending = (id, event)
            }
        default: break
        }
        changed.notify()
    }

    private func end(_ error: any Error) {
        failure = failure ?? error
        task?.cancel()
        link?.close()
        changed.notify()
    }

    private func fields(_ others: [String: JSON]) -> [String: JSON] {
        others.merging(["room_id": "\(roomID ?? "")", "username": "\(user)"]) { $1 }
    }
}
