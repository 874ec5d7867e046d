import Protocols
import Testing

@testable import SimulationSupport

@Suite("Chat: the records and ends of restrictions")
struct RestrictionEndTests {
    private var room = RoomDriver(version: 29)

    @discardableResult
    private mutating func impose(
        _ restriction: Restriction, for seconds: Int64? = nil, reason: String = ""
    ) -> RoomAnswer? {
        let terms = RestrictionTerms(duration: seconds.map { .seconds($0) }, reason: reason)
        return room.run(.restrict("eve", restriction, terms), by: nil)
    }

    /// Eve's restriction after each of these seconds.
    private mutating func restrictions(at seconds: [Int64]) throws -> [Restriction?] {
        try seconds.map { second in
            room.driver.now = .zero + .seconds(second)
            room.apply(.expireSessions(at: wall(second)))
            var check = Invariants()
            room.state.rooms.checkInvariants(&check)
            #expect(check.failure == nil)
            try room.expectSnapshotRestores()
            return room.state.room(room.room)?.restriction(of: "eve")
        }
    }

    typealias Order = (restriction: Restriction, seconds: Int64?)

    @Test(
        "neither a new restriction nor the end of one lifts another",
        arguments: [
            ([(.muted, 2)], [.muted, nil, nil]),
            ([(.muted, 2), (.banned, nil)], [.banned, .banned, .banned]),
            ([(.banned, nil), (.muted, 2)], [.banned, .banned, .banned]),
            ([(.muted, nil), (.banned, 2)], [.banned, .muted, .muted]),
            ([(.banned, 2), (.muted, 4)], [.banned, .muted, nil]),
            ([(.muted, 4), (.muted, 2)], [.muted, .muted, nil]),
            ([(.banned, 4), (.muted, 2)], [.banned, .banned, nil]),
            ([(.banned, 2), (.muted, nil)], [.banned, .muted, .muted]),
            ([(.banned, nil), (.muted, nil)], [.banned, .banned, .banned]),
            ([(.banned, nil), (.banned, 2)], [.banned, .banned, .banned]),
            ([(.banned, 4), (.banned, 2)], [.banned, .banned, nil]),
        ] as [([Order], [Restriction?])])
    mutating func overlaps(orders: [Order], expected: [Restriction?]) throws {
        for order in orders { impose(order.restriction, for: order.seconds) }
        #expect(try restrictions(at: [1, 2, 4]) == expected)
        #expect(room.state.services.chat.nextExpiry == nil)
    }

    @Test("a restriction without an end takes a new reason, and keeps its reason otherwise")
    mutating func reasons() {
        let reasons = ["spam", "", "threats"].map { reason in
            impose(.banned, reason: reason)
            return room.state.room(room.room)?.restrictionDetails(of: "eve")?.reason
        }
        #expect(reasons == ["spam", "spam", "threats"])
    }

    @Test("an entry of cluster version 28 still replaces a ban by a mute without an end")
    mutating func replacement() throws {
        room = RoomDriver(version: 28)
        impose(.banned)
        impose(.muted)
        #expect(try restrictions(at: [1]) == [.muted])
    }

    @Test("a restriction from an older cluster version outlasts a timed one")
    mutating func olderRestriction() throws {
        room = RoomDriver(version: 27)
        #expect(impose(.muted) == .done)
        room.driver.setClusterVersion(28)
        impose(.banned, for: 2)
        #expect(try restrictions(at: [1, 2]) == [.banned, .muted])
    }

    @Test("the user sees when and why, and only a moderator's answer says who")
    mutating func details() {
        let details = RestrictionDetails(at: wall(9), until: wall(2_009), reason: "spam")
        var record = RestrictionRecord(.muted)
        record.imposedBy = "[moderator]"
        record.details = details
        record.end = .zero + .seconds(2)
        #expect(impose(.muted, for: 2, reason: "spam") == .restricted([record]))
        #expect(room.state.room(room.room)?.details(for: "eve").restrictionDetails == details)
        #expect(room.state.room(room.room)?.details(for: "ann").restrictionDetails == nil)
    }

    @Test("lifting a restriction, or deleting its room, leaves neither a timer nor bytes")
    mutating func cleanup() throws {
        let bytes = room.state.rooms.byteCount
        impose(.muted, for: 4, reason: "spam")
        impose(.banned, for: 2)
        room.run(.restrict("eve", nil), by: nil)
        #expect(room.state.services.chat.nextExpiry == nil && room.state.rooms.byteCount == bytes)
        impose(.banned, for: 2)
        room.run(.deleteRoom, by: nil)
        #expect(room.state.services.chat.nextExpiry == nil && room.state.rooms.byteCount == 0)
    }

    @Test("a source that asks gets a job for each change, also for an end")
    mutating func audit() throws {
        var source = SourceDefinition(rooms: "")
        room.apply(.service(.queue("other", .putSource("s", source))))
        source.events = [.restricted, .unrestricted]
        room.apply(.service(.queue("audit", .putSource("s", source))))
        impose(.muted)
        impose(.muted)
        impose(.banned, for: 2, reason: "a \"b\"")
        _ = try restrictions(at: [2])
        room.run(.restrict("eve", nil), by: nil)
        func jobs(_ queue: String) -> [String] {
            let page = room.state.services.state(of: Queues.self)?
                .answer(.jobs(.ready, after: 0, limit: 9), of: queue, at: .zero)
            guard case .jobs(let jobs, _, _)? = page else { return ["no page"] }
            return jobs.map {
                let members = String(decoding: $0.body ?? [], as: UTF8.self).split(separator: ",")
                return ([members[0]] + members[7...]).joined(separator: ",")
            }
        }
        let (start, end) = (CivilTime(wall(9)).text, CivilTime(wall(2_009)).text)
        let mute = #""restriction":"muted","at":"\#(start)","until":null,"reason":null}"#
        let ban = #""until":"\#(end)","reason":"a \"b\""}"#
        #expect(
            jobs("audit") == [
                #"{"kind":"restricted","changed_by":"[moderator]",\#(mute)"#,
                #"{"kind":"restricted","changed_by":"[moderator]","restriction":"banned","at":"\#(start)",\#(ban)"#,
                #"{"kind":"unrestricted","restriction":"banned","at":"\#(end)",\#(ban)"#,
                #"{"kind":"unrestricted","changed_by":"[moderator]",\#(mute)"#,
            ])
        #expect(jobs("other") == [])
    }

    @Test("lists and badges mark the users whom the caller's issuer has revoked entirely")
    mutating func revokedUsers() {
        for user in ["ann", "ben", "eve"] { room.run(.subscribe(user), by: nil) }
        room.publish(["a", "b", "c"])
        room.run(.deleteMessage(sequence: 2))
        func change(_ caller: String, _ command: RevocationCommand) {
            room.apply(.service(ServiceMessage(Revocations.self, caller, command: command)))
        }
        func ask(_ subject: ChatQuery.Subject) -> RoomAnswer {
            var query = ChatQuery(subject, by: "eve")
            query.requester.role = .moderator
            query.issuer = "web"
            return room.state.answer(query, of: room.room.description)
        }
        func marked() -> [String] {
            guard case .roster(let page, 3, _) = ask(.roster(.subscribers, Paging())) else {
                return ["no page"]
            }
            return page.filter(\.isRevoked).map(\.position.user)
        }
        change("web/eve", .revoke)
        change("other/ann", .revoke)
        change("web/ben", .revokeIssued(before: wall(9)))
        #expect(marked() == ["eve"])
        var visibility = RoomVisibility(readable: [.all])
        visibility.isListedOnly = true
        var totals = InboxTotals()
        totals.badgeCount = 2
        totals.unreadCount = 3
        totals.isRevoked = true
        #expect(ask(.badge(prefix: "", visibility)) == .badge(totals))
        change("web/eve", .allow)
        #expect(marked() == [])
    }
}
