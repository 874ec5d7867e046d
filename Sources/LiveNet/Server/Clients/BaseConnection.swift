import LiveLoop
import Protocols

/// The base class of client connections of all protocols. Confined to the thread of its loop.
class BaseConnection {
    final let server: ClientLoop
    final let stream: Stream
    final let id: ConnectionID
    /// True while the node knows about the connection.
    private(set) final var isConnected = false
    /// The memory pool has evicted the connection, which is about to close.
    final var isEvicted = false
    /// What the memory pool charges for this connection on top of `ClientBudgets.connectionBytes`.
    private var chargedBytes: Int
    /// The unsent bytes that this charge includes.
    private var chargedOutput = 0
    /// The permissions of the latest request or `authenticate` message; nil without a valid token.
    private var access: Access?
    /// The caller to whom the pools attribute the connection.
    private var owner: String?

    /// Replaces any existing connection object with this ID.
    init(_ stream: Stream, _ id: ConnectionID, _ server: ClientLoop) {
        self.stream = stream
        self.id = id
        self.server = server
        chargedBytes = server[id]?.chargedBytes ?? 0
        server[id] = self
    }

    /// Handles the node's reply to this client.
    func handle(answer: ServerMessage, _ info: AnswerInfo) {}
    /// Sends the messages starting at index `first`, if the client accepts messages.
    func send(_ messages: inout OutgoingMessages, from first: Int = 0) {}
    func close(_ reason: CloseReason) {}
    /// Called at the time passed to `ClientLoop.schedule`.
    func onTimer() {}
    /// Closes the connection and frees its memory. With `mayLinger`, the descriptor may stay open
    /// briefly.
    func evict(mayLinger: Bool) { stream.discard() }
    /// The memory that the protocol holds for the client, excluding the stream's.
    var heldBytes: Int { 0 }

    /// Which of the client's requests the node serves.
    final var filter: ClientFilter { server.filter(isLoopback: stream.isLoopback) }

    /// Browsers and most WebSocket libraries hide the response, so the operator is told too.
    final func log(_ refusal: ClientFilter.Refusal) {
        server.warnRateLimited(
            "a client is refused",
            ["from": .text(stream.peerAddress ?? "unknown"), "why": .text(refusal.text)])
    }

    /// The caller that is being served; nil without a valid token.
    final var callerName: String? { access?.caller }

    /// Sets the caller whose request is being served.
    ///
    /// A proxy sends the requests of many callers over one connection. To keep small requests
    /// lock-free, a connection that has an owner changes owners only when its charge grows.
    final func setAccess(_ access: Access?) {
        self.access = access
        if owner == nil, access != nil { updateOwner() }
    }

    /// Attributes the connection to the caller that is being served.
    final func updateOwner() {
        let caller = callerName
        guard caller != owner else { return }
        owner = caller
        server.assign(id, to: caller)
    }

    /// Updates the connection's charge in the memory pool, which may evict this connection or
    /// others.
    final func updateCharge() {
        guard !isEvicted, !stream.isClosed else { return }
        let output = stream.heldBytes
        let isOutputCharged = stream.isStalled || output >= ClientBudgets.largeOutputBytes
        chargedOutput = isOutputCharged ? output : 0
        // Round down to whole KiB, so that small changes need no lock.
        let bytes = (heldBytes + stream.sessionBytes + chargedOutput) & ~1023
        guard bytes != chargedBytes else { return }
        let change = bytes - exchange(&chargedBytes, with: bytes)
        if change > 0 { updateOwner() }
        server.updatePool(for: id) { $0.add(change, to: id) }
    }

    /// Called after a write. Less than `largeOutputBytes` stay uncharged until the next flush.
    final func chargeLargeOutput() {
        if stream.heldBytes - chargedOutput >= ClientBudgets.largeOutputBytes { updateCharge() }
    }

    final func streamDidFlush(_ stream: Stream) { updateCharge() }

    /// Notifies the node of the connection. Idempotent.
    final func connected() {
        guard !isConnected else { return }
        isConnected = true
        server.send(.connected(id))
    }

    /// Notifies the node that the connection has ended. Idempotent.
    final func disconnected() {
        guard isConnected else { return }
        isConnected = false
        server.send(.disconnected(id))
    }

    /// Removes the connection from its loop, because it has closed or is being handed off.
    final func unregister() {
        _ = server.budgets.update(id) { $0.close(id) }
        disconnected()
        server[id] = nil
        server.releaseID(id)
    }

    /// Hands a connection that turned out to come from a peer to the node's loop.
    final func handOffToPeerLinks(leftover: [UInt8]) {
        unregister()
        guard let socket = stream.release() else { return }
        server.onNode { $0.links.accept(Stream(loop: $0.loop, socket), leftover: leftover) }
    }
}
