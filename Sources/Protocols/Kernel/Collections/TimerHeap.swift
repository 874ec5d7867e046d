/// A priority queue with at most one deadline per ID, ordered by time and then by ID.
///
/// Scheduling and removal are O(log n). Copies share unchanged storage, as with `OrderedMap`. Two
/// heaps are equal if they hold the same deadlines.
public struct TimerHeap<Time: Comparable, ID: Comparable> {
    @usableFromInline
    struct Key: Comparable {
        @usableFromInline let time: Time
        @usableFromInline let id: ID

        @inlinable
        init(_ time: Time, _ id: ID) {
            self.time = time
            self.id = id
        }

        @inlinable @inline(__always)
        static func < (a: Key, b: Key) -> Bool { a.time == b.time ? a.id < b.id : a.time < b.time }
    }

    @usableFromInline var order = OrderedMap<Key, Nothing>()
    @usableFromInline var times = OrderedMap<ID, Time>()

    @inlinable public init() {}

    @inlinable public var count: Int { times.count }
    @inlinable public var isEmpty: Bool { times.isEmpty }
    /// The earliest deadline.
    @inlinable public var next: Time? { order.first?.key.time }

    /// The earliest deadline and its ID.
    @inlinable public var first: (id: ID, time: Time)? {
        order.first.map { ($0.key.id, $0.key.time) }
    }

    /// The IDs that have a deadline, in ascending order.
    public var ids: [ID] { times.map(\.key) }

    @inlinable public func time(of id: ID) -> Time? { times[id] }

    /// Sets the deadline of an ID, replacing any previous one.
    @inlinable
    public mutating func schedule(_ id: ID, at time: Time) {
        let previousCount = times.count
        let old = times.update(id, default: time) { exchange(&$0, with: time) }
        if times.count == previousCount {
            guard old != time else { return }
            order.removeValue(forKey: Key(old, id))
        }
        order[Key(time, id)] = Nothing()
    }

    @inlinable
    public mutating func cancel(_ id: ID) {
        guard let time = times.removeValue(forKey: id) else { return }
        order.removeValue(forKey: Key(time, id))
    }

    /// Removes and returns the earliest deadline if it is at or before `now`.
    @inlinable
    public mutating func popFirst(through now: Time) -> (id: ID, time: Time)? {
        guard let first, first.time <= now else { return nil }
        cancel(first.id)
        return first
    }

    @inlinable
    package mutating func shrinkBlocks(to length: Int) {
        order.shrinkBlocks(to: length)
        times.shrinkBlocks(to: length)
    }
}

extension TimerHeap.Key: Sendable where Time: Sendable, ID: Sendable {}
extension TimerHeap: Sendable where Time: Sendable, ID: Sendable {}

extension TimerHeap: Equatable {
    @inlinable
    public static func == (a: TimerHeap, b: TimerHeap) -> Bool { a.times == b.times }
}
