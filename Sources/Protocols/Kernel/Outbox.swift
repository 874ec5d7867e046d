/// Collects the effects of a machine, first in, first out.
///
/// A driver keeps one outbox and empties it after each step, so that its storage is reused. The
/// outbox also records marks, the rare code paths that a step took, for coverage counts.
public struct Outbox<Effect: Equatable & Sendable>: Equatable, Sendable {
    /// The effects emitted since the last `removeAll`, oldest first.
    @inlinable public var effects: [Effect] { storage }
    /// The rare paths taken since the last `removeAll`.
    public private(set) var marks = MarkSet()
    @usableFromInline var storage: [Effect] = []

    public init() {}

    public mutating func emit(_ effect: consuming Effect) { storage.append(effect) }

    /// Records that a rare code path was taken.
    public mutating func mark(_ mark: Mark) { marks.insert(mark) }

    /// Adds the marks that a nested machine recorded.
    public mutating func merge(_ other: MarkSet) { marks.formUnion(other) }

    /// Hands over the effects, oldest first, and empties the outbox. This moves each effect, whereas
    /// a loop over `effects` copies it.
    @inlinable @inline(__always)
    package mutating func drain(_ body: (consuming Effect) -> Void) {
        storage.drain(body)
        removeAll()
    }

    /// Empties the outbox and keeps its storage.
    public mutating func removeAll() {
        if !storage.isEmpty { storage.removeAll(keepingCapacity: true) }
        marks = MarkSet()
    }

    /// Empties the outbox, and frees its storage if the capacity exceeds `limit`. With one outbox
    /// per connection, a single burst must not pin memory.
    public mutating func removeAll(keepingCapacityUpTo limit: Int) {
        if storage.capacity > limit { storage = [] }
        removeAll()
    }
}
