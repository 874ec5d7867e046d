/// The desired membership, as operators' and nodes' commands change it (docs/Operations.md).
struct MembersModel: StepModel {
    static let name = OperatorChecks.name

    private struct Row: Equatable {
        var incarnation = Incarnation(0)
        var address = ""
        var desiredState = MemberRow.DesiredState.none
        var leadsFrom: UInt64 = 0
    }

    private var rows = SortedMap<NodeID, Row>()
    private let voters: [Member]
    private let version: UInt32

    private static let maxRows = 1_000

    private init(_ state: ReplicatedState) {
        voters = state.members
        version = state.clusterVersion
        for row in state.services.state(of: Members.self)?.rows ?? [] {
            rows[row.id] = Row(
                incarnation: row.incarnation, address: row.address, desiredState: row.desiredState,
                leadsFrom: row.leadsFrom)
        }
    }

    /// Applies random commands to a copy of the state, and compares each answer and all rows.
    static func check(_ original: ReplicatedState, _ session: SessionID, _ prng: inout Prng)
        throws(Violation)
    {
        var state = original
        if prng.chance(1, in: 200) {
            for number in MembersModel(state).rows.count..<maxRows - 1 {
                let id = NodeID(UInt32(100 + number))
                let command = MemberCommand.announce(Incarnation(1), address: "")
                _ = state.answer(
                    .member(number % 400 == 9 ? id.nextDirectory : id, command), session)
            }
        }
        var model = MembersModel(state)
        func draw() -> NodeID {
            let id = NodeID(UInt32(prng.int(in: 1..<7)))
            return prng.chance(1, in: 4) ? id.nextDirectory : id
        }
        for _ in 0..<12 {
            let id = draw()
            let incarnation = model.rows[id]?.incarnation ?? Incarnation(1)
            let commands: [MemberCommand] = [
                .announce(incarnation, address: ""), .announce(incarnation, address: "there"),
                .announce(Incarnation(2), address: "here"), .add(replacing: nil),
                .add(replacing: draw()), .remove, .lead,
            ]
            let command = commands[prng.int(in: commands.indices)]
            let answer = state.answer(.member(id, command), session)
            let expected = model.apply(command, to: id, at: state.applied.index)
            try model.require(
                answer == expected,
                "answers \(command) for \(id) with \(answer as Any) instead of \(expected)")
            try model.require(
                MembersModel(state).rows == model.rows, "has wrong rows after \(command) for \(id)")
        }
    }

    private mutating func apply(
        _ command: MemberCommand, to id: NodeID, at index: LogIndex
    ) -> MemberAnswer {
        // Since version 8, a voter counts as known before it has announced itself.
        let voter = version.supports(.canceledRemovals) ? voters.first { $0.id == id } : nil
        let known = rows[id] ?? voter.map { Row(incarnation: $0.incarnation) }
        switch command {
        case .announce(let incarnation, let address):
            guard known != nil || makeRoom() else { return .refused }
            var row = known ?? Row()
            guard [Incarnation(0), incarnation].contains(row.incarnation) else { return .refused }
            row.incarnation = incarnation
            if !address.isEmpty { row.address = address }
            rows[id] = row
        case .add(let replaced):
            // A removal is final once the member no longer votes.
            guard var row = known, row.desiredState != .leaves || voter != nil else {
                return .unknown
            }
            guard replaced != id else { return .refused }
            if let replaced { remove(replaced) }
            row.desiredState = .stays
            rows[id] = row
        case .remove: remove(id)
        case .lead:
            guard var row = known else { return .unknown }
            row.leadsFrom = index.rawValue
            rows[id] = row
        }
        return .accepted
    }

    private mutating func remove(_ id: NodeID) {
        var row = rows[id] ?? Row()
        row.desiredState = .leaves
        rows[id] = row
    }

    /// Since version 7, a full table drops the first new directory that nobody has added.
    private mutating func makeRoom() -> Bool {
        guard rows.count >= Self.maxRows else { return true }
        let waiting = rows.filter {
            $0.value.desiredState == .none && $0.key.formerDirectory != nil
        }
        if version.supports(.candidateEviction),
            let first = waiting.min(by: { "\($0.key)" < "\($1.key)" })
        {
            rows[first.key] = nil
        }
        return rows.count < Self.maxRows
    }
}

extension ReplicatedState {
    /// Applies a membership command as the next entry.
    fileprivate mutating func answer(_ message: ServiceMessage, _ session: SessionID)
        -> MemberAnswer?
    {
        let index = applied.index.next
        let sequence = 1 << 50 + index.rawValue
        let command = Command(
            session: session, sequence: sequence, acknowledgedBelow: sequence,
            operation: .service(message))
        var effects: [StateEffect] = []
        apply(
            Entry(
                index: index, term: applied.term, stamp: stamp, kind: .command,
                payload: command.encoded()), into: &effects)
        for case .outcome(session, sequence, .answered(let bytes)) in effects {
            return message.answer(bytes).answer(of: Members.self)
        }
        return nil
    }
}
