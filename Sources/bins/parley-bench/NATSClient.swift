import Glibc
import LiveNet
import Protocols

/// One connection to a NATS server, in its plain-text protocol (docs.nats.io, "Client Protocol").
final class NATSClient: LoadConnection {
    /// Called with a message's header line, `MSG subject sid [reply-to] length`, and its payload.
    typealias Receive = (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Void

    private let subjects: [String]
    private let receive: Receive
    /// The server has processed this client's subscriptions.
    private(set) var isReady = false

    init(
        _ measurement: Measurement, _ endpoint: Endpoint, subjects: [String],
        receive: @escaping Receive
    ) {
        self.subjects = subjects
        self.receive = receive
        super.init(measurement, endpoint)
    }

    override func onConnected() {
        var text = #"CONNECT {"verbose":false,"pedantic":false}"# + "\r\n"
        for (number, subject) in subjects.enumerated() { text += "SUB \(subject) \(number)\r\n" }
        // The PONG confirms that the server has processed everything before the PING.
        stream?.write(Array((text + "PING\r\n").utf8))
    }

    func publish(_ subject: String, replyTo: String, _ payload: [UInt8]) {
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
            if line.starts(with: "MSG ".utf8) {
                let payload = end
                end += Self.lastNumber(line) + 2
                guard end <= rest.count else { break }
                receive(line, UnsafeRawBufferPointer(rebasing: rest[payload..<(end - 2)]))
            } else if line.starts(with: "PING".utf8) {
                stream?.write(Array("PONG\r\n".utf8))
            } else if line.starts(with: "PONG".utf8) {
                isReady = true
            } else if line.starts(with: "-ERR".utf8) {
                measurement.fail(String(decoding: line, as: UTF8.self))
            }
            start += end
        }
        return start
    }

    private static func lastNumber(_ line: UnsafeRawBufferPointer) -> Int {
        var (number, scale) = (0, 1)
        for byte in line.suffix(maxDigits).reversed() {
            guard (0x30...0x39).contains(byte) else { break }
            number += Int(byte - 0x30) * scale
            scale *= 10
        }
        return number
    }
}
