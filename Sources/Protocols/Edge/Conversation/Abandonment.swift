// Recognizes changes whose client hung up while the node was paused, and words the refusals of
// those and of calls without a usable position. Only reads the codec.

extension ConversationCodec {
    /// How long after a pause the node may still be reading what has queued up in its sockets.
    private static var backlogTime: Interval { .seconds(5) }

    /// True if the client's input has probably waited in its socket while the node was paused, and the
    /// client has hung up meanwhile. It may have repeated a change elsewhere and gone on, so that
    /// change could now undo later ones.
    ///
    /// At other times a client that has closed its end may only have finished sending.
    func isAbandoned(at now: Instant) -> Bool {
        guard let end = lastPauseEnd, now - end < Self.backlogTime else { return false }
        return hasClientHungUp
    }
}

extension HTTPAction {
    var startsChange: Bool {
        switch self {
        case .service(let request): !request.message.isQuery
        case .createImage, .upload, .call: true
        case .queryNode, .respond, .refuse, .download, .backup: false
        }
    }
}

extension HTTPProblem {
    static let abandoned = HTTPProblem(.unavailable).explained(
        by: "This node was paused, and the connection was closed meanwhile. Nothing was done.")

    /// The response to a call whose position is 0 or too old.
    init(requiringPosition position: UInt64) {
        self.init(
            HTTPStatus(428), "Position required",
            "Nothing was done. Unless an earlier attempt with a position may have been executed, "
                + "send the call again with this one.")
        self.position = position
    }
}
