/// A set of connections for each key. Reading one costs the same whatever its size, which matters
/// because one entry may have thousands of events for a room.
struct ConnectionSets<Key: Comparable & Sendable>: Equatable, Sendable {
    private var sets = OrderedMap<Key, [ConnectionID]>()

    var isEmpty: Bool { sets.isEmpty }
    /// A connection occurs once for each of its keys.
    var all: [ConnectionID] { sets.flatMap(\.value) }

    /// Ascending.
    subscript(key: Key) -> [ConnectionID] { sets[key] ?? [] }

    mutating func set(_ connection: ConnectionID, in key: Key, isIncluded: Bool) {
        if isIncluded { return sets.update(key, default: []) { $0.insertSorted(connection) } }
        let isEmpty = sets.update(key) { set in
            set.removeSorted(connection)
            return set.isEmpty
        }
        if isEmpty == true { sets[key] = nil }
    }
}
