import SimEngine

/// One request of a simulated client. `invoked` and `returned` count the events of the history, so
/// no two are equal.
struct ClientCall<Request: Equatable, Response: Equatable> {
    var client: Int
    /// How many requests the client sent before this one.
    var number: Int
    var host: Int
    var request: Request
    var invoked: Int
    var returned = Int.max
    /// Nil if none has reached the client.
    var response: Response?
    /// The machine's response, from the moment that it is emitted.
    var emitted: Response?
    var sentAt = Interval.zero
    /// How long the request and the response each travel.
    var latency = Interval.zero
}

/// Why a history is not linearizable. Calls are given by their index.
struct Conflict<Response> {
    /// The first call whose response no order explains.
    var call: Int
    /// Earlier calls whose responses suffice to rule it out.
    var others: [Int]
    /// Some responses that would have been legal.
    var legal: [Response]
}

/// A user's sequential model, against which histories are checked.
struct SequentialModel<State: Hashable, Request: Equatable, Response: Equatable> {
    var initial: State
    var isIgnored: (Response) -> Bool
    var isUnknown: (Response) -> Bool
    var apply: (inout State, Request) -> Response

    func isDefinite(_ response: Response?) -> Bool {
        response.map { !isIgnored($0) && !isUnknown($0) } ?? false
    }

    /// `observe` sees each response of the model, with the index of its call.
    func check(
        _ calls: [ClientCall<Request, Response>], limit: Int,
        observe: (Int, Response) -> Void = { _, _ in }
    ) -> Linearization {
        var search = LinearizationSearch(limit: limit)
        var isKnown = [Bool](repeating: false, count: calls.count)
        for (index, call) in calls.enumerated() {
            if let response = call.response, isIgnored(response) { continue }
            var entry = LinearizationSearch.Entry(call: index, invoked: call.invoked)
            if isDefinite(call.response) {
                entry.returned = call.returned
                isKnown[index] = true
                search.known.append(entry)
            } else {
                entry.twin = search.unknown.lastIndex { calls[$0.call].request == call.request }
                search.unknown.append(entry)
            }
        }
        // States are numbered, so that the search itself is not generic.
        var states = [initial]
        var numbers = [initial: 0]
        return search.run { number, call in
            var state = states[number]
            let response = apply(&state, calls[call].request)
            observe(call, response)
            if isKnown[call], response != calls[call].response { return nil }
            if let found = numbers[state] { return found }
            numbers[state] = states.count
            states.append(state)
            return states.count - 1
        }
    }

    /// The history as it was when a call returned. The calls keep their indexes.
    func history(_ calls: [ClientCall<Request, Response>], through last: Int)
        -> [ClientCall<Request, Response>]
    {
        let end = calls[last].returned
        var history = Array(calls.prefix { $0.invoked < end })
        for index in history.indices
        where history[index].returned > end && isDefinite(history[index].response) {
            history[index].response = nil
        }
        return history
    }

    /// The first call whose response no order explains, and the calls that were answered before it.
    func firstUnexplained(in calls: [ClientCall<Request, Response>], limit: Int)
        -> (call: Int, earlier: ArraySlice<Int>)
    {
        let answered = calls.indices.filter { isDefinite(calls[$0].response) }
            .sorted { calls[$0].returned < calls[$1].returned }
        var low = 0
        var high = answered.count - 1
        while low < high {
            let middle = (low + high) / 2
            if check(history(calls, through: answered[middle]), limit: limit) == .impossible {
                high = middle
            } else {
                low = middle + 1
            }
        }
        return (answered[low], answered[..<low])
    }

    /// Explains a history that is not linearizable.
    ///
    /// Calls are never removed, only their responses: without its write, any read looks wrong.
    func conflict(in calls: [ClientCall<Request, Response>], limit: Int) -> Conflict<Response> {
        let (bad, earlier) = firstUnexplained(in: calls, limit: limit)
        var relaxed = history(calls, through: bad)

        var candidates: [Response] = []
        _ = check(relaxed, limit: limit) { call, response in
            guard call == bad, candidates.count < 32, !candidates.contains(response) else { return }
            candidates.append(response)
        }
        let legal = candidates.filter { response in
            var corrected = relaxed
            corrected[bad].response = response
            return if case .found = check(corrected, limit: limit) { true } else { false }
        }

        var others: [Int] = []
        for index in earlier {
            relaxed[index].response = nil
            // A low limit, because each call without a response can double the search.
            if check(relaxed, limit: min(limit, 10_000)) == .impossible { continue }
            relaxed[index].response = calls[index].response
            others.append(index)
        }
        return Conflict(call: bad, others: others, legal: legal)
    }
}
