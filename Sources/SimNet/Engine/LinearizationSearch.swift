/// Searches for an order of calls that respects real time and explains every response (Wing and
/// Gong 1993, with the memoization of Lowe 2017).
///
/// A call with an unknown outcome may take effect at any time after it began, or never, so each
/// one can double the search. Orders that need few of them in a row are therefore tried first.
///
/// The caller numbers its calls and its model's states. `SequentialModel` does so for a user's model
/// and for recorded histories, and `RegisterSpecification` for the registers of a seed.
package struct LinearizationSearch {
    /// One call, with its times on any clock that gives no two events the same time.
    package struct Entry {
        package var call: Int
        package var invoked: Int
        package var returned = Int.max
        /// The previous unknown call with an equal request. It can always be used in place of this
        /// one, so it is used first.
        package var twin: Int?
        /// Wherever the model accepts this call, taking it loses no order, so the alternatives are
        /// not tried. That holds for a known call that changes nothing. An unknown call excludes
        /// only other unknown calls.
        package var isPreferred = false

        package init(call: Int, invoked: Int) {
            self.call = call
            self.invoked = invoked
        }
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
    package var known: [Entry] = []
    package var unknown: [Entry] = []
    /// The end of the longest order so far: the call that had to be explained next, the model's
    /// state, and how many known calls were ordered.
    package private(set) var furthest = (call: 0, state: 0, length: 0)
    private var remaining: Int
    private var visited: [Position: [[UInt64]]] = [:]
    /// Prefixes to extend by a known call, with the number of unknown calls at their end.
    private var stack: [(prefix: Prefix, streak: Int)] = []
    /// Prefixes to extend by an unknown call, by that number.
    private var deferred: [[Prefix]] = []

    /// `limit` bounds the number of prefixes that are tried.
    package init(limit: Int) { remaining = limit }

    /// `step` applies a call to a state. It returns nil if the model responds differently. The
    /// initial state is 0.
    package mutating func run(step: (_ state: Int, _ call: Int) -> Int?) -> Linearization {
        push(Prefix(used: Array(repeating: 0, count: (unknown.count + 63) / 64)), streak: 0)
        remaining += known.count
        while remaining > 0 {
            if let (prefix, streak) = stack.popLast() {
                if prefix.position.first == known.count { return .found(responses: known.count) }
                extendByKnown(prefix, streak: streak, step)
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
        var skipped = 0
        for index in position.first..<known.count {
            guard known[index].invoked < urgent.returned else { break }
            if skipped < position.ahead.count, position.ahead[skipped] == index {
                skipped += 1
                continue
            }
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

    private mutating func extendByKnown(_ prefix: Prefix, streak: Int, _ step: (Int, Int) -> Int?) {
        let position = prefix.position
        let (indexes, urgent) = candidates(position)
        let length = position.first + position.ahead.count
        if length >= furthest.length { furthest = (urgent.call, position.state, length) }
        for index in indexes where known[index].isPreferred {
            guard let state = step(position.state, known[index].call) else { continue }
            return push(extended(prefix, by: index, to: state), streak: 0)
        }
        for index in indexes.reversed() where !known[index].isPreferred {
            guard let state = step(position.state, known[index].call) else { continue }
            push(extended(prefix, by: index, to: state), streak: 0)
        }
        if deferred.count == streak { deferred.append([]) }
        deferred[streak].append(prefix)
    }

    private mutating func extendByUnknown(_ prefix: Prefix, streak: Int, _ step: (Int, Int) -> Int?)
    {
        let horizon = candidates(prefix.position).urgent.returned
        for isPreferred in [true, false] {
            for (index, entry) in unknown.enumerated() where entry.isPreferred == isPreferred {
                guard entry.invoked < horizon, !prefix.uses(index),
                    entry.twin.map(prefix.uses) ?? true,
                    let state = step(prefix.position.state, entry.call)
                else { continue }
                var next = prefix
                next.position.state = state
                next.used[index / 64] |= 1 << UInt64(index % 64)
                push(next, streak: streak)
                if isPreferred { return }
            }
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

/// What a search for a linearization found.
package enum Linearization: Equatable {
    /// An order explains all responses, of which there were this many.
    case found(responses: Int)
    /// No order exists.
    case impossible
    /// The search reached its limit.
    case undecided(unknown: Int)
}
