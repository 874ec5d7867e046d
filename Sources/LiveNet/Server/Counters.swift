/// Counters for `/metrics`. They begin at 0 when the process starts.
struct Counters {
    /// Events that the node has handled.
    var steps: UInt64 = 0
    /// WebSocket connections that were opened.
    var connections: UInt64 = 0
    /// Connections that were closed at once, because too few descriptors were left.
    var connectionsRefused: UInt64 = 0
    /// Requests of chat clients.
    var requests: UInt64 = 0
    /// Requests without a valid token that were refused.
    var unauthenticated: UInt64 = 0
    /// Requests of XML-RPC.
    var calls: UInt64 = 0
    /// Messages handed to clients by fan-out.
    var deliveries: UInt64 = 0
    /// How long the disk took for batches of the log.
    var syncs = Histogram()
    /// How long writes to the log took until they were durable.
    var appends = Histogram()
    /// How long requests over HTTP took.
    var answers = Histogram()
    /// How late the loop handled its deadlines.
    var lags = Histogram()
    /// How often each rare path was taken.
    private var marks = [UInt64](repeating: 0, count: Mark.allCases.count)

    subscript(mark: Mark) -> UInt64 { marks[Int(mark.rawValue)] }

    /// Adds what a loop of clients has counted.
    mutating func add(_ loop: Counters) {
        connections += loop.connections
        requests += loop.requests
        unauthenticated += loop.unauthenticated
        calls += loop.calls
        answers.add(loop.answers)
        for place in marks.indices { marks[place] += loop.marks[place] }
    }

    mutating func count(_ taken: MarkSet) {
        for mark in taken { marks[Int(mark.rawValue)] += 1 }
    }
}
