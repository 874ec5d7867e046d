import Console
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

        Exit codes: 0 all messages arrived; 1 some did not, or there is no connection; 2 bad arguments.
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
/// Each slot of the window has its own reply subject: `ack.0`, `ack.1` and so on. A reply triggers
/// the next message from the same slot.
final class NATSLoad: LoadGenerator {
    private let options: NATSOptions
    private let measurement = Measurement()
    /// The publisher first, then the subscribers.
    private var clients: [NATSClient] = []
    private let payload: [UInt8]
    /// When each slot's last message was sent.
    private var sentAt: [Int64]
    private var published = 0
    private var delivered = 0
    private var hasStream = false
    private var isSending = true
    var loop: Loop { measurement.loop }

    init(_ options: NATSOptions) {
        self.options = options
        payload = Array(repeating: UInt8(ascii: "a"), count: options.size)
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
        let publisher = NATSClient(measurement, endpoints[0], subjects: ["ack.*", "made"]) {
            [unowned self] in onReply($0, $1)
        }
        let subscribers = (0..<options.receivers).map { number in
            NATSClient(measurement, endpoints[number % endpoints.count], subjects: ["bench"]) {
                [unowned self] _, _ in delivered += 1
            }
        }
        clients = [publisher] + subscribers
    }

    /// Retries until the stream exists, because new servers must elect a leader first. The request
    /// is idempotent.
    private func createStream() -> Bool {
        let settings = #"{"name":"bench","subjects":["bench"],"storage":"file","num_replicas":3}"#
        let timer = Timer(loop: loop)
        defer { timer.close() }
        timer.start(milliseconds: 10, repeating: 500) { [unowned self] in
            guard clients.allSatisfy(\.isReady) else { return }
            clients[0].publish(
                "$JS.API.STREAM.CREATE.bench", replyTo: "made", Array(settings.utf8))
        }
        _ = loop.run(within: 30) { hasStream || measurement.hasFailed }
        if !hasStream { measurement.fail("there is no stream after 30 seconds") }
        return hasStream
    }

    private func measure() {
        for slot in sentAt.indices { send(from: slot) }
        measurement.run(seconds: options.seconds)
        isSending = false
        let isComplete = loop.run(within: 10) { delivered == published * options.receivers }
        if !isComplete {
            measurement.fail("\(delivered) deliveries of \(published) messages")
        }
    }

    private func send(from slot: Int) {
        guard isSending else { return }
        published += 1
        sentAt[slot] = monotonicNanoseconds()
        clients[0].publish("bench", replyTo: "ack.\(slot)", payload)
    }

    private func onReply(_ line: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer) {
        let isSuccess = payload.position(after: #""error""#) == nil
        guard let slot = line.number(after: "MSG ack.") else {
            // A reply to the stream's creation. It is an error until there is a leader.
            hasStream = hasStream || isSuccess
            return
        }
        if !isSuccess { measurement.fail(String(decoding: payload, as: UTF8.self)) }
        measurement.recordResponse(sentAt: sentAt[slot])
        send(from: slot)
    }
}
