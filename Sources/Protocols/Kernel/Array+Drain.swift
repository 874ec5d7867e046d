extension Array {
    /// Moves each element out, first to last, and keeps the capacity.
    @inlinable @inline(__always)
    package mutating func drain(_ body: (consuming Element) -> Void) {
        // Only the last element can be moved out cheaply. A buffer swaps without retaining.
        if count > 1 { withUnsafeMutableBufferPointer { $0.reverse() } }
        while !isEmpty { body(removeLast()) }
    }
}
