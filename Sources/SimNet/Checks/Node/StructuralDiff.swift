/// Finds the first difference between the stored properties of two values, including derived ones
/// that `==` ignores.
///
/// It uses reflection, so that a new property is compared without being listed anywhere. The block
/// layout of maps and queues is ignored.
enum StructuralDiff {
    /// Properties that a snapshot does not keep, and on which no result depends: a map's layout, when
    /// a block of history was last edited, and the bounds of the search for a block's jobs.
    private static let hints = ["blockLength", "lastEdit", "bodies", "results"]

    /// The path to the first difference, with both values; nil if there is none.
    static func difference(_ a: Any, _ b: Any) -> String? {
        // The slots depend on the order of insertion. Invariants compare their times with the rooms.
        if a is RoomActivity || a is RoomActivity.Slot { return nil }
        if let a = a as? any Writable { return a.isEqual(to: b) ? nil : ": \(a) and \(b)" }
        if let a = a as? PackedValue { return a.isEqual(to: b) ? nil : ": a packed value" }
        if let a = a as? any Sequence { return elementsDifference(a, b) }
        if isCopy(a, of: b) { return nil }
        // Reflection is slow, and repeats its work whenever a child is read.
        let left = Array(Mirror(reflecting: a).children)
        let right = Mirror(reflecting: b).children
        guard left.count > 0 else { return "\(a)" == "\(b)" ? nil : ": \(a) and \(b)" }
        // Some queues remove their front lazily, so only their elements are compared, as `==` does.
        let isQueue = left.contains { $0.label == "head" }
        if isQueue, let a = a as? any Equatable, !a.isEqual(to: b) { return ": \(a) and \(b)" }
        let others = right.makeIterator()
        for (name, value) in left {
            guard let other = others.next(), other.label == name else { return ": \(a) and \(b)" }
            if isQueue, value is any Sequence || name == "head" { continue }
            if hints.contains(name ?? "") { continue }
            // It stays set after the last hidden value is removed. The model checks what is hidden.
            if name == "horizon", !(value is UInt64) { continue }
            if let found = difference(value, other.value) { return ".\(name ?? "some")" + found }
        }
        return nil
    }

    private static func elementsDifference<Items: Sequence>(_ a: Items, _ b: Any) -> String? {
        guard let b = b as? Items else { return ": \(a) and \(b)" }
        var others = b.makeIterator()
        var index = 0
        for value in a {
            guard let other = others.next() else { return ": more than \(index) and \(index)" }
            if !hasSameBytes(value, other), let found = difference(value, other) {
                return "[\(index)]" + found
            }
            index += 1
        }
        return others.next() == nil ? nil : ": \(index) and more"
    }

    private static func isCopy<Value>(_ a: Value, of b: Any) -> Bool {
        (b as? Value).map { hasSameBytes(a, $0) } ?? false
    }

    /// A fast path: true if both values have the same bytes. False does not
    /// imply that they differ.
    private static func hasSameBytes<Value>(_ a: Value, _ b: Value) -> Bool {
        withUnsafeBytes(of: a) { a in withUnsafeBytes(of: b) { a.elementsEqual($0) } }
    }
}

extension Equatable {
    fileprivate func isEqual(to other: Any) -> Bool { self == other as? Self }
}
