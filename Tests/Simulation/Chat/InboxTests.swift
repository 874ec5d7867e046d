import Protocols
import Testing

@testable import SimulationSupport

/// Rooms that are numbered from 1, with one entry per second.
private struct InboxDriver {
    var chat = Chat()
    private var index: UInt64 = 0
    private var count: UInt64 = 0

    mutating func create(_ name: String, users: [String]? = nil) {
        count += 1
        run(.create(description: "", users: users), name)
    }

    mutating func post(_ content: String, in room: UInt64) {
        run(.publish(content: content, data: nil, clientMessageID: nil), "\(roomID(room))")
    }

    mutating func run(_ action: RoomCommand.Action, _ key: String) {
        index += 1
        var entry = applied(index, seconds: Int64(index), version: 17)
        var command = RoomCommand(action, by: "ann")
        (command.requester.role, command.origin.id) = (.moderator, roomID(count))
        _ = try? chat.apply(.room(command), to: key, &entry)
    }

    func answer(_ subject: ChatQuery.Subject, of key: String = "") -> RoomAnswer {
        var examined = 0
        return chat.answer(ChatQuery(subject, by: "ben"), of: key, examined: &examined) { $0 }
    }

    /// The pages of ben's inbox, with each room's name and last message.
    func pages(_ prefix: String, _ visibility: RoomVisibility, limit: Int = 9) -> [[String]] {
        var (paging, pages) = (Paging(limit: limit), [[String]]())
        while case .inbox(let entries, let next) = answer(
            .inbox(prefix: prefix, paging, visibility))
        {
            pages.append(
                entries.map { "\($0.room.creation.name) \($0.lastMessage?.content ?? "-")" })
            guard next != nil else { break }
            paging.after = next
        }
        return pages
    }
}

@Suite("Chat: the inbox and pages of changes")
struct InboxTests {
    private var driver = InboxDriver()
    private let everyPublicRoom = RoomVisibility(readable: [.all])

    init() {
        driver.create("t/1", users: ["ben"])
        driver.create("t/2", users: ["ben"])
        driver.create("t/3", users: [])
        driver.create("t/public")
        driver.create("lobby")
        for (content, room) in [("a", 2), ("b", 3), ("c", 1), ("d", 5), ("e", 2)] {
            driver.post(content, in: UInt64(room))
        }
    }

    @Test("an inbox has each visible room once, the latest message first")
    func order() {
        #expect(driver.pages("", RoomVisibility()) == [["t/2 e", "t/1 c"]])
        #expect(
            driver.pages("", everyPublicRoom, limit: 2)
                == [["t/2 e", "lobby d"], ["t/1 c", "t/public -"]])
        #expect(driver.pages("t/", everyPublicRoom) == [["t/2 e", "t/1 c", "t/public -"]])
        let overlapping = RoomVisibility(
            readable: [.init("t", isPrefix: true)], moderated: [.init("t/", isPrefix: true)])
        for prefix in ["", "t/"] {
            #expect(
                driver.pages(prefix, overlapping) == [["t/2 e", "t/1 c", "t/3 b", "t/public -"]])
        }
        let oneName = RoomVisibility(moderated: [.init("t/3", isPrefix: false)])
        #expect(driver.pages("t/3", oneName) == [["t/3 b"]])
    }

    @Test("an inbox needs only the evicted blocks of its own page")
    mutating func evicted() {
        var sweep = BlockSweep()
        let written = driver.chat.rooms.sweep(&sweep, maxBytes: .max) { _, _ in true }.written
        for item in written { driver.chat.rooms.evict(item.reference) }
        driver.post("f", in: 1)
        let query = ChatQuery(.inbox(prefix: "", Paging(limit: 2), everyPublicRoom), by: "ben")
        let needed = driver.chat.rooms.blocks(readBy: query, of: "")
        #expect(needed.map(\.owner) == [.history(room: roomID(2))])
        for item in written where needed.contains(item.reference) {
            driver.chat.rooms.load(item.block, into: item.reference)
        }
        #expect(driver.pages("", everyPublicRoom, limit: 2).first == ["t/1 f", "t/2 e"])
    }

    @Test("too many rooms are refused, unless the list or the prefix narrows them down")
    mutating func bound() {
        for number in 0..<Rooms.maxInboxRooms { driver.create("many/\(number)") }
        #expect(
            driver.answer(.inbox(prefix: "", Paging(), everyPublicRoom)) == .failed(.invalidRequest)
        )
        #expect(driver.pages("l", everyPublicRoom) == [["lobby d"]])
        #expect(driver.pages("", RoomVisibility()) == [["t/2 e", "t/1 c"]])
    }

    @Test("a page of a user's list of rooms examines only as many rooms as it needs")
    mutating func roomList() {
        for number in 0..<20 { driver.create("more/\(number)", users: ["ben"]) }
        var (paging, names) = (Paging(limit: 3), [String]())
        repeat {
            let query = ChatQuery(.rooms(name: nil, paging, everyPublicRoom), by: "ben")
            var examined = 0
            let answer = driver.chat.answer(query, of: "", examined: &examined) { $0 }
            guard case .rooms(let page, let next) = answer else { break }
            #expect(examined <= 5)
            names += page.map(\.creation.name)
            paging.after = next
        } while paging.after != nil
        #expect(names == ["t/1", "t/2", "t/public", "lobby"] + (0..<20).map { "more/\($0)" })
    }

    @Test("a page of changes has each message once, in the order of their last changes")
    mutating func changes() {
        let room = "\(roomID(2))"
        for sequence: UInt64 in [1, 2, 1] {
            driver.run(.edit(sequence: sequence, MessageEdit(content: "new")), room)
        }
        let pages = [0, 2, 3].map { (revision: UInt64) -> String in
            guard
                case .history(let page) = driver.answer(
                    .changes(after: revision, limit: 1), of: room)
            else { return "" }
            return "\(page.messages.map(\.sequence)) \(page.hasMore)"
        }
        #expect(pages == ["[2] true", "[1] false", "[] false"])
        #expect(driver.answer(.message(3), of: room) == .failed(.messageNotFound))
    }
}
