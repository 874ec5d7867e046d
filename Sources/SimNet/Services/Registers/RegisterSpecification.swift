/// Says in which content of a register each operation of a history may take effect, for
/// `LinearizationSearch`.
///
/// Versions count writes, so these rules leave the search almost no choice, and lose no order:
/// - An operation that matches the content and changes nothing is taken at once.
/// - The version in an answer identifies its writer, and no other operation may take that position.
/// - Unanswered unconditional writes whose values no client saw are interchangeable, so only the
///   oldest is tried. A compare-and-set that fits goes first, because it fits nowhere else.
///
/// The last sentence holds only without removals. With them, a second search does without it.
struct RegisterSpecification {
    enum Verdict: Equatable {
        case linearizable
        /// The history is not linearizable. The string explains why, for reports.
        case notLinearizable(String)
        /// The search exceeded its limit.
        case undecided
    }

    private enum Presence: Int, CaseIterable {
        /// The content has the highest version so far, or a lower bound of it.
        case absent
        case present
        /// No client has seen the version at which it was created. The content has a lower bound.
        case presentAtUnknownVersion
    }

    /// Values are numbered; 0 is the empty one.
    private struct Content: Equatable {
        var version: UInt64
        var value = 0
        var presence = Presence.present
    }

    private enum Action {
        /// Changes nothing and returns this content, or version 0 if the register is absent. For a
        /// failed condition, the version must differ from `unless`.
        case observe(Content, unless: UInt64?)
        /// Writes the value. `expected` is the required version and `version` the resulting one.
        case write(value: Int, expected: UInt64?, version: UInt64?)
        /// Removes a register that exists.
        case remove(expected: UInt64?)
    }

    private let history: RegisterHistory
    /// The cluster may have forgotten removals, so that a new register skips versions.
    private let maySkipVersions: Bool
    private var hasRemovals = false
    /// One for each operation; nil if it neither changes nor shows anything.
    private var actions: [Action?] = []
    private var values: [[UInt8]: Int] = [[]: 0]
    /// The versions with a known writer, and the highest version that any client saw.
    private var reserved: Set<UInt64> = []
    private var highest: UInt64 = 0

    init(_ history: RegisterHistory, maySkipVersions: Bool) {
        self.history = history
        self.maySkipVersions = maySkipVersions
        readActions()
    }

    /// Searches for an order of the operations that explains all answers.
    func check() -> Verdict {
        guard hasRemovals || maySkipVersions else {
            return check(makeSearch(limit: 2_000_000, prefersConditions: true))
        }
        let quick = check(makeSearch(limit: 100_000, prefersConditions: true))
        guard case .notLinearizable = quick else { return quick }
        return check(makeSearch(limit: 100_000, prefersConditions: false))
    }

    private func check(_ search: consuming LinearizationSearch) -> Verdict {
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
        switch actions[operation] {
        case nil: return nil
        case .observe(let observed, let unless):
            let isShown = observed.version == 0 ? content.presence == .absent : observed == content
            return isShown && unless != observed.version ? content : nil
        case .write(let value, let expected, let version):
            guard let before = narrow(content, to: expected) else { return nil }
            let next = before.version + 1
            let isExact = before.presence == .present || !maySkipVersions
            if let version {
                let fits = isExact ? version == next : version >= next
                return fits ? Content(version: version, value: value) : nil
            }
            // Beyond the highest version, a write can only explain that a removal found something.
            guard next <= highest || hasRemovals, !reserved.contains(next) else { return nil }
            return Content(
                version: next, value: value, presence: isExact ? .present : .presentAtUnknownVersion
            )
        case .remove(let expected):
            guard content.presence != .absent else { return nil }
            return narrow(content, to: expected).map {
                Content(version: $0.version, presence: .absent)
            }
        }
    }

    /// The content, given that it has the expected version; nil if it cannot have it.
    private func narrow(_ content: Content, to expected: UInt64?) -> Content? {
        guard let expected else { return content }
        switch content.presence {
        case .absent: return expected == 0 ? content : nil
        case .present: return expected == content.version ? content : nil
        case .presentAtUnknownVersion:
            guard expected >= content.version else { return nil }
            // No answer tells two versions above the highest apart.
            return expected > highest ? content : Content(version: expected, value: content.value)
        }
    }

    // The search knows a content by its number.
    private func state(of content: Content) -> Int {
        let level = Int(content.version) * Self.presences.count + content.presence.rawValue
        return level * values.count + content.value
    }

    private func content(of state: Int) -> Content {
        let level = state / values.count
        return Content(
            version: UInt64(level / Self.presences.count), value: state % values.count,
            presence: Self.presences[level % Self.presences.count])
    }

    private static let presences = Presence.allCases

    // MARK: Preparation

    private mutating func readActions() {
        var observedAt: [Int: UInt64] = [:]
        for operation in history.operations {
            switch operation.result {
            case .value(let content), .mismatch(let content):
                observedAt[number(content.value)] = content.version
                highest = max(highest, content.version)
            case .written(let version): highest = max(highest, version)
            default: break
            }
        }
        for operation in history.operations {
            let action = operation.hasFailed ? nil : action(of: operation, observedAt)
            if case .write(_, _, let version?) = action { reserved.insert(version) }
            if case .remove = action { hasRemovals = true }
            actions.append(action)
        }
    }

    /// `observedAt` has the version at which a client saw each value.
    private mutating func action(
        of operation: RegisterHistory.Operation, _ observedAt: [Int: UInt64]
    ) -> Action? {
        func write(_ value: Int, if expected: UInt64?) -> Action {
            guard case .written(let version)? = operation.result else {
                return .write(value: value, expected: expected, version: observedAt[value])
            }
            return .write(value: value, expected: expected, version: version)
        }
        switch (operation.write, operation.result) {
        case (nil, .value(let observed)): return .observe(content(of: observed), unless: nil)
        case (.compareAndSet(let expected, _), .mismatch(let observed)),
            (.remove(let expected?), .mismatch(let observed)):
            return .observe(content(of: observed), unless: expected)
        case (.remove, .absent): return .observe(Content(version: 0), unless: nil)
        case (.set(let value), .written), (.set(let value), nil):
            return write(number(value), if: nil)
        case (.compareAndSet(let expected, let value), .written),
            (.compareAndSet(let expected, let value), nil):
            return write(number(value), if: expected)
        case (.remove(let expected), .removed), (.remove(let expected), nil):
            return .remove(expected: expected)
        default: return nil
        }
    }

    private mutating func content(of observed: RegisterValue) -> Content {
        Content(version: observed.version, value: number(observed.value))
    }

    private mutating func number(_ value: [UInt8]) -> Int {
        if let known = values[value] { return known }
        values[value] = values.count
        return values.count - 1
    }

    private func makeSearch(limit: Int, prefersConditions: Bool) -> LinearizationSearch {
        var search = LinearizationSearch(limit: limit)
        var lastBlindWrite: Int?
        var lastBlindRemoval: Int?
        for (index, operation) in history.operations.enumerated() {
            var entry = LinearizationSearch.Entry(call: index, invoked: operation.invoked)
            switch actions[index] {
            case nil: continue
            case .observe: entry.isPreferred = true
            case .write(_, .some, nil): entry.isPreferred = prefersConditions
            case .write(_, nil, nil):
                entry.twin = exchange(&lastBlindWrite, with: search.unknown.count)
            case .remove(nil) where operation.result == nil:
                entry.twin = exchange(&lastBlindRemoval, with: search.unknown.count)
            case .write(_, _, .some), .remove: break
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
