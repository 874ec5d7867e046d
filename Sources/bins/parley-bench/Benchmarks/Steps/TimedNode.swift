import Protocols
import Glibc

/// A closed cluster of one node, whose disk completes writes at once and whose steps are timed.
///
/// Its clock stands still while it has work, so everything that is created together expires
/// together.
struct TimedNode {
    /// The cost and the results of the steps since it was last reset.
    struct Record {
        /// In nanoseconds of the thread's CPU time.
        var longest: Int64 = 0
        var total: Int64 = 0
        /// The `Work` that the node has counted.
        var work = 0
        /// The last request, and the first reply after it.
        var request: ClientRequest?
        var reply: ServerMessage?
    }

    private(set) var node: Node
    var record = Record()
    private var now = Instant.zero
    private var out = Outbox<NodeEffect>()
    private var connections: UInt32 = 0

    /// The first connection.
    static let client = ConnectionID(slot: 1, generation: 1)
    /// The lifetime of everything that expires.
    static let life = Interval.seconds(30)
    static let start = WallTime(milliseconds: 1_800_000_000_000)

    init(federatedWith peers: [ClusterName] = []) {
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1), seed: 1
        )
        configuration.access = .closed
        configuration.federation.peers = peers
        configuration.limits.commandsPerEntry = 64
        configuration.limits.snapshotLogBytes = 1 << 40
        configuration.limits.stateBytes = 1 << 40
        configuration.raft.diskStall = .seconds(1_000)
        configuration.state.historyCount = 1 << 30
        configuration.state.uploadExpiry = Self.life
        configuration.state.idempotencyKeyLife = Self.life
        configuration.state.clientSessionLife = Self.life
        guard let node = try? Node(configuration, durable: DurableState(), now: .zero) else {
            preconditionFailure("a new node must start from an empty directory")
        }
        self.node = node
        step(.wallClock(Self.start))
        run(for: .seconds(3))
        precondition(self.node.base.state.clusterVersion == NodeConfiguration.newestVersion)
        _ = connect(as: "ann")

    }

    // MARK: Clients

    mutating func connect(as user: String, scope: String = "*") -> ConnectionID {
        connections += 1
        let connection = ConnectionID(slot: connections, generation: 1)
        let access = Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: .max),
            write: [Scope(scope)].compactMap { $0 })
        step(.connected(connection))
        step(.access(connection, access, lasts: true))
        return connection
    }

    mutating func send(_ request: ClientRequest, from connection: ConnectionID = client) {
        record.request = request
        record.reply = nil
        step(.request(connection, request))
        run(for: .zero)
    }

    /// Returns the answer, unless the request waits or is refused.
    @discardableResult
    mutating func ask(_ message: ServiceMessage, from connection: ConnectionID = client)
        -> ServiceMessage?
    {
        send(.service(message, request: nil), from: connection)
        return lastAnswer
    }

    var lastAnswer: ServiceMessage? {
        if case .answered(let answer)? = record.reply { answer } else { nil }
    }

    // MARK: The node's own commands

    /// Proposes a command without the checks for clients.
    @discardableResult
    mutating func submit(_ message: ServiceMessage, _ numbering: RequestNumbering? = nil)
        -> ServiceMessage?
    {
        record.reply = nil
        withBase { $0.submit(.service(message), numbering: numbering, for: Self.client) }
        return lastAnswer
    }

    /// Applies `count` commands, which must succeed, and returns the last answer.
    @discardableResult
    mutating func fill(_ count: Int, _ command: (Int) -> ServiceMessage) -> ServiceMessage? {
        var last: ServiceMessage?
        for start in stride(from: 0, to: count, by: Batch.maximumCount) {
            let batch = Batch((start..<min(count, start + Batch.maximumCount)).map(command))
            let answer = submit(ServiceMessage(batch))?.batchAnswer
            guard case .done(let answers)? = answer else {
                preconditionFailure("\(command(start)) failed: \(answer as Any)")
            }
            last = answers.last
        }
        return last
    }

    /// Proposes an operation that needs no session.
    mutating func propose(_ operation: Operation) {
        let command = Command(
            session: SessionID(0), sequence: 0, acknowledgedBelow: 0, operation: operation)
        withBase { $0.stepRaft(.propose(.command, payload: command.encoded())) }
    }

    /// Lets the node's session expire. Unless `isOwn`, the node takes it for that of another member,
    /// and keeps its clients.
    mutating func endSession(isOwn: Bool) {
        now = now + StateLimits().nodeSessionLife
        if !isOwn { node.withBase(at: now, into: &out) { $0.session = nil } }
        propose(.expireSessions(at: Self.start))
    }

    mutating func withBase(_ body: (inout NodeBase) -> Void) {
        node.withBase(at: now, into: &out, body)
        step(.tick)
        run(for: .zero)
    }

    // MARK: Steps

    mutating func run(for time: Interval) {
        let end = now + time
        while let deadline = node.deadline, deadline <= end {
            now = max(now, deadline)
            step(.tick)
        }
        now = end
    }

    mutating func step(_ event: NodeEvent) {
        record.work -= event == .tick ? 0 : workSinceTick
        let start = Self.threadNanoseconds()
        node.step(event, at: now, into: &out)
        let time = Self.threadNanoseconds() - start
        record.longest = max(record.longest, time)
        record.total += time
        record.work += workSinceTick
        var written: PersistToken?
        for effect in out.effects {
            switch effect {
            case .persist(_, let token): written = token
            // A bulk may be answered after the requests that it has woken.
            case .reply(_, .answered(let answer)) where answer.service == Bulk.service:
                record.reply = .answered(answer)
            case .reply(_, let reply): record.reply = record.reply ?? reply
            default: break
            }
        }
        out.removeAll()
        if let written { step(.persisted(written)) }
    }

    private var workSinceTick: Int {
        node.base.workSinceTick.entries + node.base.workSinceTick.requests
    }

    private static func threadNanoseconds() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
