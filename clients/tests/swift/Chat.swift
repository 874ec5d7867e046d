// Edits, deletions, signals and private rooms, over a shared WebSocket.

import Foundation
import ParleyClient

extension Parley.Room {
    /// The next events, without those about presence.
    fileprivate func describeNext(_ count: Int) async throws -> [String] {
        var lines: [String] = []
        for try await event in events {
            switch event {
            case .message(let message): lines.append("new \(message.content) \(message.data)")
            case .edited(let message): lines.append("edited \(message.content)")
            case .deleted(let message): lines.append("deleted \(message.sequence)")
            case .signal(let signal): lines.append("\(signal.username) \(signal.name)")
            default: continue
            }
            if lines.count == count { break }
        }
        return lines
    }
}

func messageChanges() async throws {
    let backend = Parley()
    let parley = Parley(control("proxy").string!)
    let room = parley.room("s-changes", user: "ann", create: true)
    try await room.send("one", data: ["reply_to": 7])
    let id = try await room.id
    expectEqual(try await backend.chat.publish(id, user: "bot", "two"), 2)
    expectEqual(try await room.describeNext(2), [#"new one {"reply_to":7}"#, "new two null"])
    await expectError(.other, "403") { try await room.delete(2) }

    // The connection breaks instead of delivering the edit.
    control("lose", "message_edited")
    try await backend.chat.edit(id, 1, text: "uno")
    expectEqual(try await backend.chat.delete(id, 2).revision, 2)
    expectEqual(try await room.describeNext(2), ["edited uno", "deleted 2"])
    expectEqual(control("lost"), 1)

    let page = try await room.history(limit: 1)
    check(page.hasMore && page.messages.map(\.deleted) == [true])
    expectEqual(try await room.markRead(1), 1)
    expectEqual(try await backend.chat.findRoom("s-changes", user: "ann")?.readSequence, 1)

    let watcher = backend.room("s-changes", user: "ben", history: 0, watch: true)
    expectEqual(try await watcher.members, ["ann"])
    try await room.signal("typing")
    expectEqual(try await watcher.describeNext(1), ["ann typing"])
    let signals = backend.chat.signals(user: "cy")
    try await signals.listen()
    try await parley.chat.signalUser("cy", user: "ann", "ring", data: [1])
    expectEqual(try await signals.first { _ in true }?.data, [1])
}

func privateRooms() async throws {
    let parley = Parley()
    let id = try await parley.chat.createRoom(
        "s-private", creator: "ann", isPrivate: true, users: ["ann"]
    ).id
    await expectError(.other, "404") { try await parley.room("s-private", user: "ben").join() }
    await expectError(.other, "403") {
        try await parley.room("s-private", user: "ben", create: true).join()
    }
    try await parley.chat.addUser(id, "ben")
    expectEqual(try await parley.chat.users(id).reduce([]) { $0 + [$1] }, ["ann", "ben"])
    let room = parley.room("s-private", user: "ben")
    try await room.send("hello")
    try await parley.chat.removeUser(id, "ben")
    await expectError(.other, "403") { try await room.take(2) }
    try await parley.chat.deleteRoom(id)
    expectEqual(try await parley.chat.findRoom("s-private"), nil)
}

func sharedSocket() async throws {
    let parley = Parley(control("proxy").string!)
    // Creating a room would take a connection for HTTP.
    for index in 0..<10 { try await Parley().chat.createRoom("s-shared-\(index)", creator: "ann") }
    let rooms = (0..<10).map { parley.room("s-shared-\($0)", user: "ann") }
    try await withThrowingDiscardingTaskGroup { group in
        for (index, room) in rooms.enumerated() {
            group.addTask { try await room.send("\(index)") }
        }
    }
    // A second connection may check that the node is ready.
    check(control("connections").int! <= 2)
    let left = try await rooms[0].id
    await rooms[0].close()
    try await until { try await Parley().chat.getRoom(left).memberCount == 0 }
    control("cut")
    for (index, room) in rooms.enumerated().dropFirst() {
        try await room.send("again")
        expectEqual(try await room.take(2).map(\.content), ["\(index)", "again"])
    }
    check(control("connections").int! <= 2)
}

func lostEdit() async throws {
    let room = Parley(control("proxy").string!).room("s-lost-edit", user: "ann", create: true)
    try await room.send("one")
    control("lose", "remote_copies")
    expectEqual(try await room.edit(1, text: "uno").revision, 1)
    expectEqual(control("lost"), 1)
}

func unusualData() async throws {
    let parley = Parley()
    let room = parley.room("s-data", user: "ann", create: true)
    let body = Data(#"{"username": "bot", "content": "huge", "data": [1e999]}"#.utf8)
    try await parley.call("room.publish", room.id, body: body)
    expectEqual(try await room.history().messages.map(\.content), ["huge"])
    expectEqual(try await room.describeNext(1), ["new huge null"])

    func nested(_ levels: Int) -> JSON { levels == 0 ? 1 : [nested(levels - 1)] }
    await expectError(.other, "24 levels") { try await room.send("deep", data: nested(40)) }
    expectEqual(try await room.send("fits", data: nested(24)), 2)
}

func fullSocket() async throws {
    let parley = Parley()
    let streams = (0...100).map { parley.chat.signals(user: "s-full-\($0)") }
    for stream in streams { try await stream.listen() }
    for index in [0, 100] {
        try await parley.chat.signalUser("s-full-\(index)", user: "ann", "ring")
        expectEqual(try await streams[index].first { _ in true }?.name, "ring")
    }
}

func moderation() async throws {
    let parley = Parley()
    let chat = parley.chat
    let room = try await chat.createRoom("s-market", creator: "ann", data: ["listing_id": 1])
    expectEqual(room.data, ["listing_id": 1])
    let source = try await parley.sources.set(
        "s-market", "all", rooms: "s-market", events: [.edited, .roomUpdated])
    expectEqual(Set(source.events), [.edited, .roomUpdated])
    expectEqual(source.allEvents, source.events)

    for _ in 0..<2 {
        expectEqual(try await chat.publish(room.id, user: "ann", "10", clientMessageID: "a"), 1)
    }
    try await chat.edit(room.id, 1, text: "1000")
    expectEqual(try await chat.message(room.id, 1)?.changedBy, "[moderator]")
    try await chat.updateRoom(room.id, description: "A bike", data: .null)
    let updated = try await chat.getRoom(room.id)
    check(updated.description == "A bike" && updated.data == .null)

    let changes = Collector<Parley.RoomChange>()
    let worker = Task { try await parley.work("s-market") { changes.add($0.change!) } }
    try await until { changes.all.count == 2 }
    worker.cancel()
    expectEqual(changes.all.map(\.event), [.edited, .roomUpdated])
    expectEqual(changes.all.map(\.kind), [.edited, .roomUpdated])
    expectEqual(changes.all[0].changedBy, "[moderator]")

    try await parley.upload(Data([1]))
    let photo = try await parley.upload(Data([2]), room: room.id)
    expectEqual(try await parley.images(room: room.id).reduce([]) { $0 + [$1.id] }, [photo])
}

extension Parley.StreamEvents {
    func describeNext(_ count: Int) async throws -> [String] {
        try await prefix(count).reduce(into: []) { lines, event in
            switch event {
            case .message(let message): lines.append(message.content)
            case .signal(let signal): lines.append(signal.name)
            case .roomChanged(let room):
                lines.append("room \(room.description ?? "-") \(room.data) \(room.closed)")
            case .usersChanged(let user):
                lines.append("user \(user.username ?? "-") \(user.role?.rawValue ?? "-")")
            default: lines.append("\(event)")
            }
        }
    }
}

func roomChanges() async throws {
    let backend = Parley().chat
    let parley = Parley(control("proxy").string!)
    let id = try await backend.createRoom("s-room", creator: "ann", isPrivate: true, users: ["ann"])
        .id
    let room = parley.room("s-room", user: "ann")
    let signals = parley.chat.signals(user: "s-room")
    try await room.join()
    try await signals.listen()
    let events = room.events(roomChanges: true, interruptions: true)
    try await backend.updateRoom(id, description: "one", data: [1])
    expectEqual(try await events.describeNext(1), ["room one [1] false"])
    try await backend.addUser(id, "ben", role: .reader)
    expectEqual(try await events.describeNext(1), ["user ben reader"])
    try await backend.removeUser(id, "ben")
    expectEqual(try await events.describeNext(1), ["user ben -"])

    control("lose", "room_changed")
    try await backend.closeRoom(id)
    expectEqual(
        try await events.describeNext(4),
        ["interrupted", "resumed", "user - -", "room one [1] true"])
    expectEqual(
        try await signals.events(interruptions: true).describeNext(2), ["interrupted", "resumed"])

    // Without the options, neither appears.
    try await backend.reopenRoom(id)
    control("cut")
    try await backend.publish(id, user: "ann", "hello")
    expectEqual(try await room.events().describeNext(1), ["hello"])
}
