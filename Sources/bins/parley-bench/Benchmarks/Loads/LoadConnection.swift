import LiveLoop

/// The most digits that a load reads of a number from a server. More could overflow an `Int`.
let maxDigits = 18

/// A TCP connection of a load. It reports failures to the measurement, and buffers incomplete
/// messages; a subclass speaks the protocol.
class LoadConnection: StreamHandler {
    unowned let measurement: Measurement
    private(set) var stream: Stream?
    private var unconsumed: [UInt8] = []

    init(_ measurement: Measurement, _ endpoint: Endpoint) {
        self.measurement = measurement
        Connector(loop: measurement.loop, host: endpoint.host, port: endpoint.port) {
            [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let stream):
                self.stream = stream
                stream.start(self)
                onConnected()
            case .failure(let error): measurement.fail("\(error)")
            }
        }
    }

    func onConnected() {}

    /// Handles the complete messages at the start of `bytes`, and returns their total length.
    func consume(_ bytes: UnsafeRawBufferPointer) -> Int { bytes.count }

    func close() { stream?.close() }

    func fail(_ reply: UnsafeRawBufferPointer) {
        measurement.fail(String(decoding: reply, as: UTF8.self))
    }

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        // Nearly every read ends at a message boundary, and is parsed without a copy.
        if unconsumed.isEmpty {
            let count = consume(bytes)
            if count < bytes.count { unconsumed += bytes[count...] }
        } else {
            unconsumed += bytes
            let count = unconsumed.withUnsafeBytes(consume)
            unconsumed.removeFirst(count)
        }
    }

    func streamReachedEnd(_ stream: Stream) { measurement.fail("a connection ended") }
    func stream(_ stream: Stream, closed end: StreamEnd) {
        self.stream = nil
        measurement.fail("a connection ended: \(end)")
    }
}
