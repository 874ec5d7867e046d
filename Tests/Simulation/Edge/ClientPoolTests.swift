import Protocols
import Testing

@testable import ParleyWeb

private func id(_ number: Int) -> ConnectionID {
    ConnectionID(slot: UInt32(number), generation: 1)
}

/// A pool whose connections are numbered from 0 in list order.
private func pool(
    limit: Int = 1_600, requiresTokens: Bool = true, _ holdings: [(String?, Int)]
) -> ClientPool {
    var pool = ClientPool(limit: limit, requiresTokens: requiresTokens)
    for (number, (caller, amount)) in holdings.enumerated() {
        pool.open(id(number), amount: amount)
        pool.assign(id(number), to: caller)
    }
    return pool
}

extension ClientPool {
    /// Charges a connection, and returns the numbers of the connections evicted as a result.
    fileprivate mutating func charge(_ amount: Int, to number: Int) -> [Int] {
        add(amount, to: id(number))
        return evictExcess(after: id(number)).map { Int($0.connection.slot) }
    }
}

@Suite("Client pool")
struct ClientPoolTests {
    @Test("nothing is evicted within the limit")
    func withinLimit() {
        var pool = pool([("ann", 1_000), (nil, 500)])
        #expect(pool.charge(100, to: 0) == [])
        #expect(pool.used == 1_600)
    }

    @Test("anonymous connections are evicted first, oldest first regardless of size")
    func anonymous() {
        var pool = pool([("ann", 1_000), (nil, 50), (nil, 400), (nil, 100)])
        #expect(pool.charge(200, to: 0) == [1, 2])
    }

    @Test("next, the biggest caller loses its largest connection, whoever caused the excess")
    func largestCaller() {
        var pool = pool([("ann", 300), ("ann", 400), ("ann", 300), ("ben", 500)])
        pool.add(200, to: id(3))
        #expect(
            pool.evictExcess(after: id(3)) == [
                ClientPool.Eviction(connection: id(1), caller: "ann")
            ])
        #expect(pool.used == 1_300)
    }

    @Test(
        "a caller who keeps the pool full does not displace clients that are about to authenticate")
    func reserve() {
        var pool = pool([("ann", 800), ("ann", 700), (nil, 100)])
        #expect(pool.charge(1, to: 1) == [0])
    }

    @Test("without tokens the largest connection is evicted; on a tie, the one that grew")
    func open() {
        var pool = pool(requiresTokens: false, [(nil, 10), (nil, 700), (nil, 800), (nil, 0)])
        #expect(pool.charge(100, to: 0) == [2])
        #expect(pool.charge(100, to: 0) == [])
        #expect(pool.charge(700, to: 3) == [3])
    }

    @Test("a new connection displaces an anonymous one, or one of a caller that holds many")
    func room() {
        let modest: [(String?, Int)] = (0..<29).map { ("user\($0)", 1) }
        var full = pool(limit: 32, modest + [("ann", 1), ("ann", 1), (nil, 1)])
        #expect(full.makeRoom() == ClientPool.Eviction(connection: id(31), caller: nil))
        #expect(full.makeRoom() == nil)
        full.assign(id(28), to: "ann")
        #expect(full.makeRoom() == ClientPool.Eviction(connection: id(28), caller: "ann"))
    }

    @Test("the usage names the caller that holds the most")
    func usage() {
        var pool = pool([("ann", 400), ("ann", 400), ("ben", 700)])
        #expect(pool.usage("p") == PoolUsage("p", used: 1_500, limit: 1_600, caller: "ann"))
        pool.assign(id(0), to: nil)
        pool.assign(id(1), to: nil)
        #expect(pool.usage("p").caller == "no token")
    }

    @Test(
        "after random operations the total is correct and within the limit",
        arguments: [true, false])
    func random(requiresTokens: Bool) {
        var prng = Prng(seed: 9)
        var pool = ClientPool(limit: 1_000, requiresTokens: requiresTokens)
        var amounts = [Int?](repeating: nil, count: 30)
        for _ in 0..<2_000 {
            let (number, amount) = (prng.int(in: 0..<30), prng.int(in: 1..<150))
            switch (amounts[number], prng.int(in: 0..<5)) {
            case (nil, 0): pool.add(amount, to: id(number))
            case (nil, _):
                pool.open(id(number), amount: amount)
                amounts[number] = amount
            case (_, 0):
                pool.close(id(number))
                amounts[number] = nil
            case (_, 1): pool.assign(id(number), to: [nil, "a", "b", "c"][amount % 4])
            case (let old?, _):
                pool.add(amount - old, to: id(number))
                amounts[number] = amount
            }
            for eviction in pool.evictExcess(after: id(number)) {
                amounts[Int(eviction.connection.slot)] = nil
            }
            #expect(pool.used == amounts.reduce(0) { $0 + ($1 ?? 0) } && pool.used <= 1_000)
        }
    }
}

@Suite("Download queue")
struct DownloadQueueTests {
    @Test("a caller's excess reads wait in order, and do not delay other callers")
    func order() {
        var queue = DownloadQueue(limit: 2)
        let started = (0..<5).map { queue.enter(id($0), of: "ann") }
        #expect(started == [true, true, false, false, false])
        #expect(queue.enter(id(5), of: "ben") == true)
        // Connection 2 closes while waiting, which frees no slot.
        let next = [5, 2, 1, 1, 0, 3].map { queue.leave(id($0)) }
        #expect(next == [nil, nil, id(3), nil, id(4), nil])
        #expect([0, 1].map { queue.enter(id($0), of: "ann") } == [true, false])
    }
}
