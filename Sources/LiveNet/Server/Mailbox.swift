/// A message from a client loop to the node.
enum NodeLetter {
    /// An event to step.
    case event(NodeEvent)
    /// The connection has closed or become a peer link, so its ID can be reused.
    case gone(ConnectionID)
    /// The connection now belongs to this caller.
    case assigned(ConnectionID, caller: String?)
    /// Infrequent work to run on the node's thread.
    case run((LiveNode) -> Void)
}

/// A message from the node to a client loop.
enum ClientLetter {
    /// A reply to one client.
    case reply(ConnectionID, ServerMessage, AnswerFacts)
    /// The same message to many clients.
    case deliver([ConnectionID], ServerMessage)
    /// Infrequent work to run on the loop's thread.
    case run((ClientLoop) -> Void)
}

/// Metadata of the node's answer, for the HTTP response.
struct AnswerFacts {
    /// The node answered locally, without contacting another node.
    var isAlone = false
    /// See `AnswerContext.index`.
    var index: UInt64 = 0
    /// What the connection is charged for the answer until its loop takes it.
    var chargedBytes = 0
}

/// An ordered batch of messages, with an estimate of their size in memory.
struct Letters<Letter> {
    private var all: [Letter] = []
    var bytes = 0

    var isEmpty: Bool { all.isEmpty }

    mutating func append(_ letter: consuming Letter) { all.append(letter) }

    /// Moves all of `others` to the end of this batch. Usually this only swaps the buffers.
    fileprivate mutating func take(_ others: inout Letters) {
        guard !all.isEmpty else { return swap(&self, &others) }
        all += others.all
        bytes += others.bytes
        others.all.removeAll(keepingCapacity: true)
        others.bytes = 0
    }

    /// Reverses the messages, so that `next` can pop them from the end without copying.
    fileprivate mutating func open() {
        all.reverse()
        bytes = 0
    }

    /// Removes and returns the oldest message of a collected batch.
    mutating func next() -> Letter? {
        // A burst must not pin its memory forever.
        if all.isEmpty, all.capacity > 8_192 { all = [] }
        return all.popLast()
    }
}

/// The message queues between the node and one client loop, in both directions.
///
/// ## Overview
/// Each side buffers its messages during a loop iteration and posts them as one batch, which takes
/// one lock and one wake-up. Messages arrive in order. If both sides share a loop, they arrive
/// before the iteration ends.
///
/// ## Function
/// Backpressure: a loop whose queue to the node is full stops reading from its clients until the
/// node has drained it. The node never blocks: while its queue to the loop is full, it leaves the
/// loop's messages unread.
final class Mailbox: @unchecked Sendable {
    /// The number of bytes at which one direction counts as full.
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

    /// Returns the number of bytes waiting for the loop.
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

    /// Moves the pending messages into `messages`, which must be empty.
    func collect(into letters: inout Letters<NodeLetter>) {
        defer { letters.open() }
        monitor.locked {
            letters.take(&forNode)
            if isAwaited { monitor.signal() }
        }
    }

    /// Called when the node stops reading, so that the loop no longer waits for it.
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

    /// Moves the pending messages into `messages`, which must be empty.
    func collect(into letters: inout Letters<ClientLetter>) {
        defer { letters.open() }
        monitor.locked { letters.take(&forClients) }
        // The node may have stopped reading because of these.
        if letters.bytes >= Self.capacity { wakeNode() }
    }

    /// Blocks until the node has drained the loop's messages or has posted messages for it. Returns
    /// true if the mailbox is still full.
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
    /// For a reply, true if it is a message from a room's history. New messages use `deliver`, not
    /// `reply`.
    var isHistory: Bool {
        if case .chat(.newMessage) = self { true } else { false }
    }
}
