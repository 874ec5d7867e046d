/// A node without peers, whose disk completes writes when it is told to. Its answers depend on
/// nothing but the requests, so a fuzzer can predict them. An `AccessChecker` watches every step.
package struct SingleNode {
    package private(set) var node: Node
    package private(set) var now: Instant
    /// The messages to clients that nobody has taken yet.
    private var messages: [(connection: ConnectionID, message: ServerMessage)] = []
    /// The connections that the node has closed, and its notes for the operator.
    package var closed: [ConnectionID] = []
    package var notes: [Note] = []
    private var completions: [NodeEvent] = []
    private var checker = AccessChecker()
    private var out = Outbox<NodeEffect>()
    private var connections: UInt32 = 0
    private var wallOffset: Int64 = 1_750_000_000_000

    /// The wall-clock time in milliseconds.
    package var wall: Int64 { wallOffset + (now - Instant.zero).milliseconds }

    package init(continuing node: Node, at now: Instant) {
        self.node = node
        self.now = now
    }

    /// Starts a new cluster, and waits until it has the newest version.
    package init(_ mode: AccessMode, _ limits: NodeLimits, seed: UInt64) throws(Violation) {
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
            seed: seed)
        configuration.access = mode
        configuration.limits = limits
        try self.init(configuration, DurableState())
    }

    /// Starts a new cluster from a backup, as `parley restore` does.
    package init(restoring backup: ReplicatedState, _ limits: NodeLimits, seed: UInt64)
        throws(Violation)
    {
        let id = NodeID(1)
        var configuration = NodeConfiguration(
            id: id, members: [id], incarnation: Incarnation(2), boot: Boot(1), seed: seed)
        configuration.limits = limits
        let state = backup.restoredAsNewCluster(by: [id], images: [])
        try self.init(configuration, DurableState(restored: state))
    }

    package init(_ configuration: NodeConfiguration, _ durable: DurableState) throws(Violation) {
        guard let node = try? Node(configuration, durable: durable, now: .zero) else {
            throw Violation("directory", "a node refuses a new directory")
        }
        self.init(continuing: node, at: .zero)
        try adjustClock(by: 0)
        while self.node.state.effectiveVersion < NodeConfiguration.newestVersion
            || self.node.base.session == nil
        {
            guard now < .zero + .seconds(10) else {
                throw Violation("liveness", "a single node does not start")
            }
            try run(for: 100)
        }
    }

    package mutating func step(_ event: NodeEvent) throws(Violation) {
        out.removeAll()
        node.step(event, at: now, into: &out)
        let id = node.configuration.id
        let effects = out.effects
        let now = now
        var checker = exchange(&self.checker, with: AccessChecker())
        checker.isRequestDelayed = out.marks.delaysRequest
        try checker.stepped(id, node, event, effects, at: now)
        self.checker = checker
        for effect in effects {
            switch effect {
            case .reply(let connection, let message): messages.append((connection, message))
            case .close(let connection, _): closed.append(connection)
            case .note(let note): notes.append(note)
            case .persist(_, let token): completions.append(.persisted(token))
            case .saveSnapshot(_, let token): completions.append(.snapshotSaved(token))
            case .imageFile(let number, .inspect):
                completions.append(.imageFile(number, .inspected(ImageDirectoryContents())))
            case .imageFile(let number, let step):
                completions.append(
                    .imageFile(number, step == .list ? .names([], unnamed: []) : .done))
            default: break
            }
        }
    }

    // MARK: Time

    /// Completes one write or delivers a tick that is due; false if there is nothing to do.
    package mutating func advance() throws(Violation) -> Bool {
        guard !completions.isEmpty || node.deadline ?? .distantFuture <= now else { return false }
        try step(completions.isEmpty ? .tick : completions.removeFirst())
        return true
    }

    /// Does everything that takes no time.
    package mutating func settle() throws(Violation) {
        for _ in 0..<1_000 {
            guard try advance() else { return }
        }
        throw Violation("endless", "a single node does not come to rest")
    }

    package mutating func run(for milliseconds: Int64) throws(Violation) {
        let end = now + .milliseconds(milliseconds)
        try settle()
        while now < end {
            now = min(node.deadline ?? end, end)
            try settle()
        }
    }

    package mutating func adjustClock(by milliseconds: Int64) throws(Violation) {
        wallOffset += milliseconds
        try step(.wallClock(WallTime(milliseconds: wall)))
    }

    // MARK: Clients

    package mutating func connect() throws(Violation) -> ConnectionID {
        connections += 1
        let connection = ConnectionID(slot: connections, generation: 1)
        try step(.connected(connection))
        return connection
    }

    /// Connects a caller who may do everything.
    package mutating func connect(user: String) throws(Violation) -> ConnectionID {
        let connection = try connect()
        let token = Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: .max),
            write: ["*"].compactMap { Scope($0) })
        try step(.access(connection, token, lasts: false))
        return connection
    }

    package mutating func takeMessages(for connection: ConnectionID) -> [ServerMessage] {
        let taken = messages.filter { $0.connection == connection }.map(\.message)
        if !taken.isEmpty { messages.removeAll { $0.connection == connection } }
        return taken
    }

    /// Sends a request, and returns the first message that follows.
    package mutating func ask(
        _ request: ClientRequest, on connection: ConnectionID
    ) throws(Violation) -> ServerMessage? {
        try step(.request(connection, request))
        try settle()
        return takeMessages(for: connection).first
    }
}
