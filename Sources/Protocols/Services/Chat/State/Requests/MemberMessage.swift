/// A message that a user sends to a room which its connection has joined.
public struct MemberMessage: Equatable, Sendable {
    /// How the reply to the sender refers to the message.
    package struct Reference: Equatable, Sendable {
        let room: UniqueID
        let clientMessageID: String?
    }

    public let room: UniqueID
    public let user: String
    public let draft: MessageDraft

    package var reference: Reference {
        Reference(room: room, clientMessageID: draft.clientMessageID)
    }
}

extension MemberMessage.Reference {
    package func reply(to outcome: Outcome) -> ChatReply {
        switch outcome.ofChat {
        case .success(.sent(_, let id, let sequence, let at)):
            success(id: id, sequence: sequence, at: at)
        case .failure(let refusal): failure(RequestError(refusal))
        case .success: preconditionFailure("\(outcome) is not the answer to a message")
        }
    }

    package func success(id: UniqueID, sequence: UInt64, at: WallTime) -> ChatReply {
        .messageSent(
            room: room, id: id, sequence: sequence, at: at, clientMessageID: clientMessageID)
    }

    /// `away` is the room's host, if it is unreachable.
    package func failure(_ error: RequestError, away: ClusterName? = nil) -> ChatReply {
        // In the log, `nameTaken` means that the `client_message_id` belongs to another message.
        .messageFailed(
            room: room, clientMessageID: clientMessageID,
            error == .nameTaken ? .alreadyAcknowledged : error,
            away: error == .unavailable ? away : nil)
    }
}
