// Calls that share a request.

import ParleyClient

/// Sends 40 jobs at once. The fourth is invalid, and in doubt if its first response is lost.
private func sendConcurrently(_ parley: Parley, to queue: String, mayLose: Bool = false)
    async throws
{
    let sends = (0..<40).map { number in
        Task { try await parley.send(queue, ["n": number], priority: number == 3 ? 99 : nil) }
    }
    do {
        check(try await sends[3].value.isEmpty)
    } catch let error as ParleyError {
        expectEqual(error.status, 400)
        check(error.kind == .other || mayLose && error.kind == .outcomeUnknown)
    }
    var ids: Set<String> = []
    for (number, send) in sends.enumerated() where number != 3 { ids.insert(try await send.value) }
    expectEqual(ids.count, 39)
    expectEqual(try await parley.stat(queue, "depth"), 39)
}

func bulks() async throws {
    let parley = Parley(control("proxy").string!)
    control("lose", "\"responses\"")
    try await sendConcurrently(parley, to: "s-bulk", mayLose: true)

    control("lose", "\"responses\"")
    let ids = try await parley.sendMany("s-many", (0..<300).map { ["n": $0] }, group: "all")
    expectEqual(Set(ids).count, 300)
    check(control("lost").int! >= 1)
    let seen = Collector<Int?>()
    let worker = Task {
        try await parley.work("s-many", concurrency: 8) { seen.add($0.data["n"].int) }
    }
    try await until { try await parley.isEmpty("s-many") }
    worker.cancel()
    expectEqual(seen.all, Array(0..<300))

    do {
        try await parley.sendMany("s-partial", [["n": 1], "not an object", ["n": 3]] as [JSON])
        check(false)
    } catch let error as ParleyError {
        expectEqual(error.results.map { (try? $0?.get()) != nil }, [true, false, true])
    }
    try await parley.cache.set("s-many-1", UInt64.max)
    expectEqual(
        try await parley.cache.getMany(["s-many-1", "s-many-2"], as: UInt64.self),
        ["s-many-1": .max])
}

/// Of these concurrent batches, only those without a lock may share a request.
func sharedBatches() async throws {
    let parley = Parley(control("gateway").string!)
    let batches = (0..<40).map { number in
        let id = number.isMultiple(of: 2) ? "cache.increment" : "lock.acquire"
        return Task { try await parley.batch([parley.operation(id, "s-batch-\(number)")]) }
    }
    for batch in batches { expectEqual(try await batch.value.count, 1) }
}

/// The gateway blocks `/bulk`.
func withoutBulks() async throws {
    let parley = Parley(control("gateway").string!)
    try await sendConcurrently(parley, to: "s-single")
    let other = Parley(control("gateway").string!)
    expectEqual(try await other.sendMany("s-single", [["n": 1], ["n": 2]]).count, 2)
    expectEqual(try await other.stat("s-single", "depth"), 41)
}

/// The gateway refuses the first job of a bulk for now, and accepts the second.
func overtakenJob() async throws {
    let parley = Parley(control("gateway").string!)
    let jobs = [["n": 1], ["n": 2]]
    await expectError(.other, "not in order") {
        try await parley.sendMany("s-overtaken", jobs, group: "a")
    }
    expectEqual(try await parley.sendMany("s-overtaken", jobs).count, 2)
}

/// Runs jobs until the gateway has seen a list of receipts, and then as many again. The tenth job
/// of each round has a result, which a list cannot carry.
func ackLists() async throws {
    let (queue, log) = (control("queue").string!, Collector<String>())
    let (parley, direct) = (Parley(control("gateway").string!, log: { log.add($0) }), Parley())
    let deliveries = Collector<Int>()
    func round() async throws {
        let ids = try await direct.sendMany(queue, (0..<100).map { ["n": $0] }, keep: 60)
        try await until { try await direct.isEmpty(queue) }
        expectEqual(try await direct.job(queue, ids[9])?.result, 9)
    }
    let worker = Task {
        try await parley.work(queue, concurrency: 16, lease: 600) { job -> Int? in
            deliveries.add(job.deliveries)
            return job.data["n"] == 9 ? 9 : nil
        }
    }
    try await until {
        try await round()
        return control("lists").int! > 0
    }
    for _ in 0..<2 { try await round() }
    worker.cancel()
    try await worker.value
    expectEqual(Set(deliveries.all), [1])
    for line in log.all { control("log", .string(line)) }
}
