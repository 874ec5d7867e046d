import Protocols

/// A state that is the worst one for some requests.
struct StepState {
    let name: String
    /// The usual number of its items. The benchmark builds the state at this size and at ten times
    /// that, unless `--size` gives another.
    let size: Int
    /// Builds the state with this many items, and returns what to measure in it.
    let build: (inout TimedNode, Int) -> [StepRow]

    init(_ name: String, _ size: Int, _ build: @escaping (inout TimedNode, Int) -> [StepRow]) {
        self.name = name
        self.size = size
        self.build = build
    }

    static var all: [StepState] { locks + queues + chat + values + prefixes + cluster }
}

/// Something to measure. Each measurement starts from a copy of the state.
struct StepRow {
    let name: String
    /// Gives the messages that are also combined in batches and bulks.
    var message: ((Int) -> ServiceMessage)?
    var isFailureExpected = false
    /// The state is built again for this row, because a copy would keep its memory from being freed.
    var freesState = false
    let perform: (inout TimedNode) -> Void

    /// A client's command or query. `message` gets its position in a batch or bulk.
    static func ask(
        _ name: String, fails: Bool = false, frees: Bool = false,
        _ message: @escaping (Int) -> ServiceMessage
    ) -> Self {
        Self(name: name, message: message, isFailureExpected: fails, freesState: frees) {
            $0.ask(message(0))
        }
    }

    static func chat(_ name: String, _ request: ChatRequest) -> Self {
        Self(name: name) { $0.send(.chat(request)) }
    }

    /// A command that only nodes send.
    static func submit(_ name: String, _ message: ServiceMessage) -> Self {
        Self(name: name) { $0.submit(message) }
    }

    /// An event that may make requests fail.
    static func event(_ name: String, _ perform: @escaping (inout TimedNode) -> Void) -> Self {
        Self(name: name, isFailureExpected: true, perform: perform)
    }

    static var expiry: Self { event("expiry") { $0.run(for: TimedNode.life) } }

    static var disconnect: Self { event("disconnect") { $0.step(.disconnected(TimedNode.client)) } }

    static var sessionEnd: Self {
        event("end of a session") { $0.endSession(isOwn: false) }
    }

    /// Only the node whose session has ended takes this step, in which it closes all connections.
    static var sessionLoss: Self { event("loss of the own session") { $0.endSession(isOwn: true) } }

    /// Cancels the waiting commands of the node's session, as a leader does when it suspects that the
    /// node is down. The session stays open.
    static var withdrawal: Self {
        event("withdrawal of waits") {
            $0.propose(.withdrawWaits(of: $0.node.base.session ?? SessionID(0)))
        }
    }
}

/// A JSON object of about this size, with as many values as possible.
func denseJSON(bytes: Int) -> [UInt8] {
    Array(#"{"a":[\#(String(repeating: "0,", count: max(0, bytes / 2 - 5)))0]}"#.utf8)
}
