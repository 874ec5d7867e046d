// An inbox that keeps itself current.

import Foundation
import ParleyClient

extension Parley.LiveInbox {
    /// Waits until it is current, with these rooms as "name unread".
    fileprivate func expect(_ expected: [String], line: Int = #line) async throws {
        try await until(line: line) {
            guard let state = try await first(where: \.isCurrent) else { return false }
            return state.rooms.map { "\($0.name) \($0.unreadCount!)" } == expected
        }
    }
}

extension Parley.Chat {
    @discardableResult
    fileprivate func createRoom(_ name: String, for user: String) async throws -> String {
        try await createRoom(name, creator: "desk", isPrivate: true, users: ["desk", user]).id
    }
}

func liveInbox() async throws {
    let parley = Parley()
    let (chat, user) = (parley.chat, "s-live")
    let first = try await chat.createRoom("s-live/1", for: user)
    let open = try await chat.createRoom("s-live/public", creator: "desk").id
    let inbox = chat.liveInbox(user: user, prefix: "s-live/")
    // Another subscription of the same user must not replace the first.
    let signals = chat.signals(user: user)
    try await signals.listen()
    try await inbox.ready()
    expectEqual(await inbox.rooms.map(\.id), [first])

    let other = try await chat.createRoom("s-other", for: user)
    let second = try await chat.createRoom("s-live/2", for: "ben")
    try await chat.addUser(second, user)
    for room in [open, other, first, first, second] {
        try await chat.publish(room, user: "desk", "hello")
    }
    try await inbox.expect(["s-live/2 1", "s-live/1 2"])
    expectEqual(await inbox.unreadCount, 3)

    try await chat.updateRoom(first, data: ["listing_id": 7])
    try await chat.publish(first, user: user, "thanks", markRead: true)
    try await inbox.expect(["s-live/1 0", "s-live/2 1"])
    expectEqual(await inbox.rooms[0].data, ["listing_id": 7])
    let page = try await chat.inbox(user: user, prefix: "s-live/", listed: true)
    expectEqual(await inbox.rooms, page.rooms)

    try await chat.removeUser(first, user)
    try await inbox.expect(["s-live/2 1"])
    let reader = Task { try await inbox.reduce(0) { count, _ in count + 1 } }
    await inbox.close()
    _ = try await reader.value
    check(await !inbox.isCurrent)
    withExtendedLifetime(signals) {}

    let nowhere = Parley(control("dead").string!, timeout: 0.2).chat.liveInbox(user: user)
    await expectError(.unavailable) { try await nowhere.ready() }
    await expectError(.unavailable) { try await nowhere.first { _ in true } }
}

/// The first load fails. The gateway holds back the second one's first page, which gets outdated.
func inboxLoads() async throws {
    let (backend, user) = (Parley().chat, "s-loads")
    try await withThrowingDiscardingTaskGroup { group in
        for index in 0..<100 {
            group.addTask { try await backend.createRoom("s-loads/\(index)", for: user) }
        }
    }
    let newest = try await backend.createRoom("s-loads/newest", for: user)
    try await backend.publish(newest, user: "desk", "one")
    let calls = Collector<Bool>()
    let parley = Parley(
        control("gateway").string!,
        token: {
            calls.add(true)
            if calls.all.count == 2 { throw CocoaError(.fileReadUnknown) }
            return ""
        })
    let inbox = parley.chat.liveInbox(user: user)
    try await until { control("has_seen", #""content":"one""#) == true }
    try await backend.publish(newest, user: "desk", "two")
    try await until { control("has_seen", #""content":"two""#) == true }
    // This response follows the notice on the same connection.
    _ = try await parley.rooms()
    control("release")
    try await inbox.ready()
    expectEqual(await inbox.rooms.count, 101)
    expectEqual(await inbox.unreadCount, 2)

    control("forbid")
    await expectError(.other, "403") { for try await _ in inbox {} }
    check(await !inbox.isCurrent)
}

func inboxFailover() async throws {
    // A reconnection needs a token, so it waits until the outdated inbox has been checked.
    let steps = Collector<String>()
    let parley = Parley(token: {
        try await until { steps.all.last != "down" }
        return ""
    })
    let node = try await parley.call("node.health").node
    let kept = try await parley.chat.createRoom("kept", for: "ann")
    let left = try await parley.chat.createRoom("left", for: "ann")
    let inbox = parley.chat.liveInbox(user: "ann")
    try await inbox.ready()
    steps.add("down")

    // The node hangs first, so that it sends no notice about these changes.
    let others = Parley(control("pause", .string(node)).string!).chat
    try await others.publish(kept, user: "desk", "one")
    try await others.removeUser(left, "ann")
    control("kill", .string(node))
    expectEqual(try await inbox.first { !$0.isCurrent }?.rooms.count, 2)
    steps.add("checked")
    try await inbox.expect(["kept 1"])
    try await others.publish(kept, user: "desk", "two")
    try await inbox.expect(["kept 2"])
}
