/// Registers behave like a single copy on which each operation takes effect atomically between its
/// request and its answer (Herlihy & Wing 1990). `RegisterSpecification` has the rules.
///
/// An unanswered operation may take effect at any later time, or never. A failed one definitely has
/// no effect. Histories are checked at the end of the run.
package struct LinearizabilityChecker: ServiceChecker {
    package static let name = "linearizability"
    /// How many answered operations were checked.
    package private(set) var exercised = 0
    /// How many histories exceeded the search limit.
    package private(set) var undecided = 0

    private struct Location: Sendable {
        var register: Int
        var operation: Int
    }

    private var registers: [RegisterHistory] = []
    private var registerIndexes: [String: Int] = [:]
    private var open: [OperationID: Location] = [:]

    package init() {}

    package mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        switch observation {
        case .invoked(let operationNumber, let request):
            guard request.service == Registers.number else { return }
            let register = registerIndex(of: request.key)
            let operation = registers[register].invoke(
                client, operationNumber, request.command(to: Registers.self))
            open[OperationID(client: client, operation: operationNumber)] =
                Location(register: register, operation: operation)
        case .returned(let operation, let message):
            let answer = message?.answer(of: Registers.self)
            let key = OperationID(client: client, operation: operation)
            guard let location = open.removeValue(forKey: key) else {
                try Self.require(
                    answer == nil,
                    "client \(client.rawValue) has an answer to operation \(operation), which is "
                        + "not open")
                return
            }
            registers[location.register].complete(location.operation, answer)
        case .abandoned(let operation):
            open[OperationID(client: client, operation: operation)] = nil
        case .submitted, .refused, .acknowledged, .joined, .received, .detached, .followed:
            break
        }
    }

    package mutating func finished(_ state: ReplicatedState) throws(Violation) { try search() }

    /// Searches each history for a linearization.
    mutating func search() throws(Violation) {
        for history in registers {
            switch RegisterSpecification(history).check() {
            case .linearizable:
                for operation in history.operations where operation.result != nil { exercised += 1 }
            // The search is exponential. `ModelChecker` has still compared each answer with the log.
            case .undecided: undecided += 1
            case .notLinearizable(let reason):
                throw Violation(Self.name, "register \(history.key): \(reason)")
            }
        }
    }

    private mutating func registerIndex(of key: String) -> Int {
        if let known = registerIndexes[key] { return known }
        registerIndexes[key] = registers.count
        registers.append(RegisterHistory(key: key))
        return registers.count - 1
    }
}
