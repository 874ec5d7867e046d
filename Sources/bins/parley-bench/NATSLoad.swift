import Console
import Glibc
import LiveNet
import Protocols

/// The options of `parley-bench nats`.
struct NATSOptions: BenchOptions {
    var endpoints: [Endpoint] = []
    var receivers = 30
    var inflight = 16
    var size = 200
    var seconds = 10

    static let usage = """
        Usage: parley-bench nats --node HOST:PORT [options]

        The NATS JetStream equivalent of parley-bench chat with one sender: publishes messages to a
        stream with three replicas, while subscribers receive them. Prints how many messages were
        acknowledged per second, and their latency. The last line of the output is JSON.

          --node HOST:PORT   comma-separated servers that share the subscribers; the publisher
                             connects to the first
          --receivers N      subscribers (default 30)
          --inflight K       unacknowledged messages (default 16)
          --size BYTES       message size (default 200)
          --seconds S        length of the measurement, after a second of warm-up (default 10)

        Exit codes: 0 all messages were acknowledged and delivered; 1 some were not, or there is no
        connection; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .endpoints("--node", \.endpoints).required(),
            .number("--receivers", \.receivers, in: 0...20_000),
            .number("--inflight", \.inflight, in: 1...65_536),
            .number("--size", \.size, in: 1...5000),
            .number("--seconds", \.seconds, in: 1...3_600),
        ]
    }
}

/// One publisher with a window of unacknowledged messages, and several subscribers.
///
/// Each slot of the window has its own reply subject: `ack.0.PID`, `ack.1.PID` and so on. A reply
/// triggers the next message from the same slot. The process ID keeps out the replies that a slow
/// server still sends for an earlier run.
final class NATSLoad: LoadGenerator {
    private let options: NATSOptions
    private let measurement = Measurement()
    /// The publisher first, then the subscribers.
    private var clients: [NATSClient] = []
    private let payload: [UInt8]
    private let replySubjects: [String]
    /// When each slot's last message was sent.
    private var sentAt: [Int64]
    private var published = 0
    private var acknowledged = 0
    private var delivered = 0
    private var hasStream = false
    private var isSending = true
    var loop: Loop { measurement.loop }

    init(_ options: NATSOptions) {
        self.options = options
        payload = Array(repeating: UInt8(ascii: "a"), count: options.size)
        replySubjects = (0..<options.inflight).map { "ack.\($0).\(getpid())" }
        sentAt = Array(repeating: 0, count: options.inflight)
    }

    func run() -> Bool {
        connect()
        if createStream() { measure() }
        return measurement.printSummary("nats")
    }

    func close() {
        for client in clients { client.close() }
    }

    private func connect() {
        let endpoints = options.endpoints
        let subjects = ["ack.*.\(getpid())", "stored"]
        let publisher = NATSClient(measurement, endpoints[0], subjects: subjects) {
            [unowned self] in onReply($0, $1)
        }
        let subscribers = (0..<options.receivers).map { number in
            NATSClient(measurement, endpoints[number % endpoints.count], subjects: ["bench"]) {
                [unowned self] _, payload in if !payload.isEmpty { delivered += 1 }
            }
        }
        clients = [publisher] + subscribers
    }

    /// Retries until the stream has stored an empty message. New servers must elect a leader first,
    /// and may silently drop messages just after they confirm the stream. Creation is idempotent.
    private func createStream() -> Bool {
        let settings = #"{"name":"bench","subjects":["bench"],"storage":"file","num_replicas":3}"#
        let timer = Timer(loop: loop)
        defer { timer.close() }
        timer.start(milliseconds: 10, repeating: 500) { [unowned self] in
            guard clients.allSatisfy(\.isReady) else { return }
            clients[0].publish(
                "$JS.API.STREAM.CREATE.bench", replyTo: "made", Array(settings.utf8))
            clients[0].publish("bench", replyTo: "stored", [])
        }
        _ = loop.run(within: 30) { hasStream || measurement.hasFailed }
        if !hasStream { measurement.fail("there is no stream after 30 seconds") }
        return hasStream
    }

    private func measure() {
        for slot in sentAt.indices { send(from: slot) }
        measurement.run(seconds: options.seconds)
        isSending = false
        // Subscribers get a message before it is stored, so deliveries alone would leave the
        // servers busy during the next run.
        if !loop.run(within: 10, until: { isSettled || measurement.hasFailed }) {
            measurement.fail(
                "\(acknowledged) acknowledgements and \(delivered) deliveries "
                    + "of \(published) messages")
        }
    }

    private var isSettled: Bool {
        acknowledged == published && delivered == published * options.receivers
    }

    private func send(from slot: Int) {
        guard isSending else { return }
        published += 1
        sentAt[slot] = monotonicNanoseconds()
        clients[0].publish("bench", replyTo: replySubjects[slot], payload)
    }

    private func onReply(_ line: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer) {
        let isSuccess = payload.position(after: #""error""#) == nil
        guard let slot = line.number(after: "MSG ack.") else {
            // A reply to the empty message of `createStream`.
            hasStream = hasStream || isSuccess
            return
        }
        guard sentAt.indices.contains(slot) else {
            measurement.fail("a reply to no message: " + String(decoding: line, as: UTF8.self))
            return
        }
        if !isSuccess { measurement.fail(String(decoding: payload, as: UTF8.self)) }
        acknowledged += 1
        measurement.recordResponse(sentAt: sentAt[slot])
        send(from: slot)
    }
}
