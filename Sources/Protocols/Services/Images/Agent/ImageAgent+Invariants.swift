// What is true of the image agent between two steps. Only reads.

extension ImageAgent {
    package func checkInvariants(_ check: inout Invariants, _ node: AgentContext) {
        check(
            "only the winner of an election names itself",
            (bully.role == .coordinator) == (bully.coordinator == node.configuration.id))
        checkCommands(&check, node)
        checkUploads(&check, limit: node.configuration.limits.uploadsPerCaller)
        checkBuffers(&check, node)
        repairs.checkInvariants(&check)
        damage.checkInvariants(&check)
        check("only a local copy is repaired", repairs.names().allSatisfy(copies.contains))
        check(
            "a failed repair counts as lacking",
            repairs.names().allSatisfy { !repairs.hasFailed($0) || damage.lacks($0) })
        check(
            "only pending operations count against repairs",
            repairOperations.allSatisfy { fileOperations.contains($0.key) })
        var writing = 0
        for case (_, .copy(_, _, let range, _)) in fileOperations { writing += range.count }
        check("the pending writes add up", pendingWriteBytes == writing)
        check(
            "a disk counts as hung only during a read",
            overdueRead.map(fileOperations.contains) ?? true)
        for (_, copy) in copies {
            // Fetching continues only when the two are equal.
            check("only written bytes are on disk", copy.synced <= copy.written)
        }
    }

    /// An entry in `pendingHolds` blocks further reports for its image, and `appointing` blocks further
    /// appointments. Each must have a pending command, because only the end of that command clears it.
    private func checkCommands(_ check: inout Invariants, _ node: AgentContext) {
        var holds = 0
        for (number, purpose) in pendingCommands {
            check("the agent learns how a command ends", node.isPending(number))
            guard case .hold(let id) = purpose else { continue }
            check("a report is not repeated", pendingHolds.contains(TextKey(id)))
            holds += 1
        }
        check("a report is pending only with its command", pendingHolds.count == holds)
        check(
            "an appointment is pending only with its command",
            appointing.map(pendingCommands.contains) ?? true)
    }

    /// Until a majority has a piece, it may have to be sent again.
    private func checkBuffers(_ check: inout Invariants, _ node: AgentContext) {
        // While all founders are members, no earlier majority was smaller than theirs.
        let founders = node.founders.map(\.id)
        guard founders.allSatisfy(node.members.contains) else { return }
        for (_, upload) in uploads {
            for piece in upload.pieces where piece.bytes.isEmpty {
                check(
                    "a piece stays in memory until a majority has it",
                    upload.stored.values.count { $0 >= piece.end } > founders.count / 2)
            }
        }
    }

    private func checkUploads(_ check: inout Invariants, limit: Int) {
        var counts = OwnerTotals()
        for (connection, upload) in uploads {
            if let caller = upload.caller?.text {
                counts.add(1, to: caller)
                check("a caller's uploads are within their limit", counts[caller] <= limit)
            }
            guard let lease = upload.lease else {
                check(
                    "an upload without a lease has requested one",
                    upload.request.flatMap { pendingCommands[$0] } == .lease(connection))
                continue
            }
            check(
                "a piece waits only for a pending reservation",
                upload.waitingPiece == nil
                    || upload.request.flatMap { pendingCommands[$0] } == .reserve(connection))
            var end = lease.start
            for piece in upload.pieces {
                check("an upload continues its safe bytes without a gap", piece.offset == end)
                end = piece.end
            }
            let adding = pendingCommands.count {
                if case .add(connection, lease.number, _) = $0.value { true } else { false }
            }
            check("an upload adds one entry at a time", adding == (upload.isAdding ? 1 : 0))
        }
    }
}
