/// The slots of one caller in `Calls`.
struct CallSlots: Equatable, Sendable {
    /// What is known of a slot's latest call.
    enum Record: Equatable, Sendable {
        /// Its answer, and the fingerprint of its commands.
        case answer([UInt8], fingerprint: UInt64)
        /// It was a single attempt, whose command may still be waiting.
        case attempt(Ticket)
    }

    struct Slot: Equatable, Sendable {
        var number: UInt64
        /// The position at which that call was executed.
        var position: UInt64
        var expiresAt: ClusterTime
        var record: Record

        /// Most answers are short and all weigh the same, so that most calls change no index.
        var weight: Int {
            guard case .answer(let answer, _) = record else { return CallSlots.slotWeight }
            return CallSlots.slotWeight + answer.count / 64 * 64
        }
    }

    /// What `Calls` derives from the slots.
    struct Summary: Equatable {
        let count: Int
        let weight: Int
        /// Nil without slots.
        let expiry: ClusterTime?
    }

    static let slotWeight = 256
    /// The memory of a caller, apart from its slots.
    static let ownWeight = 768

    private(set) var slots = OrderedMap<UInt64, Slot>()
    private var byAge = OrderedMap<Pair<ClusterTime, UInt64>, Nothing>()
    private var weight = 0
    /// The position of the latest call that was forgotten.
    private(set) var horizon: UInt64 = 0

    var summary: Summary {
        Summary(
            count: slots.count, weight: slots.isEmpty ? 0 : weight + Self.ownWeight,
            expiry: byAge.first?.key.first)
    }

    /// A slot in use keeps its expiry until an eighth of its life has passed, which saves most
    /// calls the work of moving it.
    mutating func store(
        _ record: Record, of call: Call, at position: UInt64, _ stamp: ClusterTime, life: Interval
    ) {
        var new = Slot(
            number: call.number, position: position, expiresAt: stamp + life, record: record)
        let old = slots.update(call.slot) { slot in
            if new.expiresAt - slot.expiresAt < life / 8 { new.expiresAt = slot.expiresAt }
            return exchange(&slot, with: new)
        }
        guard let old else { return insert(new, as: call.slot) }
        weight += new.weight - old.weight
        guard old.expiresAt != new.expiresAt else { return }
        byAge[Pair(old.expiresAt, call.slot)] = nil
        byAge[Pair(new.expiresAt, call.slot)] = Nothing()
    }

    mutating func forgetOldest() {
        guard let id = byAge.popFirst()?.key.second, let slot = slots.removeValue(forKey: id) else {
            preconditionFailure("a caller without slots is removed")
        }
        weight -= slot.weight
        horizon = max(horizon, slot.position)
    }

    /// Makes each call count as a single attempt, which is never answered again.
    mutating func forgetAnswers() {
        for case (let id, var slot) in slots {
            guard case .answer = slot.record else { continue }
            weight -= slot.weight
            slot.record = .attempt(.noCommand)
            weight += slot.weight
            slots[id] = slot
        }
    }

    mutating func restore(_ slot: Slot, as id: UInt64, horizon: UInt64) {
        self.horizon = horizon
        insert(slot, as: id)
    }

    private mutating func insert(_ slot: Slot, as id: UInt64) {
        slots[id] = slot
        byAge[Pair(slot.expiresAt, id)] = Nothing()
        weight += slot.weight
    }

    func checkInvariants(_ check: inout Invariants) {
        var total = 0
        for (id, slot) in slots {
            check("a slot expires on time", byAge.contains(Pair(slot.expiresAt, id)))
            total += slot.weight
        }
        check("a forgotten slot leaves no expiry", byAge.count == slots.count)
        check("the weights of a caller's slots add up", weight == total)
    }

    /// The other fields are derived from these.
    static func == (a: CallSlots, b: CallSlots) -> Bool {
        a.horizon == b.horizon && a.slots == b.slots
    }
}

extension CallSlots.Slot: Wire {
    func write(to writer: inout ByteWriter) {
        writer.write(fields: number, position, expiresAt)
        switch record {
        case .answer(let answer, let fingerprint): writer.write(kind: 0, answer, fingerprint)
        case .attempt(let ticket): writer.write(kind: 1, ticket)
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        number = try reader.number()
        position = try reader.number()
        expiresAt = try reader.read()
        switch try reader.byte() {
        case 0: record = .answer(try reader.read(), fingerprint: try reader.number())
        case 1: record = .attempt(try reader.read())
        default: throw .malformed
        }
    }
}
