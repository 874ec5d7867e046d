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

/// What a search for a linearization found.
enum Linearization: Equatable {
    /// An order explains all responses, of which there were this many.
    case found(responses: Int)
    /// No order exists.
    case impossible
    /// The search reached its limit.
    case undecided(unknown: Int)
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

/// Searches for an order of calls that respects real time and explains every response (Wing and
/// Gong 1993, with the memoization of Lowe 2017).
///
/// A call with an unknown outcome may take effect at any time after it began, or never, so each
/// one can double the search. Orders that need few of them in a row are therefore tried first.
struct LinearizationSearch {
    struct Entry {
        var call: Int
        var invoked: Int
        var returned = Int.max
        /// The previous unknown call with an equal request. It can always be used in place of this
        /// one, so it is used first.
        var twin: Int?
    }

    /// How far an order has come in `known`, and the model's state there.
    private struct Position: Hashable {
        /// All calls before this index are ordered, and this one is not.
        var first = 0
        /// The later calls that are ordered, ascending.
        var ahead: [Int] = []
        var state = 0
    }

    private struct Prefix {
        var position = Position()
        /// One bit for each call in `unknown` that took effect.
        var used: [UInt64]

        func uses(_ index: Int) -> Bool { used[index / 64] >> UInt64(index % 64) & 1 == 1 }
    }

    /// The calls with and without a definite response, in order of invocation.
    var known: [Entry] = []
    var unknown: [Entry] = []
    private var remaining: Int
    private var visited: [Position: [[UInt64]]] = [:]
    /// Prefixes to extend by a known call, with the number of unknown calls at their end.
    private var stack: [(prefix: Prefix, streak: Int)] = []
    /// Prefixes to extend by an unknown call, by that number.
    private var deferred: [[Prefix]] = []

    /// `limit` bounds the number of prefixes that are tried.
    init(limit: Int) { remaining = limit }

    /// `step` applies a call to a state. It returns nil if the model responds differently.
    mutating func run(step: (_ state: Int, _ call: Int) -> Int?) -> Linearization {
        push(Prefix(used: Array(repeating: 0, count: (unknown.count + 63) / 64)), streak: 0)
        remaining += known.count
        while remaining > 0 {
            if let (prefix, streak) = stack.popLast() {
                let position = prefix.position
                guard position.first < known.count else { return .found(responses: known.count) }
                for index in candidates(position).indexes.reversed() {
                    guard let state = step(position.state, known[index].call) else { continue }
                    push(extended(prefix, by: index, to: state), streak: 0)
                }
                if deferred.count == streak { deferred.append([]) }
                deferred[streak].append(prefix)
            } else if let streak = deferred.firstIndex(where: { !$0.isEmpty }) {
                extendByUnknown(deferred[streak].removeLast(), streak: streak + 1, step)
            } else {
                return .impossible
            }
        }
        return .undecided(unknown: unknown.count)
    }

    /// The known calls that may come next, and the one among them that returned first.
    private func candidates(_ position: Position) -> (indexes: [Int], urgent: Entry) {
        var urgent = known[position.first]
        var indexes: [Int] = []
        for index in position.first..<known.count {
            guard known[index].invoked < urgent.returned else { break }
            guard !position.ahead.contains(index) else { continue }
            indexes.append(index)
            if known[index].returned < urgent.returned { urgent = known[index] }
        }
        return (indexes, urgent)
    }

    private func extended(_ prefix: Prefix, by index: Int, to state: Int) -> Prefix {
        var position = prefix.position
        position.state = state
        position.ahead.insert(index, at: position.ahead.count { $0 < index })
        while position.ahead.first == position.first {
            position.ahead.removeFirst()
            position.first += 1
        }
        return Prefix(position: position, used: prefix.used)
    }

    private mutating func extendByUnknown(_ prefix: Prefix, streak: Int, _ step: (Int, Int) -> Int?)
    {
        let horizon = candidates(prefix.position).urgent.returned
        for (index, entry) in unknown.enumerated() where entry.invoked < horizon {
            guard !prefix.uses(index), entry.twin.map(prefix.uses) ?? true,
                let state = step(prefix.position.state, entry.call)
            else { continue }
            var next = prefix
            next.position.state = state
            next.used[index / 64] |= 1 << UInt64(index % 64)
            push(next, streak: streak)
        }
    }

    /// Skips a prefix if its position was already reached with a subset of its unknown calls.
    private mutating func push(_ prefix: Prefix, streak: Int) {
        remaining -= 1
        for other in visited[prefix.position] ?? [] {
            if zip(other, prefix.used).allSatisfy({ $0 & ~$1 == 0 }) { return }
        }
        visited[prefix.position, default: []].append(prefix.used)
        stack.append((prefix, streak))
    }
}
