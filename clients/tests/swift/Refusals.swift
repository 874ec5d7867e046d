// Refusals that the library must recognize by their fields. A gateway sends them.

import ParleyClient

func roomByField() async throws {
    let (parley, ends) = (Parley(control("gateway").string!, batching: false), Collector<Bool>())
    try await parley.send("s-room", ["a": 1])
    let worker = Task {
        try await parley.work("s-room") { _ in
            for key in ["s-new", "s-final"] {
                ends.add((try? await parley.cache.set(key, 1, ttl: 1)) != nil)
            }
        }
    }
    try await until { try await parley.isEmpty("s-room") }
    worker.cancel()
    expectEqual(ends.all, [true, false])
}

func clockByField() async throws {
    let nodes = control("gateways").string!
    expectEqual(try await Parley(nodes, token: "a").cache.get("s-clock"), nil)
    _ = try await Parley(nodes, token: "a").rooms()
}

/// The gateway alters the proof in the first response to a handshake.
func wrongHandshake() async throws {
    _ = try await Parley(control("gateway").string!).rooms()
}

/// The gateway refuses each operation of a bulk as a node of release 1.3.0 does.
func manyAtOlderNode() async throws {
    await expectError(.other, "update the nodes first") {
        try await Parley(control("gateway").string!).sendMany("s-older", [["n": 1], ["n": 2]])
    }
}
