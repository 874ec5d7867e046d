import Protocols

/// Counters for `/metrics`. They start at 0 with each process.
struct Counters {
    /// Events that the node has handled.
    var steps: UInt64 = 0
    /// WebSocket connections that were opened.
    var connections: UInt64 = 0
    /// Connections that were closed immediately because too few descriptors were left.
    var connectionsRefused: UInt64 = 0
    /// Client requests over HTTP and WebSocket. Each operation of a bulk counts.
    var requests: UInt64 = 0
    /// Requests without a valid token that were refused.
    var unauthenticated: UInt64 = 0
    /// XML-RPC requests.
    var calls: UInt64 = 0
    /// Messages handed to clients by fan-out.
    var deliveries: UInt64 = 0
    /// The time to write and sync a log batch.
    var syncs = Histogram()
    /// The time from a log write until it is durable.
    var appends = Histogram()
    /// The latency of HTTP requests.
    var requestLatencies = Histogram()
    /// How late the loop handled its deadlines.
    var lags = Histogram()
    /// How often each rare path was taken.
    private var marks = [UInt64](repeating: 0, count: Mark.allCases.count)

    subscript(mark: Mark) -> UInt64 { marks[Int(mark.rawValue)] }

    /// Adds the counters of a client loop.
    mutating func add(_ loop: Counters) {
        connections += loop.connections
        requests += loop.requests
        unauthenticated += loop.unauthenticated
        calls += loop.calls
        requestLatencies.add(loop.requestLatencies)
        for index in marks.indices { marks[index] += loop.marks[index] }
    }

    mutating func count(_ taken: MarkSet) {
        for mark in taken { marks[Int(mark.rawValue)] += 1 }
    }
}
