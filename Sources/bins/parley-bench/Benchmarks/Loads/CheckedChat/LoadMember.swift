import LiveLoop
import ProgramKit
import Protocols

/// One member of a room in a chat load. It connects, joins and, with `--reconnect`, fails over.
class LoadMember: WebSocketClientHandler {
    unowned let load: ChatLoad
    let number: Int
    let name: String
    let roomIndex: Int
    private(set) var client: WebSocketClient?
    private(set) var isJoined = false
    private(set) var roster: Roster
    /// The member is leaving or has left on purpose.
    private(set) var isLeaving = false
    private var nextURL: Int
    private var failures = 0
    private let retry: Timer
    /// Caches the clock for each socket read: all messages of one read share a timestamp.
    private var lastRead: (at: Instant, now: Int64) = (.zero, 0)

    init(_ load: ChatLoad, number: Int, name: String, url: Int) {
        self.load = load
        self.number = number
        self.name = name
        roomIndex = number % load.options.rooms
        nextURL = url
        roster = Roster(of: name)
        retry = Timer(loop: load.loop)
    }

    /// The sequence number after which the next join requests history. Nil requests none.
    var since: UInt64? { nil }
    /// Handles a `new_message` or `message_sent`.
    func receive(_ text: FastText, _ now: Int64) {}
    /// Called after each successful join.
    func onJoined() {}
    /// Called when the node rejects a message. `name` is its client message ID.
    func onRejected(_ name: String?, _ error: RequestError) {}

    func connect() {
        let urls = load.options.urls
        client = WebSocketClient(
            loop: load.loop, url: urls[nextURL % urls.count], timeoutMilliseconds: 2000,
            offersCompression: load.options.compresses, handler: self)
        nextURL += 1
    }

    func close() {
        retry.close()
        client?.close()
    }

    func webSocketOpened(_ client: WebSocketClient) { join() }

    private func join() {
        client?.send(
            .chat(
                .joinRoom(
                    room: load.rooms[roomIndex], user: name, since: since,
                    limit: since == nil ? 0 : nil)))
    }

    /// Leaves the room permanently, either with a request or by closing the connection.
    func leave(abruptly: Bool) {
        isLeaving = true
        if abruptly { client?.close() } else { sendLeave() }
    }

    private func sendLeave() {
        client?.send(.chat(.leaveRoom(room: load.rooms[roomIndex], user: name)))
    }

    /// Joins again, for example after the node has dropped the membership.
    func rejoin() {
        isJoined = false
        join()
    }

    func webSocket(_ client: WebSocketClient, received message: [UInt8]) {
        if !message.withUnsafeBytes({ webSocket(client, consumeInPlace: $0) }) {
            handleReply(message)
        }
    }

    func webSocket(_ client: WebSocketClient, consumeInPlace bytes: UnsafeRawBufferPointer) -> Bool
    {
        let text = FastText(bytes)
        guard text.isType("\"new_message\"") || text.isType("\"message_sent\"") else {
            return false
        }
        if lastRead.at != client.lastReceivedAt {
            lastRead = (client.lastReceivedAt, monotonicNanoseconds())
        }
        receive(text, lastRead.now)
        return true
    }

    private func handleReply(_ text: [UInt8]) {
        switch load.reader.chat(text) {
        case .joined(let reply):
            isJoined = true
            roster.joined(reply.members, count: reply.room.memberCount)
            failures = 0
            onJoined()
            load.memberJoined(self)
        case .joinFailed(_, let error, _):
            load.lastError = "join: \(error.code)"
            retryLater(200) { [unowned self] in join() }
        case .messageFailed(_, let name, let error, _):
            load.lastError = "send: \(error.code)"
            onRejected(name, error)
        case .memberJoined(_, let user, let count, _): roster.memberJoined(user, count: count)
        case .memberLeft(_, let user, let count, _, _):
            roster.memberLeft(user, count: count)
            // A member that was unreachable for too long is removed, sees its own leave event, and
            // rejoins.
            if user == name, !isLeaving { rejoin() }
        case .left: client?.close()
        case .leaveFailed:
            retryLater(200) { [unowned self] in sendLeave() }
        default: break
        }
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        self.client = nil
        let wasJoined = isJoined
        isJoined = false
        guard !load.isClosed, !isLeaving else { return }
        load.lastError = "\(client.url): \(end)"
        if wasJoined { load.report.disconnects += 1 }
        guard load.options.reconnects || !load.hasStarted else { return }
        failures += 1
        let isRoundDone = failures % load.options.urls.count == 0
        retryLater(isRoundDone ? 200 : 5) { [unowned self] in connect() }
    }

    private func retryLater(_ milliseconds: Int64, _ action: @escaping () -> Void) {
        guard !load.isClosed else { return }
        retry.start(milliseconds: milliseconds, action)
    }
}

/// A member that only receives messages, and checks them.
final class LoadReceiver: LoadMember {
    private(set) var receipts = Receipts()

    override var since: UInt64? { receipts.next - 1 }

    override func receive(_ text: FastText, _ now: Int64) {
        guard let sequence = text.number("\"sequence_number\""), let stamp = text.stamp else {
            load.report.unreadable += 1
            return
        }
        load.ledgers[roomIndex].record(stamp.identity, at: sequence)
        if receipts.record(sequence) { load.recordDelivery(sentAt: stamp.time, now) }
    }
}

/// A member that sends messages, with a window of unacknowledged ones.
final class LoadSender: LoadMember {
    private struct Outstanding {
        var time: Int64
        var isDone = false
        var retryAt: Int64?
    }

    /// The messages from counter `base` on. The first one is never done.
    private var window: [Outstanding] = []
    private var base: UInt64 = 0
    private(set) var outstanding = 0
    private lazy var padding = (0..<load.options.size).map { 97 + UInt8($0 % 26) }

    override var since: UInt64? { load.ledgers[roomIndex].lastAcknowledged }

    var canSend: Bool { isJoined && outstanding < load.options.inflight }

    /// Sends a message whose latency is measured from `time`.
    func send(at time: Int64) {
        let counter = base + UInt64(window.count)
        window.append(Outstanding(time: time))
        outstanding += 1
        transmit(counter, time)
    }

    private func transmit(_ counter: UInt64, _ time: Int64) {
        var content: [UInt8] = []
        content.reserveCapacity(load.options.size)
        FastText.Stamp(sender: UInt64(number), counter: counter, time: time).append(to: &content)
        content += padding.dropFirst(content.count)
        var id = Array("\(name)-".utf8)
        FastText.append(counter, digits: 10, to: &id)
        client?.send(
            .chat(
                .sendMessage(
                    room: load.rooms[roomIndex], user: name,
                    content: String(decoding: content, as: UTF8.self),
                    clientMessageID: String(decoding: id, as: UTF8.self))))
    }

    override func onJoined() {
        // Resend unanswered messages with the same client message ID.
        for index in window.indices where !window[index].isDone {
            load.report.retried += 1
            window[index].retryAt = nil
            transmit(base + UInt64(index), window[index].time)
        }
        if load.hasStarted { load.fillWindow(self) }
    }

    override func receive(_ text: FastText, _ now: Int64) {
        guard text.isType("\"message_sent\"") else { return }
        guard let sequence = text.number("\"sequence_number\"") else {
            load.report.unreadable += 1
            return
        }
        guard let index = windowIndex(of: text.counter) else { return }
        let stamp = FastText.Stamp(
            sender: UInt64(number), counter: base + UInt64(index), time: window[index].time)
        load.ledgers[roomIndex].acknowledge(stamp.identity, at: sequence)
        finish(index)
        load.recordAck(sentAt: stamp.time, now)
        load.fillWindow(self)
    }

    /// The index of an unanswered message in the window. A server that does not echo the client
    /// message ID is assumed to reply in order.
    private func windowIndex(of counter: UInt64?) -> Int? {
        let counter = counter ?? base
        guard counter >= base, counter - base < UInt64(window.count) else { return nil }
        let index = Int(counter - base)
        return window[index].isDone ? nil : index
    }

    override func onRejected(_ name: String?, _ error: RequestError) {
        let counter = name.flatMap { UInt64($0.suffix(10), radix: 16) }
        guard let index = windowIndex(of: counter) else { return }
        switch error {
        case .unavailable, .outcomeUnknown, .overloaded, .rateLimited:
            window[index].retryAt = monotonicNanoseconds() + 100_000_000
        case .notMember:
            window[index].retryAt = monotonicNanoseconds() + 100_000_000
            if isJoined { rejoin() }
        case .invalidRequest, .invalidContent, .roomNotFound, .nameTaken, .stateFull,
            .sessionExpired, .alreadyAcknowledged, .roomLimit, .roomFull, .unauthorized,
            .invalidState, .deletionFailed, .majorityAtRisk, .unauthenticated, .forbidden,
            .messageNotFound, .banned, .muted, .userRevoked:
            load.report.rejected += 1
            finish(index)
        }
    }

    /// Resends the messages that got a transient error and whose retry time has come.
    func retryDue(_ now: Int64) {
        guard isJoined else { return }
        for index in window.indices {
            guard let time = window[index].retryAt, time <= now, !window[index].isDone else {
                continue
            }
            window[index].retryAt = nil
            load.report.retried += 1
            transmit(base + UInt64(index), window[index].time)
        }
    }

    private func finish(_ index: Int) {
        window[index].isDone = true
        outstanding -= 1
        var done = 0
        while done < window.count, window[done].isDone { done += 1 }
        window.removeFirst(done)
        base += UInt64(done)
    }
}
