import Protocols
import Testing

@testable import TerminalClient

@Suite("The connect screen")
struct ConnectScreenTests {
    @Test("shows both fields prefilled, with the cursor in the user name")
    func fields() {
        let run = AppRun(connects: false)
        #expect(run.rows[0] == " Parley: connect")
        #expect(run.rows[2] == " Nodes  a:1,b:2")
        #expect(run.rows[3] == " User   ann")
        #expect(run.app.render().cursor == Frame.Cursor(row: 3, column: 11))
    }

    @Test("Enter connects with the nodes and user name that were typed")
    func connects() {
        var run = AppRun(user: "", connects: false)
        run.type("ben")
        run.press(.tab, .control("u"))
        run.type("c:3, a:1")
        #expect(run.press(.enter) == [.link(.connect(nodeC))])
        #expect(run.rows[5] == " connecting to c:3")
        #expect(run.step(.link(.opened)) == [.link(.send(.discoverRooms))])
        #expect(run.rows[0].hasSuffix(" loading"))
        run.receive(.globalRoomsList([]))
        #expect(run.rows[0].hasSuffix(" ben"))
    }

    @Test("an invalid field shows an error and gets the cursor")
    func wrongFields() {
        var run = AppRun(user: "", connects: false)
        #expect(run.press(.enter) == [])
        #expect(run.rows[5] == " a user name has 1 to 255 bytes")
        run.type("ann")
        run.press(.up, .control("u"))
        #expect(run.press(.enter) == [])
        #expect(run.rows[5] == " which node? An address such as 127.0.0.1:8081")
        run.type("nowhere:99999")
        run.press(.down)
        #expect(run.press(.enter) == [])
        #expect(run.rows[5] == " nowhere:99999 is not an address such as 127.0.0.1:8081")
        #expect(run.app.render().cursor?.row == 2)
    }

    @Test("failure to connect to any node is shown, and can be retried")
    func failure() {
        var run = AppRun()
        run.step(.link(.ended(reason: "cannot connect: refused")))
        #expect(run.rows[5] == " a:1: cannot connect: refused; trying b:2")
        #expect(run.app.render().cursor == nil)
        #expect(run.step(.link(.tick(lastReceivedAt: nil))) == [.link(.connect(nodeB))])
        run.step(.link(.ended(reason: "cannot connect: refused")))
        #expect(run.rows[5] == " b:2: cannot connect: refused")
        #expect(run.app.render().cursor?.row == 3)
        #expect(run.press(.enter) == [.link(.connect(nodeA))])
    }

    @Test("Escape cancels connecting, and otherwise quits")
    func escape() {
        var run = AppRun()
        #expect(run.press(.escape) == [.link(.abandon(reason: "given up"))])
        #expect(run.rows[5] == " given up")
        #expect(run.press(.escape) == [.quit(0)])
    }

    @Test("the fields are read-only while connecting")
    func frozen() {
        var run = AppRun()
        run.type("x")
        #expect(run.rows[3] == " User   ann")
    }
}

@Suite("The room list")
struct RoomsScreenTests {
    @Test("shows rooms by name, with members and the node that administers them")
    func list() {
        var run = AppRun()
        run.open([tea, room(2, "coffee", members: 3)])
        #expect(run.rows[0] == " Parley: 2 rooms" + String(repeating: " ", count: 60) + "ann")
        #expect(
            run.rows[1] == "  Room                            Members  Admin      Description")
        #expect(run.rows[2] == "> coffee                          3        node1")
        #expect(run.rows[3] == "  tea                             0        node1")
        #expect(run.status == " connected to a:1")
    }

    @Test("r refreshes the list; the same room stays selected")
    func refresh() {
        var run = AppRun()
        run.open([tea])
        #expect(run.press(.text("r")) == [.link(.send(.discoverRooms))])
        #expect(run.rows[0].hasSuffix(" loading"))
        run.receive(.globalRoomsList([room(2, "coffee"), tea]))
        #expect(run.rows[3].hasPrefix("> tea"))
        run.press(.text("r"))
        run.receive(.globalRoomsList([]))
        #expect(run.rows[2] == "  There are no rooms; press c to create one.")
    }

    @Test("arrows, Home, End, PgUp and PgDn move the selection and scroll a long list")
    func choosing() {
        var run = AppRun(rows: 8)
        run.open((1...9).map { room($0, "room\($0)") })
        func selected() -> String? {
            run.rows.first { $0.hasPrefix("> ") }.map { String($0.prefix(7)) }
        }
        #expect(selected() == "> room1")
        run.press(.up)
        #expect(selected() == "> room1")
        run.press(.down)
        #expect(selected() == "> room2")
        run.press(.pageDown)
        #expect(selected() == "> room6")
        run.press(.end)
        #expect(selected() == "> room9")
        run.press(.down)
        #expect(selected() == "> room9")
        run.press(.pageUp)
        #expect(selected() == "> room5")
        run.press(.home)
        #expect(selected() == "> room1")
    }

    @Test("Enter joins the selected room, and does nothing without one")
    func joins() {
        var run = AppRun()
        run.open([])
        #expect(run.press(.enter) == [])
        run.press(.text("r"))
        run.receive(.globalRoomsList([room(2, "coffee"), tea]))
        #expect(
            run.press(.down, .enter)
                == [.link(.send(joinTea(limit: 100)))])
        #expect(run.rows[0].hasPrefix(" tea "))
    }

    @Test("edits and deletions replace the text on the screen")
    func changes() {
        var run = AppRun()
        run.openTea()
        run.receive(.newMessage(room: tea.id, message(1, "ben", "helo")))
        run.receive(.newMessage(room: tea.id, message(2, "ben", "hunter2")))
        var (edited, deleted) = (message(1, "ben", "hello"), message(2, "ben", "[deleted]"))
        (edited.revision, edited.editedAt) = (1, edited.at)
        (deleted.revision, deleted.isDeleted) = (2, true)
        for changed in [edited, deleted] { run.receive(.messageChanged(room: tea.id, changed)) }
        let screen = run.rows.joined(separator: "\n")
        #expect(screen.contains("ben: hello (edited)") && screen.contains("ben: [deleted]"))
        #expect(!screen.contains("helo") && !screen.contains("hunter2"))
    }

    @Test("c prompts for a name, looks it up, and creates the room if it is missing")
    func creates() {
        var run = AppRun()
        run.open([tea])
        run.press(.text("c"))
        #expect(run.status == " New room:")
        #expect(run.press(.enter) == [])
        #expect(run.status == " a room's name has 1 to 255 bytes:")
        run.type("q r")
        #expect(run.press(.enter) == [.link(.send(.findRooms(RoomQuery(name: "q r"))))])
        #expect(
            run.receive(.globalRoomsList([tea])) == [
                .link(.send(.createRoom(name: "q r", creator: "ann", description: "")))
            ])
    }

    @Test("Escape cancels the name prompt")
    func noCreation() {
        var run = AppRun()
        run.open([tea])
        run.press(.text("c"))
        run.type("x")
        #expect(run.press(.escape) == [])
        #expect(run.status == " connected to a:1")
    }

    @Test("d asks for confirmation; y deletes the room, any other key cancels")
    func deletes() {
        var run = AppRun()
        run.open([])
        #expect(run.press(.text("d"), .text("y")) == [])
        run.press(.text("r"))
        run.receive(.globalRoomsList([tea]))
        #expect(run.press(.text("d")) == [])
        #expect(run.status == " Delete tea? y deletes it")
        #expect(run.press(.text("n")) == [])
        #expect(run.status == " connected to a:1")
        #expect(
            run.press(.text("d"), .text("y"))
                == [.link(.send(.deleteRoom(room: tea.id, user: "ann")))])
        let id = UniqueID(high: 3, low: 1)
        run.receive(.deletionBegun(room: tea.id, transaction: id, initiator: nil))
        #expect(run.status == " the room is being deleted")
        run.receive(
            .deletionFailed(room: tea.id, transaction: id, .deletionFailed, reason: "no vote"))
        #expect(run.status == " not deleted: no vote")
        #expect(
            run.receive(.deletionDone(room: tea.id, transaction: id))
                == [.link(.send(.discoverRooms))])
        #expect(run.status == " the room is deleted")
        run.step(.link(.ended(reason: "lost")))
        #expect(run.press(.text("d"), .text("y")) == [])
        #expect(run.status.hasPrefix(" not deleted: The cluster is temporarily unavailable"))
    }

    @Test("q quits; Escape goes back to the form")
    func leaving() {
        var run = AppRun()
        run.open([tea])
        var other = run
        #expect(run.press(.text("q")) == [.link(.close), .quit(0)])
        #expect(other.press(.escape) == [.link(.close)])
        #expect(other.rows[2] == " Nodes  a:1,b:2")
        #expect(other.rows[3] == " User   ann")
    }

    @Test("a failed join returns to the list, which shows the reason")
    func refused() {
        var run = AppRun()
        run.open([tea])
        run.press(.enter)
        #expect(
            run.receive(.joinFailed(room: tea.id, .roomNotFound)) == [.link(.send(.discoverRooms))])
        #expect(
            run.status == " tea: Room not found; list the rooms and choose another")
    }

    @Test("a room named on the command line is entered at once")
    func firstRoom() {
        var run = AppRun(room: "tea")
        #expect(run.step(.link(.opened)) == [.link(.send(findTea))])
        #expect(run.rows[0].hasPrefix(" tea "))
        #expect(
            run.receive(.globalRoomsList([tea]))
                == [.link(.send(joinTea(limit: 100)))])
    }
}

@Suite("The chat screen")
struct ChatScreenTests {
    @Test("shows the log, the member list, the connection status and the input line")
    func screen() {
        var run = AppRun()
        run.openTea()
        run.receive(.newMessage(room: tea.id, message(1, "ben", "hello")))
        run.type("hi")
        #expect(run.rows[0] == " tea" + String(repeating: " ", count: 66) + "2 members")
        let bar = String(repeating: " ", count: 17)
        #expect(run.rows[1] == "    * joined tea on a:1, 2 in the room" + bar + "     │ ann")
        #expect(
            run.rows[2] == "13:34 ben: hello" + bar + String(repeating: " ", count: 27) + "│ ben")
        #expect(run.status == " connected to a:1")
        #expect(run.rows[23] == "> hi")
        #expect(run.app.render().cursor == Frame.Cursor(row: 23, column: 4))
    }

    @Test("a narrow terminal shows only the log")
    func narrow() {
        var run = AppRun(columns: 59)
        run.openTea()
        #expect(run.rows[1] == "    * joined tea on a:1, 2 in the room")
    }

    @Test("members that do not fit are counted")
    func manyMembers() {
        var run = AppRun(rows: 6)
        run.openTea((1...9).map { "user\($0)" })
        #expect(run.rows[3].hasSuffix("and 7 more"))
    }

    @Test("Enter sends the line, which is shown as pending until it is acknowledged")
    func sendsLine() {
        var run = AppRun()
        run.openTea()
        run.type("日本")
        #expect(
            run.press(.enter) == [
                .link(
                    .send(
                        .sendMessage(
                            room: tea.id, user: "ann", content: "日本", clientMessageID: "ff-1")))
            ])
        #expect(run.rows[23] == ">")
        #expect(run.status.hasSuffix(" 1 not acknowledged"))
        #expect(run.rows[2].hasPrefix("  ... 日本"))
        run.receive(.newMessage(room: tea.id, message(1, "ann", "日本")))
        run.receive(sent(tea, 1, "ff-1"))
        #expect(run.status == " connected to a:1")
        #expect(run.rows[2].hasPrefix("13:34 ann: 日本"))
        #expect(!run.rows[3].hasPrefix("  ..."))
        #expect(run.press(.enter) == [])
    }

    @Test("joins, leaves, disconnects and reconnects appear as notices in the log")
    func notices() {
        var run = AppRun(columns: 59)
        run.openTea()
        let at = WallTime(milliseconds: 0)
        run.receive(.memberJoined(room: tea.id, user: "eve", memberCount: 3, at: at))
        run.receive(
            .memberLeft(room: tea.id, user: "eve", memberCount: 2, reason: .disconnected, at: at))
        run.step(.link(.ended(reason: "closed with 1012")))
        #expect(run.status == " not connected; trying b:2")
        run.step(.link(.tick(lastReceivedAt: nil)))
        run.step(.link(.opened))
        run.receive(.joined(joined(tea, ["ann", "ben"])))
        #expect(
            run.rows[2...5] == [
                "    * eve joined", "    * eve left (disconnected)",
                "    * a:1: closed with 1012; trying b:2", "    * back in tea on b:2",
            ])
        #expect(run.status == " connected to b:2")
    }

    @Test("text from other users cannot inject terminal control sequences")
    func controlSequences() {
        var run = AppRun(columns: 59)
        run.open([room(1, "\u{1B}[31mtea")])
        #expect(run.rows[2].hasPrefix("> \u{FFFD}[31mtea"))
        run.press(.enter)
        run.receive(.joined(joined(room(1, "\u{1B}c"), ["\u{7}ann"])))
        run.receive(.newMessage(room: tea.id, message(1, "b\u{8}en", "\u{1B}[2Jx\ny")))
        #expect(run.rows[2...3] == ["13:34 b\u{FFFD}en: \u{FFFD}[2Jx", "      y"])
        for row in run.app.render().rows {
            for span in row {
                #expect(
                    !span.text.unicodeScalars.contains { $0.properties.generalCategory == .control }
                )
            }
        }
    }

    @Test("PgUp and PgDn scroll; the view stays put when new messages arrive")
    func scrolls() {
        var run = AppRun(columns: 40, rows: 8)
        run.openTea()
        for number in 1...20 { run.receive(.newMessage(room: tea.id, message(UInt64(number)))) }
        #expect(run.rows[5] == "13:34 ben: message 20")
        run.press(.pageUp)
        #expect(run.rows[5] == "13:34 ben: message 16")
        #expect(run.status.hasSuffix(" PgDn for more"))
        run.receive(.newMessage(room: tea.id, message(21)))
        #expect(run.rows[5] == "13:34 ben: message 16")
        run.press(.up)
        #expect(run.rows[5] == "13:34 ben: message 15")
        run.press(.down, .pageDown, .pageDown)
        #expect(run.rows[5] == "13:34 ben: message 21")
        run.press(.pageUp, .enter)
        #expect(run.rows[5] == "13:34 ben: message 21")
        for _ in 0..<20 { run.press(.pageUp) }
        #expect(run.rows[1] == "    * joined tea on a:1, 2 in the room")
        #expect(run.rows[5] == "13:34 ben: message 4")
    }

    @Test("Escape leaves the room and refreshes the room list")
    func leaves() {
        var run = AppRun()
        run.openTea()
        #expect(
            run.press(.escape) == [.link(.send(.leaveRoom(room: tea.id, user: "ann")))])
        #expect(run.rows[0].hasPrefix(" Parley: 1 room"))
        #expect(run.receive(.left(room: tea.id, user: "ann")) == [.link(.send(.discoverRooms))])
        run.receive(.globalRoomsList([tea]))
        run.press(.enter)
        run.receive(.joined(joined(tea, ["ann"])))
        #expect(run.rows[2].hasPrefix("      "), "the log of the last visit is gone")
    }

    @Test("unacknowledged lines are dropped only after a confirmation")
    func keepsLines() {
        var run = AppRun()
        run.openTea()
        run.type("x")
        run.press(.enter)
        var second = run
        #expect(run.press(.escape) == [])
        #expect(
            run.rows[2].hasPrefix(
                "    * not acknowledged: 1; repeat to leave and drop"))
        #expect(run.press(.escape) == [.link(.send(.leaveRoom(room: tea.id, user: "ann")))])
        second.press(.escape)
        second.type("y")
        #expect(second.press(.escape) == [], "typing takes the question back")
        #expect(second.step(.quit(0)) == [.link(.close), .quit(1)])
    }

    @Test("slash commands are executed, and // sends a literal slash")
    func commands() {
        var run = AppRun(columns: 59)
        run.openTea()
        func enter(_ text: String) -> [ChatApp.Effect] {
            run.type(text)
            return run.press(.enter)
        }
        #expect(enter("/members") == [])
        #expect(run.rows[2] == "    * in the room: ann, ben")
        #expect(enter("/help") == [])
        #expect(enter("/nonsense") == [])
        #expect(run.rows[5].hasPrefix("    * unknown command;"))
        #expect(
            enter("//x") == [
                .link(
                    .send(
                        .sendMessage(
                            room: tea.id, user: "ann", content: "/x", clientMessageID: "ff-1")))
            ])
        run.receive(sent(tea, 1, "ff-1"))
        var other = run
        #expect(enter("/leave") == [.link(.send(.leaveRoom(room: tea.id, user: "ann")))])
        other.type("/quit")
        #expect(other.press(.enter) == [.link(.close), .quit(0)])
    }

    @Test("/delete requests a deletion; a deleted room returns to the list")
    func deletion() {
        var run = AppRun(columns: 59)
        run.openTea()
        run.type("/delete")
        #expect(
            run.press(.enter) == [.link(.send(.deleteRoom(room: tea.id, user: "ann")))])
        run.receive(.deletionBegun(room: tea.id, transaction: nil, initiator: "ann"))
        #expect(run.rows[2] == "    * ann is deleting the room")
        #expect(
            run.receive(.roomDeleted(room: tea.id, name: "tea")) == [.link(.send(.discoverRooms))])
        #expect(run.status == " tea was deleted")
        #expect(run.rows[0].hasPrefix(" Parley:"))
    }

    @Test("a signal quits with its exit code on any screen")
    func signals() {
        var run = AppRun(connects: false)
        #expect(run.step(.quit(130)) == [.quit(130)])
        run = AppRun()
        run.openTea()
        #expect(run.step(.quit(143)) == [.link(.close), .quit(143)])
    }

    @Test(
        "every screen fits every size",
        arguments: [(1, 1), (2, 3), (3, 10), (5, 20), (24, 80), (60, 200)])
    func sizes(rows: Int, columns: Int) {
        var run = AppRun()
        func check() {
            run.step(.resized(ScreenSize(rows: rows, columns: columns)))
            let frame = run.app.render()
            #expect(frame.rows.count == rows)
            for row in frame.text { #expect(TextWidth.columns(of: row) <= columns) }
            if let cursor = frame.cursor {
                #expect((0..<rows).contains(cursor.row) && (0..<columns).contains(cursor.column))
            }
        }
        check()
        run.open([tea, room(2, "日本語日本語日本語日本語日本語")])
        check()
        run.press(.enter)
        run.receive(.joined(joined(tea, ["日本語日本語日本語", "ann"])))
        for number in 1...30 {
            run.receive(
                .newMessage(
                    room: tea.id, message(UInt64(number), "ann", "日本語 and words \(number)")))
        }
        run.type("日本語日本語")
        run.press(.pageUp)
        check()
    }
}

@Suite("The log of a room")
struct ChatLogTests {
    @Test("keeps the newest entries")
    func bounded() {
        var log = ChatLog()
        for number in 0..<ChatLog.limit + 10 { log.add(.notice("\(number)"), columns: 40) }
        #expect(log.entries.count == ChatLog.limit)
        #expect(log.entries.first == .notice("10"))
    }

    @Test("enlarging the window while scrolled up shows more entries")
    func grows() {
        var log = ChatLog()
        for number in 0..<10 { log.add(.notice("\(number)"), columns: 40) }
        log.scrollUp(100, height: 3, columns: 40)
        #expect(log.scroll == 7)
        let rows = log.view(height: 8, columns: 40).map { $0.map(\.text).joined() }
        #expect(rows == (0..<8).map { "    * \($0)" })
    }
}
