import Protocols
import Testing

@testable import SimulationSupport

/// A state with one room, to which commands are applied as a node would have resolved them.
struct RoomDriver {
    var driver: StateDriver
    private let session: SessionID
    private var number: UInt64 = 0
    let room = roomID(1)

    var state: ReplicatedState { driver.state }
    var events: [RoomEvent] { driver.effects.compactMap(\.roomEvent) }

    init(users: [String]? = nil, limits: StateLimits = StateLimits(), version: UInt32 = 13) {
        driver = StateDriver(limits: limits)
        driver.setClusterVersion(version)
        session = driver.openNode()
        var create = RoomCommand(.create(description: "", users: users), by: "ann")
        (create.requester.role, create.origin.id) = (.moderator, room)
        apply(.service(.room("tea", create)))
    }

    @discardableResult
    mutating func apply(_ operation: Operation) -> Outcome? {
        number += 1
        return driver.outcome(session, number, operation)
    }

    /// Without a user, the command is a moderator's.
    func message(_ action: RoomCommand.Action, by user: String?) -> ServiceMessage {
        var command = RoomCommand(action, by: user)
        command.requester.role = user == nil ? .moderator : .user
        command.origin.id = UniqueID(high: 5, low: number)
        command.origin.at = wall(9)
        return .room(room.description, command)
    }

    @discardableResult
    mutating func run(_ action: RoomCommand.Action, by user: String? = "ann") -> RoomAnswer? {
        guard case .room(let answer)? = apply(.service(message(action, by: user)))?.chat else {
            return nil
        }
        return answer
    }

    mutating func publish(_ contents: [String]) {
        for content in contents { run(.publish(content: content, data: nil, clientMessageID: nil)) }
    }

    mutating func batch(_ messages: [ServiceMessage], key: String? = nil) -> BatchAnswer? {
        guard
            case .answered(let bytes)? = apply(.service(ServiceMessage(Batch(messages, key: key))))
        else { return nil }
        return try? BatchAnswer(decoding: bytes)
    }

    func page(_ range: HistoryRange = HistoryRange()) throws -> HistoryPage {
        try #require(state.room(room)).history.page(range)
    }

    func snapshotContains(_ text: String) -> Bool {
        Array(state.snapshotChunks().joined()).firstRange(of: Array(text.utf8)) != nil
    }

    func expectSnapshotRestores() throws {
        let restored = try ReplicatedState(
            snapshotChunks: state.snapshotChunks(), limits: state.limits)
        #expect(restored == state && restored.byteCount == state.byteCount)
    }
}

@Suite("Chat: commands without a membership")
struct RoomCommandTests {
    private static func edit(_ sequence: UInt64, _ content: String) -> RoomCommand.Action {
        .edit(sequence: sequence, MessageEdit(content: content))
    }

    @Test("a deleted or replaced text leaves the snapshot, and its neighbors stay")
    func erasure() throws {
        var room = RoomDriver()
        room.publish(["first", "old text"])
        let secret = RoomCommand.Action.publish(
            content: "hunter2", data: Array("\"attached\"".utf8), clientMessageID: "k")
        _ = room.batch([room.message(secret, by: "ann")], key: "once")
        room.publish(["last"])
        #expect(["old text", "hunter2", "attached"].allSatisfy(room.snapshotContains))
        room.run(Self.edit(2, "interim"))
        room.run(Self.edit(2, "new text"))
        room.run(.deleteMessage(sequence: 3))
        #expect(
            !["old text", "interim", "hunter2", "attached"].contains(where: room.snapshotContains))
        let page = try room.page()
        #expect(page.messages.map(\.content) == ["first", "new text", "[deleted]", "last"])
        #expect(page.messages.map(\.revision) == [0, 2, 3, 0] && page.messages[2].data == nil)
        #expect(room.state.erasureCount == 3)
        try room.expectSnapshotRestores()
    }

    @Test("an edit keeps what it does not name, and null removes the data")
    func partialEdits() throws {
        var room = RoomDriver()
        room.run(.publish(content: "a", data: [0x31], clientMessageID: nil))
        room.run(Self.edit(1, "b"))
        #expect(try room.page().messages.map(\.data) == [[0x31]])
        room.run(.edit(sequence: 1, MessageEdit(data: .set(nil))))
        let message = try room.page().messages[0]
        #expect(message.content == "b" && message.data == nil && message.editedAt == wall(9))
        #expect(try ChatMessage(decoding: message.encoded()) == message)
    }

    @Test("only the author or a moderator changes a message, and deleting again changes nothing")
    func authors() {
        var room = RoomDriver()
        room.publish(["a"])
        #expect(room.run(Self.edit(1, "b"), by: "ben") == .failed(.unauthorized))
        #expect(room.run(.deleteMessage(sequence: 1), by: "ben") == .failed(.unauthorized))
        for missing in [0, 2, History.sequence(of: 1, in: 1)] {
            #expect(room.run(.deleteMessage(sequence: missing)) == .failed(.messageNotFound))
        }
        let first = room.run(.deleteMessage(sequence: 1), by: nil)
        #expect(room.events.count == 1)
        #expect(room.run(.deleteMessage(sequence: 1)) == first && room.events == [])
        #expect(room.run(Self.edit(1, "b")) == .failed(.messageNotFound))
    }

    @Test("a retry gets the first answer after its message was edited or deleted")
    func retries() {
        var room = RoomDriver()
        let original = RoomCommand.Action.publish(content: "a", data: nil, clientMessageID: "k")
        let first = room.run(original)
        #expect(
            room.run(.publish(content: "a", data: [0x31], clientMessageID: "k"))
                == .failed(.messageIDReused))
        for change in [Self.edit(1, "b"), .deleteMessage(sequence: 1)] {
            room.run(change)
            #expect(room.run(original) == first && room.events == [])
        }
    }

    @Test("pages go in both directions, and say whether more follow")
    func pages() throws {
        var room = RoomDriver()
        room.publish((1...9).map { "\($0)" })
        let expected: [(HistoryRange, [UInt64], Bool)] = [
            (HistoryRange(limit: 2), [8, 9], true),
            (HistoryRange(before: 3, limit: 2), [1, 2], false),
            (HistoryRange(after: 0, limit: 2), [1, 2], true),
            (HistoryRange(after: 7, limit: 2), [8, 9], false),
            (HistoryRange(before: 6, after: 3, limit: 2), [4, 5], false),
            (HistoryRange(before: 0), [], false), (HistoryRange(after: .max), [], false),
        ]
        for (range, sequences, hasMore) in expected {
            let page = try room.page(range)
            #expect(
                page.messages.map(\.sequence) == sequences && page.hasMore == hasMore, "\(range)")
        }
        room.publish(Array(repeating: String(repeating: "🙂", count: 5_000), count: 30))
        let large = try room.page()
        #expect(large.messages.count == 24 && large.messages.last?.sequence == 39 && large.hasMore)
    }

    @Test("changes are dropped with their messages, and survive a restore from a backup")
    func trimmingAndEpochs() throws {
        var room = RoomDriver(limits: tightLimits())
        for number in 1...UInt64(40) {
            room.publish(["message \(number)"])
            room.run(Self.edit(number, "edited \(number)"))
        }
        room.run(.markRead(sequence: 38))
        try room.expectSnapshotRestores()
        let history = try #require(room.state.room(room.room)).history
        #expect(history.firstSequence > 1)
        #expect(history.messages(changedAfter: 0, limit: 99) == history.last(99))
        let restored = room.state.refounded()
        let origin = History.sequence(of: 0, in: restored.epoch)
        let shifted = try #require(restored.room(room.room))
        let changed = shifted.history.messages(changedAfter: 39, limit: 9)
        #expect(changed.map(\.sequence) == [origin + 40] && changed[0].content == "edited 40")
        #expect(shifted.readSequence(of: "ann") == origin + 38)
        // An earlier restore of the same backup may have had a higher epoch.
        for epoch in [0, restored.epoch + 1] {
            let revision = History.sequence(of: 40, in: epoch)
            #expect(shifted.history.changed(after: revision, limit: 1).sequences.count == 1)
        }
    }

    @Test("a read position moves only forward, and not past the last message")
    func readPositions() {
        var room = RoomDriver()
        room.publish(["a", "b", "c"])
        for (asked, read) in [(2, 2), (1, 2), (9, 3)] as [(UInt64, UInt64)] {
            #expect(
                room.run(.markRead(sequence: asked), by: "ben")
                    == .readPosition(ReadPosition(user: "ben", readSequence: read, lastSequence: 3))
            )
        }
    }

    @Test("a private room serves only its users, and frees all its memory")
    func privateRoom() throws {
        var room = RoomDriver(users: ["ann"])
        room.publish(["a"])
        let before = room.state.rooms.byteCount
        #expect(room.apply(joinOperation(1, "ben")) == .refused(.unauthorized))
        #expect(room.run(.markRead(sequence: 1), by: "ben") == .failed(.unauthorized))
        #expect(room.run(.addUser("ben")) == .failed(.unauthorized))
        #expect(room.run(.addUser("ben"), by: nil) == .done)
        room.apply(joinOperation(1, "ben"))
        room.run(.markRead(sequence: 1), by: "ben")
        #expect(room.state.members(of: room.room) == ["ben"])
        try room.expectSnapshotRestores()
        room.run(.removeUser("ben"), by: nil)
        #expect(room.state.members(of: room.room) == [] && room.state.rooms.byteCount == before)
        #expect(room.run(.deleteRoom) == .done && room.state.rooms.byteCount == 0)
        try room.expectSnapshotRestores()
    }

    @Test("a page of a list examines a bounded number of rooms, and paging still finds all")
    func longList() {
        var room = RoomDriver()
        let early: [String] = (2...2_050).map { "a\($0)" }
        let names: [String] = early + (0..<2_500).map { "b\($0)" } + ["a last"]
        for (number, name) in names.enumerated() {
            room.apply(createOperation(UInt64(number + 2), name: name))
        }
        let visibility = RoomVisibility(readable: [.init("a", isPrefix: true)])
        var paging = Paging()
        var pages: [[String]] = []
        repeat {
            let query = ChatQuery(.rooms(name: nil, paging, visibility), by: nil)
            guard case .rooms(let rooms, let next) = room.state.answer(query, of: "") else { break }
            pages.append(rooms.map(\.creation.name))
            paging.after = next
        } while paging.after != nil && pages.count < 9
        #expect(pages.map(\.count) == [1_000, 1_000, 49, 1])
        #expect(Array(pages.joined()) == early + ["a last"])
    }

    @Test("a batch that fails emits nothing and changes nothing")
    func rollback() {
        var room = RoomDriver(users: ["ann"])
        room.publish(["a"])
        let before = room.state.rooms
        let publish = room.message(
            .publish(content: "b", data: nil, clientMessageID: nil), by: "ann")
        let failing = [
            [publish, room.message(.removeUser("ann"), by: nil), publish],
            [
                publish, room.message(.deleteMessage(sequence: 1), by: "ann"),
                room.message(Self.edit(1, "c"), by: "ann"),
            ],
        ]
        for messages in failing {
            guard case .stopped(at: 2, _)? = room.batch(messages) else {
                Issue.record("the batch must stop at its last command")
                continue
            }
            #expect(room.events == [] && room.state.rooms == before)
        }
    }

    @Test("plain publications need no copy of the state to roll back to")
    func cannotFail() throws {
        let room = RoomDriver(users: ["ann"])
        let publish = RoomCommand.Action.publish(content: "b", data: nil, clientMessageID: nil)
        for (user, expected) in [("ann", true), ("ben", false)] {
            let message = room.message(publish, by: user)
            #expect(
                room.state.services.chat.cannotFail(encoded: message, isFirst: false) == expected)
        }
    }

    @Test("data is one JSON value of limited size and depth")
    func data() {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        let long = "\"" + String(repeating: "x", count: 4_094) + "\""
        #expect(["1", nested(24), long].allSatisfy { ChatMessage.isData(Array($0.utf8)) })
        #expect(
            !["", "1,2", nested(25), long + " "].contains { ChatMessage.isData(Array($0.utf8)) })
    }
}
