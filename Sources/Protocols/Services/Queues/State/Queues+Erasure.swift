// Finds what removed jobs, schedules and sources have left in blocks and in stored answers.
// Only reads.
extension Queues {
    public func quotesErasedData(_ answer: ServiceMessage) -> Bool {
        let name = TextKey(answer.key)
        switch answer.answer(of: Queues.self) {
        // Only a delivery that has removed its job is stored with the body.
        case .received(let deliveries)?:
            return deliveries.contains { $0.body != nil || $0.span != nil }
        case .job(let job, _)?: return table.read(name) { $0.message(job.id) != nil } != true
        case .schedule(let old)?:
            return schedules.all[Pair(name, TextKey(old.id))]?.definition != old.definition
        case .source(let old)?:
            return sources.all[Pair(name, TextKey(old.id))]?.definition != old.definition
        default: return false
        }
    }

    /// The blocks that have payloads of both removed and remaining jobs. Takes time linear in the
    /// state.
    package var partlyErasedBlocks: [PartlyErasedBlock] {
        var found = [PartlyErasedBlock]()
        for (name, _) in sealedQueues {
            guard let queue = table[name], let uses = queue.blocks?.value.uses else { continue }
            for (number, use) in uses where use.bytes < payloads.length(of: number) {
                guard let users = queue.users(of: number, name: name.text) else { continue }
                let spans =
                    users.bodies.compactMap { queue.message($0)?.body.span }
                    + users.results.compactMap { queue.message($0)?.result?.span }
                found.append(PartlyErasedBlock(number, keeping: spans))
            }
        }
        return found
    }
}
