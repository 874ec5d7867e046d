import Protocols
import Testing

@testable import SimulationSupport

private func post(_ id: String? = nil) -> RoomCommand.Action {
    .publish(content: "a", data: nil, clientMessageID: id)
}

@Suite("Chat: subscriptions, mutes and bans")
struct PublicRoomTests {
    /// A public room in which its creator ann has sent the message "k".
    private var room = RoomDriver(version: 23)
    private let actions: [RoomCommand.Action] = [
        .unsubscribe("ann"), .subscribe("ann"), .markRead(sequence: 1), post("k"), post(),
        .edit(sequence: 1, MessageEdit(content: "b")), .deleteMessage(sequence: 1), .deleteRoom,
    ]

    init() { room.run(post("k")) }

    private func answer(_ subject: ChatQuery.Subject, by user: String? = "ann") -> RoomAnswer {
        var query = ChatQuery(subject, by: user)
        if user == nil { query.requester.role = .moderator }
        return room.state.answer(query, of: room.room.description)
    }

    /// Each user with their read position, from pages of one.
    private func users(_ roster: Roster) -> [String] {
        var (paging, found) = (Paging(limit: 1), [String]())
        while case .roster(let page, _, let next) = answer(.roster(roster, paging), by: nil) {
            found += page.map { "\($0.position.user) \($0.position.readSequence)" }
            guard next != nil else { break }
            paging.after = next
        }
        return found
    }

    /// How many rooms ann finds in a list, by name, in her inbox and in her listed inbox.
    private func counts(_ visibility: RoomVisibility = RoomVisibility(readable: [.all])) -> [Int] {
        var listed = visibility
        listed.isListedOnly = true
        let subjects: [ChatQuery.Subject] = [
            .rooms(name: nil, Paging(), visibility), .rooms(name: "tea", Paging(), visibility),
            .inbox(prefix: "", Paging(), visibility), .inbox(prefix: "", Paging(), listed),
        ]
        return subjects.map {
            switch answer($0) {
            case .rooms(let page, _): page.count
            case .inbox(let page, _): page.count
            default: -1
            }
        }
    }

    private func expectConsistency() throws {
        var check = Invariants()
        room.state.rooms.checkInvariants(&check)
        #expect(check.failure == nil)
        try room.expectSnapshotRestores()
    }

    @Test("only a new subscription moves the read position")
    mutating func subscribing() throws {
        room.run(.subscribe("ann"))
        room.run(post())
        room.run(.subscribe("ben"), by: nil)
        room.run(.subscribe("ann"))
        #expect(room.events == [] && users(.subscribers) == ["ann 1", "ben 2"])
        try expectConsistency()
    }

    @Test("a subscription puts a room in the listed inbox, but makes none visible")
    mutating func visibility() {
        #expect(counts() == [1, 1, 1, 0])
        room.run(.subscribe("ann"))
        #expect(counts() == [1, 1, 1, 1] && counts(RoomVisibility()) == [0, 0, 0, 0])
    }

    @Test("unsubscribing and lifting leave nothing, not even a mere reader's position")
    mutating func removal() {
        let before = room.state.rooms
        room.run(.subscribe("ann"))
        room.run(.markRead(sequence: 1), by: "ben")
        room.run(.restrict("ann", .muted), by: nil)
        #expect(users(.readers) == ["ann 1", "ben 1"])
        for user in ["ann", "ben"] { room.run(.unsubscribe(user), by: nil) }
        #expect(users(.restricted) == ["ann 0"])
        room.run(.restrict("ann", nil), by: nil)
        #expect(room.state.rooms == before && room.state.rooms.byteCount == before.byteCount)
    }

    @Test(
        "a restriction allows the first few actions",
        arguments: zip([Restriction.muted, .banned], [4, 1]))
    mutating func restrictions(restriction: Restriction, allowed: Int) {
        let failure: RoomFailure = restriction == .muted ? .muted : .banned
        room.apply(joinOperation(1, "ann"))
        room.run(.restrict("ann", restriction), by: nil)
        let expected: [RoomFailure?] = actions.indices.map { $0 < allowed ? nil : failure }
        #expect(room.failures(actions, by: "ann") == expected)
        #expect(room.state.rooms.failure(ofPostBy: RoomRequester("ann"), in: room.room) == failure)
        let deletion = RoomDeletion(
            room: room.room, user: "ann", connection: connection(1), transaction: roomID(2),
            participants: [])
        for operation in [sendOperation("b", as: "ann"), .chat(.deleteRoom(deletion))] {
            #expect(room.apply(operation) == .refused(restriction == .muted ? .muted : .banned))
        }
        room.run(.restrict("ann", nil), by: nil)
        #expect(room.failures(actions, by: "ann").allSatisfy { $0 == nil })
    }

    @Test("a ban ends the subscription and all memberships, and hides the room")
    mutating func ban() throws {
        room.run(.subscribe("ann"))
        for slot: UInt32 in [1, 2] { room.apply(joinOperation(1, "ann", slot)) }
        room.run(.restrict("ann", .banned), by: nil)
        #expect(room.state.members(of: room.room) == [] && users(.subscribers) == [])
        #expect(room.apply(joinOperation(1, "ann")) == .refused(.banned))
        #expect(room.run(.subscribe("ann"), by: nil) == .failed(.banned))
        let reads: [ChatQuery.Subject] = [
            .room, .history(HistoryRange()), .members(Paging()), .message(1),
            .changes(after: 0, limit: 1),
        ]
        for read in reads { #expect(answer(read) == .failed(.banned)) }
        #expect(counts() == [0, 0, 0, 0])
        #expect(counts(RoomVisibility(moderated: [.all])) == [1, 1, 1, 0])
        try expectConsistency()
    }

    @Test("a closed room can be moderated, and its deletion leaves nothing")
    mutating func closedRoom() throws {
        let steps: [RoomCommand.Action] = [
            .setClosed(true), .subscribe("ann"), .restrict("ann", .muted),
            .restrict("ben", .banned), .unsubscribe("ben"), .deleteRoom,
        ]
        for step in steps {
            #expect(room.run(step, by: nil) == .done)
            try expectConsistency()
        }
        #expect(room.state.rooms.byteCount == 0)
    }

    @Test("a ban applies within its batch, and is rolled back with it")
    mutating func batch() throws {
        let before = room.state.rooms
        let steps: [RoomCommand.Action] = [.restrict("ann", .banned), .subscribe("ann")]
        let messages = steps.map { room.message($0, by: nil) }
        _ = room.batch(messages)
        #expect(room.state.rooms == before)
        try expectConsistency()
    }

    @Test(
        "the commands need a public room, and a moderator for other users",
        arguments: [
            RoomCommand.Action.subscribe("ben"), .unsubscribe("ben"), .restrict("ann", nil),
        ])
    func preconditions(action: RoomCommand.Action) {
        #expect(room.failures([action], by: "ann") == [.unauthorized])
        #expect(RoomDriver(users: [], version: 23).failures([action], by: nil) == [.invalidState])
    }

    @Test("subscribing takes the right to read, and unsubscribing only that to act as the user")
    func permissions() throws {
        var net = NodeNet.closed(1)
        let owner = net.connectUser("ann", write: ["moderate:tea"])
        let tea = try net.createRoom("tea", users: nil, via: owner)
        let changes: [RoomCommand.Action] = [
            .subscribe("ben"), .unsubscribe("ben"), .restrict("ben", nil),
        ]
        func allowed(_ user: String, write: [String] = [], read: [String] = []) -> [Bool] {
            let client = net.connectUser(user, write: write, read: read)
            let list = ChatQuery(.roster(.subscribers, Paging()), by: nil)
            let mayList = net.error(of: .room("\(tea)", query: list), client) == nil
            return changes.map { net.run($0, in: tea, by: nil, via: client) == .success(.done) }
                + [mayList]
        }
        #expect(allowed("ben") == [false, true, false, false])
        #expect(allowed("ben", read: ["room:tea"]) == [true, true, false, false])
        #expect(allowed("cat", write: ["room:tea"]) == [false, false, false, false])
        #expect(allowed("app", write: ["room:tea", "user:ben"]) == [true, true, false, false])
        #expect(allowed("cat", read: ["moderate:tea"]) == [false, false, false, true])
        #expect(allowed("cat", write: ["moderate:tea"]) == [true, true, true, true])
    }
}
