import Console
import Glibc
import LiveNet
import Protocols

/// The options of `parley-bench http`.
struct HTTPOptions: BenchOptions {
    var endpoints: [Endpoint] = []
    var work = HTTPWork.Kind.read
    var connections = 128
    var seconds = 5
    var keys = 1_000

    static let usage = """
        Usage: parley-bench http --node HOST:PORT --work WORK [options]

        Asks over connections that stay open, one request after the other on each, and prints how many
        were answered a second and how long that took. scripts/bench-peers runs it against nodes of
        Parley, and against etcd and Redis if they are installed. The last line of the output is JSON.

          --node HOST:PORT   several with commas between them share the connections
          --work WORK        \(HTTPWork.Kind.allCases.map(\.rawValue).joined(separator: ", "))
          --connections N    (128)
          --seconds S        (5)
          --keys N           different values to read and write (1000)

        Exit codes: 0 all answers were good; 1 some were not, or there is no connection; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .endpoints("--node", \.endpoints).required(),
            .value("--work", \.work, parseWork),
            .number("--connections", \.connections, in: 1...50_000),
            .number("--seconds", \.seconds, in: 1...3_600),
            .number("--keys", \.keys, in: 1...100_000_000),
        ]
    }

    private static func parseWork(_ text: String) throws -> HTTPWork.Kind {
        guard let work = HTTPWork.Kind(rawValue: text) else {
            throw UsageError("there is no work '\(text)'")
        }
        return work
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
                HTTPWork(options.work, number, keys: options.keys))
        }
        measurement.run(seconds: options.seconds)
        return measurement.conclude(options.work.rawValue)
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
    private var work: HTTPWork
    private var sentAt: Int64 = 0

    init(_ measurement: Measurement, _ endpoint: Endpoint, _ work: HTTPWork) {
        self.work = work
        super.init(measurement, endpoint)
    }

    override func onConnected() { sendRequest(after: UnsafeRawBufferPointer(start: nil, count: 0)) }

    private func sendRequest(after responseBody: UnsafeRawBufferPointer) {
        let request = work.next(responseBody)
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
        // 404 is not an error: it means an empty queue or a missing key.
        let status = bytes.dropFirst(9).prefix(3)
        if !status.elementsEqual("200".utf8), !status.elementsEqual("404".utf8) {
            measurement.fail(String(decoding: bytes, as: UTF8.self))
        }
        measurement.answered(sentAt: sentAt)
        sendRequest(after: UnsafeRawBufferPointer(rebasing: bytes[head...]))
        return bytes.count
    }
}

extension UnsafeRawBufferPointer {
    /// The integer that follows the first occurrence of `text`.
    func number(after text: StaticString) -> Int? {
        guard let start = position(after: text) else { return nil }
        let digits = self[start...].prefix { (0x30...0x39).contains($0) }
        return digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
    }

    /// The offset just past the first occurrence of `text`.
    func position(after text: StaticString) -> Int? {
        guard let start = baseAddress else { return nil }
        let length = text.utf8CodeUnitCount
        var place = 0
        while place + length <= count,
            let hit = memchr(
                start + place, Int32(text.utf8Start.pointee), count - place - length + 1)
        {
            place = UnsafeRawPointer(hit) - start
            if memcmp(hit, text.utf8Start, length) == 0 { return place + length }
            place += 1
        }
        return nil
    }
}
