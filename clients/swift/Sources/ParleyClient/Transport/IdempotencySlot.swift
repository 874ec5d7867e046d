import Foundation

/// A source of idempotency keys for one call at a time.
///
/// The cluster remembers only the latest sequence number of each slot, so a process occupies as
/// many keys as it has concurrent calls, however many calls it makes.
@Loop
struct IdempotencySlot {
    private static var free: [IdempotencySlot] = []

    private let name = uniqueName().filter { $0 != "-" }
    private var sequence = 0

    /// The key for all attempts of the current call.
    var key: String { "parley-slot/\(name)/\(sequence)" }

    /// Returns a slot with an unused key. Always call `release` when the call ends.
    static func take() -> IdempotencySlot {
        var slot = free.popLast() ?? IdempotencySlot()
        slot.sequence += 1
        return slot
    }

    func release() { Self.free.append(self) }
}
