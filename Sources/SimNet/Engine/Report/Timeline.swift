/// What a run's HTML report draws: messages, states of nodes, faults and writes.
///
/// It only observes, so a run is the same with and without it. Times are virtual nanoseconds. Nodes
/// are numbered from 0, and the clients' numbers follow those of the nodes.
package struct Timeline: Sendable {
    /// What became of a message.
    package enum Fate: UInt8, CaseIterable, Sendable {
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
    package struct Message: Equatable, Sendable {
        package var sent: Int64
        /// When it was delivered or lost; -1 while it is in flight.
        package var ended: Int64 = -1
        package var from: Int
        package var to: Int
        /// One of `kinds`.
        package var kind: String
        package var fate = Fate.underWay
        /// The second copy of a duplicated message.
        package var isCopy = false
        package var term: UInt64
        /// Its description, as an index in `strings`.
        package var text: UInt32
    }

    /// A node's status from `time` until its next span.
    package struct Span: Equatable, Sendable {
        package var time: Int64 = 0
        package var host: Int
        /// 0 for up, 1 for down, 2 for down forever.
        package var status: Int
        package var boot: UInt64 = 0
        /// The thickness of the node's line, from 0 to 3. For Raft, the role.
        package var band: UInt8 = 0
        /// Selects the color of the node's line. For Raft, the term.
        package var color: UInt64 = 0
        /// The leader it knows, 0 for none.
        package var leader: UInt32 = 0
        /// The text on the node's line, as an index in `strings`; nil to show role and term.
        package var label: UInt32?

        package init(host: Int, status: Int) {
            self.host = host
            self.status = status
        }
    }

    /// A condition that lasts for a while, drawn as a bar.
    package struct Bar: Equatable, Sendable {
        package enum Kind: UInt8, CaseIterable, Sendable {
            case pause
            case slowNode
            case slowDisk
            case stalledDisk
            case unreachable
            case apart
            case cut
            case clogged
        }
        package var kind: Kind
        /// The node; -1 for the network.
        package var host: Int
        package var start: Int64
        /// -1 while it lasts.
        package var end: Int64 = -1
        package var text: UInt32
    }

    /// A write to a node's disk.
    package struct Write: Equatable, Sendable {
        package var host: Int
        package var start: Int64
        /// When the node learned that it is durable; -1 if it never did.
        package var end: Int64 = -1
        package var isSnapshot: Bool
        package var token: UInt64
        package var text: UInt32
    }

    /// How far a node has committed or applied.
    package struct Progress: Equatable, Sendable {
        package var time: Int64
        package var host: Int
        package var isApply: Bool
        package var index: UInt64
    }

    /// An instantaneous event.
    package struct Moment: Equatable, Sendable {
        package enum Kind: UInt8, CaseIterable, Sendable {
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
        package var time: Int64
        /// The node, -1 for none.
        package var host: Int
        package var kind: Kind
        package var value: UInt64 = 1
        package var text: UInt32
    }

    /// A client's request, with when and how it completed.
    package struct Operation: Equatable, Sendable {
        package enum Outcome: UInt8, CaseIterable, Sendable {
            /// No answer when the run was over.
            case pending
            case done
            /// Answered, without any effect.
            case refused
            /// It may have taken effect, or may still do so.
            case unknown
        }

        package var client: Int
        package var invoked: Int64
        /// -1 as long as there is no answer.
        package var returned: Int64 = -1
        package var outcome = Outcome.pending
        package var text: String
        package var result = ""
        /// The node that the client was connected to.
        package var host: Int

        package init(client: Int, invoked: Int64, text: String, host: Int) {
            self.client = client
            self.invoked = invoked
            self.text = text
            self.host = host
        }
    }

    package let nodes: Int
    /// The kinds of messages. Those of clients come last, starting with "request".
    package let kinds: [String]
    package private(set) var messages: [Message] = []
    package private(set) var spans: [Span] = []
    package internal(set) var bars: [Bar] = []
    package private(set) var writes: [Write] = []
    package private(set) var progress: [Progress] = []
    package private(set) var moments: [Moment] = []
    /// Steps of nodes.
    package var steps: UInt64 = 0
    /// When the faults stopped; -1 if they did not.
    package internal(set) var settled: Int64 = -1
    /// The interned strings.
    package private(set) var strings: [String] = []
    private var positions: [String: UInt32] = [:]
    /// Indexes of messages in flight, by their slot in the driver's pool.
    private var slots: [Int] = []
    /// Per node, the writes that it does not know to be durable yet.
    private var pendingWrites: [[Int]]
    private var lastSpans: [Span?]
    var observed: ObservedFaults

    package init(nodes: Int, kinds: [String]) {
        self.nodes = nodes
        self.kinds = kinds
        pendingWrites = Array(repeating: [], count: nodes)
        lastSpans = Array(repeating: nil, count: nodes)
        observed = ObservedFaults(nodes: nodes)
    }

    /// Returns the index of a string in `strings`, adding it if it is new.
    package mutating func intern(_ text: String) -> UInt32 {
        if let position = positions[text] { return position }
        let position = UInt32(strings.count)
        strings.append(text)
        positions[text] = position
        return position
    }

    // MARK: Messages

    /// Adds a message that is sent now, and returns its index.
    package mutating func send(
        _ kind: String, _ text: String, from: Int, to: Int, term: UInt64 = 0, isCopy: Bool = false,
        at now: Int64
    ) -> Int {
        messages.append(
            Message(
                sent: now, from: from, to: to, kind: kind, isCopy: isCopy, term: term,
                text: intern(text)))
        return messages.count - 1
    }

    /// The message with this index is delivered or lost.
    package mutating func end(_ position: Int, _ fate: Fate, at now: Int64) {
        messages[position].ended = now
        messages[position].fate = fate
    }

    /// The message with this index is in flight in this slot of the driver's pool.
    package mutating func track(_ position: Int, slot: UInt32) {
        while slots.count <= Int(slot) { slots.append(-1) }
        slots[Int(slot)] = position
    }

    /// The message in this slot is delivered or lost.
    package mutating func finish(slot: UInt32, _ fate: Fate, at now: Int64) {
        guard slots.indices.contains(Int(slot)), slots[Int(slot)] >= 0 else { return }
        end(slots[Int(slot)], fate, at: now)
        slots[Int(slot)] = -1
    }

    // MARK: Nodes

    /// Starts a new span if the node's state differs from its last one. `span.time` must be 0.
    package mutating func observe(_ span: Span, at now: Int64) {
        let before = lastSpans[span.host]
        guard span != before else { return }
        // The pending writes of a process that crashed never complete.
        if span.status != before?.status || span.boot != before?.boot {
            pendingWrites[span.host].removeAll()
        }
        lastSpans[span.host] = span
        spans.append(span)
        spans[spans.count - 1].time = now
    }

    /// A node has committed or applied up to this index.
    package mutating func advance(_ host: Int, isApply: Bool, to index: UInt64, at now: Int64) {
        progress.append(Progress(time: now, host: host, isApply: isApply, index: index))
    }

    /// Records a moment at a node, or at the world if `host` is -1.
    package mutating func record(
        _ host: Int, _ kind: Moment.Kind, _ text: String, times: UInt64 = 1, at now: Int64
    ) {
        moments.append(
            Moment(time: now, host: host, kind: kind, value: times, text: intern(text)))
    }

    /// A write is submitted to the disk.
    package mutating func write(
        _ host: Int, token: UInt64, isSnapshot: Bool = false, _ text: String, at now: Int64
    ) {
        pendingWrites[host].append(writes.count)
        writes.append(
            Write(host: host, start: now, isSnapshot: isSnapshot, token: token, text: intern(text)))
    }

    /// A node learned that this snapshot, or its other writes up to this one, are done.
    package mutating func written(
        _ host: Int, token: UInt64, isSnapshot: Bool = false, at now: Int64
    ) {
        pendingWrites[host].removeAll { position in
            guard writes[position].isSnapshot == isSnapshot,
                isSnapshot ? writes[position].token == token : writes[position].token <= token
            else { return false }
            writes[position].end = now
            return true
        }
    }
}
