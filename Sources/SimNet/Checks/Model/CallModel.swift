/// The reference model of calls: it remembers the latest call of every slot forever.
///
/// So it needs no positions, and does not share the reasoning by which the cluster forgets slots
/// safely. It only permits the cluster to refuse a call, once a slot may have been forgotten.
struct CallModel: Sendable {
    enum Verdict {
        /// `previous` is the slot's last command, if that was an attempt that is still remembered.
        case execute(previous: CommandID?)
        case settled(ExpectedOutcome<[UInt8]>)
    }

    private struct SlotID: Hashable {
        let caller: String?
        let slot: UInt64
    }

    private struct Latest: Sendable {
        let number: UInt64
        let commandID: CommandID
        /// Nil for an attempt.
        let answer: [UInt8]?
        let executedAt: ClusterTime
        let position: UInt64
    }

    private var slots: [SlotID: Latest] = [:]
    /// When the first call was executed.
    private var firstUse: ClusterTime?
    /// More than the memory that all calls so far could take.
    private var maxWeight = 0

    /// True if the cluster may have forgotten any slot by now.
    func mayHaveForgotten(_ entry: ModelEntry) -> Bool {
        firstUse.map { mayHaveForgotten(usedAt: $0, entry) } ?? false
    }

    private func mayHaveForgotten(usedAt: ClusterTime, _ entry: ModelEntry) -> Bool {
        let life = entry.limits.idempotencyKeyLife
        return entry.stamp >= usedAt + (life - life / 8)
            || maxWeight > min(entry.limits.idempotencyKeyCount * 256, entry.choices.callBytes)
    }

    /// Simulated clients never use a number for two requests.
    func verdict(on call: Call, of caller: String?, _ entry: inout ModelEntry) -> Verdict {
        guard call.position > 0 else { return .settled(.rejected(.superseded)) }
        let latest = slots[SlotID(caller: caller, slot: call.slot)]
        let mayBeUnknown = latest.map { mayHaveForgotten(usedAt: $0.executedAt, entry) } ?? true
        let mayBeTooOld = mayHaveForgotten(entry)
        let isUnknown = entry.choices.stops(isPermitted: mayBeUnknown)
        if isUnknown, entry.choices.stops(isPermitted: mayBeTooOld) {
            return .settled(.rejected(.superseded))
        }
        guard let latest else { return .execute(previous: nil) }
        // Such a position says that the call was first sent after the forgotten one was executed. Only
        // a client of a scenario, whose positions are fixed, can say that falsely.
        if isUnknown, call.position >= latest.position { return .execute(previous: nil) }
        if call.number > latest.number {
            return .execute(previous: latest.answer == nil && !isUnknown ? latest.commandID : nil)
        }
        guard call.number == latest.number, let answer = latest.answer else {
            return .settled(.rejected(.alreadyAcknowledged))
        }
        return .settled(.done(answer))
    }

    mutating func record(
        _ call: Call, of caller: String?, by commandID: CommandID, answer: [UInt8],
        _ entry: ModelEntry
    ) {
        firstUse = firstUse ?? entry.stamp
        maxWeight += 1_024 + answer.count
        slots[SlotID(caller: caller, slot: call.slot)] = Latest(
            number: call.number, commandID: commandID, answer: call.isAttempt ? nil : answer,
            executedAt: entry.stamp, position: entry.fence)
    }
}
