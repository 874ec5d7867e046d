/// An idempotency key of the form `parley-slot/<slot>/<sequence>`, optionally prefixed with its
/// caller.
public struct IdempotencySlot {
    /// The key up to its sequence number.
    let prefix: String
    let sequence: UInt64

    private static let marker = "parley-slot"

    /// True for a key that starts like a slot key but is not one. Such keys would never be
    /// replaced, and every request of the slot would have to scan them.
    public static func isMalformed(_ key: String) -> Bool {
        key.utf8.split(separator: UInt8(ascii: ":")).contains { $0.starts(with: "\(marker)/".utf8) }
            && IdempotencySlot(key, version: IdempotencyKeys.slotsSince) == nil
    }

    /// Nil for other keys, and for all keys if the cluster version does not support slots.
    init?(_ key: String, version: UInt32) {
        guard version >= IdempotencyKeys.slotsSince else { return nil }
        let unscoped = key.utf8.split(
            separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        guard unscoped.count <= 2,
            let parts = unscoped.last?.split(
                separator: UInt8(ascii: "/"), omittingEmptySubsequences: false),
            parts.count == 3, parts[0].elementsEqual(Self.marker.utf8),
            parts[2].first != UInt8(ascii: "0"),
            parts[2].allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
            let sequence = UInt64(String(decoding: parts[2], as: UTF8.self))
        else { return nil }
        prefix = String(decoding: key.utf8.dropLast(parts[2].count), as: UTF8.self)
        self.sequence = sequence
    }
}
