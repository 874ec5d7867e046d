/// A value on the heap, with value semantics: a box that is shared is copied by its first change.
///
/// A box takes one word, and copying it takes one retain. Use it for a large value that is passed
/// along often, and an optional box for one that is rarely present.
public struct Box<Value: Sendable>: Sendable {
    /// Changed only through its last reference.
    @usableFromInline
    final class Storage: @unchecked Sendable {
        /// The box is a value, so the compiler has already checked the access to it.
        @usableFromInline @exclusivity(unchecked) var value: Value

        @inlinable init(_ value: consuming Value) { self.value = value }
    }

    @usableFromInline var storage: Storage

    @inlinable public init(_ value: consuming Value) { storage = Storage(value) }

    @inlinable init(storage: Storage) { self.storage = storage }

    @inlinable public var value: Value {
        @inline(__always) _read { yield storage.value }
        @inline(__always) _modify {
            if !isKnownUniquelyReferenced(&storage) { unshare() }
            yield &storage.value
        }
    }

    @usableFromInline @inline(never)
    mutating func unshare() { storage = Storage(storage.value) }
}

extension Box: Equatable where Value: Equatable {
    public static func == (a: Box, b: Box) -> Bool { a.storage === b.storage || a.value == b.value }
}

extension Box: CustomDebugStringConvertible {
    public var debugDescription: String { String(reflecting: value) }
}

extension Optional {
    /// Modifies a boxed value in place, first creating it if there is none.
    @inlinable @inline(__always)
    public mutating func update<Value, Result>(
        default initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result where Wrapped == Box<Value> {
        var box = take() ?? Box(initial())
        defer { self = box }
        return body(&box.value)
    }
}

/// An optional box for a value whose type only a higher module knows.
public struct AnyBox: Sendable {
    @usableFromInline var storage: (any AnyObject & Sendable)?

    public init() {}

    /// Modifies the value in place, first creating it if there is none. Another type traps.
    @inlinable @inline(__always)
    public mutating func update<Value: Sendable, Result>(
        default initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result {
        var box = storage.take().map { Box(storage: $0 as! Box<Value>.Storage) } ?? Box(initial())
        defer { storage = box.storage }
        return body(&box.value)
    }
}
