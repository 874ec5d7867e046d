// The calls of test_swift_interrupted.py.

import Foundation
import ParleyClient

private func list(_ operations: JSON...) -> JSON { ["operations": .array(operations)] }

private func acquire(_ name: String, _ members: [String: JSON] = [:]) -> JSON {
    .object(members.merging(["method": "POST", "path": .string("/lock/\(name)?ttl=600")]) { $1 })
}

private func receive(_ name: String) -> JSON {
    ["method": "post", "path": .string("/queue/\(name)/receive?visibility=600")]
}

/// Returns true if the caller now has something that it must give back itself.
private func perform(_ call: String, _ parley: Parley, _ name: String) async throws -> Bool {
    let (hold, take): (Parley.Parameters, Parley.Parameters) = (["ttl": 600], ["visibility": 600])
    let wait: Parley.Parameters = ["wait": 60]
    switch call {
    case "lock": try await parley.lock(name, wait: 0) { _ in }
    case "shared lock": try await parley.lock(name, wait: 0, shared: true) { _ in }
    case "long lock": try await parley.lock(name, ttl: 600, wait: 0, shared: true) { _ in }
    case "waiting lock": try await parley.lock(name, ttl: 600, wait: 60) { _ in }
    case "kept lock":
        let ran = Collector<Bool>()
        _ = try? await parley.lock(name, wait: 0, keep: 600) { _ in ran.add(true) }
        return !ran.all.isEmpty
    case "acquire":
        try await parley.call("lock.acquire", name, parameters: hold)
        return true
    case "waiting acquire":
        try await parley.call("lock.acquire", name, parameters: hold.merging(wait) { $1 })
        return true
    case "receive":
        try await parley.call("queue.receive", name, parameters: ["visibility": 600, "max": 2])
        return true
    case "waiting receive":
        try await parley.call("queue.take", name, parameters: take.merging(wait) { $1 })
        return true
    case "batch":
        try await parley.batch([
            parley.operation("cache.set", name, body: ["data": 1], parameters: ["ttl": 1]),
            parley.operation("lock.acquire", name, parameters: hold),
            parley.operation("queue.receive", name, parameters: take),
        ])
        return true
    case "raw batch":
        try await parley.call("batch", body: list(acquire(name), receive(name)))
        return true
    case "bulk":
        let batch: JSON = ["method": "POST", "path": "/batch", "body": list(receive(name))]
        try await parley.call("bulk", body: list(acquire(name), batch))
        return true
    case "batch of grants":
        try await parley.batch([
            parley.operation("lock.acquire", name, parameters: hold),
            parley.operation("queue.receive", name, parameters: take),
        ])
        return true
    case "begin":
        let metadata = "filename \(Data(name.utf8).base64EncodedString())"
        try await parley.call(
            "image.begin", parameters: ["Upload-Length": 9, "Upload-Metadata": metadata])
        return true
    case "named acquire", "named waiting acquire":
        let wait = call == "named acquire" ? 0 : 0.1
        try await parley.call(
            "lock.acquire", name, parameters: ["ttl": 600, "owner": "ann", "wait": wait])
        return true
    case "named bulk":
        try await parley.call("bulk", body: list(acquire(name, ["query": ["owner": "ann"]])))
        return true
    case "keyed bulk":
        let keyed = acquire(name, ["idempotency_key": .string(name)])
        try await parley.call("bulk", body: list(keyed, receive(name)))
        return true
    case "automatic receive":
        try await parley.call("queue.receive", name, parameters: ["ack": "auto"])
    case "automatic batch":
        let path = JSON.string("/queue/\(name)/receive")
        try await parley.call("batch", body: list(["method": "POST", "path": path, "ack": "auto"]))
    case "complete begin":
        try await parley.call("image.begin", body: Data(count: 1), parameters: ["Upload-Length": 1])
    case "worker", "waiting worker": try await parley.work(name, lease: 600) { _ in }
    case "upload": try await parley.upload(Data(count: 3), name: name, pieceSize: 1)
    case "room": try await parley.room(name, user: "ann", create: true).join()
    default: fatalError("unknown call \(call)")
    }
    return false
}

/// Makes one call after another, each until the proxy holds it up, and then abandons it.
func interrupted() async throws {
    while case let plan = control("next"), let call = plan["call"].string {
        let timesOut = plan["times_out"] == true
        let parley = Parley(plan["url"].string!, timeout: timesOut ? 0.3 : 30, log: { _ in })
        // It keeps the WebSocket open, so that the other room must be left explicitly.
        let anchor = parley.room("s-anchor", user: "ben", create: true)
        if call == "room" { try await anchor.join() }
        control("arm")
        let ended = Collector<Bool>()
        let task = Task {
            defer { ended.add(true) }
            return try await perform(call, parley, plan["name"].string!)
        }
        try await until { control("poll") == true || !ended.all.isEmpty }
        if timesOut { _ = await task.result } else { task.cancel() }
        control("release")
        if call == "room" {
            _ = await task.result
            control("left")
        }
        await parley.close()
        withExtendedLifetime(anchor) {}
        control("check", .bool((try? await task.value) == true))
    }
}

/// Abandons one call once the proxy holds it up. Closing waits for all that is given back.
func abandonedOnce() async throws {
    let plan = control("plan")
    let timesOut = plan["times_out"] == true
    let parley = Parley(plan["url"].string!, timeout: timesOut ? 1 : 30, log: { _ in })
    if timesOut {
        // With a position, the request is sent without waiting for the node.
        try await until { (try? await parley.cache.delete("never set")) != nil }
        control("arm")
    }
    let task = Task { try await perform(plan["call"].string!, parley, plan["name"].string!) }
    try await until { control("poll") == true }
    if timesOut { await expectError(.outcomeUnknown) { try await task.value } }
    task.cancel()
    control("abandoned")
    await parley.close()
}

/// The gateway refuses the release until the call has given up on it.
func lateRelease() async throws {
    let parley = Parley(control("gateway").string!, timeout: 2)
    try await parley.lock("s-late-release", ttl: 600) { _ in control("refuse", true) }
    control("refuse", false)
    await parley.close()
    expectEqual(try await Parley().state(ofLock: "s-late-release")["status"], "available")
}
