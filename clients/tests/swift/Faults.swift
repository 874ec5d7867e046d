// Lost responses, lost leases, and nodes that are killed or paused.

import Foundation
import ParleyClient

func lostResponses() async throws {
    let parley = Parley(control("proxy").string!)
    control("lose", "message produced")
    try await parley.send("s-lost", ["a": 1])
    control("lose", "all done")
    try await parley.batch([parley.operation("queue.send", "s-lost", body: ["a": 2])])
    control("lose", "message produced")
    try await parley.call("queue.send", "s-lost", body: ["a": 3])
    control("lose", "depth")
    expectEqual(try await parley.stat("s-lost", "depth"), 3)
    control("lose", "data updated")
    try await parley.cache.set("s-lost", 1, version: 0)
    control("lose", "message consumed")
    await expectError(.outcomeUnknown) {
        try await parley.call("queue.take", "s-lost", parameters: ["ack": "auto"])
    }
    expectEqual(try await parley.stat("s-lost", "depth"), 2)
    for shared in [false, true] {
        control("lose", "lock acquired")
        try await parley.lock("s-lost", shared: shared) { _ in
            expectEqual(try await parley.state(ofLock: "s-lost")["owner_count"], 1)
            control("lose", "lock released")
        }
    }
    let bytes = Data((0..<200_000).map { UInt8($0 % 251) })
    control("lose", "Upload-Offset: 131072")
    let id = try await parley.upload(bytes, pieceSize: 65_536)
    check(try await parley.download(id) == bytes)
    expectEqual(control("lost"), 11)
}

func lostChat() async throws {
    let room = Parley(control("proxy").string!).room("s-lost", user: "ann", create: true)
    let other = Parley().room("s-lost", user: "ben")
    control("lose", "message_sent")
    expectEqual(try await room.send("one"), 1)
    control("cut")
    expectEqual(try await other.send("two"), 2)
    expectEqual(try await room.send("three"), 3)
    expectEqual(try await room.take(3).map(\.content), ["one", "two", "three"])
    expectEqual(control("lost"), 1)
}

func cancelling() async throws {
    let parley = Parley(control("proxy").string!)
    let direct = Parley()
    try await direct.lock("s-cancel") { _ in
        let waiters = (0..<100).map { _ in Task { try await parley.lock("s-cancel") { _ in } } }
        try await until { try await direct.state(ofLock: "s-cancel")["waiter_count"] == 100 }
        for waiter in waiters { waiter.cancel() }
        for waiter in waiters {
            do { check(try await waiter.value != ()) } catch is CancellationError {}
        }
        try await until { try await direct.state(ofLock: "s-cancel")["waiter_count"] == 0 }
    }
    // These are cancelled at all stages: queued, connecting, and waiting for the response.
    let readers = (0..<500).map { _ in Task { try await parley.cache.get("s-cancel") } }
    for reader in readers.shuffled() {
        await Task.yield()
        reader.cancel()
    }
    for reader in readers { _ = await reader.result }
    // The grant is already in flight, so the node does not revoke it.
    control("lose", "lock acquired", true)
    let acquirer = Task { try await parley.lock("s-on-its-way", ttl: 600) { _ in } }
    try await until { control("lost") == 1 }
    acquirer.cancel()
    _ = await acquirer.result
    expectEqual(try await direct.state(ofLock: "s-on-its-way")["status"], "available")
    let holder = Task {
        try await parley.lock("s-cancel", ttl: 600) { _ in
            try await direct.cache.set("s-cancel", "held")
            try await sleepForever()
        }
    }
    try await until { try await parley.cache.get("s-cancel") == "held" }
    holder.cancel()
    _ = await holder.result
    expectEqual(try await direct.state(ofLock: "s-cancel")["status"], "available")
    await parley.close()
    try await until { control("connections") == 0 }
}

/// All threads of Swift's pool compute for longer than the leases last.
func busyProcess() async throws {
    let parley = Parley(token: { "" })
    try await parley.send("s-busy", ["a": 1])
    let seen = Collector<Int>()
    let worker = Task {
        try await parley.work("s-busy", lease: 3) { job in
            try await parley.lock("s-busy", ttl: 3) { lock in
                let end = ContinuousClock.now + .seconds(4)
                await withTaskGroup { group in
                    for _ in 0..<4 * ProcessInfo.processInfo.activeProcessorCount {
                        group.addTask { while .now < end {} }
                    }
                }
                check(!lock.lost && !job.lost)
            }
            seen.add(job.deliveries)
        }
    }
    try await until { try await parley.isEmpty("s-busy") }
    expectEqual(seen.all, [1])
    worker.cancel()
}

/// The holder finishes while a renewal is in flight.
func endDuringRenewal() async throws {
    let parley = Parley(control("proxy").string!, token: { "" })
    try await parley.lock("s-renewing", ttl: 6) { _ in
        control("lose", "lock renewed", true)
        try await until { control("lost") == 1 }
    }
    expectEqual(try await parley.state(ofLock: "s-renewing")["status"], "available")
}

func lostLeases() async throws {
    let direct = Parley()
    let write = try direct.operation("cache.set", "s-gone", body: ["data": 1])
    await expectError(.leaseLost) {
        try await direct.lock("s-gone") { lock in
            try await direct.call("lock.release", "s-gone", parameters: ["token": lock.fence])
            await expectError(.leaseLost, "409") { try await lock.commit([write]) }
        }
    }
    try await direct.send("s-gone", ["a": 1])
    let ends = Collector<Bool>()
    let worker = Task {
        try await direct.work("s-gone", lease: 2) { job in
            try await direct.call("queue.purge", "s-gone")
            try? await sleepForever()
            await expectError(.leaseLost) { try await job.commit([write]) }
            ends.add(job.lost)
        }
    }
    // No node can be reached, so only the local clock can end this.
    await expectError(.leaseLost) {
        try await Parley(control("proxy").string!).lock("s-gone", ttl: 2) { _ in
            control("end_proxy")
            try await sleepForever()
        }
    }
    try await until { ends.all == [true] }
    worker.cancel()
    expectEqual(try await direct.cache.get("s-gone"), nil)
}

/// The cluster extends the lease, so it would accept an ack, but its responses are dropped.
func lostJobLease() async throws {
    let (parley, seen) = (Parley(control("proxy").string!), Collector<Int>())
    try await parley.send("s-half", ["a": 1])
    let worker = Task {
        try await parley.work("s-half", lease: 2) { job in
            for _ in 0..<100 { control("lose", "message kept", true) }
            seen.add(job.deliveries)
            try? await sleepForever()
        }
    }
    try await until { !seen.all.isEmpty }
    worker.cancel()
    try await worker.value
    check(try await !parley.isEmpty("s-half"))
}

/// One after the other, the callers would take 400 seconds to fail.
func sharedOutage() async throws {
    let (parley, ends) = (Parley(control("proxy").string!, timeout: 2), Collector<Bool>())
    for _ in 0..<200 {
        Task {
            let value = try? await parley.cache.load("s-outage") {
                // This read comes after those of the others, so most of them are queued by now.
                _ = try await parley.cache.get("s-outage")
                control("end_proxy")
                return 1
            }
            ends.add(value == 1)
        }
    }
    try await until { ends.all.count == 200 }
    // The loader's value cannot be stored. Calls that began after the loader do not get it.
    check(ends.all.contains(true))
}

/// A node without a leader would list the rooms of its own copy.
func noLeader() async throws {
    let node = control("node").string!
    control("kill")
    try await until { control("ready") == false }
    // The node waits for some seconds before it gives up.
    await expectError(.unavailable) { try await Parley(node, timeout: 8).rooms() }
}

/// The job outlasts its lease after SIGTERM, and is still acknowledged.
func termination() async throws {
    let parley = Parley()
    for _ in 0..<2 { try await parley.send("s-term", ["a": 1]) }
    try await parley.work("s-term", lease: 2) { _ in
        control("terminate")
        try await Task.sleep(for: .seconds(2.5))
    }
    expectEqual(try await parley.stat("s-term", "depth"), 1)
    expectEqual(try await parley.stat("s-term", "in_flight"), 0)
    check(signal(SIGTERM, SIG_DFL) == nil)
}

/// A holder, a worker and a listener are all connected to the paused node.
func pausedNode() async throws {
    let parley = Parley()
    let node = try await parley.call("node.health").node
    var reader = Parley()
    while try await reader.call("node.health").node != node { reader = Parley() }
    let room = reader.room("paused", user: "ann", create: true)
    try await room.join()
    let seen = Collector<JSON>()
    let worker = Task { try await parley.work("paused") { seen.add($0.data) } }
    try await until { try await parley.stat("paused", "waiting_consumers") == 1 }
    try await parley.lock("paused", ttl: 8) { _ in
        let others = Parley(control("pause", .string(node)).string!)
        try await others.room("paused", user: "ben").send("still here")
        expectEqual(try await room.take(1).map(\.content), ["still here"])
        // The first message may go to the paused node's waiter, and return only with its lease.
        for _ in 0..<2 { try await others.send("paused", ["a": 1]) }
        try await until { !seen.all.isEmpty }
    }
    worker.cancel()
}

/// The cluster is down for longer than the timeout.
func restart() async throws {
    let (log, seen) = (Collector<String>(), Collector<JSON>())
    let parley = Parley(timeout: 3, log: { log.add($0) })
    let worker = Task { try await parley.work("restart") { seen.add($0.data) } }
    let room = parley.room("restart", user: "ann", create: true)
    try await room.join()
    try await until { try await parley.stat("restart", "waiting_consumers") == 1 }
    let listener = Task { try await room.take(1) }
    control("kill")
    try await until { ["worker", "room"].allSatisfy(log.all.joined().contains) }
    control("start")
    try await Parley().send("restart", ["a": 1])
    try await Parley().room("restart", user: "ben").send("back")
    try await until { seen.all.contains(["a": 1]) }
    expectEqual(try await listener.value.map(\.content), ["back"])
    worker.cancel()
}

func closing() async throws {
    let parley = Parley(control("proxy").string!, timeout: 3600)
    let room = parley.room("s-close", user: "ann", create: true)
    try await room.join()
    let listener = Task { try await room.take(1) }
    let worker = Task { try await parley.work("s-close") { _ in } }
    try await until { try await parley.stat("s-close", "waiting_consumers") == 1 }
    await expectError(.leaseLost) {
        try await parley.lock("s-close", ttl: 3600) { _ in
            control("lose", "data updated", true)
            let writer = Task { try await parley.cache.set("s-close", 1) }
            try await until { control("lost") == 1 }
            await parley.close()
            await expectError(.outcomeUnknown) { try await writer.value }
            try await sleepForever()
        }
    }
    try await worker.value
    expectEqual(try await listener.value, [])
    await expectError(.other, "closed") { try await parley.cache.get("a") }
    try await until { control("connections") == 0 }
}

/// The nodes keep five messages of a room, and up to 64 KiB of older ones.
func gaps() async throws {
    let parley = Parley()
    let room = parley.room("gaps", user: "ann", create: true)
    var late: [Parley.Message] = []
    // A new cluster has the default limits until its leader has proposed those of its settings.
    try await until {
        for _ in 1...40 { try await room.send(String(repeating: "x", count: 5_000)) }
        late = try await parley.room("gaps", user: UUID().uuidString, since: 1).take(2)
        return late[0].sequence > 2
    }
    expectEqual(late.map(\.gap), [true, false])
}

func tokens() async throws {
    await expectError(.other, "401") { try await Parley(token: "").cache.get("a") }
    await expectError(.other, "401") { try await Parley(token: "").rooms() }
    await expectError(.other, "401") { try await Parley(token: "x").room("a", user: "test").join() }
    await expectError(.unavailable, "token function") {
        let parley = Parley(
            token: {
                try await sleepForever()
                return ""
            }, timeout: 0.1)
        return try await parley.cache.get("a")
    }
    let room = Parley().room("tokens", user: "test", create: true)
    try await room.send("hello")
    let reader = Parley(token: control("token", "--read", "room:tokens").string!)
    expectEqual(try await reader.room("tokens", user: "test").take(1).map(\.content), ["hello"])
    await expectError(.other, "403") { try await reader.room("tokens", user: "test").send("no") }

    let revoked = Parley(token: control("token", "--user", "gone", "--read", "room:a").string!)
    let inbox = revoked.chat.liveInbox(user: "gone")
    try await inbox.ready()
    try await Parley().call("access.revoke", "parley/gone")
    await expectError(.other, "401") { for try await _ in inbox {} }

    let proxy = control("proxy").string!
    let tokens = Collector<String>()
    let parley = Parley(
        proxy,
        token: {
            let token = control("short_token").string!
            tokens.add(token)
            return token
        })
    let lasting = parley.room("tokens", user: "test")
    try await lasting.join()
    control("lose", "join_room_success")
    try await until { tokens.all.count >= 4 }
    expectEqual(try await lasting.send("later"), 2)
    expectEqual(control("lost"), 0)  // it has not joined again
}

func encrypted() async throws {
    let authority = control("authority").string!
    let nodes = ProcessInfo.processInfo.environment["PARLEY_HTTP_NODES"]!
        .replacing("http:", with: "https:")
    let parley = Parley(nodes, ca: authority)
    let bytes = Data(repeating: 7, count: 6_000_000)
    check(try await parley.download(parley.upload(bytes)) == bytes)
    expectEqual(try await parley.room("tls", user: "ann", create: true).send("hello"), 1)
    await expectError(.unavailable, "certificate") { try await Parley(nodes, timeout: 3).rooms() }
}

/// Responses that only proxies and failing nodes send. The server sends them in order.
func foreignResponses() async throws {
    let (json, tus) = ("Content-Type: Application/JSON; charset=utf-8", "Tus-Resumable: 1.0.0")
    func response(_ status: Int, _ header: String = "A: b", _ body: String = "") -> JSON {
        "HTTP/1.1 \(status) X\r\n\(header)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }
    func problem(_ status: Int, _ title: String = "Refused") -> JSON {
        response(status, "Content-Type: application/problem+json", #"{"title": "\#(title)"}"#)
    }
    func client(_ responses: JSON...) -> Parley {
        Parley(control("serve", .array(responses)).string!)
    }
    let chunks: JSON =
        "HTTP/1.1 200 OK\r\n\(json)\r\nTransfer-Encoding: chunked\r\n\r\n4\r\n{\"a\"\r\n3;x\r\n:1}\r\n0\r\n\r\n"
    let failing = client(
        problem(503), response(502), problem(429, "RATE_LIMITED"), "hello\r\n",
        response(200, json, "[]"), chunks)
    expectEqual(try await failing.call("lock.list").json, ["a": 1])
    expectEqual(
        try await client("HTTP/1.0 200 OK\r\n\(json)\r\n\r\n{}").call("lock.list").json, [:])
    await expectError(.outcomeUnknown, "504") {
        try await client(response(504)).call("queue.take", "a")
    }
    await expectError(.full) { try await client(problem(507)).send("a", ["a": 1]) }
    await expectError(.outcomeUnknown) {
        try await client(response(504), problem(507)).send("a", ["a": 1])
    }
    let uploader = client(
        response(201, "\(tus)\r\nLocation: /images/first"), problem(423), problem(503),
        response(200, "\(tus)\r\nUpload-Offset: 1"), response(204, "\(tus)\r\nUpload-Offset: 2"))
    expectEqual(try await uploader.upload(Data([1, 2])), "first")
}
