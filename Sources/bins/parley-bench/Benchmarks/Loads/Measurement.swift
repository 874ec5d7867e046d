import LiveLoop
import ProgramKit

/// Measures the throughput and latency of a load, in the same way for every kind of server.
final class Measurement {
    let loop = Loop()
    /// Excludes the warm-up.
    private var latencies = Histogram()
    private var isMeasuring = false
    /// Includes the warm-up. Scripts divide the servers' CPU time by this count.
    private var answers = 0
    private var failures = 0
    private var firstFailure = ""
    private var isFinished = false
    private var seconds = 1
    /// The CPU usage of the load generator, as a fraction of one core.
    private var cores = 0.0

    var hasFailed: Bool { failures > 0 }

    /// `time` is in nanoseconds of the monotonic clock.
    func recordResponse(sentAt time: Int64) {
        answers += 1
        if isMeasuring { latencies.add(monotonicNanoseconds() - time) }
    }

    /// Records an error response, or a connection that closed too early.
    func fail(_ message: String) {
        guard !isFinished else { return }
        failures += 1
        if firstFailure.isEmpty { firstFailure = message }
    }

    /// Runs the loop for one second of warm-up, then measures for `seconds`.
    func run(seconds: Int) {
        loop.runFor(milliseconds: 1_000)
        isMeasuring = true
        let before = processorSeconds()
        loop.runFor(milliseconds: Int64(seconds) * 1_000)
        cores = (processorSeconds() - before) / Double(seconds)
        isMeasuring = false
        self.seconds = seconds
    }

    /// Prints the result as text and as JSON. Returns whether the benchmark passed.
    func printSummary(_ name: String) -> Bool {
        if latencies.count == 0 { fail("no response during the measurement") }
        isFinished = true
        let rate = fixed(Double(latencies.count) / Double(seconds), 0)
        let passed = failures == 0
        Output.line(column(name, 12) + column(rate, 10) + " a second   " + latencies.summary)
        if failures > 0 { Output.error("\(failures) failures, the first: \(firstFailure)") }
        var fields: JSONFields = ["ok": passed, "answers": answers, "per_s": JSONLiteral(rate)]
        fields += latencies.json()
        fields += ["cpu_cores": JSONLiteral(cores)]
        printResult(of: name, fields)
        return passed
    }
}
