/// How much each caller has added to the replicated state since it became nearly full.
///
/// ```
/// ann sends 900 kB to the queue "a"     ann holds 900 kB, under the key "a"
/// a worker acknowledges that message    ann holds nothing
/// ```
///
/// Each node builds its own ledger from the entries it applies, so a caller is counted once however
/// many nodes it uses. Below four fifths of the limit the ledger is empty and costs nothing. It is
/// not part of snapshots: after a restart, callers get a new share of the remaining reserve.
///
/// An owner in each message and value would cost memory even in clusters that never fill up. Totals
/// without keys would never credit a sender for the jobs that workers remove.
package struct StateLedger: Equatable, Sendable {
    struct Holdings: Equatable, Sendable {
        var bytes = 0
        /// The part of `bytes` that is transient.
        var transientBytes = 0

        fileprivate mutating func add(_ other: Holdings) {
            bytes += other.bytes
            transientBytes += other.transientBytes
        }
    }

    /// The service's number in the highest byte, then a hash of the key, which keeps the ledger small.
    private typealias KeyHash = UInt64

    private var accounts = OrderedMap<TextKey, Holdings>()
    private var charges = OrderedMap<Pair<KeyHash, TextKey>, Holdings>()
    /// The sum of all accounts.
    private(set) var total = 0

    /// How many callers of one key are compared when memory is freed.
    private static let creditWindow = 32

    var isEmpty: Bool { accounts.isEmpty }

    func holdings(of caller: TextKey) -> Holdings { accounts[caller] ?? Holdings() }

    package var largestHolder: String? {
        accounts.max { $0.value.bytes < $1.value.bytes }?.key.text
    }

    /// Charges growth to the caller of the entry, and credits freed memory to those who were charged for its key.
    mutating func record(_ change: StateChange, by caller: TextKey?) {
        let hashes = change.keys.map { Self.hash(change.service, $0) }
        guard change.bytes < 0 else {
            guard let caller, let hash = hashes.first else { return }
            let added = Holdings(
                bytes: change.bytes, transientBytes: change.isTransient ? change.bytes : 0)
            // The account's key shares its storage with all charges.
            let known = accounts.keyAtMost(caller).flatMap { $0 == caller ? $0 : nil } ?? caller
            total += change.bytes
            accounts.update(known, default: Holdings()) { $0.add(added) }
            charges.update(Pair(hash, known), default: Holdings()) { $0.add(added) }
            return
        }
        var freed = -change.bytes
        for hash in hashes {
            if let caller { credit(&freed, to: Pair(hash, caller)) }
            credit(&freed, under: hash...hash)
        }
        if hashes.isEmpty {
            let first = KeyHash(change.service) << 56
            credit(&freed, under: first...first + (1 << 56 - 1))
        }
    }

    /// It is unknown whose bytes were freed under a shared key. Small holders are credited first;
    /// otherwise a caller with long-lived data would pass its charge on to one with short-lived
    /// data.
    private mutating func credit(_ freed: inout Int, under hashes: ClosedRange<KeyHash>) {
        while freed > 0 {
            var holders: [(charge: Pair<KeyHash, TextKey>, bytes: Int)] = []
            for (charge, held) in charges.elements(from: Pair(hashes.lowerBound, TextKey(""))) {
                guard hashes.contains(charge.first), holders.count < Self.creditWindow else {
                    break
                }
                holders.append((charge, held.bytes))
            }
            guard !holders.isEmpty else { return }
            for holder in holders.sorted(by: { $0.bytes < $1.bytes }) {
                credit(&freed, to: holder.charge)
            }
        }
    }

    private mutating func credit(_ freed: inout Int, to charge: Pair<KeyHash, TextKey>) {
        guard freed > 0, var held = charges[charge], var account = accounts[charge.second] else {
            return
        }
        let bytes = min(freed, held.bytes)
        let change = Holdings(bytes: -bytes, transientBytes: -min(bytes, held.transientBytes))
        freed -= bytes
        total -= bytes
        held.add(change)
        account.add(change)
        charges[charge] = held.bytes > 0 ? held : nil
        accounts[charge.second] = account.bytes > 0 ? account : nil
    }

    private static func hash(_ service: UInt8, _ key: TextKey) -> KeyHash {
        var digest = Digest()
        digest.combine(key.text)
        return KeyHash(service) << 56 | digest.value >> 8
    }
}

extension StateLedger {
    func checkInvariants(_ check: inout Invariants) {
        var sums = OrderedMap<TextKey, Holdings>()
        for (charge, held) in charges {
            // `credit` would never finish with an empty one.
            check("a charge that is paid back is removed", held.bytes > 0)
            check(
                "transient bytes are part of their charge",
                held.transientBytes >= 0 && held.transientBytes <= held.bytes)
            sums.update(charge.second, default: Holdings()) { $0.add(held) }
        }
        check("an account is the sum of its charges", accounts == sums)
        check("the accounts add up", total == accounts.reduce(0) { $0 + $1.value.bytes })
    }
}
