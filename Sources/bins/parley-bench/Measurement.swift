import Console
import LiveNet
import Protocols

/// Counts and times the answers to a load, in the same way for each server.
final class Measurement {
    let loop = Loop()
    /// What took how long, without the warm-up.
    private var times = Histogram()
    private var isCounting = false
    /// All answers. Whoever measures the servers' processor time from outside divides it by them.
    private var answers = 0
    private var failures = 0
    private var firstFailure = ""
    private var isOver = false
    private var seconds = 1
    /// The share of one core that the load took.
    private var cores = 0.0

    /// Something was not as it should be.
    var hasFailed: Bool { failures > 0 }

    /// What was sent at this time of the monotonic clock is answered.
    func answered(sentAt time: Int64) {
        answers += 1
        if isCounting { times.add(monotonicNanoseconds() - time) }
    }

    /// Notes a bad answer, or a connection that ended too early.
    func fail(_ what: String) {
        guard !isOver else { return }
        failures += 1
        if firstFailure.isEmpty { firstFailure = what }
    }

    /// Runs the load: for a second that does not count, and then for as long as is told.
    func run(seconds: Int) {
        loop.pass(milliseconds: 1_000)
        isCounting = true
        let before = processorSeconds()
        loop.pass(milliseconds: Int64(seconds) * 1_000)
        cores = (processorSeconds() - before) / Double(seconds)
        isCounting = false
        self.seconds = seconds
    }

    /// Prints the result for people, and then as JSON; returns whether it is good.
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
