// A load of HTTP requests, with its measurements. Most kinds of work write to the servers.

import Glibc
import LiveLoop
import ProgramKit

/// The options of `parley-bench http`.
struct HTTPOptions: BenchOptions {
    var endpoints: [Endpoint] = []
    var workload = HTTPWorkload.Kind.read
    var connections = 128
    var seconds = 5
    var keys = 1_000

    static let usage = """
        Usage: parley-bench http --node HOST:PORT --work WORK [options]

        Sends requests over keep-alive connections, one at a time on each, and prints the
        throughput and latency. Every request must do its work, so read needs the cache values k0,
        k1 and so on. The last line of the output is JSON.

          --node HOST:PORT   comma-separated servers; the connections are spread over them
          --work WORK        \(HTTPWorkload.Kind.allCases.map(\.rawValue).joined(separator: ", "))
          --connections N    concurrent connections (default 128)
          --seconds S        length of the measurement (default 5)
          --keys N           distinct keys to read and write (default 1000)

        Exit codes: 0 all requests succeeded; 1 some failed, or there is no connection; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .endpoints("--node", \.endpoints).required(),
            .value("--work", \.workload, parseWorkload),
            .number("--connections", \.connections, in: 1...50_000),
            .number("--seconds", \.seconds, in: 1...3_600),
            .number("--keys", \.keys, in: 1...100_000_000),
        ]
    }

    private static func parseWorkload(_ text: String) throws -> HTTPWorkload.Kind {
        guard let workload = HTTPWorkload.Kind(rawValue: text) else {
            throw UsageError("unknown workload '\(text)'")
        }
        return workload
    }
}

/// Many connections, each with one request in flight.
final class HTTPLoad: LoadGenerator {
    private let options: HTTPOptions
    private let measurement = Measurement()
    private var connections: [HTTPLoadConnection] = []
    var loop: Loop { measurement.loop }

    init(_ options: HTTPOptions) { self.options = options }

    func run() -> Bool {
        connections = (0..<options.connections).map { number in
            HTTPLoadConnection(
                measurement, options.endpoints[number % options.endpoints.count],
                HTTPWorkload(options.workload, number, keys: options.keys))
        }
        measurement.run(seconds: options.seconds)
        return measurement.printSummary(options.workload.rawValue)
    }

    func close() {
        for connection in connections { connection.close() }
    }
}

/// One keep-alive connection with one request in flight.
///
/// It finds the end of a response in place, without `HTTP1ResponseParser` and its allocations: the
/// load shares its cores with the servers that it measures.
private final class HTTPLoadConnection: LoadConnection {
    private var workload: HTTPWorkload
    private var sentAt: Int64 = 0

    init(_ measurement: Measurement, _ endpoint: Endpoint, _ workload: HTTPWorkload) {
        self.workload = workload
        super.init(measurement, endpoint)
    }

    override func onConnected() { sendRequest(after: UnsafeRawBufferPointer(start: nil, count: 0)) }

    private func sendRequest(after responseBody: UnsafeRawBufferPointer) {
        guard let request = workload.next(responseBody) else {
            fail(responseBody)
            return onConnected()
        }
        sentAt = monotonicNanoseconds()
        stream?.write(request)
    }

    override func consume(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard let head = bytes.position(after: "\r\n\r\n") else { return 0 }
        if let length = bytes.number(after: "Content-Length: ") {
            guard bytes.count >= head + length else { return 0 }
        } else if bytes.position(after: "chunked") != nil {
            guard bytes.suffix(5).elementsEqual("0\r\n\r\n".utf8) else { return 0 }
        }
        if !bytes.hasPrefix("HTTP/1.1 200") { fail(bytes) }
        measurement.recordResponse(sentAt: sentAt)
        sendRequest(after: UnsafeRawBufferPointer(rebasing: bytes[head...]))
        return bytes.count
    }
}

extension UnsafeRawBufferPointer {
    func hasPrefix(_ text: StaticString) -> Bool {
        guard let baseAddress, count >= text.utf8CodeUnitCount else { return false }
        return memcmp(baseAddress, text.utf8Start, text.utf8CodeUnitCount) == 0
    }

    /// The integer that follows the first occurrence of `text`.
    func number(after text: StaticString) -> Int? {
        guard let start = position(after: text) else { return nil }
        let digits = self[start...].prefix(maxDigits).prefix { (0x30...0x39).contains($0) }
        return digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
    }

    /// The offset just past the first occurrence of `text`.
    func position(after text: StaticString) -> Int? {
        guard let start = baseAddress else { return nil }
        let length = text.utf8CodeUnitCount
        var offset = 0
        while offset + length <= count,
            let hit = memchr(
                start + offset, Int32(text.utf8Start.pointee), count - offset - length + 1)
        {
            offset = UnsafeRawPointer(hit) - start
            if memcmp(hit, text.utf8Start, length) == 0 { return offset + length }
            offset += 1
        }
        return nil
    }
}
