/// A value on the heap that is created by its first change.
///
/// There may be a million queues, so tables that few of them use should take only one word each.
struct Boxed<Value: Sendable>: Sendable {
    /// At most one element.
    private var storage: [Value] = []

    /// Calls `body` with the value without copying it. Returns nil if there is none.
    @inline(__always)
    func read<Result>(_ body: (borrowing Value) -> Result?) -> Result? {
        storage.isEmpty ? nil : body(storage[0])
    }

    /// Modifies the value in place, first creating it if there is none.
    @inline(__always)
    mutating func update<Result>(
        default initial: @autoclosure () -> Value, _ body: (inout Value) -> Result
    ) -> Result {
        if storage.isEmpty { storage = [initial()] }
        return body(&storage[0])
    }

    mutating func removeValue() { storage = [] }
}
