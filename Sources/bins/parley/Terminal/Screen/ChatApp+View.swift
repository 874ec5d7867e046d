import Protocols

/// Rendering.
extension ChatApp {
    /// The minimum terminal width at which the member pane is shown beside the log.
    static let paneColumns = 60
    /// The width of the member pane, including its divider.
    private static let paneWidth = 20

    /// Renders the whole screen. The result depends only on this value.
    public func render() -> Frame {
        var frame = Frame(size)
        switch screen {
        case .form: drawForm(&frame)
        case .rooms: drawList(&frame)
        case .room: drawRoom(&frame)
        }
        return frame
    }

    // MARK: - Connect

    private func drawForm(_ frame: inout Frame) {
        frame.putBar(0, " Parley: connect")
        frame.putInput(
            2, label: " Nodes  ", form.nodes, isActive: !form.isUserFocused && !form.isConnecting)
        frame.putInput(
            3, label: " User   ", form.user, isActive: form.isUserFocused && !form.isConnecting)
        frame.put(5, " " + SafeText.line(form.notice), .bold)
        frame.put(size.rows - 1, " Enter connect  Tab other field  Escape quit", .dim)
    }

    // MARK: - Rooms

    /// The number of rows available for the list of rooms.
    var listHeight: Int { max(1, size.rows - 4) }

    private func drawList(_ frame: inout Frame) {
        let user = SafeText.line(session?.user ?? "")
        let count = list.rooms.count == 1 ? "1 room" : "\(list.rooms.count) rooms"
        frame.putBar(0, " Parley: \(count)", right: list.isLoading ? " loading " : " \(user) ")
        frame.put(1, row("  Room", "Members", "Admin", "Description"), .bold)
        let first = max(0, min(list.selected - listHeight + 1, list.rooms.count - listHeight))
        for (index, room) in list.rooms.dropFirst(first).prefix(listHeight).enumerated() {
            let isSelected = first + index == list.selected
            let text = row(
                (isSelected ? "> " : "  ") + SafeText.line(room.name), "\(room.memberCount)",
                SafeText.line("\(room.admin)"), SafeText.line(room.description))
            frame.put(2 + index, text, isSelected ? .reverse : .plain)
        }
        if list.rooms.isEmpty, !list.isLoading {
            frame.put(2, "  There are no rooms; press c to create one.")
        }
        if let name = list.newRoom {
            let label = list.notice.isEmpty ? " New room: " : " \(list.notice): "
            frame.putInput(size.rows - 2, label: label, name, isActive: true)
        } else if let room = list.pendingDeletion {
            frame.putBar(size.rows - 2, " Delete \(SafeText.line(room.name))? y deletes it")
        } else {
            frame.putBar(
                size.rows - 2, " " + SafeText.line(list.notice.isEmpty ? status : list.notice))
        }
        let keys =
            list.newRoom == nil
            ? " Enter join  c create  d delete  r refresh  Escape disconnect  q quit"
            : " Enter create and join  Escape back"
        frame.put(size.rows - 1, keys, .dim)
    }

    private func row(_ name: String, _ members: String, _ admin: String, _ rest: String) -> String {
        let width = max(10, min(32, size.columns - 22))
        return TextLayout.padded(name, to: width) + "  " + TextLayout.padded(members, to: 7) + "  "
            + TextLayout.padded(admin, to: 9) + "  " + rest
    }

    // MARK: - Chat

    var logHeight: Int { max(0, size.rows - 3) }

    /// The width of the log; the member pane, if shown, takes the rest.
    var logColumns: Int {
        size.columns >= Self.paneColumns ? size.columns - Self.paneWidth : size.columns
    }

    private func drawRoom(_ frame: inout Frame) {
        let members = session?.members.count ?? 0
        let count = members == 1 ? " 1 member " : " \(members) members "
        frame.putBar(0, " " + SafeText.line(room.name), right: count)
        let pending = session?.lines.suffix(logHeight).map(\.text) ?? []
        let lines = room.log.view(height: logHeight, columns: logColumns, pending: pending)
        let pane = memberPane()
        for row in 0..<logHeight {
            var spans = row < lines.count ? lines[row] : []
            if logColumns < size.columns {
                let width = spans.reduce(0) { $0 + TextWidth.columns(of: $1.text) }
                spans.append(Span(String(repeating: " ", count: max(0, logColumns - width))))
                spans.append(Span("│ ", .dim))
                if row < pane.count { spans.append(Span(pane[row])) }
            }
            frame.put(1 + row, spans)
        }
        var notes: [String] = []
        if !pending.isEmpty { notes.append("\(pending.count) not acknowledged") }
        if !room.log.isAtEnd { notes.append("PgDn for more") }
        let right = notes.isEmpty ? "" : " " + notes.joined(separator: ", ") + " "
        frame.putBar(size.rows - 2, " " + SafeText.line(status), right: right)
        frame.putInput(size.rows - 1, label: "> ", room.input, isActive: true)
    }

    private func memberPane() -> [String] {
        let width = Self.paneWidth - 2
        let names = (session?.members.keys ?? []).map {
            TextLayout.clipped(SafeText.line($0), to: width)
        }
        guard names.count > logHeight, logHeight > 0 else { return names }
        return names.prefix(logHeight - 1) + ["and \(names.count - logHeight + 1) more"]
    }
}
