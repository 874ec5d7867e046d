// The passes that turn drawn clients into explicit orders, and simplify those.
extension Shrinker {
    /// Replaces the drawn clients by the requests that they send; true if the run still fails.
    mutating func makeClientsExplicit() -> Bool {
        guard best.hasDrawnClients, let orders = transcribe?(best), !orders.isEmpty else {
            return false
        }
        pass = "orders"
        let usual = tries
        tries = Shrinker.seedsPerRound.last ?? usual
        defer { tries = usual }
        let early = orders.filter { $0.at < best.duration }
        return tryCandidate(best.replacingDrawnClients(by: early))
            || early != orders && tryCandidate(best.replacingDrawnClients(by: orders))
    }

    /// Removes whole clients, simplifies the requests of the others, and numbers them from 0.
    mutating func simplifyOrders() {
        pass = "orders"
        for client in best.plan.orderedClients {
            var candidate = best
            candidate.plan.faults.removeAll { $0.action.client == client }
            _ = tryCandidate(candidate)
        }
        for position in best.plan.faults.indices {
            guard case .order(let client, .raw(.send(let text))) = best.plan.faults[position].action
            else { continue }
            for simpler in RequestNotation.simpler(text) {
                var candidate = best
                candidate.plan.faults[position].action = .order(
                    client: client, .raw(.send(simpler)))
                if tryCandidate(candidate) { break }
            }
        }
        renumberClients()
    }

    private mutating func renumberClients() {
        // Those refer to clients by their numbers.
        let hasAnswers = best.expectations.contains {
            if case .answers = $0 { true } else { false }
        }
        guard !best.hasDrawnClients, !hasAnswers else { return }
        let clients = best.plan.orderedClients
        var candidate = best
        candidate.options.load.scripted = clients.count
        candidate.plan.faults = best.plan.faults.compactMap { planned in
            guard let old = planned.action.client else { return planned }
            guard let new = clients.firstIndex(of: old) else { return nil }
            guard case .order(_, let order) = planned.action else {
                return PlannedFault(at: planned.at, .resetClient(new), salt: planned.salt)
            }
            return PlannedFault(at: planned.at, .order(client: new, order))
        }
        _ = tryCandidate(candidate)
    }
}

extension Scenario {
    /// True if the run depends on what workloads draw.
    package var hasDrawnClients: Bool { options.load.only != [] }
}

extension Plan {
    /// The clients that have orders, in ascending order.
    fileprivate var orderedClients: [Int] {
        (0..<requiredClients).filter { !orders(of: $0).isEmpty }
    }
}

extension FaultAction {
    fileprivate var client: Int? {
        switch self {
        case .order(let client, _), .resetClient(let client): client
        default: nil
        }
    }
}
