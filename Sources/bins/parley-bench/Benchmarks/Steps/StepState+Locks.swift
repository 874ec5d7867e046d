import Protocols

/// Lock benchmarks. Each state is built at its usual size, given here, and at ten times that. Each row
/// runs on a copy of its state. In an `.ask` row, `$0` is the request's position in a batch or bulk.
extension StepState {
    static var locks: [StepState] {
        [
            StepState("lock-holders", 10_000) { node, size in
                let last = fence(node.fill(size) { acquire("a", by: "o\($0)", isShared: true) })
                node.fill(size) { acquire("b\($0)", by: "ann") }
                return [
                    .ask("acquire") { acquire("a", by: "new\($0)", isShared: true) },
                    .ask("wait") { _ in acquire("a", by: "ann", waits: true) },
                    .ask("renew") {
                        .lock("a", .renew(fence: last - UInt64($0), lease: .seconds(9)))
                    },
                    .ask("extend") { .lock("a", .extend(fence: last - UInt64($0), lease: nil)) },
                    .ask("release") { .lock("a", .release(fence: last - UInt64($0))) },
                    .ask("release without a fence", fails: true) { _ in
                        .lock("a", .release(fence: nil))
                    },
                    .ask("state") { _ in .locks(.state, "a") },
                    .ask("list") { _ in .locks(.list, "") },
                    .expiry,
                ]
            },
            // A node admits 65,536 waiting requests, and half of them from one caller.
            StepState("lock-waiters", 6_000) { node, size in
                let held = fence(node.ask(acquire("a", by: "ann")))
                for number in 0..<size {
                    let client =
                        number < size / 2 ? TimedNode.client : node.connect(as: "u\(number)")
                    node.ask(
                        acquire("a", by: "o\(number)", isShared: true, waits: true), from: client)
                }
                return [
                    .ask("release") { _ in .lock("a", .release(fence: held)) },
                    StepRow(name: "wait") {
                        $0.ask(acquire("a", by: "o0", waits: true), from: $0.connect(as: "ben"))
                    },
                    .expiry, .disconnect, .withdrawal, .sessionEnd, .sessionLoss,
                ]
            },
            // Each owner holds one lock and waits for the next.
            StepState("lock-chain", 3_000) { node, size in
                node.fill(size + 1) { acquire("l\($0)", by: "o\($0)") }
                for number in 0..<size {
                    node.ask(acquire("l\(number + 1)", by: "o\(number)", waits: true))
                }
                return [
                    .ask("deadlock search", fails: true) { _ in
                        acquire("l0", by: "o\(size)", waits: true)
                    },
                    .expiry,
                ]
            },
        ]
    }

    private static func acquire(
        _ name: String, by owner: String, isShared: Bool = false, waits: Bool = false
    ) -> ServiceMessage {
        let options = AcquireOptions(
            owner: owner, isShared: isShared, lease: TimedNode.life,
            wait: waits ? TimedNode.life : .zero)
        return .lock(name, .acquire(options))
    }

    private static func fence(_ answer: ServiceMessage?) -> UInt64 {
        guard case .granted(let grant)? = answer?.answer(of: Locks.self) else {
            preconditionFailure("the lock must be granted")
        }
        return grant.fence
    }
}
