/// Searches for a linearization of one register's history.
///
/// Source: Wing & Gong, "Testing and verifying concurrent objects" (1993), with the memoization of
/// configurations from Lowe, "Testing for linearizability" (2017). A configuration is the
/// register's content plus the set of operations linearized so far. The set is represented by a
/// 128-bit XOR fingerprint, so the cost of a step does not depend on the length of the history.
///
/// Three rules prune the search without losing a linearization:
/// - An operation that matches the content and changes nothing is linearized immediately.
/// - Versions count writes, so the version in an answer identifies its writer, and no other
///   operation may take that position.
/// - Unanswered unconditional writes whose values no client saw are interchangeable, so only the
///   oldest is tried.
struct RegisterSearch {
    private struct Content: Equatable {
        var version: UInt64 = 0
        var value = 0
    }

    private enum Action {
        /// Changes nothing and returns this content. For a failed compare-and-set, the version must
        /// differ from `unless`.
        case observe(Content, unless: UInt64?)
        /// Writes the value. `expected` is the required version and `version` the resulting one.
        case write(value: Int, expected: UInt64?, version: UInt64?)
    }

    private struct Configuration: Hashable {
        var high: UInt64
        var low: UInt64
        var version: UInt64
        var value: Int
    }

    private struct Frame {
        var operation: Int
        var before: Content
        /// Operations to try instead of this one when backtracking.
        var alternatives: [Int]
    }

    private let history: RegisterHistory
    private var actions: [Action?] = []
    private var invocationIndexes: [Int] = []
    private var completionIndexes: [Int?] = []
    /// The versions with a known writer, and the highest version that any client saw.
    private var reserved: Set<UInt64> = []
    private var highest: UInt64 = 0
    private var unfinished = 0

    // The remaining events as a doubly linked list. The head is 0; event `i` is at `i + 1`.
    private var nextEvent: [Int] = []
    private var previousEvent: [Int] = []

    private var content = Content()
    private var high: UInt64 = 0
    private var low: UInt64 = 0
    private var seen: Set<Configuration> = []
    private var stack: [Frame] = []

    enum Verdict: Equatable {
        case linearizable
        /// The history is not linearizable. The string explains why, for reports.
        case notLinearizable(String)
        /// The search exceeded its limit.
        case undecided
    }

    init(_ history: RegisterHistory) {
        self.history = history
        readActions()
        linkEvents()
    }

    /// `limit` is the maximum number of configurations to visit.
    mutating func run(limit: Int = 2_000_000) -> Verdict {
        var deepest = -1
        var explanation = ""
        while unfinished > 0 {
            var candidates = nextOperations()
            if let operation = candidates.popLast() {
                stack.append(
                    Frame(operation: operation, before: content, alternatives: candidates))
                linearize(operation)
                if isNew() { continue }
            } else if stack.count > deepest {
                deepest = stack.count
                explanation = explainFailure()
            }
            guard seen.count < limit else { return .undecided }
            guard backtrack() else { return .notLinearizable(explanation) }
        }
        return .linearizable
    }

    // MARK: Preparation

    private mutating func readActions() {
        var values: [[UInt8]: Int] = [[]: 0]
        func number(_ value: [UInt8]) -> Int {
            if let known = values[value] { return known }
            values[value] = values.count
            return values.count - 1
        }
        var observedAt: [Int: UInt64] = [:]
        for operation in history.operations {
            switch operation.result {
            case .value(let content), .mismatch(let content):
                observedAt[number(content.value)] = content.version
                highest = max(highest, content.version)
            case .written(let version): highest = max(highest, version)
            case nil: break
            }
        }
        for operation in history.operations {
            var action: Action?
            switch (operation.write, operation.result) {
            case (nil, nil), (nil, .written), (nil, .mismatch), (.set, .mismatch),
                (.some, .value):
                action = nil
            case (nil, .value(let observed)):
                action = .observe(
                    Content(version: observed.version, value: number(observed.value)), unless: nil)
            case (.compareAndSet(let expected, _), .mismatch(let observed)):
                action = .observe(
                    Content(version: observed.version, value: number(observed.value)),
                    unless: expected)
            case (.set(let value), .written(let version)):
                action = .write(value: number(value), expected: nil, version: version)
            case (.compareAndSet(let expected, let value), .written(let version)):
                action = .write(value: number(value), expected: expected, version: version)
            case (.set(let value), nil):
                let valueID = number(value)
                action = .write(value: valueID, expected: nil, version: observedAt[valueID])
            case (.compareAndSet(let expected, let value), nil):
                let valueID = number(value)
                action = .write(value: valueID, expected: expected, version: observedAt[valueID])
            }
            if operation.hasFailed { action = nil }
            if case .write(_, _, let version?) = action { reserved.insert(version) }
            if action != nil, operation.result != nil { unfinished += 1 }
            actions.append(action)
        }
    }

    private mutating func linkEvents() {
        invocationIndexes = Array(repeating: 0, count: actions.count)
        completionIndexes = Array(repeating: nil, count: actions.count)
        nextEvent = Array(repeating: 0, count: history.events.count + 1)
        previousEvent = nextEvent
        var tail = 0
        for (index, event) in history.events.enumerated() where actions[event.operation] != nil {
            nextEvent[tail] = index + 1
            previousEvent[index + 1] = tail
            tail = index + 1
            if event.isReturn {
                completionIndexes[event.operation] = index + 1
            } else {
                invocationIndexes[event.operation] = index + 1
            }
        }
        nextEvent[tail] = 0
        previousEvent[0] = tail
    }

    // MARK: Steps

    /// The operations that may be linearized next, best last: those that were invoked before the
    /// first remaining completion and match the content.
    private func nextOperations() -> [Int] {
        var candidates: [Int] = []
        var blindWrite: Int?
        var index = nextEvent[0]
        while index != 0 {
            let event = history.events[index - 1]
            if event.isReturn { break }
            index = nextEvent[index]
            guard let action = actions[event.operation] else { continue }
            switch action {
            case .observe(let observed, let unless):
                if observed == content, unless != content.version { return [event.operation] }
            case .write(_, let expected, let version?):
                if version == content.version + 1, expected == nil || expected == content.version {
                    candidates.append(event.operation)
                }
            case .write(_, let expected, nil):
                guard content.version < highest, !reserved.contains(content.version + 1) else {
                    continue
                }
                if let expected {
                    if expected == content.version { candidates.append(event.operation) }
                } else if blindWrite == nil {
                    blindWrite = event.operation
                }
            }
        }
        if let blindWrite { candidates.insert(blindWrite, at: 0) }
        return candidates
    }

    private mutating func linearize(_ operation: Int) {
        if case .write(let value, _, _) = actions[operation] {
            content = Content(version: content.version + 1, value: value)
        }
        toggleFingerprint(operation)
        unlink(invocationIndexes[operation])
        if let end = completionIndexes[operation] {
            unlink(end)
            unfinished -= 1
        }
    }

    /// Returns to the last step with an untried alternative and takes it. False if there is none.
    private mutating func backtrack() -> Bool {
        while var frame = stack.popLast() {
            if let end = completionIndexes[frame.operation] {
                relink(end)
                unfinished += 1
            }
            relink(invocationIndexes[frame.operation])
            toggleFingerprint(frame.operation)
            content = frame.before
            while let other = frame.alternatives.popLast() {
                frame.operation = other
                linearize(other)
                stack.append(frame)
                if isNew() { return true }
                return backtrack()
            }
        }
        return false
    }

    private mutating func isNew() -> Bool {
        seen.insert(
            Configuration(high: high, low: low, version: content.version, value: content.value)
        ).inserted
    }

    /// Adds the operation to the fingerprint of the set, or removes it.
    private mutating func toggleFingerprint(_ operation: Int) {
        var bits = Prng(seed: UInt64(operation) &* 0xD129_0D3B_3F4B_9E6D)
        high ^= bits.next()
        low ^= bits.next()
    }

    private mutating func unlink(_ index: Int) {
        nextEvent[previousEvent[index]] = nextEvent[index]
        previousEvent[nextEvent[index]] = previousEvent[index]
    }

    private mutating func relink(_ index: Int) {
        nextEvent[previousEvent[index]] = index
        previousEvent[nextEvent[index]] = index
    }

    /// Describes the first completed operation that cannot be linearized, and the version reached.
    private func explainFailure() -> String {
        var index = nextEvent[0]
        while index != 0 {
            let event = history.events[index - 1]
            if event.isReturn {
                return
                    "\(history.operations[event.operation]) cannot be linearized; the register had "
                    + "reached version \(content.version) by then"
            }
            index = nextEvent[index]
        }
        return "no operation can be linearized"
    }
}
