// A command is executed at most once for each time that a client sent it, and never if the node
// said that nothing was done. It keeps `openAttempts`, and empties the model's lists of executed
// and canceled commands.
extension ModelChecker {
    mutating func recordAttempt(_ request: ClientRequest) {
        guard case .service(let message, _) = request else { return }
        for key in message.operations.compactMap(\.attemptKey) {
            openAttempts[key, default: 0] += 1
        }
    }

    /// Checks the commands that the log has executed or canceled since the last call.
    mutating func checkExecutions(_ step: Step) throws(Violation) {
        for command in exchange(&model.services.executed, with: []) {
            try closeAttempt(of: command, step)
        }
        for commandID in exchange(&model.services.canceled, with: []) {
            guard let outcome = outcomes.last(where: { $0.commandID == commandID }) else {
                continue
            }
            try step.require(
                !outcome.wasGranted && !outcome.command.keepsAnswer,
                "revokes \(outcome.answer), which its client has received or can ask for again")
        }
    }

    /// Checks that a reply to a service's client is an error exactly when the rules demand one.
    mutating func checkServiceReply(
        _ message: ServerMessage, to pending: PendingRequest, _ step: Step
    ) throws(Violation) {
        let sent: ServiceMessage
        switch pending.request {
        case .service(let message, _), .watch(let message, _, _): sent = message
        case .openSession, .chat, .images: return
        }
        let isValid = RequestRules.isValid(pending.request)
        let isCorrect: Bool
        switch message.failure {
        // Tokens and a caller's limits are checked before anything else.
        case .unauthenticated?, .forbidden?, .userRevoked?, .rateLimited?, .overloaded?:
            isCorrect = true
        case .invalidRequest?: isCorrect = isValid != true
        case .stateFull?: isCorrect = isValid != false && !pending.request.addsNothing
        case .outcomeUnknown?:
            // Waiting for the end of a job is a read, although it goes through the log.
            let awaitsJob =
                if case .awaitJob? = sent.command(to: Queues.self) { true } else { false }
            isCorrect = isValid != false && !sent.isQuery && !awaitsJob
        case .sessionExpired?: isCorrect = isValid != false && !sent.isQuery
        // A closed node may have to ask its leader before it can authorize a request.
        case .unavailable?:
            isCorrect =
                isValid != false || pending.wasPutOff || step.timing.now > pending.arrivedAt
        default: isCorrect = isValid != false
        }
        try step.require(isCorrect, "\(message) is the wrong reply to \(pending.request)")
        switch message.failure {
        // A command that waits is in the log before its wait is withdrawn.
        case .unavailable? where pending.maxWait > .zero: break
        case .unavailable?, .overloaded?, .stateFull?, .rateLimited?, .invalidRequest?:
            if case .service = pending.request { try closeAttempt(of: sent, step) }
        default: break
        }
        if case .positionRequired = message { try closeAttempt(of: sent, step) }
        if case .answered(let answer) = message { try checkRefusals(in: answer, to: sent, step) }
    }

    mutating func closeAttempt(of message: ServiceMessage, _ step: Step) throws(Violation) {
        for command in message.operations {
            guard let key = command.attemptKey else { continue }
            guard let count = openAttempts[key] else {
                throw step.violation(
                    "\(command) is executed more often than it was sent, or although it was refused"
                )
            }
            openAttempts[key] = count > 1 ? count - 1 : nil
        }
    }
}

extension ServiceMessage {
    /// A hash of the commands to locks, the cache and registers, which nodes log unchanged, apart
    /// from renewals during an update; nil if there are none.
    fileprivate var attemptKey: UInt64? {
        var digest: Digest?
        for part in batch?.commands ?? [self] where !part.isQuery {
            // No client asks for the leader's evictions.
            if case .evict? = part.command(to: Cache.self) { continue }
            switch part.service {
            case Locks.number, Cache.number, Registers.number:
                var sum = digest ?? Digest()
                part.withDowngradedLockRenewal.digest(into: &sum)
                digest = sum
            default: break
            }
        }
        return digest?.value
    }
}
