import Protocols

/// Key bindings; `parley chat --help` lists them.
extension ChatApp {
    mutating func onFormKey(_ key: Key) {
        switch key {
        case .escape:
            guard form.isConnecting else { return quit(0) }
            disconnect()
            form.isConnecting = false
            form.notice = "given up"
        case .enter: connect()
        case .tab, .backTab, .up, .down: form.isUserFocused.toggle()
        default:
            guard !form.isConnecting else { return }
            _ = form.isUserFocused ? form.user.handle(key) : form.nodes.handle(key)
        }
    }

    // MARK: - Rooms

    /// A gap between keys this long means that the user has stopped typing.
    static let typingPause = Interval.seconds(1)

    mutating func onListKey(_ key: Key) {
        if now < list.ignoreKeysUntil {
            list.ignoreKeysUntil = now + Self.typingPause
            return
        }
        if list.newRoom != nil { return onNameKey(key) }
        list.notice = ""
        if let room = list.pendingDeletion {
            list.pendingDeletion = nil
            if key == .text("y") { stepSession(.delete(room: room.id)) }
            return
        }
        switch key {
        case .text("d"): list.pendingDeletion = list.selectedRoom
        case .text("q"): quit(0)
        case .escape: leaveNodes()
        case .text("r"): refresh()
        case .text("c"): list.newRoom = LineEditor(limit: TextRules.maximumName)
        case .enter:
            guard let selectedRoom = list.selectedRoom else { return }
            enterRoom(selectedRoom.name, .join(selectedRoom))
        case .up: list.move(by: -1)
        case .down: list.move(by: 1)
        case .pageUp: list.move(by: -listHeight)
        case .pageDown: list.move(by: listHeight)
        case .home: list.move(by: -list.rooms.count)
        case .end: list.move(by: list.rooms.count)
        case .text, .control, .tab, .backTab, .backspace, .delete, .left, .right: break
        }
    }

    /// Handles a key while the name of a new room is being typed.
    private mutating func onNameKey(_ key: Key) {
        switch key {
        case .escape: list.newRoom = nil
        case .enter:
            let name = list.newRoom?.text ?? ""
            guard !name.isEmpty, name.utf8.count <= TextRules.maximumName else {
                list.notice = "a room's name has 1 to \(TextRules.maximumName) bytes"
                return
            }
            list.newRoom = nil
            enterRoom(name, .enter(name: name, creates: true))
        default: _ = list.newRoom?.handle(key)
        }
    }

    /// Switches to the chat screen, and passes `input` to the session to enter the room.
    mutating func enterRoom(_ name: String, _ input: ChatSession.Input) {
        screen = .room
        room = ChatScreen(name: name)
        stepSession(input)
    }

    /// Reloads the list of rooms, if it is shown.
    mutating func refresh() {
        guard screen == .rooms else { return }
        list.isLoading = true
        stepSession(.list)
    }

    /// Disconnects and returns to the connect form.
    private mutating func leaveNodes() {
        form = ConnectScreen(nodes: settings.nodes, user: settings.user)
        if let session {
            form.nodes.set(session.nodes.map(\.address).joined(separator: ","))
            form.user.set(session.user)
        }
        disconnect()
        screen = .form
    }

    // MARK: - Chat

    mutating func onRoomKey(_ key: Key) {
        let height = logHeight
        let columns = logColumns
        switch key {
        case .escape: if mayLeave() { leaveRoom() }
        case .enter:
            room.log.scrollToEnd()
            guard let session, session.lines.count < Self.lineLimit else {
                // Keep the line breaks of pasted text.
                _ = room.input.handle(.text("\n"))
                return appendNotice("\(Self.lineLimit) lines are not acknowledged; wait a moment")
            }
            var text = room.input.text
            while text.last == "\n" { text.removeLast() }
            let count = text.unicodeScalars.count
            guard count <= TextRules.maximumContent else {
                return appendNotice(
                    "a message has \(TextRules.maximumContent) characters at most, and this one has \(count)"
                )
            }
            room.input.set("")
            onLine(text)
        case .pageUp: room.log.scrollUp(max(1, height - 1), height: height, columns: columns)
        case .pageDown: room.log.scrollDown(max(1, height - 1))
        case .up: room.log.scrollUp(1, height: height, columns: columns)
        case .down: room.log.scrollDown(1)
        default:
            room.mayLoseLines = false
            _ = room.input.handle(key)
        }
    }

    /// Sends a line, or runs it if it is a command.
    private mutating func onLine(_ line: String) {
        if line.isEmpty { return }
        if line.hasPrefix("//") { return stepSession(.sendLine(String(line.dropFirst()))) }
        guard line.hasPrefix("/") else { return stepSession(.sendLine(line)) }
        switch line {
        case "/members":
            appendNotice("in the room: " + (session?.members.keys ?? []).joined(separator: ", "))
        case "/leave": if mayLeave() { leaveRoom() }
        case "/quit": if mayLeave() { quit(0) }
        case "/delete": if let room = session?.room { stepSession(.delete(room: room)) }
        case "/help": appendNotice(Self.commands)
        default: appendNotice("unknown command; " + Self.commands)
        }
    }

    private static let commands =
        "commands: /members, /delete, /leave, /quit and /help; //text sends /text"

    /// True if leaving loses no lines, or if the user was warned and has confirmed.
    private mutating func mayLeave() -> Bool {
        let count = session?.lines.count ?? 0
        if count == 0 || room.mayLoseLines { return true }
        room.mayLoseLines = true
        appendNotice("not acknowledged: \(count); repeat to leave and drop them")
        return false
    }

    mutating func appendNotice(_ text: String) { room.log.add(.notice(text), columns: logColumns) }

    private mutating func leaveRoom() {
        list.isLoading = true
        screen = .rooms
        stepSession(.leaveRoom)
    }
}
