/// Registers behave like a single copy on which each operation takes effect atomically between its
/// request and its answer (Herlihy & Wing 1990). `RegisterSpecification` has the rules.
///
/// An unanswered operation may take effect at any later time, or never. A failed one definitely has
/// no effect. Histories are checked at the end of the run. A list counts as a read of each register
/// in it, and of each known one that it leaves out.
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

    /// A request, and its operation in the history of each register that it concerns.
    private struct OpenRequest: Sendable {
        let message: ServiceMessage
        let locations: [Location]
    }

    private var registers: [RegisterHistory] = []
    private var registerIndexes: [String: Int] = [:]
    private var open: [OperationID: OpenRequest] = [:]
    /// The registers that clients have tried to remove, also in batches that no history has.
    private var removedKeys: Set<String> = []

    package init() {}

    package mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        switch observation {
        case .invoked(let operation, let request):
            for part in request.batch?.commands ?? [request] {
                if case .remove? = part.command(to: Registers.self) { removedKeys.insert(part.key) }
            }
            guard request.service == Registers.number else { return }
            let command = request.command(to: Registers.self)
            let locations = registerIndexes(of: request).map {
                Location(register: $0, operation: registers[$0].invoke(client, operation, command))
            }
            open[OperationID(client: client, operation: operation)] =
                OpenRequest(message: request, locations: locations)
        case .returned(let operation, let answer):
            let key = OperationID(client: client, operation: operation)
            guard let request = open.removeValue(forKey: key) else {
                try Self.require(
                    answer?.answer(of: Registers.self) == nil,
                    "client \(client.rawValue) has an answer to operation \(operation), which is "
                        + "not open")
                return
            }
            complete(request, with: answer)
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
            // A cluster remembers at least one removal.
            switch RegisterSpecification(history, maySkipVersions: removedKeys.count > 1).check() {
            case .linearizable:
                for operation in history.operations where operation.result != nil { exercised += 1 }
            // The search is exponential. `ModelChecker` has still compared each answer with the log.
            case .undecided: undecided += 1
            case .notLinearizable(let reason):
                throw Violation(Self.name, "register \(history.key): \(reason)")
            }
        }
    }

    private mutating func complete(_ request: OpenRequest, with message: ServiceMessage?) {
        let answer = message?.answer(of: Registers.self)
        let seen = message.flatMap { SeenVersions($0, to: request.message) }
        for location in request.locations {
            var result = answer == .tooManyKeys ? nil : answer
            if case .list(let page, _)? = answer {
                let key = TextKey(registers[location.register].key)
                let content = page.first { TextKey($0.key) == key }?.content ?? RegisterValue()
                result = seen?.version(of: key) == nil ? nil : .value(content)
            }
            registers[location.register].complete(location.operation, result)
        }
    }

    /// The registers that a request writes or may show.
    private mutating func registerIndexes(of request: ServiceMessage) -> [Int] {
        guard request.keyListing != nil else { return [registerIndex(of: request.key)] }
        return registers.indices.filter {
            let key = registers[$0].key
            return key.utf8.starts(with: request.key.utf8)
                && !BatchKeys.shared.contains(where: key.hasPrefix)
        }
    }

    private mutating func registerIndex(of key: String) -> Int {
        if let known = registerIndexes[key] { return known }
        registerIndexes[key] = registers.count
        registers.append(RegisterHistory(key: key))
        return registers.count - 1
    }
}
