import LiveCodecs

/// One line of a recorded history. `HistoryOptions.usage` describes the fields.
struct HistoryCall {
    enum Object: String {
        case value
        case register
        case lock

        var actions: [Action] {
            switch self {
            case .value: [.get, .set, .delete, .increment]
            case .register: [.get, .set]
            case .lock: [.acquire, .commit, .release]
            }
        }
    }

    enum Action: String {
        case get
        case set
        case delete
        case increment
        case acquire
        case commit
        case release
    }

    enum Outcome: String {
        case ok
        case refused
        case failed
        case unknown
    }

    /// What a call that succeeded has returned.
    struct Result: Equatable {
        var value: Int?
        var version: Int?
        var fence: Int?
    }

    enum Response: Equatable, CustomStringConvertible {
        case ok(Result)
        case refused

        var description: String {
            guard case .ok(let result) = self else { return "refused" }
            return "ok"
                + describe([
                    "value": result.value, "version": result.version, "fence": result.fence,
                ])
        }
    }

    struct Request: Equatable {
        var action: Action
        var value: Int?
        var ifVersion: Int?
        var fence: Int?
        /// The recorded response. A model takes from it what the cluster is free to choose.
        var observed: Response?
    }

    let client: String
    let object: Object
    let key: String
    /// In microseconds.
    let invoked: Int
    let returned: Int
    let outcome: Outcome
    let request: Request
    private let error: String?

    /// Reads the document that `reader` has parsed; nil if it is not a call.
    init?(_ reader: JSONReader) {
        func number(_ key: StaticString, _ inner: StaticString? = nil) -> Int? {
            // Bounded, so that adding to a number or doubling it cannot overflow.
            reader.int64(key, inner).flatMap { (0..<1 << 61).contains($0) ? Int($0) : nil }
        }
        guard let client = reader.string("client"), let key = reader.string("key"),
            let object = reader.string("object").flatMap({ Object(rawValue: $0) }),
            let action = reader.string("call").flatMap({ Action(rawValue: $0) }),
            let outcome = reader.string("outcome").flatMap({ Outcome(rawValue: $0) }),
            let invoked = number("invoked"), let returned = number("returned"),
            invoked <= returned, object.actions.contains(action),
            action != .set || number("value") != nil,
            (action != .commit && action != .release) || number("fence") != nil
        else { return nil }
        let result = Result(
            value: number("result", "value"), version: number("result", "version"),
            fence: number("result", "fence"))
        let observed: Response? =
            switch outcome {
            case .ok: .ok(result)
            case .refused: .refused
            case .failed, .unknown: nil
            }
        self.client = client
        self.object = object
        self.key = key
        self.invoked = invoked
        self.returned = returned
        self.outcome = outcome
        request = Request(
            action: action, value: number("value"), ifVersion: number("if_version"),
            fence: number("fence"), observed: observed)
        error = reader.string("error")
    }

    var summary: String {
        let arguments = describe([
            "value": request.value, "if_version": request.ifVersion, "fence": request.fence,
        ])
        let response = request.observed?.description ?? outcome.rawValue
        let cause = error.map { " (\($0))" } ?? ""
        return "\(seconds(invoked)) to \(seconds(returned)) s  \(client)  "
            + "\(request.action.rawValue)\(arguments): \(response)\(cause)"
    }
}

extension HistoryCall.Request {
    /// Empty unless the call has succeeded.
    var result: HistoryCall.Result {
        if case .ok(let result) = observed { result } else { HistoryCall.Result() }
    }
}

private func describe(_ fields: KeyValuePairs<String, Int?>) -> String {
    fields.compactMap { field in field.value.map { " \(field.key)=\($0)" } }.joined()
}

private func seconds(_ microseconds: Int) -> String {
    "\(microseconds / 1_000_000).\(String(1_000_000 + microseconds % 1_000_000).dropFirst())"
}
