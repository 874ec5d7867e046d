/// Collects the effects of a machine, first in, first out.
///
/// A driver keeps one outbox and empties it after each step, so that its storage is reused. The
/// outbox also records marks, the rare code paths that a step took, for coverage counts.
public struct Outbox<Effect: Equatable & Sendable>: Equatable, Sendable {
    /// The effects emitted since the last `removeAll`, oldest first.
    public private(set) var effects: [Effect] = []
    /// The rare paths taken since the last `removeAll`.
    public private(set) var marks = MarkSet()

    public init() {}

    public mutating func emit(_ effect: Effect) { effects.append(effect) }

    /// Records that a rare code path was taken.
    public mutating func mark(_ mark: Mark) { marks.insert(mark) }

    /// Adds the marks that a nested machine recorded.
    public mutating func merge(_ other: MarkSet) { marks.formUnion(other) }

    /// Empties the outbox and keeps its storage.
    public mutating func removeAll() {
        if !effects.isEmpty { effects.removeAll(keepingCapacity: true) }
        marks = MarkSet()
    }

    /// Empties the outbox, and frees its storage if the capacity exceeds `limit`. With one outbox
    /// per connection, a single burst must not pin memory.
    public mutating func removeAll(keepingCapacityUpTo limit: Int) {
        if effects.capacity > limit { effects = [] }
        removeAll()
    }
}
