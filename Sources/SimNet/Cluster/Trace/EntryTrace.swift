/// Describes the entries that nodes apply: for each command, who sent it and what came of it.
struct EntryTrace: Sendable {
    private struct Applied: Sendable {
        let entry: Entry
        let outcomes: [Outcome?]
    }

    /// Who asked for each of a node's pending commands, by request number.
    private var requesters = PerNode<[UInt64: String]>([:])
    /// The same for all commands so far. The log does not name a command's client.
    private var senders: [Ticket: String] = [:]
    /// Each entry, with its outcomes at the first node that applied it.
    private var history: [LogIndex: Applied] = [:]

    /// Notes the commands that are pending after a step.
    mutating func recordRequests(of node: Node, after event: NodeEvent, _ names: ConnectionIDMap) {
        let id = node.configuration.id
        var current: [UInt64: String] = [:]
        for (number, pending) in node.base.requests.commands {
            var client = pending.client.map { names.toWorld($0, id) }
            // The agents for chat and images submit a client's command as their own.
            if case .request(let sender, _) = event, case .service(let command) = pending.operation,
                command.service == Chat.number || command.service == Images.number
            {
                client = client ?? sender
            }
            let name = requesters[id][number] ?? client.map(Trace.name) ?? "\(id)"
            current[number] = name
            if let session = pending.numbering?.session ?? node.base.session {
                let sequence = pending.numbering?.sequence ?? number
                senders[Ticket(session: session, sequence: sequence)] = name
            }
        }
        requesters[id] = current
    }

    /// The lines for an entry that the node has applied in its last step. They begin with `also` if
    /// another node had the same outcomes before.
    mutating func lines(for index: LogIndex, of node: Node) -> [String] {
        let logged = node.raft.log.entry(at: index).flatMap { $0.isEvicted ? nil : $0 }
        guard let entry = logged ?? history[index]?.entry else {
            return ["applies entry \(index.rawValue)"]
        }
        let commands = entry.kind == .command ? Command.all(in: entry.payload) : []
        let tickets = commands.map { Ticket(session: $0.session, sequence: $0.sequence) }
        let outcomes = tickets.map { node.state.sessions.outcome(of: $0) }
        let isRepeat = history[index].map { first in
            first.entry.term == entry.term
                && zip(first.outcomes, outcomes).allSatisfy { $0 == $1 || $0 == nil || $1 == nil }
        }
        if isRepeat == nil { history[index] = Applied(entry: entry, outcomes: outcomes) }
        let head =
            "\(isRepeat == true ? "also " : "")applies entry \(index.rawValue) at "
            + ReadableText.seconds(entry.stamp.nanoseconds / 1_000 * 1_000)
        guard !commands.isEmpty else { return ["\(head): \(entry.kind)"] }
        return commands.indices.flatMap { position -> [String] in
            let command = commands[position]
            let outcome = outcomes[position]
            let session = "session \(command.session.rawValue)"
            let sender = senders[tickets[position]].map {
                ", \($0)'s request \(command.sequence) of \(session)"
            }
            let origin = sender ?? (command.session.rawValue == 0 ? "" : ", \(session)")
            let caller = command.caller.map { ", as \($0)" } ?? ""
            return Self.texts(of: command.operation, outcome).map {
                "\(head)\(origin)\(caller): \($0)"
            }
        }
    }

    /// The outcome is nil if the session no longer has it, or never keeps it.
    private static func texts(of operation: Operation, _ outcome: Outcome?) -> [String] {
        let result = outcome.map { " = \($0)" } ?? ""
        switch (operation, outcome) {
        case (.service(let command), .answered(let answer)?):
            return texts(of: command, command.answered(answer), otherwise: "")
        case (.service(let command), _): return texts(of: command, nil, otherwise: result)
        case (.cancel(let sequence, let service, let key), _):
            return ["\(Trace.name(service, key)): cancel request \(sequence)\(result)"]
        default: return ["\(operation)\(result)"]
        }
    }

    /// Each operation of a batch or a bulk gets its own text, so that a filter finds its key.
    private static func texts(
        of command: ServiceMessage, _ answer: ServiceMessage?, otherwise: String
    ) -> [String] {
        func parts(_ kind: String, _ items: [Bulk.Item], _ results: [Bulk.Item], _ rest: String)
            -> [String]
        {
            items.indices.flatMap { position -> [String] in
                guard let part = items[position].message else { return [] }
                let result = position < results.count ? results[position] : nil
                return texts(
                    of: part, result?.message, otherwise: result?.error.map { " = \($0)" } ?? rest
                ).map { "\(kind) \(position + 1)/\(items.count), \($0)" }
            }
        }
        if let batch = command.batch {
            let kind = batch.key.map { "batch \($0.debugDescription)" } ?? "batch"
            let items = batch.commands.map(Bulk.Item.message)
            guard case .done(let answers)? = answer?.batchAnswer else {
                return parts(kind, items, [], answer?.batchAnswer.map { " = \($0)" } ?? otherwise)
            }
            return parts(kind, items, answers.map(Bulk.Item.message), "")
        }
        if let bulk = command.bulk {
            // The first byte tells whether a later entry does the rest.
            let results = answer.flatMap { try? Bulk(decoding: Array($0.body.dropFirst())) }
            let rest = results == nil ? otherwise : " = left to a later entry"
            return parts("bulk", bulk.items, results?.items ?? [], rest)
        }
        let prefix = Trace.name(command.service, command.key).utf8.count + 2
        let result = answer.map { String(decoding: "\($0)".utf8.dropFirst(prefix), as: UTF8.self) }
        return ["\(command)" + (result.map { " = \($0)" } ?? otherwise)]
    }
}
