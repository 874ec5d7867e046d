/// A stored property that makes Swift pass a large struct by address.
///
/// The compiler treats a struct of known fields as a value that it may load, and so copies it, with a
/// retain for each reference, for a nonmutating call or a closure. It cannot load an existential, and
/// hence no struct that contains one. Such a struct keeps its value semantics, and its queries read
/// it in place. The property takes 32 bytes.
///
/// An accessor that yields such a struct must be `@_transparent`, or its callers copy the struct.
package struct PassedByAddress: Equatable, Sendable {
    private let existential: (any Sendable)? = nil

    package init() {}

    package static func == (a: Self, b: Self) -> Bool { true }
}

/// Lets `body` read a value in place that belongs to a class, an array or a pointer.
///
/// Swift would otherwise copy it first, because `body` might change the original through another
/// reference. `inout` rules that out, and the value is not changed.
@inlinable @inline(never)
public func lend<Value, Result>(_ value: inout Value, to body: (Value) -> Result) -> Result {
    body(value)
}

/// A struct whose only stored property is a `Wrapped`, and which therefore has the same layout.
///
/// It offers a part of the wrapped value's interface, without the cost of moving the value in and out.
/// This is unsafe: the compiler cannot check the promise, so a test must.
public protocol InPlaceWrapper {
    associatedtype Wrapped
}

extension InPlaceWrapper {
    /// Lets `body` change `value` through the wrapper.
    @inlinable @inline(__always)
    public static func modify<Result>(_ value: inout Wrapped, _ body: (inout Self) -> Result)
        -> Result
    {
        precondition(
            MemoryLayout<Self>.size == MemoryLayout<Wrapped>.size, "a wrapper adds nothing")
        return withUnsafeMutablePointer(to: &value) {
            $0.withMemoryRebound(to: Self.self, capacity: 1) { body(&$0.pointee) }
        }
    }

    /// Lets `body` read `value` through the wrapper. The pointer is mutable only for `lend`, which
    /// writes nothing.
    @inlinable @inline(__always)
    public static func read<Result>(_ value: Wrapped, _ body: (Self) -> Result) -> Result {
        withUnsafePointer(to: value) {
            modify(&UnsafeMutablePointer(mutating: $0).pointee) { lend(&$0, to: body) }
        }
    }
}
