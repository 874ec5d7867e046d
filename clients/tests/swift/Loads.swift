// Calls of `cache.load` that overlap.

import Foundation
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

extension Parley {
    /// The driver's command. The loader ends when the file `until` exists. The file `later` begins
    /// a second call.
    func load(_ command: JSON) async throws -> JSON {
        let key = command["key"].string!
        async let first: JSON = cache.load(key, ttl: 60) {
            if let path = command["until"].string {
                emit(["loading": true])
                try await waitForFile(path)
            }
            return command["value"]
        }
        guard let path = command["later"].string else { return [try await first] }
        try await waitForFile(path)
        let second: JSON = try await cache.load(key, ttl: 60) { .string("later") }
        return [try await first, second]
    }
}

func waitForFile(_ path: String) async throws {
    while !FileManager.default.fileExists(atPath: path) {
        try await Task.sleep(for: .milliseconds(10))
    }
}
