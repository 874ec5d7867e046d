import Glibc

/// Bytes that several streams send without copying them.
///
/// The bytes exist once, so only one of the streams that have them queued, the payer, counts them
/// in its `heldBytes`. When it has sent them or closes, the next stream becomes the payer. Confined
/// to one loop.
package final class SharedPayload {
    let bytes: [UInt8]
    /// The streams that have claimed the payload, in order; nil for those that have released it.
    private var holders: [Stream?] = []
    /// The payer's index in `holders`.
    private var payer = 0

    package init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// Registers a stream that has the payload queued. Returns the ticket for `release`.
    func claim(by stream: Stream) -> Int {
        if holders.isEmpty { stream.charge(bytes.count) }
        holders.append(stream)
        return holders.count - 1
    }

    /// Called when a stream no longer needs the payload.
    func release(_ ticket: Int) {
        let stream = holders[ticket]
        holders[ticket] = nil
        guard ticket == payer else { return }
        stream?.charge(-bytes.count)
        guard let next = holders[payer...].firstIndex(where: { $0 != nil }) else {
            holders = []
            payer = 0
            return
        }
        payer = next
        holders[next]?.charge(bytes.count)
    }
}

/// Deduplicates unsent responses, so that many readers of one large value share one copy of it.
package struct RecentPayloads {
    /// Shorter responses are not worth the comparison.
    package static let minimumLength = 32 << 10
    private static let capacity = 16

    private struct Entry {
        weak var payload: SharedPayload?
    }

    private var entries: [Entry] = []

    package init() {}

    /// A payload with these bytes: one that a stream still holds, or a new one.
    package mutating func payload(_ bytes: [UInt8]) -> SharedPayload {
        entries.removeAll { $0.payload == nil }
        for entry in entries {
            guard let existing = entry.payload, existing.bytes.count == bytes.count else {
                continue
            }
            if memcmp(existing.bytes, bytes, bytes.count) == 0 { return existing }
        }
        if entries.count == Self.capacity { entries.removeFirst() }
        let payload = SharedPayload(bytes)
        entries.append(Entry(payload: payload))
        return payload
    }
}
