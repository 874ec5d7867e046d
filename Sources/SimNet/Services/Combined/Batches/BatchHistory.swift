/// Turns the observations of batches into those of their commands, for the checkers of values and
/// registers, which ignore batches.
struct BatchHistory: Sendable {
    /// The numbers of the commands of each batch in flight.
    private var batches: [OperationID: Range<Int>] = [:]
    /// Far above the numbers that clients and `BulkHistory` use.
    private var nextNumber = 1 << 50

    /// The observations to check instead of this one.
    mutating func split(_ observation: Observation, of client: ClientID) -> [Observation] {
        switch observation {
        case .invoked(let number, let request):
            guard let commands = request.batch?.commands, commands.allSatisfy(Self.covers) else {
                break
            }
            let numbers = nextNumber..<nextNumber + commands.count
            nextNumber = numbers.upperBound
            batches[OperationID(client: client, operation: number)] = numbers
            return zip(numbers, commands).map { .invoked(operation: $0, $1) }
        case .returned(let number, let answer):
            guard let numbers = take(number, of: client) else { break }
            guard case .done(let answers)? = answer?.batchAnswer else {
                return numbers.map { .returned(operation: $0, nil) }
            }
            return zip(numbers, answers).map { .returned(operation: $0, $1) }
        case .abandoned(let number):
            guard let numbers = take(number, of: client) else { break }
            return numbers.map { .abandoned(operation: $0) }
        default: break
        }
        return [observation]
    }

    private mutating func take(_ number: Int, of client: ClientID) -> Range<Int>? {
        batches.removeValue(forKey: OperationID(client: client, operation: number))
    }

    /// `BatchWorkload` repeats batches on purpose; `ModelChecker` covers its keys.
    private static func covers(_ command: ServiceMessage) -> Bool {
        BulkHistory.unwrapsKey(of: command) && !BatchKeys.pair.contains(command.key)
            && !BatchKeys.shared.contains { command.key.hasPrefix($0) }
    }
}
