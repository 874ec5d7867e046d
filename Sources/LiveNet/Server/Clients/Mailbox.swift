import LiveLoop
import Protocols

/// A message from a client loop to the node.
enum NodeMessage {
    /// An event to step.
    case event(NodeEvent)
    /// The connection has closed or become a peer link, so its ID can be reused.
    case closed(ConnectionID)
    /// The connection now belongs to this caller.
    case assigned(ConnectionID, caller: String?)
    /// Infrequent work to run on the node's thread.
    case run((LiveNode) -> Void)
}

/// A message from the node to a client loop.
enum LoopMessage {
    /// A reply to one client.
    case reply(ConnectionID, ServerMessage, AnswerInfo)
    /// The same message to many clients.
    case deliver([ConnectionID], ServerMessage)
    /// Infrequent work to run on the loop's thread.
    case run((ClientLoop) -> Void)
}

/// Metadata of the node's answer, for the HTTP response.
struct AnswerInfo {
    /// The node answered locally, without contacting another node.
    var isLocal = false
    /// See `ResponseContext.index`.
    var index: UInt64 = 0
    /// See `ResponseContext.indexes`.
    var indexes: [UInt64] = []
    /// See `ResponseContext.causes`.
    var causes: [Int: FailureCause] = [:]
    /// What the connection is charged for the answer until its loop takes it.
    var chargedBytes = 0
}

/// An ordered batch of messages, with an estimate of their size in memory.
struct MessageBatch<Message> {
    /// A collected batch is reversed, because only the last element can be moved out cheaply.
    private var all: [Message] = []
    var bytes = 0

    var isEmpty: Bool { all.isEmpty }

    mutating func append(_ message: consuming Message) { all.append(message) }

    /// Moves all of `others` to the end of this batch. Usually this only swaps the buffers.
    fileprivate mutating func takeAll(_ others: inout MessageBatch) {
        guard !all.isEmpty else { return swap(&self, &others) }
        others.all.drain { all.append($0) }
        bytes += others.bytes
        others.bytes = 0
    }

    fileprivate mutating func reverse() {
        if all.count > 1 { all.withUnsafeMutableBufferPointer { $0.reverse() } }
    }

    /// Removes and returns the oldest message of a collected batch, which must not be empty.
    mutating func removeFirst() -> Message {
        defer { if all.isEmpty { reset() } }
        return all.removeLast()
    }

    private mutating func reset() {
        bytes = 0
        // A burst must not pin its memory forever.
        if all.capacity > 8_192 { all = [] }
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
    private var forNode = MessageBatch<NodeMessage>()
    private var forClients = MessageBatch<LoopMessage>()
    private var isLoopWaiting = false
    private var isClosed = false

    private let monitor = Monitor()
    private let wakeNode: () -> Void
    private let wakeClients: () -> Void

    init(node: Loop, clients: Loop) {
        func waker(of loop: Loop) -> () -> Void {
            guard node !== clients else { return { loop.hasPendingMessages = true } }
            let waker = loop.addWaker {}
            return { waker.wake() }
        }
        wakeNode = waker(of: node)
        wakeClients = waker(of: clients)
    }

    // MARK: The node's side

    /// Returns the number of bytes waiting for the loop.
    func post(_ messages: inout MessageBatch<LoopMessage>) -> Int {
        let hasMessages = !messages.isEmpty
        let bytes = monitor.locked {
            if hasMessages { forClients.takeAll(&messages) }
            if hasMessages, isLoopWaiting { monitor.signal() }
            return forClients.bytes
        }
        if hasMessages { wakeClients() }
        return bytes
    }

    /// Moves the pending messages into `messages`, which must be empty.
    func collect(into messages: inout MessageBatch<NodeMessage>) {
        defer { messages.reverse() }
        monitor.locked {
            messages.takeAll(&forNode)
            if isLoopWaiting { monitor.signal() }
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
    func post(_ messages: inout MessageBatch<NodeMessage>) -> Bool {
        guard !messages.isEmpty else {
            messages.bytes = 0
            return false
        }
        defer { wakeNode() }
        return monitor.locked {
            forNode.takeAll(&messages)
            return forNode.bytes >= Self.capacity
        }
    }

    /// Moves the pending messages into `messages`, which must be empty.
    func collect(into messages: inout MessageBatch<LoopMessage>) {
        defer { messages.reverse() }
        monitor.locked { messages.takeAll(&forClients) }
        // The node may have stopped reading because of these.
        if messages.bytes >= Self.capacity { wakeNode() }
    }

    /// Blocks until the node has drained the loop's messages or has posted messages for it. Returns
    /// true if the mailbox is still full.
    func waitForNode() -> Bool {
        monitor.locked {
            isLoopWaiting = true
            defer { isLoopWaiting = false }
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
        switch self {
        case .chat(.newMessage), .chat(.messageChanged): true
        default: false
        }
    }
}
