// Calls of `cache.load` that overlap.

import ParleyClient

private struct LoadError: Error, Equatable {
    let run: Int
}

func sharedLoads() async throws {
    let cache = Parley(control("gateway").string!).cache
    /// Twelve calls. No loader goes on before all have begun. Each of them reads the key once, and
    /// the one that loads twice.
    func overlapping(
        _ key: String, _ runs: Collector<Int>,
        _ loader: @escaping @Sendable (Int) async throws -> Int
    ) -> [Task<Int, any Error>] {
        (0..<12).map { number in
            Task {
                try await cache.load(key, ttl: 60) {
                    try await until { control("reads", .string(key)).int! >= 13 }
                    runs.add(number)
                    return try await loader(number)
                }
            }
        }
    }

    let failures = Collector<Int>()
    for call in overlapping("s-load-fails", failures, { throw LoadError(run: $0) }) {
        do { check(try await call.value < 0) } catch let error as LoadError {
            expectEqual([error.run], failures.all)
        }
    }
    expectEqual(try await cache.load("s-load-fails", ttl: 60) { 7 }, 7)

    let successes = Collector<Int>()
    for call in overlapping("s-load-works", successes, { $0 }) {
        expectEqual([try await call.value], successes.all)
    }
    expectEqual(control("reads", "s-load-works"), 13)

    // One call that waits is canceled, and then the one that loads.
    let runs = Collector<Int>()
    let calls = overlapping("s-load-canceled", runs) {
        if runs.all.count == 1 { try await sleepForever() }
        return $0
    }
    try await until { !runs.all.isEmpty }
    let canceled = [(runs.all[0] + 1) % 12, runs.all[0]]
    for number in canceled {
        calls[number].cancel()
        do { check(try await calls[number].value < 0) } catch is CancellationError {}
    }
    for (number, call) in calls.enumerated() where !canceled.contains(number) {
        expectEqual([try await call.value], Array(runs.all.dropFirst()))
    }
}
