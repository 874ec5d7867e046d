// Names services: the base answers some commands of chat itself, so that the agent needs no record of
// them. The replies themselves come from `ChatRequest` and `MemberMessage`.

extension PendingCommand {
    /// How the client expects its outcome: as a service's answer, or as the reply to a chat request.
    package enum ReplyForm: Equatable, Sendable {
        case service
        case message(MemberMessage.Reference)
        case chat(ChatRequest)
    }
}

extension PendingCommand.ReplyForm {
    func failure(_ error: RequestError) -> ServerMessage {
        switch self {
        case .service: .failed(error)
        case .message(let message): .chat(message.failure(error))
        case .chat(let request): request.failure(error)
        }
    }
}

extension ChatRequest {
    /// The message that reports this error.
    package func failure(_ error: RequestError) -> ServerMessage {
        if let reply = reply(reporting: error) { return .chat(reply) }
        guard case .signal = self else { return .failed(error) }
        return .serviceFailed(service: Chat.number, key: "", error)
    }
}

extension NodeBase {
    mutating func reply(
        with outcome: Outcome, in form: PendingCommand.ReplyForm, to connection: ConnectionID
    ) {
        switch form {
        case .message(let message): emit(.reply(connection, .chat(message.reply(to: outcome))))
        case .chat(let request):
            let reply: ServerMessage =
                switch request.reply(to: outcome) {
                case .success(let reply): .chat(reply)
                case .failure(let error): request.failure(error)
                }
            if let error = reply.reportedError {
                explain(error, of: RoomUse(request), to: connection)
            }
            emit(.reply(connection, reply))
        case .service: preconditionFailure("a service's answer is sent as it is")
        }
    }
}

extension AgentContext {
    package func pendingRoomCount(of caller: TextKey) -> Int {
        base.requests.commands.count { $1.createsRoom && $1.caller == caller }
    }
}
