import Glibc
import LiveLoop

/// One connection to a NATS server, in its plain-text protocol (docs.nats.io, "Client Protocol").
///
/// Each slot of the window has its own reply subject: `ack.SLOT.PID-CLIENT`. The process ID keeps out
/// the replies that a slow server still sends for an earlier run.
final class NATSClient: LoadConnection, FanOutClient {
    static let command = "nats"

    private unowned let load: FanOutLoad<NATSClient>
    private let name: String
    /// The server has processed this client's subscriptions.
    private var isReady = false
    private var hasStream = false

    /// Retries until the stream has stored an empty message. New servers must elect a leader first,
    /// and may silently drop messages just after they confirm the stream. Creation is idempotent.
    static func connect(_ load: FanOutLoad<NATSClient>, to endpoints: [Endpoint]) -> [NATSClient] {
        let clients = endpoints.enumerated().map { NATSClient(load, $1, name: "\(getpid())-\($0)") }
        let settings = #"{"name":"bench","subjects":["bench"],"storage":"file","num_replicas":3}"#
        let first = clients[0]
        let timer = Timer(loop: load.loop)
        defer { timer.close() }
        timer.start(milliseconds: 100, repeating: 500) {
            guard clients.allSatisfy(\.isReady) else { return }
            first.publish("$JS.API.STREAM.CREATE.bench", replyTo: "made", Array(settings.utf8))
            first.publish("bench", replyTo: "ack.empty.\(first.name)", [])
        }
        load.wait(for: "the stream") { first.hasStream }
        return clients
    }

    private init(_ load: FanOutLoad<NATSClient>, _ endpoint: Endpoint, name: String) {
        self.load = load
        self.name = name
        super.init(load.measurement, endpoint)
    }

    override func onConnected() {
        let connect = #"CONNECT {"verbose":false,"pedantic":false}"#
        // The PONG confirms that the server has processed everything before the PING.
        stream?.write(Array("\(connect)\r\nSUB bench 0\r\nSUB ack.*.\(name) 1\r\nPING\r\n".utf8))
    }

    func send(from slot: Int) { publish("bench", replyTo: "ack.\(slot).\(name)", load.payload) }

    private func publish(_ subject: String, replyTo: String, _ payload: [UInt8]) {
        stream?.write { bytes in
            bytes += "PUB \(subject) \(replyTo) \(payload.count)\r\n".utf8
            bytes += payload
            bytes += "\r\n".utf8
        }
    }

    override func consume(_ bytes: UnsafeRawBufferPointer) -> Int {
        var start = 0
        while start < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[start...])
            guard var end = rest.position(after: "\r\n") else { break }
            let line = UnsafeRawBufferPointer(rebasing: rest[..<(end - 2)])
            if line.hasPrefix("MSG ") {
                let payload = end
                end += Self.lastNumber(line) + 2
                guard end <= rest.count else { break }
                onMessage(line, UnsafeRawBufferPointer(rebasing: rest[payload..<(end - 2)]))
            } else if line.hasPrefix("PING") {
                stream?.write(Array("PONG\r\n".utf8))
            } else if line.hasPrefix("PONG") {
                isReady = true
            } else if line.hasPrefix("-ERR") {
                fail(line)
            }
            start += end
        }
        return start
    }

    /// `line` is `MSG subject sid [reply-to] length`.
    private func onMessage(_ line: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer) {
        if line.hasPrefix("MSG bench ") {
            if !payload.isEmpty { load.delivered += 1 }
            return
        }
        let isSuccess = payload.position(after: #""error""#) == nil
        if line.hasPrefix("MSG ack.empty.") {
            hasStream = hasStream || isSuccess
        } else if isSuccess {
            load.onAcknowledged(line.number(after: "MSG ack.") ?? -1)
        } else {
            fail(payload)
        }
    }

    private static func lastNumber(_ line: UnsafeRawBufferPointer) -> Int {
        var number = 0
        var scale = 1
        for byte in line.suffix(maxDigits).reversed() {
            guard (0x30...0x39).contains(byte) else { break }
            number += Int(byte - 0x30) * scale
            scale *= 10
        }
        return number
    }
}
