// Chooses the blocks that a receive with `ack=auto` may take jobs from.
extension ReceiveOptions {
    /// Sets `readBlocks`. The base reads them before it proposes the command.
    func addingBlocks(
        of queue: String, precedingJobs: Int = 0, retries: UInt8 = 0, _ node: inout AgentContext
    ) -> ReceiveOptions {
        guard isFinal, let queues = node.state.services.state(of: Queues.self)
        else { return self }
        // Each lost race shows that more receives compete for the queue.
        let factor = 1 << Int(min(retries, 3))
        let (first, further) = queues.blocks(
            toReceive: precedingJobs + count, from: queue,
            rivals: (node.pendingCount + 1) * node.state.members.count * factor * factor,
            answers: precedingJobs > 0 ? Bulk.maxGrants : factor)
        var options = self
        options.readBlocks = first + further.filter { !node.isDamaged(payloadBlock: $0) }
        return options
    }
}

extension QueueAgent {
    private static let maxReceiveRetries: UInt8 = 64
    private static let unread = QueueAnswer.unread.encoded()

    /// Submits a receive again if its queue has moved on to other blocks. In a bulk, or in a batch
    /// with other commands, the client gets that answer and retries. So it does for an attempt of a
    /// call, which has used up its number.
    package func retryIfUnread(
        _ pending: PendingCommand, _ outcome: Outcome, describe: Describe,
        _ node: inout AgentContext
    ) -> Bool {
        guard case .answered(let answer) = outcome, answer.last == Self.unread.last else {
            return false
        }
        return retry(pending, after: answer, describe, &node)
    }

    private func retry(
        _ pending: PendingCommand, after answer: [UInt8], _ describe: Describe,
        _ node: inout AgentContext
    ) -> Bool {
        guard case .service(let message) = pending.operation, pending.numbering == nil,
            pending.retries < Self.maxReceiveRetries, message.call?.isAttempt != true,
            case let commands = message.batch?.commands ?? [message], commands.count == 1,
            var options = commands[0].finalReceive,
            answer == Self.unread
                || message.answered(answer).batchAnswer
                    == .stopped(at: 0, commands[0].answered(Self.unread)),
            let client = pending.client, node.mayAnswer(pending, client)
        else { return false }
        let submittedAt = pending.deadline - node.configuration.limits.requestTimeout
        options.wait = max(options.wait - (node.now - submittedAt), .zero)
        options = options.addingBlocks(of: commands[0].key, retries: pending.retries + 1, &node)
        let next = message.mapCommands { .queue($0.key, .receive(options)) }
        var info = describe(next, nil)
        info.caller = pending.caller
        info.retries = pending.retries + 1
        // Even if its wait is used up, it has waited, and so gets jobs only with a valid token.
        if pending.maxWait > .zero { info.maxWait = max(info.maxWait, Interval(nanoseconds: 1)) }
        info.payloadBlocks = options.readBlocks ?? []
        node.mark(.answerAwaitedBlocks)
        node.submit(.service(next), info, for: client, replyForm: .service)
        return true
    }
}
