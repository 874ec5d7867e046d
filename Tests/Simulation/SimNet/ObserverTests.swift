import Protocols
import SimNet
import Testing

@Suite("Observers of chat and upgrades")
struct ObserverTests {
    static let mutations: [Mutation] = [
        .changeMessage("the join of a user who has not joined") { message in
            guard case .chat(.memberJoined(let room, _, let count, let at)) = message else {
                return message
            }
            return .chat(.memberJoined(room: room, user: "eve", memberCount: count, at: at))
        },
        .changeMessage("a deleted room with another name") { message in
            guard case .chat(.roomDeleted(let room, _)) = message else { return message }
            return .chat(.roomDeleted(room: room, name: "coffee"))
        },
        .changeMessage("a room with another creation time") { message in
            guard case .chat(.roomCreated(let room, _, let users)) = message else { return message }
            return .chat(.roomCreated(room, createdAt: WallTime(milliseconds: 9), members: users))
        },
    ]

    @Test("a false statement is caught", arguments: mutations)
    func falseStatement(_ mutation: Mutation) throws {
        var harness = try ModelHarness()
        harness.mutation = mutation.apply
        #expect(throws: Violation.self) { try harness.play() }
    }

    @Test("only a new cluster may raise its version before the time for a rollback has passed")
    func rollback() throws {
        let member = NodeID(2)
        var checker = RollbackChecker(drift: 0)
        checker.started(member, supporting: 7, at: .zero)
        checker.started(member, supporting: 8, at: .zero + .seconds(100))
        func raise(at seconds: Int64) throws {
            try checker.raised(
                from: 7, stamp: .zero + .seconds(seconds), members: [member], delay: .seconds(600),
                at: .zero + .seconds(seconds))
        }
        try raise(at: 599)
        #expect(throws: Violation.self) { try raise(at: 699) }
        try raise(at: 700)
    }
}
