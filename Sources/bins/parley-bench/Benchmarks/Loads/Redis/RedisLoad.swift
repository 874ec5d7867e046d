// The counterpart of `parley-bench http` for Redis, in its own protocol.

import LiveLoop
import ProgramKit
import Protocols

/// The options of `parley-bench redis`.
struct RedisOptions: BenchOptions {
    enum Work: String {
        /// Reads a value, which must exist.
        case read
        /// Adds an entry to a stream, reads one as a member of a group, and acknowledges it.
        case queue
    }

    var endpoints: [Endpoint] = []
    var work = Work.read
    var connections = 128
    var seconds = 5
    var keys = 1_000
    var replicas = 0

    static let usage = """
        Usage: parley-bench redis --node HOST:PORT --work WORK [options]

        Gives Redis the work of parley-bench http, and checks each reply. The last line of the
        output is JSON.

          --node HOST:PORT   the primary
          --work WORK        read: needs the keys k0, k1 and so on
                             queue: needs the streams q0 to q15, each with the group g
          --replicas N       send WAITAOF with each command, so that it waits until the primary and
                             N replicas have synced (default 0: no WAITAOF). Needs Redis 7.2
          --connections N    concurrent connections (default 128)
          --seconds S        length of the measurement (default 5)
          --keys N           distinct keys to read (default 1000)

        Exit codes: 0 all commands succeeded; 1 some failed, or there is no connection; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .endpoints("--node", \.endpoints).required(),
            .value("--work", \.work) { text in
                guard let work = Work(rawValue: text) else {
                    throw UsageError("unknown workload '\(text)'")
                }
                return work
            },
            .number("--replicas", \.replicas, in: 0...100),
            .number("--connections", \.connections, in: 1...50_000),
            .number("--seconds", \.seconds, in: 1...3_600),
            .number("--keys", \.keys, in: 1...100_000_000),
        ]
    }

    func validate() throws(UsageError) {
        guard endpoints.count == 1 else { throw UsageError("--node takes one address") }
    }
}

/// Many connections, each with one command in flight.
final class RedisLoad: LoadGenerator {
    private let options: RedisOptions
    private let measurement = Measurement()
    private var connections: [RedisConnection] = []
    var loop: Loop { measurement.loop }

    init(_ options: RedisOptions) { self.options = options }

    func run() -> Bool {
        connections = (0..<options.connections).map { RedisConnection(measurement, options, $0) }
        measurement.run(seconds: options.seconds)
        return measurement.printSummary("redis-" + options.work.rawValue)
    }

    func close() {
        for connection in connections { connection.close() }
    }
}

/// Stops at the first reply that does not show the expected work.
private final class RedisConnection: LoadConnection {
    private enum Command { case get, add, take, acknowledge }

    private let options: RedisOptions
    private let name: String
    private let queue: String
    private var prng: Prng
    private var command = Command.get
    private var sentAt: Int64 = 0
    private var reply = RedisReply()
    private var syncReply = RedisReply()

    init(_ measurement: Measurement, _ options: RedisOptions, _ number: Int) {
        self.options = options
        name = "c\(number)"
        queue = "q\(number % 16)"
        prng = Prng(seed: UInt64(number) + 1)
        super.init(measurement, options.endpoints[0])
    }

    override func onConnected() { beginSequence() }

    override func consume(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard var end = reply.parse(bytes, from: 0) else { return 0 }
        if options.replicas > 0 {
            guard let syncEnd = syncReply.parse(bytes, from: end) else { return 0 }
            end = syncEnd
        }
        guard isExpected else {
            fail(bytes)
            return end
        }
        measurement.recordResponse(sentAt: sentAt)
        switch command {
        case .get, .acknowledge: beginSequence()
        case .add:
            send(.take, ["XREADGROUP", "GROUP", "g", name, "COUNT", "1", "STREAMS", queue, ">"])
        case .take:
            let id = String(decoding: bytes[reply.strings[1]], as: UTF8.self)
            send(.acknowledge, ["XACK", queue, "g", id])
        }
        return end
    }

    private var isExpected: Bool {
        // WAITAOF returns how many primaries and how many replicas have synced.
        let synced = syncReply.integers
        if options.replicas > 0, synced.count != 2 || synced[0] != 1 || synced[1] < options.replicas
        {
            return false
        }
        return switch command {
        case .get, .add: reply.strings.count == 1
        // The stream, and the ID, field and value of one entry.
        case .take: reply.strings.count == 4
        case .acknowledge: reply.integers == [1]
        }
    }

    private func beginSequence() {
        switch options.work {
        case .read: send(.get, ["GET", "k\(prng.below(UInt64(options.keys)))"])
        case .queue: send(.add, ["XADD", queue, "*", "data", "0123456789abcdef"])
        }
    }

    private func send(_ command: Command, _ words: [String]) {
        self.command = command
        sentAt = monotonicNanoseconds()
        let replicas = options.replicas
        stream?.write { bytes in
            Self.encode(words, into: &bytes)
            // A replica reports this sync when the next client asks, or after up to 1 s. So a lone
            // client should send WAIT first, but that makes 128 clients slower.
            if replicas > 0 { Self.encode(["WAITAOF", "1", "\(replicas)", "0"], into: &bytes) }
        }
    }

    private static func encode(_ words: [String], into bytes: inout [UInt8]) {
        bytes += "*\(words.count)\r\n".utf8
        for word in words {
            bytes += "$\(word.utf8.count)\r\n".utf8
            bytes += word.utf8
            bytes += "\r\n".utf8
        }
    }
}
