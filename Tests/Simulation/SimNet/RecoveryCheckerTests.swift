import Protocols
import SimNet
import Testing

/// Each rule of `RecoveryChecker` fails on the history that breaks it, and only on that.
@Suite("The checker of recoveries")
struct RecoveryCheckerTests {
    /// Three hosts, of which all belong to cluster 1 at first.
    private struct History {
        var checker = RecoveryChecker(first: ClusterID(1), members: [true, true, true])
        private var operation = 0

        mutating func restore(_ backup: Int, on hosts: [Int], founders: [Int] = [0, 1, 2]) {
            for host in hosts {
                checker.replaceDirectory(
                    of: host, by: .restored(backup: backup, founders: founders))
            }
        }

        mutating func serve(in cluster: UInt64, on host: Int, isCommanded: Bool = false) throws {
            _ = checker.join(
                ClusterID(cluster), on: host, isCommanded: isCommanded, ReplicatedState())
            try checker.checkMember(host)
            try checker.served(on: host)
        }

        mutating func write(version: UInt64, on host: Int) throws {
            let request = ServiceMessage(
                Registers.self, "r0", command: RegisterOperation.set(value: []))
            try answer(request, with: .written(version: version), on: host)
        }

        mutating func readNothing(on host: Int) throws {
            let request = ServiceMessage(Registers.self, "r0", query: .value)
            try answer(request, with: .value(Registers()["r0"]), on: host)
        }

        private mutating func answer(
            _ request: ServiceMessage, with result: RegisterAnswer, on host: Int
        ) throws {
            operation += 1
            let answer = request.answered(result.encoded())
            try checker.observed(ClientID(0), .invoked(operation: operation, request), from: host)
            try checker.answered(answer, on: host)
            try checker.observed(ClientID(0), .returned(operation: operation, answer), from: host)
        }
    }

    private func expectViolation(_ words: String, _ body: () throws -> Void) {
        let violation = #expect(throws: Violation.self, performing: body)
        #expect(violation?.message.contains(words) == true)
    }

    @Test("a complete restore may lose writes, but must continue above their versions")
    func completeRestore() throws {
        var history = History()
        try history.write(version: 7, on: 0)
        history.restore(0, on: [0, 1, 2])
        #expect(history.checker.isRestoreComplete)
        try history.serve(in: 2, on: 0)
        try history.readNothing(on: 0)
        var repeating = history
        expectViolation("7 was handed out before") { try repeating.write(version: 7, on: 0) }
        try history.write(version: 1 << 53 - 1, on: 0)
        expectViolation("not below 2^53") { try history.write(version: 1 << 53, on: 0) }
    }

    @Test("a cluster keeps the writes that it has acknowledged")
    func lostWrite() throws {
        var history = History()
        try history.write(version: 7, on: 0)
        expectViolation("7 was acknowledged") { try history.readNothing(on: 1) }
    }

    @Test("all founders need the same backup", arguments: [false, true])
    func differentBackups(isCommanded: Bool) {
        var history = History()
        history.restore(0, on: [0, 1])
        history.restore(1, on: [2])
        #expect(!history.checker.isRestoreComplete)
        expectViolation("founder node3") {
            try history.serve(in: 2, on: 0, isCommanded: isCommanded)
        }
    }

    @Test("a node that is restored alone needs empty peers, or the explicit command")
    func singleFounder() throws {
        var history = History()
        history.restore(0, on: [0], founders: [0])
        history.checker.replaceDirectory(of: 1, by: .empty)
        var early = history
        expectViolation("before it belongs to a cluster") { try early.readNothing(on: 0) }
        expectViolation("node3 was not emptied") { try early.serve(in: 2, on: 0) }
        var commanded = history
        try commanded.serve(in: 2, on: 0, isCommanded: true)
        try commanded.serve(in: 1, on: 2)
        try commanded.write(version: 9, on: 0)
        expectViolation("another cluster has handed out") {
            try commanded.write(version: 9, on: 2)
        }
        history.checker.replaceDirectory(of: 2, by: .empty)
        try history.serve(in: 2, on: 0)
        expectViolation("beside a newer cluster") { try history.serve(in: 1, on: 2) }
    }

    @Test("a directory that is restored again is no member of the first restore's cluster")
    func repeatedRestore() throws {
        var history = History()
        history.restore(0, on: [0, 1, 2])
        try history.serve(in: 2, on: 0)
        history.restore(0, on: [1])
        #expect(!history.checker.isRestoreComplete)
        expectViolation("older than its restored directory") { try history.serve(in: 2, on: 1) }
    }
}
