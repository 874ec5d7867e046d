import Testing

@testable import ParleyStorage

@Suite("storage: the cost of many failed repairs")
struct RepairsTests {
    private static func holders(connected: [NodeID]) -> CopyHolders {
        var peers = StoragePeers()
        peers.voters = [node1, node2, node3].map { Member(id: $0, incarnation: Incarnation(1)) }
        peers.connected = connected
        return CopyHolders(peers, own: node1)
    }

    private let everyone = Self.holders(connected: [node2, node3])
    private let withoutNode3 = Self.holders(connected: [node2])

    /// Runs the rounds that are due, in which each source lacks each item. Returns the items' count.
    @discardableResult
    private func search(
        _ repairs: inout Repairs<Int, Int>, among holders: CopyHolders, at now: Instant = .zero
    ) -> Int {
        var count = 0
        while case let names = repairs.takeDueNames(limit: 16, at: now), !names.isEmpty {
            repairs.beginRound(names, among: holders)
            while let request = repairs.nextRequest(at: now, timeout: .seconds(1)) {
                repairs.onReply(to: request.id, from: request.source, lacks: request.names)
            }
            count += repairs.endRounds(among: holders).count
        }
        return count
    }

    private func lost(_ count: Int, among holders: CopyHolders) -> Repairs<Int, Int> {
        var repairs = Repairs<Int, Int>()
        for name in 0..<count { repairs.add(name, at: 0) }
        search(&repairs, among: holders)
        return repairs
    }

    @Test("giving up all items page by page visits each of them once", arguments: [200, 2_000])
    func pages(count: Int) {
        var repairs = lost(count, among: everyone)
        var visits = 0
        for start in stride(from: 0, to: count, by: 100) {
            #expect(repairs.failures.unrecoverableCount(among: everyone) == count - start)
            let page = repairs.failures.unrecoverable(among: everyone, limit: 100) { _ in
                visits += 1
                return true
            }
            #expect(page == Array(start..<start + 100))
            for name in page { repairs.remove(name) }
        }
        #expect(visits == count)
        #expect(repairs.failures == RepairFailures())
    }

    @Test("lost items are searched for less and less often")
    func laps() {
        // The pauses are 25.5 s, 51 s, 102 s and so on, up to 408 s.
        var repairs = lost(500, among: everyone)
        let counts = (1...1_200).map {
            search(&repairs, among: everyone, at: .zero + .seconds(Int64($0)))
        }
        #expect(counts[..<600].reduce(0, +) == 4 * 500)
        #expect(counts[600...].reduce(0, +) == 2 * 500)
    }

    @Test("items that are found after a lap postpone the next one")
    func laterItems() {
        var repairs = lost(1, among: everyone)
        for name in 1...500 { repairs.add(name, at: 0) }
        #expect(search(&repairs, among: everyone, at: .zero + .seconds(1)) == 500)
        #expect(search(&repairs, among: everyone, at: .zero + .seconds(26)) == 501)
    }

    @Test("the counts follow the members' answers and links")
    func counts() {
        var repairs = lost(5, among: everyone)
        repairs.classify(0, isDamage: false, laterCount: 0)
        repairs.classify(1, isDamage: true, laterCount: 7)
        #expect(repairs.failures.damaged(limit: 3) == [1, 2, 3])
        #expect(repairs.failures.unrecoverableCount(among: everyone) == 4)
        #expect(repairs.failures.count(awaitedFrom: node2, among: everyone) == 0)

        repairs.forgetReplies(of: node3)
        let failures = repairs.failures
        #expect(failures.damagedCount == 4)
        #expect(failures.unrecoverableCount(among: withoutNode3) == 0)
        #expect(failures.dependents(of: node3, among: withoutNode3, limit: 2) == [0, 1])
        #expect(failures.count(awaitedFrom: node2, among: withoutNode3) == 7)
        #expect(failures.count(awaitedFrom: node3, among: withoutNode3) == 5 + 7)
        var check = Invariants()
        repairs.checkInvariants(&check)
        #expect(check.failure == nil)
    }
}
