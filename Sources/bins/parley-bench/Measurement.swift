import Console
import LiveNet
import Protocols

/// Measures the throughput and latency of a load, in the same way for every kind of server.
final class Measurement {
    let loop = Loop()
    /// Excludes the warm-up.
    private var times = Histogram()
    private var isCounting = false
    /// Includes the warm-up. Scripts divide the servers' CPU time by this count.
    private var answers = 0
    private var failures = 0
    private var firstFailure = ""
    private var isOver = false
    private var seconds = 1
    /// The CPU usage of the load generator, as a fraction of one core.
    private var cores = 0.0

    var hasFailed: Bool { failures > 0 }

    /// `time` is in nanoseconds of the monotonic clock.
    func answered(sentAt time: Int64) {
        answers += 1
        if isCounting { times.add(monotonicNanoseconds() - time) }
    }

    /// Records an error response, or a connection that closed too early.
    func fail(_ what: String) {
        guard !isOver else { return }
        failures += 1
        if firstFailure.isEmpty { firstFailure = what }
    }

    /// Runs the loop for one second of warm-up, then measures for `seconds`.
    func run(seconds: Int) {
        loop.pass(milliseconds: 1_000)
        isCounting = true
        let before = processorSeconds()
        loop.pass(milliseconds: Int64(seconds) * 1_000)
        cores = (processorSeconds() - before) / Double(seconds)
        isCounting = false
        self.seconds = seconds
    }

    /// Prints the result as text and as JSON. Returns whether the benchmark passed.
    func conclude(_ name: String) -> Bool {
        isOver = true
        let rate = fixed(Double(times.count) / Double(seconds), 0)
        let isGood = failures == 0 && times.count > 0
        Output.line(column(name, 12) + column(rate, 10) + " a second   " + times.text)
        if failures > 0 { Output.error("\(failures) failures, such as: \(firstFailure)") }
        var fields: JSONFields = ["ok": isGood, "answers": answers, "per_s": JSONLiteral(rate)]
        fields += times.json()
        fields += ["cpu_cores": JSONLiteral(cores)]
        printResult(of: name, fields)
        return isGood
    }
}
