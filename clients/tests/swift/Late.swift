// The calls of test_swift_late.py, whose gateway holds requests back.

import ParleyClient

/// The gateway holds the first bulk back.
func lateJobs() async throws {
    let parley = Parley(control("gateway").string!)
    let ids = try await parley.sendMany(control("name").string!, (0..<5).map { ["n": $0] })
    expectEqual(Set(ids).count, 5)
}

/// The holder finishes while the gateway holds a renewal back.
func lateRenewal() async throws {
    let parley = Parley(control("gateway").string!)
    try await parley.lock(control("name").string!, ttl: 9, keep: 600) { _ in
        try await until { control("has_held") == true }
    }
}

/// The gateway holds the first attempt back, and refuses the second one.
func refusedLock() async throws {
    let (parley, name) = (Parley(control("gateway").string!), control("name").string!)
    await expectError(ParleyError.Kind(rawValue: control("expected").string!)!) {
        try await parley.lock(name, wait: 0) { _ in }
    }
}

func lateRoom() async throws {
    let parley = Parley(control("gateway").string!)
    let room = parley.room(control("name").string!, user: "ann", create: true)
    try await parley.chat.deleteRoom(room.id)
}

/// Rounds of concurrent calls, until a gateway has refused a bulk. All of them must succeed.
func concurrentSets() async throws {
    let parley = Parley("\(control("gateway").string!),\(control("other").string!)")
    let name = control("name").string!
    try await until {
        let sets = (0..<40).map { number in
            Task { try await parley.cache.set("\(name)-\(number)", 1, ttl: 60) }
        }
        for set in sets { _ = try await set.value }
        return control("has_refused") == true
    }
}
