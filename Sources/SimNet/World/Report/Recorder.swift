/// Collects the data for a run's HTML report while the world runs.
///
/// It only observes: a world runs the same with and without a recorder, and a copy of the world has
/// its own. Times are virtual nanoseconds. Nodes are numbered from 0, and the clients' numbers
/// follow those of the nodes.
struct Recorder: Sendable {
    /// The kinds of messages: those of Raft, the handshake between members, and client traffic.
    static let kinds =
        MessageKind.allCases.map(\.rawValue) + ["hello", "request", "reply", "delivery"]

    /// What became of a message.
    enum Fate: UInt8, CaseIterable, Sendable {
        /// It had not arrived when the run was over, or its connection was gone.
        case underWay
        /// It was delivered.
        case arrived
        /// It was dropped in transit.
        case lost
        /// Its path was cut.
        case cut
        /// The link was closed before it arrived.
        case linkClosed
        /// The receiver was down.
        case receiverDown
    }

    /// One message from one node or client to another.
    struct Message: Equatable, Sendable {
        var sent: Int64
        /// When it was delivered or lost; -1 while it is in flight.
        var ended: Int64 = -1
        var from: Int
        var to: Int
        /// One of `kinds`.
        var kind: String
        var fate = Fate.underWay
        /// The second copy of a duplicated message.
        var isCopy = false
        var term: UInt64
        /// Its description, as an index in `strings`.
        var text: UInt32
    }

    /// A node's status from `time` until its next span.
    struct Span: Equatable, Sendable {
        var time: Int64
        var host: Int
        var status: Int
        var role: Role
        var term: UInt64
        /// The leader it knows, 0 for none.
        var leader: UInt32
        var boot: UInt64
    }

    /// A condition that lasts for a while, drawn as a bar.
    struct Bar: Equatable, Sendable {
        enum Kind: UInt8, CaseIterable, Sendable {
            case pause, slowNode, slowDisk, stalledDisk, unreachable, apart
            case cut, clogged
        }
        var kind: Kind
        /// The node; -1 for the network.
        var host: Int
        var start: Int64
        /// -1 while it lasts.
        var end: Int64 = -1
        var text: UInt32
    }

    /// A write to a node's disk.
    struct Write: Equatable, Sendable {
        var host: Int
        var start: Int64
        /// When the node learned that it is durable; -1 if it never did.
        var end: Int64 = -1
        var isSnapshot: Bool
        var token: UInt64
        var text: UInt32
    }

    /// How far a node has committed or applied.
    struct Progress: Equatable, Sendable {
        var time: Int64
        var host: Int
        var isApply: Bool
        var index: UInt64
    }

    /// An instantaneous event.
    struct Moment: Equatable, Sendable {
        enum Kind: UInt8, CaseIterable, Sendable {
            /// A note of the world: a fault, a start, a crash.
            case note
            /// A fault took effect; `value` counts how often.
            case fault
            /// A node took a rare path.
            case mark
            /// A node logged something, or received an operator's command.
            case told
            /// A node learned that a link is up or down.
            case link
        }
        var time: Int64
        /// The node, -1 for none.
        var host: Int
        var kind: Kind
        var value: UInt64 = 1
        var text: UInt32
    }

    var messages: [Message] = []
    var spans: [Span] = []
    var bars: [Bar] = []
    var writes: [Write] = []
    var progress: [Progress] = []
    var moments: [Moment] = []
    var operations = Operations()
    /// Steps of nodes.
    var steps: UInt64 = 0
    /// When the faults stopped; -1 if they did not.
    var settled: Int64 = -1
    /// The interned strings.
    private(set) var strings: [String] = []
    private var positions: [String: UInt32] = [:]

    let nodes: Int
    /// Indexes of messages in flight, by their slot in the world's pool.
    private var slots: [Int] = []
    /// Frames in flight in byte mode, by direction, oldest first.
    private var streams: [[Int]]
    /// How many of the newest of them were not flushed yet.
    private var unflushed: [Int]
    /// Requests and replies in flight, by client.
    private var requests: [[(message: Int, epoch: UInt32, request: ClientRequest)]]
    private var replies: [[(message: Int, epoch: UInt32, reply: ServerMessage)]]
    /// The number of duplicates so far, used to distinguish a copy from its original.
    private var duplicates: UInt64 = 0
    private var expectsCopy = false
    /// Per node, the writes that it does not know to be durable yet.
    var pendingWrites: [[Int]]
    var lastObserved: LastObservedState

    init(nodes: Int, clients: Int) {
        self.nodes = nodes
        streams = Array(repeating: [], count: nodes * nodes)
        unflushed = Array(repeating: 0, count: nodes * nodes)
        requests = Array(repeating: [], count: clients)
        replies = Array(repeating: [], count: clients)
        pendingWrites = Array(repeating: [], count: nodes)
        lastObserved = LastObservedState(nodes: nodes)
    }

    /// Returns the index of a string in `strings`, adding it if it is new.
    mutating func intern(_ text: String) -> UInt32 {
        if let position = positions[text] { return position }
        let position = UInt32(strings.count)
        strings.append(text)
        positions[text] = position
        return position
    }

    // MARK: Messages between nodes

    /// A message is scheduled to arrive. `duplicates` is the run's count of duplicated messages so
    /// far.
    mutating func post(
        _ message: PeerMessage, _ from: Int, _ to: Int, slot: UInt32, duplicates: UInt64,
        at now: Int64
    ) {
        let isCopy = expectsCopy
        expectsCopy = duplicates > self.duplicates
        self.duplicates = duplicates
        let position = add(message, from, to, isCopy: isCopy, at: now)
        while slots.count <= Int(slot) { slots.append(-1) }
        slots[Int(slot)] = position
    }

    /// A message is lost as it is sent.
    mutating func lose(_ message: PeerMessage, _ from: Int, _ to: Int, _ fate: Fate, at now: Int64)
    {
        let position = add(message, from, to, isCopy: false, at: now)
        end(position, fate, at: now)
    }

    /// The message in this slot is delivered or lost.
    mutating func finish(slot: UInt32, _ fate: Fate, at now: Int64) {
        guard slots.indices.contains(Int(slot)), slots[Int(slot)] >= 0 else { return }
        end(slots[Int(slot)], fate, at: now)
        slots[Int(slot)] = -1
    }

    /// In byte mode: a message is appended to the stream `copies` times.
    mutating func stream(
        _ message: PeerMessage, _ from: Int, _ to: Int, copies: Int, at now: Int64
    ) {
        guard copies > 0 else { return lose(message, from, to, .lost, at: now) }
        for copy in 0..<copies {
            streams[from * nodes + to].append(add(message, from, to, isCopy: copy > 0, at: now))
            unflushed[from * nodes + to] += 1
        }
    }

    /// In byte mode: the buffered frames of a stream are sent, or all lost.
    mutating func flush(_ from: Int, _ to: Int, isCut: Bool, at now: Int64) {
        let path = from * nodes + to
        if isCut {
            let first = streams[path].count - unflushed[path]
            for position in streams[path][first...] { end(position, .cut, at: now) }
            streams[path].removeLast(unflushed[path])
        }
        unflushed[path] = 0
    }

    /// In byte mode: the receiver has the complete oldest frame of a stream.
    mutating func frame(_ from: Int, _ to: Int, at now: Int64) {
        let path = from * nodes + to
        guard !streams[path].isEmpty else { return }
        end(streams[path].removeFirst(), .arrived, at: now)
    }

    /// A link is closed, and the frames in flight in this direction are lost.
    mutating func close(_ from: Int, _ to: Int, at now: Int64) {
        let path = from * nodes + to
        for position in streams[path] { end(position, .linkClosed, at: now) }
        streams[path].removeAll()
        unflushed[path] = 0
    }

    private mutating func add(
        _ message: PeerMessage, _ from: Int, _ to: Int, isCopy: Bool, at now: Int64
    ) -> Int {
        var (kind, term) = ("hello", UInt64(0))
        if case .raft(let raft) = message {
            (kind, term) = (MessageKind.kind(of: raft).rawValue, raft.term.rawValue)
        }
        messages.append(
            Message(
                sent: now, from: from, to: to, kind: kind, isCopy: isCopy, term: term,
                text: intern(ReportText.text(message))))
        return messages.count - 1
    }

    private mutating func end(_ position: Int, _ fate: Fate, at now: Int64) {
        messages[position].ended = now
        messages[position].fate = fate
    }

    // MARK: Client messages

    /// A client sends a request.
    mutating func requestSent(
        _ client: Int, _ host: Int, _ epoch: UInt32, _ request: ClientRequest, at now: Int64
    ) {
        requests[client].append((messages.count, epoch, request))
        messages.append(
            Message(
                sent: now, from: nodes + client, to: host, kind: "request", term: 0,
                text: intern(ReportText.text(request))))
    }

    /// A node receives a client's request. Earlier requests of that client that are still in flight
    /// were lost.
    mutating func requestReceived(
        _ connection: ConnectionID, _ request: ClientRequest, at now: Int64
    ) {
        let client = Int(connection.slot)
        guard requests.indices.contains(client) else { return }
        requests[client].removeAll { $0.epoch < connection.generation }
        let found =
            requests[client].firstIndex { $0.request == request }
            ?? (requests[client].isEmpty ? nil : 0)
        guard let found, requests[client][found].epoch == connection.generation else { return }
        end(requests[client][found].message, .arrived, at: now)
        requests[client].removeSubrange(...found)
    }

    /// A node sends a message to a client.
    mutating func replySent(
        _ host: Int, _ connection: ConnectionID, _ message: ServerMessage, isFanOut: Bool,
        at now: Int64
    ) {
        let client = Int(connection.slot)
        guard replies.indices.contains(client) else { return }
        replies[client].append((messages.count, connection.generation, message))
        messages.append(
            Message(
                sent: now, from: host, to: nodes + client, kind: isFanOut ? "delivery" : "reply",
                term: 0, text: intern(ReportText.text(message))))
    }

    /// A client receives a message.
    mutating func replyReceived(
        _ client: Int, _ epoch: UInt32, _ message: ServerMessage, at now: Int64
    ) {
        replies[client].removeAll { $0.epoch < epoch }
        let found =
            replies[client].firstIndex { $0.reply == message }
            ?? (replies[client].isEmpty ? nil : 0)
        guard let found else { return }
        end(replies[client][found].message, .arrived, at: now)
        replies[client].removeSubrange(...found)
    }
}
