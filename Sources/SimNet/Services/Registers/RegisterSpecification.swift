/// Says in which content of a register each operation of a history may take effect, for
/// `LinearizationSearch`.
///
/// Versions count writes, so these rules leave the search almost no choice, and lose no order:
/// - An operation that matches the content and changes nothing is taken at once.
/// - The version in an answer identifies its writer, and no other operation may take that position.
/// - Unanswered unconditional writes whose values no client saw are interchangeable, so only the
///   oldest is tried. A compare-and-set that fits goes first, because it fits nowhere else.
struct RegisterSpecification {
    enum Verdict: Equatable {
        case linearizable
        /// The history is not linearizable. The string explains why, for reports.
        case notLinearizable(String)
        /// The search exceeded its limit.
        case undecided
    }

    /// Values are numbered; 0 is the empty one.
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

    private let history: RegisterHistory
    /// One for each operation; nil if it neither changes nor shows anything.
    private var actions: [Action?] = []
    private var valueCount = 1
    /// The versions with a known writer, and the highest version that any client saw.
    private var reserved: Set<UInt64> = []
    private var highest: UInt64 = 0

    init(_ history: RegisterHistory) {
        self.history = history
        readActions()
    }

    /// Searches for an order of the operations that explains all answers.
    func check() -> Verdict {
        var search = makeSearch()
        let result = search.run { before, operation in
            apply(operation, to: content(of: before)).map(state(of:))
        }
        switch result {
        case .found: return .linearizable
        case .undecided: return .undecided
        case .impossible:
            let end = search.furthest
            return .notLinearizable(
                "\(history.operations[end.call]) cannot be linearized; the register had "
                    + "reached version \(content(of: end.state).version) by then")
        }
    }

    /// Nil if the operation cannot take effect in this content.
    private func apply(_ operation: Int, to content: Content) -> Content? {
        let next = content.version + 1
        switch actions[operation] {
        case nil: return nil
        case .observe(let observed, let unless):
            return observed == content && unless != content.version ? content : nil
        case .write(let value, let expected, let version):
            guard expected == nil || expected == content.version else { return nil }
            let fits = version.map { $0 == next } ?? (next <= highest && !reserved.contains(next))
            return fits ? Content(version: next, value: value) : nil
        }
    }

    // The search knows a content by its number.
    private func state(of content: Content) -> Int {
        Int(content.version) * valueCount + content.value
    }

    private func content(of state: Int) -> Content {
        Content(version: UInt64(state / valueCount), value: state % valueCount)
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
            case .removed, .absent, .list, .tooManyKeys, nil: break
            }
        }
        for operation in history.operations {
            var action: Action?
            switch (operation.write, operation.result) {
            case (nil, nil), (nil, .written), (nil, .mismatch), (.set, .mismatch),
                (.some, .value), (.remove, _), (_, .removed), (_, .absent), (_, .list),
                (_, .tooManyKeys):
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
            actions.append(action)
        }
        valueCount = values.count
    }

    private func makeSearch() -> LinearizationSearch {
        var search = LinearizationSearch(limit: 2_000_000)
        var lastBlindWrite: Int?
        for (index, operation) in history.operations.enumerated() {
            var entry = LinearizationSearch.Entry(call: index, invoked: operation.invoked)
            switch actions[index] {
            case nil: continue
            case .observe, .write(_, .some, nil): entry.isPreferred = true
            case .write(_, nil, nil):
                entry.twin = exchange(&lastBlindWrite, with: search.unknown.count)
            case .write(_, _, .some): break
            }
            if operation.result == nil {
                search.unknown.append(entry)
            } else {
                entry.returned = operation.returned
                search.known.append(entry)
            }
        }
        return search
    }
}
