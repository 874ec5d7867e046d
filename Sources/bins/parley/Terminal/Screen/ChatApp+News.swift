import Protocols

/// Updates the screens from the session's notifications.
extension ChatApp {
    mutating func hear(_ news: ChatSession.News) {
        switch news {
        case .connected: onConnected()
        case .lost(let node, let why, let next, let wait): onLost(node, why, next, wait)
        case .gaveUp(let why): backToForm(why)
        case .over: backToForm("the connection is closed")
        case .waiting: status = news.text
        case .refused:
            showConnection()
            backToRooms(news.text)
        case .rooms(let rooms):
            showConnection()
            list.show(rooms)
        case .joined(let reply, let node, let isBack): onJoined(reply, node, isBack)
        case .message(let message):
            let time = clock(message.at)
            room.log.add(
                .message(time: time, user: message.user, text: message.content),
                columns: logColumns)
        case .left: refresh()
        case .deletionBegun(let user):
            tell(user.map { "\($0) is deleting the room" } ?? "the room is being deleted")
        case .deleted:
            tell(news.text)
            refresh()
        case .roomDeleted: backToRooms(news.text)
        // In a large room, join and leave notices would crowd out the messages.
        case .memberJoined where (session?.members.count ?? 0) > 100,
            .memberLeft where (session?.members.count ?? 0) > 100:
            break
        case .failed, .missed, .memberJoined, .memberLeft, .notSent, .notDeleted, .unreadable:
            tell(news.text)
        }
    }

    /// Shows a notice on the current screen.
    private mutating func tell(_ text: String) {
        switch place {
        case .form: form.notice = text
        case .rooms:
            list.notice = text
            list.isLoading = false
        case .room: say(text)
        }
    }

    private mutating func onConnected() {
        showConnection()
        guard place == .form else { return refresh() }
        place = .rooms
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
        _ node: WebSocketURL, _ why: String, _ next: WebSocketURL, _ wait: Interval
    ) {
        let pause = wait > .zero ? " in \(wait.milliseconds) ms" : ""
        let plan = "trying \(next.authority)\(pause)"
        status = "not connected; \(plan)"
        if place != .rooms { tell("\(node.authority): \(why); \(plan)") }
    }

    /// Returns to the connect form after the session has ended.
    private mutating func backToForm(_ why: String) {
        if place != .form { form = ConnectScreen(nodes: settings.nodes, user: settings.user) }
        place = .form
        form.isConnecting = false
        form.notice = why
        session = nil
        status = ""
    }

    /// Returns to the list after the user has lost the room, and shows the reason.
    private mutating func backToRooms(_ why: String) {
        guard place == .room else { return }
        place = .rooms
        list.deafUntil = now + Self.pause
        refresh()
        tell(why)
    }

    private mutating func onJoined(_ reply: JoinReply, _ node: WebSocketURL, _ isBack: Bool) {
        showConnection()
        guard place == .room else { return }
        room.name = reply.room.name
        say(
            isBack
                ? "back in \(room.name) on \(node.authority)"
                : "joined \(room.name) on \(node.authority), \(reply.members.count) in the room")
    }

    /// Replaces a stale error in the status line once the node responds again.
    private mutating func showConnection() {
        if let session, session.isOpen { status = "connected to \(session.node.authority)" }
    }

    /// Formats the local time of day as HH:MM.
    private func clock(_ time: WallTime) -> String {
        let minutes = time.milliseconds / 60_000 + Int64(settings.utcOffset)
        let ofDay = Int((minutes % 1440 + 1440) % 1440)
        let (hour, minute) = (ofDay / 60, ofDay % 60)
        return (hour < 10 ? "0" : "") + "\(hour):" + (minute < 10 ? "0" : "") + "\(minute)"
    }
}
