import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols

/// The options of `parley-bench state`.
struct StateOptions: BenchOptions {
    var url: WebSocketURL!
    /// The node's process ID, if its memory is to be shown.
    var process: Int?
    /// The state sizes to measure at, in megabytes of values, ascending.
    var sizes = [10, 100, 1000]
    var valueBytes = 400
    var inflight = 64
    var rewriteSeconds = 20

    static let usage = """
        Usage: parley-bench state --node HOST:PORT [--pid PID] [options]

        Writes registers to one node until its state reaches each of several sizes. At each size,
        overwrites existing registers for a while, and prints the write latencies. Start the
        nodes with RATE_LIMIT=0 and a STATE_LIMIT of twice the last size.

          --node HOST:PORT   the node's WebSocket port
          --pid PID          the node's process, whose memory is shown
          --sizes A,B,C      megabytes of values (default 10,100,1000)
          --value B          bytes of a value (default 400)
          --inflight N       writes in flight (default 64)
          --rewrite S        seconds of overwriting at each size (default 20)

        Exit codes: 0 every write succeeded; 1 no connection, or a write failed; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] {
        [
            .webSocket("--node", \.url).required(),
            .number("--pid", \.process, in: 1...(1 << 30)),
            .value("--sizes", \.sizes, parseSizes),
            .number("--value", \.valueBytes, in: 1...32_768),
            .number("--inflight", \.inflight, in: 1...4096),
            .number("--rewrite", \.rewriteSeconds, in: 0...86_400),
        ]
    }

    private static func parseSizes(_ text: String) throws -> [Int] {
        let sizes = text.split(separator: ",").map { Int($0) ?? 0 }
        guard let first = sizes.first, first > 0, sizes == sizes.sorted() else {
            throw UsageError("--sizes takes ascending megabytes like 10,100, not \(text)")
        }
        return sizes
    }
}

/// Grows a node's state by writing registers, and measures write latency meanwhile.
final class StateLoad: LoadGenerator, WebSocketClientHandler {
    private let options: StateOptions
    let loop = Loop()
    private let reader = JSONReader()
    private var client: WebSocketClient?
    private let value: [UInt8]
    /// Registers that exist or are being created.
    private var count: UInt64 = 0
    /// The register count for the current size. Once it is reached, writes go to existing
    /// registers.
    private var targetCount: UInt64 = 0
    private var prng = Prng(seed: 1)
    private var sentAt: [String: Int64] = [:]
    private var isPaused = true
    private var latencies = Histogram()
    private var failures = 0
    private var lastError: String?

    init(_ options: StateOptions) {
        self.options = options
        value = (0..<options.valueBytes).map { 97 + UInt8($0 % 26) }
    }

    func run() throws(BenchFailure) -> Bool {
        client = WebSocketClient(
            loop: loop, url: options.url, offersCompression: false, handler: self)
        let table = ResultTable([
            "MB": 7, "  phase": -9, "writes/s": 10, "p50 ms": 9, "p99 ms": 9, "longest ms": 12,
            "memory MB": 11,
        ])
        for size in options.sizes {
            targetCount = UInt64(size) * 1_000_000 / UInt64(options.valueBytes)
            table.printRow(try measure("grow", size) { _ in count >= targetCount })
            table.printRow(try measure("rewrite", size) { $0 >= Double(options.rewriteSeconds) })
        }
        if failures > 0 { Output.error("\(failures) writes failed: \(lastError ?? "")") }
        return failures == 0
    }

    /// Writes until the condition, given the elapsed seconds, holds and all writes are answered.
    /// Returns the table row. Throws if the connection closes or no reply arrives for a minute.
    private func measure(
        _ phase: String, _ size: Int, until isDone: (Double) -> Bool
    ) throws(BenchFailure) -> [String] {
        latencies = Histogram()
        isPaused = false
        let start = monotonicNanoseconds()
        let ticker = Timer(loop: loop)
        ticker.start(milliseconds: 100, repeating: 100) {}
        defer { ticker.close() }
        var answers = latencies.count
        var answeredAt = start
        fillWindow()
        while !isPaused || !sentAt.isEmpty {
            loop.runOnce()
            let now = monotonicNanoseconds()
            if isDone(Double(now - start) / 1e9) { isPaused = true }
            if latencies.count > answers {
                answers = latencies.count
                answeredAt = now
            }
            guard client != nil, now - answeredAt < 60_000_000_000 else {
                throw BenchFailure(lastError ?? "no answer")
            }
        }
        let seconds = Double(monotonicNanoseconds() - start) / 1e9
        let memory = options.process.flatMap { ProcessMemory(of: $0) }
        return [
            "\(size)", "  " + phase, fixed(Double(latencies.count) / seconds, 0),
            milliseconds(latencies.quantile(0.5), 1), milliseconds(latencies.quantile(0.99), 1),
            milliseconds(latencies.maximum, 1), memory.map { "\($0.resident / 1_000_000)" } ?? "-",
        ]
    }

    private func fillWindow() {
        guard let client, client.isOpen else { return }
        while !isPaused, sentAt.count < options.inflight {
            if count < targetCount { count += 1 }
            let number = count < targetCount ? count : prng.below(count) + 1
            // Scatter consecutive numbers across the key space, like the keys of real clients.
            let key = "key-" + String(number &* 0x9E37_79B9_7F4A_7C15, radix: 36)
            // With few registers, all of them may have a write in flight.
            guard sentAt[key] == nil else { return }
            sentAt[key] = monotonicNanoseconds()
            client.send(.writeRegister(key: key, .set(value: value), request: nil))
        }
    }

    func webSocketOpened(_ client: WebSocketClient) { fillWindow() }

    func webSocket(_ client: WebSocketClient, received text: [UInt8]) {
        let now = monotonicNanoseconds()
        switch try? ChatJSON.message(parsing: text, with: reader) {
        case .answered(let answer): recordResponse(answer.key, now)
        case .serviceFailed(_, let key, let error):
            failures += 1
            lastError = "register_set: \(error.code)"
            recordResponse(key, now)
        default: break
        }
        fillWindow()
    }

    private func recordResponse(_ key: String, _ now: Int64) {
        guard let sent = sentAt.removeValue(forKey: key) else { return }
        latencies.add(now - sent)
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        self.client = nil
        lastError = "\(end)"
    }
}
