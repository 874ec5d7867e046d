// Compares the answers and the state of services with the model.
extension Told {
    /// Checks the outcomes that the state recorded for the commands applied in this step, including
    /// those without a waiting client.
    mutating func compareOutcomes(
        _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        defer { model.services.answers.removeAll(keepingCapacity: true) }
        for (place, (asker, command, meant)) in model.services.answers.enumerated() {
            // A command that had to wait may have been answered by now.
            if case .waiting = meant,
                model.services.answers[place...].contains(where: {
                    if case .waiting = $0.meant { false } else { $0.asker == asker }
                })
            {
                continue
            }
            let outcome = node.pointee.state.outcome(asker)
            if let answer = meant.answer ?? outcome?.answer {
                note(
                    CommandOutcome(
                        asker: asker, node: model.sessions.first { $0.id == asker.session }?.node,
                        command: command, answer: command.answer(answer), stamp: model.stamp))
            }
            guard let outcome else { continue }
            exercised += 1
            try step.require(
                meant.isMet(by: outcome, to: command),
                "\(command) of session \(asker.session.rawValue), number \(asker.sequence), came to "
                    + "\(command.text(of: outcome)), and it should be \(command.text(of: meant))")
        }
    }

    /// Queries a node for everything in the model. Both must have applied the same entries.
    mutating func compareServices(
        _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        let now = node.pointee.state.stamp
        var questions: [ServiceMessage] = [.locks(.list, ""), .queues(.list, "")]
        questions += model.services.locks.locks.keys.map { .locks(.state, $0.text) }
        for key in model.services.queues.queues.keys {
            questions += [.queues(.state, key.text), .queues(.dead(from: 0), key.text)]
        }
        questions += model.services.cache.keys.map { .cached($0.text) }
        questions += model.services.registers.keys.map {
            ServiceMessage(Registers.self, $0.text, query: Nothing())
        }
        for question in questions {
            exercised += 1
            let told = node.pointee.state.services.answer(question, at: now)
                .map { question.answer($0).withoutBytes }
            let meant = model.services.answer(to: question, at: now)
            try step.require(
                told == meant,
                "\(question) is answered with \(told.map { "\($0)" } ?? "nothing"), and it should be "
                    + "\(meant.map { "\($0)" } ?? "nothing")")
        }
        // The node must have a deadline for whatever expires next.
        guard let end = model.services.nextEnd else { return }
        try step.require(
            node.pointee.state.nextExpiry.map { $0 <= end } ?? false,
            "something ends at \(end.nanoseconds) ns, and it waits for "
                + "\(node.pointee.state.nextExpiry.map { "\($0.nanoseconds)" } ?? "nothing")")
    }
}

extension ReplicatedState {
    /// The outcome of a command, if its session still remembers it.
    fileprivate func outcome(_ asker: Asker) -> Outcome? {
        sessions.table.read(asker.session) { $0.outcomes[asker.sequence] } ?? nil
    }
}

extension Outcome {
    fileprivate var answer: [UInt8]? {
        if case .answered(let answer) = self { answer } else { nil }
    }
}

extension Meant<[UInt8]> {
    /// The answer, if only one is possible.
    fileprivate var answer: [UInt8]? {
        switch self {
        case .done(let answer), .refused(let answer): answer
        case .waiting, .deadlock: nil
        }
    }

    fileprivate func isMet(by outcome: Outcome, to command: ServiceMessage) -> Bool {
        switch (self, outcome) {
        case (.done(let answer), .answered(let told)), (.refused(let answer), .answered(let told)):
            return answer == told
        case (.waiting, .waiting): return true
        case (.deadlock(let ways), .answered(let told)):
            guard case .deadlock(let owners)? = command.answer(told).answer(of: Locks.self),
                let last = owners.last
            else { return false }
            // The owners must form a cycle in the wait-for graph, in either direction.
            let next = Array(owners.dropFirst()) + [owners[0]]
            func isRound(_ a: [String], _ b: [String]) -> Bool {
                zip(a, b).allSatisfy { ways[$0]?.contains($1) ?? false }
            }
            return !last.isEmpty && (isRound(owners, next) || isRound(next, owners))
        case (.done, _), (.refused, _), (.waiting, _), (.deadlock, _): return false
        }
    }
}

extension ServiceMessage {
    fileprivate func text(of outcome: Outcome) -> String {
        if case .answered(let told) = outcome { "\(answer(told))" } else { "\(outcome)" }
    }

    fileprivate func text(of meant: Meant<[UInt8]>) -> String {
        switch meant {
        case .done(let answer), .refused(let answer): "\(self.answer(answer))"
        case .waiting: "waiting"
        case .deadlock(let ways): "a deadlock of \(ways)"
        }
    }

    /// The answer without the memory usage of queues, which the model does not track.
    var withoutBytes: ServiceMessage {
        switch answer(of: Queues.self) {
        case .state(var view)?:
            view.bytes = 0
            return answer(QueueAnswer.state(view).encoded())
        case .list(var queues, let next)?:
            for place in queues.indices { queues[place].view.bytes = 0 }
            return answer(QueueAnswer.list(queues, next: next).encoded())
        default: return self
        }
    }
}
