// The calls to the Raft checkers.
extension Checkers {
    /// Runs the Raft checkers on a replica after a step.
    mutating func checkStep(
        of node: some Replica, _ id: NodeID, _ effects: [NodeEffect]
    ) throws(Violation) {
        let now = node.summary
        for position in effects.indices {
            switch effects[position] {
            case .send(let receiver, .raft(let message)):
                try muted.filter(termAndVote.sent(id, to: receiver, message, now))
                committedDurable.sent(id, message, now)
                try muted.filter(snapshotTransfer.sent(id, to: receiver, message))
                try muted.filter(oneChange.sent(id, to: receiver, message, committed, now))
                try muted.filter(
                    freshReads.sent(message, to: receiver, by: id, voters: node.voters))
                try muted.filter(leaderAppendOnly.sent(id, to: receiver, message, now))
            case .persist(let write, _):
                try muted.filter(committedDurable.willWrite(id, write, committed))
                try muted.filter(logMatching.willWrite(id, write.entries, node))
                try muted.filter(oneChange.willWrite(id, write.entries, now, node, committed))
            case .send(_, .hello), .send(_, .images), .send(_, .assignID), .send(_, .removed),
                .saveSnapshot, .compactLog, .reply, .deliver, .send(_, .storage),
                .send(_, .deliveries), .send(_, .clusterStatus), .send(_, .retirementReport),
                .send(_, .signal), .send(_, .clock), .close, .note, .halt, .call, .abandonCall,
                .imageFile, .storage:
                break
            }
        }
        let before = summaries[id]
        guard before != now else { return }
        summaries[id] = now
        try changed(id, from: before, to: now, node)
    }

    /// Judges the votes and acknowledgments of a step by the events that have led to them.
    mutating func checkPromises(
        _ id: NodeID, _ event: NodeEvent, _ effects: [NodeEffect], from before: ReplicaSummary?,
        to now: ReplicaSummary
    ) throws(Violation) {
        for position in effects.indices {
            switch effects[position] {
            case .persist(let write, let token): durableFirst.willWrite(id, write, token)
            case .send(let receiver, .raft(let message)):
                try muted.filter(durableFirst.sent(id, to: receiver, message, now))
            default: break
            }
        }
        guard before != now else { return }
        try muted.filter(durableFirst.changed(id, to: now))
        if case .peer(let candidate, .raft(let message)) = event,
            case .voteRequest(let request) = message.body, now.vote == candidate,
            before?.vote != candidate || before?.term != now.term
        {
            try muted.filter(leaderCompleteness.voted(id, for: candidate, request, now))
        }
    }

    /// Runs the Raft checkers on a replica that has just started.
    mutating func checkRestart(_ id: NodeID, _ node: some Replica) throws(Violation) {
        let now = node.summary
        try muted.filter(termAndVote.restarted(id, now))
        try muted.filter(committedDurable.restarted(id, now, node, committed))
        try muted.filter(logMatching.restarted(id, now, node))
        summaries[id] = now
        try changed(id, from: nil, to: now, node)
    }

    private mutating func changed(
        _ id: NodeID, from before: ReplicaSummary?, to now: ReplicaSummary, _ node: some Replica
    ) throws(Violation) {
        if let before, before.isInRepair, !now.isInRepair {
            try muted.filter(committedDurable.restarted(id, now, node, committed))
        }
        if let before {
            try muted.filter(termAndVote.changed(id, from: before, to: now))
            try muted.filter(leaderAppendOnly.changed(id, from: before, to: now, node))
            try muted.filter(leaderCompleteness.checkCommit(id, from: before, to: now, node))
        }
        if now.role == .leader, before?.role != .leader || before?.term != now.term {
            try muted.filter(electionSafety.changed(id, to: now))
            try muted.filter(termAndVote.elected(id, in: now.term, by: node.voters))
            try muted.filter(leaderCompleteness.becameLeader(id, now, node, committed))
        }
        try muted.filter(committedDurable.changed(id, to: now, committed))
        let known = committed.last
        try muted.filter(stateMachineSafety.changed(id, from: before, to: now, node, &committed))
        if committed.last > known {
            try muted.filter(
                committedDurable.checkCommit(id, upTo: committed.last, by: node.voters, committed))
        }
    }
}
