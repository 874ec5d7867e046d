/// The operations on one register, in order of invocation.
struct RegisterHistory: Sendable {
    struct Operation: Sendable {
        /// The client, and its number for the operation.
        var client: ClientID
        var number: Int
        /// Nil for a read, or for the part of a list that concerns this register.
        var write: RegisterOperation?
        /// Nil if the operation is pending or was abandoned.
        var result: RegisterAnswer?
        /// The operation definitely had no effect.
        var hasFailed = false
        /// Logical times: they count the invocations and completions of the history.
        var invoked: Int
        var returned = Int.max
    }

    let key: String
    private(set) var operations: [Operation] = []
    private var clock = 0

    init(key: String) { self.key = key }

    mutating func invoke(_ client: ClientID, _ number: Int, _ write: RegisterOperation?) -> Int {
        clock += 1
        operations.append(Operation(client: client, number: number, write: write, invoked: clock))
        return operations.count - 1
    }

    mutating func complete(_ operation: Int, _ result: RegisterAnswer?) {
        clock += 1
        operations[operation].result = result
        operations[operation].hasFailed = result == nil
        operations[operation].returned = clock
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
        case .remove(let expected):
            request = "remove" + (expected.map { " if at version \($0)" } ?? "")
        }
        let answer: String
        switch result {
        case nil: answer = hasFailed ? "not done" : "unknown"
        case .value(let content), .mismatch(let content):
            answer = "\(text(content.value)) at version \(content.version)"
        case .written(let version): answer = "written as version \(version)"
        case .some(let other): answer = "\(other)"
        }
        return "client \(client.rawValue), operation \(number): \(request) -> \(answer)"
    }
}

/// Formats a register's value for reports.
private func text(_ value: [UInt8]) -> String { "\"\(String(decoding: value, as: UTF8.self))\"" }
