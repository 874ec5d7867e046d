/// Payloads of scheduled events, so that the events themselves stay small; freed slots are reused.
public struct Pool<Value: Sendable>: Sendable {
    private var slots: [Value]
    private var free: [UInt32] = []
    private let empty: Value

    /// `empty` fills freed slots, so that they retain nothing.
    public init(empty: Value) {
        self.empty = empty
        slots = []
    }

    /// The number of occupied slots.
    var count: Int { slots.count - free.count }

    /// Stores a value and returns its slot.
    public mutating func put(_ value: Value) -> UInt32 {
        if let slot = free.popLast() {
            slots[Int(slot)] = value
            return slot
        }
        slots.append(value)
        return UInt32(slots.count - 1)
    }

    /// Removes a value and frees its slot.
    public mutating func take(_ slot: UInt32) -> Value {
        var value = empty
        swap(&value, &slots[Int(slot)])
        free.append(slot)
        return value
    }

    public func peek(_ slot: UInt32) -> Value { slots[Int(slot)] }
}
