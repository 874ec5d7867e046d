/// Stores values in numbered slots. A reused slot gets a new generation, so a stale ID finds
/// nothing.
///
/// Insertion, lookup and removal are O(1). Iteration is in slot order.
public struct SlotMap<Value> {
    @usableFromInline var slots: [(generation: UInt32, value: Value?)] = []
    @usableFromInline var free: [UInt32] = []

    @inlinable public init() {}

    @inlinable public var count: Int { slots.count - free.count }

    /// Stores the value in a free slot and returns its ID.
    @inlinable
    public mutating func insert(_ value: Value) -> ConnectionID {
        if let slot = free.popLast() {
            slots[Int(slot)].value = value
            return ConnectionID(slot: slot, generation: slots[Int(slot)].generation)
        }
        slots.append((generation: 0, value: value))
        return ConnectionID(slot: UInt32(slots.count - 1), generation: 0)
    }

    /// Nil if the ID is stale.
    @inlinable
    public subscript(id: ConnectionID) -> Value? {
        let slot = Int(id.slot)
        guard slot < slots.count, slots[slot].generation == id.generation else { return nil }
        return slots[slot].value
    }

    @inlinable @discardableResult
    public mutating func remove(_ id: ConnectionID) -> Value? {
        guard let value = self[id] else { return nil }
        slots[Int(id.slot)].value = nil
        slots[Int(id.slot)].generation &+= 1
        free.append(id.slot)
        return value
    }

    /// Calls `body` for every value, in slot order.
    @inlinable
    public func forEach(_ body: (ConnectionID, Value) -> Void) {
        for (number, slot) in slots.enumerated() {
            guard let value = slot.value else { continue }
            body(ConnectionID(slot: UInt32(number), generation: slot.generation), value)
        }
    }
}
