/// The recent deduplication IDs of a queue, each with the message that was sent with it.
struct DeduplicationTable: Equatable, Sendable {
    private struct Tables {
        var records = OrderedMap<TextKey, DeduplicationRecord>()
        var expiries = OrderedMap<QueueIndex.Expiry, TextKey>()
    }

    private var tables: Box<Tables>?

    static func == (a: DeduplicationTable, b: DeduplicationTable) -> Bool { a.records == b.records }

    var records: OrderedMap<TextKey, DeduplicationRecord> {
        tables?.value.records ?? OrderedMap()
    }

    @inline(__always) var count: Int { tables?.value.records.count ?? 0 }
    @inline(__always) var isEmpty: Bool { tables?.value.records.isEmpty ?? true }

    /// The ID that expires next. The expiry has the number of its message.
    @inline(__always) var firstExpiry: (key: QueueIndex.Expiry, value: TextKey)? {
        tables?.value.expiries.first
    }

    subscript(id: TextKey) -> DeduplicationRecord? { tables?.value.records[id] }

    mutating func insert(_ id: TextKey, _ sent: DeduplicationRecord) {
        tables.update(default: Tables()) {
            $0.records[id] = sent
            $0.expiries[.init(time: sent.expiresAt, number: sent.message)] = id
        }
    }

    /// Returns false if the ID is absent.
    mutating func remove(_ id: TextKey) -> Bool {
        guard let sent = self[id] else { return false }
        tables.update(default: Tables()) {
            $0.records[id] = nil
            $0.expiries[.init(time: sent.expiresAt, number: sent.message)] = nil
        }
        if isEmpty { tables = nil }
        return true
    }
}

extension DeduplicationTable {
    func checkInvariants(_ check: inout Invariants) {
        guard let tables = tables?.value else { return }
        for (id, sent) in tables.records {
            check(
                "a deduplication ID expires",
                tables.expiries[.init(time: sent.expiresAt, number: sent.message)] == id)
        }
        check("a removed ID leaves no expiry", tables.expiries.count == tables.records.count)
    }
}
