import LiveLoop
import ProgramKit

/// The options of `parley-bench fan-out` and `parley-bench nats`.
struct FanOutOptions: BenchOptions {
    var endpoints: [Endpoint] = []
    var senders = 1
    var receivers = 30
    var inflight = 16
    var size = 200
    var seconds = 10

    static let usage = """
        Usage: parley-bench fan-out --node HOST:PORT [options]
               parley-bench nats --node HOST:PORT [options]

        Sends messages to a chat room (fan-out), or to a NATS JetStream stream with three replicas
        (nats). Senders and receivers get all messages. Unlike parley-bench chat, they only count
        them. Prints how many messages were acknowledged per second, and their latency. The last
        line of the output is JSON.

          --node HOST:PORT   comma-separated servers; the connections are spread over them, and
                             the first sender connects to the first
          --senders N        connections that send (default 1)
          --receivers N      connections that only receive (default 30)
          --inflight K       unacknowledged messages per sender (default 16)
          --size BYTES       message size (default 200)
          --seconds S        length of the measurement, after a second of warm-up (default 10)

        Exit codes: 0 all messages were acknowledged and delivered; 1 some were not, or there is no
        connection; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .endpoints("--node", \.endpoints).required(),
            .number("--senders", \.senders, in: 1...256),
            .number("--receivers", \.receivers, in: 0...20_000),
            .number("--inflight", \.inflight, in: 1...65_536),
            .number("--size", \.size, in: 1...5000),
            .number("--seconds", \.seconds, in: 1...3_600),
        ]
    }
}

/// A connection of a `FanOutLoad`. It reports each delivery and acknowledgement to the load.
protocol FanOutClient: LoadConnection, SendableMetatype {
    static var command: String { get }

    /// Returns one client for each endpoint, once they can send and receive.
    static func connect(
        _ load: FanOutLoad<Self>, to endpoints: [Endpoint]
    ) throws(BenchFailure) -> [Self]

    /// Sends the load's payload, so that the acknowledgement names the slot.
    func send(from slot: Int)
}

/// Senders with windows of unacknowledged messages, and receivers that count them.
///
/// The load shares its cores with the servers, so a comparison is fair only if it does the same work
/// for each kind of server. An acknowledgement triggers the next message from its slot of the window.
final class FanOutLoad<Client: FanOutClient>: LoadGenerator {
    private let options: FanOutOptions
    let measurement = Measurement()
    let payload: [UInt8]
    /// The senders first.
    private var clients: [Client] = []
    /// When each slot's last message was sent. The slots are dealt out to the senders in turn.
    private var sentAt: [Int64]
    private(set) var sent = 0
    private var acknowledged = 0
    var delivered = 0
    private var isSending = true
    var loop: Loop { measurement.loop }

    init(_ options: FanOutOptions) {
        self.options = options
        payload = Array(repeating: UInt8(ascii: "a"), count: options.size)
        sentAt = Array(repeating: 0, count: options.senders * options.inflight)
    }

    func run() throws(BenchFailure) -> Bool {
        let endpoints = (0..<options.senders + options.receivers).map {
            options.endpoints[$0 % options.endpoints.count]
        }
        clients = try Client.connect(self, to: endpoints)
        if !measurement.hasFailed { measure() }
        return measurement.printSummary(Client.command)
    }

    func close() {
        for client in clients { client.close() }
    }

    /// Runs the loop until `condition` holds. A timeout fails the measurement.
    func wait(for what: @autoclosure () -> String, until condition: () -> Bool) {
        if !loop.run(within: 30, until: { condition() || measurement.hasFailed }) {
            measurement.fail("timed out waiting for \(what())")
        }
    }

    func onAcknowledged(_ slot: Int) {
        guard sent > 0, sentAt.indices.contains(slot) else {
            return measurement.fail("an acknowledgement of no message")
        }
        acknowledged += 1
        measurement.recordResponse(sentAt: sentAt[slot])
        if isSending { send(from: slot) }
    }

    private func measure() {
        for slot in sentAt.indices { send(from: slot) }
        measurement.run(seconds: options.seconds)
        isSending = false
        // NATS delivers a message before it is stored, so deliveries alone would leave the servers
        // busy during the next run.
        let expected = sent * clients.count
        wait(for: "\(sent - acknowledged) acknowledgements, \(expected - delivered) deliveries") {
            acknowledged == sent && delivered == expected
        }
    }

    private func send(from slot: Int) {
        sent += 1
        sentAt[slot] = monotonicNanoseconds()
        clients[slot % options.senders].send(from: slot)
    }
}
