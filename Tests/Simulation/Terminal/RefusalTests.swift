import LiveCodecs
import LiveRoutes
import Protocols
import TerminalClient
import Testing

@Suite("a session's refusals, mutes and bans")
struct RefusalTests {
    private let ban = ChatReply.memberLeft(
        room: tea.id, user: "ann", memberCount: 0, reason: .banned, at: WallTime(milliseconds: 0))

    /// What the user sees when a node sends this message.
    private func texts(_ run: inout SessionRun, _ type: String, _ fields: String) throws -> [String]
    {
        let json = #"{"type": "\#(type)", "data": {"room_id": "\#(tea.id)", \#(fields)}}"#
        let reader = JSONReader()
        let message = try ChatJSON.message(parsing: Array(json.utf8), with: reader)
        return run.step(.received(message, cause: ChatJSON.cause(of: message, in: reader)))
            .compactMap { if case .notify(let each) = $0 { each.text } else { nil } }
    }

    @Test("a refusal is shown in the node's words, without advice that the session follows itself")
    func reasons() throws {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        let busy = #""error": "Too fast; wait a second", "error_code": "RATE_LIMITED""#
        #expect(try texts(&run, "message_error", busy) == ["Too fast; trying again"])
        let closed = #""error": "The room is closed", "error_code": "INVALID_STATE""#
        #expect(try texts(&run, "message_error", closed) == ["not sent: one: The room is closed"])
        _ = run.step(.leaveRoom)
        _ = run.step(.join(tea))
        let foreign = #""error": "Not yours", "error_code": "UNAUTHORIZED""#
        #expect(try texts(&run, "join_room_error", foreign) == ["tea: Not yours"])
    }

    @Test("a mute is named at once, and its end and reason once the node has told them")
    func mute() {
        var run = SessionRun()
        run.joinTea()
        #expect(
            run.receive(.restrictionChanged(room: tea.id, user: "ann", .muted))
                == [.notify(.muted(true)), .send(findTea)])
        let details = RestrictionDetails(at: WallTime(milliseconds: 0), until: nil, reason: "spam")
        var described = tea
        described.details = RoomDetails(isPrivate: false, readSequence: 0)
        described.details?.restriction = .muted
        described.details?.restrictionDetails = details
        #expect(run.receive(.globalRoomsList([described])) == [.notify(.muted(true, details))])
    }

    @Test("a banned user asks why, and does not rejoin")
    func explainedBan() throws {
        var run = SessionRun()
        run.joinTea()
        _ = run.step(.sendLine("one"))
        #expect(
            run.receive(ban)
                == [.send(.getHistory(room: tea.id, user: "ann", HistoryRange(limit: 1)))])
        #expect(run.receive(.restrictionChanged(room: tea.id, user: "ann", .banned)) == [])
        #expect(run.receive(.messageFailed(room: tea.id, clientMessageID: nil, .notMember)) == [])
        let fields = """
            "error": "Banned", "error_code": "UNAUTHORIZED", "cause": "banned",
            "restricted_at": "2027-01-01T00:00:00Z", "restricted_until": "2027-01-02T00:00:00Z",
            "restriction_reason": "spam"
            """
        #expect(
            try texts(&run, "history_error", fields)
                == ["tea: Banned until 2027-01-02T00:00:00Z (reason: spam)"])
        #expect(run.session.room == nil)
    }

    @Test("a ban is named even if the node does not explain it")
    func unexplainedBan() throws {
        var run = SessionRun()
        run.joinTea()
        _ = run.receive(ban)
        #expect(
            try texts(&run, "history_error", #""error": "Busy", "error_code": "OVERLOADED""#)
                == ["tea: The user is banned from this room"])
        var reach = Reach()
        reach.isBanned = true
        _ = run.step(.enter(name: "tea", creates: true))
        #expect(
            run.receive(.globalRoomsList([], reach)) == [.notify(.refused(room: "tea", .banned))])
    }
}
