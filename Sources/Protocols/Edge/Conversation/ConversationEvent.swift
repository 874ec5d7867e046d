/// An input to a `Conversation`.
public enum ConversationEvent: Equatable, Sendable {
    /// An event of the connection, or a tick.
    case edge(EdgeEvent)
    /// The node's answer to the last request.
    case answer(ServerMessage)
    /// The action that results from an `HTTPLocalQuery`.
    indirect case resolved(HTTPAction)
    /// The number of written bytes that the client has not read yet.
    case unread(bytes: Int)
    /// Whether the pieces of an upload match the client's checksum.
    case verified(Bool)
    /// The result of `repair`; nil if there is no good copy.
    indirect case repaired(DataBlock?)
    /// The node closes the connection.
    case close(CloseReason)
    /// The token of the deferred request or message can now be verified.
    case resume
    /// It is the turn of this answer to a WebSocket message; see `ConversationEffect.afterAnswers`.
    case localAnswer([UInt8])
}

/// An action that a `Conversation` asks its driver to perform.
public enum ConversationEffect: Equatable, Sendable {
    /// Apply this to the connection. It is never a request, a part of one, or a message.
    case edge(EdgeEffect)
    /// Tell the node that the client has connected.
    case connected
    /// Tell the node the permissions of the next HTTP requests.
    case access(Access?)
    /// Tell the node the permissions of a WebSocket, which lasts only as long as they do.
    case sessionAccess(Access?)
    /// Reload the keys of this token's provider, and then deliver `resume`.
    indirect case loadKeys(token: String)
    /// Send a WebSocket client's request to the node. Not `indirect`, which would cost an allocation
    /// for each chat message.
    case submit(ClientRequest)
    /// Deliver this event after the node's immediate answers to all earlier requests.
    indirect case afterAnswers(ConversationEvent)
    /// Send this WebSocket message.
    case sendText([UInt8])
    /// Tell the node whose handler makes the next requests.
    indirect case job(JobLease?)
    /// Send this to the node, and deliver its reply as `answer`.
    indirect case sendRequest(ClientRequest)
    /// Like `sendRequest` with its `nodeRequest`, which is already on the heap.
    case forward(ServiceRequest)
    /// Run this query on the node for this caller, and deliver the result as `resolved`.
    indirect case queryNode(HTTPLocalQuery, by: Access?)
    /// Hand a piece of an image to the node, with its hash.
    case piece([UInt8])
    /// Compare the pieces with the client's checksum, and deliver `verified`.
    case verify
    /// Have the node repair a block that a backup needs, and deliver `repaired`.
    case repair(BlockName)
    /// Tell the node how many bytes a chat client has not read.
    case backlog(Int)
    /// Tell the node that the client has disconnected.
    case disconnected
    /// Deliver the answers that the node has sent until now, and then `endOfStream` again.
    case awaitAnswers
    /// Close the connection immediately, discarding unsent data.
    case abort
}
