/// The calls of real clients on one object, for the linearizability checker.
///
/// Such a history has thousands of calls, and cannot be shrunk by running it again. So a violation
/// is explained from the few calls before it.
package struct RecordedHistory<Request: Equatable, Response: Equatable> {
    /// Calls are given by their index.
    package enum Verdict {
        case linearizable
        /// The search reached its limit.
        case undecided
        /// No order explains the response to `call`. The responses to `others` suffice to rule it
        /// out; there are none if that takes too many.
        case violated(call: Int, others: [Int], legal: [Response])
    }

    /// How many calls before a violation are searched for those that conflict with it.
    private static var maxContext: Int { 128 }

    private var calls: [ClientCall<Request, Response>] = []

    package init() {}

    /// Adds a call, in the order of invocation. Without a response, it may take effect at any later
    /// time, or never. Calls that touch in time count as concurrent.
    package mutating func append(
        _ request: Request, invoked: Int, returned: Int, response: Response?
    ) {
        calls.append(
            ClientCall(
                client: 0, number: calls.count, host: 0, request: request, invoked: 2 * invoked,
                returned: response == nil ? .max : 2 * returned + 1, response: response))
    }

    /// - Parameters:
    ///   - arbitrary: A state in which `apply` accepts whatever any other state would accept.
    ///   - apply: The model. It applies a request to the state and returns the correct response.
    package func check<State: Hashable>(
        initial: State, arbitrary: State, apply: @escaping (inout State, Request) -> Response
    ) -> Verdict {
        var model = SequentialModel<State, Request, Response>(
            initial: initial, isIgnored: { _ in false }, isUnknown: { _ in false }, apply: apply)
        let limit = 1_000_000 + 100 * calls.count
        switch model.check(calls, limit: limit) {
        case .found: return .linearizable
        case .undecided: return .undecided
        case .impossible: break
        }
        let bad = model.firstUnexplained(in: calls, limit: limit).call
        let history = model.history(calls, through: bad)
        var context = 4
        while context <= Self.maxContext {
            // The calls that returned before `start` give way to an arbitrary state. Those that
            // span it may be part of that state, so they become optional.
            let start = context < bad ? history[bad - context].invoked : .min
            model.initial = context < bad ? arbitrary : initial
            var recent = history.filter { $0.returned > start }
            for index in recent.indices where recent[index].invoked < start {
                recent[index].response = nil
            }
            if model.check(recent, limit: limit) == .impossible {
                let conflict = model.conflict(in: recent, limit: limit)
                return .violated(
                    call: recent[conflict.call].number,
                    others: conflict.others.map { recent[$0].number }, legal: conflict.legal)
            }
            context *= 2
        }
        return .violated(call: bad, others: [], legal: [])
    }
}
