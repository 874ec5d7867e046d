/// A client's connection, whatever its protocol is. Used on the thread of its loop only.
class Caller {
    final let server: ClientLoop
    final let stream: Stream
    final let id: ConnectionID
    /// The node knows of the connection.
    private(set) final var isConnected = false
    /// What the memory pool counts for this connection, besides `ClientBudgets.connectionBytes`.
    private var chargedBytes: Int
    /// The rights of the latest request or `authenticate` message; nil without a valid token.
    private var access: Access?
    /// The caller to whom the pools attribute the connection.
    private var owner: String?
    /// The memory pool has dropped the connection, which is about to close.
    final var isEvicted = false

    /// Takes the place of any other caller with this id.
    init(_ stream: Stream, _ id: ConnectionID, _ server: ClientLoop) {
        self.stream = stream
        self.id = id
        self.server = server
        chargedBytes = server[id]?.chargedBytes ?? 0
        server[id] = self
    }

    /// Takes what the node says to this client alone.
    func take(answer: ServerMessage, _ facts: AnswerFacts) {}
    /// Sends the messages from this one on, if the client takes messages.
    func send(_ messages: inout OutgoingText, from first: Int = 0) {}
    /// Ends the connection.
    func close(_ reason: CloseReason) {}
    /// Called at the time that was scheduled with the server.
    func onTimer() {}
    /// Ends the connection and frees its memory. If it `mayLinger`, the descriptor may stay open for a moment.
    func evict(mayLinger: Bool) { stream.discard() }
    /// The memory that the protocol holds for the client, outside of the stream.
    var heldBytes: Int { 0 }

    /// The caller that is being served; nil without a valid token.
    final var callerName: String? { access?.caller }

    /// Notes whose request is being served.
    ///
    /// A proxy sends the requests of many callers over one connection. So that small requests need no
    /// lock, a connection that has an owner moves to another one only when its charge grows.
    final func serve(_ access: Access?) {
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

    /// Charges the memory pool with what the connection holds now. That may evict it, or others.
    final func updateCharge() {
        guard !isEvicted, !stream.isClosed else { return }
        let output = stream.heldBytes
        let counts = stream.isStalled || output >= ClientBudgets.largeOutputBytes
        // Whole kibibytes, so that a few bytes more or less need no lock.
        let bytes = (heldBytes + stream.sessionBytes + (counts ? output : 0)) & ~1023
        guard bytes != chargedBytes else { return }
        let change = bytes - exchange(&chargedBytes, with: bytes)
        if change > 0 { updateOwner() }
        server.updatePool(for: id) { $0.add(change, to: id) }
    }

    final func streamDidFlush(_ stream: Stream) { updateCharge() }

    /// Tells the node about the connection, once.
    final func connected() {
        guard !isConnected else { return }
        isConnected = true
        server.tell(.connected(id))
    }

    /// Tells the node that the connection has ended, once.
    final func disconnected() {
        guard isConnected else { return }
        isConnected = false
        server.tell(.disconnected(id))
    }

    /// Removes the connection from those of the server, because it has ended or got another owner.
    final func unregister() {
        _ = server.budgets.update(id) { $0.close(id) }
        disconnected()
        server[id] = nil
        server.tellGone(id)
    }

    /// The connection is that of another member: the node's loop goes on with it.
    final func handToMembers(leftover: [UInt8]) {
        unregister()
        guard let socket = stream.release() else { return }
        server.onNode { $0.links.accept(Stream(loop: $0.loop, socket), leftover: leftover) }
    }
}
