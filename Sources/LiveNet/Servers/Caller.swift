import Protocols

/// A client's connection, whatever its protocol is. Used on the thread of its loop only.
class Caller {
    final let server: ClientLoop
    final let stream: Stream
    final let id: ConnectionID
    /// The node knows of the connection.
    private(set) final var isConnected = false
    /// What the budget `intake` counts for this connection.
    final var heldBytes = 0

    /// Takes the place of any other caller with this id.
    init(_ stream: Stream, _ id: ConnectionID, _ server: ClientLoop) {
        self.stream = stream
        self.id = id
        self.server = server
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
        server.budgets.intake.change(&heldBytes, to: 0)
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
