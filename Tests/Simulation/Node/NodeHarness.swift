import Protocols
import SimNet

@testable import SimWorld

/// Nodes 1...n on one clock, with instant disks and links that the test can cut. Everything that
/// clients receive is recorded.
struct NodeNet {
    struct Letter {
        var from: UInt32
        var to: UInt32
        var message: PeerMessage
    }

    /// What a client received.
    enum Heard: Equatable {
        case message(ChatReply)
        /// Any message other than a chat reply.
        case told(ServerMessage)
        case closed(CloseReason)

        init(_ message: ServerMessage) {
            if case .chat(let reply) = message {
                self = .message(reply)
            } else {
                self = .told(message)
            }
        }
    }

    var nodes: [Node]
    var disks: [DurableState]
    var now = Instant.zero
    var letters: [Letter] = []
    /// Directed pairs of nodes whose link is cut.
    var cuts: [(UInt32, UInt32)] = []
    var notes: [[Note]]
    /// Effects addressed to other clusters, each with the node that emitted it.
    var outside: [(node: UInt32, effect: NodeEffect)] = []
    /// True if a node's deadline was still due after many ticks.
    var hasSpun = false
    /// True if a node emitted an effect after `.halt`.
    var hasSpokenAfterHalt = false
    /// The marks of all nodes.
    private(set) var marks = MarkSet()
    /// The node whose writes complete only with `finishWrites`.
    var slowDisk: UInt32?
    /// The image files of each node.
    var images: [ImageFiles]
    private var unfinished: [NodeEvent] = []
    var ticks = 0
    /// The largest number of effects that a node emitted in one step.
    var mostEffects = 0
    private var heard: [(node: UInt32, connection: ConnectionID, what: Heard)] = []
    private var connections: UInt32 = 0
    private var boots: [UInt64]
    /// A node gets a new ID when its disk is replaced.
    private(set) var names: [NodeID]
    private let configure: (inout NodeConfiguration) -> Void

    static let wallStart: Int64 = 1_000_000

    /// Creates nodes with empty disks and no links.
    init(_ count: UInt32, configure: @escaping (inout NodeConfiguration) -> Void = { _ in }) {
        self.configure = configure
        let ids = Array(1...count)
        disks = ids.map { _ in DurableState() }
        notes = ids.map { _ in [] }
        boots = ids.map { _ in 1 }
        images = ids.map { _ in ImageFiles() }
        names = ids.map { node($0) }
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

    /// Like `ready`, with nodes that support the newest cluster version and thus all services.
    static func newest(
        _ count: UInt32 = 3, configure: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) -> NodeNet {
        ready(count) {
            $0.speakNewest()
            configure(&$0)
        }
    }

    private func make(_ id: UInt32, incarnation: UInt64? = nil) -> Node {
        var configuration = NodeConfiguration(
            id: names[Int(id) - 1], members: names,
            incarnation: Incarnation(incarnation ?? UInt64(id) * 11),
            boot: Boot(boots[Int(id) - 1]), seed: UInt64(id) * 100 + boots[Int(id) - 1])
        // At the oldest version, nodes append no extra entries of their own. Tests that need a
        // later version use `newest`.
        let oldest = NodeConfiguration.oldestVersion
        configuration.versions = oldest...oldest
        configure(&configuration)
        guard
            let made = try? Node(configuration, durable: disks[Int(id) - 1], now: now)
        else { preconditionFailure("node \(id) does not start") }
        return made
    }

    subscript(id: UInt32) -> Node { nodes[Int(id) - 1] }

    var wall: WallTime { WallTime(milliseconds: NodeNet.wallStart + now.nanoseconds / 1_000_000) }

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
        step(a, .peerUp(names[Int(b) - 1]))
        step(b, .peerUp(names[Int(a) - 1]))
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
        let place = Int(id) - 1
        nodes[place].step(event, at: now, into: &out)
        marks.formUnion(out.marks)
        mostEffects = max(mostEffects, out.effects.count)
        var completions: [NodeEvent] = []
        for effect in out.effects {
            switch effect {
            case .send(let to, let message):
                let other = to.number
                if names[Int(other) - 1] == to, !cuts.contains(where: { $0 == id && $1 == other }) {
                    letters.append(Letter(from: id, to: other, message: message))
                }
            case .persist(let write, let token):
                disks[place].apply(write)
                completions.append(.persisted(token))
            case .saveSnapshot(let snapshot, let token):
                disks[place].snapshot = snapshot
                disks[place].entries.removeAll { $0.index <= snapshot.point.index }
                completions.append(.snapshotSaved(token))
            case .reply(_, .chat(.answer)): outside.append((id, effect))
            case .reply(let connection, let message): hear(id, connection, Heard(message))
            case .deliver(let connections, let message):
                for connection in connections { hear(id, connection, Heard(message)) }
            case .close(let connection, let reason): hear(id, connection, .closed(reason))
            case .note(let note): notes[place].append(note)
            case .halt(let reason):
                if out.effects.last != .halt(reason) { hasSpokenAfterHalt = true }
            case .call, .abandonCall: outside.append((id, effect))
            case .compactLog: break
            case .imageFile(let number, let step):
                completions.append(.imageFile(number, images[place].perform(step)))
            }
        }
        guard slowDisk != id else {
            unfinished += completions
            return
        }
        for completion in completions { step(id, completion) }
    }

    /// Completes the writes on the slow disk. If `last` is positive, that many writes stay pending
    /// and the disk stays slow.
    mutating func finishWrites(but last: Int = 0) {
        guard let id = slowDisk else { return }
        if last == 0 { slowDisk = nil }
        let events = unfinished.dropLast(last)
        unfinished = unfinished.suffix(last)
        for event in events { step(id, event) }
    }

    /// Delivers only the messages between image agents. All others stay in flight.
    mutating func deliverImages() {
        while let place = letters.firstIndex(where: {
            if case .images = $0.message { true } else { false }
        }) {
            let letter = letters.remove(at: place)
            step(letter.to, .peer(names[Int(letter.from) - 1], letter.message))
        }
    }

    /// Delivers a call from another cluster on a new connection.
    mutating func call(
        _ id: UInt32, _ caller: ConnectionID, _ call: FederationCall,
        _ context: CallContext = CallContext()
    ) {
        step(id, .connected(caller))
        step(id, .request(caller, .chat(.call(call, context))))
    }

    mutating func deliver() {
        var limit = 100_000
        while !letters.isEmpty, limit > 0 {
            limit -= 1
            let letter = letters.removeFirst()
            // Pass it through the codec, as a real link would.
            guard let message = try? PeerMessage(decoding: letter.message.encoded()) else {
                preconditionFailure("a member sent what cannot be read: \(letter.message)")
            }
            step(letter.to, .peer(names[Int(letter.from) - 1], message))
            tickDue()
        }
    }

    mutating func tickDue() {
        for place in nodes.indices {
            var limit = 64
            while let deadline = nodes[place].deadline, deadline <= now {
                guard limit > 0 else {
                    hasSpun = true
                    break
                }
                limit -= 1
                ticks += 1
                step(UInt32(place + 1), .tick)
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

    /// Crashes a node, restarts it from its disk and reconnects its links.
    mutating func restart(
        _ id: UInt32, incarnation: UInt64? = nil, isBlank: Bool = false, name: NodeID? = nil
    ) {
        let place = Int(id) - 1
        let old = names[place]
        names[place] = name ?? old
        boots[place] += 1
        if isBlank {
            disks[place] = DurableState()
            boots[place] = 1
        }
        letters.removeAll { $0.from == id || $0.to == id }
        nodes[place] = make(id, incarnation: incarnation)
        step(id, .wallClock(wall))
        for other in UInt32(1)...UInt32(nodes.count) where other != id {
            step(other, .peerDown(old))
            connect(id, other)
        }
        deliver()
    }

    /// Restores a single-node cluster from a backup of its state.
    mutating func restore(_ old: ReplicatedState) {
        let new = old.refounded(by: [names[0]], images: [])
        disks[0] = DurableState(
            hardState: HardState(term: new.applied.term),
            snapshot: Snapshot(point: new.applied, chunks: new.snapshotChunks()))
        restart(1, incarnation: old.newDirectory(of: names[0]).rawValue)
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
    mutating func ask(
        _ id: UInt32, _ connection: ConnectionID, _ request: ClientRequest, for wait: Int64 = 50
    ) -> [Heard] {
        let before = heard.count
        step(id, .request(connection, request))
        run(wait)
        return heard[before...].filter { $0.node == id && $0.connection == connection }
            .map(\.what)
    }

    mutating func ask(
        _ id: UInt32, _ connection: ConnectionID, _ request: ChatRequest, for wait: Int64 = 50
    ) -> [Heard] {
        ask(id, connection, .chat(request), for: wait)
    }

    private mutating func hear(_ id: UInt32, _ connection: ConnectionID, _ what: Heard) {
        heard.append((id, connection, what))
    }

    /// Everything that a client received.
    func heard(_ id: UInt32, _ connection: ConnectionID) -> [Heard] {
        heard.filter { $0.node == id && $0.connection == connection }.map(\.what)
    }

    /// The sequence numbers of the room messages that a client received, in order.
    func sequences(_ id: UInt32, _ connection: ConnectionID) -> [UInt64] {
        heard(id, connection).compactMap {
            if case .message(.newMessage(_, let message)) = $0 { message.sequence } else { nil }
        }
    }

    mutating func createRoom(_ id: UInt32, _ connection: ConnectionID, _ name: String) -> UniqueID {
        let answers = ask(
            id, connection, .createRoom(name: name, creator: "ann", description: ""))
        guard case .message(.roomCreated(let room, _, _))? = answers.first else {
            preconditionFailure("no room: \(answers)")
        }
        return room.id
    }

    /// Opens a session in which the client numbers its requests.
    mutating func openSession(_ id: UInt32, _ connection: ConnectionID) -> SessionID {
        guard case .told(.sessionOpened(let session))? = ask(id, connection, .openSession).first
        else { preconditionFailure("no session") }
        return session
    }
}

func say(_ room: UniqueID, _ user: String, _ content: String, key: String? = nil) -> ChatRequest {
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

extension NodeConfiguration {
    /// Enables all cluster versions, and thus all services.
    mutating func speakNewest() {
        versions = NodeConfiguration.oldestVersion...NodeConfiguration.newestVersion
    }
}
