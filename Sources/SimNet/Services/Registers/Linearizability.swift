/// Registers behave like a single copy on which each operation takes effect atomically between its
/// request and its answer (Herlihy & Wing 1990). `RegisterSearch` describes the algorithm.
///
/// An unanswered operation may take effect at any later time, or never. A failed one definitely has
/// no effect. Histories are checked at the end of the run.
struct Linearizability: ServiceChecker {
    static let name = "linearizability"
    /// How many answered operations were checked.
    private(set) var exercised = 0
    /// How many histories exceeded the search limit.
    private(set) var undecided = 0

    private struct Place: Sendable {
        var register: Int
        var operation: Int
    }

    private var registers: [RegisterHistory] = []
    private var numbers: [String: Int] = [:]
    private var open: [Asked: Place] = [:]

    mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        switch observation {
        case .invoked(let name, let request):
            guard request.service == Registers.number else { return }
            let register = number(of: request.key)
            let operation = registers[register].invoke(
                client, name, request.command(to: Registers.self))
            open[Asked(client: client, operation: name)] =
                Place(register: register, operation: operation)
        case .returned(let operation, let message):
            let answer = message?.answer(of: Registers.self)
            let asked = Asked(client: client, operation: operation)
            guard let place = open.removeValue(forKey: asked) else {
                try Self.require(
                    answer == nil,
                    "client \(client.rawValue) has an answer to operation \(operation), which is "
                        + "not open")
                return
            }
            registers[place.register].complete(place.operation, answer)
        case .abandoned(let operation):
            open[Asked(client: client, operation: operation)] = nil
        case .submitted, .refused, .acknowledged, .joined, .received, .detached:
            break
        }
    }

    mutating func finished(_ state: ReplicatedState) throws(Violation) { try search() }

    /// Searches each history for a linearization.
    mutating func search() throws(Violation) {
        for history in registers {
            var search = RegisterSearch(history)
            switch search.run() {
            case .linearizable:
                for operation in history.operations where operation.result != nil { exercised += 1 }
            case .undecided: undecided += 1
            case .impossible(let why):
                throw Violation(Self.name, "register \(history.key): \(why)")
            }
        }
    }

    private mutating func number(of key: String) -> Int {
        if let known = numbers[key] { return known }
        numbers[key] = registers.count
        registers.append(RegisterHistory(key: key))
        return registers.count - 1
    }
}
