extension HTTPAction {
    /// How long after a pause the node may still be reading what has queued up in its sockets.
    private static let backlogTime = Interval.seconds(5)

    /// True for a change that has probably waited in its socket while the node was paused, and whose
    /// client has hung up meanwhile. That client may have repeated it elsewhere and gone on, so it
    /// could undo later changes.
    ///
    /// At other times a client that has closed its end may only have finished sending.
    func isAbandoned(at now: Instant, _ codec: any ConversationCodec) -> Bool {
        switch self {
        case .service(let request): if request.message.isQuery { return false }
        case .createImage, .upload, .call: break
        case .queryNode, .respond, .refuse, .download, .backup: return false
        }
        guard let end = codec.lastPauseEnd, now - end < Self.backlogTime else { return false }
        return codec.hasClientHungUp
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
