// What several checkers need to know about requests and replies.

extension ClientRequest {
    /// True for requests that are served even when the state is full.
    package var addsNothing: Bool {
        guard case .service(let message, _) = self, !message.isQuery else { return true }
        guard message.batch?.key == nil else { return false }
        return (message.batch?.commands ?? [message]).allSatisfy { command in
            switch command.command(to: Cache.self) {
            case .remove?, .touch?, .removePrefix?: return true
            default: break
            }
            if case .remove? = command.command(to: Registers.self) { return true }
            if let change = command.command(to: Queues.self) { return change.addsNothing }
            if command.command(to: Images.self) == .remove { return true }
            switch command.roomCommand?.action {
            case .deleteRoom?, .deleteMessage?, .removeUser?, .unsubscribe?, .restrict?: return true
            default: break
            }
            switch command.command(to: Locks.self) {
            case .renew?, .extend?, .release?: return true
            case .acquire?, nil: return false
            }
        }
    }
}

extension QueueCommand {
    /// True for commands that must be served even when the state is full.
    fileprivate var addsNothing: Bool {
        switch self {
        case .receive(let options): options.wait == .zero
        case .acknowledge, .complete(_, nil), .giveBack, .fail, .refund, .extend, .report, .revive,
            .purge,
            .purgeDead, .cancelJob, .retryJob, .unschedule, .cancelNamed, .releaseJobs,
            .deleteSource, .extendBlocked, .repack, .acknowledgeEach, .renew:
            true
        case .configure(let change): !RequestRules.storesSettings(change)
        case .send, .awaitJob, .schedule, .runSchedule, .putSource, .runSource, .allowSourceJobs,
            .complete(_, _?):
            false
        }
    }
}

extension ServerMessage {
    /// The error, if this message reports a failed request.
    package var failure: RequestError? {
        switch self {
        case .chat(.createFailed(let error, _)), .chat(.joinFailed(_, let error, _)),
            .chat(.leaveFailed(_, let error)),
            .chat(.messageFailed(_, _, let error, _)), .chat(.deletionFailed(_, _, let error, _)),
            .chat(.requestFailed(_, let error)), .serviceFailed(_, _, let error),
            .failed(let error):
            error
        case .chat, .sessionOpened, .answered, .images, .positionRequired: nil
        }
    }

    /// True for a list of rooms, which a node may send to several clients at once.
    package var isRoomList: Bool {
        switch self {
        case .chat(.roomsList), .chat(.roomsPage), .chat(.globalRoomsList): true
        default: false
        }
    }
}

extension ServiceMessage {
    /// An answer to this request with the given body.
    package func answer(_ body: [UInt8]) -> ServiceMessage {
        var answer = self
        answer.isAnswer = true
        answer.body = body
        answer.call = nil
        return answer
    }

    /// True for a command whose retry gets the first answer, because it has a key.
    package var keepsAnswer: Bool { call.map { !$0.isAttempt } ?? (batch?.key != nil) }

    /// True for an acknowledgment with a result, if the node knows that the job has no `keep`.
    package func finishesUnkeptJob(at node: Node) -> Bool {
        guard case .complete(let receipt, _)? = command(to: Queues.self) else { return false }
        return node.state.services.state(of: Queues.self)?.isKept(receipt.message, in: key) == false
    }

    /// True for an answer that is no final one: the libraries get 503, and try again.
    package var asksForRetry: Bool {
        if case .stopped(_, let cause)? = batchAnswer { return cause.asksForRetry }
        return answer(of: Queues.self) == .unread
    }

    /// The results in the answer to a bulk; nil for other messages.
    package var bulkResults: [Bulk.Item]? {
        if case .results(let results)? = bulkAnswer { results.items } else { nil }
    }

    /// True for the answer to a bulk of which no operation was executed.
    package var refusesWholeBulk: Bool {
        service == Bulk.service && bulkResults?.allSatisfy { $0.message == nil } ?? true
    }
}
