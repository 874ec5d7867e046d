import Protocols
import SimNet

@testable import SimWorld

/// Nodes 1...n on one clock, with instant disks and links that the test can cut. Everything that
/// clients receive is recorded.
struct NodeNet {
    struct Envelope {
        var from: UInt32
        var to: UInt32
        var message: PeerMessage
    }

    /// What a client received.
    enum Received: Equatable {
        case chat(ChatReply)
        /// Any message other than a chat reply.
        case reply(ServerMessage)
        case closed(CloseReason)

        init(_ chat: ServerMessage) {
            if case .chat(let reply) = chat {
                self = .chat(reply)
            } else {
                self = .reply(chat)
            }
        }
    }

    var nodes: [Node]
    var disks: [DurableState]
    var now = Instant.zero
    var inFlight: [Envelope] = []
    /// Directed pairs of nodes whose link is cut.
    var cuts: [(UInt32, UInt32)] = []
    var notes: [[Note]]
    /// Effects addressed to other clusters, each with the node that emitted it.
    var remoteEffects: [(node: UInt32, effect: NodeEffect)] = []
    /// True if a node's deadline was still due after many ticks.
    var hasSpun = false
    /// True if a node emitted an effect after `.halt`.
    var hasEffectsAfterHalt = false
    /// The marks of all nodes.
    private(set) var marks = MarkSet()
    /// The causes that any node has given for its errors, in order.
    private(set) var explanations: [Explanation] = []
    /// The limits among them.
    var reachedLimits: [Limit] { explanations.compactMap(\.cause.limit) }
    /// The node whose writes complete only with `finishWrites`.
    var slowDisk: UInt32?
    /// The image files of each node.
    var images: [ImageFiles]
    private var pendingCompletions: [NodeEvent] = []
    var ticks = 0
    /// The largest number of effects that a node emitted in one step.
    var maxEffectsPerStep = 0
    private var received: [(node: UInt32, connection: ConnectionID, item: Received)] = []
    private var connections: UInt32 = 0
    var boots: [UInt64]
    /// Nil unless a test sets it, so that nodes request their sessions without a claim.
    var bootRecords: [BootRecord?]
    /// A node gets a new ID when its disk is replaced.
    private(set) var nodeIDs: [NodeID]
    private let configure: (inout NodeConfiguration) -> Void

    static let wallStart: Int64 = 1_000_000

    /// Creates nodes with empty disks and no links.
    init(_ count: UInt32, configure: @escaping (inout NodeConfiguration) -> Void = { _ in }) {
        self.configure = configure
        let ids = Array(1...count)
        disks = ids.map { _ in DurableState() }
        notes = ids.map { _ in [] }
        boots = ids.map { _ in 1 }
        bootRecords = ids.map { _ in nil }
        images = ids.map { _ in ImageFiles() }
        nodeIDs = ids.map { node($0) }
        nodes = []
        for id in ids { nodes.append(make(id)) }
        for id in ids { step(id, .wallClock(WallTime(milliseconds: NodeNet.wallStart))) }
    }

    /// A cluster with a leader, in which all nodes have sessions.
    static func ready(
        _ count: UInt32 = 3, configure: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) -> NodeNet {
        var net = NodeNet(count, configure: configure)
        net.connectAll()
        net.run(4_000)
        return net
    }

    private func make(_ id: UInt32, incarnation: UInt64? = nil) -> Node {
        var configuration = NodeConfiguration(
            id: nodeIDs[Int(id) - 1], members: nodeIDs,
            incarnation: Incarnation(incarnation ?? UInt64(id) * 11),
            boot: Boot(boots[Int(id) - 1]), seed: UInt64(id) * 100 + boots[Int(id) - 1])
        configuration.bootRecord = bootRecords[Int(id) - 1]
        configure(&configuration)
        guard
            let made = try? Node(configuration, durable: disks[Int(id) - 1], now: now)
        else { preconditionFailure("node \(id) does not start") }
        return made
    }

    subscript(id: UInt32) -> Node { nodes[Int(id) - 1] }

    /// The wall-clock time at `Instant.zero`, for nodes that restart.
    var wallOffset = NodeNet.wallStart

    var wall: WallTime { WallTime(milliseconds: wallOffset + now.nanoseconds / 1_000_000) }

    var leaders: [UInt32] {
        nodes.filter { $0.halted == nil && $0.raft.role == .leader }.map(
            \.configuration.id.rawValue)
    }

    /// The leader with the highest term. A partitioned old leader may exist as well.
    var leader: UInt32 {
        leaders.max { self[$0].raft.term < self[$1].raft.term } ?? 1
    }

    /// All nodes except `leader`, in ascending order.
    var followers: [UInt32] {
        nodes.map(\.configuration.id.rawValue).filter { $0 != leader }
    }

    // MARK: Links

    mutating func connect(_ a: UInt32, _ b: UInt32) {
        step(a, .peerUp(nodeIDs[Int(b) - 1]))
        step(b, .peerUp(nodeIDs[Int(a) - 1]))
    }

    mutating func connectAll() {
        for a in nodes.indices {
            for b in nodes.indices where a < b { connect(UInt32(a + 1), UInt32(b + 1)) }
        }
        deliver()
    }

    mutating func isolate(_ id: UInt32) {
        for other in UInt32(1)...UInt32(nodes.count) where other != id {
            cuts += [(id, other), (other, id)]
        }
    }

    mutating func heal() { cuts = [] }

    // MARK: Time

    mutating func step(_ id: UInt32, _ event: NodeEvent) {
        var out = Outbox<NodeEffect>()
        let slot = Int(id) - 1
        nodes[slot].step(event, at: now, into: &out)
        marks.formUnion(out.marks)
        explanations += nodes[slot].explanations
        maxEffectsPerStep = max(maxEffectsPerStep, out.effects.count)
        var completions: [NodeEvent] = []
        for effect in out.effects {
            switch effect {
            case .send(let to, let message):
                let other = to.number
                if nodeIDs[Int(other) - 1] == to, !cuts.contains(where: { $0 == id && $1 == other })
                {
                    inFlight.append(Envelope(from: id, to: other, message: message))
                }
            case .persist(let write, let token):
                disks[slot].apply(write)
                completions.append(.persisted(token))
            case .saveSnapshot(let snapshot, let token):
                disks[slot].snapshot = snapshot
                disks[slot].entries.removeAll { $0.index <= snapshot.point.index }
                completions.append(.snapshotSaved(token))
            case .reply(_, .chat(.answer)): remoteEffects.append((id, effect))
            case .reply(let connection, let message): record(id, connection, Received(message))
            case .deliver(let connections, let message):
                for connection in connections { record(id, connection, Received(message)) }
            case .close(let connection, let reason): record(id, connection, .closed(reason))
            case .note(let note): notes[slot].append(note)
            case .halt(let reason):
                if out.effects.last != .halt(reason) { hasEffectsAfterHalt = true }
            case .call, .abandonCall: remoteEffects.append((id, effect))
            case .storage(.claimBoot):
                bootRecords[slot]?.claimed = Boot(boots[slot])
                completions.append(.storage(.bootClaimed))
            case .storage(.markOutdated): bootRecords[slot]?.isOutdated = true
            case .compactLog, .storage: break
            case .imageFile(let number, let step):
                completions.append(.imageFile(number, images[slot].perform(step)))
            }
        }
        guard slowDisk != id else {
            pendingCompletions += completions
            return
        }
        for completion in completions { step(id, completion) }
    }

    /// Completes the writes on the slow disk. If `last` is positive, that many writes stay pending
    /// and the disk stays slow.
    mutating func finishWrites(except last: Int = 0) {
        guard let id = slowDisk else { return }
        if last == 0 { slowDisk = nil }
        let events = pendingCompletions.dropLast(last)
        pendingCompletions = pendingCompletions.suffix(last)
        for event in events { step(id, event) }
    }

    /// Delivers only the messages between image agents. All others stay in flight.
    mutating func deliverImages() {
        while let slot = inFlight.firstIndex(where: {
            if case .images = $0.message { true } else { false }
        }) {
            let envelope = inFlight.remove(at: slot)
            step(envelope.to, .peer(nodeIDs[Int(envelope.from) - 1], envelope.message))
        }
    }

    /// Delivers a call from another cluster on a new connection.
    mutating func call(
        _ id: UInt32, _ caller: ConnectionID, _ call: FederationCall,
        _ context: CallContext = CallContext(), token: Access? = nil
    ) {
        step(id, .connected(caller))
        if let token { step(id, .access(caller, token, lasts: false)) }
        step(id, .request(caller, .chat(.call(call, context))))
    }

    mutating func deliver() {
        var limit = 100_000
        while !inFlight.isEmpty, limit > 0 {
            limit -= 1
            let envelope = inFlight.removeFirst()
            // Pass it through the codec, as a real link would.
            guard let message = try? PeerMessage(decoding: envelope.message.encoded()) else {
                preconditionFailure("a member sent an undecodable message: \(envelope.message)")
            }
            step(envelope.to, .peer(nodeIDs[Int(envelope.from) - 1], message))
            tickDue()
        }
    }

    mutating func tickDue() {
        // Without optimization, `nodes[slot].deadline` would copy the node.
        func deadline(of node: inout Node) -> Instant? { node.deadline }
        for slot in nodes.indices {
            var limit = 64
            while let due = deadline(of: &nodes[slot]), due <= now {
                guard limit > 0 else {
                    hasSpun = true
                    break
                }
                limit -= 1
                ticks += 1
                step(UInt32(slot + 1), .tick)
            }
        }
    }

    mutating func run(_ milliseconds: Int64, by stepMilliseconds: Int64 = 5) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            now = now + .milliseconds(stepMilliseconds)
            tickDue()
            deliver()
        }
    }

    // MARK: Nodes

    /// Puts a node's state on its disk. After a restart, it knows that much before it replays its log.
    mutating func storeSnapshot(of id: UInt32) {
        let (slot, state) = (Int(id) - 1, self[id].state)
        disks[slot].snapshot = Snapshot(point: state.applied, chunks: state.snapshotChunks())
        disks[slot].entries.removeAll { $0.index <= state.applied.index }
    }

    /// Crashes a node, restarts it from its disk and reconnects its links.
    mutating func restart(
        _ id: UInt32, incarnation: UInt64? = nil, isBlank: Bool = false, name: NodeID? = nil
    ) {
        let slot = Int(id) - 1
        let old = nodeIDs[slot]
        nodeIDs[slot] = name ?? old
        boots[slot] += 1
        if isBlank {
            disks[slot] = DurableState()
            boots[slot] = 1
        }
        inFlight.removeAll { $0.from == id || $0.to == id }
        nodes[slot] = make(id, incarnation: incarnation)
        step(id, .wallClock(wall))
        for other in UInt32(1)...UInt32(nodes.count) where other != id {
            step(other, .peerDown(old))
            connect(id, other)
        }
        deliver()
    }

    /// Restarts a node with a restored directory, which is for these founders or else for it alone.
    mutating func restore(_ old: ReplicatedState, on id: UInt32 = 1, founders: [UInt32]? = nil) {
        let slot = Int(id) - 1
        let new = old.restoredAsNewCluster(by: (founders ?? [id]).map { node($0) }, images: [])
        disks[slot] = DurableState(restored: new)
        wallOffset = max(wallOffset, restoreTime.milliseconds)
        restart(id, incarnation: boots[slot] * 1_000 + UInt64(id))
    }

    // MARK: Clients

    mutating func connectClient(_ id: UInt32) -> ConnectionID {
        connections += 1
        let connection = ConnectionID(slot: connections, generation: 0)
        step(id, .connected(connection))
        return connection
    }

    /// Sends a request, runs the cluster for `wait` milliseconds, and returns what the client
    /// received.
    mutating func send(
        _ id: UInt32, _ connection: ConnectionID, _ request: ClientRequest, for wait: Int64 = 50
    ) -> [Received] {
        let before = received.count
        step(id, .request(connection, request))
        run(wait)
        return received[before...].filter { $0.node == id && $0.connection == connection }
            .map(\.item)
    }

    mutating func send(
        _ id: UInt32, _ connection: ConnectionID, _ request: ChatRequest, for wait: Int64 = 50
    ) -> [Received] {
        send(id, connection, .chat(request), for: wait)
    }

    private mutating func record(_ id: UInt32, _ connection: ConnectionID, _ item: Received) {
        received.append((id, connection, item))
    }

    /// Everything that a client received.
    func received(_ id: UInt32, _ connection: ConnectionID) -> [Received] {
        received.filter { $0.node == id && $0.connection == connection }.map(\.item)
    }

    /// The sequence numbers of the room messages that a client received, in order.
    func sequences(_ id: UInt32, _ connection: ConnectionID) -> [UInt64] {
        received(id, connection).compactMap {
            if case .chat(.newMessage(_, let message)) = $0 { message.sequence } else { nil }
        }
    }

    mutating func createRoom(_ id: UInt32, _ connection: ConnectionID, _ name: String) -> UniqueID {
        let answers = send(
            id, connection, .createRoom(name: name, creator: "ann", description: ""))
        guard case .chat(.roomCreated(let room, _, _))? = answers.first else {
            preconditionFailure("no room: \(answers)")
        }
        return room.id
    }

    /// Connects a client that creates the room "tea", and joins it as "ann".
    mutating func connectToNewRoom(_ id: UInt32) -> (client: ConnectionID, room: UniqueID) {
        let client = connectClient(id)
        let room = createRoom(id, client, "tea")
        _ = send(id, client, .joinRoom(room: room, user: "ann", since: nil))
        return (client, room)
    }

    /// Opens a session in which the client numbers its requests.
    mutating func openSession(_ id: UInt32, _ connection: ConnectionID) -> SessionID {
        guard case .reply(.sessionOpened(let session))? = send(id, connection, .openSession).first
        else { preconditionFailure("no session") }
        return session
    }
}

func sendMessage(_ room: UniqueID, _ user: String, _ content: String, key: String? = nil)
    -> ChatRequest
{
    .sendMessage(room: room, user: user, content: content, clientMessageID: key)
}

func write(
    _ key: String, _ value: [UInt8], expecting version: UInt64? = nil, as request: RequestNumbering?
) -> ClientRequest {
    .writeRegister(
        key: key,
        version.map { .compareAndSet(expectedVersion: $0, value: value) } ?? .set(value: value),
        request: request)
}
