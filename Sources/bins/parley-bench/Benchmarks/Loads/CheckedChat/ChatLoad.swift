import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// A chat load that measures throughput and latency, and verifies delivery.
///
/// ## Overview
///     create rooms ──► members join ──► warm-up ──► measurement ──► drain ──► report
///
/// ## Function
/// Everything runs on one thread. Latencies cover the messages sent during the measurement, and
/// rates cover those acknowledged or delivered during it. Loss, duplicates and ordering are checked
/// over the whole run.
final class ChatLoad: LoadGenerator {
    let options: ChatOptions
    let loop = Loop()
    let reader = JSONReader(maximumBytes: 16 << 20)
    private(set) var rooms: [UniqueID] = []
    var ledgers: [Ledger] = []
    private(set) var receivers: [LoadReceiver] = []
    private(set) var senders: [LoadSender] = []
    var members: [LoadMember] { receivers + senders }
    private var connected = 0
    private var joinedOnce = 0
    private(set) var hasStarted = false
    private(set) var isClosed = false
    /// All sent messages are acknowledged and delivered, or the wait for them has ended.
    private var isFinished = false
    private var isSending = false

    // Times are in nanoseconds of the monotonic clock.
    private var startedAt: Int64 = 0
    private var measureFrom: Int64 = .max
    private var measureUntil: Int64 = .max
    private var issued: Int64 = 0
    private var nextSender = 0
    private var lastAck: Int64 = 0
    private var lastProgress: Int64 = 0
    private var progressAcks = 0
    private var progressDeliveries = 0
    private var cpuBefore: Double = 0

    var report = ChatReport()
    var lastError = ""

    /// In seconds.
    private static let joinTimeout = 30

    init(_ options: ChatOptions) { self.options = options }

    func close() {
        isClosed = true
        for member in members { member.close() }
    }

    func run() throws(BenchFailure) -> Bool {
        let ticker = Timer(loop: loop)
        ticker.start(milliseconds: 1, repeating: 1) { [unowned self] in tick() }
        defer { ticker.close() }
        loop.onSignal(SIGINT) { [unowned self] in onInterrupt() }
        rooms = try loop.createRooms(
            options.rooms, at: options.urls, compresses: options.compresses)
        ledgers = rooms.map { _ in Ledger() }
        makeMembers()
        guard loop.run(within: Self.joinTimeout, until: { hasStarted }) else {
            throw BenchFailure("\(joinedOnce) of \(members.count) members joined: \(lastError)")
        }
        while !isFinished { loop.runOnce() }
        if options.checksMembers { checkMembers() }
        return printSummary()
    }

    /// The first SIGINT ends the measurement. Another one also ends the wait for outstanding
    /// messages.
    private func onInterrupt() {
        guard hasStarted else {
            Output.error("parley-bench chat: interrupted before all members had joined")
            exit(1)
        }
        let now = monotonicNanoseconds()
        if measureUntil > now { measureUntil = now } else { isFinished = true }
    }

    private func makeMembers() {
        for number in 0..<options.receivers {
            receivers.append(
                LoadReceiver(self, number: number, name: "receiver\(number)", url: number))
        }
        for number in 0..<options.senders {
            senders.append(LoadSender(self, number: number, name: "sender\(number)", url: number))
        }
        // Connect gradually, because the listen backlog is limited.
        for _ in 0..<min(64, members.count) { connectNext() }
    }

    private func connectNext() {
        guard connected < members.count else { return }
        connected += 1
        members[connected - 1].connect()
    }

    /// Called when a member joins or rejoins its room.
    func memberJoined(_ member: LoadMember) {
        guard !hasStarted else {
            report.reconnects += 1
            return
        }
        joinedOnce += 1
        connectNext()
        // A member that reconnected is counted twice, so check that all are joined now.
        if joinedOnce >= members.count, members.allSatisfy(\.isJoined) { start() }
    }

    private func start() {
        hasStarted = true
        isSending = true
        startedAt = monotonicNanoseconds()
        measureFrom = startedAt + Int64(options.warmUp) * 1_000_000_000
        measureUntil = measureFrom + Int64(options.seconds) * 1_000_000_000
        lastProgress = startedAt
        if options.rate == nil {
            // Fill the windows round-robin instead of one after the other.
            for _ in 0..<options.inflight {
                for sender in senders where sender.canSend { sender.send(at: startedAt) }
            }
        }
    }

    // MARK: - Sending

    /// Does nothing with `--rate`, where the clock decides when to send.
    func fillWindow(_ sender: LoadSender) {
        guard isSending, options.rate == nil else { return }
        let now = monotonicNanoseconds()
        while sender.canSend { sender.send(at: now) }
    }

    private func sendDue(_ now: Int64) {
        guard let rate = options.rate else { return }
        let due = Int64(Double(now - startedAt) / 1e9 * Double(rate))
        while issued < due {
            guard let sender = nextReadySender() else { return }
            sender.send(at: startedAt + Int64(Double(issued) / Double(rate) * 1e9))
            issued += 1
        }
    }

    private func nextReadySender() -> LoadSender? {
        for _ in senders.indices {
            let sender = senders[nextSender]
            nextSender = (nextSender + 1) % senders.count
            if sender.canSend { return sender }
        }
        return nil
    }

    private func tick() {
        guard hasStarted, !isClosed else { return }
        let now = monotonicNanoseconds()
        if cpuBefore == 0, now >= measureFrom { cpuBefore = processorSeconds() }
        if now - lastProgress >= 1_000_000_000 { printProgress(now) }
        for sender in senders { sender.retryDue(now) }
        if isSending {
            if now >= measureUntil {
                isSending = false
                recordGap(until: measureUntil)
                report.seconds = Double(max(measureUntil - measureFrom, 1)) / 1e9
                report.cpu = processorSeconds() - cpuBefore
            } else {
                sendDue(now)
            }
        } else {
            let limit: Int64 = options.reconnects ? 30_000_000_000 : 10_000_000_000
            if isSettled || now - measureUntil > limit { isFinished = true }
        }
    }

    /// Every sent message has a reply, and every acknowledged message was received.
    private var isSettled: Bool {
        senders.allSatisfy { $0.outstanding == 0 }
            && receivers.allSatisfy {
                $0.receipts.next > ledgers[$0.roomIndex].lastAcknowledged
            }
    }

    // MARK: - Counting

    func recordAck(sentAt time: Int64, _ now: Int64) {
        progressAcks += 1
        report.answers += 1
        if time >= measureFrom, time < measureUntil { report.ackLatency.add(now - time) }
        guard now >= measureFrom, now < measureUntil else { return }
        recordGap(until: now)
        report.acknowledged += 1
    }

    private func recordGap(until now: Int64) {
        let gap = now - max(lastAck, measureFrom)
        if gap > report.longestGap {
            report.longestGap = gap
            report.longestGapAt = now - gap - measureFrom
        }
        lastAck = now
    }

    func recordDelivery(sentAt time: Int64, _ now: Int64) {
        progressDeliveries += 1
        if time >= measureFrom, time < measureUntil { report.deliveryLatency.add(now - time) }
        if now >= measureFrom, now < measureUntil { report.deliveries += 1 }
    }

    private func printProgress(_ now: Int64) {
        let seconds = Double(now - lastProgress) / 1e9
        let phase = now < measureFrom ? "warm-up" : isSending ? "measuring" : "finishing"
        Output.error(
            "\(column(String((now - startedAt) / 1_000_000_000), 4)) s  "
                + "\(column(fixed(Double(progressAcks) / seconds, 0), 8)) acknowledged/s  "
                + "\(column(fixed(Double(progressDeliveries) / seconds, 0), 9)) deliveries/s  "
                + phase + (lastError.isEmpty ? "" : "  (\(lastError))"))
        lastError = ""
        progressAcks = 0
        progressDeliveries = 0
        lastProgress = now
    }

    private func printSummary() -> Bool {
        for receiver in receivers {
            report.lost += ledgers[receiver.roomIndex].lost(receiver.receipts)
            report.duplicates += receiver.receipts.duplicates
            report.orderViolations += receiver.receipts.late
        }
        for ledger in ledgers {
            report.duplicates += ledger.duplicates
            report.orderViolations += ledger.conflicts + ledger.gaps
        }
        report.unanswered = senders.reduce(0) { $0 + $1.outstanding }
        let passed = report.passed(options)
        if !options.isJSONOnly { report.printTable() }
        printResult(of: "chat", report.json(options, passed))
        return passed
    }
}
