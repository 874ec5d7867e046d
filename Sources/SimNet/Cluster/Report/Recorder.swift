/// Collects the data for a run's HTML report while the world runs: a `Timeline`, whose properties
/// it exposes, and what is specific to Parley's nodes and clients.
///
/// It only observes: a world runs the same with and without a recorder, and a copy of the world has
/// its own.
@dynamicMemberLookup
struct Recorder: Sendable {
    typealias Fate = Timeline.Fate
    typealias Message = Timeline.Message

    /// The kinds of messages: those of Raft, the handshake between members, and client traffic.
    static let kinds =
        MessageKind.allCases.map(\.rawValue) + ["hello", "request", "reply", "delivery"]

    var timeline: Timeline
    var operations = Operations()
    var lastObserved: LastObservedState

    let nodes: Int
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

    init(nodes: Int, clients: Int) {
        self.nodes = nodes
        timeline = Timeline(nodes: nodes, kinds: Recorder.kinds)
        streams = Array(repeating: [], count: nodes * nodes)
        unflushed = Array(repeating: 0, count: nodes * nodes)
        requests = Array(repeating: [], count: clients)
        replies = Array(repeating: [], count: clients)
        lastObserved = LastObservedState(nodes: nodes)
    }

    subscript<Value>(dynamicMember path: KeyPath<Timeline, Value>) -> Value {
        timeline[keyPath: path]
    }

    /// Records a moment at a node, or at the world if `host` is -1.
    mutating func record(_ host: Int, _ kind: Timeline.Moment.Kind, _ text: String, at now: Int64) {
        timeline.record(host, kind, text, at: now)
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
        timeline.track(position, slot: slot)
    }

    /// A message is lost as it is sent.
    mutating func lose(_ message: PeerMessage, _ from: Int, _ to: Int, _ fate: Fate, at now: Int64)
    {
        let position = add(message, from, to, isCopy: false, at: now)
        timeline.end(position, fate, at: now)
    }

    /// The message in this slot is delivered or lost.
    mutating func finish(slot: UInt32, _ fate: Fate, at now: Int64) {
        timeline.finish(slot: slot, fate, at: now)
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
            for position in streams[path][first...] { timeline.end(position, .cut, at: now) }
            streams[path].removeLast(unflushed[path])
        }
        unflushed[path] = 0
    }

    /// In byte mode: the receiver has the complete oldest frame of a stream.
    mutating func frame(_ from: Int, _ to: Int, at now: Int64) {
        let path = from * nodes + to
        guard !streams[path].isEmpty else { return }
        timeline.end(streams[path].removeFirst(), .arrived, at: now)
    }

    /// A link is closed, and the frames in flight in this direction are lost.
    mutating func close(_ from: Int, _ to: Int, at now: Int64) {
        let path = from * nodes + to
        for position in streams[path] { timeline.end(position, .linkClosed, at: now) }
        streams[path].removeAll()
        unflushed[path] = 0
    }

    private mutating func add(
        _ message: PeerMessage, _ from: Int, _ to: Int, isCopy: Bool, at now: Int64
    ) -> Int {
        var kind = "hello"
        var term = UInt64(0)
        if case .raft(let raft) = message {
            kind = MessageKind.kind(of: raft).rawValue
            term = raft.term.rawValue
        }
        return timeline.send(
            kind, ReportText.text(message), from: from, to: to, term: term, isCopy: isCopy, at: now)
    }

    // MARK: Client messages

    /// A client sends a request.
    mutating func requestSent(
        _ client: Int, _ host: Int, _ epoch: UInt32, _ request: ClientRequest, at now: Int64
    ) {
        let position = timeline.send(
            "request", ReportText.text(request), from: nodes + client, to: host, at: now)
        requests[client].append((position, epoch, request))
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
        timeline.end(requests[client][found].message, .arrived, at: now)
        requests[client].removeSubrange(...found)
    }

    /// A node sends a message to a client.
    mutating func replySent(
        _ host: Int, _ connection: ConnectionID, _ message: ServerMessage, isFanOut: Bool,
        at now: Int64
    ) {
        let client = Int(connection.slot)
        guard replies.indices.contains(client) else { return }
        let position = timeline.send(
            isFanOut ? "delivery" : "reply", ReportText.text(message), from: host,
            to: nodes + client, at: now)
        replies[client].append((position, connection.generation, message))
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
        timeline.end(replies[client][found].message, .arrived, at: now)
        replies[client].removeSubrange(...found)
    }
}
