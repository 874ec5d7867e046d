/// A backup restores the state that its node had applied when the backup began, and has nothing that
/// was erased before.
package enum BackupChecker {
    package static let name = "backup"

    /// Restores a backup, which arrives in two parts that meet at `split`. `expected` is the node's
    /// state with all of its blocks in memory.
    package static func check(
        _ bytes: [UInt8], announcedLength: Int?, split: Int, of id: NodeID,
        expected: ReplicatedState, erasedTexts: [[UInt8]], checkpointEntries: UInt64
    ) -> [Violation] {
        var found: [Violation] = []
        func require(_ condition: Bool, _ problem: @autoclosure () -> String) {
            if !condition { found.append(Violation(name, "a backup of \(id) \(problem())")) }
        }
        var reader = BackupReader(
            store: MemoryBlockStore(), limits: expected.limits, checkpointEntries: checkpointEntries
        )
        require(bytes.count == announcedLength, "has another length than announced")
        require(!erasedTexts.contains(where: bytes.includes), "has an erased text")
        do {
            try reader.add(Array(bytes[..<split]))
            try reader.add(Array(bytes[split...]))
            var state = try reader.state()
            guard state.services.loadAll(reader.store.read) else {
                require(false, "lacks a block")
                return found
            }
            var cleaned = expected
            _ = cleaned.removeErasedData()
            require(
                state.snapshotChunks() == cleaned.snapshotChunks(),
                "restores another state than the node had")
            if let defect = state.payloadDefect(comparedWith: expected) { require(false, defect) }
        } catch {
            require(false, "\(error)")
        }
        return found
    }
}

extension ReplicatedState {
    /// The blocks of a backup have the payloads of the original's jobs, and otherwise only zeros.
    fileprivate func payloadDefect(comparedWith original: ReplicatedState) -> String? {
        guard let queues = services.state(of: Queues.self),
            let originalQueues = original.services.state(of: Queues.self)
        else { return nil }
        for (number, _) in original.services.payloads.blocks {
            let users = original.services.jobs(inBlock: number)
            var used = 0
            for job in users?.all ?? [] {
                let answer = queues.answer(.job(job), of: users?.key ?? "", at: stamp)
                guard case .job(let view, _) = answer,
                    answer == originalQueues.answer(.job(job), of: users?.key ?? "", at: stamp)
                else { return "has changed job \(job)" }
                if users?.bodies.contains(job) == true { used += view.body?.count ?? 0 }
                if users?.results.contains(job) == true { used += view.result?.count ?? 0 }
            }
            let length = services.payloads.length(of: number)
            let span = PayloadSpan(block: number, offset: 0, length: length)
            let bytes = length > 0 ? services.payloads[span] ?? [] : []
            if bytes.count(where: { $0 != 0 }) > used {
                return "has removed jobs in block \(number)"
            }
        }
        return nil
    }
}
