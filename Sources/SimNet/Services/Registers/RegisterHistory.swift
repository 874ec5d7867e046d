/// The operations on one register, with their invocations and completions in time order.
struct RegisterHistory: Sendable {
    struct Operation: Sendable {
        /// The client, and its number for the operation.
        var client: ClientID
        var number: Int
        /// Nil for a read.
        var write: RegisterOperation?
        /// Nil if the operation is pending or was abandoned.
        var result: RegisterAnswer?
        /// The operation definitely had no effect.
        var hasFailed = false
    }

    /// An invocation or completion. Its position in `events` is its logical time.
    struct Event: Sendable {
        var operation: Int
        var isReturn: Bool
    }

    let key: String
    var operations: [Operation] = []
    var events: [Event] = []

    init(key: String) { self.key = key }

    mutating func invoke(_ client: ClientID, _ number: Int, _ write: RegisterOperation?) -> Int {
        operations.append(Operation(client: client, number: number, write: write))
        events.append(Event(operation: operations.count - 1, isReturn: false))
        return operations.count - 1
    }

    mutating func complete(_ operation: Int, _ result: RegisterAnswer?) {
        operations[operation].result = result
        operations[operation].hasFailed = result == nil
        events.append(Event(operation: operation, isReturn: true))
    }
}

extension RegisterHistory.Operation: CustomStringConvertible {
    var description: String {
        let request: String
        switch write {
        case nil: request = "get"
        case .set(let value): request = "set \(text(value))"
        case .compareAndSet(let expected, let value):
            request = "set \(text(value)) if at version \(expected)"
        }
        let answer: String
        switch result {
        case nil: answer = hasFailed ? "not done" : "unknown"
        case .value(let content), .mismatch(let content):
            answer = "\(text(content.value)) at version \(content.version)"
        case .written(let version): answer = "written as version \(version)"
        }
        return "client \(client.rawValue), operation \(number): \(request) -> \(answer)"
    }
}

/// Formats a register's value for reports.
func text(_ value: [UInt8]) -> String { "\"\(String(decoding: value, as: UTF8.self))\"" }
