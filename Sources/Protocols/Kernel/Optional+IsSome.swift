// A test for nil that does not copy the wrapped value.

extension Optional {
    /// The same as `!= nil`, which for an `Equatable` value first copies it.
    @inlinable @inline(__always)
    package var isSome: Bool { if case .some = self { true } else { false } }
}
