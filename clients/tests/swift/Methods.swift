// Every method, on nodes that do not fail.

import Foundation
import ParleyClient

func values() async throws {
    let parley = Parley()
    let cache = parley.cache
    expectEqual(try await cache.get("s-value"), nil)
    let first = try await cache.set("s-value", Photo(file: "a"), version: 0)
    expectEqual(try await cache.get("s-value", as: Photo.self), Photo(file: "a"))
    expectEqual(try await cache.entry("s-value")?.version, first)
    await expectError(.conflict, "412") { try await cache.set("s-value", 1, version: 0) }
    let mixed: JSON = ["a": [1, 1.5, true, .null, "é"], "b": .int(.max)]
    try await cache.set("s-value", mixed, version: first)
    expectEqual(try await cache.get("s-value"), mixed)
    await expectError(.conflict) { try await cache.delete("s-value", version: first) }
    try await cache.delete("s-value")
    try await cache.delete("s-value")
    // A deletion has no result unless one is asked for, so `try?` causes no warning.
    try? await cache.delete("s-value")
    check(try await !cache.delete("s-value"))
    // Bytes, and a string in Base64, can each be read as the other.
    try await cache.set("s-value", Data([0, 255]))
    expectEqual(try await cache.get("s-value"), "AP8=")
    try await cache.set("s-value", "AP8=")
    expectEqual(try await cache.get("s-value", as: Data.self), Data([0, 255]))
    try await cache.set("s-value", JSON.null)
    expectEqual(try await cache.get("s-value"), .null)
    try await cache.set("s-value", 1, ttl: 0.1)
    try await until { try await cache.get("s-value") == nil }
    await expectError(.other, "413") {
        try await cache.set("s-value", String(repeating: "x", count: 3_000_000))
    }

    let runs = Collector<Int>()
    let loaders = (0..<200).map { number in
        Task {
            try await cache.load("s-load", ttl: 60) {
                runs.add(number)
                return number
            }
        }
    }
    for loader in loaders { expectEqual([try await loader.value], runs.all) }
    let loaded = try await cache.load("s-race") {
        try await cache.set("s-race", "theirs")
        return "ours"
    }
    expectEqual(loaded, "theirs")
    check((try? await cache.load("s-failed") { () -> Int in throw CancellationError() }) == nil)
    expectEqual(try await cache.load("s-failed") { 2 }, 2)

    expectEqual(try await parley.registers.get("s-color"), nil)
    expectEqual(try await parley.registers.set("s-color", "red", version: 0), 1)
    await expectError(.conflict) { try await parley.registers.set("s-color", "blue", version: 7) }
    expectEqual(try await parley.registers.get("s-color")?.value, "red")
}

func calls() async throws {
    let parley = Parley()
    await expectError(.other, "two values") {
        try parley.operation("cache.delete", "a", parameters: ["ifMatch": 1, "if_match": "*"])
    }
    let description = try await parley.call("node.openapi").bytes
    check(String(decoding: description, as: UTF8.self).contains("operationId"))
    expectEqual(try await parley.call("queue.probe", "s-calls").status, 200)
    await expectError(.other, "no operation") { try await parley.call("lock.pick", "a") }
    await expectError(.other, "mean lock.acquire?") { try await parley.call("lock.aquire", "a") }
    await expectError(.other, "needs a name") { try await parley.call("lock.get") }
    let misspelled = try parley.operation(
        "cache.set", "s-typo", body: ["data": 1], parameters: ["tll": 60])
    await expectError(.other, "mean ttl?") { try await parley.batch([misspelled]) }
    await expectError(.other, "mean ttl?") {
        try await parley.call("cache.set", "s-typo", body: ["data": 1], parameters: ["tll": 60])
    }
    expectEqual(try await parley.cache.get("s-typo"), nil)
    try await parley.call("cache.set", "s-typo", body: ["data": 1], parameters: ["expiresIn": 60])
    await expectError(.other, "colour") {
        try await parley.call("lock.list", parameters: ["colour": 1])
    }
    await expectError(.other, "control character") {
        try await parley.call("cache.get", "a", parameters: ["if_none_match": "1\r\nA: b"])
    }
    let answers = try await parley.batch([
        parley.operation("cache.set", "s-calls", body: ["data": 1], parameters: ["ttl": 60]),
        parley.operation("queue.send", "s-calls", body: Photo(file: "a")),
    ])
    let version = answers[0]["version"].int!
    let known = try await parley.call("cache.get", "s-calls", parameters: ["ifNoneMatch": version])
    expectEqual(known.status, 304)
    await expectError(.conflict, "Operation 1") {
        try await parley.batch([
            parley.operation("queue.send", "s-calls", body: Photo(file: "b")),
            parley.operation("cache.delete", "s-calls", parameters: ["if_match": version + 1]),
        ])
    }
    expectEqual(try await parley.stat("s-calls", "depth"), 1)
    await expectError(.full) {
        try await parley.call("queue.send", "s-calls", body: ["a": 1], parameters: ["limit": 1])
    }
    // The wait is longer than the timeout, and comes on top of it.
    await expectError(.other, "404") {
        try await Parley(timeout: 2).call("queue.receive", "s-none", parameters: ["wait": 2.2])
    }
}

func names() async throws {
    let parley = Parley()
    for name in ["s/a b", "s%2F", ".", "..", "s-é猫?#&+", "ack", "invalidate"] {
        try await parley.cache.set(name, name)
        expectEqual(try await parley.call("cache.get", name).json["key"], .string(name))
        try await parley.lock(name) {
            try await $0.commit([parley.operation("cache.delete", name)])
        }
        expectEqual(try await parley.cache.get(name), nil)
    }
    await expectError(.other, "needs a name") { try await parley.cache.get("") }
}

func addresses() async throws {
    let (node, dead) = (control("node").string!, control("dead").string!)
    let bare = node.replacing("http://", with: "")
    for parley in [
        Parley(" \(bare)/ , \(dead)"), Parley([dead, node]), Parley("WS://\(bare)"),
        Parley(bare.replacing("127.0.0.1", with: "localhost")),
    ] {
        try await parley.call("node.health")
    }
    for wrong in ["", "ftp://\(bare)", "\(node)/?a=1", "\(node)/#a", "127.0.0.1:99999", "::1"] {
        await expectError(.other) { try await Parley(wrong).call("node.health") }
    }
    let parley = Parley(dead, timeout: 1.5)
    let cause = "\(dead): Connection refused"
    await expectError(.unavailable, cause) { try await parley.send("s-dead", ["a": 1]) }
    await expectError(.unavailable, cause) { try await parley.lock("s-dead") { _ in } }
    await expectError(.unavailable, cause) { try await parley.work("s-dead") { _ in } }
    await expectError(.unavailable, cause) { try await parley.room("s-dead", user: "a").take(1) }
}

func images() async throws {
    let parley = Parley()
    let path = control("file").string!
    var steps: [Int] = []
    let id = try await parley.upload(path, pieceSize: 2_000_000) { done, total in
        expectEqual(total, 5_000_000)
        steps.append(done)
    }
    expectEqual(steps, [0, 2_000_000, 4_000_000, 5_000_000])
    check(try await parley.download(id) == Data(contentsOf: URL(fileURLWithPath: path)))
    expectEqual(try await parley.call("image.progress", id).headers["content-type"], "image/png")
    try await parley.deleteImage(id)
    await expectError(.other, "404") { try await parley.download(id) }
    for bytes in [Data(), Data("hello".utf8).dropFirst()] {
        expectEqual(try await parley.download(parley.upload(bytes, name: "é.gif")), bytes)
    }
}

func streams() async throws {
    struct SourceFailure: Error {}
    let parley = Parley(control("proxy").string!)
    let bytes = Data((0..<100_000).map { UInt8($0 % 241) })
    func chunks(then failure: (any Error)? = nil) -> AsyncThrowingStream<Data, any Error> {
        AsyncThrowingStream { stream in
            for start in stride(from: 0, to: bytes.count, by: 7_001) {
                stream.yield(bytes.dropFirst(start).prefix(7_001))
            }
            stream.finish(throwing: failure)
        }
    }
    control("lose", "Upload-Offset: 60000")
    let id = try await parley.upload(chunks(), length: bytes.count, pieceSize: 30_000)
    expectEqual(control("lost"), 1)
    check(try await parley.download(id) == bytes)
    check(try await parley.download(parley.upload(chunks())) == bytes)

    for (length, cause) in [(0, "more than"), (70_010, "more than"), (100_001, "ended after")] {
        await expectError(.other, cause) {
            try await parley.upload(chunks(), length: length, name: "s-wrong", pieceSize: 30_000)
        }
    }
    do {
        try await parley.upload(chunks(then: SourceFailure()), length: bytes.count, name: "s-wrong")
        check(false)
    } catch is SourceFailure {}
    for unfinished in [false, true] {
        let list = try await parley.call("image.list", parameters: ["unfinished": unfinished])
        check(!list.json.description.contains("s-wrong"))
    }

    let pipe = Pipe()
    Thread.detachNewThread {
        pipe.fileHandleForWriting.write(bytes)
        try? pipe.fileHandleForWriting.close()
    }
    check(try await parley.download(parley.upload(pipe.fileHandleForReading)) == bytes)
    let file = try FileHandle(forReadingFrom: URL(fileURLWithPath: "/etc/os-release"))
    let whole = try file.readToEnd()!
    try file.seek(toOffset: 10)
    check(try await parley.download(parley.upload(file)) == whole.dropFirst(10))
}

/// Both jobs arrive in one response, which the gateway turns into invalid JSON.
func undecodableJobs() async throws {
    let (parley, seen) = (Parley(control("gateway").string!, log: { _ in }), Collector<JSON>())
    for field in ["bad", "good"] { try await parley.send("s-garbled", [field: 1]) }
    let worker = Task {
        try await parley.work("s-garbled", concurrency: 4, lease: 2) { seen.add($0.data) }
    }
    try await until { seen.all.contains(["good": 1]) }
    worker.cancel()
    try await worker.value
}

func locks() async throws {
    let parley = Parley()
    let (fence, waiter) = try await parley.lock("s-lock") { lock in
        await expectError(.locked) { try await parley.lock("s-lock", wait: 0) { _ in } }
        await expectError(.locked) { try await parley.lock("s-lock", wait: 0.2) { _ in } }
        await expectError(.conflict, "Operation 0") {
            try await lock.commit([
                parley.operation("cache.delete", "s-lock", parameters: ["if_match": 1])
            ])
        }
        let set = try parley.operation("cache.set", "s-lock", body: ["data": 1])
        expectEqual(try await lock.commit([set]).map { $0["key"] }, ["s-lock"])
        let waiter = Task { try await parley.lock("s-lock", ttl: 2) { $0.lost ? 0 : $0.fence } }
        try await until { try await parley.state(ofLock: "s-lock")["waiter_count"] == 1 }
        // The waiter's grant must be older than its lease, counted from the request.
        try await Task.sleep(for: .seconds(2))
        return (lock.fence, waiter)
    }
    check(try await waiter.value > fence)
    let holders = try await parley.lock("s-lock", wait: 0, shared: true) { _ in
        try await parley.lock("s-lock", wait: 0, shared: true) { _ in
            try await parley.state(ofLock: "s-lock")["owner_count"]
        }
    }
    expectEqual(holders, 2)
    await expectError(.other, "needs a name") {
        try await parley.lock("s-lock", wait: 0) { _ in try await parley.cache.get("") }
    }
    try await parley.lock("s-lock", wait: 0, keep: 600) { _ in }
    check(try await parley.state(ofLock: "s-lock")["expires_in"].double! > 300)
}

func jobs() async throws {
    let (log, seen) = (Collector<String>(), Collector<String>())
    let parley = Parley(log: { log.add($0) })
    let id = try await parley.send("s-jobs", Photo(file: "plain"), dedup: "once")
    expectEqual(try await parley.send("s-jobs", Photo(file: "plain"), dedup: "once"), id)
    try await parley.send("s-jobs", Photo(file: "flaky"), priority: 9)
    try await parley.send("s-jobs", Photo(file: "commit"), delay: 0.1)
    try await parley.send("s-jobs", ["other": 1], attempts: 1)
    let worker = Task {
        try await parley.work("s-jobs", as: Photo.self) { job in
            seen.add("\(job.data.file) \(job.deliveries)")
            if job.data.file == "flaky", job.deliveries == 1 { throw CocoaError(.fileNoSuchFile) }
            if job.data.file == "commit" {
                try await job.commit([parley.operation("queue.send", "s-done", body: job.data)])
            }
        }
    }
    try await until { try await parley.isEmpty("s-jobs") }
    worker.cancel()
    try await worker.value
    expectEqual(seen.all.first, "flaky 1")
    expectEqual(seen.all.sorted(), ["commit 1", "flaky 1", "flaky 2", "plain 1"])
    expectEqual(log.all.map { $0.contains("failed") }, [true, true])
    expectEqual(try await parley.stat("s-jobs", "dead_letters"), 1)
    expectEqual(try await parley.stat("s-done", "depth"), 1)

    for _ in 0..<5 { try await parley.send("s-hands", Photo(file: "a")) }
    let started = Collector<Bool>()
    let stuck = Task {
        try await parley.work("s-hands", concurrency: 3, grace: 0) { _ in
            started.add(true)
            try await Task { try await sleepForever() }.value  // ignores its cancellation
        }
    }
    try await until { started.all.count == 3 }
    expectEqual(try await parley.stat("s-hands", "in_flight"), 3)
    stuck.cancel()
    try await stuck.value
    expectEqual(try await parley.stat("s-hands", "depth"), 5)
    await expectError(.other, "visibility") { try await parley.work("s-hands", lease: 0) { _ in } }
}

func chat() async throws {
    let parley = Parley()
    let ann = parley.room("s-tea", user: "ann", create: true)
    let ben = parley.room("s-tea", user: "ben", create: true)
    async let joined: Void = ben.join()
    let long = String(repeating: "猫", count: 5_000)
    expectEqual([try await ann.send("hi"), try await ann.send(long)], [1, 2])
    try await joined
    let received = try await ben.take(2)
    expectEqual(received.map(\.content), ["hi", long])
    expectEqual(
        received.map { "\($0.username) \($0.sequence) \($0.gap)" }, ["ann 1 false", "ann 2 false"])
    check(received[0].timestamp > Date(timeIntervalSince1970: 1e9) && !received[0].id.isEmpty)
    try await until { try await ann.members.sorted() == ["ann", "ben"] }
    await expectError(.other, "400") { try await ann.send(" ") }
    await expectError(.other, "400") { try await parley.room("s-tea", user: "").join() }
    expectEqual(
        try await parley.room("s-tea", user: "cy", since: 1, epoch: 0).take(1)[0].sequence, 2)
    expectEqual(try await parley.room("s-tea", user: "di", history: 1).take(1)[0].sequence, 2)
    check(try await parley.rooms().contains { $0.name == "s-tea" && $0.memberCount >= 2 })
    let listener = Task { try await ben.take(1) }
    await ben.close()
    expectEqual(try await listener.value, [])
    await expectError(.other, "closed") { try await ben.send("late") }
    // cy and di have left too, because nothing refers to their rooms.
    try await until { try await ann.members == ["ann"] }
}

/// More messages than a room object keeps, while nobody iterates.
func longHistory() async throws {
    let room = Parley().room("s-long", user: "ann", create: true)
    for number in 1...1_050 {
        // The buffer is full by then, and drops the event.
        if number == 1_020 { try await Parley().chat.updateRoom(room.id, description: "dropped") }
        expectEqual(try await room.send("\(number)"), number)
    }
    var received = try await room.take(1_000)
    expectEqual(
        try await room.events(roomChanges: true, interruptions: true).describeNext(3),
        ["interrupted", "resumed", "room dropped null false"])
    received += try await room.take(50)
    expectEqual(received.map(\.content), (1...1_050).map { "\($0)" })
    check(!received.contains(where: \.gap))
}
