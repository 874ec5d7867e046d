/// What a loop of clients tells the node.
enum NodeLetter {
    /// Step this.
    case event(NodeEvent)
    /// The connection has ended, or belongs to a member: its id is free.
    case gone(ConnectionID)
    /// The connection belongs to this caller now.
    case assigned(ConnectionID, caller: String?)
    /// Do something rare on the node's thread.
    case run((LiveNode) -> Void)
}

/// What the node tells a loop of clients.
enum ClientLetter {
    /// Answer one client.
    case reply(ConnectionID, ServerMessage, AnswerFacts)
    /// The same message to many clients.
    case deliver([ConnectionID], ServerMessage)
    /// Do something rare on the loop's thread.
    case run((ClientLoop) -> Void)
}

/// What the node knew when it answered, for the response over HTTP.
struct AnswerFacts {
    /// It has asked no other node.
    var isAlone = false
    /// See `AnswerContext.index`.
    var index: UInt64 = 0
    /// What the connection is charged for the answer until its loop takes it.
    var chargedBytes = 0
}

/// Letters in their order, and about how much memory they take.
struct Letters<Letter> {
    private var all: [Letter] = []
    var bytes = 0

    var isEmpty: Bool { all.isEmpty }

    mutating func append(_ letter: consuming Letter) { all.append(letter) }

    /// Moves all of `others` behind these. Usually the two only change their buffers.
    fileprivate mutating func take(_ others: inout Letters) {
        guard !all.isEmpty else { return swap(&self, &others) }
        all += others.all
        bytes += others.bytes
        others.all.removeAll(keepingCapacity: true)
        others.bytes = 0
    }

    /// Turns the letters round, so that `next` takes them from the end without a copy.
    fileprivate mutating func open() {
        all.reverse()
        bytes = 0
    }

    /// Takes out the oldest of the letters that were collected.
    mutating func next() -> Letter? {
        // One burst must not pin its memory for ever.
        if all.isEmpty, all.capacity > 8_192 { all = [] }
        return all.popLast()
    }
}

/// The letters between the node and one loop of clients, in both directions.
///
/// ## Overview
/// Each side gathers its letters during a turn and posts them as one batch, so that the lock is taken and the other
/// side is woken once for all of them. Letters arrive in the order in which they were written. If both sides share a
/// loop, they arrive before the turn ends.
///
/// ## Function
/// A loop whose letters pile up stops reading its clients until the node has taken them. The node never waits: while
/// its own letters pile up it leaves the loop's unread.
final class Mailbox: @unchecked Sendable {
    /// With so many bytes in one direction the mailbox is full.
    static let capacity = 4 << 20

    // Guarded by the monitor.
    private var forNode = Letters<NodeLetter>()
    private var forClients = Letters<ClientLetter>()
    private var isAwaited = false
    private var isClosed = false

    private let monitor = Monitor()
    private let wakeNode: () -> Void
    private let wakeClients: () -> Void

    init(node: Loop, clients: Loop) {
        func waker(of loop: Loop) -> () -> Void {
            guard node !== clients else { return { loop.hasMail = true } }
            let waker = loop.addWaker {}
            return { waker.wake() }
        }
        wakeNode = waker(of: node)
        wakeClients = waker(of: clients)
    }

    // MARK: The node's side

    /// Returns how many bytes wait for the loop.
    func post(_ letters: inout Letters<ClientLetter>) -> Int {
        let isNews = !letters.isEmpty
        let bytes = monitor.locked {
            if isNews { forClients.take(&letters) }
            if isNews, isAwaited { monitor.signal() }
            return forClients.bytes
        }
        if isNews { wakeClients() }
        return bytes
    }

    /// Puts what has come into `letters`, which must be empty.
    func collect(into letters: inout Letters<NodeLetter>) {
        defer { letters.open() }
        monitor.locked {
            letters.take(&forNode)
            if isAwaited { monitor.signal() }
        }
    }

    /// The node takes no more letters, so the loop must not wait for it.
    func close() {
        monitor.locked {
            isClosed = true
            monitor.signal()
        }
    }

    // MARK: The loop's side

    /// Returns true if the mailbox is full.
    func post(_ letters: inout Letters<NodeLetter>) -> Bool {
        guard !letters.isEmpty else {
            letters.bytes = 0
            return false
        }
        defer { wakeNode() }
        return monitor.locked {
            forNode.take(&letters)
            return forNode.bytes >= Self.capacity
        }
    }

    /// Puts what has come into `letters`, which must be empty.
    func collect(into letters: inout Letters<ClientLetter>) {
        defer { letters.open() }
        monitor.locked { letters.take(&forClients) }
        // The node may have stopped reading because of these.
        if letters.bytes >= Self.capacity { wakeNode() }
    }

    /// Waits until the node has taken the loop's letters, or has letters for it. Returns true if the mailbox is
    /// still full.
    func awaitNode() -> Bool {
        monitor.locked {
            isAwaited = true
            defer { isAwaited = false }
            while forNode.bytes >= Self.capacity, !isClosed {
                guard forClients.isEmpty else { return true }
                monitor.wait()
            }
            return false
        }
    }
}

extension ServerMessage {
    /// True for a message from a room's history, if it comes as a reply. New ones are delivered.
    var isHistory: Bool {
        if case .chat(.newMessage) = self { true } else { false }
    }
}
