import Glibc
import LiveLoop
import ProgramKit
import Protocols
import TerminalClient

/// `parley chat --plain`: one room, line by line, for pipes and dumb terminals.
final class LineUI {
    private let options: ChatOptions
    private let loop = Loop()
    private var session: ChatSession
    private var queue: [ChatSession.Input] = []
    private var isStepping = false
    private var link: NodeLink!
    private var timer: Timer
    private var input: StandardInput?
    private var reader = InputLines(limit: 64 << 10)
    /// Input lines that have not been passed to the session yet.
    private var pendingLines: ArraySlice<InputLines.Line> = []
    /// The input line number of each entry of `session.lines`.
    private var lineNumbers: [Int] = []
    private var isSending = false
    private var isAtEndOfInput = false
    private var isFinishing = false
    private var hasLostLines = false
    private var exitCode: Int32?

    /// The maximum number of unacknowledged lines. Further input is not read until there is room.
    private static let maxUnacknowledgedLines = 256

    private init(_ options: ChatOptions) {
        self.options = options
        session = ChatSession(
            nodes: options.urls, user: options.chat.user, retryPolicy: .time(options.timeout),
            seed: options.chat.seed)
        timer = Timer(loop: loop)
        link = NodeLink(loop: loop, plaintextURLs: options.plaintextURLs) { [unowned self] in
            feed($0)
        }
    }

    /// Runs until the input ends or the user types `/quit`, then exits the process.
    static func run(_ options: ChatOptions) -> Int32 {
        let ui = LineUI(options)
        ui.start()
        // The input thread may block in `read` forever, so exit without shutting down the loop.
        while ui.exitCode == nil { ui.loop.runOnce() }
        exit(ui.exitCode ?? 0)
    }

    private func start() {
        loop.onSignal(SIGINT) { [unowned self] in stop(130) }
        loop.onSignal(SIGTERM) { [unowned self] in finish() }
        // Exit as soon as the pipe's reader does: `grep -m1` may be gone long before the next
        // write.
        pthread_detach(
            startThread("output") {
                var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
                while poll(&output, 1, -1) < 0 {}
                if output.revents & Int16(POLLNVAL) == 0 { _exit(141) }
            })
        feed(.enter(name: options.chat.room, creates: options.chat.createsRoom))
        feed(.connect)
    }

    /// Steps the session. Inputs that its effects cause are queued, so steps never nest.
    private func feed(_ input: ChatSession.Input) {
        queue.append(input)
        guard !isStepping else { return }
        isStepping = true
        while !queue.isEmpty, exitCode == nil {
            var effects: [ChatSession.Effect] = []
            session.step(queue.removeFirst(), at: loop.now, into: &effects)
            for effect in effects {
                if case .notify(let event) = effect { handle(event) } else { link.perform(effect) }
            }
            // The session completes lines oldest first.
            lineNumbers.removeFirst(max(0, lineNumbers.count - session.lines.count))
        }
        isStepping = false
        if session.lines.count < Self.maxUnacknowledgedLines / 2 { sendPendingLines() }
        timer.set(session.deadline, now: loop.now) { [unowned self] in
            feed(.tick(lastReceivedAt: link.lastReceivedAt))
        }
    }

    // MARK: - Session events

    private func handle(_ event: ChatSession.Notification) {
        switch event {
        case .connected, .left: break
        case .lost(let node, let reason, let next, _):
            printNotice("\(node): \(reason); trying \(next)")
        case .gaveUp(let reason):
            printNotice(reason)
            reportResumePoint()
            stop(1)
        case .finished:
            if !options.allowsCommands, let next = pendingLines.first {
                hasLostLines = true
                printNotice("stopped before line \(next.number) of the input")
            }
            stop(hasLostLines ? 1 : 0)
        case .refused(_, let error, _):
            let isMissing = error == .roomNotFound && !options.chat.createsRoom
            let hint = isMissing ? "; --create creates it as a public room" : ""
            printNotice(event.text + hint)
            reportResumePoint()
            stop(1)
        case .rooms(let rooms): show(rooms)
        case .joined(let reply, let node, let isRejoin): onJoined(reply, node, isRejoin)
        case .message(let message), .messageChanged(let message):
            let user = Output.sanitized(message.user)
            let number = History.numberInEpoch(of: message.sequence)
            Output.line("[\(number)] \(user): \(Output.sanitized(message.displayText))")
        case .deletionBegun(let user):
            printNotice("\(user ?? options.chat.user) is deleting the room")
        case .roomDeleted:
            printNotice(event.text)
            reportResumePoint()
            stop(1)
        case .notSent:
            hasLostLines = true
            let lineNumber = options.allowsCommands ? nil : lineNumbers.first
            printNotice(event.text + (lineNumber.map { " (line \($0) of the input)" } ?? ""))
        case .waiting, .failed, .missed, .memberJoined, .memberLeft, .muted, .deleted, .notDeleted,
            .unreadable:
            printNotice(event.text)
        }
    }

    private func show(_ rooms: [RoomSummary]) {
        // A truncated or stale list may lack the user's current room.
        let isListed = rooms.contains { $0.id == session.room }
        Output.line("\(rooms.count + (isListed ? 0 : 1)) rooms:")
        if !isListed {
            Output.line(
                "  \(Output.sanitized(options.chat.room)) (\(session.members.count) members, here)")
        }
        for room in rooms {
            let name = Output.sanitized(room.name)
            Output.line(
                "  \(name) (\(room.memberCount) members, \(Output.sanitized("\(room.admin)")))")
        }
    }

    private func onJoined(_ reply: JoinReply, _ node: WebSocketURL, _ isRejoin: Bool) {
        if isRejoin {
            printNotice("back in \(reply.room.name) on \(node)")
        } else {
            printNotice("joined \(reply.room.name) on \(node), \(reply.members.count) in the room")
        }
        guard input == nil else { return }
        input = StandardInput(loop: loop) { [unowned self] chunk in
            isAtEndOfInput = chunk.isEmpty
            pendingLines += isAtEndOfInput ? reader.end() : reader.append(chunk)
            sendPendingLines()
        }
    }

    // MARK: - User input

    /// Sends pending lines while the session has room for them, then reads more input.
    private func sendPendingLines() {
        guard !isStepping, !isSending, !isFinishing, exitCode == nil, input != nil else { return }
        isSending = true
        defer { isSending = false }
        while session.lines.count < Self.maxUnacknowledgedLines, let line = pendingLines.popFirst()
        {
            onLine(line)
            if isFinishing || exitCode != nil { return }
        }
        guard pendingLines.isEmpty else { return }
        if isAtEndOfInput { finish() } else { input?.next() }
    }

    private func onLine(_ line: InputLines.Line) {
        guard let text = line.text else {
            hasLostLines = true
            return printNotice("not sent: \(line.error ?? "")")
        }
        if line.isBlank { return }
        if options.allowsCommands, text.hasPrefix("/") {
            guard text.hasPrefix("//") else { return runCommand(text) }
            send(String(text.dropFirst()), line.number)
        } else {
            send(text, line.number)
        }
    }

    private func runCommand(_ line: String) {
        switch line.split(separator: " ").first {
        case "/quit": finish()
        case "/members":
            Output.line("\(session.members.count) in the room:")
            for (name, _) in session.members { Output.line("  \(Output.sanitized(name))") }
        case "/rooms":
            guard session.isInRoom else {
                printNotice("not connected at the moment")
                return
            }
            feed(.list)
        default: printNotice("unknown command; use /members, /rooms or /quit; //text sends /text")
        }
    }

    private func send(_ text: String, _ number: Int) {
        lineNumbers.append(number)
        feed(.sendLine(text))
    }

    /// Stops sending input. The session leaves once its lines are acknowledged.
    private func finish() {
        isFinishing = true
        feed(.finish)
    }

    /// Reports the line to resume from, so that a second run sends no duplicates.
    private func reportResumePoint() {
        // Lines are sent one at a time, so only the first one's outcome can be unknown.
        guard !options.allowsCommands, let first = lineNumbers.first else { return }
        printNotice("line \(first) of the input may have been sent; no later line was")
    }

    /// Stops the loop. The first exit code wins.
    private func stop(_ code: Int32) {
        if exitCode == nil { exitCode = code }
        loop.stop()
    }

    /// Prints a status line, as opposed to a chat message, on standard error.
    private func printNotice(_ text: String) { Output.error("* \(Output.sanitized(text))") }
}
