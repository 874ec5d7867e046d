/// Which commands share a log entry, and when it is proposed.
///
/// Buffered commands go out by the end of the next tick, which is due at once, and no later command
/// overtakes them.
struct ProposalModel: StepModel {
    static let name = RequestModel.name

    /// The commands that the node had buffered before the step.
    private var buffered: [Command] = []

    mutating func stepped(_ step: NodeStep, _ raft: RaftModel) throws(Violation) {
        let node = step.node
        let limit = node.pointee.core.configuration.limits.commandsPerEntry
        guard limit > 1 else {
            return try require(node.pointee.core.proposals.count == 0, "buffers a command")
        }
        let before = buffered
        buffered =
            node.pointee.core.proposals.count == 0
            ? [] : Command.all(in: node.pointee.core.proposals.payload)
        try require(
            buffered.isEmpty || !step.isTick && step.deadline <= step.now,
            "keeps \(buffered.count) commands back")
        let entries = proposedEntries(step, raft)
        for commands in entries where commands.count > 1 {
            try require(
                commands.count <= limit
                    && node.pointee.core.state.clusterVersion >= Command.sharingSince,
                "may not put \(commands.count) commands into one entry")
            try checkSharing(commands)
        }
        let mayDrop =
            raft.role == .leader
            ? !raft.acceptsProposals
            : raft.leader.map { !node.pointee.core.peering.accepts($0) } ?? true
        guard !before.isEmpty, !mayDrop else { return }
        try require(
            (entries.first ?? buffered).starts(with: before),
            "loses or overtakes its buffered commands \(before)")
    }

    /// The entries that the node has proposed in this step for its pending requests.
    private func proposedEntries(_ step: NodeStep, _ raft: RaftModel) -> [[Command]] {
        var payloads: [[UInt8]] = []
        if raft.role == .leader {
            let log = step.node.pointee.core.raft.log
            let new = NodeStep.Entries(log: log, index: step.lastBefore, last: raft.last.index)
            for entry in new where entry.kind == .command { payloads.append(entry.payload) }
            if case .peer(_, .raft(let message)) = step.event,
                case .forward(_, let foreign) = message.body, payloads.first == foreign
            {
                payloads.removeFirst()
            }
        } else {
            for case .send(_, .raft(let message)) in step.effects {
                if case .forward(.command, let payload) = message.body { payloads.append(payload) }
            }
        }
        return payloads.map(Command.all).filter { $0.first?.session != SessionID(0) }
    }

    private func checkSharing(_ commands: [Command]) throws(Violation) {
        var (keys, grants) = ([ServiceKey](), 0)
        for command in commands {
            guard case .service(let message) = command.operation else { continue }
            let earlier = keys
            for part in message.batch?.commands ?? [message] {
                let traits = Services.traits(of: part)
                if traits.grantsResource { grants += 1 }
                try require(
                    Self.mayShare(part) && traits.maxWait == .zero, "shares an entry with \(part)")
                guard part.service == Locks.number else { continue }
                let key = ServiceKey(part.service, TextKey(part.key))
                try require(!earlier.contains(key), "changes \(part.key) twice in one entry")
                keys.append(key)
            }
        }
        try require(grants <= 8, "grants \(grants) times in one entry")
    }

    private static func mayShare(_ command: ServiceMessage) -> Bool {
        if case .send? = command.command(to: Chat.self) { return true }
        switch command.command(to: Queues.self) {
        case .send?, .receive?, .acknowledge?, .giveBack?, .extend?, .refund?, .complete?, .fail?,
            .report?:
            return true
        default: return command.service == Cache.number || command.service == Locks.number
        }
    }
}
