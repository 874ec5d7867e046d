// The recipes of the library's README. test_swift.py checks that they are the same.

import ParleyClient

private func runOnOneHost(_ parley: Parley, makeReport: @escaping @Sendable () async throws -> Void)
    async throws
{
    do {
        try await parley.lock("nightly", keep: 600) { _ in try await makeReport() }
    } catch let error as ParleyError where error.kind == .locked {
        // Another host does it.
    }
}

/// Three hosts start at once, and a fourth after they have ended.
func oneHost() async throws {
    let runs = Collector<Bool>()
    let hosts = (0..<3).map { _ in Task { try await runOnOneHost(Parley()) { runs.add(true) } } }
    for host in hosts { try await host.value }
    try await runOnOneHost(Parley()) { runs.add(true) }
    expectEqual(runs.all.count, 1)
    let fence = try await Parley().state(ofLock: "nightly")["fence"].int!
    try await Parley().call("lock.release", "nightly", parameters: ["token": fence])
}
