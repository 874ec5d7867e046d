import Foundation
import Synchronization

/// Prints how many seeds are done, and the time left. `scripts/test` shows the latest line.
final class SeedProgress: Sendable {
    /// A line is printed after this many seeds.
    private static let interval = 50
    /// The estimate follows this many lines, because other tests share the cores at first.
    private static let window = 6

    private let total: Int
    private let state = Mutex<(done: Int, times: [ContinuousClock.Instant])>((0, []))

    init(total: Int) { self.total = total }

    /// - Parameter count: A divisor of `interval`.
    func finish(seeds count: Int) {
        state.withLock { state in
            state.done += count
            guard state.done.isMultiple(of: Self.interval) else { return }
            state.times = (state.times + [.now]).suffix(Self.window)
            let line = Self.line(done: state.done, of: total, times: state.times)
            FileHandle.standardError.write(Data("\(line)\n".utf8))
        }
    }

    /// - Parameter times: When the latest lines were printed, including this one.
    static func line(done: Int, of total: Int, times: [ContinuousClock.Instant]) -> String {
        let count = "Seeds: \(done) of \(total) done"
        guard done < total, times.count > 1 else { return count }
        let perSeed = (times[times.count - 1] - times[0]) / ((times.count - 1) * interval)
        let minutes = ((perSeed * (total - done)).components.seconds + 59) / 60
        return "\(count), about \(max(minutes, 1)) min left"
    }
}
