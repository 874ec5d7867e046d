// Conversions between two generic types that are the same at run time. `as?` would take several
// times as long, and cannot change a value in place. Both trap if the types differ.

/// Returns `value` as a `Target`.
@inlinable @inline(__always)
public func identityCast<Value, Target>(_ value: Value, to _: Target.Type) -> Target {
    precondition(Value.self == Target.self, "the types must be the same")
    return withUnsafePointer(to: value) { UnsafeRawPointer($0).load(as: Target.self) }
}

/// Lets `body` change `value` as a `Target`.
@inlinable @inline(__always)
public func modify<Value, Target, Result>(
    _ value: inout Value, as _: Target.Type, _ body: (inout Target) -> Result
) -> Result {
    precondition(Value.self == Target.self, "the types must be the same")
    return withUnsafeMutablePointer(to: &value) {
        $0.withMemoryRebound(to: Target.self, capacity: 1) { body(&$0.pointee) }
    }
}
