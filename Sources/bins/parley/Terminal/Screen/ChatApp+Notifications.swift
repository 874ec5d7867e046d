import Protocols

/// Updates the screens from the session's notifications.
extension ChatApp {
    mutating func handle(_ notification: ChatSession.Notification) {
        switch notification {
        case .connected: onConnected()
        case .lost(let node, let reason, let next, let wait): onLost(node, reason, next, wait)
        case .gaveUp(let reason): backToForm(reason)
        case .finished: backToForm("the connection is closed")
        case .waiting: status = notification.text
        case .refused:
            showConnection()
            backToRooms(notification.text)
        case .rooms(let rooms):
            showConnection()
            list.show(rooms)
        case .joined(let reply, let node, let isRejoin): onJoined(reply, node, isRejoin)
        case .message(let message):
            let time = timeOfDay(message.at)
            room.log.add(
                .message(time: time, user: message.user, text: message.displayText), id: message.id,
                columns: logColumns)
        case .messageChanged(let message):
            room.log.replaceText(of: message.id, with: message.displayText, columns: logColumns)
        case .left: refresh()
        case .deletionBegun(let user):
            showNotice(user.map { "\($0) is deleting the room" } ?? "the room is being deleted")
        case .deleted:
            showNotice(notification.text)
            refresh()
        case .roomDeleted: backToRooms(notification.text)
        // In a large room, join and leave notices would crowd out the messages.
        case .memberJoined where (session?.members.count ?? 0) > 100,
            .memberLeft where (session?.members.count ?? 0) > 100:
            break
        case .failed, .missed, .memberJoined, .memberLeft, .notSent, .notDeleted, .unreadable,
            .muted:
            showNotice(notification.text)
        }
    }

    /// Shows a notice on the current screen.
    private mutating func showNotice(_ text: String) {
        switch screen {
        case .form: form.notice = text
        case .rooms:
            list.notice = text
            list.isLoading = false
        case .room: appendNotice(text)
        }
    }

    private mutating func onConnected() {
        showConnection()
        guard screen == .form else { return refresh() }
        screen = .rooms
        list = RoomsScreen()
        let name = firstRoom
        firstRoom = ""
        if name.isEmpty {
            refresh()
        } else {
            enterRoom(name, .enter(name: name, creates: settings.createsRoom))
        }
    }

    private mutating func onLost(
        _ node: WebSocketURL, _ reason: String, _ next: WebSocketURL, _ wait: Interval
    ) {
        let pause = wait > .zero ? " in \(wait.milliseconds) ms" : ""
        let plan = "trying \(next.authority)\(pause)"
        status = "not connected; \(plan)"
        if screen != .rooms { showNotice("\(node.authority): \(reason); \(plan)") }
    }

    /// Returns to the connect form after the session has ended.
    private mutating func backToForm(_ reason: String) {
        if screen != .form { form = ConnectScreen(nodes: settings.nodes, user: settings.user) }
        screen = .form
        form.isConnecting = false
        form.notice = reason
        session = nil
        status = ""
    }

    /// Returns to the list after the user has lost the room, and shows the reason.
    private mutating func backToRooms(_ reason: String) {
        guard screen == .room else { return }
        screen = .rooms
        list.ignoreKeysUntil = now + Self.typingPause
        refresh()
        showNotice(reason)
    }

    private mutating func onJoined(_ reply: JoinReply, _ node: WebSocketURL, _ isRejoin: Bool) {
        showConnection()
        guard screen == .room else { return }
        room.name = reply.room.name
        appendNotice(
            isRejoin
                ? "back in \(room.name) on \(node.authority)"
                : "joined \(room.name) on \(node.authority), \(reply.members.count) in the room")
    }

    /// Replaces a stale error in the status line once the node responds again.
    private mutating func showConnection() {
        if let session, session.isOpen { status = "connected to \(session.node.authority)" }
    }

    /// Formats the local time of day as HH:MM.
    private func timeOfDay(_ time: WallTime) -> String {
        let minutes = time.milliseconds / 60_000 + Int64(settings.utcOffset)
        let ofDay = Int((minutes % 1440 + 1440) % 1440)
        let hour = ofDay / 60
        let minute = ofDay % 60
        return (hour < 10 ? "0" : "") + "\(hour):" + (minute < 10 ? "0" : "") + "\(minute)"
    }
}
