// Finds out where an entry has stopped early.
extension StateModel {
    /// An entry rarely needs more than ten.
    private static let maxAttempts = 2_000

    /// Applies the next entry. If no permitted choices explain what the witness did, it takes the
    /// closest ones, and the comparison with the node then reports the difference.
    mutating func apply(_ entry: Entry, _ witness: inout Witness) {
        let commands = entry.kind == .command ? Command.all(in: entry.payload) : []
        var choices = witness.apply(entry, commands)
        // Keeping a copy makes the next change expensive.
        guard commands.contains(where: { mayGuess($0.operation, choices) }) else {
            return apply(entry, commands, choices)
        }
        let before = self
        var closest = (differences: Int.max, model: self)
        var attempts: ArraySlice<[Int]> = [[]]
        while attempts.startIndex < Self.maxAttempts, let reversed = attempts.popFirst() {
            self = before
            choices.reversed = reversed
            apply(entry, commands, choices)
            let guessCount = services.choices.guessCount
            guard guessCount > 0 else { return }
            let differences = differences(from: witness)
            guard differences > 0 else { return }
            if differences < closest.differences { closest = (differences, self) }
            attempts += ((reversed.last ?? -1) + 1..<guessCount).map { reversed + [$0] }
        }
        self = closest.model
    }

    private func mayGuess(_ operation: Operation, _ choices: EntryChoices) -> Bool {
        guard case .service(let message) = operation else {
            return choices.reachesWorkLimit || limits.hasShortSlices
        }
        switch message.service {
        case Queues.number: return choices.reachesWorkLimit
        case Chat.number: return choices.reachesWorkLimit && rooms.isFollowed
        // A batch that is rolled back does not reveal what it had received.
        case 0, Bulk.service: return choices.reachesWorkLimit || choices.hasSealedJobs
        default: return false
        }
    }

    /// Compares what guesses can affect.
    private func differences(from witness: Witness) -> Int {
        var matches = [witness.state.sessions.tickets.waitingCount == services.waiting.count]
        for list in [ServiceMessage.queues(.list, ""), .locks(.list, "")] {
            let expected = services.tables.answer(to: list, at: stamp)?.body
            matches.append(witness.state.services.answer(list, at: stamp) == expected)
        }
        for answer in services.latestAnswers where answer.index == index {
            let outcome = services.choices.outcome(of: answer.commandID)
            matches.append(outcome.map { answer.isMet(by: $0, limits) } ?? false)
        }
        return matches.count { !$0 }
    }
}
