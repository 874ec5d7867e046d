// Each operation of a bulk is judged like a separate request. It closes the attempts of refused
// operations.
extension ModelChecker {
    /// Checks which operations were refused as invalid, and records that refused ones must never be
    /// executed. `AccessChecker` judges errors about tokens when they are decided.
    mutating func checkRefusals(
        in answer: ServiceMessage, to request: ServiceMessage, _ step: Step
    ) throws(Violation) {
        guard let bulk = request.bulk else { return }
        guard case .results(let results)? = answer.bulkAnswer else {
            return try closeAttempt(of: request, step)
        }
        try step.require(results.items.count == bulk.items.count, "\(answer) answers \(request)")
        let validity = RequestRules.validity(ofOperationsIn: bulk, isQuery: request.isQuery)
        for index in bulk.items.indices {
            guard let operation = bulk.items[index].message else { continue }
            let error = results.items[index].error
            try step.require(
                error == nil
                    ? validity[index] != false
                    : error != .invalidRequest || validity[index] != true,
                "\(results.items[index]) is the wrong result of \(operation) in \(request)")
            try step.require(
                error != .rateLimited || step.hasHitRateLimit,
                "refuses \(operation) in a bulk for a rate limit, but has reported none")
            if error != nil, operation.bulk == nil { try closeAttempt(of: operation, step) }
        }
    }
}
