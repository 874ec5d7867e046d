/// A copy of a user's inbox: loaded over HTTP when the node asks for that, and updated by notices.
///
/// The pages of a load are read at different times, and possibly at another node. Applying the
/// notices that arrived meanwhile on top of them may briefly set a room back, but then a later
/// notice about that room is on its way.
@Loop
final class InboxReplica {
    private let membership: Membership
    private let prefix: String
    /// By room ID.
    private var rooms: [String: Parley.RoomSummary] = [:]
    private var sorted: [Parley.RoomSummary]?
    private(set) var isCurrent = false
    /// Counts the changes of `state`. It is 0 until the first load has ended.
    private var version = 0
    private var loader: Task<Void, any Error>?
    private var needsLoad = false
    /// The last notice about each room since the load began; nil for a removal.
    private var deferred: [String: Parley.RoomSummary?] = [:]

    nonisolated init(_ cluster: Cluster, user: String, prefix: String) {
        membership = Membership(cluster, .listener, name: user, user: user, buffer: EventBuffer())
        self.prefix = prefix
    }

    // MARK: - The program's side

    var state: Parley.LiveInbox.State {
        let list = sorted ?? rooms.values.sorted { $0.sortKey ?? "" > $1.sortKey ?? "" }
        sorted = list
        return .init(rooms: list, isCurrent: isCurrent)
    }

    func start() {
        membership.replica = self
        membership.start()
    }

    func ready() async throws {
        try await wait(until: now() + membership.cluster.timeout) { isCurrent }
        if let failure = membership.failure { throw failure }
    }

    func next(after seen: Int) async throws -> (state: Parley.LiveInbox.State, version: Int)? {
        try Task.checkCancellation()
        // A wrong address must not look like a quiet inbox.
        let deadline = version == 0 ? now() + membership.cluster.timeout : .infinity
        try await wait(until: deadline) { version != seen }
        if membership.isClosed { return nil }
        if version == seen, let failure = membership.failure { throw failure }
        return (state, version)
    }

    func close() { membership.close() }

    private func wait(until deadline: Double, for condition: () -> Bool) async throws {
        let isDone = try await membership.changed.wait(until: deadline) {
            condition() || membership.failure != nil
        }
        guard isDone else { throw RetryState(membership.cluster, until: deadline).failure }
    }

    // MARK: - The node's side

    func onNotice(_ notice: ChatEvent.Fields) {
        if notice.reload == true {
            needsLoad = true
            update(to: rooms, isCurrent: false)
            if loader == nil { loader = spawn { try await self.load() } }
            return
        }
        var changes: [(id: String, room: Parley.RoomSummary?)] = (notice.removed ?? []).map {
            ($0, nil)
        }
        for room in notice.rooms ?? [] where room.name.utf8.starts(with: prefix.utf8) {
            changes.append((room.id, room))
        }
        for (id, room) in changes {
            if loader != nil {
                deferred.updateValue(room, forKey: id)
            } else if rooms[id] != room {
                rooms[id] = room
                onChange()
            }
        }
    }

    /// The next subscription begins with a request to reload.
    func onInterrupted() {
        loader?.cancel()
        loader = nil
        update(to: rooms, isCurrent: false)
    }

    private func load() async throws {
        var backoff = Backoff()
        while needsLoad {
            try Task.checkCancellation()
            needsLoad = false
            deferred = [:]
            do {
                var loaded = try await readPages()
                try Task.checkCancellation()
                for (id, room) in exchange(&deferred, with: [:]) { loaded[id] = room }
                update(to: loaded, isCurrent: !needsLoad)
            } catch {
                try Task.checkCancellation()
                if membership.cluster.isClosed { return close() }
                // Other errors are from a token function that has worked before.
                if (error as? ParleyError)?.isTemporary == false { return membership.end(error) }
                membership.cluster.log("The inbox of \(membership.user) is reloading. \(error)")
                needsLoad = true
                try await membership.cluster.sleep(until: now() + backoff.next())
            }
        }
        loader = nil
    }

    private func readPages() async throws -> [String: Parley.RoomSummary] {
        let chat = Parley.Chat(cluster: membership.cluster)
        var loaded: [String: Parley.RoomSummary] = [:]
        var after: String?
        repeat {
            let page = try await chat.inbox(
                user: membership.user, prefix: prefix, limit: 100, after: after, listed: true)
            for room in page.rooms { loaded[room.id] = room }
            after = page.next
        } while after != nil
        return loaded
    }

    private func update(to rooms: [String: Parley.RoomSummary], isCurrent: Bool) {
        guard isCurrent != self.isCurrent || rooms != self.rooms else { return }
        self.rooms = rooms
        self.isCurrent = isCurrent
        onChange()
    }

    private func onChange() {
        sorted = nil
        version += 1
        membership.changed.notify()
    }
}
