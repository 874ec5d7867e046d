/// The operations of a bulk take effect in order, and each write has a version of its own.
struct BulkOrderChecker: ServiceChecker {
    static let name = "bulk-order"
    /// How many pairs of operations were compared.
    private(set) var exercised = 0

    mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        guard case .returned(_, let answer?) = observation, !answer.isQuery,
            case .results(let results)? = answer.bulkAnswer
        else { return }
        // Answers to keyed operations are batches, and may be those of earlier attempts.
        let answers = results.items.compactMap(\.message)
        for (index, later) in answers.enumerated() {
            guard let number = later.assignedNumber else { continue }
            for earlier in answers[..<index]
            where earlier.service == later.service && earlier.key == later.key {
                guard let before = earlier.assignedNumber else { continue }
                exercised += 1
                try Self.require(
                    before < number, "client \(client.rawValue) gets \(later) after \(earlier)")
            }
        }
    }
}

extension ServiceMessage {
    /// The version, message ID or fence that this answer reports as new.
    fileprivate var assignedNumber: UInt64? {
        switch answer(of: Cache.self) {
        case .written(let version)?, .removed(let version)?, .incremented(_, let version, _)?:
            return version
        default: break
        }
        if case .written(let version)? = answer(of: Registers.self) { return version }
        if case .granted(let grant)? = answer(of: Locks.self) { return grant.fence }
        if case .sent(let id, isRepeated: false)? = answer(of: Queues.self) { return id }
        return nil
    }
}
