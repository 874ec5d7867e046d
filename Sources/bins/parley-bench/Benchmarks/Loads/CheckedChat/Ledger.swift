/// The observed sequence of messages in one room, against which its receivers are checked.
struct Ledger {
    /// The identity of each message, indexed by sequence number minus 1; 0 while unknown.
    private var identities: [UInt64] = []
    private var acknowledged: [Bool] = []
    /// The highest acknowledged sequence number.
    private(set) var lastAcknowledged: UInt64 = 0
    /// How often a sequence number was invalid, or was seen with a different message than before.
    private(set) var conflicts = 0

    /// Records that a member saw this message with this sequence number.
    mutating func record(_ identity: UInt64, at sequence: UInt64) {
        guard sequence > 0, sequence < 1 << 32 else {
            conflicts += 1
            return
        }
        let index = Int(sequence - 1)
        while identities.count <= index {
            identities.append(0)
            acknowledged.append(false)
        }
        if identities[index] == 0 {
            identities[index] = identity
        } else if identities[index] != identity {
            conflicts += 1
        }
    }

    mutating func acknowledge(_ identity: UInt64, at sequence: UInt64) {
        record(identity, at: sequence)
        guard sequence > 0, Int(sequence) <= acknowledged.count else { return }
        acknowledged[Int(sequence - 1)] = true
        lastAcknowledged = max(lastAcknowledged, sequence)
    }

    /// The number of acknowledged messages that a receiver did not get.
    func lost(_ receipts: Receipts) -> Int {
        var lost = 0
        for sequence in receipts.missing where isAcknowledged(sequence) { lost += 1 }
        var sequence = receipts.next
        while sequence <= lastAcknowledged {
            if isAcknowledged(sequence) { lost += 1 }
            sequence += 1
        }
        return lost
    }

    private func isAcknowledged(_ sequence: UInt64) -> Bool {
        sequence > 0 && Int(sequence) <= acknowledged.count && acknowledged[Int(sequence - 1)]
    }

    /// Sequence numbers below the last acknowledged one that nobody saw. A room must not skip any.
    var gaps: Int { identities.prefix(Int(lastAcknowledged)).count { $0 == 0 } }

    /// Messages that appear under more than one sequence number.
    var duplicates: Int {
        let sorted = identities.filter { $0 != 0 }.sorted()
        return zip(sorted, sorted.dropFirst()).count { $0 == $1 }
    }
}

/// The sequence numbers that one receiver got.
struct Receipts {
    /// One past the highest.
    private(set) var next: UInt64 = 1
    /// Skipped numbers below `next`, ascending.
    private(set) var missing: [UInt64] = []
    private(set) var duplicates = 0
    /// Messages that arrived after one with a higher number.
    private(set) var late = 0

    /// Returns false for a duplicate.
    mutating func record(_ sequence: UInt64) -> Bool {
        if sequence == next {
            next += 1
            return true
        }
        if sequence > next {
            // A jump this large means a different numbering scheme rather than lost messages.
            if sequence - next < 1_000_000 { missing.append(contentsOf: next..<sequence) }
            next = sequence + 1
            return true
        }
        if let index = missing.firstIndex(of: sequence) {
            missing.remove(at: index)
            late += 1
            return true
        }
        duplicates += 1
        return false
    }
}
