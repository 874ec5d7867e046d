/// Turns the observations of bulks into those of their operations, which is what the checkers of the
/// services understand.
///
/// All attempts with the same idempotency key are one operation. It stays open until one of them
/// succeeds, because after a failure a delayed attempt may still take effect.
package struct BulkHistory: Sendable {
    private struct Operation: Sendable {
        let number: Int
        let key: String?
        /// The checkers have seen the command without its batch.
        let isUnwrapped: Bool
    }

    /// The operations of each request in flight.
    private var requests: [OperationID: [Operation]] = [:]
    /// The open operations with a key, by client and key.
    private var keyed: [String: Operation] = [:]
    /// Far above the numbers that clients use.
    private var lastNumber = 1 << 40
    private var batches = BatchHistory()

    package init() {}

    /// True if the checkers of the command's service ignore batches.
    static func unwrapsKey(of command: ServiceMessage) -> Bool {
        command.service == Cache.number || command.service == Registers.number
    }

    /// The observations to check instead of this one; nil if it needs no splitting.
    package mutating func split(_ observation: Observation, of client: ClientID) -> [Observation]? {
        let operations = splitBulk(observation, of: client)
        let parts = (operations ?? [observation]).flatMap { batches.split($0, of: client) }
        return operations == nil && parts == [observation] ? nil : parts
    }

    private mutating func splitBulk(_ observation: Observation, of client: ClientID)
        -> [Observation]?
    {
        switch observation {
        case .invoked(let number, let request):
            let isBulk = request.service == Bulk.service
            guard isBulk || request.batch?.key?.hasPrefix(BulkWorkload.keyPrefix) == true else {
                return nil
            }
            var observations = isBulk ? [observation] : []
            let operations = request.operations.map { begin($0, of: client, &observations) }
            requests[OperationID(client: client, operation: number)] = operations
            return observations
        case .returned(let number, let answer):
            guard let operations = takeRequest(number, of: client) else { return nil }
            var answers = [ServiceMessage?](repeating: answer, count: operations.count)
            if case .results(let results)? = answer?.bulkAnswer {
                answers = results.items.map(\.message)
            }
            let isBulk = answer.map { $0.service == Bulk.service } ?? true
            return (isBulk ? [observation] : [])
                + zip(operations, answers).compactMap { end($0, $1) }
        case .abandoned(let number):
            guard let operations = takeRequest(number, of: client) else { return nil }
            return [observation]
                + operations.filter { $0.key == nil }.map { .abandoned(operation: $0.number) }
        default: return nil
        }
    }

    private mutating func takeRequest(_ number: Int, of client: ClientID) -> [Operation]? {
        requests.removeValue(forKey: OperationID(client: client, operation: number))
    }

    private mutating func begin(
        _ message: ServiceMessage, of client: ClientID, _ observations: inout [Observation]
    ) -> Operation {
        let batch = message.batch
        let key = batch?.key.map { "\(client.rawValue) \($0)" }
        if let key, let open = keyed[key] { return open }
        lastNumber += 1
        let isSingle = batch?.key != nil && batch?.commands.count == 1
        let command = isSingle ? batch?.commands.first(where: Self.unwrapsKey) : nil
        let operation = Operation(number: lastNumber, key: key, isUnwrapped: command != nil)
        if let key = operation.key { keyed[key] = operation }
        observations.append(.invoked(operation: operation.number, command ?? message))
        return operation
    }

    private mutating func end(_ operation: Operation, _ answer: ServiceMessage?) -> Observation? {
        guard let key = operation.key else { return .returned(operation: operation.number, answer) }
        guard case .done(let answers)? = answer?.batchAnswer else { return nil }
        keyed[key] = nil
        return .returned(
            operation: operation.number, operation.isUnwrapped ? answers.first : answer)
    }
}
