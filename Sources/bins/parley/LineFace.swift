import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols
import TerminalClient

/// `parley chat --plain`: one room, line by line, for pipes and dumb terminals.
final class LineFace {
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
    private var waiting: ArraySlice<InputLines.Line> = []
    /// The input line number of each entry of `session.lines`.
    private var numbers: [Int] = []
    private var isSaying = false
    private var isAtEnd = false
    private var isFinishing = false
    private var hasLostLines = false
    private var exitCode: Int32?

    /// The maximum number of unacknowledged lines. Further input is not read until there is room.
    private static let lineLimit = 256

    private init(_ options: ChatOptions) {
        self.options = options
        session = ChatSession(
            nodes: options.urls, user: options.chat.user, patience: .time(options.timeout),
            seed: options.chat.seed)
        timer = Timer(loop: loop)
        link = NodeLink(loop: loop) { [unowned self] in feed($0) }
    }

    /// Runs until the input ends or the user types `/quit`, then exits the process.
    static func run(_ options: ChatOptions) -> Int32 {
        let face = LineFace(options)
        face.start()
        // The input thread may block in `read` forever, so exit without shutting down the loop.
        while face.exitCode == nil { face.loop.runOnce() }
        exit(face.exitCode ?? 0)
    }

    private func start() {
        loop.onSignal(SIGINT) { [unowned self] in end(130) }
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
                if case .tell(let news) = effect { hear(news) } else { link.perform(effect) }
            }
            // The session completes lines oldest first.
            numbers.removeFirst(max(0, numbers.count - session.lines.count))
        }
        isStepping = false
        if session.lines.count < Self.lineLimit / 2 { sayWaiting() }
        timer.set(session.deadline, now: loop.now) { [unowned self] in
            feed(.tick(lastHeard: link.lastHeard))
        }
    }

    // MARK: - Session events

    private func hear(_ news: ChatSession.News) {
        switch news {
        case .connected, .left: break
        case .lost(let node, let why, let next, _):
            notice("\(node): \(why); trying \(next)")
        case .gaveUp(let why):
            notice(why)
            noticeUnsaid()
            end(1)
        case .over:
            if !options.obeysCommands, let next = waiting.first {
                hasLostLines = true
                notice("ended before line \(next.number) of the input")
            }
            end(hasLostLines ? 1 : 0)
        case .refused(_, let error):
            let hint =
                error == .roomNotFound && !options.chat.createsRoom ? "; --create makes it" : ""
            notice(news.text + hint)
            noticeUnsaid()
            end(1)
        case .rooms(let rooms): show(rooms)
        case .joined(let reply, let node, let isBack): onJoined(reply, node, isBack)
        case .message(let message):
            let user = Output.plain(message.user)
            let number = History.place(of: message.sequence)
            Output.line("[\(number)] \(user): \(Output.plain(message.content))")
        case .deletionBegun(let user): notice("\(user ?? options.chat.user) is deleting the room")
        case .roomDeleted:
            notice(news.text)
            noticeUnsaid()
            end(1)
        case .notSent:
            hasLostLines = true
            let place = options.obeysCommands ? nil : numbers.first
            notice(news.text + (place.map { " (line \($0) of the input)" } ?? ""))
        case .waiting, .failed, .missed, .memberJoined, .memberLeft, .deleted, .notDeleted,
            .unreadable:
            notice(news.text)
        }
    }

    private func show(_ rooms: [RoomSummary]) {
        // A truncated or stale list may lack the user's current room.
        let isListed = rooms.contains { $0.id == session.room }
        Output.line("\(rooms.count + (isListed ? 0 : 1)) rooms:")
        if !isListed {
            Output.line(
                "  \(Output.plain(options.chat.room)) (\(session.members.count) members, here)")
        }
        for room in rooms {
            let name = Output.plain(room.name)
            Output.line(
                "  \(name) (\(room.memberCount) members, \(Output.plain("\(room.admin)")))")
        }
    }

    private func onJoined(_ reply: JoinReply, _ node: WebSocketURL, _ isBack: Bool) {
        if isBack {
            notice("back in \(reply.room.name) on \(node)")
        } else {
            notice("joined \(reply.room.name) on \(node), \(reply.members.count) in the room")
        }
        guard input == nil else { return }
        input = StandardInput(loop: loop) { [unowned self] part in
            isAtEnd = part.isEmpty
            waiting += isAtEnd ? reader.end() : reader.take(part)
            sayWaiting()
        }
    }

    // MARK: - User input

    /// Sends pending lines while the session has room for them, then reads more input.
    private func sayWaiting() {
        guard !isStepping, !isSaying, !isFinishing, exitCode == nil, input != nil else { return }
        isSaying = true
        defer { isSaying = false }
        while session.lines.count < Self.lineLimit, let line = waiting.popFirst() {
            onLine(line)
            if isFinishing || exitCode != nil { return }
        }
        guard waiting.isEmpty else { return }
        if isAtEnd { finish() } else { input?.next() }
    }

    private func onLine(_ line: InputLines.Line) {
        guard let text = line.text else {
            hasLostLines = true
            return notice("not sent: \(line.fault ?? "")")
        }
        if line.isBlank { return }
        if options.obeysCommands, text.hasPrefix("/") {
            guard text.hasPrefix("//") else { return command(text) }
            say(String(text.dropFirst()), line.number)
        } else {
            say(text, line.number)
        }
    }

    private func command(_ line: String) {
        switch line.split(separator: " ").first {
        case "/quit": finish()
        case "/members":
            Output.line("\(session.members.count) in the room:")
            for (name, _) in session.members { Output.line("  \(Output.plain(name))") }
        case "/rooms":
            guard session.isInRoom else {
                notice("not connected just now")
                return
            }
            feed(.list)
        default: notice("unknown command; there are /members, /rooms and /quit; //text says /text")
        }
    }

    private func say(_ text: String, _ number: Int) {
        numbers.append(number)
        feed(.say(text))
    }

    /// Stops sending input. The session leaves once its lines are acknowledged.
    private func finish() {
        isFinishing = true
        feed(.finish)
    }

    /// Reports the line to resume from, so that a second run sends no duplicates.
    private func noticeUnsaid() {
        // Lines are sent one at a time, so only the first one's outcome can be unknown.
        guard !options.obeysCommands, let first = numbers.first else { return }
        notice("line \(first) of the input may be in the room, and none after it")
    }

    /// Stops the loop. The first exit code wins.
    private func end(_ code: Int32) {
        if exitCode == nil { exitCode = code }
        loop.stop()
    }

    /// Prints a status line, as opposed to a chat message, on standard error.
    private func notice(_ text: String) { Output.error("* \(Output.plain(text))") }
}
