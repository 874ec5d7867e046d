/// Ways to access and remove elements without copying them, and to free spare capacity.
extension Array {
    /// Moves the elements into storage of their size.
    @inlinable
    package mutating func shrinkToFit() { self = withUnsafeBufferPointer { Array($0) } }

    /// Lends an element. Reading `self[index]` would copy it, and retain each of its references.
    @inlinable @inline(__always)
    package mutating func withElement(at index: Int, _ body: (inout Element) -> Void) {
        body(&self[index])
    }

    /// Moves each element out, first to last, and keeps the capacity.
    @inlinable @inline(__always)
    package mutating func drain(_ body: (consuming Element) -> Void) {
        // Only the last element can be moved out cheaply. A buffer swaps without retaining.
        if count > 1 { withUnsafeMutableBufferPointer { $0.reverse() } }
        while !isEmpty { body(removeLast()) }
    }

    /// Moves an element out in constant time. The last one takes its place.
    @inlinable @inline(__always)
    package mutating func swapRemove(at index: Int) -> Element {
        precondition(indices.contains(index))
        withUnsafeMutableBufferPointer { $0.swapAt(index, $0.count - 1) }
        return removeLast()
    }
}
