/// Many deadlines: at most one per id, taken out in order of time, then of id.
///
/// Scheduling and taking out are O(log n). Copies share what did not change since, as those of
/// `OrderedMap` do. Two heaps are equal when their deadlines are.
public struct TimerHeap<Time: Comparable, ID: Comparable> {
    /// A deadline in the order of all.
    @usableFromInline
    struct Place: Comparable {
        @usableFromInline let time: Time
        @usableFromInline let id: ID

        @inlinable
        init(_ time: Time, _ id: ID) {
            self.time = time
            self.id = id
        }

        @inlinable
        static func < (a: Place, b: Place) -> Bool { (a.time, a.id) < (b.time, b.id) }
    }

    @usableFromInline var order = OrderedMap<Place, Nothing>()
    @usableFromInline var times = OrderedMap<ID, Time>()

    /// Makes a heap without deadlines.
    @inlinable public init() {}

    /// The number of deadlines.
    @inlinable public var count: Int { times.count }
    /// True when there is no deadline.
    @inlinable public var isEmpty: Bool { times.isEmpty }
    /// The earliest deadline.
    @inlinable public var next: Time? { order.first?.key.time }

    /// The earliest deadline and whose it is.
    @inlinable public var first: (id: ID, time: Time)? {
        order.first.map { ($0.key.id, $0.key.time) }
    }

    /// All that have a deadline, ascending.
    public var ids: [ID] { times.map(\.key) }

    /// The deadline of an id.
    @inlinable public func time(of id: ID) -> Time? { times[id] }

    /// Sets the deadline of an id, in place of the one it had.
    @inlinable
    public mutating func schedule(_ id: ID, at time: Time) {
        let known = times.count
        let old = times.update(id, default: time) { exchange(&$0, with: time) }
        if times.count == known {
            guard old != time else { return }
            order.removeValue(forKey: Place(old, id))
        }
        order[Place(time, id)] = Nothing()
    }

    /// Removes the deadline of an id, if it has one.
    @inlinable
    public mutating func cancel(_ id: ID) {
        guard let time = times.removeValue(forKey: id) else { return }
        order.removeValue(forKey: Place(time, id))
    }

    /// Takes out the earliest deadline if it is not later than `now`.
    @inlinable
    public mutating func popFirst(through now: Time) -> (id: ID, time: Time)? {
        guard let first, first.time <= now else { return nil }
        cancel(first.id)
        return first
    }
}

extension TimerHeap.Place: Sendable where Time: Sendable, ID: Sendable {}
extension TimerHeap: Sendable where Time: Sendable, ID: Sendable {}

extension TimerHeap: Equatable {
    /// True when both have the same deadlines.
    @inlinable
    public static func == (a: TimerHeap, b: TimerHeap) -> Bool { a.times == b.times }
}
